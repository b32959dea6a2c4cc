"""Lets the coroutines of the package wait in an event loop of asyncio."""
from __future__ import annotations

import asyncio
import contextlib
import contextvars
import math
import os
import weakref
from typing import Any, Callable, Coroutine, Iterator, TypeVar

from ._attempt import Attempt, Call
from ._bell import Bell, RingingCall
from ._blocking import current_thread
from ._session import Session

T = TypeVar("T")

_bells: dict[int, Bell] = {}  # The key is the id of the loop.


def bell_of(loop: asyncio.AbstractEventLoop) -> Bell:
    bell = _bells.get(id(loop))
    if bell is None:
        bell = Bell()
        # Only the loop refers to this bound method, and a loop drops its readers when it is closed.
        reader = bell.listen
        weakref.finalize(reader, _loop_is_closed, id(loop), bell).atexit = False
        contextvars.Context().run(loop.add_reader, bell.read_end, reader)
        _bells[id(loop)] = bell
    return bell


def _loop_is_closed(key: int, bell: Bell) -> None:
    """Nobody can be woken any more, so locks that the calls get must go back."""
    if _bells.get(key) is bell:
        del _bells[key]
    for call in list(bell.calls.values()):
        call.discard()
    for function in bell.on_closed.copy():
        function()


async def closed_with_loop(work: Coroutine[Any, Any, T]) -> T:
    """Awaits a coroutine of the package that acquires or releases something.

    loop.close() does not end pending tasks. So this closes the coroutine, which then gives back
    what it has obtained, as after a cancellation. No code of the waiting task runs.
    """
    loop, pid = asyncio._get_running_loop(), os.getpid()

    def close() -> None:
        if os.getpid() == pid:
            work.close()

    # A block can also be left without a loop, when its coroutine is closed.
    on_closed = set() if loop is None else bell_of(loop).on_closed
    try:
        on_closed.add(close)
        return await work
    finally:
        on_closed.discard(close)


def post(loop: asyncio.AbstractEventLoop, function: Callable[[], object]) -> bool:
    try:
        loop.call_soon_threadsafe(function)
    except RuntimeError:  # The loop is closed.
        return False
    return True


def current_task() -> object:
    try:
        return asyncio.current_task() or current_thread()
    except RuntimeError:  # A thread without a loop may look at a lock too.
        return current_thread()


class LoopAttempt(Attempt):
    def __init__(self, connect: Callable[[], Session], timeout: float | None) -> None:
        super().__init__(connect, timeout)
        self._loop = asyncio.get_running_loop()
        self.loop_id = id(self._loop)
        self._asleep: asyncio.Future[None] | None = None

    def new_call(self) -> Call:
        return RingingCall(self.session, bell_of(self._loop), self._end_doze)

    def post(self, function: Callable[[], object]) -> bool:
        return post(self._loop, function)

    def wake(self) -> bool:
        # The loop runs this only while the task is suspended, so it cannot come too early.
        return post(self._loop, self._end_doze)

    @contextlib.contextmanager
    def if_abandoned(self, function: Callable[[], object]) -> Iterator[None]:
        on_closed = bell_of(self._loop).on_closed
        on_closed.add(function)
        try:
            yield
        finally:
            on_closed.discard(function)

    def _end_doze(self) -> None:
        if self._asleep is not None and not self._asleep.done():
            self._asleep.set_result(None)

    async def doze(self, seconds: float, call: Call | None = None) -> None:
        self._asleep = self._loop.create_future()
        timer = None if seconds == math.inf else self._loop.call_later(seconds, self._end_doze)
        try:
            await self._asleep
        finally:
            if timer is not None:
                timer.cancel()
