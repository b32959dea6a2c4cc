"""The interface for programs with threads. Each method runs a coroutine of the shared modules."""
from __future__ import annotations

import contextlib
import functools
import sys
from typing import TYPE_CHECKING, Any, Callable, Iterator, TypeVar, cast, overload

from . import _arguments as arguments
from . import _barriers, _counter, _election, _green, _nodes, _queue, _semaphore, _watches
from . import _callbacks as callbacks
from . import _cells as cells
from . import _deferred as deferred
from . import _forks as forks
from . import _members, _multi, _registration
from . import _claims, _guarded, _shards, _shutdown, _system, _watch_threads
from ._arguments import Path, Seconds
from ._attempt import Attempt
from ._blocking import BlockingAttempt, current_job, current_thread, run
from ._claims import Claim
from ._client import BaseClient
from ._election import Leader
from ._ephemeral import EphemeralSource
from ._grant import LOCK_DELAY
from ._holder import Holder, Source, Waiter
from ._holds import Nobody, calling_generator
from ._multi import Op
from ._nodes import Stat
from ._session import State

T = TypeVar("T")
Self = TypeVar("Self", bound="_Held")
Function = TypeVar("Function", bound=Callable[..., Any])

_POOL = "concurrent.futures.thread"


class _Guarding:
    """Changes files only while this object's lock is held, and otherwise raises LockLost."""

    _client: Any
    if TYPE_CHECKING:
        def _guard(self) -> _guarded.Guard: ...

    def write(self, path: Path, value: bytes, version: int = -1) -> int:
        """Writes or creates a file if the lock is still held. Returns the new version."""
        return run(_guarded.write(self._client, self._guard(), path, value, version))

    def delete(self, path: Path, version: int = -1) -> None:
        """Deletes a file or an empty directory if the lock is still held."""
        run(_guarded.delete(self._client, self._guard(), path, version))


class _Held(Holder, _Guarding):
    def __init__(self, client: Client, source: Source,
                 on_lost: Callable[[Any], object] | None, timeout: Seconds | None = None) -> None:
        arguments.require_plain("on_lost", on_lost)
        super().__init__(source, on_lost, timeout, current_thread)
        self._client = client._for_path(self.path)

    def _job(self) -> object:
        return current_job()

    def acquire(self, blocking: bool = True, timeout: Seconds | None = None) -> bool:
        """Waits in the order of arrival. Returns False if it was not free in time."""
        a = self._client._attempt(arguments.lock_timeout(timeout) if blocking else 0)
        # After `await asyncio.to_thread(lock.acquire)`, the thread of the pool is not the holder.
        below = sys._getframe().f_back
        is_pool = below is not None and below.f_globals.get("__name__") == _POOL
        asker = Nobody() if is_pool else self._caller()
        self._ledger.ask(asker)
        return bool(run(self._acquire(a, asker, bool)))

    def release(self) -> None:
        """Gives it back. Raises LockLost if it was lost meanwhile."""
        run(self._release_for(self._client._attempt(), self._caller()))

    def __enter__(self: Self) -> Self:
        """Returns an object for this one hold, which may be passed to other threads."""
        return run(self._enter(self._client._attempt(self._timeout), calling_generator()))

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        try:
            run(self._leave(self._client._attempt, kind, kind in (KeyboardInterrupt, SystemExit),
                            calling_generator()))
        except (KeyboardInterrupt, SystemExit):
            self._abandon_own()
            raise

    def __call__(self, func: Function) -> Function:
        """Decorates a function, so that each call of it is inside `with`."""
        arguments.require_plain("The decorated function", func)

        @functools.wraps(func)
        def locked(*args: object, **kwargs: object) -> object:
            with self:
                return deferred.checked(func, func(*args, **kwargs))

        return cast(Function, locked)


class Lock(_Held):
    """A lock, from Client.lock()."""

    def contenders(self) -> list[str]:
        """Returns the identifiers of the holders, and then those of the waiters in their order."""
        return run(self._contenders(self._client._attempt()))


class Term(Lock, _election.BaseTerm):
    """The time for which a candidate leads, from Client.lead() or Election.run()."""

    def wait(self, seconds: Seconds) -> bool:
        """Sleeps, but not beyond the end of the term. Returns `held`."""
        return run(self._wait(self._client._attempt(), seconds))


