"""This build computes the same results and digests from a log as the release that recorded it.

usage: replay_test.py APPLY_LOG
"""
import sys
from pathlib import Path

from recordings import LOGS, differences, releases

MAX_TOTAL_BYTES = 10_000_000
# Earlier releases lack the interface that `record` needs. Later recordings cover their formats.
FIRST_FORMAT = 5
ADVICE = """
This build applies a log differently from an earlier release, so replicas would diverge during a
rolling upgrade. Keep the old behaviour in the released data formats, and enable the new behaviour
in a new one. Do not change the recordings. See "Replay of earlier releases" in CONTRIBUTING.md."""


def main() -> None:
    for version, (_, data_format) in releases().items():
        if data_format >= FIRST_FORMAT and not (LOGS / f"{version}.tar.xz").exists():
            sys.exit(f"release {version} is not recorded: run test/unit/replay/record {version}")
    if sum(path.stat().st_size for path in LOGS.iterdir()) > MAX_TOTAL_BYTES:
        sys.exit(f"{LOGS} exceeds {MAX_TOTAL_BYTES} bytes: record the new release with fewer "
                 "--tests, or raise the limit")
    found = list(differences(Path(sys.argv[1]).resolve()))
    if found:
        sys.exit("\n".join([f"{len(found)} replays differ, including:", *found[:10], ADVICE]))


if __name__ == "__main__":
    main()
