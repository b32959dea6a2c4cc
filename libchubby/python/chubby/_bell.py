"""Tells an event loop or a hub through a pipe which calls are done.

A callback in Python would cost two more switches of threads for each call.
"""
from __future__ import annotations

import contextlib
import ctypes
import os
import posix
import select
import weakref
from typing import Callable

from ._attempt import Call
from ._errors import ChubbyError
from ._native import DoneCallback, lib
from ._session import Session, checked

_NOTIFY = ctypes.cast(lib.chubby_call_notify, DoneCallback)
_READ_BYTES = 65536


class Bell:
    """The pipe of one loop. It stays open while the loop or an unfinished call refers to it."""

    def __init__(self) -> None:
        self.read_end, self._write_end = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
        for descriptor in self.read_end, self._write_end:
            weakref.finalize(self, os.close, descriptor).atexit = False
        self.context = ctypes.byref(ctypes.c_int(self._write_end))
        self.calls: dict[int | None, RingingCall] = {}  # The key is the address in the library.
        self.on_closed: set[Callable[[], object]] = set()  # These run when the loop is closed.

    def ring(self) -> None:
        """Makes the pipe readable, with an address that no call has."""
        with contextlib.suppress(BlockingIOError):
            posix.write(self._write_end, bytes(8))  # eventlet replaces the functions of `os`.

    def listen(self) -> None:
        try:
            data = posix.read(self.read_end, _READ_BYTES)
        except BlockingIOError:
            return
        may_lack_some = len(data) >= select.PIPE_BUF
        for address in list(self.calls) if may_lack_some else memoryview(data).cast("Q"):
            call = self.calls.get(address)
            if call is not None:
                call.on_done()


class RingingCall(Call):
    """A call whose loop runs on_done(), when the call is done and sometimes before."""

    def __init__(self, session: Session, bell: Bell, on_done: Callable[[], None]) -> None:
        super().__init__(session, None)
        self._bell, self.on_done = bell, on_done

    def start(self, function: Callable[..., int], *arguments: object) -> None:
        self._session.use(self._start, function, arguments)

    def _start(self, function: Callable[..., int], arguments: tuple[object, ...]) -> None:
        self._session.lent.add(self)  # The pipe must outlive the call in the library.
        checked(function, *arguments, _NOTIFY, self._bell.context, self._pointer)
        former = self._bell.calls.get(self._pointer.value)
        if former is not None:
            former.on_done()  # The end of its session has freed that call, and so its address.
        self._bell.calls[self._pointer.value] = self

    def finish(self, function: Callable[..., int], *results: object) -> None:
        self._session.use(self._end, checked, self._finish, function, *results)

    def discard(self) -> None:
        if self._unfinished and self._take():
            self._session.use_if_open(self._end, lib.chubby_call_discard, self._pointer)

    def _take(self) -> bool:
        if self._bell.calls.get(self._pointer.value) is self:  # Addresses are used again.
            self._bell.calls.pop(self._pointer.value, None)
        return super()._take()

    def _end(self, function: Callable[..., object], *arguments: object) -> None:
        try:
            function(*arguments)
        except ChubbyError:
            self._session.lent.discard(self)
            raise
        self._session.lent.discard(self)
