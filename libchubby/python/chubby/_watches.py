"""Watches that give the present state of a node, and then each newer one."""
from __future__ import annotations

import abc
import functools
from typing import Awaitable, Callable, Tuple

from . import _nodes as nodes
from ._attempt import Attempt
from ._callbacks import log
from ._errors import Cancelled, ChubbyError, NotFound

RETRY_SECONDS = 1.0

# A look returns what tells this state from others, and the arguments for the callback.
Look = Callable[[Attempt, str], Awaitable[Tuple[object, Tuple[object, ...]]]]


async def look_at_data(a: Attempt, path: str) -> tuple[object, tuple[object, ...]]:
    try:
        data, stat = await nodes.get(a, path)
    except NotFound:
        return None, (None, None)
    return (stat.instance, stat.version), (data, stat)


async def look_at_children(a: Attempt, path: str) -> tuple[object, tuple[object, ...]]:
    try:
        names = await nodes.get_children(a, path)
    except NotFound:
        names = []
    return tuple(names), (names,)


class Follower(abc.ABC):
    """Follows the changes of a path, in as many sessions as it takes."""

    def __init__(self, a: Attempt, path: str) -> None:
        self._attempt, self._path = a, path
        self._after = 0

    @abc.abstractmethod
    async def next(self) -> tuple[object, ...]:
        """Waits for a state that is not known yet. The first one comes at once."""

    async def follow(self, tell: Callable[..., Awaitable[object]]) -> None:
        """Tells each state, until tell() returns False or the watch is cancelled."""
        try:
            while True:
                arguments = await self._next_in_spite_of_errors()
                try:
                    if await tell(*arguments) is False:
                        return
                except Exception:
                    log.exception("The callback of the watch of %s has failed.", self._path)
        except Cancelled:
            pass

    async def _next_in_spite_of_errors(self) -> tuple[object, ...]:
        has_warned = False
        while True:
            try:
                return await self.next()
            except Cancelled:
                raise
            except ChubbyError as error:
                if not has_warned:
                    log.warning("The watch of %s goes on after an error: %s", self._path, error)
                has_warned = True
            await self._attempt.pause(RETRY_SECONDS)
            self._attempt.renew()
            self._after = 0


class _Looker(Follower):
    """Reads the whole state after each change."""

    def __init__(self, look: Look, a: Attempt, path: str) -> None:
        super().__init__(a, path)
        self._look = look
        self._known: object = self  # No state is equal to this.

    async def next(self) -> tuple[object, ...]:
        while True:
            self._after = await nodes.next_change(self._attempt, self._path, self._after)
            state, arguments = await self._look(self._attempt, self._path)
            if state != self._known:
                self._known = state
                return arguments


NewFollower = Callable[[Attempt, str], Follower]
of_data: NewFollower = functools.partial(_Looker, look_at_data)
of_children: NewFollower = functools.partial(_Looker, look_at_children)
