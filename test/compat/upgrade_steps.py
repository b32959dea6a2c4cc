"""Applies the changelog's upgrade steps to the previous release's tests, as a user would.

Each file steps/NAME.patch is a patch against that release. Its first line is "changed: ", followed
by four or more words of its upgrade step. Delete all patches at a release.
"""
import re
import subprocess
from pathlib import Path

from lib import release
from lib.cell import TOP


def check(reason):
    """The reason must quote a section "Upgrade" of the changelog that is newer than the release."""
    kind, _, quote = reason.partition(": ")
    newer = Path(TOP, "CHANGELOG.md").read_text(encoding="utf-8").split(
        f"\n## [{release.LISTED.version}]")[0]
    steps = " ".join(" ".join(re.findall(r"(?ms)^### Upgrade$(.*?)(?=^###? |\Z)", newer)).split())
    assert kind == "changed" and len(quote.split()) >= 4 and quote in steps, \
        f"this does not quote four words of a new upgrade step of CHANGELOG.md: {reason}"


def apply(top):
    for patch in sorted(Path(__file__).with_name("steps").glob("*.patch")):
        check(patch.read_text(encoding="utf-8").splitlines()[0])
        subprocess.run(["patch", "--quiet", "--strip=1", "--fuzz=0", "--input", patch], cwd=top,
                       stdin=subprocess.DEVNULL, check=True)