class Semaphore(_Held):
    """One of several slots, from Client.semaphore()."""

    @property
    def slot(self) -> int:
        """The number of the slot, from 1. Each slot has its own fencing tokens."""
        return self._require_grant().slot

    def lease_holders(self) -> list[str]:
        """Returns the identifiers of those who have a slot."""
        return run(_semaphore.lease_holders(self._client._attempt(), self.path))

    def resize(self, max_leases: int) -> None:
        """Changes the number of slots for all users, whatever they name. Nobody is stopped."""
        run(_semaphore.resize(self._client._attempt(), self.path, max_leases))

    def size(self) -> int:
        """Reads the number of slots. Raises NotFound if the semaphore was never used."""
        return run(_semaphore.size(self._client._attempt(), self.path))


class _Recipe(Waiter):
    def __init__(self, client: Client, path: Path) -> None:
        super().__init__(path)
        self._client = client._for_path(self.path)

    def _attempt(self, timeout: Seconds | None = None) -> Attempt:
        return self._client._attempt(timeout)


class Election(_Recipe):
    """An election, from Client.election()."""

    def __init__(self, client: Client, candidate: _election.Candidate,
                 on_lost: Callable[[Term], object] | None) -> None:
        super().__init__(client, candidate.path)
        self._candidate, self._on_lost = candidate, on_lost

    def run(self, func: Callable[[Term], T]) -> T:
        """Waits for the lead, calls func(term), and resigns. Raises LockLost if it was lost."""
        arguments.require_plain("The function for a term", func)
        term = Term(self._client, self._candidate, self._on_lost)
        a = self._attempt()
        leading = _election.Leading(term, a)
        with self._client._doing(leading), contextlib.ExitStack() as stack:
            stack.callback(term._resign)  # Ctrl-C may come right after the election.
            term._ledger.enter(run(self._waiting(a, leading.win)))
            stack.push(term.__exit__)
            result = deferred.checked(func, func(term))
        return result

    def leader(self) -> str | None:
        """Returns the identifier of the leader, or None if nobody leads."""
        return run(_election.leader(self._attempt(), self.path))

    def next_leader(self, known: Leader | None = None,
                    timeout: Seconds | None = None) -> Leader | None:
        """Waits until the leader is not `known`. None means that nobody leads.

        Pass each result to the next call. After the timeout, it returns `known`.
        """
        a = self._attempt(timeout)
        with self._client._until_closed(a):
            return run(self._waiting(a, _election.next_leader, self.path, known))

    def contenders(self) -> list[str]:
        """Returns the identifiers of the leader, and of the other candidates in their order."""
        return [owner for owner, _ in run(_nodes.contenders(self._attempt(), self.path))]


class Barrier(_Recipe):
    """Blocks everybody while its file exists, from Client.barrier()."""

    def create(self) -> None:
        run(_barriers.create(self._attempt(), self.path))

    def remove(self) -> bool:
        """Lets everybody go on. Returns False if there was no barrier."""
        return run(_barriers.remove(self._attempt(), self.path))

    def wait(self, timeout: Seconds | None = None) -> bool:
        """Returns False if the barrier was not removed in time."""
        return run(self._waiting(self._attempt(timeout), _barriers.wait, self.path))


class DoubleBarrier(_Recipe):
    """Lets `num_clients` participants go on together, from Client.double_barrier()."""

    def __init__(self, client: Client, path: Path, num_clients: int, identifier: str = "", *,
                 resume: bool = False) -> None:
        super().__init__(client, path)
        self.num_clients, self.identifier = _barriers.checked_count(num_clients), identifier
        self._resume = resume

    def enter(self, timeout: Seconds | None = None) -> bool:
        """Waits for the others. Returns False if too few came in time."""
        return run(self._waiting(self._attempt(timeout), _barriers.enter, *self._arguments(),
                                 self._resume))

    def leave(self, timeout: Seconds | None = None) -> bool:
        """Waits until each of them has left too, or has died. Returns False after the timeout."""
        return run(self._waiting(self._attempt(timeout), _barriers.leave, *self._arguments()))

    def _arguments(self) -> tuple[object, ...]:
        parties = (self._client._part_of or self._client)._parties
        return parties, (self.path, self.num_clients), self.identifier, current_thread()


