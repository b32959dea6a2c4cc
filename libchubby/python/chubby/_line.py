"""The line of a semaphore's waiters. recipes/line.h in the C library explains it."""
from __future__ import annotations

import contextlib
import enum
import os
import re
import time
from typing import Callable, Iterator

from . import _native as n
from . import _nodes as nodes
from ._attempt import Attempt, Call, TimeIsOver
from ._errors import ChubbyError, Code, LockLost, NotFound
from ._grant import try_lock
from ._handle import Handle
from ._holder import set_wait_flags
from ._native import lib

_TICKET = re.compile("[0-9]+-[0-9]+-[0-9]+")
# A waiter lists the line again when its rank has shrunk by this factor.
_RANK_FACTOR = 8
_REFUSALS = (Code.STORAGE_FULL, Code.PERMISSION_DENIED, Code.NOT_DIRECTORY, Code.LOCK_HELD,
             Code.NOT_EMPTY)


class News(enum.Enum):
    QUIET = enum.auto()  # The requested time has come.
    MOVED = enum.auto()  # The rank may have changed.
    CHANGED = enum.auto()  # A slot may have become available.


class _Feed:
    """A change feed, which is followed while it has a call."""

    def __init__(self, path: str = "", flags: int = 0) -> None:
        self.path, self._flags = path, flags
        self.after = 0
        self.call: Call | None = None

    def stop(self) -> None:
        if self.call is not None:
            self.call.discard()
            self.call = None

    def set_path(self, path: str) -> None:
        if path != self.path:
            self.stop()
            self.path = path

    def follow(self, a: Attempt) -> Call | None:
        if self.path and self.call is None:
            self.call = Call(a.session, a.wake)
            self.call.start(lib.chubby_changes_start, a.session.cell, n.encode(self.path),
                            self._flags, self.after)
        return self.call

    def read(self) -> int:
        """Returns the kind of the last event, or 0. A directory's feed ignores the tickets."""
        if self.call is None or not self.call.is_done():
            return 0
        changes = n.Changes()
        try:
            self.call.finish(lib.chubby_changes_finish, changes)
            self.after = changes.revision
            return next((int(event[0].kind) for event in reversed(changes.events[:changes.count])
                         if not event[0].name.startswith(b"waiting/")), 0)
        finally:
            self.stop()
            lib.chubby_changes_free(changes)


