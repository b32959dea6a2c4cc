"""Lets the coroutines of the package wait in the hub of gevent or eventlet, so that others run."""
from __future__ import annotations

import collections
import contextlib
import importlib
import os
import sys
import threading
from typing import Any, Callable

from . import _forks as forks
from . import _session, _system
from ._attempt import Attempt, Call
from ._bell import Bell, RingingCall
from ._session import Session

_IDLE_SECONDS = 1.0  # The reader of a hub ends this long after the last session.
_LONGEST_SECONDS = 3600.0


class Hub:
    """The hub of one thread. A greenlet reads the pipe through which other threads notify it."""

    def __init__(self, library: str, inner: Any) -> None:
        self.inner, self.bell = inner, Bell()
        self.sleepers = 0
        self._pid = os.getpid()
        self._posted: collections.deque[Callable[[], object]] = collections.deque()
        self._is_reading = False
        module: Any = importlib.import_module(library)
        if library == "gevent":
            self.spawn: Callable[[Callable[[], object]], object] = module.spawn
            self.semaphore = importlib.import_module("gevent.lock").Semaphore
            wait_read = importlib.import_module("gevent.socket").wait_read
            self._wait: Callable[[int], object] = lambda fd: wait_read(fd, _IDLE_SECONDS,
                                                                       TimeoutError())
        else:
            self.spawn = module.spawn_n
            self.semaphore = module.semaphore.Semaphore
            self._wait = lambda fd: module.hubs.trampoline(fd, read=True, timeout=_IDLE_SECONDS,
                                                           timeout_exc=TimeoutError)

    @property
    def is_inherited(self) -> bool:
        return self._pid != os.getpid()

    def post(self, function: Callable[[], object]) -> None:
        """Has the reader call a function that does not wait. Any thread may call this."""
        self._posted.append(function)
        self.bell.ring()

    def run(self, function: Callable[[], object]) -> None:
        """Has a new greenlet call the function. Any thread may call this."""
        self.post(lambda: self.spawn(function))

    def attend(self) -> None:
        if not self._is_reading:
            self._is_reading = True
            self.spawn(self._read)

    def _read(self) -> None:
        try:
            while _session.is_any_open() or self.sleepers or self._posted:
                with contextlib.suppress(TimeoutError):
                    self._wait(self.bell.read_end)
                if self.is_inherited:  # Greenlets survive a fork, and the pipe is the parent's.
                    return
                self.bell.listen()
                while self._posted:
                    self._posted.popleft()()
        finally:
            self._is_reading = False


class _Here(_system.local):
    hub: Hub | None = None


_here = _Here()


def _running_hub() -> tuple[str, Any]:
    """Returns the library that this thread uses, and its hub or None."""
    for library, hubs in ("gevent", "gevent.hub"), ("eventlet", "eventlet.hubs"):
        module: Any = sys.modules.get(hubs)
        if module is None:
            continue
        if library == "gevent":
            inner, monkey = module._get_hub(), sys.modules.get("gevent.monkey")
            is_patched = monkey is not None and monkey.is_anything_patched()
        else:
            inner = getattr(module._threadlocal, "hub", None)
            is_patched = bool(sys.modules["eventlet.patcher"].already_patched)
        if inner is None and is_patched and threading.get_native_id() == os.getpid():
            inner = module.get_hub()
        if inner is not None:
            return library, inner
    return "", None


def hub() -> Hub | None:
    """Returns None if the calling thread has no hub, or if the hub calls, as for a signal."""
    if "greenlet" not in sys.modules:
        return None
    library, inner = _running_hub()
    if inner is None or sys.modules["greenlet"].getcurrent() is getattr(inner, "greenlet", inner):
        return None
    forks.check()
    ours = _here.hub
    if ours is None or ours.inner is not inner or ours.is_inherited:
        ours = _here.hub = Hub(library, inner)
    return ours


def spawned_greenlet() -> object:
    """Returns the calling greenlet if a hub has started it, or else None."""
    if "greenlet" not in sys.modules or _running_hub()[1] is None:
        return None
    current = sys.modules["greenlet"].getcurrent()
    return None if current.parent is None else current


class GreenAttempt(Attempt):
    def __init__(self, connect: Callable[[], Session], timeout: float | None, hub: Hub) -> None:
        super().__init__(connect, timeout)
        self._hub = hub
        self._asleep: Any = None

    def new_call(self) -> Call:
        self._hub.attend()  # Callbacks need the reader even if no call ever has to wait.
        return RingingCall(self.session, self._hub.bell, self._end_doze)

    def post(self, function: Callable[[], object]) -> bool:
        self._hub.run(function)
        return True

    def wake(self) -> bool:
        # The reader runs only while this greenlet is suspended, so this cannot come too early.
        self._hub.post(self._end_doze)
        return True

    def _end_doze(self) -> None:
        if self._asleep is not None:
            self._asleep.release()

    async def doze(self, seconds: float, call: Call | None = None) -> None:
        self._asleep = self._hub.semaphore(0)
        self._hub.sleepers += 1
        try:
            self._hub.attend()
            self._asleep.acquire(timeout=min(seconds, _LONGEST_SECONDS))
        finally:
            self._hub.sleepers -= 1
