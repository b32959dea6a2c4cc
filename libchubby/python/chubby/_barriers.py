"""The barrier that stands while a file exists, and the counting barrier of the C library."""
from __future__ import annotations

import contextlib

from . import _c_recipes as c_recipes
from . import _native as n
from . import _nodes as nodes
from ._attempt import Attempt, TimeIsOver
from ._errors import ChubbyError, Code, NotFound
from ._native import lib
from ._session import checked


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


async def meet(a: Attempt, path: str, count: int) -> bool:
    def work(barrier: n.pointer) -> None:
        left_ms = a.wait_ms()  # For a barrier, -1 is no limit and 0 is no wait.
        checked(lib.chubby_barrier_wait, barrier, {0: -1, -1: 0}.get(left_ms, left_ms))

    try:
        await c_recipes.call(a, "barrier", path, (count,), work)
    except ChubbyError as error:
        if error.code is Code.DEADLINE_EXCEEDED:
            return False
        raise
    return True
