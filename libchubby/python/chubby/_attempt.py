"""One operation of the application, with its time limit, and the calls that it starts.

The logic of the package is written once, as coroutines that wait only through an Attempt. In
asyncio these waits suspend the task. With threads they block, and under gevent or eventlet they
switch to the hub, so the coroutine never suspends.
"""
from __future__ import annotations

import abc
import contextlib
import functools
import math
import time
import warnings
from typing import Any, Callable, ContextManager, TypeVar

from . import _callbacks as callbacks
from . import _forks as forks
from . import _native as n
from . import _system
from ._errors import Cancelled, ChubbyError, OutcomeUnknown, SessionExpired, Unavailable
from ._native import lib
from ._session import Session, checked

T = TypeVar("T")

# An operation with a time limit gives the cell this much longer for its answers, as in C.
ANSWER_SECONDS = 3.0
RETRY_SECONDS = 0.05  # This is the pause before a call that has timed out is repeated.
_LONGEST_MS = 2**40

# An exit or a signal can come between the making of a coroutine and its first step. It has done
# nothing then. A missing `await` of the application is reported in its own module, and stays.
warnings.filterwarnings("ignore", "coroutine '.*' was never awaited", RuntimeWarning, r"chubby\._")


class Call:
    """A call of the library that has begun. It is finished or discarded exactly once."""

    def __init__(self, session: Session, wake: Callable[[], bool] | None) -> None:
        self._session = session
        self._pointer = n.pointer()
        self._unfinished = [True]  # Of several threads, only one can pop this.
        self._number = 0
        self._is_done = False
        if wake is not None:
            self._number = callbacks.register(functools.partial(self._done, wake))

    def _done(self, wake: Callable[[], bool]) -> None:
        if not wake():
            self.discard()  # Nobody can be woken, so a lock that the call has got must go back.

    def start(self, function: Callable[..., int], *arguments: object) -> None:
        done = callbacks.on_done if self._number else callbacks.NO_DONE
        self._session.use(checked, function, *arguments, done, self._number, self._pointer)

    @property
    def has_started(self) -> bool:
        return bool(self._pointer)

    def is_done(self) -> bool:
        return self._is_done or bool(self._session.use(lib.chubby_call_is_done, self._pointer))

    def wait(self, milliseconds: int) -> None:
        self._is_done = self._session.use(lib.chubby_call_wait, self._pointer, milliseconds)

    def finish(self, function: Callable[..., int], *results: object) -> None:
        self._session.use(checked, self._finish, function, *results)

    def _finish(self, function: Callable[..., int], *results: object) -> int:
        """Takes the call at the last moment: after Ctrl-C, only discard() releases its lock."""
        if not self._take():
            raise Cancelled("The event loop of this call was closed.")
        return function(self._pointer, *results)

    def discard(self) -> None:
        if self._unfinished and self._take():
            self._session.use_if_open(lib.chubby_call_discard, self._pointer)

    def _take(self) -> bool:
        if self._number:
            callbacks.forget(self._number)
        try:
            return self._unfinished.pop()
        except IndexError:
            return False


class TimeIsOver(Exception):
    """Ends an attempt whose time limit has passed. It never reaches the application."""


