"""The barrier that stands while a file exists, and the counting barrier of the C library."""
from __future__ import annotations

import contextlib
from typing import Callable, NamedTuple, TypeVar

from . import _c_recipes as c_recipes
from . import _native as n
from . import _nodes as nodes
from ._attempt import Attempt, TimeIsOver
from ._errors import ChubbyError, Code, NotFound
from ._handle import Handle
from ._native import lib
from ._session import checked

T = TypeVar("T")


async def create(a: Attempt, path: str) -> None:
    (await nodes.open_with_parents(a, path, n.READ)).close()


async def remove(a: Attempt, path: str) -> bool:
    try:
        await nodes.delete(a, path)
    except NotFound:
        return False
    return True


async def wait(a: Attempt, path: str) -> bool:
    """Compares instances, so that it notices a barrier that was removed and made again at once."""
    after = await nodes.next_change(a, path, 0)
    first = now = await nodes.exists(a, path)
    with contextlib.suppress(TimeIsOver):
        while first is not None and now is not None and now.instance == first.instance:
            after = await nodes.next_change(a, path, after)
            now = await nodes.exists(a, path)
        return True
    return False


def checked_count(count: int) -> int:
    if not 1 <= count <= n.BARRIER_MAX_COUNT:
        raise ValueError(f"num_clients must be 1 to {n.BARRIER_MAX_COUNT}, not {count}.")
    return count


class Party(NamedTuple):
    """One enter() that has not left yet. The client keeps it, so any object may leave."""

    barrier: tuple[str, int]
    caller: object
    handle: Handle  # It shows the others that this party is inside.
    after: int
    until: int


async def _wait(a: Attempt, barrier: tuple[str, int], name: str,
                wait: Callable[[n.pointer, int], T],
                undo: Callable[[T], object] | None = None) -> T | None:
    """Returns None if the time is over."""
    def work(pointer: n.pointer) -> T:
        checked(lib.chubby_barrier_set_name, pointer, n.encode(name))
        return wait(pointer, c_recipes.wait_ms(a))

    try:
        result = await c_recipes.call(a, "barrier", barrier[0], barrier[1:], work, undo)
    except ChubbyError as error:
        if error.code is Code.DEADLINE_EXCEEDED:
            return None
        raise
    return result


def _forget(parties: list[Party], party: Party) -> bool:
    """Returns False if another thread was faster."""
    try:
        parties.remove(party)
    except ValueError:
        return False
    return True


async def enter(a: Attempt, parties: list[Party], barrier: tuple[str, int], name: str,
                caller: object, resume: bool) -> bool:
    if resume and not name:
        raise ValueError("resume=True requires an identifier, which names the participant.")
    session = a.session

    def wait(pointer: n.pointer, wait_ms: int) -> Party:
        party, handle = n.Party(), Handle(session, barrier[0])
        lib.chubby_barrier_set_resume(pointer, resume)
        checked(lib.chubby_barrier_enter, pointer, wait_ms, party)
        handle.pointer.value = party.handle
        return Party(barrier, caller, handle, party.after, party.until)

    def undo(late: Party) -> None:
        late.handle.close()

    # A program may only ever enter. Its files must not pile up then.
    for earlier in parties.copy():
        if earlier.barrier == barrier and earlier.caller is caller:
            earlier.handle.close()
    entered = await _wait(a, barrier, name, wait, undo)
    if entered is None:
        return False
    parties.append(entered)
    for oldest in parties[:-n.BARRIER_MAX_COUNT]:
        _forget(parties, oldest)
        oldest.handle.close()
    return True


def _claim(parties: list[Party], barrier: tuple[str, int], caller: object) -> Party | None:
    """Takes the caller's latest party. If another thread or task has entered for it, the latest."""
    own = [party for party in reversed(parties.copy()) if party.barrier == barrier]
    for party in sorted(own, key=lambda party: party.caller is not caller):
        if _forget(parties, party):
            return party
    return None


async def leave(a: Attempt, parties: list[Party], barrier: tuple[str, int], name: str,
                caller: object) -> bool:
    party, has_left = _claim(parties, barrier, caller), False
    group = n.Party() if party is None else n.Party(None, party.after, party.until)

    def wait(pointer: n.pointer, wait_ms: int) -> bool:
        checked(lib.chubby_barrier_leave, pointer, group, wait_ms)
        return True

    try:
        if party is not None:
            await _delete(a, party)
        has_left = bool(await _wait(a, barrier, name, wait))
        return has_left
    finally:
        if party is not None and not has_left:
            parties.append(party)


async def _delete(a: Attempt, party: Party) -> None:
    """Waits until the party's file is gone, because a leave() without a wait must not find it."""
    with party.handle as handle:
        if party.until != 0 and handle.session is a.session:
            try:
                await handle.ask(a, "delete", ())
            except ChubbyError as error:
                if error.code not in (Code.HANDLE_CLOSED, Code.HANDLE_STALE):
                    raise