class Counter:
    """A whole number in a file, from Client.counter()."""

    def __init__(self, client: Client, path: Path, default: int) -> None:
        self.path, self.default = arguments.path(path), default
        self._client = client._for_path(self.path)

    @property
    def value(self) -> int:
        return run(_counter.read(self._client._attempt(), self.path, self.default))[0]

    def add(self, amount: int = 1) -> int:
        """Adds the amount at one instant, and returns the new value."""
        return run(_counter.add(self._client._attempt(), self.path, self.default, amount))

    def __iadd__(self, amount: int) -> Counter:
        self.add(amount)
        return self

    def __isub__(self, amount: int) -> Counter:
        self.add(-amount)
        return self


class Job(_queue.BaseJob, _Guarding):
    """A job from Queue.take(). `with job:` consumes it, or releases it after an exception."""

    def __init__(self, client: Client, taken: _queue.Taken) -> None:
        super().__init__(taken)
        self._client = client

    def consume(self) -> None:
        """Removes the job from the queue. Raises LockLost if another worker may have it."""
        run(self._finish(self._client._attempt(), consume=True))

    def release(self) -> None:
        """Ends the try as failed. The job keeps its place in the queue, unless it is dead now."""
        run(self._finish(self._client._attempt(), consume=False))

    def give_back(self) -> None:
        """Returns the job to the queue at once, without using one of its attempts."""
        run(self._give_back(self._client._attempt()))

    def __enter__(self) -> Job:
        self._grant.note_user()
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        try:
            run(self._end_block(self._client._attempt, kind))
        finally:
            self._grant.close()


class Queue(_Recipe):
    """A queue of jobs, from Client.queue()."""

    def __init__(self, client: Client, path: Path, lock_delay: Seconds) -> None:
        super().__init__(client, path)
        self._lock_delay = arguments.lock_delay(lock_delay)

    def put(self, value: bytes) -> int:
        """Adds a job, and returns its number."""
        return run(_queue.put(self._attempt(), self.path, value))

    def get(self, timeout: Seconds | None = 0) -> bytes | None:
        """Removes the next job and returns it, or None. By default it does not wait."""
        removal = _queue.Removal(self._client._connected, self.path, self._lock_delay,
                                 arguments.timeout(timeout))
        try:
            with self._cancellable(removal.attempt):
                return run(removal.result(self._attempt()))
        except BaseException:
            run(removal.undo(self._attempt()))
            raise

    @overload
    def take(self, timeout: None = None) -> Job: ...

    @overload
    def take(self, timeout: Seconds) -> Job | None: ...

    def take(self, timeout: Seconds | None = None) -> Job | None:
        """Waits for the next due job, and locks it. Returns None if none came in time."""
        a, taken = self._attempt(timeout), None
        try:
            with self._cancellable(a):
                taken = run(_queue.take(a, self.path, self._lock_delay))
            return None if taken is None else Job(self._client, taken)
        except BaseException:  # After Ctrl-C, nobody would know that the job is locked.
            if taken is not None:
                taken[0].close()
            raise

    def size(self) -> int:
        """Counts the jobs, including those that workers have taken."""
        return run(_queue.size(self._attempt(), self.path))

    def set_retries(self, max_tries: int | None = None, pause: Seconds | None = None) -> None:
        """Sets for all workers after how many tries a job is dead, and the pause between them."""
        run(_queue.set_retries(self._attempt(), self.path, max_tries, pause))

    def retries(self) -> _queue.Retries:
        """Returns what set_retries() has set."""
        return run(_queue.retries(self._attempt(), self.path))

    def dead(self) -> dict[int, bytes]:
        """Returns the data of each dead job by its number."""
        return run(_queue.dead(self._attempt(), self.path))

    def retry(self, number: int) -> int:
        """Moves a dead job to the end of the queue, and returns its unchanged number."""
        return run(_queue.retry(self._attempt(), self.path, number))

    def remove(self, number: int, timeout: Seconds | None = None) -> bool:
        """Removes a job, dead or not. Returns False if a worker still has it after the timeout."""
        return run(self._waiting(self._attempt(timeout), _queue.remove, self.path, number))

    def __len__(self) -> int:
        return self.size()

    def __bool__(self) -> bool:
        return True


