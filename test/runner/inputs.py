"""Decides whether the inputs of a test have changed since the commit of its last result.

The inputs are the product, the test's own folders, and the documents that these folders name. A
test on real cells also has the shared folders as inputs. Paths are relative to the checkout, which
is the working directory.
"""
from __future__ import annotations

import functools
import os
import pathlib
import subprocess
from pathlib import PurePosixPath as Path

from runner import defined

# Tests in other folders import these. test/selection_test.py checks that the list is complete.
SHARED = {"docs/examples", "test/bench", "test/cell", "test/cell/exclusion", "test/cell/fencing",
          "test/cell/programs", "test/chaos", "test/conformance", "test/fleet", "test/lib"}
# These count as the product, because programs of every kind of test are built with them.
BUILT_IN = {"test/lin", "test/meson.build", "test/unit/cases.c", "test/unit/cases.h"}


def git(*words: str) -> list[str] | None:
    done = subprocess.run(["git", "--git-dir=.git", "--no-optional-locks", *words],
                          capture_output=True, check=False)
    return None if done.returncode else [os.fsdecode(s) for s in done.stdout.split(b"\0") if s]


def folder_of(path: str) -> str:
    """A folder includes its subfolders, except for test/cell and test/unit."""
    parts = Path(path).parts[:-1]
    return "/".join(parts[:3 if parts[1:2] in (("cell",), ("unit",)) else 2])


def is_document(path: str) -> bool:
    return path.startswith("docs/") or "/" not in path and path.endswith(".md")


def is_product(path: str) -> bool:
    return bool(BUILT_IN & {path, folder_of(path)}) or not (
        path.startswith("test/") or is_document(path))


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


def own_folders(test: defined.Test) -> set[str]:
    """Returns the folders of the files in its command, and of the programs that it needs."""
    words = test.command
    files = [*words, *test.sources]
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
    folders = set(map(folder_of, changed_files(commit)))
    return bool(own_folders(test) & (folders | readers(commit)) or
                test.suites & defined.REAL_CELLS and folders & SHARED)
