"""Queues, by the recipe of the C library."""
from __future__ import annotations

import contextlib
import ctypes
import functools
import sys
import time
from typing import Callable, NamedTuple, Tuple

from . import _arguments as arguments
from . import _c_recipes as c_recipes
from . import _guarded
from . import _native as n
from . import _nodes as nodes
from . import _system
from ._arguments import Seconds
from ._attempt import ANSWER_SECONDS, RETRY_SECONDS, Attempt, TimeIsOver
from ._blocking import BlockingAttempt, run
from ._callbacks import log
from ._delivery import Delivery
from ._errors import (Cancelled, ChubbyError, Code, LockLost, NotFound, NotHeld, OutcomeUnknown,
                      Unavailable)
from ._grant import Grant
from ._handle import Handle
from ._native import lib
from ._session import Session, checked
from ._throttle import throttled

# The lock, the number, the data, the tries and the delivery of a job.
Taken = Tuple[Grant, int, bytes, int, Delivery]
_Adopted = Tuple[Handle, int, bytes, int, Delivery]


class Retries(NamedTuple):
    """What happens to a job that fails."""

    max_tries: int | None  # None: there is no limit.
    pause: float | None  # In seconds. None: it grows with the tries.


def _is_interruption(kind: type[BaseException]) -> bool:
    """Tells a request to stop from a failure, without importing asyncio or greenlet."""
    return issubclass(kind, (KeyboardInterrupt, SystemExit, Cancelled,
                             getattr(sys.modules.get("asyncio"), "CancelledError", ()),
                             getattr(sys.modules.get("greenlet"), "GreenletExit", ())))


class BaseJob:
    """A job that this worker has locked. It stays in the queue until it is consumed."""

    def __init__(self, taken: Taken) -> None:
        self._grant, self.number, self.data, self.tries, self._delivery = taken
        self.token, self.sequencer = self._grant.token, self._grant.sequencer
        self.fence_name = self._grant.fence_name
        self._path = n.encode(self._grant.handle.path)
        self._delivery.was_handled = True
        self._unfinished = [True]  # Of several threads, only one can pop this.

    @property
    def _is_finished(self) -> bool:
        return not self._unfinished

    @property
    def is_held(self) -> bool:
        return self._grant.is_held

    def _guard(self) -> _guarded.Guard:
        return lambda a, op: _guarded.under_grant(self._grant, a, op)

    def _mark_finished(self) -> None:
        try:
            self._unfinished.pop()
        except IndexError:
            raise NotHeld(f"Job {self.number} was consumed or released before.") from None

    async def _give_back(self, a: Attempt) -> None:
        async def give_back(a: Attempt) -> None:
            await a.in_thread(functools.partial(a.session.use, self._delivery.give_back))
            await self._grant.handle.release(a)

        self._mark_finished()
        with contextlib.closing(self._grant):
            await self._grant.end(a, give_back)

    def _count_attempt(self) -> None:
        """Work that fails after it was told of a loss or of the exit was interrupted."""
        if self._grant.is_live:
            self._delivery.is_settled = True

    async def _finish(self, a: Attempt, consume: bool) -> None:
        self._mark_finished()
        with contextlib.closing(self._grant):
            if consume:
                await self._grant.end(a, self._consume)
                self._delivery.is_settled = True
                return
            self._count_attempt()
            # If the cell cannot be told, the next worker ends the try.
            with contextlib.suppress(ChubbyError, RuntimeError):
                if self._grant.is_held:
                    a.join(self._grant.handle.session)
                    if await a.in_thread(functools.partial(a.session.use, self._delivery.fail)):
                        return
            await self._grant.release(a)

    async def _end_block(self, attempt: Callable[[float | None], Attempt],
                         kind: type[BaseException] | None) -> None:
        """Ends a block of `with`. Ctrl-C and a cancellation do not wait for the cell."""
        if self._is_finished or (kind is not None and _is_interruption(kind)):
            return
        if kind is None:
            await self._finish(attempt(None), consume=True)
        elif issubclass(kind, Exception):
            with contextlib.suppress(ChubbyError):  # The body's exception is the one to see.
                await self._finish(attempt(0), consume=False)
        else:
            self._count_attempt()

    async def _change(self, a: Attempt, *ops: n.Op) -> None:
        """Keeps the handle open while the call begins: a loss of the lock would close it."""
        handle = self._grant.handle
        all_ops = (n.Op * (len(ops) + 1))(n.Op(kind=n.GUARD_HOLDER, handle=handle.pointer), *ops)
        await a.call(lambda call, *rest: handle.use(lambda _: call.start(*rest)), "multi",
                     (handle.session.cell, all_ops, len(all_ops)), None, None, writes=True)

    async def _consume(self, a: Attempt) -> None:
        """Outlasts call timeouts, because giving up the lock would run a finished job again."""
        may_be_deleted = was_refused = False
        while True:
            try:
                return await self._delete(a)
            except (Unavailable, OutcomeUnknown) as error:
                may_be_deleted |= isinstance(error, OutcomeUnknown)
                if not a.session.has_ended:
                    await a.pause(RETRY_SECONDS)
                    continue
                if not may_be_deleted:
                    raise
            except ChubbyError as error:
                if may_be_deleted and error.code is Code.GUARD_FAILED and not was_refused:
                    was_refused = True  # An earlier copy may have been applied just before.
                    continue
                if not may_be_deleted or not (a.session.has_ended
                                              or error.code is Code.HANDLE_STALE):
                    raise
                if error.code is Code.HANDLE_STALE:
                    return
            raise OutcomeUnknown(f"The session ended before the cell answered, so job "
                                 f"{self.number} may be delivered again.")

    async def _delete(self, a: Attempt) -> None:
        handle = self._grant.handle
        job = n.Op(kind=n.OP_DELETE, handle=handle.pointer)
        try:
            await self._change(a, job, n.Op(kind=n.OP_DELETE, path=self._path + b".tries"))
        except NotFound:  # `chubby rm -r` removes the records of a job that it cannot remove.
            await self._change(a, job)


