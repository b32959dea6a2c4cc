"""Limits how many callers of one client use a semaphore or a queue in the cell at once.

Each such caller needs several of the session's 10,000 handles, and gather() can start any number
of callers. The surplus waits here in FIFO order, at no cost to the cell.
"""
from __future__ import annotations

import collections
import itertools
import math
import time
import weakref
from typing import Awaitable, Callable, TypeVar

from . import _system
from ._attempt import Attempt, TimeIsOver
from ._errors import Unavailable

T = TypeVar("T")

ACTIVE_MAX = 16


class _Callers:
    """The first ACTIVE_MAX callers are active, and the others wait."""

    def __init__(self) -> None:
        self._mutex = _system.RLock()
        self._attempts: collections.OrderedDict[Attempt, None] = collections.OrderedDict()
        self.last_outage = -math.inf  # This is when a call last found the cell unavailable.
        self.last_miss = -math.inf  # This is when the latest call that found nothing began.

    def active(self) -> list[Attempt]:
        with self._mutex:
            return list(itertools.islice(self._attempts, ACTIVE_MAX))

    def add(self, a: Attempt) -> None:
        with self._mutex:
            self._attempts[a] = None

    def discard(self, a: Attempt) -> None:
        with self._mutex:
            was_active = a in self.active()
            self._attempts.pop(a, None)
            successors = self.active()[ACTIVE_MAX - 1:] if was_active else []
        for successor in successors:
            successor.wake()


_callers: weakref.WeakValueDictionary[object, _Callers] = weakref.WeakValueDictionary()


def _callers_of(a: Attempt, *key: object) -> _Callers:
    """The tasks of a blocked event loop must not keep threads or other loops waiting."""
    return _callers.setdefault((id(a.session), a.loop_id, *key), _Callers())


async def throttled(a: Attempt, key: object, obtain: Callable[[], Awaitable[T]],
                    undo: Callable[[T], object]) -> T:
    """Awaits obtain(), which raises TimeIsOver if it finds nothing within the time limit.

    undo() gets a result that an interruption keeps from the caller.
    """
    waiting, trying = _callers_of(a, key, "wait"), _callers_of(a, key, "try")
    results: list[T] = []
    try:
        waiting.add(a)
        if a.wait_ms() >= 0 and await a.until(lambda: a in waiting.active(), a.deadline):
            results.append(await obtain())
            waiting.discard(a)
        else:  # A caller without time left still takes what is free, so it bypasses the waiters.
            waiting.discard(a)
            trying.add(a)
            results.append(await _try(a, trying, obtain))
            trying.discard(a)
        return results[0]
    except BaseException:
        waiting.discard(a)
        trying.discard(a)
        for result in results:
            undo(result)
        raise


async def _try(a: Attempt, callers: _Callers, obtain: Callable[[], Awaitable[T]]) -> T:
    arrival = time.monotonic()
    await a.until(lambda: a in callers.active(), math.inf)
    # A call that began after this one had arrived answers for both.
    if callers.last_miss > arrival:
        raise TimeIsOver
    if callers.last_outage > arrival:
        raise Unavailable(
            "No master answered in time. `chubby status` shows the state of the cell.")
    start = time.monotonic()
    try:
        return await obtain()
    except TimeIsOver:
        callers.last_miss = max(callers.last_miss, start)
        raise
    except Unavailable:
        callers.last_outage = time.monotonic()
        raise