class Shard(_shards.BaseShard, _Guarding):
    """A shard that this worker holds, for the function of Shards.run()."""

    def wait(self, seconds: Seconds | None = None) -> bool:
        """Sleeps, but only until the work must stop. Returns `held`."""
        return run(self._wait(self._client._attempt(), seconds))


class Shards(_shards.BaseShards):
    """A group of workers that divide shards, from Client.shards()."""

    def run(self, func: Callable[[Shard], object]) -> None:
        """Joins, and calls func(shard) on a thread for each shard that this worker gets.

        A shard is released when its function has ended. This returns after leave(), and no
        function runs any more then, nor after an exception.
        """
        def begin(shard: Shard) -> None:
            try:
                shard._runner = current_thread()
                with forks.ending_children(_green.hub() is None):
                    callbacks.call_plain(func, shard)
            except BaseException as error:
                shard._end(error)
                if not isinstance(error, Exception) and _green.hub() is not None:
                    raise  # A signal has hit this greenlet, and the hub passes that on.
            else:
                shard._end(None)

        arguments.require_plain("The function for a shard", func)
        run(self._run(self._client._attempt(), Shard, begin))

    def holder(self, key: str | bytes) -> str | None:
        """Returns the address of the worker that has the key's shard, or None if nobody has."""
        return run(self._holder(self._client._attempt(), key))


class Watch(_Recipe):
    """A decorator, from Client.data_watch(), children_watch() or members_watch().

    It calls the function with the present state, and a thread calls it with each newer one. This
    ends when the function returns False, with cancel(), or when the client is closed.
    """

    def __init__(self, client: Client, path: Path, new_follower: _watches.NewFollower,
                 after_fork: bool | None) -> None:
        super().__init__(client, path)
        self._new_follower, self._after_fork = new_follower, after_fork

    def __call__(self, func: Function) -> Function:
        arguments.require_plain("The function of a watch", func)
        following = _watch_threads.Following(self, self._client, self._new_follower, func)
        following.begin(self._attempt(), self._after_fork)
        return func


