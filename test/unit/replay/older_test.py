"""Records the releases whose logs are not in git, and replays those logs in every data format.

usage: older_test.py APPLY_LOG
"""
import subprocess
import sys
import tempfile
from pathlib import Path

from recordings import HERE, LOGS, ROOT, differences, releases

# Earlier releases lack the interface that `record` needs. This one applies their formats too.
FIRST_FORMAT = 5


def main() -> None:
    older = {version: commit for version, (commit, number) in releases(with_snapshots=True).items()
             if number >= FIRST_FORMAT and not (LOGS / f"{version}.tar.xz").exists()}
    assert older, "no release has format 5"
    with tempfile.TemporaryDirectory() as directory:
        for version, commit in older.items():
            if subprocess.run(["git", "cat-file", "-e", commit], cwd=ROOT).returncode != 0:
                print(f"the history lacks {version}: use a full clone, or `git fetch --unshallow`")
                sys.exit(77)
            subprocess.run([sys.executable, "-B", HERE / "record", version, "--out", directory],
                           check=True)
        found = list(differences(Path(sys.argv[1]).resolve(), Path(directory)))
    if found:
        sys.exit("\n".join([f"{len(found)} replays differ, including:", *found[:10]]))


if __name__ == "__main__":
    main()
