"""One delivery of a job, which uses an attempt only if the application has failed at the job."""
from __future__ import annotations

import contextlib
import ctypes
import math
import sys
import time

from . import _native as n
from . import _system
from ._errors import ChubbyError
from ._native import lib
from ._session import Session, before_exit, checked

_CLOSE_SECONDS = 10.0  # A closing session waits so long for its returns, which covers a failover.
_open: set[Delivery] = set()


class Delivery:
    """Owns a job of the C library, and returns it to the queue before it is freed.

    Returning is the default, so an interruption at any step needs no handler of its own.
    """

    def __init__(self, session: Session, job: n.pointer) -> None:
        self.session, self._job = session, job
        self.is_settled = False  # The job was consumed or returned, or its attempt counts.
        self.was_handled = False  # The application has received the job.
        self._calling = _system.RLock()
        self._freeing = _system.RLock()  # It keeps _cancel() from a job that is being freed.
        self._is_returning = self._is_failing = False
        self._deadline = math.inf
        self._timers: list[_system.Timer] = []
        session.to_free.add(self._end)
        session.on_close.add(self._hurry)
        _open.add(self)

    def give_back(self) -> None:
        """Blocks until the cell has answered. The connection must stay open meanwhile."""
        with self._calling:
            if self.is_settled or not self._job:
                return
            try:
                self._is_returning = True
                if self._limit_wait() or lib.chubby_session_is_safe(self.session.cell):
                    checked(lib.chubby_job_return if self.was_handled
                            else lib.chubby_job_return_unread, self._job)
            finally:
                self._is_returning, self.is_settled = False, True

    def fail(self) -> bool:
        """Blocks for a few seconds at most. Returns True if the job was dead-lettered."""
        is_dead = ctypes.c_bool()
        try:
            self._is_failing = True
            with self._calling:
                if self._job:
                    checked(lib.chubby_job_fail, self._job, is_dead)
        finally:
            self._is_failing = False
        return is_dead.value

    def close(self) -> None:
        """Releases the job's lock without waiting for the cell, if a thread can be started."""
        _open.discard(self)
        if self._is_returning or self._is_failing or not self.is_settled:
            with contextlib.suppress(RuntimeError, MemoryError):
                _system.start("chubby-call", lambda: self.session.use_if_open(self._end))
                return
            if not lib.chubby_session_is_safe(self.session.cell):
                self._cancel()
        self._end()

    def _end(self) -> None:
        with contextlib.suppress(ChubbyError):
            self.give_back()
        with self._calling, self._freeing:
            job, self._job = self._job, n.pointer()
            # Freeing would release the lock under work that has not stopped.
            if not (self.session.keeps_locks and self in _open):
                lib.chubby_job_free(job)
            while self._timers:
                self._timers.pop().cancel()
        _open.discard(self)
        self.session.on_close.discard(self._hurry)
        self.session.to_free.discard(self._end)

    def _hurry(self) -> None:
        self._deadline = min(self._deadline, time.monotonic() + _CLOSE_SECONDS)
        if self._is_returning:
            self._limit_wait()

    def _limit_wait(self) -> bool:
        """Returns False if there is no thread for the limit, as during the exit of some Pythons."""
        try:
            if self._deadline != math.inf:
                self._timers.append(
                    _system.Timer(lambda: self._deadline - time.monotonic(), self._cancel))
        except (RuntimeError, MemoryError):
            return False
        return True

    def _cancel(self) -> None:
        with self._freeing:
            if self._job:
                lib.chubby_job_cancel(self._job)


def before_close(sessions: list[Session | None]) -> None:
    """An exception that closes the client counts as a failure of the jobs that are still held."""
    if isinstance(sys.exc_info()[1], Exception):
        for delivery in _open.copy():
            if delivery.session in sessions:
                delivery.is_settled = True


def _before_exit() -> None:
    """An uncaught exception is a crash, although Python then closes the sessions in order."""
    if isinstance(sys.exc_info()[1] or getattr(sys, "last_value", None), Exception):
        for delivery in _open.copy():
            delivery.is_settled = True


before_exit.append(_before_exit)
