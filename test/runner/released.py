"""Finds the files that are as they were in the last release, whose gate has checked them."""
import functools
import os
import pathlib
import subprocess

TOP = pathlib.Path(__file__).resolve().parents[2]


def git_paths(*words: str) -> set[pathlib.Path]:
    output = subprocess.run(["git", "--git-dir=.git", "--no-optional-locks", *words], cwd=TOP,
                            capture_output=True, check=True).stdout
    return {TOP / os.fsdecode(name) for name in output.split(b"\0") if name}


@functools.cache
def unchanged_files() -> frozenset[pathlib.Path]:
    """Without the git history, every file counts as changed."""
    try:
        rows = (TOP / "deploy/releases").read_text(encoding="utf-8").splitlines()
        commit = [row.split()[1] for row in rows if row and not row.startswith("#")][-1]
        return frozenset(git_paths("ls-tree", "-rz", "--name-only", commit) -
                         git_paths("diff", "-z", "--name-only", "--no-renames", commit, "--"))
    except (OSError, subprocess.CalledProcessError):
        return frozenset()
