"""Threads and mutexes of the operating system, also where gevent or eventlet has patched Python's.

The library calls back on its own threads, and some of its functions block. Greenlets suit neither.
"""
from __future__ import annotations

import _thread
import importlib
import sys
import threading
import time
from typing import TYPE_CHECKING, Any, Callable

from ._errors import Cancelled


def _original(module: str, name: str) -> Any:
    patcher = sys.modules.get("eventlet.patcher")
    if patcher is not None:
        return getattr(patcher.original(module), name)
    monkey = sys.modules.get("gevent.monkey")
    if monkey is not None:
        return monkey.get_original(module, name)
    return getattr(importlib.import_module(module), name)


if TYPE_CHECKING:
    from threading import Lock as Lock, RLock as RLock, get_ident as get_ident, local as local
    from time import sleep as sleep
else:
    Lock, RLock = _original("_thread", "allocate_lock"), _thread.RLock
    get_ident, local = _original("_thread", "get_ident"), _original("_thread", "_local")
    sleep = _original("time", "sleep")
_start_bare = _original("_thread", "start_new_thread")

_START_SECONDS = 10.0
_starting: set[object] = set()  # Each stands for a thread that has not yet run any Python code.
_exiting_thread: int | None = None


class _Exiting(Cancelled, RuntimeError):
    """Is a RuntimeError, like every other failure to start a thread."""


def start(name: str, function: Callable[[], object], daemon: bool = True, *,
          bare: bool = False) -> None:
    """A `bare` thread is unknown to `threading`."""
    def begin() -> None:
        _starting.discard(key)
        function()

    key = object()
    try:
        # In this order, either end_starts() finds the key, or this finds the exiting thread.
        _starting.add(key)
        if _exiting_thread not in (None, get_ident()):
            raise _Exiting("The program is exiting, so no new work is started.")
        if bare or _thread.start_new_thread is not _start_bare:
            _start_bare(begin, ())
        else:
            threading.Thread(target=begin, name=name, daemon=daemon).start()
    except Exception:  # After Ctrl-C, however, the thread may be on its way.
        _starting.discard(key)
        raise
    if _exiting_thread == get_ident():
        end_starts()


def end_starts() -> None:
    """Waits for threads that are starting, and lets only the caller start further ones.

    A thread that begins after the interpreter has ended reads freed memory in some Pythons.
    """
    global _exiting_thread
    _exiting_thread = get_ident()
    deadline = time.monotonic() + _START_SECONDS
    while _starting and time.monotonic() < deadline:
        sleep(0.001)


def allow_starts() -> None:
    """Is for a forked child, which has neither the threads nor the exit of its parent."""
    global _exiting_thread
    _exiting_thread = None
    _starting.clear()


class Timer:
    """Calls the function on a thread of its own after a time, unless it is cancelled.

    `wait` returns the seconds to sleep before it is asked again, or at most 0 if the time has come.
    """

    def __init__(self, wait: Callable[[], float], function: Callable[[], object]) -> None:
        def run() -> None:
            while not self._pending.acquire(timeout=(seconds := max(wait(), 0))):
                if seconds == 0:
                    function()
                    return

        self._pending = Lock()
        self._pending.acquire()
        start("chubby-timer", run)

    def cancel(self) -> None:
        self._pending.release()
