"""What `with` gives is one hold, and a shared lock object never answers for the wrong one."""
import asyncio
import concurrent.futures
import contextlib
import contextvars
import queue
import threading

import world
import chubby
from chubby import AlreadyHeld, AmbiguousHold, LockLost, NotHeld, aio
from world import PATIENCE_S, Behind, path, raises, revoke, wait_for

from lib import cases
from lib.cases import case

cases.share(world.running)
client = chubby.Client()


def elsewhere(function):
    return Behind(function).result()


@contextlib.contextmanager
def held_elsewhere(lock):
    """Another thread is inside `with lock` meanwhile."""
    holds, end = queue.Queue(), threading.Event()

    def work():
        with lock as hold:
            holds.put(hold)
            end.wait()

    thread = Behind(work)
    try:
        yield holds.get(timeout=PATIENCE_S)
    finally:
        end.set()
        thread.result()


def wait_until_free(lock):
    """A wait that has timed out leaves the queue in the background."""
    wait_for("a free lock", lambda: not lock.contenders())


def in_loop(test):
    async def main():
        async with aio.Client() as other:
            await test(other)

    asyncio.run(asyncio.wait_for(main(), PATIENCE_S))


@case
def lost_hold():
    """work of a lost hold keeps its token on every thread, and the shared object does not guess"""
    told = queue.Queue()

    def on_lost(lock):
        told.put((lock, lock.token, lock.is_held))

    lock = client.lock(path(), on_lost=on_lost, lock_delay=0)
    with raises(LockLost), lock as old:
        token = old.token
        assert elsewhere(lambda: lock.token) == token and {lock: 1}[old]
        assert old.fence_name == lock.path and isinstance(old, chubby.Lock)
        revoke(lock.path)
        with held_elsewhere(lock) as new:
            assert told.get(timeout=PATIENCE_S) == (lock, token, False)
            assert lock.token == elsewhere(lambda: old.token) == token < new.token
            assert new.is_held and not lock.is_held and not elsewhere(lambda: old.is_held)
            for name in "token", "sequencer", "fence_name", "is_held", "hold":
                with raises(AmbiguousHold, "with lock as hold"):
                    elsewhere(lambda: getattr(lock, name))
    with held_elsewhere(lock) as new:
        assert old.token == token and not lock.is_held
        for ask in (lambda: lock.token), (lambda: elsewhere(lambda: lock.token)):
            with raises(AmbiguousHold):
                ask()
        for release in old.release, lock.release:
            with raises(NotHeld):
                release()
        assert new.is_held


@case
def work_that_has_ended():
    """other threads may read a lock object until a hold of it ends before its work"""
    lock = client.lock(path())
    for error in None, KeyError, None, concurrent.futures.TimeoutError:
        with contextlib.suppress(error or ()), lock as hold:
            assert elsewhere(lambda: (lock.token, lock.is_held)) == (hold.token, True)
            if error:
                raise error
        assert elsewhere(lambda: (lock.token, lock.is_held)) == (hold.token, False)
    with lock, raises(AmbiguousHold):
        elsewhere(lambda: lock.token)


@case
def pool_that_locks_too():
    """a thread of a pool does not give the token of its own former hold to the work of another"""
    lock, slots = client.lock(path(), lock_delay=0), client.semaphore(path(), 2)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        assert pool.submit(lock(lambda: lock.token)).result() == pool.submit(
            lambda: lock.token).result()
        with raises(LockLost), lock:
            revoke(lock.path)
            pool.submit(lock(int)).result()
            late = pool.submit(lambda: lock.token).exception()
        assert isinstance(late, AmbiguousHold)
        with slots:
            pool.submit(slots(int)).result()
            with raises(AmbiguousHold):
                pool.submit(lambda: slots.slot).result()


@case
def loss_in_a_pool():
    """a lock that a pool has acquired, lost and acquired again is free after both releases"""
    lock = client.lock(path(), lock_delay=0)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        assert pool.submit(lock.acquire).result()
        revoke(lock.path)
        wait_for("the loss", lambda: not lock.hold._require_grant().is_live)
        assert pool.submit(lock.acquire).result()
        for holders in 1, 0:
            with raises(AmbiguousHold):
                pool.submit(lock.release).result()
            assert len(lock.contenders()) == holders


def dependency(lock):
    with lock as hold:
        yield hold


def step(pool, generator):
    """FastAPI runs each step of a dependency so: on any thread, in a copy of the context."""
    return pool.submit(contextvars.copy_context().run, next, generator, None)


@case
def requests_on_one_thread():
    """a thread of a pool may wait for a lock that it has acquired for another request"""
    where = path()
    first, second = (dependency(client.lock(where, timeout=PATIENCE_S)) for _ in range(2))
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        hold = step(pool, first).result()
        waiter = step(pool, second)
        wait_for("the waiter", lambda: waiter.done() or len(hold.contenders()) == 2)
        first.close()
        assert waiter.result().token > hold.token
        second.close()

    async def blocks_the_loop():
        client.lock(where).acquire(timeout=PATIENCE_S)

    async def test(_):
        with client.lock(where), raises(AlreadyHeld):
            await contextvars.Context().run(asyncio.ensure_future, blocks_the_loop())

    in_loop(test)


