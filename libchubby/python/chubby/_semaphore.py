"""Semaphores, with the nodes and the steps that docs/recipes/node-layouts.md describes."""
from __future__ import annotations

import contextlib
import re
import time
from typing import NamedTuple

from . import _c_recipes as c_recipes
from . import _native as n
from . import _nodes as nodes
from ._arguments import Path, Seconds
from ._attempt import Attempt, Call, TimeIsOver
from ._ephemeral import LockHandle
from ._errors import (ChubbyError, Code, GenerationMismatch, InvalidArgument, LockLost, NotFound,
                      error_of)
from ._grant import Grant, wait_for_lock
from ._handle import Handle, close_collected
from ._holder import Source, closed_on_failure
from ._native import lib
from ._session import checked
from ._throttle import throttled

# With an older master, a waiter polls with this backoff, in seconds.
_POLL_MIN, _POLL_MAX = 0.01, 0.5


class _Number(NamedTuple):
    """What the file `slots` says."""

    slots: int
    version: int
    is_resized: bool
    is_closed: bool  # Earlier versions are kept out, since slots beyond the number are taken.


class _Candidates(NamedTuple):
    """The slots that a waiter may try."""

    slots: list[int]
    is_watched: bool  # Some waiters watch the directory for free slots.
    is_listed: bool  # The master is too old to make offers. A listing does not show lock-delays.


def _checked_count(count: int) -> int:
    if not 1 <= count <= n.SEMAPHORE_MAX_SLOTS:
        raise ValueError(f"max_leases must be 1 to {n.SEMAPHORE_MAX_SLOTS}, not {count}.")
    return count


async def _read_number(a: Attempt, path: str) -> _Number:
    data, stat = await nodes.get(a, f"{path}/slots")
    found = re.match(rb"(0 then )?([0-9]{1,19})", data)
    if found is None or not 1 <= int(found[2]) <= n.SEMAPHORE_MAX_SLOTS:
        raise InvalidArgument(f"{path}/slots holds no number from 1 to {n.SEMAPHORE_MAX_SLOTS}: "
                              "take another path.")
    return _Number(int(found[2]), stat.version, stat.version != stat.instance, bool(found[1]))


class _Changes:
    """Waits for a change below a directory, or for the time of the next poll."""

    def __init__(self, path: str) -> None:
        self._path, self._after, self._poll = path, 0, _POLL_MIN
        self._call: Call | None = None

    async def wait(self, a: Attempt) -> None:
        if self._call is None:
            self._call = Call(a.session, a.wake)
            self._call.start(lib.chubby_changes_start, a.session.cell, n.encode(self._path),
                             n.WATCH_BELOW, self._after)
        until = min(time.monotonic() + self._poll, a.deadline)
        self._poll = min(2 * self._poll, _POLL_MAX)
        if await a.until(self._call.is_done, until):
            changes = n.Changes()
            self._call.finish(lib.chubby_changes_finish, changes)
            self._call, self._after, self._poll = None, changes.revision, _POLL_MIN
            lib.chubby_changes_free(changes)

    def close(self) -> None:
        if self._call is not None:
            self._call.discard()


