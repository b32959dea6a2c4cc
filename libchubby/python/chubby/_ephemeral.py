"""Ephemeral locks, whose node exists only while it is in use: see docs/per-key-locks.md."""
from __future__ import annotations

import functools
from typing import Awaitable, Callable

from . import _callbacks as callbacks
from . import _native as n
from . import _nodes as nodes
from ._attempt import Attempt, Call, TimeIsOver
from ._errors import ChubbyError, Code, NotFound
from ._grant import Grant
from ._handle import Handle, close_collected
from ._holder import Source
from ._native import lib
from ._session import Session


def _unlock_in_background(lock: object, unlocks: list[Call]) -> None:
    # Starting an unlock frees the lock. C records that in the call, so Ctrl-C cannot come between.
    if lock and not any(call.has_started for call in unlocks):
        lib.chubby_unlock_start(lock, callbacks.NO_DONE, None, None, None)


class LockHandle(Handle):
    """The handle of a struct chubby_lock, which is released by closing it."""

    def __init__(self, session: Session, path: str) -> None:
        self.lock = n.pointer()
        self._unlocks: list[Call] = []
        super().__init__(session, path,
                         functools.partial(_unlock_in_background, self.lock, self._unlocks))

    async def adopt(self, a: Attempt) -> None:
        """Completes the handle after a call has set `lock`."""
        self.pointer.value = a.session.use(lib.chubby_lock_handle, self.lock)
        await self.watch_for_loss(a)  # This sends no request.

    def _start_unlock(self, call: Call, function: Callable[..., int]) -> None:
        self.session.require_open()
        with self._mutex:
            if self._is_closed:
                raise self._closed()
            self._is_closed = True
            self._unlocks.append(call)
            call.start(function, self.lock)

    def release(self, a: Attempt) -> Awaitable[None]:
        return a.call(self._start_unlock, "unlock", ())


class EphemeralSource(Source):
    """Obtains each grant with one request, and keeps no handle between grants."""

    async def _ask(self, a: Attempt, handle: LockHandle) -> None:
        options = n.AcquireOptions(self._mode, a.wait_ms(), round(self.lock_delay * 1000))
        owner = n.encode(self.identifier) if self.identifier else None
        flags = n.REFUSE_DEADLOCK if self._refuses_deadlock else 0
        try:
            await a.ask("lock_ephemeral", (n.encode(self.path), owner, flags, options), handle.lock)
        except ChubbyError as error:
            if error.code in (Code.BUSY, Code.DEADLINE_EXCEEDED):
                raise TimeIsOver from None
            raise

    async def obtain(self, a: Attempt) -> Grant:
        close_collected()
        handle = LockHandle(a.session, self.path)
        try:
            try:
                await self._ask(a, handle)
            except NotFound:
                await nodes.ensure_path(a, self.path.rpartition("/")[0])
                await self._ask(a, handle)
            await handle.adopt(a)
            grant = Grant(handle, self.lock_delay)
            grant.is_shared = self._mode == n.SHARED
            return grant
        except BaseException:
            handle.close()
            raise

    def take_back(self, handle: Handle) -> None:
        handle.close()
