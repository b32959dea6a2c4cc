"""Decides whether the inputs of a test have changed since the commit of its last result.

The inputs are the product, the test's own folders, the documents that these folders name, and the
folders that all tests of its kind share. Paths are relative to the working directory, which must be
the top of the checkout.
"""
from __future__ import annotations

import functools
import os
import pathlib
import subprocess
from pathlib import PurePosixPath as Path

from runner import defined

ON_CELLS = defined.REAL_CELLS | {"kubernetes"}
# Tests on real cells import these folders, and run the programs below these paths.
# test/selection_test.py checks that no import is missing.
SHARED = {"docs/examples", "test/access", "test/bench", "test/cell", "test/cell/exclusion",
          "test/cell/fencing", "test/cell/programs", "test/chaos", "test/conformance", "test/fleet",
          "test/lib"}
SHARED_PROGRAMS = "test/cell/zookeeper/curator/", "test/go/user/"
# The other tests use the fixtures and generators below these paths.
SHARED_BY_OTHERS = "test/sim/", "test/unit/"
# These count as the product, because they affect tests of every kind.
BUILT_IN = {"test/lin", "test/meson.build", "test/tsan.supp"}


def git(*words: str) -> list[str] | None:
    done = subprocess.run(["git", "--git-dir=.git", "--no-optional-locks", *words],
                          capture_output=True, check=False)
    return None if done.returncode else [os.fsdecode(s) for s in done.stdout.split(b"\0") if s]


def is_older(commit: str, other: str) -> bool:
    return commit != other and git("merge-base", "--is-ancestor", commit, other) is not None


def folder_of(path: str) -> str:
    """A folder includes its subfolders, except for those of test/cell and the reconnection test."""
    # Go requires a package's tests to be beside its source, but never compiles them into a program.
    # test/compat uses the hooks of export_test.go too.
    if (path.startswith("libchubby/go/") and path.endswith("_test.go") and
            Path(path).name != "export_test.go"):
        return "test/go"
    parts = Path(path).parts[:-1]
    is_nested = parts[1:2] == ("cell",) or parts[1:3] == ("conformance", "reconnection")
    return "/".join(parts[:3 if is_nested else 2])


def is_document(path: str) -> bool:
    return path.startswith("docs/") or "/" not in path and path.endswith(".md")


def is_product(path: str) -> bool:
    return bool(BUILT_IN & {path, folder_of(path)}) or not (
        path.startswith("test/") or folder_of(path) == "test/go" or is_document(path))


@functools.cache
def changed_files(commit: str) -> list[str]:
    """If git cannot compare the commit with the tree, the product counts as changed."""
    found = git("diff", "-z", "--name-only", "--no-renames", commit, "--")
    return ["meson.build"] if found is None else found


@functools.cache
def product_has_changed(commit: str) -> bool:
    return any(map(is_product, changed_files(commit)))


@functools.cache
def readers(commit: str) -> set[str]:
    """Returns the folders of the tests that name a document which has changed."""
    names = [f"-e{Path(path).name}" for path in changed_files(commit) if is_document(path)]
    if not names:
        return set()
    naming = git("grep", "-zlF", *names, "--", "test", ":!*.md", ":!*meson.build") or []
    # The tests of the manual's examples also find pages by patterns.
    return {"test/cell/docs", *map(folder_of, naming)}


def detectors(test: defined.Test) -> list[str]:
    """Returns the tests that must detect the bugs which conformance-CLIENT-planted plants."""
    tables = pathlib.Path("test/conformance").glob("planted*.txt")
    rows = (line.split() for table in tables for line in table.read_text("utf-8").splitlines())
    return [os.path.abspath(row[3]) for row in rows
            if len(row) > 3 and test.name == f"conformance-{row[0]}-planted"]


def own_folders(test: defined.Test) -> set[str]:
    """Returns the folders of the files in its command, and of the programs that it needs."""
    words = test.command
    files = [*words, *test.sources, *(detectors(test) if test.name.endswith("-planted") else ())]
    for word, name in zip(words, words[1:]):
        if word.endswith("test/cell/run"):
            files.remove(word)
            if name.isidentifier():
                files += map(os.path.abspath, pathlib.Path("test/cell").rglob(f"{name}_test.py"))
    paths = (os.path.relpath(os.path.realpath(file)) for file in files if os.path.isabs(file))
    return {folder_of(path) for path in paths if path.startswith("test/")}


def have_changed(commit: str, build: str, name: str) -> bool:
    test = defined.tests(build).get(name)
    if not changed_files(commit):
        return False
    if test is None or product_has_changed(commit):
        return True
    changed, own = changed_files(commit), own_folders(test)
    folders = set(map(folder_of, changed))
    if own & (folders | readers(commit)):
        return True
    if not test.suites & ON_CELLS:
        return any(path.startswith(SHARED_BY_OTHERS) for path in changed)
    # The tests of test/compat omit what the current tests of the tool and of Python repeat.
    shared = SHARED_PROGRAMS + (("test/cell/", "test/python/") if "test/compat" in own else ())
    return bool(folders & SHARED) or any(path.startswith(shared) for path in changed)