class _RemovedJob(BaseJob):
    """The job of a get(). No work was done yet, so a timeout can return it to the queue."""

    def __init__(self, taken: Taken) -> None:
        super().__init__(taken)
        self._delivery.was_handled = False

    async def _consume(self, a: Attempt) -> None:
        await self._delete(a)


def _adopt(session: Session, job: n.pointer) -> _Adopted:
    """Gives the job to a Handle, which frees it."""
    delivery = Delivery(session, job)
    pointer, contents = lib.chubby_job_handle(job), lib.chubby_job_contents(job)[0]
    handle = Handle(session, n.decode(lib.chubby_path(pointer)), delivery.close)
    handle.pointer.value = pointer
    return (handle, lib.chubby_job_number(job),
            ctypes.string_at(contents.data, contents.size_bytes), lib.chubby_job_tries(job),
            delivery)


async def put(a: Attempt, path: str, value: bytes) -> int:
    data, number = n.as_bytes(value), n.u64()
    await c_recipes.call(a, "queue", path, (), lambda queue: checked(
        lib.chubby_queue_put, queue, data, len(data), number))
    return number.value


async def take(a: Attempt, path: str, lock_delay: float) -> Taken | None:
    async def obtain() -> Taken:
        while True:
            taken = await _take(a, path, lock_delay)
            if taken is None:
                raise TimeIsOver
            if taken[0].is_complete:
                return taken
            undo(taken)  # The lock was lost before its token and fence name could be read.

    def undo(taken: Taken) -> None:
        taken[0].close()

    try:
        result = await throttled(a, ("queue", path), obtain, undo)
    except TimeIsOver:
        return None
    return result


