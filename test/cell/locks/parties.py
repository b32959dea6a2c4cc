"""Holders and waiters for the tests of deadlocks and of the lock history."""
from __future__ import annotations

import contextlib
import json
import os
import signal
import subprocess
import sys
from typing import Any, Callable, Iterator

from lib import cell as cells
from lib import raw

PACKAGE = os.path.join(cells.TOP, "libchubby",
                       "python")
LIBRARY = os.path.abspath(os.path.join(cells.BUILD, "libchubby", "libchubby.so"))
A, B = "/ls/local/a", "/ls/local/b"


def ask(c: cells.Cell, *arguments: str, status: int = 0) -> Any:
    r = c.chubby(*arguments, "--json", check=False)
    assert r.returncode == status, r
    return json.loads(r.stdout)


def await_parties(c: cells.Cell, path: str, count: int) -> None:
    cells.wait_for(f"{count} parties of {path}", lambda: count == sum(
        len(lock["holders"]) + lock["waiter_count"] for lock in c.locks(path)))


@contextlib.contextmanager
def commands(c: cells.Cell) -> Iterator[Callable[..., subprocess.Popen[str]]]:
    """Yields a function that starts `chubby`, or a script. At the end all of them are killed."""
    started = []

    def start(*arguments: str, script: str = "") -> subprocess.Popen[str]:
        program = [sys.executable, "-c", script] if script else [cells.CHUBBY]
        env = dict(c.env, PYTHONPATH=PACKAGE, CHUBBY_LIBRARY=LIBRARY)
        started.append(subprocess.Popen(
            [*program, *arguments], env=env, text=True, start_new_session=True,
            stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE))
        return started[-1]

    try:
        yield start
    finally:
        for process in started:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)
            process.communicate()


@contextlib.contextmanager
def one_replica() -> Iterator[tuple[cells.Cell, raw.Raw]]:
    with cells.Cell(replicas=1) as c, contextlib.closing(raw.Raw(raw.master_of(c.servers))) as r:
        yield c, r


def acquire(user: raw.User, path: str, mode: int = raw.pb.LOCK_EXCLUSIVE, **more: Any) -> bytes:
    handle = user.open(path)
    user.raw.good("Acquire", raw.pb.AcquireRequest(header=user.header(True), handle=handle,
                                                   mode=mode, lock_delay_ms=0, **more))
    return handle


def release(user: raw.User, handle: bytes) -> None:
    user.raw.good("Release", raw.pb.ReleaseRequest(header=user.header(True), handle=handle))
