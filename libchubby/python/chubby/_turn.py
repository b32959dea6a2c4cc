"""Waits in line for a semaphore slot. recipes/turn.c in the C library explains the rules."""
from __future__ import annotations

import contextlib
import time
from typing import Awaitable, Callable

from ._attempt import Attempt, TimeIsOver
from ._grant import Grant
from ._handle import Handle
from ._line import Line, News

# Times are in seconds.
_TIMEOUT_SHORT, _TIMEOUT_LONG, _TIMEOUT_MAX = 0.01, 0.2, 2.0
_TIMEOUT_WRITES, _WRITE_MAX = 4, 0.1
_DOUBLINGS_MAX = 16
_EVICTION_GROWTH, _EVICTED_MAX = 4, 64
_CHECK_DELAY, _CHECK_QUADRATIC_RANKS = 0.01, 10
_POLL_MIN, _POLL_MAX = 0.01, 0.5


class Search:
    """take() tries to lock a free slot, and peek() tells whether there is one."""

    def __init__(self, a: Attempt, path: str, take: Callable[[], Awaitable[Grant | None]],
                 peek: Callable[[], Awaitable[bool]]) -> None:
        self._a, self._take, self._peek = a, take, peek
        self._line = Line(a, path)
        self._suspects_crashes = False  # On arrival, some waiter had no ticket.
        self._last_news = time.monotonic()

    async def run(self, set_owner: Callable[[Handle], None]) -> Grant:
        line, grant = self._line, None
        try:
            if self._a.wait_ms() >= 0:
                with contextlib.suppress(TimeIsOver), self._a.if_abandoned(line.close):
                    await line.approach(set_owner)
                    grant = await self._wait_in_line()
                line.close()
            # A waiter that has no time left for its turn still takes what is free.
            grant = grant or await self._take()
            if grant is None:
                raise TimeIsOver
            return grant
        except BaseException:  # Ctrl-C can come when the slot is locked already.
            line.close()
            if grant is not None:
                grant.close()
            raise

    async def _wait_in_line(self) -> Grant:
        line = self._line
        waiters = await line.count_waiters() if line.is_first else 0
        # Without contention, no ticket is needed.
        if waiters == 1 and (grant := await self._take()):
            return grant
        await line.update()
        self._suspects_crashes = waiters > line.length
        is_new = True
        while True:
            if line.is_first or await self._supervise(is_new):
                if grant := await self._take():
                    return grant
                await self._wait_for_change()
            is_new = False

    async def _wait_for_change(self) -> None:
        now = time.monotonic()
        poll = min(_POLL_MIN + (now - self._last_news) / 2, _POLL_MAX)
        until = now + poll * (1 + 2 * len(self._line.ahead))
        if await self._line.wait(until, wants_changes=True) is not News.QUIET:
            self._last_news = time.monotonic()

    async def _supervise(self, is_new: bool) -> bool:
        """Checks on the first waiter once. Returns True if this waiter may overtake it."""
        line = self._line
        rank = 1 if is_new else max(len(line.ahead), 1)
        until = (time.monotonic() + _CHECK_DELAY * rank * min(rank, _CHECK_QUADRATIC_RANKS)
                 + (0 if self._suspects_crashes else self._slack()))
        if await line.wait(until) is News.MOVED or (is_new and not await line.first_remains()):
            return False
        await line.skip_changes()
        if not await self._peek():
            await self._wait_for_change()
            return False
        count = 1
        while await self._is_stalled():
            if not line.ahead:  # A client of release 0.4 has no ticket that could be deleted.
                return True
            count = min(count, len(line.ahead), _EVICTED_MAX)
            if not await line.evict(count):
                break
            if count > 1:  # Only the first has had its timeout. The others get the time to return.
                await self._a.pause(self._timeout(_TIMEOUT_SHORT))
            count *= _EVICTION_GROWTH
        return False

    def _timeout(self, base: float) -> float:
        doubled = base * (1 << min(self._line.first_evictions, _DOUBLINGS_MAX))
        return min(doubled, _TIMEOUT_MAX) + self._slack()

    def _slack(self) -> float:
        return _TIMEOUT_WRITES * min(self._line.write_seconds, _WRITE_MAX)

    async def _first_remains(self, until: float) -> bool:
        return await self._line.wait(until) is News.QUIET and await self._line.first_remains()

    async def _is_stalled(self) -> bool:
        """Gives the first waiter its timeout to take a slot that is available now."""
        line = self._line
        waiters = await line.count_waiters()
        await line.update()
        start = time.monotonic()
        if line.is_first or not await self._first_remains(start + self._timeout(_TIMEOUT_SHORT)):
            return False
        # A waiter that is just arriving or leaving has no ticket either, so count twice.
        is_over = ((waiters > line.length and await line.has_evicted())
                   or await self._first_remains(start + self._timeout(_TIMEOUT_LONG)))
        return is_over and await self._peek()
