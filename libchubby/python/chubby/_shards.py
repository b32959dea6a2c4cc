"""Shards. The C library follows the group in a session of its own, and has a thread for each shard.

That thread calls the function of chubby.Client itself. For a task or a greenlet it only waits.
"""
from __future__ import annotations

import contextlib
import functools
import math
import os
import time
from typing import Any, Callable, Iterator, NoReturn

from . import _arguments as arguments
from . import _callbacks as callbacks
from . import _forks as forks
from . import _guarded
from . import _native as n
from . import _nodes as nodes
from . import _system
from ._arguments import Path, Seconds
from ._attempt import Attempt
from ._callbacks import log
from ._client import BaseClient
from ._errors import InvalidArgument, LockLost, NotFound
from ._native import lib
from ._session import before_exit, checked, close_with_worker, configuration, wait_while
from ._shutdown import Work

_workers: set[_Worker] = set()


def shard_of(key: str | bytes, shards: int) -> int:
    """Returns the shard of a key, from 0. It asks nobody. A str counts as its UTF-8."""
    if not isinstance(key, (str, bytes, bytearray, memoryview)):
        raise TypeError(f"A key is a str or bytes, not {type(key).__name__}: convert it in the "
                        "same way in every program.")
    data, number = key.encode() if isinstance(key, str) else bytes(key), n.u32()
    checked(lib.chubby_shard_of, data, len(data), _checked_count(shards), number)
    return number.value


def _checked_count(count: int) -> int:
    if not isinstance(count, int):
        raise TypeError(f"The number of shards is an int, not {type(count).__name__}.")
    if not 1 <= count <= n.SHARDS_MAX_COUNT:
        raise ValueError(f"A group has 1 to {n.SHARDS_MAX_COUNT} shards, not {count}. Let several "
                         "keys share a shard, as shard_of() does.")
    return count


class BaseShard:
    """One hold of one shard. Its facts stay the same for ever, on every thread."""

    def __init__(self, client: BaseClient, pointer: Any) -> None:
        shown = pointer[0]
        self.number: int = shown.number
        self.token: int = shown.token
        self.sequencer, self.fence_name = n.decode(shown.sequencer), n.decode(shown.fence_name)
        self._client: Any = client
        self._pointer, self._pid = pointer, os.getpid()
        self._mutex = _system.RLock()  # The pointer is valid only until the function has returned.
        self._on_stop: set[Callable[[], object]] = set()
        self._runner: object = self  # This becomes the thread or task of the function.
        self._has_failed = False
        self._running = _system.Lock()
        self._running.acquire()

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.fence_name} with token {self.token}>"

    def __reduce__(self) -> NoReturn:
        raise TypeError("A Shard belongs to its process, and cannot be pickled or copied. Pass its "
                        "token and fence_name.")

    @property
    def held(self) -> bool:
        """True until the work must stop, for a handover or a loss. Then it stays False."""
        return self._state() == n.SHARD_HELD

    @property
    def is_held(self) -> bool:
        """Stays True during a handover, so that the function can still save its work."""
        return self._state() != n.SHARD_LOST

    def _state(self) -> int:
        """Asks the library, since after a pause of the process this thread may run first."""
        if os.getpid() != self._pid:
            return n.SHARD_LOST
        with self._mutex:
            if self._pointer is None:
                return n.SHARD_LOST
            return int(lib.chubby_shard_wait(self._pointer, 0))

    def _guard(self) -> _guarded.Guard:
        async def guard(a: Attempt, op: n.Op) -> int:
            if not self.is_held:
                raise _guarded.refusal(self.fence_name, op)
            return await _guarded.under_token(self.fence_name, self.token, a, op)

        return guard

    def _stop(self) -> None:
        for function in self._on_stop.copy():
            function()

    async def _wait(self, a: Attempt, seconds: Seconds | None) -> bool:
        limit = math.inf if seconds is None else arguments.seconds("seconds", seconds)
        self._on_stop.add(a.wake)
        try:
            await a.until(lambda: not self.held, time.monotonic() + limit)
        finally:
            self._on_stop.discard(a.wake)
        return self.held

    def _end(self, error: BaseException | None) -> None:
        """The function has ended, so the library may give the shard to the next worker."""
        try:
            self._has_failed = error is not None
            if isinstance(error, LockLost):
                log.warning("The work on %s has ended: %s", self.fence_name, error)
            elif error is not None:
                log.error("The work on %s has failed.", self.fence_name, exc_info=error)
        finally:
            self._running.release()

    def _serve(self, begin: Callable[[], bool]) -> None:
        """Runs on the library's thread for this shard. begin() is False if nothing can run."""
        number = callbacks.register(self._stop)
        try:
            lib.chubby_shard_on_stop(self._pointer, callbacks.on_shard_stop, number)
            if begin():
                self._running.acquire()
            if self._has_failed:
                lib.chubby_shard_fail(self._pointer)
        finally:
            with self._mutex:
                self._pointer = None
            callbacks.forget(number)
            self._stop()


