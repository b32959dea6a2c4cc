"""Tells the observer of a client how waits and holds have ended."""
from __future__ import annotations

import time
from typing import Callable, Literal, NamedTuple

from ._callbacks import call_logged
from ._grant import Grant


class LockEvent(NamedTuple):
    """A wait ends with `acquired` or `not_acquired`, and a hold with `released` or `lost`."""

    kind: Literal["acquired", "not_acquired", "released", "lost"]
    path: str  # It is that of the lock, the semaphore or the election.
    seconds: float  # The wait or the hold has lasted so long.
    token: int = 0
    error: BaseException | None = None  # A wait that has only timed out has none.


Observer = Callable[[LockEvent], object]


class Observation:
    """One wait, and the hold that follows it."""

    def __init__(self, observer: Observer, path: str) -> None:
        self._observer, self._path, self._began = observer, path, time.monotonic()

    def _report(self, kind: Literal["acquired", "not_acquired", "released", "lost"], token: int,
                error: BaseException | None) -> None:
        began, self._began = self._began, time.monotonic()
        call_logged(self._observer, LockEvent(kind, self._path, self._began - began, token, error))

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
