"""Semaphores, with the nodes and the steps that docs/recipes.md describes."""
from __future__ import annotations

import contextlib
import re

from . import _native as n
from . import _nodes as nodes
from ._arguments import Path, Seconds
from ._attempt import Attempt, Call, TimeIsOver
from ._errors import ChubbyError, Code, InvalidArgument, LockLost, NotFound, error_of
from ._grant import Grant, try_lock, wait_for_lock
from ._handle import Handle
from ._holder import Source, closed_on_failure, set_wait_flags
from ._native import lib


class Slots(Source):
    def __init__(self, path: Path, identifier: str, lock_delay: Seconds, count: int) -> None:
        if not 1 <= count <= n.SEMAPHORE_MAX_SLOTS:
            raise ValueError(f"max_leases must be 1 to {n.SEMAPHORE_MAX_SLOTS}, not {count}.")
        super().__init__(path, identifier, lock_delay)
        self.key, self._count = ("semaphore", *self.key[1:]), count

    def is_kept_out_by(self, grants: list[Grant]) -> bool:
        return len(grants) >= self._count

    async def obtain(self, a: Attempt) -> Grant:
        with await nodes.open_recipe(a, self.path) as directory:
            self.name(directory)
            agreement = await self._open_number(a, directory)
            with closed_on_failure(agreement):
                # While anybody holds this lock, the file with the number cannot be removed.
                await wait_for_lock(a, agreement, n.SHARED, 0)
                await self._check_number(a)
                grant = await self._search(a, directory)
                with closed_on_failure(grant.handle):
                    await self._check_number(a)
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

    async def _check_number(self, a: Attempt) -> None:
        try:
            digits = re.match(rb"[0-9]{1,19}", (await nodes.get(a, f"{self.path}/slots"))[0])
        except NotFound:
            raise LockLost(f"{self.path}/slots was removed meanwhile: try again.") from None
        if digits is None:
            raise InvalidArgument(f"{self.path}/slots holds no number: take another path.")
        number = int(digits[0])
        if number != self._count:
            raise InvalidArgument(
                f"The semaphore {self.path} has {number} slots, not {self._count}. All users "
                "must name the same number. To change it, remove the directory while nobody "
                "uses it.")

    async def _search(self, a: Attempt, directory: Handle) -> Grant:
        """Waiters take turns by the lock of the directory, so a free slot wakes only one."""
        with contextlib.suppress(TimeIsOver):
            if a.wait_ms() >= 0:
                await wait_for_lock(a, directory, n.EXCLUSIVE_MODE, 0)
            while a.wait_ms() >= 0:
                grant = await self._take_free(a, directory)
                if grant is not None:
                    return grant
                await self._wait_for_any(a)
        # A waiter that has no time left for its turn still takes what is free.
        grant = await self._take_free(a, directory)
        if grant is None:
            raise TimeIsOver
        return grant

    async def _open_slot(self, a: Attempt, slot: int) -> Handle:
        return await Handle.open(a, f"{self.path}/slot-{slot}", n.WRITE | n.CREATE)

    async def _take_free(self, a: Attempt, directory: Handle) -> Grant | None:
        taken = _taken(await nodes.entries(a, directory))
        for slot in range(1, self._count + 1):
            if f"slot-{slot}" in taken:
                continue
            handle = await self._open_slot(a, slot)
            with closed_on_failure(handle):
                await self.prepare(a, handle)
                if await try_lock(a, handle, n.EXCLUSIVE_MODE, self.lock_delay):
                    grant = Grant(handle, self.lock_delay)
                    grant.slot = slot
                    return grant
            handle.close()
        return None

    async def _wait_for_any(self, a: Attempt) -> None:
        """Asks for all slots without a lock-delay, so that a dead waiter blocks none of them."""
        probes: dict[Call, Handle] = {}
        with contextlib.ExitStack() as stack:
            for slot in range(1, self._count + 1):
                handle = stack.enter_context(await self._open_slot(a, slot))
                set_wait_flags(handle, n.PROBE)
                call = Call(a.session, a.wake)
                stack.callback(call.discard)
                handle.start(call, lib.chubby_acquire_start, n.AcquireOptions(n.EXCLUSIVE_MODE))
                probes[call] = handle
            if not await a.until(lambda: any(call.is_done() for call in probes), a.deadline):
                raise TimeIsOver
            for call, handle in probes.items():
                if call.is_done():
                    await _give_back(a, call, handle)


async def _give_back(a: Attempt, call: Call, handle: Handle) -> None:
    """Waits for the release, because the next look must find the slot free."""
    try:
        call.finish(lib.chubby_acquire_finish)
        await handle.ask(a, "release", ())
    except ChubbyError as error:
        if error.code not in (Code.HANDLE_STALE, Code.LOCK_LOST):
            raise


def _taken(entries: dict[str, nodes.Stat]) -> list[str]:
    return [name for name, stat in entries.items()
            if stat.is_locked and re.fullmatch("slot-0*[1-9][0-9]*", name)]


async def lease_holders(a: Attempt, path: str) -> list[str]:
    try:
        with await Handle.open(a, path, n.READ) as directory:
            taken = _taken(await nodes.entries(a, directory))
    except NotFound:
        return []
    # A waiter holds a slot for an instant before it really takes one, and has no name then.
    return [owner for name in sorted(taken, key=lambda name: (len(name), name))
            for owner, holds in await nodes.contenders(a, f"{path}/{name}") if holds]