class Slots(Source):
    def __init__(self, path: Path, identifier: str, lock_delay: Seconds, count: int) -> None:
        self._count = self._latest_count = _checked_count(count)
        super().__init__(path, identifier, lock_delay)
        self.key = ("semaphore", *self.key[1:])

    def is_kept_out_by(self, grants: list[Grant]) -> bool:
        return len(grants) >= self._latest_count

    async def refresh(self, a: Attempt) -> None:
        with contextlib.suppress(NotFound):
            self._latest_count = (await _read_number(a, self.path)).slots

    async def obtain(self, a: Attempt) -> Grant:
        return await throttled(a, (self.key, self._count), lambda: self._obtain(a), Grant.close)

    async def _obtain(self, a: Attempt) -> Grant:
        agreement = await self._open_number(a)
        with closed_on_failure(agreement):
            self.name(agreement)
            # While anybody holds this lock, the file with the number cannot be removed.
            await wait_for_lock(a, agreement, n.SHARED, 0)
            grant = await self._wait_in_line(a)
            grant.others.append(agreement)
            return grant

    def take_back(self, handle: Handle) -> None:
        handle.close()

    async def _open_number(self, a: Attempt) -> Handle:
        path = f"{self.path}/slots"
        try:
            return await Handle.open(a, path, n.WRITE)
        except ChubbyError as error:
            if error.code not in (Code.NOT_FOUND, Code.NOT_DIRECTORY):
                raise
        with await nodes.open_recipe(a, self.path) as directory:
            entries = await nodes.entries(a, directory)
        if "slots" not in entries and _taken(entries):
            raise error_of(Code.LOCK_HELD, f"{path} was removed while a slot is in use: try again "
                           "when all slots are free.")
        return await Handle.open(a, path, n.WRITE | n.CREATE, b"%d\n" % self._count)

    async def _check_number(self, a: Attempt) -> _Number:
        try:
            number = await _read_number(a, self.path)
        except NotFound:
            raise LockLost(f"{self.path}/slots was removed meanwhile: try again.") from None
        if not number.is_resized and number.slots != self._count:
            raise InvalidArgument(
                f"The semaphore {self.path} has {number.slots} slots, not {self._count}. All users "
                "must name the same number. resize() changes it.")
        return number

    async def _wait_in_line(self, a: Attempt) -> Grant:
        """Tries the slots that the master offers, as recipes/line.c in the C library does."""
        arrival, misses = time.monotonic(), 0
        with contextlib.closing(_Changes(self.path)) as changes:
            while True:
                # A waiter that has no time left for its turn still takes what is free.
                waits = a.wait_ms() >= 0
                try:
                    slots, is_watched, is_listed = await self._candidates(a, waits, arrival, misses)
                except TimeIsOver:
                    continue
                except NotFound:
                    await self._check_number(a)
                    continue
                for slot in slots:
                    if grant := await self._take(a, slot, is_watched):
                        return grant
                if not waits and (is_listed or not slots):
                    raise TimeIsOver
                if is_listed:
                    await changes.wait(a)
                misses += bool(slots)

    def _owner(self) -> bytes | None:
        return n.encode(self.identifier) if self.identifier else None

    async def _candidates(self, a: Attempt, waits: bool, arrival: float,
                          misses: int) -> _Candidates:
        slot, is_watched = n.u32(), n.flag()
        waited_ms = int((time.monotonic() - arrival) * 1000)
        try:
            await a.ask("offer", (n.encode(self.path), self._count, self._owner(),
                                  -1 if waits else 0, waited_ms, misses), slot, is_watched,
                        waits=waits)
            return _Candidates([slot.value] if slot else [], is_watched.value, False)
        except ChubbyError as error:
            if error.code is not Code.UNIMPLEMENTED:
                raise
        count, taken = (await self._check_number(a)).slots, await self._taken_slots(a)
        free = sorted(set(range(1, count + 1)).difference(taken))
        return _Candidates(free if len(taken) < count else [], True, True)

    async def _taken_slots(self, a: Attempt) -> list[int]:
        with await Handle.open(a, self.path, n.READ) as directory:
            return _taken(await nodes.entries(a, directory))

    async def _take(self, a: Attempt, slot: int, is_watched: bool) -> Grant | None:
        close_collected()
        handle = LockHandle(a.session, f"{self.path}/slot-{slot}")
        options = n.AcquireOptions(n.EXCLUSIVE_MODE, -1, round(self.lock_delay * 1000))
        with closed_on_failure(handle):
            try:
                await a.ask("open_locked", (n.encode(handle.path), self._owner(), options),
                            handle.lock)
            except ChubbyError as error:
                # A try gives the master only three seconds, but the line waits for the next one.
                is_late = error.code in (Code.UNAVAILABLE, Code.OUTCOME_UNKNOWN)
                if error.code is not Code.BUSY and not (is_late and a.wait_ms() >= 0):
                    raise
            else:
                await handle.adopt(a)
                if await self._is_admitted(a, slot):
                    grant = Grant(handle, self.lock_delay)
                    grant.slot = slot
                    if is_watched:
                        self._claim(a, grant)
                    return grant
        handle.close()
        return None

    async def _is_admitted(self, a: Attempt, slot: int) -> bool:
        """Decides for a user that has locked the slot. Slots beyond the number may be taken."""
        number = await self._check_number(a)
        taken = await self._taken_slots(a) if number.is_closed else []
        if slot > number.slots or len(taken) > number.slots:
            return False
        if number.is_closed and max(taken, default=0) <= number.slots:
            with contextlib.suppress(GenerationMismatch):
                await nodes.write(a, f"{self.path}/slots", b"%d\n" % number.slots, number.version)
        return True

    def _claim(self, a: Attempt, grant: Grant) -> None:
        """Creates an ephemeral file, whose deletion wakes the waiters outside the master's line.

        The result does not matter, because they also poll.
        """
        call = Call(a.session, None)
        grant.handle.after_close(call.discard)
        call.start(lib.chubby_open_start, a.session.cell,
                   n.encode(f"{self.path}/held-{grant.token}"),
                   n.READ | n.CREATE | n.EPHEMERAL, None, 0)


def _taken(entries: dict[str, nodes.Stat]) -> list[int]:
    slots = {int(name[len("slot-"):]) for name, stat in entries.items()
             if stat.is_locked and re.fullmatch("slot-[0-9]{1,19}", name)}
    return sorted(slot for slot in slots if 1 <= slot <= n.SEMAPHORE_MAX_SLOTS)


async def resize(a: Attempt, path: str, count: int) -> None:
    await c_recipes.call(a, "semaphore", path, (_checked_count(count),),
                         lambda semaphore: checked(lib.chubby_semaphore_resize, semaphore, count))


async def size(a: Attempt, path: str) -> int:
    return (await _read_number(a, path)).slots


async def lease_holders(a: Attempt, path: str) -> list[str]:
    try:
        with await Handle.open(a, path, n.READ) as directory:
            taken = _taken(await nodes.entries(a, directory))
    except NotFound:
        return []
    # A waiter of release 0.4 holds a slot for an instant, without a name, before it takes one.
    return [owner for slot in taken
            for owner, holds in await nodes.contenders(a, f"{path}/slot-{slot}") if holds]
