"""Runs the coroutines of the package on the calling thread."""
from __future__ import annotations

import contextlib
import contextvars
import math
import sys
from typing import Any, Callable, Coroutine, TypeVar

from . import _green, _system
from ._attempt import Attempt, Call
from ._session import Session

T = TypeVar("T")

# Python handles signals only between calls of C. So Ctrl-C, cancel() and close() wait this long.
SLICE_SECONDS = 0.1


class _Thread:
    """Stands for a thread while that lives, also for one that C has started."""

    def __init__(self) -> None:
        self.system_ident = _system.get_ident()


class _Here(_system.local):
    def __init__(self) -> None:
        self.thread = _Thread()


_here = _Here()
_job: contextvars.ContextVar[tuple[int, object]] = contextvars.ContextVar("chubby-job")


def current_thread() -> object:
    """Under gevent and eventlet, a greenlet counts as a thread."""
    greenlet = _green.spawned_greenlet()
    return _here.thread if greenlet is None else greenlet


def current_job() -> object:
    """Tells apart the jobs of a pool that gives each its own context, as asyncio.to_thread() does.

    The tasks of a loop are one job, because a blocking wait stops them all.
    """
    get_loop = getattr(sys.modules.get("asyncio"), "_get_running_loop", None)
    if get_loop is not None and get_loop() is not None:
        return None
    job = _job.get(None)
    if job is None or job[0] != _system.get_ident():
        job = _system.get_ident(), object()
        _job.set(job)
    return job


class BlockingAttempt(Attempt):
    def __init__(self, connect: Callable[[], Session], timeout: float | None) -> None:
        super().__init__(connect, timeout)
        self._asleep = _system.Lock()
        self._asleep.acquire()

    def new_call(self) -> Call:
        return Call(self.session, None)

    def post(self, function: Callable[[], object]) -> bool:
        function()
        return True

    def wake(self) -> bool:
        with contextlib.suppress(RuntimeError):  # It was woken before.
            self._asleep.release()
        return True

    async def doze(self, seconds: float, call: Call | None = None) -> None:
        seconds = min(seconds, SLICE_SECONDS)
        if call is None:
            self._asleep.acquire(timeout=seconds)
        else:
            call.wait(math.ceil(seconds * 1000))


def run(coroutine: Coroutine[Any, Any, T]) -> T:
    try:
        coroutine.send(None)
    except StopIteration as stop:
        result: T = stop.value
        return result
    raise AssertionError("A coroutine of chubby.Client never suspends.")
