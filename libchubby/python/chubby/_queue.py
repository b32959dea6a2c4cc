"""Queues, by the recipe of the C library."""
from __future__ import annotations

import contextlib
import ctypes
import time
from typing import Callable, Tuple

from . import _c_recipes as c_recipes
from . import _native as n
from . import _nodes as nodes
from . import _system
from ._attempt import ANSWER_SECONDS, Attempt
from ._blocking import BlockingAttempt, run
from ._callbacks import log
from ._errors import Cancelled, ChubbyError, Code, LockLost, NotHeld, OutcomeUnknown
from ._grant import Grant
from ._handle import Handle
from ._holder import closed_on_failure
from ._native import lib
from ._session import Session, checked

Taken = Tuple[Grant, int, bytes]  # The lock, the number and the data of a job.


class BaseJob:
    """A job that this worker has locked. It stays in the queue until it is consumed."""

    def __init__(self, taken: Taken) -> None:
        self._grant, self.number, self.data = taken
        self.token, self.sequencer = self._grant.token, self._grant.sequencer
        self.fence_name = self._grant.fence_name
        self._unfinished = [True]  # Of several threads, only one can pop this.

    @property
    def _is_finished(self) -> bool:
        return not self._unfinished

    @property
    def is_held(self) -> bool:
        return self._grant.is_held

    async def _finish(self, a: Attempt, consume: bool) -> None:
        try:
            self._unfinished.pop()
        except IndexError:
            raise NotHeld(f"Job {self.number} was consumed or released before.") from None
        with self._grant.handle as handle:
            if not consume:
                await self._grant.release(a)
                return
            await self._grant.end(a, nodes.multi, n.Op(kind=n.GUARD_HOLDER, handle=handle.pointer),
                                  n.Op(kind=n.OP_DELETE, handle=handle.pointer))


def _adopt(session: Session, job: n.pointer) -> tuple[Handle, int, bytes]:
    """Gives the job to a Handle, which frees it."""
    def free() -> None:
        session.to_free.discard(free)
        lib.chubby_job_free(job)

    session.to_free.add(free)
    pointer, contents = lib.chubby_job_handle(job), lib.chubby_job_contents(job)[0]
    handle = Handle(session, n.decode(lib.chubby_path(pointer)), free)
    handle.pointer.value = pointer
    return handle, lib.chubby_job_number(job), ctypes.string_at(contents.data, contents.size_bytes)


async def put(a: Attempt, path: str, value: bytes) -> int:
    data, number = n.as_bytes(value), n.u64()
    await c_recipes.call(a, "queue", path, (), lambda queue: checked(
        lib.chubby_queue_put, queue, data, len(data), number))
    return number.value


async def take(a: Attempt, path: str, lock_delay: float) -> Taken | None:
    session = a.session

    def work(queue: n.pointer) -> tuple[Handle, int, bytes]:
        job = n.pointer()
        options = n.AcquireOptions(n.EXCLUSIVE_MODE, a.wait_ms(), round(lock_delay * 1000))
        checked(lib.chubby_queue_take, queue, options, job)
        return _adopt(session, job)

    def undo(late: tuple[Handle, int, bytes]) -> None:
        late[0].close()

    try:
        handle, number, data = await c_recipes.call(a, "queue", path, (), work, undo)
    except ChubbyError as error:
        if error.code in (Code.BUSY, Code.DEADLINE_EXCEEDED):
            return None
        raise
    with closed_on_failure(handle):
        await handle.watch_for_loss(a)
        grant = Grant(handle, lock_delay)
        grant.begin()
    return grant, number, data


class Removal:
    """One get(). A thread does its steps, because Ctrl-C must not come between them.

    The cell cannot call a removal back, so undo() adds a job anew that has found no receiver.
    """

    def __init__(self, connect: Callable[[], Session], path: str, lock_delay: float,
                 timeout: float | None) -> None:
        self.attempt = BlockingAttempt(connect, timeout)
        self._path, self._lock_delay = path, lock_delay
        self._busy = _system.Lock()
        self._data: bytes | None = None

    async def _remove(self) -> bytes | None:
        with self._busy:
            taken = await take(self.attempt, self._path, self._lock_delay)
            if taken is not None:
                job = BaseJob(taken)
                self.attempt.shield()
                with contextlib.closing(job._grant), self.attempt.session.finishing():
                    await self._consume(job)
                self._data = job.data
            return self._data

    async def _consume(self, job: BaseJob) -> None:
        try:
            await job._finish(self.attempt, consume=True)
        except (Cancelled, LockLost):
            if not self.attempt.session.is_closed:
                raise
            raise OutcomeUnknown(f"The client was closed before the cell answered, so job "
                                 f"{job.number} of {self._path} may have been removed.") from None

    async def result(self, a: Attempt) -> bytes | None:
        self.attempt.join(a.session)
        return await a.in_thread(lambda: run(self._remove()))

    async def undo(self, a: Attempt) -> None:
        """Ends the removal, and waits for a limited time until its job is in the queue again."""
        done: list[bool] = []

        def put_back() -> None:
            try:
                with self._busy:
                    if self._data is not None:
                        self._put_back(self._data)
            except ChubbyError as error:
                log.error("An interrupted get() may have lost a job of %s: %s", self._path, error)
            finally:
                done.append(True)
                a.wake()

        self.attempt.cancel()
        _system.start("chubby-call", put_back)
        await a.until(lambda: done, time.monotonic() + ANSWER_SECONDS)

    def _put_back(self, data: bytes) -> None:
        """Has a session of its own, because the application may close its client meanwhile."""
        session = Session(self.attempt.session.settings, lambda _state: None)
        with contextlib.closing(session), session.finishing():
            run(put(BlockingAttempt(lambda: session, None), self._path, data))


async def size(a: Attempt, path: str) -> int:
    def work(queue: n.pointer) -> int:
        numbers: list[int] = []
        on_job = n.JobCallback(lambda _context, number, _path, _stat: numbers.append(number))
        checked(lib.chubby_queue_list, queue, on_job, None)
        return len(numbers)

    return await c_recipes.call(a, "queue", path, (), work)
