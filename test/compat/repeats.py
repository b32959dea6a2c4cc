"""Finds the old tests that would only repeat a current test."""
from __future__ import annotations

import functools
import re
import subprocess
from pathlib import Path

from lib import release
from lib.cell import BUILD, TOP
from runner import defined

TESTS = Path(TOP, "test")
IMPORT = re.compile(r"(?m)^\s*(?:from \S+ import \([^)]*|(?:from|import) .*)")


@functools.cache
def changed_files() -> set[Path] | None:
    done = subprocess.run([*release.GIT, "--no-optional-locks", "diff", "-z", "--name-only",
                           "--no-renames", release.COMMIT, "--"], cwd=TOP, capture_output=True,
                          text=True, check=False)
    return None if done.returncode else {Path(TOP, name) for name in done.stdout.split("\0")}


def with_helpers(test: Path) -> set[Path]:
    """Returns the test, and the modules, scripts and pages that it names, directly or not."""
    found, unread = set(), [test, TESTS / "cell/run"]
    while unread:
        path = unread.pop()
        if path in found or not path.is_file():
            continue
        found.add(path)
        if path.suffix == ".md":
            continue
        text = path.read_text(encoding="utf-8")
        imports = " ".join(IMPORT.findall(text))
        names = {f"{word}.py" for word in re.findall(r"\w+", imports)}
        names.update(re.findall(r"""[\w-]+\.(?:py|md|sh)(?=["'])""", text))
        unread += (folder / name for name in names
                   for folder in (path.parent, TESTS / "lib", Path(TOP, "docs")))
    return found


def runs_whole(test: Path, in_gate: bool) -> bool:
    """Whether this level runs all its cases. A test's programs in C would use the old header, so a
    test that has any is no repetition."""
    for t in defined.tests(BUILD).values():
        word = t.command[-1]
        if (t.command[-2:-1] and t.command[-2].endswith("test/cell/run") and
                (f"{word}_test.py" == test.name and "cell" in test.relative_to(TESTS).parts or
                 Path(word).resolve() == test) and
                ("soak" if in_gate else "nightly") not in t.suites and
                not any(re.search(r"/(test/cell|examples)/.*(?<!_shim)\.c$", path)
                        for path in t.sources)):
            return True
    return False


def is_repetition(name: str, in_gate: bool) -> bool:
    """Whether a test of the tool, the HTTP API or Python is as in the release, and runs anyway."""
    test, changed = TESTS / f"{name}_test.py", changed_files()
    return (name.startswith(("cell/", "python/")) and changed is not None and test.is_file() and
            runs_whole(test, in_gate) and not changed & with_helpers(test))
