"""The conformance suite must find each bug of planted.txt, by the case that is named there.

  --client NAME   only the bugs of this client
"""
import os
import re
import shutil
import subprocess
import sys
import tempfile

from lib import cases
from lib.cases import case, option
from lib.cell import TOP

HERE = os.path.dirname(os.path.abspath(__file__))
ONLY = option("client", "")
QUOTED = []

cases.side_by_side(option("at-once", 3))


def source_with(file, old):
    with open(f"{TOP}/{file}", encoding="utf-8") as f:
        text = f.read()
    assert text.count(old) == 1, f"{file} has these lines {text.count(old)} times: {old}"
    return text


def copy_with(top, file, old, new):
    for part in "docs", "libchubby", "proto", "test/conformance":
        shutil.copytree(f"{TOP}/{part}", f"{top}/{part}")
    with open(f"{top}/{file}", "w", encoding="utf-8") as f:
        f.write(source_with(file, old).replace(old, new))


def file_of(finder):
    for test in "lifecycle", "names":
        with open(f"{HERE}/{test}_test.py", encoding="utf-8") as f:
            if f"\ndef {finder}(" in f.read():
                return f.name
    return f"{HERE}/conformance_test.py"


def assert_found(client, finder, file, old, new):
    with tempfile.TemporaryDirectory() as room:
        copy_with(f"{room}/source", file, old, new)
        # A bound on a time could fail by chance, and would hide that the bug was missed.
        r = subprocess.run(
            [sys.executable, f"{TOP}/test/cell/run", file_of(finder), finder,
             "--client", client, "--source", f"{room}/source"], capture_output=True, text=True,
            env=dict(os.environ, TMPDIR=room, CHUBBY_TEST_NIGHTLY="0", CHUBBY_TEST_RELEASE="0"),
            check=False)
    # A planted bug must not look like a real one to test/run.
    r.stdout = r.stdout.replace(cases.violated(""), "").replace(" [late]", "")
    if skipped := re.search(r"# SKIP (.*)", r.stdout):
        raise cases.Skipped(skipped[1])
    # A client that does not build, or does not start, proves nothing.
    kinds = "AssertionError|scene.Unsafe|lib.cases.Late"
    failure = re.search(rf"(?s), in {finder}\n.*# (({kinds})[^\n]*)", r.stdout)
    assert r.returncode == 1 and failure and "- ready" not in failure[1], r.stdout + r.stderr
    print(failure[1])


@case
def bugs_apply():
    """the lines of each bug occur exactly once in their file"""
    for file, old in QUOTED:
        source_with(file, old)


def add_case(paragraph):
    head, what, *lines = paragraph.splitlines()
    client, finder, file = head.split()
    old, new = ("\n".join(line[1:] for line in lines if line[0] == mark) for mark in "<>")
    QUOTED.append((file, old))

    def planted():
        assert_found(client, finder, file, old, new)
    planted.__doc__ = f"{finder} finds in {client}: {what}"
    name = f"{client}_{finder}".replace("-", "_")
    assert name not in globals(), f"two bugs are named {name}"
    if ONLY in ("", client):
        globals()[name] = case(planted)


with open(f"{HERE}/planted.txt", encoding="utf-8") as table:
    for bug in table.read().split("\n\n")[1:]:
        add_case(bug)
