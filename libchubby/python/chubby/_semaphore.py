"""Semaphores, with the nodes and the steps that docs/recipes/node-layouts.md describes."""
from __future__ import annotations

import contextlib
import re
from typing import NamedTuple

from . import _c_recipes as c_recipes
from . import _native as n
from . import _nodes as nodes
from ._arguments import Path, Seconds
from ._attempt import Attempt, Call
from ._errors import Code, GenerationMismatch, InvalidArgument, LockLost, NotFound, error_of
from ._grant import Grant, try_lock, wait_for_lock
from ._handle import Handle
from ._holder import Source, closed_on_failure
from ._native import lib
from ._session import checked
from ._throttle import throttled
from ._turn import Search


class _Number(NamedTuple):
    """What the file `slots` says."""

    slots: int
    version: int
    is_resized: bool
    is_closed: bool  # Earlier versions are kept out, since slots beyond the number are taken.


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
        with await nodes.open_recipe(a, self.path) as directory:
            agreement = await self._open_number(a, directory)
            with closed_on_failure(agreement):
                # While anybody holds this lock, the file with the number cannot be removed.
                await wait_for_lock(a, agreement, n.SHARED, 0)
                grant = await self._search(a, directory, await self._check_number(a))
                grant.others.append(agreement)
                return grant

    def take_back(self, handle: Handle) -> None:
        handle.close()

    async def _open_number(self, a: Attempt, directory: Handle) -> Handle:
        path = f"{self.path}/slots"
        with contextlib.suppress(NotFound):
            return await Handle.open(a, path, n.WRITE)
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

    async def _search(self, a: Attempt, directory: Handle, number: _Number) -> Grant:
        async def take() -> Grant | None:
            return await self._take_free(a, directory, number)

        async def peek() -> bool:
            return bool(await self._free_slots(a, directory, number))

        return await Search(a, self.path, take, peek).run(self.name)

    async def _open_slot(self, a: Attempt, slot: int) -> Handle:
        return await Handle.open(a, f"{self.path}/slot-{slot}", n.WRITE | n.CREATE)

    async def _free_slots(self, a: Attempt, directory: Handle, number: _Number) -> list[int]:
        entries = await nodes.entries(a, directory)
        if "slots" not in entries or entries["slots"].version != number.version:
            number = await self._check_number(a)
        taken = _taken(entries)
        if len(taken) >= number.slots:
            return []
        return sorted(set(range(1, number.slots + 1)).difference(taken))

    async def _take_free(self, a: Attempt, directory: Handle, number: _Number) -> Grant | None:
        for slot in await self._free_slots(a, directory, number):
            handle = await self._open_slot(a, slot)
            with closed_on_failure(handle):
                await self.prepare(a, handle)
                if (await try_lock(a, handle, n.EXCLUSIVE_MODE, self.lock_delay)
                        and await self._is_admitted(a, directory, slot)):
                    grant = Grant(handle, self.lock_delay)
                    grant.slot = slot
                    self._claim(a, grant)
                    return grant
            handle.close()
        return None

    async def _is_admitted(self, a: Attempt, directory: Handle, slot: int) -> bool:
        """Decides for a user that has locked the slot. Slots beyond the number may be taken."""
        number = await self._check_number(a)
        if not number.is_resized:
            return True
        taken = _taken(await nodes.entries(a, directory))
        if slot > number.slots or len(taken) > number.slots:
            return False
        if number.is_closed and max(taken, default=0) <= number.slots:
            with contextlib.suppress(GenerationMismatch):
                await nodes.write(a, f"{self.path}/slots", b"%d\n" % number.slots, number.version)
        return True

    def _claim(self, a: Attempt, grant: Grant) -> None:
        """Creates an ephemeral file, whose deletion tells the waiters that the slot is free.

        The result does not matter, because waiters also poll.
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
