"""One holding of a lock, from the acquire to its release or loss."""
from __future__ import annotations

import contextlib
import weakref
from typing import Awaitable, Callable

from . import _native as n
from . import _system
from ._attempt import Attempt, TimeIsOver
from ._blocking import current_thread
from ._callbacks import log
from ._errors import ChubbyError, Code, LockLost, NotHeld, OutcomeUnknown, Unavailable
from ._handle import Handle
from ._native import lib
from ._session import require_not_exiting

LOCK_DELAY = 15.0
_LOSSES = (Code.LOCK_LOST, Code.NOT_HELD, Code.HANDLE_STALE, Code.HANDLE_CLOSED,
           Code.HANDLE_INVALID, Code.SESSION_EXPIRED, Code.GUARD_FAILED)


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


def _facts(pointer: object) -> tuple[int, bytes, bytes]:
    return lib.chubby_token(pointer), lib.chubby_sequencer(pointer), lib.chubby_fence_name(pointer)


class Grant:
    """It owns the handle that holds the lock, and the other handles that a recipe needs."""

    def __init__(self, handle: Handle, lock_delay: float) -> None:
        self.handle, self.lock_delay = handle, lock_delay
        self.others: list[Handle] = []
        self.token: int
        self.token, self._sequencer, self._fence_name = handle.use(_facts)
        # The library withholds these facts once another thread has begun to delete the node.
        self.is_complete = bool(self.token and self._sequencer and self._fence_name)
        self.is_shared = False
        self.slot = 0  # Only a semaphore has slots.
        self.why_lost: str | None = None
        self.was_in_doubt = False  # The application was told that `is_held` is false.
        self.on_lost: list[Callable[[], object]] = []
        self.on_end: list[Callable[[Grant], object]] = []  # Each runs once, when its fate is known.
        self.sleepers: set[Attempt] = set()  # They sleep while `is_held` is true.
        self.users: set[weakref.ref[object]] = set()  # The exit waits for these threads.
        self.is_exiting = False  # The next look at `is_held` tells the work to stop.
        self._key: object = None
        self._end = _system.Lock()  # The release or the loss takes it, whichever is first.

    def begin(self, key: object = None) -> None:
        """`key` names the holder and the lock, if the holder could ask for it a second time."""
        session = self.handle.session
        if key is not None:
            self._key = key
            session.held.setdefault(key, []).append(self)
        self.note_user()
        # In this order, either the exit finds the grant, or the grant finds the exit.
        session.grants.add(self)
        try:
            require_not_exiting()
        except ChubbyError:
            self.close()
            raise
        self.handle.on_lost = self.lose
        if self.handle.why_lost is not None:
            self.lose(self.handle.why_lost)
        elif session.is_over:
            self.lose("its session has ended")
        else:
            session.limit_doubt(self.lock_delay, is_new=True)

    def note_user(self) -> None:
        self.users.add(weakref.ref(current_thread(), self.users.discard))

    def report_exit(self) -> None:
        self.retire("the program is exiting")

    @property
    def sequencer(self) -> str:
        return n.decode(self._sequencer)

    @property
    def fence_name(self) -> str:
        return n.decode(self._fence_name)

    @property
    def is_held(self) -> bool:
        if self.is_exiting:
            self.report_exit()
        if self._end.locked():
            return False
        self.note_user()
        with contextlib.suppress(ChubbyError):
            if self.handle.use(lib.chubby_is_held):
                return True
        self.was_in_doubt = True
        return False

    @property
    def is_live(self) -> bool:
        """Is true also in jeopardy."""
        return not self._end.locked() and not self.handle.session.is_over

    @property
    def is_released(self) -> bool:
        return self._end.locked() and self.why_lost is None

    @property
    def is_inherited(self) -> bool:
        return self.handle.session.is_inherited

    def loss(self) -> LockLost:
        why = (self.why_lost or "its session has ended").rstrip(".")
        return LockLost(f"The lock {self.handle.path} was lost: {why}. Somebody else may have held "
                        "it since, so acquire it again and check your work.")

    def lose(self, why: str) -> None:
        if self._end.acquire(blocking=False):
            self.why_lost = why
            to_tell = self.on_lost.copy()
            self.close()
            for function in to_tell:
                function()
            self._report_end()

    def mark_lost(self) -> None:
        """Lets the lock history show that the holder had to stop, even if the session recovers."""
        if not self._end.locked():
            with contextlib.suppress(ChubbyError, MemoryError):  # The holder must be told anyway.
                self.handle.use(lib.chubby_mark_lost)

    def retire(self, why: str) -> None:
        """Reports a loss to the application, but keeps the lock in the cell until close()."""
        if self._end.acquire(blocking=False):
            self.why_lost = why
            for function in self.on_lost.copy():
                function()
            self.wake_sleepers()
            self._report_end()

    def _report_end(self) -> None:
        with contextlib.suppress(IndexError):  # Another thread may take the last one.
            while self.on_end:
                self.on_end.pop()(self)

    def wake_sleepers(self) -> None:
        for a in self.sleepers.copy():
            a.wake()

    def _detach(self) -> None:
        if self.sleepers:
            self.wake_sleepers()
        session = self.handle.session
        session.grants.discard(self)
        same = session.held.pop(self._key, [self])
        if same != [self]:
            session.held[self._key] = [grant for grant in same if grant is not self]
        self.handle.on_lost = None
        self.users.clear()
        self.on_lost.clear()  # A cycle of references would keep the handle open.
        for handle in self.others:
            handle.close()

    def close(self) -> None:
        """Gives the lock back in the background."""
        self._end.acquire(blocking=False)
        self._detach()
        self.handle.close()
        if self.why_lost is None:  # A loss is reported after the application has been told.
            self._report_end()

    async def release(self, a: Attempt) -> None:
        """Gives the lock back. If the cell confirms that, the handle stays open for reuse."""
        try:
            await self.end(a, self._release_or_close)
        except (Unavailable, OutcomeUnknown):
            self.why_lost = "its lease or session ended before the cell confirmed the release"
            raise self.loss() from None
        finally:
            if self.on_end:
                self._report_end()

    async def _release_or_close(self, a: Attempt) -> None:
        """Work that has ended within the lease was protected, so it needs no confirmation."""
        session = self.handle.session
        was_safe = session.is_safe
        try:
            await self.handle.release(a)
        except (Unavailable, OutcomeUnknown):
            if not was_safe or self.handle.why_lost is not None or session.has_ended:
                raise
            self.handle.close()
            log.warning("The cell has not confirmed the release of %s in time. The release "
                        "continues in the background.", self.handle.path)

    async def end(self, a: Attempt, call: Callable[..., Awaitable[object]],
                  *arguments: object) -> None:
        """Awaits call(a, ...), which ends the grant. Raises LockLost if that was lost before."""
        session = self.handle.session
        if session.is_inherited:
            raise NotHeld(f"The lock {self.handle.path} belongs to the parent process.")
        if not self._end.acquire(blocking=False):
            raise self.loss()
        try:
            session.ending.add(self)
            self._detach()
            a.join(session)
            await call(a, *arguments)
        except BaseException as error:
            self.handle.close()
            if isinstance(error, ChubbyError) and (error.code in _LOSSES or (
                    error.code in (Code.CANCELLED, Code.UNAVAILABLE) and session.has_ended)):
                self.why_lost = self.handle.why_lost or str(error)
                raise self.loss() from None
            raise
        finally:
            session.ending.discard(self)