async def _take(a: Attempt, path: str, lock_delay: float) -> Taken | None:
    session = a.session
    adopted: list[_Adopted] = []  # Ctrl-C may drop the result on its way from the thread.

    def work(queue: n.pointer) -> _Adopted:
        job = n.pointer()
        options = n.AcquireOptions(n.EXCLUSIVE_MODE, a.wait_ms(), round(lock_delay * 1000))
        checked(lib.chubby_queue_take, queue, options, job)
        adopted.append(_adopt(session, job))
        return adopted[0]

    def undo(late: _Adopted) -> None:
        late[0].close()

    try:
        handle, number, data, tries, delivery = await c_recipes.call(
            a, "queue", path, (), work, undo)
        await handle.watch_for_loss(a)
        grant = Grant(handle, lock_delay)
        grant.begin()
        return grant, number, data, tries, delivery
    except BaseException as error:
        for each in adopted:
            undo(each)
        if not adopted and isinstance(error, ChubbyError) and error.code in (
                Code.BUSY, Code.DEADLINE_EXCEEDED):
            return None
        raise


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
                job = _RemovedJob(taken)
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
        try:
            return await a.in_thread(lambda: run(self._remove()))
        except GeneratorExit:  # A coroutine that is being closed cannot await undo().
            if not a.session.is_inherited:
                with contextlib.suppress(RuntimeError):  # The interpreter is ending.
                    self._start_undo(a)
            raise

    async def undo(self, a: Attempt) -> None:
        """Ends the removal, and waits for a limited time until its job is in the queue again."""
        done = self._start_undo(a)
        await a.until(lambda: done, time.monotonic() + ANSWER_SECONDS)

    def _start_undo(self, a: Attempt) -> list[bool]:
        """Returns a list that is empty until the removal has been undone."""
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
        return done

    def _put_back(self, data: bytes) -> None:
        """Has a session of its own, because the application may close its client meanwhile."""
        former = self.attempt.session
        session = Session(former.settings, former.variables, lambda _state: None)
        with contextlib.closing(session), session.finishing():
            run(put(BlockingAttempt(lambda: session, None), self._path, data))


async def _list(a: Attempt, path: str, function: Callable[..., int]) -> list[tuple[int, str]]:
    def work(queue: n.pointer) -> list[tuple[int, str]]:
        jobs: list[tuple[int, str]] = []
        on_job = n.JobCallback(lambda _, number, file, _stat: jobs.append((number, n.decode(file))))
        checked(function, queue, on_job, None)
        return jobs

    return await c_recipes.call(a, "queue", path, (), work)


async def size(a: Attempt, path: str) -> int:
    return len(await _list(a, path, lib.chubby_queue_list))


async def dead(a: Attempt, path: str) -> dict[int, bytes]:
    jobs = {}
    for number, file in await _list(a, path, lib.chubby_queue_list_dead):
        with contextlib.suppress(NotFound):
            jobs[number] = (await nodes.get(a, file))[0]
    return jobs


def _checked_number(name: str, value: int, least: int, bits: int) -> int:
    """Refuses a number that ctypes would silently cut."""
    if not least <= value < 2**bits:
        raise ValueError(f"{name} must be {least} to {2**bits - 1}, not {value}.")
    return value


async def retry(a: Attempt, path: str, number: int) -> int:
    old, new = _checked_number("number", number, 1, 64), n.u64()
    await c_recipes.call(a, "queue", path, (), lambda queue: checked(
        lib.chubby_queue_retry, queue, old, new), makes=False)
    return new.value


async def remove(a: Attempt, path: str, number: int) -> bool:
    _checked_number("number", number, 1, 64)
    try:
        await c_recipes.call(a, "queue", path, (), lambda queue: checked(
            lib.chubby_queue_remove, queue, number, c_recipes.wait_ms(a)), makes=False)
    except ChubbyError as error:
        if error.code is Code.DEADLINE_EXCEEDED:
            return False
        raise
    return True


async def retries(a: Attempt, path: str) -> Retries:
    max_tries, pause_ms = n.u32(), n.i64()
    await c_recipes.call(a, "queue", path, (), lambda queue: checked(
        lib.chubby_queue_get_retries, queue, max_tries, pause_ms))
    return Retries(max_tries.value or None,
                   None if pause_ms.value == n.QUEUE_PAUSE_DEFAULT else pause_ms.value / 1000)


async def set_retries(a: Attempt, path: str, max_tries: int | None, pause: Seconds | None) -> None:
    limit = 0 if max_tries is None else _checked_number("max_tries", max_tries, 1, 32)
    pause_ms = n.QUEUE_PAUSE_DEFAULT
    if pause is not None:
        seconds = arguments.seconds("pause", pause)
        if not 0 <= seconds * 1000 <= n.QUEUE_MAX_PAUSE_MS:
            raise ValueError(f"pause must be 0 seconds to 7 days, not {pause}.")
        pause_ms = round(seconds * 1000)
    await c_recipes.call(a, "queue", path, (), lambda queue: checked(
        lib.chubby_queue_set_retries, queue, limit, pause_ms))