class Registration(_registration.BaseRegistration):
    """A published member of a service, from Client.register(). `with` closes it."""

    def _start(self) -> None:
        hub = _green.hub()
        if hub is None:
            _system.start("chubby-register", lambda: run(self._keep()))
        else:
            hub.spawn(lambda: run(self._keep()))

    def __enter__(self) -> Registration:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Client(BaseClient):
    """A client of cells. Threads may share it, and a forked child gets sessions of its own."""

    _hub: _green.Hub | None = None  # Under gevent and eventlet, listeners run in this hub.

    def _attempt(self, timeout: Seconds | None = None) -> Attempt:
        hub = _green.hub()
        if hub is None:
            return BlockingAttempt(self._connected, arguments.timeout(timeout))
        self._whole_client._hub = hub
        return _green.GreenAttempt(self._connected, arguments.timeout(timeout), hub)

    def _attempt_at(self, path: Path) -> tuple[Attempt, str]:
        text = arguments.path(path)
        return self._for_path(text)._attempt(), text

    def _new_part(self) -> Client:
        return object.__new__(Client)

    def add_listener(self, listener: Callable[[State], object]) -> None:
        """Has a thread of the library call listener(state) with each change of `state`."""
        arguments.require_plain("The listener", listener)

        def tell(state: State) -> None:
            call, hub = functools.partial(callbacks.call_logged, listener, state), self._hub
            if hub is None or hub.is_inherited:
                call()
            else:
                hub.run(call)

        self._listeners.functions[listener] = tell

    def lock(self, path: Path, *, shared: bool = False, identifier: str = "",
             on_lost: Callable[[Lock], object] | None = None,
             lock_delay: Seconds = LOCK_DELAY, refuse_deadlock: bool = False,
             timeout: Seconds | None = None, ephemeral: bool = False) -> Lock:
        """Returns a lock that is not acquired yet. Others see `identifier` in contenders().

        If the session expires, the cell keeps the lock from others for `lock_delay` seconds.
        With `refuse_deadlock`, a wait that would close a circle of sessions raises Deadlock.
        `with` and the decorator raise LockTimeout if they have waited for `timeout` seconds.
        With `ephemeral`, the node is deleted when it is no longer in use. Use it for per-key locks.
        """
        source = EphemeralSource if ephemeral else Source
        return Lock(self, source(path, identifier, lock_delay, shared, refuse_deadlock), on_lost,
                    timeout)

    def claim(self, path: Path, ttl: Seconds, *, id: str | None = None,
              timeout: Seconds | None = None, shared: bool = False, owner: str = "",
              ephemeral: bool = False) -> Claim:
        """Waits for the lock, and holds it for `ttl` (1 second to 7 days), even after close().

        Raises LockTimeout if the lock is still taken after `timeout`; 0 does not wait. Use each
        `id` for only one hold. If a call with your own id fails, the lock may still have been
        granted, so repeat the call or use release(). The default is a random id.
        """
        text = arguments.path(path)
        a = self._for_path(text)._attempt(arguments.lock_timeout(timeout))
        return run(_claims.claim(a, text, ttl, id, shared, owner, ephemeral))

    def extend(self, path: Path, id: str, ttl: Seconds, *, token: int | None = None) -> Claim:
        """Makes a claim last at least `ttl` from now.

        Raises LockLost unless the claim holds the lock, with this fencing token if one is given.
        """
        return run(_claims.extend(*self._attempt_at(path), id, ttl, token))

    def release(self, path: Path, id: str) -> bool:
        """Ends a claim's hold or wait, and succeeds even if there is no such claim.

        Returns whether the claim existed, but may return False if the request had to be repeated.
        """
        return run(_claims.release(*self._attempt_at(path), id))

    def lead(self, path: Path, identifier: str = "", *,
             on_lost: Callable[[Term], object] | None = None,
             lock_delay: Seconds = LOCK_DELAY) -> Iterator[Term]:
        """Yields a term each time this candidate is elected, and resigns after the loop's body."""
        candidate = _election.Candidate(path, identifier, lock_delay)
        client = self._for_path(candidate.path)
        a = client._attempt()
        while True:
            term = Term(self, candidate, on_lost)
            leading = _election.Leading(term, a)
            with client._until_closed(a), client._doing(leading):
                try:
                    run(leading.win(a))
                    yield term
                finally:
                    term._resign()
            a.renew()

    def election(self, path: Path, identifier: str = "", *,
                 on_lost: Callable[[Term], object] | None = None,
                 lock_delay: Seconds = LOCK_DELAY) -> Election:
        return Election(self, _election.Candidate(path, identifier, lock_delay), on_lost)

    def semaphore(self, path: Path, max_leases: int = 1, *, identifier: str = "",
                  on_lost: Callable[[Semaphore], object] | None = None,
                  lock_delay: Seconds = LOCK_DELAY, timeout: Seconds | None = None) -> Semaphore:
        return Semaphore(self, _semaphore.Slots(path, identifier, lock_delay, max_leases), on_lost,
                         timeout)

    def barrier(self, path: Path) -> Barrier:
        return Barrier(self, path)

    def double_barrier(self, path: Path, num_clients: int, identifier: str = "", *,
                       resume: bool = False) -> DoubleBarrier:
        """Participants that wait with the same `identifier` count once.

        One that was counted while it was down enters at once after a restart, until its earlier
        session ends. With `resume`, it does so for 10 minutes after the opening.
        """
        return DoubleBarrier(self, path, num_clients, identifier, resume=resume)

    def counter(self, path: Path, default: int = 0) -> Counter:
        return Counter(self, path, default)

    def queue(self, path: Path, *, lock_delay: Seconds = LOCK_DELAY) -> Queue:
        return Queue(self, path, lock_delay)

    def shards(self, path: Path, count: int, *, name: str = "", address: str = "",
               lock_delay: Seconds = LOCK_DELAY) -> Shards:
        """Returns a group that is not joined yet. All its users must name the same `count`.

        The names of the workers decide which shards each gets; the default is HOST-PID-RANDOM.
        Others see `address` in holder(); the default is the name.
        """
        return Shards(self, path, count, name, address, lock_delay)

    def data_watch(self, path: Path, *, after_fork: bool | None = None) -> Watch:
        """Decorates func(data, stat). Both are None while there is no such file.

        With after_fork=True the watch also runs in each forked child. Otherwise it stays in the
        parent, and a fork logs a warning unless after_fork is False.
        """
        return Watch(self, path, _watches.of_data, after_fork)

    def children_watch(self, path: Path, *, after_fork: bool | None = None) -> Watch:
        """Decorates func(names). The list is empty while there is no such directory."""
        return Watch(self, path, _watches.of_children, after_fork)

    def register(self, path: Path, value: str, *, name: str = "",
                 timeout: Seconds | None = None) -> Registration:
        """Publishes a member in the directory `path`, and again after a lost session.

        The default name is key_name(value). Registrations with the same name and value share one
        entry. If the name has another value, this waits, and raises Exists after the timeout.
        """
        registration = Registration(self, path, value, name)
        run(registration._begin(registration._client._attempt(timeout), registration._start))
        return registration

    def members(self, path: Path) -> dict[str, str]:
        """Returns the value of each member by its name. A missing directory has no members."""
        return run(_members.members(*self._attempt_at(path)))

    def members_watch(self, path: Path, *, after_fork: bool | None = None) -> Watch:
        """Decorates func(members). It is not called during an outage, so keep the last result."""
        return Watch(self, path, _members.MembersFollower, after_fork)

    def multi(self, *ops: Op) -> int:
        """Applies all changes atomically if all guards hold, and returns the cell's new revision.

        That is the version of the written files if at most one node was created. After a
        transaction that creates several, get() returns each file's version.

        The guards must come first. If one fails, nothing changes, and the error has `failed_op`.
        """
        return run(_multi.multi(self, ops))

    def get(self, path: Path) -> tuple[bytes, Stat]:
        return run(_nodes.get(*self._attempt_at(path)))

    def set(self, path: Path, value: bytes, version: int = -1) -> int:
        """Writes a file that exists, if it has this version or that is -1. Returns the new one."""
        return run(_nodes.write(*self._attempt_at(path), value, version))

    def create(self, path: Path, value: bytes = b"", *, ephemeral: bool = False,
               makepath: bool = False) -> str:
        """Makes a file. An ephemeral file ends with the session. Raises Exists if it is there."""
        return run(_nodes.create(*self._attempt_at(path), value, ephemeral, makepath))

    def ensure_path(self, path: Path) -> None:
        """Makes the directory, and those above it, if they are missing."""
        run(_nodes.ensure_path(*self._attempt_at(path)))

    def delete(self, path: Path, version: int = -1, recursive: bool = False) -> None:
        """Deletes a node even if this client holds its lock. The holder then loses the lock."""
        run(_nodes.delete(*self._attempt_at(path), version, recursive))

    def delete_if_unused(self, path: Path) -> bool:
        """Deletes an empty lock file that nobody uses. Returns False if it is kept or missing."""
        return run(_nodes.delete_if_unused(*self._attempt_at(path)))

    def exists(self, path: Path) -> Stat | None:
        return run(_nodes.exists(*self._attempt_at(path)))

    def get_children(self, path: Path) -> list[str]:
        """More than 512 names are read in pages, between which the directory may change."""
        return run(_nodes.get_children(*self._attempt_at(path)))

    def check_sequencer(self, sequencer: str) -> bool:
        """Asks the master whether the grant of a lock's sequencer is still valid."""
        a = self._for_path(cells.path_of_sequencer(sequencer))._attempt()
        return run(_nodes.check_sequencer(a, sequencer))

    def ping(self, timeout: Seconds = 3) -> None:
        """Raises Unavailable unless the master of the default cell answers in time."""
        run(_nodes.ping(self._attempt(timeout)))

    def close(self, timeout: Seconds = _shutdown.CLOSE_SECONDS) -> None:
        """Ends the session, with its locks, waits and watches. A later call opens a new one.

        It first stops the work of leaders and shards, and waits up to `timeout` for that to end.
        """
        seconds, caller = arguments.seconds("timeout", timeout), current_thread()
        blocks_work = any(self._hub or work.runs_on(caller) for work in self._works.copy())
        interrupts_work = blocks_work and _shutdown.is_in_signal_handler()
        works = self._stop_works(Nobody() if interrupts_work else caller)
        close = functools.partial(self._close_after, works, seconds)
        if interrupts_work:  # It continues only when the handler returns, so another thread waits.
            _system.start("chubby-close", close, daemon=False)
            return
        sessions = [each._session for each in self._with_parts() if each._session is not None]
        if _green.hub() is None or not (sessions or works) or any(
                each.is_used_here for each in sessions):
            close()
        else:
            run(self._attempt().in_thread(close))  # Other greenlets go on meanwhile.

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
