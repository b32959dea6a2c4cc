"""What locks, terms and semaphores share: who holds them, and how they are given back."""
from __future__ import annotations

import contextlib
import functools
import weakref
from typing import Any, Awaitable, Callable, Iterator, NoReturn, TypeVar

from . import _arguments as arguments
from . import _callbacks as callbacks
from . import _guarded, _handle
from . import _native as n
from . import _nodes as nodes
from ._arguments import Path, Seconds
from ._attempt import Attempt, TimeIsOver
from ._errors import AlreadyHeld, ChubbyError, Code, LockLost, LockTimeout, NotHeld
from ._grant import Grant, wait_for_lock
from ._handle import Handle
from ._holds import Hold, Ledger, Nobody
from ._native import lib
from ._observer import Observation
from ._session import checked, require_not_exiting
from ._shutdown import waits

T = TypeVar("T")
Self = TypeVar("Self", bound="Holder")

# A session may have 10,000 handles. Beyond this many in the process, none is kept for later.
MANY_HANDLES = 2000
# After `break`, an asynchronous generator has its lock until the loop has closed it. That takes a
# turn for each generator that surrounds it.
_CLOSING_TURNS = 16
# The end of a block waits this long for the release, and ANSWER_SECONDS more. That covers a usual
# failover, and ends before a web server kills its worker.
_LEAVE_SECONDS = 5.0


class Waiter:
    """An object with waits that another thread or task can end."""

    def __init__(self, path: Path) -> None:
        self.path = arguments.path(path)
        self._attempts: set[Attempt] = set()

    def cancel(self) -> None:
        """Ends the present waits of this object, which raise Cancelled. It stays usable."""
        for attempt in self._attempts.copy():
            attempt.cancel()

    @contextlib.contextmanager
    def _cancellable(self, a: Attempt) -> Iterator[None]:
        self._attempts.add(a)
        try:
            waits.add(a)
            require_not_exiting()
            yield
        finally:
            waits.discard(a)
            self._attempts.discard(a)

    async def _waiting(self, a: Attempt, wait: Callable[..., Awaitable[T]],
                       *more: object) -> T:
        with self._cancellable(a):
            return await wait(a, *more)

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.path}>"


