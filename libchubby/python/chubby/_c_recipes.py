"""Calls the recipes of the C library. They block, so each call has a thread while it lasts."""
from __future__ import annotations

import functools
from typing import Callable, TypeVar

from . import _native as n
from . import _nodes as nodes
from . import _system
from ._attempt import Attempt
from ._errors import Cancelled, NotFound
from ._native import lib
from ._session import Session, checked

T = TypeVar("T")


class _Recipe:
    """An object of the library for one call, because the library cancels an object for good."""

    def __init__(self, session: Session, kind: str) -> None:
        self._session, self._kind = session, kind
        self._mutex = _system.RLock()
        self._pointer = n.pointer()
        self._is_cancelled = False

    def run(self, arguments: tuple[object, ...], work: Callable[[n.pointer], T]) -> T:
        session = self._session
        try:
            session.on_close.add(self.cancel)
            with self._mutex:
                session.require_open()
                if self._is_cancelled:
                    raise Cancelled("The call was cancelled before it began.")
                checked(getattr(lib, f"chubby_{self._kind}_new"), session.cell, *arguments,
                        self._pointer)
            return work(self._pointer)
        finally:
            session.on_close.discard(self.cancel)
            with self._mutex:
                getattr(lib, f"chubby_{self._kind}_free")(self._pointer)
                self._pointer = n.pointer()

    def cancel(self) -> None:
        with self._mutex:
            self._is_cancelled = True
            if self._pointer:
                getattr(lib, f"chubby_{self._kind}_cancel")(self._pointer)


def wait_ms(a: Attempt) -> int:
    """Returns the time that is left, for functions to which -1 is no limit and 0 is no wait."""
    left_ms = a.wait_ms()
    return {0: -1, -1: 0}.get(left_ms, left_ms)


async def call(a: Attempt, kind: str, path: str, arguments: tuple[object, ...],
               work: Callable[[n.pointer], T], undo: Callable[[T], object] | None = None, *,
               makes: bool = True) -> T:
    """Calls work() with a new chubby_KIND. With `makes`, missing directories are made."""
    session = a.session

    async def once() -> T:
        recipe = _Recipe(session, kind)
        try:
            run: Callable[[], T] = functools.partial(
                session.use, recipe.run, (n.encode(path), *arguments), work)
            return await a.in_thread(run, undo)
        except Cancelled:
            session.require_open()
            raise
        finally:
            recipe.cancel()

    try:
        return await once()
    except NotFound:
        if not makes:
            raise
        await nodes.ensure_path(a, path)
        return await once()
