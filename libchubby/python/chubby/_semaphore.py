"""Semaphores, with the nodes and the steps that docs/recipes/node-layouts.md describes."""
from __future__ import annotations

import contextlib
import re
from typing import NamedTuple

from . import _c_recipes as c_recipes
from . import _native as n
from . import _nodes as nodes
from ._arguments import Path, Seconds
from ._attempt import Attempt, Call, TimeIsOver
from ._errors import (ChubbyError, Code, GenerationMismatch, InvalidArgument, LockLost, NotFound,
                      error_of)
from ._grant import Grant, try_lock, wait_for_lock
from ._handle import Handle
from ._holder import Source, closed_on_failure, set_wait_flags
from ._native import lib
from ._session import checked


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
        with await nodes.open_recipe(a, self.path) as directory:
            self.name(directory)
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
        """Waiters take turns by the lock of the directory, so a free slot wakes only one."""
        with contextlib.suppress(TimeIsOver):
            if a.wait_ms() >= 0:
                await wait_for_lock(a, directory, n.EXCLUSIVE_MODE, 0)
            after = directory.use(lib.chubby_token)
            while a.wait_ms() >= 0:
                busy: list[int] = []
                grant = await self._take_free(a, directory, number, busy)
                if grant is not None:
                    return grant
                after = await self._wait_for_any(a, busy, after)
        # A waiter that has no time left for its turn still takes what is free.
        grant = await self._take_free(a, directory, number, [])
        if grant is None:
            raise TimeIsOver
        return grant

    async def _open_slot(self, a: Attempt, slot: int) -> Handle:
        return await Handle.open(a, f"{self.path}/slot-{slot}", n.WRITE | n.CREATE)

    async def _take_free(self, a: Attempt, directory: Handle, number: _Number,
                         busy: list[int]) -> Grant | None:
        """Adds the slots to `busy` that are worth waiting for."""
        entries = await nodes.entries(a, directory)
        if "slots" not in entries or entries["slots"].version != number.version:
            number = await self._check_number(a)
        taken = _taken(entries)
        busy += taken
        for slot in range(1, number.slots + 1) if len(taken) < number.slots else ():
            if slot in taken:
                continue
            handle = await self._open_slot(a, slot)
            with closed_on_failure(handle):
                await self.prepare(a, handle)
                if (await try_lock(a, handle, n.EXCLUSIVE_MODE, self.lock_delay)
                        and await self._is_admitted(a, directory, slot)):
                    grant = Grant(handle, self.lock_delay)
                    grant.slot = slot
                    return grant
            handle.close()
            busy.append(slot)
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

    async def _wait_for_any(self, a: Attempt, slots: list[int], after: int) -> int:
        """Asks for the slots without a lock-delay, so that a dead waiter blocks none of them.

        A change of the number after this revision ends the wait too. Returns the next revision.
        """
        probes: dict[Call, Handle] = {}
        with contextlib.ExitStack() as stack:
            for slot in slots:
                handle = stack.enter_context(await self._open_slot(a, slot))
                set_wait_flags(handle, n.PROBE)
                call = Call(a.session, a.wake)
                stack.callback(call.discard)
                handle.start(call, lib.chubby_acquire_start, n.AcquireOptions(n.EXCLUSIVE_MODE))
                probes[call] = handle
            after = await self._wait_for_news(a, list(probes), after)
            for call, handle in probes.items():
                if call.is_done():
                    await _give_back(a, call, handle)
        return after

    async def _wait_for_news(self, a: Attempt, probes: list[Call], after: int) -> int:
        changes = n.Changes()
        while True:  # The cell also answers after a minute without changes.
            watch = Call(a.session, a.wake)
            try:
                watch.start(lib.chubby_changes_start, a.session.cell,
                            n.encode(f"{self.path}/slots"), 0, after)
                calls = [*probes, watch]
                if not await a.until(lambda: any(call.is_done() for call in calls), a.deadline):
                    raise TimeIsOver
                if not watch.is_done():
                    return after
                watch.finish(lib.chubby_changes_finish, changes)
            finally:
                watch.discard()
            count, after = changes.count, int(changes.revision)
            lib.chubby_changes_free(changes)
            if count:
                return after


async def _give_back(a: Attempt, call: Call, handle: Handle) -> None:
    """Waits for the release, because the next look must find the slot free."""
    try:
        call.finish(lib.chubby_acquire_finish)
        await handle.ask(a, "release", ())
    except ChubbyError as error:
        if error.code not in (Code.HANDLE_STALE, Code.LOCK_LOST):
            raise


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
    # A waiter holds a slot for an instant before it really takes one, and has no name then.
    return [owner for slot in taken
            for owner, holds in await nodes.contenders(a, f"{path}/slot-{slot}") if holds]
