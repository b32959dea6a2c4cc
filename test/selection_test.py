"""Which tests the nightly parts select, and which files test/lint selects."""
import json
import pathlib
import re
import shutil
import subprocess
import tempfile

from lib.cases import case
from lib.cell import BUILD, TOP

NIGHTLY = f"{TOP}/test/nightly"


def lines(*words, text=""):
    return subprocess.check_output(words, input=text, text=True).splitlines()


@case
def nightly_parts():
    """each test is in exactly one part, no part is empty, and the manual lists all parts"""
    tests = json.loads(pathlib.Path(BUILD, "meson-info/intro-tests.json").read_bytes())
    listing = "\n".join(lines("meson", "test", "-C", BUILD, "--no-rebuild", "--list"))
    parts, selected = lines(NIGHTLY), []
    for part in parts:
        names = lines(NIGHTLY, "select", part, "build", text=listing)
        assert bool(names) == (lines(NIGHTLY, "builds", part) == ["build"]), part
        selected += names
    assert sorted(selected) == sorted(test["name"] for test in tests)
    manual = pathlib.Path(TOP, "docs/releasing.md").read_text(encoding="utf-8")
    assert re.findall(r"(?m)^\| `([a-z0-9-]+)` \|.*\| \d+ \|$", manual) == parts


@case
def linted_files():
    """without git, new files are found by language in any folder, and exempt files are not"""
    wanted = {"c test/new.c": "", "c docs/a b.c": "", "javascript daemon/a.js": "",
              "lua deploy/a.lua": "", "proto proto/a.proto": "", "python cli/a.py": "",
              "python proto/tool": "#!/usr/bin/env python3\n", "shell .ci/a": "#!/bin/sh -e\n"}
    others = {"test/old.c": "", "build/generated.c": "", "cli/a.md": "#!/bin/sh\n",
              "test/lint.exempt": "test/old.c\ntest/lint\n"}
    with tempfile.TemporaryDirectory() as top:
        for name, text in ({row.split(" ", 1)[1]: wanted[row] for row in wanted} | others).items():
            pathlib.Path(top, name).parent.mkdir(exist_ok=True)
            pathlib.Path(top, name).write_text(text)
        assert set(lines(shutil.copy(f"{TOP}/test/lint", f"{top}/test"), "--list")) == set(wanted)
