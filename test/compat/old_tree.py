"""Assembles a source tree that has the previous release's tests and this tree's product."""
from __future__ import annotations

import contextlib
import fcntl
import os
import re
import shutil
import subprocess
from pathlib import Path
from typing import Iterator

import upgrade_steps
from lib import java, release
from lib.cell import BUILD, TOP

GO_DRIVER = "libchubby/go/internal/cmd/driver"
JAVA_TESTS = "libchubby/java/client/src/test/java"
# The old product is not extracted, so no test can use it by mistake. Tests run the examples of the
# old manual, and C programs are compiled with the old header, like an installed application.
OLD = ["test", "docs", "proto", "README.md", "deploy/releases", "cli/*.1", "libchubby/chubby*.h",
       "libchubby/base/check.*", "libchubby/examples", "libchubby/go/*_test.go", GO_DRIVER,
       JAVA_TESTS]
NEW_BUILD = ["cli", "daemon", "meson-info", "libchubby/libchubby.so", "libchubby/libchubby.so.0"]
# The programs of test/cell, and their sources.
C_PROGRAMS = {
    "async": "library/async*.c programs/waiter.c programs/want.c",
    "claim_library": "claims/claim_library.c ../../libchubby/base/check.c",
    "events": "events/events*.c programs/waiter.c programs/want.c",
    "fence_calls": "fencing/files/calls.c programs/want.c",
    "hold_orders": "holds/orders.c programs/want.c",
    "holder": "programs/holder.c programs/history.c",
    "recipes": "recipes/recipes.c ../../libchubby/base/check.c",
    "several": "files/several*.c",
    "told": "child/told.c",
    "try": "locks/try.c",
    "watchers": "events/watchers.c",
    "../conformance/c_driver": "../conformance/drivers/c_*.c",
}
C_EXAMPLES = ["config", "contenders", "fenced_file", "lock_all", "service"]


def add_go(top: Path) -> None:
    """Keeps only the external tests. The new export_test.go provides their hooks."""
    module = top / "libchubby/go"
    for test in module.rglob("*_test.go"):
        if b"package chubby_test\n" not in test.read_bytes():
            test.unlink()
    shutil.copytree(f"{TOP}/libchubby/go", module, dirs_exist_ok=True,
                    ignore=shutil.ignore_patterns("*_test.go", "cmd"))
    shutil.copy(f"{TOP}/libchubby/go/export_test.go", module)


def compile_c(top: Path, program: str, sources: list[Path], *flags: str) -> None:
    output, library = (top / "build" / program).resolve(), f"{BUILD}/libchubby"
    output.parent.mkdir(parents=True, exist_ok=True)
    wrapped = {name for path in sources
               for name in re.findall(r"__wrap_(\w+)", path.read_text(encoding="utf-8"))}
    subprocess.run(["cc", "-w", "-D_GNU_SOURCE", "-pthread", "-Ilibchubby", *flags,
                    "-Itest/cell/programs", "-o", output, *sources, f"-L{library}",
                    *(f"-Wl,--wrap={name}" for name in wrapped),
                    f"-Wl,--as-needed,-rpath,{library}", "-lchubby"], cwd=top, check=True)


def compile_java(top: Path, classes: str) -> str:
    """Compiles the old conformance driver against the new jar, and returns its class path."""
    jars = ":".join(java.class_path()[1:])
    subprocess.run(["javac", *(f"-J{flag}" for flag in java.FLAGS), "-proc:none", "-cp", jars,
                    "-encoding", "UTF-8", "-sourcepath", ".", "-d", classes,
                    "chubby/programs/Driver.java"], cwd=top / JAVA_TESTS, check=True)
    return f"{classes}:{jars}"


def fill(top: Path) -> None:
    archive = subprocess.check_output([*release.GIT, "archive", release.COMMIT, *OLD], cwd=TOP)
    subprocess.run(["tar", "-xC", top], input=archive, check=True)
    upgrade_steps.apply(top)
    (top / "build/libchubby").mkdir(parents=True)
    for path in NEW_BUILD:
        (top / "build" / path).symlink_to(Path(BUILD, path))
    for path in "libchubby/python", "deploy/fencing", "deploy/monitoring":
        (top / path).symlink_to(Path(TOP, path))
    add_go(top)
    shutil.copy(Path(__file__).with_name("java_launcher.py"), top / "test/lib/java.py")
    for name, patterns in C_PROGRAMS.items():
        compile_c(top, f"test/cell/{name}",
                  [path for p in patterns.split() for path in top.glob(f"test/cell/{p}")])
    for name in "clock_shim", "stall_shim":
        compile_c(top, f"test/cell/lib{name}.so", [top / f"test/cell/programs/{name}.c"],
                  "-shared", "-fPIC")
    for name in C_EXAMPLES:
        compile_c(top, f"libchubby/examples/example_{name}",
                  list(top.glob(f"libchubby/examples/{name}.c")))


@contextlib.contextmanager
def assembled() -> Iterator[Path]:
    """Yields the top of the tree. Its path is constant, because Go's build cache depends on it."""
    release.needs_history(release.COMMIT)
    top = Path(BUILD, "test/compat", "release-" + release.COMMIT[:7].replace("/", "-"))
    os.makedirs(top, exist_ok=True)
    with open(f"{top}.lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        shutil.rmtree(top)
        top.mkdir()
        fill(top)
        yield top