class Attempt(abc.ABC):
    loop_id = 0  # This identifies the event loop of an asyncio task.

    def __init__(self, connect: Callable[[], Session], timeout: float | None) -> None:
        forks.check()
        self._connect = connect
        self._session: Session | None = None
        self.deadline = math.inf if timeout is None else time.monotonic() + max(timeout, 0)
        self.is_cancelled = self._is_shielded = False

    @abc.abstractmethod
    def new_call(self) -> Call:
        """Returns a call whose end ends doze(seconds, call)."""

    @abc.abstractmethod
    def post(self, function: Callable[[], object]) -> bool:
        """Has a callback of the application run. False: its event loop is closed."""

    @abc.abstractmethod
    def wake(self) -> bool:
        """Ends the present or the next doze(), from any thread. False: nobody can be woken."""

    @abc.abstractmethod
    async def doze(self, seconds: float, call: Call | None = None) -> None:
        """Waits for wake() or for the end of the call. It may return earlier."""

    def if_abandoned(self, function: Callable[[], object]) -> ContextManager[None]:
        """Has the function called if the block can never go on, since its event loop is closed."""
        return contextlib.nullcontext()

    @property
    def session(self) -> Session:
        if self._session is None:
            self._session = self._connect()
        return self._session

    def connects_by(self, connect: Callable[[], Session]) -> bool:
        return self._connect == connect

    def join(self, session: Session) -> None:
        """Lets the steps use the session of something that is held."""
        self._session = session

    def renew(self) -> None:
        """Lets the next step use the client's present session, which may be a new one."""
        if self.is_cancelled:
            raise Cancelled("The wait was ended by cancel(), or the client was closed.")
        if self._session is not None and self._session.is_over:
            self._session.require_open_or_expired()
            self._session = None

    def cancel(self) -> None:
        self.is_cancelled = True
        self.wake()

    def shield(self) -> None:
        """From now on, neither cancel() nor the time limit ends a wait."""
        self._is_shielded, self.deadline = True, math.inf

    def wait_ms(self) -> int:
        """Returns the time that is left as an acquire wants it: 0 is no limit, -1 is no wait."""
        if self.deadline == math.inf:
            return 0
        left = self.deadline - time.monotonic()
        return min(math.ceil(left * 1000), _LONGEST_MS) if left > 0 else -1

    async def until(self, is_ready: Callable[[], object], deadline: float,
                    call: Call | None = None) -> bool:
        """Waits until is_ready() is true. Returns False if the deadline comes first."""
        while True:
            if self.is_cancelled and not self._is_shielded:
                raise Cancelled("The wait was ended by cancel(), or the client was closed.")
            if is_ready():
                return True
            left = deadline - time.monotonic()
            if left <= 0:
                return False
            await self.doze(left, call)

    async def pause(self, seconds: float) -> None:
        await self.until(lambda: False, time.monotonic() + seconds)

    async def in_thread(self, function: Callable[[], T],
                        undo: Callable[[T], object] | None = None) -> T:
        """Calls a function that blocks on a thread of its own, so that this wait can be ended.

        undo() gets a result that has come too late.
        """
        results: list[T] = []
        errors: list[BaseException] = []
        is_abandoned = False

        def drop() -> None:
            with contextlib.suppress(IndexError):  # Only one of the two threads gets the result.
                if undo is not None:
                    undo(results.pop())

        def work() -> None:
            try:
                results.append(function())
            except BaseException as error:
                errors.append(error)
            if is_abandoned:
                drop()
            self.wake()

        try:
            _system.start("chubby-call", work)
            await self.until(lambda: results or errors, math.inf)
            if errors:
                raise errors.pop()
            return results.pop()
        finally:
            is_abandoned = True
            drop()

    async def call(self, start: Callable[..., Any], name: str, arguments: tuple[object, ...],
                   *results: object, waits: bool = False, writes: bool = False) -> None:
        """Makes the call chubby_NAME.

        `waits`: it has no answer until something happens. `writes`: repeating it could do harm.
        """
        may_have_written = False
        call = self.new_call()
        deadline = self.deadline if waits else max(self.deadline,
                                                   time.monotonic()) + ANSWER_SECONDS
        try:
            start(call, getattr(lib, f"chubby_{name}_start"), *arguments)
            may_have_written = writes
            left = deadline - time.monotonic()
            if left > 0 and not self.is_cancelled:
                await self.doze(left, call)  # A call is hardly ever done at once.
            if not await self.until(call.is_done, deadline, call):
                if waits:
                    raise TimeIsOver
                raise Unavailable(
                    "No master answered in time. `chubby status` shows the state of the cell.")
            if forks.is_uwsgi_master():
                self.session.await_first_callback()
            call.finish(getattr(lib, f"chubby_{name}_finish"), *results)
        except ChubbyError:
            try:
                self.session.require_open()  # The end of the session is the better explanation.
            except SessionExpired:
                if may_have_written:
                    raise OutcomeUnknown("The session has expired before the answer was read, so "
                                         "the change may have been made: look first.") from None
                raise
            raise
        finally:
            call.discard()

    async def ask(self, name: str, arguments: tuple[object, ...], *results: object,
                  waits: bool = False, writes: bool = False) -> None:
        """Makes a call whose first argument is the connection."""
        await self.call(lambda call, *rest: call.start(*rest), name,
                        (self.session.cell, *arguments), *results, waits=waits, writes=writes)
