"""A handle of the library, which any thread may close at any time."""
from __future__ import annotations

import contextlib
import functools
import weakref
from typing import Any, Awaitable, Callable

from . import _callbacks as callbacks
from . import _native as n
from . import _system
from ._attempt import Attempt, Call
from ._errors import ChubbyError, Code, error_of
from ._native import lib
from ._session import Session

# Python ignores an exception in a finalizer, so a KeyboardInterrupt that came there would be lost.
# Therefore no Python code runs when a handle is collected, and the next open closes it.
_closers: dict[weakref.ref[Handle], Callable[[], None]] = {}
_collected: list[weakref.ref[Handle]] = []


def _close_once(reference: weakref.ref[Handle]) -> None:
    closer = _closers.pop(reference, None)
    if closer is not None:
        closer()


def close_collected() -> None:
    with contextlib.suppress(IndexError):  # Another thread may take the last one.
        while _collected:
            _close_once(_collected.pop())


def close_idle(session: Session, path: str) -> None:
    """Closes the handles of this node that lock objects keep for their next acquire."""
    for reference in _closers.copy():
        handle = reference()
        if handle is not None and (keeper := handle.keeper()) and handle.is_of(session, path):
            keeper.close_idle()


def open_count() -> int:
    """Counts the handles of the process, with those that only the collector would close."""
    return len(_closers)


def _close(session: Session, close: Callable[[], object], numbers: list[int]) -> None:
    for number in numbers:
        callbacks.forget(number)
    session.use_if_open(close)


def _nobody() -> None:
    return None


class Handle:
    def __init__(self, session: Session, path: str,
                 free_owner: Callable[[], object] | None = None) -> None:
        """`free_owner` is for a handle that belongs to another object of the library."""
        self.session, self.path = session, path
        self.pointer = n.pointer()
        close = free_owner or functools.partial(lib.chubby_close_start, self.pointer)
        self.why_lost: str | None = None
        self.on_lost: Callable[[str], None] | None = None
        self.keeper: Callable[[], Any] = _nobody  # This returns the Source that reuses the handle.
        self._mutex = _system.RLock()
        self._is_closed = False
        self._numbers: list[int] = []
        self._reference = weakref.ref(self, _collected.append)
        _closers[self._reference] = functools.partial(_close, session, close, self._numbers)

    @classmethod
    async def open(cls, a: Attempt, path: str, flags: int, data: bytes = b"") -> Handle:
        close_collected()
        handle = cls(a.session, path)
        await a.ask("open", (n.encode(path), flags, data or None, len(data)), handle.pointer, None,
                    writes=bool(flags & n.EXCLUSIVE))
        return handle

    @property
    def is_open(self) -> bool:
        return not self._is_closed and not self.session.is_over

    def is_of(self, session: Session, path: str) -> bool:
        """Ignores the name of the cell, which may also be `local`."""
        return self.session is session and self.path.split("/", 3)[3:] == path.split("/", 3)[3:]

    def use(self, function: Callable[..., Any], *arguments: object) -> Any:
        """Calls function(pointer, ...), which must not wait, while the handle cannot be freed."""
        self.session.require_open()  # In a forked child, the mutex may be locked for ever.
        with self._mutex:
            if self._is_closed:
                raise self._closed()
            return self.session.use(function, self.pointer, *arguments)

    def start(self, call: Call, function: Callable[..., int], *arguments: object) -> None:
        self.session.require_open()
        with self._mutex:
            if self._is_closed:
                raise self._closed()
            call.start(function, self.pointer, *arguments)

    def _closed(self) -> ChubbyError:
        return error_of(Code.HANDLE_CLOSED, f"{self.path} was closed by another thread.")

    def ask(self, a: Attempt, name: str, arguments: tuple[object, ...],
            *results: object, writes: bool = False) -> Awaitable[None]:
        return a.call(self.start, name, arguments, *results, writes=writes)

    async def watch_for_loss(self, a: Attempt) -> None:
        reference = weakref.ref(self)

        def lost(why: str) -> None:
            handle = reference()
            if handle is not None:
                handle.why_lost = why
                on_lost = handle.on_lost
                if on_lost is not None:
                    on_lost(why)

        self._numbers.append(callbacks.register(lost))
        await self.ask(a, "watch", (n.WATCH_LOST, callbacks.on_lock_lost, self._numbers[-1]))

    def after_close(self, function: Callable[[], object]) -> None:
        """Has the function called once the handle is closed or collected."""
        with self._mutex:
            close = _closers[self._reference]

            def close_both() -> None:
                try:
                    close()
                finally:
                    function()

            _closers[self._reference] = close_both

    def release(self, a: Attempt) -> Awaitable[None]:
        return self.ask(a, "release", ())

    def close(self) -> None:
        """Closes the handle in the background, which releases its lock."""
        if not self.session.is_inherited:
            with self._mutex:
                self._is_closed = True
            _close_once(self._reference)

    def __enter__(self) -> Handle:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
