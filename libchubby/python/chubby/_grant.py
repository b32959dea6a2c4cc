"""One holding of a lock, from the acquire to its release or loss."""
from __future__ import annotations

import contextlib
import threading
from typing import Callable, Iterator

from . import _native as n
from ._attempt import Attempt, TimeIsOver
from ._errors import ChubbyError, Code, LockLost, NotHeld, OutcomeUnknown
from ._handle import Handle
from ._native import lib

LOCK_DELAY = 15.0
_LOSSES = (Code.LOCK_LOST, Code.NOT_HELD, Code.HANDLE_STALE, Code.HANDLE_CLOSED,
           Code.HANDLE_INVALID, Code.SESSION_EXPIRED, Code.UNAVAILABLE, Code.GUARD_FAILED)


async def try_lock(a: Attempt, handle: Handle, mode: int, lock_delay: float,
                   wait_ms: int = -1) -> bool:
    try:
        await handle.ask(a, "acquire", (n.AcquireOptions(mode, wait_ms, round(lock_delay * 1000)),))
    except ChubbyError as error:
        if error.code in (Code.BUSY, Code.DEADLINE_EXCEEDED):
            return False
        raise
    return True


async def wait_for_lock(a: Attempt, handle: Handle, mode: int, lock_delay: float) -> None:
    # A short wait could be over before the cell has granted a lock that is free.
    if a.wait_ms() != 0 and await try_lock(a, handle, mode, lock_delay):
        return
    wait_ms = a.wait_ms()
    if wait_ms < 0 or not await try_lock(a, handle, mode, lock_delay, wait_ms):
        raise TimeIsOver


class Grant:
    """It owns the handle that holds the lock, and the other handles that a recipe needs."""

    def __init__(self, handle: Handle, lock_delay: float) -> None:
        self.handle, self.lock_delay = handle, lock_delay
        self.others: list[Handle] = []
        self.token: int = handle.use(lib.chubby_token)
        self.sequencer = n.decode(handle.use(lib.chubby_sequencer))
        self.slot = 0  # Only a semaphore has slots.
        self.why_lost: str | None = None
        self.on_lost: list[Callable[[], object]] = []
        self.sleepers: set[Attempt] = set()  # They sleep while `is_held` is true.
        self._end = threading.Lock()  # The release or the loss takes it, whichever is first.

    def begin(self) -> None:
        session = self.handle.session
        session.grants.add(self)
        self.handle.on_lost = self.lose
        if self.handle.why_lost is not None:
            self.lose(self.handle.why_lost)
        elif session.is_over:
            self.lose("its session has ended")
        else:
            session.limit_doubt(self.lock_delay)

    @property
    def is_held(self) -> bool:
        try:
            return not self._end.locked() and bool(self.handle.use(lib.chubby_is_held))
        except ChubbyError:
            return False

    def loss(self) -> LockLost:
        why = (self.why_lost or "its session has ended").rstrip(".")
        return LockLost(f"The lock {self.handle.path} was lost: {why}. Somebody else may have held "
                        "it since, so acquire it again and check your work.")

    def lose(self, why: str) -> None:
        if self._end.acquire(blocking=False):
            self.why_lost = why
            self.close()
            for function in self.on_lost.copy():
                function()

    def wake_sleepers(self) -> None:
        for a in self.sleepers.copy():
            a.wake()

    def _detach(self) -> None:
        self.wake_sleepers()
        self.handle.session.grants.discard(self)
        self.handle.on_lost = None
        for handle in self.others:
            handle.close()

    def close(self) -> None:
        """Gives the lock back in the background."""
        self._end.acquire(blocking=False)
        self._detach()
        self.handle.close()

    async def release(self, a: Attempt) -> None:
        """Gives the lock back. If this succeeds, the handle stays open for the next acquire."""
        try:
            with self.ending(a):
                await self.handle.ask(a, "release", ())
        except OutcomeUnknown:
            self.why_lost = "its session has ended before the cell confirmed the release"
            raise self.loss() from None

    @contextlib.contextmanager
    def ending(self, a: Attempt) -> Iterator[None]:
        """Surrounds the call that ends the grant, and raises LockLost if it was lost before."""
        if self.handle.session.is_inherited:
            raise NotHeld(f"The lock {self.handle.path} belongs to the parent process.")
        if not self._end.acquire(blocking=False):
            raise self.loss()
        try:
            self._detach()
            a.join(self.handle.session)
            yield
        except BaseException as error:
            self.handle.close()
            if isinstance(error, ChubbyError) and (error.code in _LOSSES or (
                    error.code is Code.CANCELLED and self.handle.session.is_over)):
                self.why_lost = self.handle.why_lost or str(error)
                raise self.loss() from None
            raise
