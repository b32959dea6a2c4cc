"""Threads and mutexes of the operating system, also where gevent or eventlet has patched Python's.

The library calls back on its own threads, and some of its functions block. Greenlets suit neither.
"""
from __future__ import annotations

import _thread
import importlib
import sys
import threading
from typing import TYPE_CHECKING, Any, Callable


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
start_bare = _original("_thread", "start_new_thread")


def start(name: str, function: Callable[[], object], daemon: bool = True) -> None:
    if _thread.start_new_thread is start_bare:
        threading.Thread(target=function, name=name, daemon=daemon).start()
    else:
        start_bare(function, ())


class Timer:
    """Calls the function on a thread of its own after a time, unless it is cancelled."""

    def __init__(self, seconds: float, function: Callable[[], object]) -> None:
        self._pending = Lock()
        self._pending.acquire()
        start("chubby-timer",
              lambda: self._pending.acquire(timeout=max(seconds, 0)) or function())

    def cancel(self) -> None:
        self._pending.release()