class _Worker(Work):
    """An object of the library for one run, because the library leaves a group for good."""

    def __init__(self, path: str, work: Callable[[Any], None], shards: set[BaseShard]) -> None:
        super().__init__(path)
        self.work, self._shards = work, shards
        self.is_done = False
        self.error: BaseException | None = None
        self._mutex = _system.RLock()
        self._pointer = n.pointer()
        self._is_leaving = False

    def run(self, group: BaseShards, a: Attempt) -> None:
        number = callbacks.register(self.work)
        try:
            with configuration(group._client._settings, group._client._variables) as config:
                self._make(group)
                checked(lib.chubby_shards_run, self._pointer, config, _on_work, number)
        except BaseException as error:
            self.error = error
        finally:
            with self._mutex:
                pointer, self._pointer = self._pointer, n.pointer()
            lib.chubby_shards_free(pointer)
            callbacks.forget(number)
            _workers.discard(self)
            self.is_done = True
            a.wake()

    def _make(self, group: BaseShards) -> None:
        with self._mutex:
            checked(lib.chubby_shards_new, n.encode(group.path), group.count, self._pointer)
            if self._is_leaving:
                lib.chubby_shards_leave(self._pointer)
        checked(lib.chubby_shards_set_name, self._pointer, group._name or None)
        checked(lib.chubby_shards_set_address, self._pointer, group._address)
        checked(lib.chubby_shards_set_lock_delay, self._pointer, round(group._lock_delay * 1000))
        lib.chubby_shards_set_log(self._pointer, _on_log, None)

    def leave(self) -> None:
        with self._mutex:
            self._is_leaving = True
            if self._pointer:
                lib.chubby_shards_leave(self._pointer)

    def stop(self) -> None:
        self.leave()

    def is_running(self) -> bool:
        if self.closers:
            return any(shard._runner not in self.closers for shard in self._shards.copy())
        return self in _workers

    def runs_on(self, caller: object) -> bool:
        return any(shard._runner is caller for shard in self._shards.copy())

    def leave_behind(self) -> None:
        """The worker's own session keeps each shard until its function has ended."""

    def abandon(self) -> None:
        """Leaves, and does not wait for the tasks, which a closed loop will never end."""
        forks.check()
        if self in _workers:
            self.leave()
            for shard in self._shards.copy():
                with contextlib.suppress(RuntimeError):  # Its task has ended already.
                    shard._running.release()


class BaseShards:
    """A group of workers that divide `count` shards among themselves."""

    def __init__(self, client: BaseClient, path: Path, count: int, name: str, address: str,
                 lock_delay: Seconds) -> None:
        self.path, self.count = arguments.path(path), _checked_count(count)
        self._client: Any = client._for_path(self.path)
        self._name, self._address = n.encode(name), n.encode(address)
        self._lock_delay = arguments.lock_delay(lock_delay)
        self._has_left = False
        self._workers: set[_Worker] = set()

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.path}>"

    def shard_of(self, key: str | bytes) -> int:
        """Returns the number of the key's shard. It asks nobody."""
        return shard_of(key, self.count)

    def leave(self) -> None:
        """Hands all shards over, after which run() returns. A signal handler may call this."""
        forks.check()
        self._has_left = True
        for worker in self._workers & _workers:  # Those of a fork's parent are not in both.
            worker.leave()

    async def _holder(self, a: Attempt, key: str | bytes) -> str | None:
        try:
            text = (await nodes.get(a, f"{self.path}/shards"))[0].strip()
        except NotFound:
            return None
        if not text.isdigit() or int(text[:20]) != self.count:
            count = int(text[:20]) if text.isdigit() else repr(n.decode(text[:20]))
            raise InvalidArgument(f"The group {self.path} has {count} shards, not "
                                  f"{self.count}: name the same number as its workers.")
        found = await nodes.contenders(a, f"{self.path}/shard-{self.shard_of(key)}")
        return next((owner for owner, holds in found if holds), None)

    async def _run(self, a: Attempt, kind: type[BaseShard], begin: Callable[[Any], object]) -> None:
        """begin(shard) runs where callbacks do, and sees to it that shard._end() is called."""
        def work(pointer: Any) -> None:
            shard = kind(self._client, pointer)
            shards.add(shard)
            try:
                shard._serve(functools.partial(a.post, functools.partial(begin, shard)))
            finally:
                shards.discard(shard)

        shards: set[BaseShard] = set()
        close_with_worker()
        with self._client._until_closed(a):
            try:
                await self._take_part(a, _Worker(self.path, work, shards))
            except NotFound:
                await nodes.ensure_path(a, self.path)
                await self._take_part(a, _Worker(self.path, work, shards))

    async def _take_part(self, a: Attempt, worker: _Worker) -> None:
        with self._registered(worker), self._client._doing(worker), a.if_abandoned(worker.abandon):
            try:
                _system.start("chubby-shards", functools.partial(worker.run, self, a))
            except (RuntimeError, MemoryError):
                _workers.discard(worker)
                raise
            try:
                await a.until(lambda: worker.is_done, math.inf)
            except GeneratorExit:
                raise
            except BaseException:  # No function may run after run(). A second Ctrl-C ends this too.
                worker.leave()
                a.shield()
                await a.until(lambda: worker.is_done, math.inf)
                raise
        if worker.error is not None:
            raise worker.error

    @contextlib.contextmanager
    def _registered(self, worker: _Worker) -> Iterator[None]:
        try:
            # In this order, either leave() finds the worker, or the worker finds the flag.
            _workers.add(worker)
            self._workers.add(worker)
            if self._has_left:
                worker.leave()
            yield
        finally:
            worker.leave()
            self._workers.discard(worker)


def _at_exit() -> None:
    """Frees the shards of a daemon thread at once, if their functions stop in time."""
    for worker in _workers.copy():
        worker.leave()
    wait_while(lambda: _workers)


# The work is no callback for callbacks.is_inside(): nothing that closes a client waits for it.
_on_work = n.ShardWork(lambda number, pointer: callbacks.find(number)(pointer))
_on_log = n.ShardsLog(lambda _, message: log.warning("%s", n.decode(message)))

before_exit.append(_at_exit)
forks.resets.append(_workers.clear)
