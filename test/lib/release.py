"""An earlier release, as test/cell/release builds it from the history.

--release names its commit. Meson builds the first one; others are built here.
"""
import os
import subprocess

from lib import cases
from lib.cell import BUILD, TOP

FIRST = "a9507f1"
COMMIT = cases.option("release", FIRST)
STAMP = os.path.join(BUILD, "test", "cell", f"release-{COMMIT}")
DIRECTORY = STAMP + ".build"


def built() -> str:
    """Returns its build directory, or skips the case."""
    if COMMIT != FIRST and not os.path.exists(STAMP):
        subprocess.run([os.path.join(TOP, "test", "cell", "release"), TOP, COMMIT, STAMP,
                        "daemon/chubbyd", "cli/chubby"], check=True)
    if not os.path.exists(STAMP):
        raise cases.Missing("the earlier release is not built; it needs libinih-dev")
    with open(STAMP, encoding="utf-8") as f:
        stamp = f.read().strip()
    if stamp != "built":
        raise cases.Skipped(stamp)
    return DIRECTORY