class Source:
    """Obtains the grants of a plain lock. Recipes have subclasses."""

    def __init__(self, path: Path, identifier: str, lock_delay: Seconds, shared: bool = False,
                 refuse_deadlock: bool = False) -> None:
        self.path, self.identifier = arguments.path(path), identifier
        self.lock_delay = arguments.lock_delay(lock_delay)
        # A cell has two names, and a semaphore is not the lock of its directory.
        self.key = ("lock", *self.path.split("/", 3)[3:])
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
            handle.keeper = weakref.ref(self)
        try:  # Ctrl-C could come at the exit of a `with`, when the lock is held already.
            await wait_for_lock(a, handle, self._mode, self.lock_delay)
            grant = Grant(handle, self.lock_delay)
            grant.is_shared = self._mode == n.SHARED
            return grant
        except BaseException:
            handle.close()
            raise

    def is_kept_out_by(self, grants: list[Grant]) -> bool:
        """Tells whether a wait would last until one of these grants of the same key has ended."""
        return any(self._mode != n.SHARED or not grant.is_shared for grant in grants)

    async def refresh(self, a: Attempt) -> None:
        """Reads from the cell what is_kept_out_by() needs."""

    def take_back(self, handle: Handle) -> None:
        """Keeps a released handle, so that the next acquire need not open one."""
        if self._idle or _handle.open_count() > MANY_HANDLES:
            handle.close()
        else:
            self._idle.append(handle)

    def close_idle(self) -> None:
        with contextlib.suppress(IndexError):  # An acquire may take the last one.
            while self._idle:
                self._idle.pop().close()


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
    """Threads or tasks may share one object. Its ledger knows which hold each of them means."""

    _client: Any

    def __init__(self, source: Source, on_lost: Callable[[Any], object] | None,
                 timeout: Seconds | None, caller: Callable[[], object]) -> None:
        super().__init__(source.path)
        self._source, self._on_lost, self._caller = source, on_lost, caller
        self._timeout = arguments.lock_timeout(timeout)
        self._ledger = Ledger(source.path)

    def __eq__(self, other: object) -> bool:
        """A hold equals its lock object, which on_lost gets, so both are one key of a dict."""
        return isinstance(other, Holder) and other._ledger.root is self._ledger.root

    def __hash__(self) -> int:
        return hash(self._ledger.root)

    def __reduce__(self) -> NoReturn:
        raise TypeError(f"A {type(self).__name__} belongs to its process, and cannot be pickled or "
                        "copied. Pass its token, or pass the client and acquire there.")

    def _require_grant(self) -> Grant:
        grant = self._ledger.meant(self._caller()).grant
        grant.note_user()
        return grant

    def _guard(self) -> _guarded.Guard:
        return functools.partial(_guarded.under_grant, self._require_grant())

    def _standing_for(self: Self, hold: Hold) -> Self:
        view = object.__new__(type(self))
        view.__dict__.update(self.__dict__, _ledger=self._ledger.hand(hold))
        return view

    @property
    def hold(self: Self) -> Self:
        """Is after acquire() what `with` gives: an object for this one hold, on any thread."""
        return self._standing_for(self._ledger.meant(self._caller()))

    @property
    def token(self) -> int:
        """The fencing token. It stays after a loss, so that the storage can refuse it."""
        return self._require_grant().token

    @property
    def fence_name(self) -> str:
        """The name under which a fence keeps the tokens of this lock or slot."""
        return self._require_grant().fence_name

    @property
    def sequencer(self) -> str:
        """A text with which others can check the grant: see check_sequencer()."""
        return self._require_grant().sequencer

    @property
    def is_held(self) -> bool:
        """Asks nobody. It is False from the moment at which the lease has run out here."""
        return self._ledger.is_held(self._caller())

    def _job(self) -> object:
        """Tells apart the jobs that share one caller. An asyncio task has only one."""
        return None

    def _key_of(self, caller: object) -> object:
        """Is the same for all objects through which the caller could wait for itself."""
        return weakref.ref(caller), self._job(), self._source.key

    async def _refuse_own(self, a: Attempt, caller: object, key: object) -> None:
        if any(hold.grant.is_live and hold.is_of_this_job
               for hold in self._ledger.root.own(caller)):
            raise AlreadyHeld(f"You hold {self.path} already: release it first. In a thread pool, "
                              "run each job with contextvars.copy_context().run.")
        held = a.session.held.get(key, [])
        if held and a.wait_ms() >= 0:
            await self._source.refresh(a)
        for _ in range(_CLOSING_TURNS):
            if a.wait_ms() < 0 or not self._source.is_kept_out_by([g for g in held if g.is_live]):
                return
            await a.doze(0)
        raise AlreadyHeld(f"You hold {self.path} through another object, and would wait for "
                          "yourself: release it first.")

    async def _acquire(self, a: Attempt, asker: object,
                       then: Callable[[Hold], T]) -> T | None:
        """Returns then(hold), or None if the time is over. Call `_ledger.ask(asker)` first.

        The present task may acquire for another one, as under shield().
        """
        grant = hold = None
        observer = self._client._whole_client._observer
        observation = None if observer is None else Observation(observer, self.path)
        try:
            self._attempts.add(a)
            waits.add(a)
            require_not_exiting()
            caller = asker if isinstance(asker, Nobody) else self._caller()
            key = self._key_of(caller)
            if self._ledger.root.own(caller) or key in a.session.held:
                await self._refuse_own(a, caller, key)
            grant = await again_if_deleted(a, self._source.obtain)
            if observation is not None:
                observation.acquired(grant)
            hold = Hold(grant, asker, self._job())
            if self._on_lost is not None:
                grant.on_lost.append(functools.partial(self._tell, a, hold, self._on_lost))
            self._ledger.add(hold, asker)
            grant.begin(key if asker is caller else self._key_of(asker))
            return then(hold)
        except TimeIsOver:
            if observation is not None:
                observation.failed(None)
            return None
        except BaseException as error:  # After Ctrl-C, nobody would know that the lock is held.
            if hold is not None:
                self._ledger.leave(hold)
                hold.abandon(leaves_work=False)
            elif grant is not None:
                grant.close()
            elif observation is not None:
                observation.failed(error)
            raise
        finally:
            waits.discard(a)
            self._attempts.discard(a)

    def _tell(self, a: Attempt, hold: Hold, on_lost: Callable[[Any], object]) -> None:
        call = functools.partial(callbacks.call_logged, on_lost, self)
        if not a.post(lambda: self._ledger.calling_back(hold, call)):
            callbacks.log.error("%s on_lost cannot run: its event loop is closed.",
                                hold.grant.loss())

    def _begin_block(self: Self, hold: Hold) -> Self:
        view = self._standing_for(hold)
        self._ledger.enter(hold)
        return view

    async def _enter(self: Self, a: Attempt, generator: object) -> Self:
        def begin(hold: Hold) -> Self:
            hold.generator = generator
            return self._begin_block(hold)

        caller = self._caller()
        self._ledger.ask(caller)
        view = await self._acquire(a, caller, begin)
        if view is None:
            raise LockTimeout(f"{self.path} was not free within {self._timeout:g} seconds. "
                              f"`chubby who {self.path}` shows who has it.")
        return view

    async def _leave(self, attempt: Callable[[float], Attempt], kind: type[BaseException] | None,
                     is_in_haste: bool, generator: object) -> None:
        """Ends a block of `with`. `is_in_haste`: a silent cell must not delay the exception."""
        caller = self._caller()
        block = self._ledger.block(caller, generator)
        hold = block
        if block is None or not block.is_open:  # The body may have released, and acquired again.
            # A thread of a pool may also have acquired for other jobs.
            bare = [hold for hold in self._ledger.root.own(caller) if not hold.is_in_block]
            bare = [hold for hold in bare if hold.is_of_this_job] or [
                hold for hold in bare if block is None or hold.replaces(block)]
            hold = bare[-1] if bare else block
        if hold is None:
            if not is_in_haste:
                raise NotHeld(f"{self.path} is not held by this object: acquire it first.")
            return
        try:
            if block is not None:
                self._ledger.leave(block)
                block.end_body(kind)
            if is_in_haste:
                hold.abandon()
            elif not await self._release(attempt(_LEAVE_SECONDS), hold, _leaves_work(kind)) and (
                    hold.grant.why_lost is not None):
                raise hold.grant.loss()
        except BaseException as error:
            hold.abandon()
            # The body's exception is the one to see.
            if not isinstance(error, LockLost) or kind is None or is_in_haste:
                raise

    async def _release(self, a: Attempt, hold: Hold, leaves_work: bool = False) -> bool:
        """Returns False if somebody else has given the hold back."""
        places = hold.places
        if not hold.claim():
            return False
        try:
            hold.close(leaves_work)
            await hold.grant.release(a)
        except BaseException as error:  # After Ctrl-C, nobody could release it any more.
            hold.close(leaves_work)
            hold.grant.close()
            for ledger, _ in places if isinstance(error, LockLost) else ():
                ledger.doubt(hold)
            raise
        if hold.grant.handle.is_open:
            self._source.take_back(hold.grant.handle)
        else:
            hold.grant.handle.close()
        return True

    async def _release_for(self, a: Attempt, asker: object) -> None:
        hold = self._ledger.to_release(asker)
        if not await self._release(a, hold):
            raise NotHeld(f"{self.path} was released by another thread or task.")
        if hold.is_disputed and hold is not self._ledger.handed:
            raise self._ledger.ambiguous()

    def _abandon_own(self) -> None:
        """Gives back the hold of the block that Ctrl-C has kept the caller from leaving."""
        caller = self._caller()
        for hold in self._ledger.root.own(caller)[-1:]:
            self._ledger.leave(hold)
            hold.abandon()

    async def _contenders(self, a: Attempt) -> list[str]:
        return [owner for owner, _ in await nodes.contenders(a, self.path)]


def _leaves_work(kind: type[BaseException] | None) -> bool:
    """A timeout ends a wait, but not the work in an executor for which the body has waited."""
    return kind is not None and (not issubclass(kind, Exception) or issubclass(kind, LockLost)
                                 or kind.__name__ == "TimeoutError")


async def again_if_deleted(a: Attempt, obtain: Callable[[Attempt], Awaitable[Grant]]) -> Grant:
    """Some programs delete the node of a lock when they are done with it."""
    while True:
        try:
            grant = await obtain(a)
            if grant.is_complete:
                return grant
            grant.close()
        except ChubbyError as error:
            if error.code is not Code.HANDLE_STALE:
                raise