@case
def generators_that_change_threads():
    """a generator releases its own slot, also on a thread or in a task that has another one"""
    slots = client.semaphore(path(), 2)
    first, second = dependency(slots), dependency(slots)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        holds = next(first), step(pool, second).result()
        step(pool, first).result()
        assert [hold.is_held for hold in holds] == [False, True]
        second.close()

    async def test(other):
        async def holding():
            async with slots as hold:
                yield hold

        slots, generator = other.semaphore(path(), 2), holding()
        theirs = await asyncio.ensure_future(generator.__anext__())
        async with slots as own:
            await generator.aclose()
            assert own.is_held and not theirs.is_held

    in_loop(test)


@case
def releases():
    """only the thread that got a hold, or was handed it, releases it"""
    lock = client.lock(path())

    def impatient():
        assert not lock.acquire(timeout=0.01) and not lock.is_held
        lock.release()

    with lock as hold:
        for stranger in lock.release, impatient:
            with raises(NotHeld, "must pass you"):
                elsewhere(stranger)
        assert hold.is_held
        elsewhere(hold.release)
        assert not lock.is_held
        wait_until_free(lock)
    assert lock.acquire()
    for stranger in lock.release, impatient:
        with raises(NotHeld, "must pass you"):
            elsewhere(stranger)
    elsewhere(lock.hold.release)
    wait_until_free(lock)


@case
def like_threading():
    """one thread may acquire and another one release, also the changing threads of a pool"""
    lock = client.lock(path())
    for _ in range(2):
        assert lock.acquire()
        elsewhere(lock.release)
    lock = client.lock(lock.path)
    with concurrent.futures.ThreadPoolExecutor(1) as one:
        for _ in range(2):
            assert elsewhere(lock.acquire)
            one.submit(lock.release).result()
        slots = client.semaphore(path(), 2)
        assert one.submit(slots.acquire).result() and one.submit(slots.acquire).result()
        slots.release()
        assert slots.slot == 1
        slots.release()
        assert one.submit(lock.acquire).result()
        second = one.submit(client.lock(lock.path).acquire, timeout=0.01)
        assert not second.result() and lock.is_held
        lock.release()
    wait_until_free(lock)


@case
def acquired_again():
    """what `with` gave can acquire again, inside its block and after it"""
    with client.lock(path(), lock_delay=0) as lock:
        first = lock.token
        lock.release()
        assert lock.acquire() and lock.token > first
    assert not lock.is_held and not lock.contenders()
    with lock as again:
        assert elsewhere(lambda: lock.token) == again.token > first
    assert lock.acquire()
    revoke(lock.path)
    wait_for("the loss", lambda: not lock.hold._require_grant().is_live)
    assert lock.acquire(timeout=PATIENCE_S) and lock.is_held
    lock.release()


@case
def second_object():
    """a thread that would wait for itself through another object gets AlreadyHeld"""
    where = path()
    with client.lock(where, shared=True), client.lock(where, shared=True):
        with raises(AlreadyHeld, "another object"):
            client.lock(where).acquire()
        assert not elsewhere(lambda: client.lock(where).acquire(timeout=0.01))
    with client.lock(where):
        assert not client.lock(where).acquire(blocking=False)
        with raises(AlreadyHeld), client.lock(where, shared=True):
            pass
    where = path()
    with client.semaphore(where, 2), client.semaphore(where, 2), raises(AlreadyHeld):
        client.semaphore(where, 2).acquire()
    election = client.election(path())
    with raises(AlreadyHeld):
        election.run(lambda _: election.run(print))


@case
def after_break():
    """a task may lead again right after `break`, although the loop resigns for it only later"""
    async def test(other):
        where, tokens = path(), set()
        for _ in range(2):
            async for term in other.lead(where):
                tokens.add(term.token)
                with raises(AlreadyHeld):
                    await other.lock(where).acquire()
                break
        assert len(tokens) == 2

    in_loop(test)


@case
def slots_of_tasks():
    """each task, its child tasks and its executor see their own slot"""
    async def test(other):
        semaphore, loop, inside = other.semaphore(path(), 3), asyncio.get_running_loop(), []
        all_inside, all_done, done = asyncio.Event(), asyncio.Event(), []

        async def child():
            return semaphore.slot

        async def work():
            async with semaphore as hold:
                inside.append(hold.slot)
                if len(inside) == 3:
                    all_inside.set()
                await all_inside.wait()
                assert hold.fence_name == f"{semaphore.path}/slot-{hold.slot}"
                assert hold.slot == semaphore.slot == await asyncio.ensure_future(child())
                assert hold.slot == await loop.run_in_executor(None, lambda: hold.slot)
                with raises(AmbiguousHold):
                    await loop.run_in_executor(None, lambda: semaphore.slot)
                done.append(hold)
                if len(done) == 3:
                    all_done.set()
                await all_done.wait()

        await asyncio.gather(work(), work(), work())
        assert sorted(hold.slot for hold in done) == [1, 2, 3]

    in_loop(test)


@case
def tasks_that_outlive_their_block():
    """a child task never sees a later hold, and a block may end in another task"""
    async def test(other):
        lock, may_read = other.lock(path()), asyncio.Event()

        async def late():
            await may_read.wait()
            assert not lock.is_held
            return lock.token

        async with lock:
            child = asyncio.ensure_future(late())
        hold = await asyncio.ensure_future(lock.__aenter__())
        may_read.set()
        with raises(AmbiguousHold):
            await child
        assert hold.is_held
        await asyncio.ensure_future(lock.__aexit__(None, None, None))
        assert not await lock.contenders()

    in_loop(test)
