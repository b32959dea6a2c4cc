"""The previous release, as test/cell/release builds it from the history.

It is the last row of deploy/releases. --release selects another version there, or any commit.
"""
import fcntl
import os
import pathlib
import re
import subprocess
from typing import NamedTuple, Optional

from lib import cases
from lib.cell import BUILD, TOP


class Release(NamedTuple):
    version: str
    commit: str
    format: int


def read_table() -> list[Release]:
    lines = pathlib.Path(TOP, "deploy/releases").read_text(encoding="utf-8").splitlines()
    rows = (line.split() for line in lines if line and not line.startswith("#"))
    return [Release(version, commit, int(number)) for version, commit, number in rows]


def find(name: str) -> Optional[Release]:
    if name == "previous":
        return TABLE[-1]
    return next((r for r in TABLE if name == r.version or r.commit.startswith(name)), None)


TABLE = read_table()
NAME = cases.option("release", "previous")
LISTED = find(NAME)
COMMIT = LISTED.commit if LISTED else NAME
STAMP = os.path.join(BUILD, "test", "cell", f"release-{COMMIT[:7] if LISTED else COMMIT}")
DIRECTORY = STAMP + ".build"
GIT = ("git", f"--git-dir={TOP}/.git")


def current_format() -> int:
    """Returns the data format that this tree writes."""
    header = pathlib.Path(TOP, "daemon/cell/cell.h").read_text(encoding="utf-8")
    return int(re.findall(r"#define CELL_FORMAT (\d+)", header)[0])


def needs_history(commit: str) -> None:
    """Skips the case if the commit is missing. With CI=true that is a failure."""
    cases.needs("git")
    if subprocess.run([*GIT, "cat-file", "-e", commit + "^{commit}"], capture_output=True,
                      check=False).returncode != 0:
        raise cases.Missing(f"the history lacks commit {commit}: use a full clone, "
                            "or run `git fetch --unshallow`")


def built() -> str:
    """Returns its build directory, or skips the case."""
    stamp = pathlib.Path(STAMP)
    stamp.parent.mkdir(parents=True, exist_ok=True)
    with open(STAMP + ".lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # several tests may want the same release
        if not stamp.exists() or "no history" in stamp.read_text(encoding="utf-8"):
            needs_history(COMMIT)
            subprocess.run([os.path.join(TOP, "test", "cell", "release"), "--unoptimized", TOP,
                            COMMIT, STAMP, "daemon/chubbyd", "cli/chubby"], check=True)
    outcome = stamp.read_text(encoding="utf-8").strip()
    if outcome != "built":
        raise cases.Skipped(outcome)
    return DIRECTORY
