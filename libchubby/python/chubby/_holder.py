"""What locks, terms and semaphores share: who holds them, and how they are given back."""
from __future__ import annotations

import contextlib
import functools
from typing import Any, Awaitable, Callable, Iterator, TypeVar

from . import _callbacks as callbacks
from . import _native as n
from . import _nodes as nodes
from ._attempt import Attempt, TimeIsOver
from ._errors import AlreadyHeld, ChubbyError, Code, NotHeld
from ._grant import Grant, wait_for_lock
from ._handle import Handle
from ._native import lib
from ._session import checked

T = TypeVar("T")


class Waiter:
    """An object with waits that another thread or task can end."""

    def __init__(self, path: str) -> None:
        self.path = path
        self._attempts: set[Attempt] = set()

    def cancel(self) -> None:
        """Ends the present waits of this object, which raise Cancelled. It stays usable."""
        for attempt in self._attempts.copy():
            attempt.cancel()

    @contextlib.contextmanager
    def _cancellable(self, a: Attempt) -> Iterator[None]:
        self._attempts.add(a)
        try:
            yield
        finally:
            self._attempts.discard(a)

    async def _waiting(self, a: Attempt, wait: Callable[..., Awaitable[T]],
                       *arguments: object) -> T:
        with self._cancellable(a):
            return await wait(a, *arguments)

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.path}>"


class Source:
    """Obtains the grants of a plain lock. Recipes have subclasses."""

    def __init__(self, path: str, identifier: str, lock_delay: float, shared: bool = False,
                 refuse_deadlock: bool = False) -> None:
        if not 0 <= lock_delay <= 60:
            raise ValueError(f"lock_delay must be 0 to 60 seconds, not {lock_delay}.")
        self.path, self.identifier, self.lock_delay = path, identifier, lock_delay
        self._mode = n.SHARED if shared else n.EXCLUSIVE_MODE
        self._refuses_deadlock = refuse_deadlock
        self._idle: list[Handle] = []

    def name(self, handle: Handle) -> None:
        if self.identifier:
            handle.use(lambda pointer: checked(lib.chubby_set_owner, pointer,
                                               n.encode(self.identifier)))

    async def prepare(self, a: Attempt, handle: Handle) -> Handle:
        self.name(handle)
        if self._refuses_deadlock:
            set_wait_flags(handle, n.REFUSE_DEADLOCK)
        await handle.watch_for_loss(a)
        return handle

    async def obtain(self, a: Attempt) -> Grant:
        try:
            handle: Handle | None = self._idle.pop()
        except IndexError:
            handle = None
        if handle is None or handle.session is not a.session:
            handle = await self.prepare(a, await nodes.open_with_parents(a, self.path, n.WRITE))
        try:  # Ctrl-C could come at the exit of a `with`, when the lock is held already.
            await wait_for_lock(a, handle, self._mode, self.lock_delay)
            return Grant(handle, self.lock_delay)
        except BaseException:
            handle.close()
            raise

    def take_back(self, handle: Handle) -> None:
        """Keeps a released handle, so that the next acquire need not open one."""
        if self._idle:
            handle.close()
        else:
            self._idle.append(handle)


def set_wait_flags(handle: Handle, flags: int) -> None:
    handle.use(lambda pointer: checked(lib.chubby_set_wait_flags, pointer, flags))


@contextlib.contextmanager
def closed_on_failure(handle: Handle) -> Iterator[None]:
    try:
        yield
    except BaseException:
        handle.close()
        raise


class Holder(Waiter):
    """Threads or tasks may share one object. Then each of them has its own grant."""

    def __init__(self, source: Source, on_lost: Callable[[Any], object] | None,
                 caller: Callable[[], object]) -> None:
        super().__init__(source.path)
        self._source, self._on_lost, self._caller = source, on_lost, caller
        self._grants: dict[object, Grant] = {}
        self._latest: Grant | None = None

    def _grant(self) -> Grant | None:
        return self._grants.get(self._caller(), self._latest)

    def _require_grant(self) -> Grant:
        grant = self._grant()
        if grant is None:
            raise NotHeld(f"{self.path} was never acquired by this object: acquire it first.")
        return grant

    @property
    def token(self) -> int:
        """The fencing token. It stays after a loss, so that the storage can refuse it."""
        return self._require_grant().token

    @property
    def sequencer(self) -> str:
        """A text with which others can check the grant: see check_sequencer()."""
        return self._require_grant().sequencer

    @property
    def is_held(self) -> bool:
        """Asks nobody. It is False from the moment at which the lease has run out here."""
        grant = self._grant()
        return grant is not None and grant.is_held

    def _has_live_grant(self, caller: object) -> bool:
        own = self._grants.get(caller)
        return own is not None and own.why_lost is None and not own.handle.session.is_over

    async def _acquire(self, a: Attempt, asker: object = None) -> bool:
        """`asker` is the task for which the present task acquires, as under wait_for()."""
        caller = self._caller()
        if self._has_live_grant(caller):
            raise AlreadyHeld(f"You hold {self.path} already: release it first.")
        grant = None
        try:
            with self._cancellable(a):
                grant = await again_if_deleted(a, self._source.obtain)
            if self._on_lost is not None:
                tell = functools.partial(callbacks.call_logged, self._on_lost, self)
                grant.on_lost.append(lambda: a.post(tell))
            if asker is not None and not self._has_live_grant(asker):
                caller = asker
            self._latest = self._grants[caller] = grant
            grant.begin()
        except TimeIsOver:
            return False
        except BaseException:
            if grant is not None:  # After Ctrl-C, nobody would know that the lock is held.
                if self._grants.get(caller) is grant:
                    del self._grants[caller]
                grant.close()
            raise
        return True

    def _take_grant(self, asker: object = None) -> Grant:
        """Takes the grant of the caller, or else one that another thread or task has acquired."""
        for caller in (asker or self._caller(), *reversed(self._grants.copy())):
            grant = self._grants.pop(caller, None)
            if grant is not None:
                return grant
        raise NotHeld(f"{self.path} is not held by this object: acquire it first.")

    async def _release(self, a: Attempt, asker: object = None) -> None:
        grant = self._take_grant(asker)
        try:
            await grant.release(a)
        except BaseException:  # After Ctrl-C, nobody could release it any more.
            grant.close()
            raise
        self._source.take_back(grant.handle)

    def _abandon(self) -> None:
        """Gives the lock back in the background, if it is held."""
        with contextlib.suppress(NotHeld):
            self._take_grant().close()

    def _abandon_own(self) -> None:
        """Does the same as _abandon(), but never takes the grant of another thread or task."""
        grant = self._grants.pop(self._caller(), None)
        if grant is not None:
            grant.close()

    async def _contenders(self, a: Attempt) -> list[str]:
        return [owner for owner, _ in await nodes.contenders(a, self.path)]


async def again_if_deleted(a: Attempt, obtain: Callable[[Attempt], Awaitable[Grant]]) -> Grant:
    """Some programs delete the node of a lock when they are done with it."""
    while True:
        try:
            return await obtain(a)
        except ChubbyError as error:
            if error.code is not Code.HANDLE_STALE:
                raise
