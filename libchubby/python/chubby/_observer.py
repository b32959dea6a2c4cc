"""Tells the observer of a client how waits and holds have ended."""
from __future__ import annotations

import collections
import time
from typing import Callable, Literal, NamedTuple

from . import _forks as forks
from . import _system
from ._callbacks import call_logged, log
from ._errors import ChubbyError
from ._grant import Grant
from ._session import require_not_exiting


class LockEvent(NamedTuple):
    """A wait ends with `acquired` or `not_acquired`, and a hold with `released` or `lost`."""

    kind: Literal["acquired", "not_acquired", "released", "lost"]
    path: str  # It is that of the lock, the semaphore or the election.
    seconds: float  # The wait or the hold has lasted so long.
    token: int = 0
    error: BaseException | None = None  # A wait that has only timed out has none.


Observer = Callable[[LockEvent], object]


class _Losses:
    """Reports losses on a temporary thread, since the thread that finds them also runs on_lost."""

    def __init__(self) -> None:
        self.reset()

    def reset(self) -> None:
        self._waiting: collections.deque[tuple[Observer, LockEvent]] = collections.deque()
        self._draining = _system.Lock()

    def report(self, observer: Observer, event: LockEvent) -> None:
        self._waiting.append((observer, event))
        if not self._draining.locked():
            try:
                require_not_exiting()  # The exit would no longer wait for a new thread.
                _system.start("chubby-observer", self._drain, daemon=False)
            except (ChubbyError, RuntimeError, MemoryError):
                self._drain()

    def _drain(self) -> None:
        draining = self._draining  # An observer that forks replaces it.
        while self._waiting and draining.acquire(blocking=False):
            try:
                while self._waiting:
                    call_logged(*self._waiting.popleft())
            except BaseException:
                log.exception("The observer has failed.")
            finally:
                draining.release()


_losses = _Losses()
forks.resets.append(_losses.reset)


class Observation:
    """One wait, and the hold that follows it."""

    def __init__(self, observer: Observer, path: str) -> None:
        self._observer, self._path, self._began = observer, path, time.monotonic()

    def _report(self, kind: Literal["acquired", "not_acquired", "released", "lost"], token: int,
                error: BaseException | None) -> None:
        began, self._began = self._began, time.monotonic()
        event = LockEvent(kind, self._path, self._began - began, token, error)
        if kind == "lost":
            _losses.report(self._observer, event)
        else:
            call_logged(self._observer, event)

    def failed(self, error: BaseException | None) -> None:
        self._report("not_acquired", 0, error)

    def acquired(self, grant: Grant) -> None:
        self._report("acquired", grant.token, None)
        grant.on_end.append(self._ended)

    def _ended(self, grant: Grant) -> None:
        if grant.why_lost is None:
            self._report("released", grant.token, None)
        else:
            self._report("lost", grant.token, grant.loss())