class Line:
    """One waiter's view of the line."""

    def __init__(self, a: Attempt, path: str) -> None:
        self._a, self._path = a, f"{path}/waiting"
        self._lock: Handle | None = None
        self._lock_request: Call | None = None  # It exists while an older client is ahead.
        self._ticket: Handle | None = None
        self._position, self._evictions = "", 0
        self._own, self._watched, self._nodes = _Feed(), _Feed(), _Feed(path, n.WATCH_BELOW)
        self.ahead: list[str] = []  # These are the names of tickets in the latest listing.
        self.length = 0
        self.write_seconds = 0.0

    @property
    def is_first(self) -> bool:
        return not self.ahead and self._lock_request is None

    @property
    def first_evictions(self) -> int:
        return int(self.ahead[0].rpartition("-")[2]) if self.ahead else 0

    async def approach(self, set_owner: Callable[[Handle], None]) -> None:
        """Requests the shared lock on the recipe's directory."""
        a, start = self._a, time.monotonic()
        lock = self._lock = await Handle.open(a, self._nodes.path, n.READ | n.WRITE)
        set_owner(lock)
        try:
            is_granted = await try_lock(a, lock, n.SHARED, 0)
        except ChubbyError as error:  # A try does not outlast a slow failover.
            if error.code not in (Code.UNAVAILABLE, Code.OUTCOME_UNKNOWN) or a.wait_ms() < 0:
                raise
            lock.close()
            await self.approach(set_owner)
            return
        self.write_seconds = time.monotonic() - start
        if not is_granted:
            set_wait_flags(lock, n.PROBE)
            self._lock_request = Call(a.session, a.wake)
            lock.start(self._lock_request, lib.chubby_acquire_start, n.AcquireOptions(n.SHARED))

    def close(self) -> None:
        # In this order, the next waiter does not mistake this one for an evicted waiter.
        if self._lock_request is not None:
            self._lock_request.discard()
        if self._lock is not None:
            self._lock.close()
        self._drop_ticket()
        self._nodes.stop()

    async def count_waiters(self) -> int:
        """Counts the waiters including this one, whether or not they have a ticket."""
        assert self._lock is not None
        stat = n.Stat()
        await self._lock.ask(self._a, "stat", (), stat)
        return int(stat.lock_holders + stat.lock_waiters)

    async def has_evicted(self) -> bool:
        """Tells whether some waiter has no ticket."""
        waiters, stat = await self.count_waiters(), None
        with self._unless_refused():
            stat = await nodes.exists(self._a, self._path)
        return stat is None or waiters > stat.children_count

    async def skip_changes(self) -> None:
        """Ignores all changes up to now, because the caller is about to read the nodes."""
        self._nodes.read()
        self._nodes.after = await nodes.next_change(self._a, self._nodes.path, 0)

    def _drop_ticket(self) -> None:
        self._own.set_path("")
        self._watched.set_path("")
        if self._ticket is not None:
            self._ticket.close()
        self._ticket, self.ahead = None, []

    @contextlib.contextmanager
    def _unless_refused(self) -> Iterator[None]:
        """If the cell does not let a waiter use the line, the waiter acts as if it were first."""
        try:
            yield
        except ChubbyError as error:
            if error.code not in _REFUSALS:
                raise
            self._drop_ticket()

    async def _create_ticket(self) -> None:
        self._drop_ticket()
        self._own.set_path(f"{self._path}/{self._position}-{self._evictions}")
        start = time.monotonic()
        self._ticket = await nodes.open_with_parents(self._a, self._own.path, n.READ | n.EPHEMERAL)
        self.write_seconds = min(self.write_seconds, time.monotonic() - start)

    async def _list(self) -> bool:
        """Returns False if this waiter's ticket is missing."""
        await self.skip_changes()
        try:
            with await Handle.open(self._a, self._path, n.READ) as directory:
                entries = await nodes.entries(self._a, directory)
        except NotFound:
            return False
        names = [name for name, stat in entries.items()
                 if stat.is_ephemeral and _TICKET.fullmatch(name)]
        own = self._own.path.rpartition("/")[2]
        if own not in names:
            return False
        rank = names.index(own)
        self.ahead, self.length = names[:rank], len(names)
        # Every waiter learns when it is second, because it then supervises the first.
        next_rank = max(rank // _RANK_FACTOR, 1) if rank > 1 else 0
        self._watched.set_path(f"{self._path}/{names[rank - 1 - next_rank]}" if rank else "")
        self._own.after = self._watched.after = self._nodes.after
        return True

    async def update(self) -> None:
        """Lists the line, and creates this waiter's ticket if it is missing."""
        if not self._position:
            await self.skip_changes()
            self._position = f"{self._nodes.after:020}-{int.from_bytes(os.urandom(8), 'big')}"
            with self._unless_refused():
                await self._create_ticket()
        with self._unless_refused():
            while self._ticket is not None and not await self._list():
                self._evictions += 1
                await self._create_ticket()

    async def first_remains(self) -> bool:
        """Checks whether the waiter that was first in the latest listing is still there."""
        with contextlib.suppress(NotFound), self._unless_refused():
            if self.ahead:
                await nodes.get(self._a, f"{self._path}/{self.ahead[0]}")
            return True
        return False

    async def evict(self, count: int) -> bool:
        """Deletes the first tickets ahead. Returns False if the line has moved meanwhile."""
        with contextlib.suppress(NotFound), self._unless_refused():
            ops = [n.Op(kind=n.OP_DELETE, path=n.encode(f"{self._path}/{name}"))
                   for name in self.ahead[:count]]
            await self._a.ask("multi", ((n.Op * len(ops))(*ops), len(ops)), None, None)
            return True
        return False

    async def _has_moved(self) -> bool:
        if self._lock_request is not None and self._lock_request.is_done():
            with contextlib.suppress(LockLost):
                self._lock_request.finish(lib.chubby_acquire_finish)
            self._lock_request = None
            return True
        with self._unless_refused():
            own, watched = self._own.read(), self._watched.read()
            if not own and not watched:
                return False
            if own or len(self.ahead) != 1 or watched != n.EVENT_NODE_DELETED:
                await self.update()
            else:  # The usual handover needs no listing.
                self._nodes.after, self.ahead = self._watched.after, []
                self._watched.set_path("")
        return True

    async def _sleep(self, feeds: list[_Feed], until: float) -> None:
        a = self._a
        calls = [call for call in (self._lock_request, *(feed.follow(a) for feed in feeds)) if call]
        await a.until(lambda: any(call.is_done() for call in calls), min(until, a.deadline))
        a.session.require_open()
        if a.wait_ms() < 0:
            raise TimeIsOver

    async def wait(self, until: float, wants_changes: bool = False) -> News:
        """Waits for news, at most until the given time."""
        feeds = [self._own, self._watched, *([self._nodes] if wants_changes else [])]
        while True:
            await self._sleep(feeds, until)
            if await self._has_moved():
                return News.MOVED
            if wants_changes and self._nodes.read():
                return News.CHANGED
            if time.monotonic() >= until:
                return News.QUIET
