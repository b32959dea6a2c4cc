"""The package in asyncio."""
import asyncio
import fcntl
import functools
import gc
import glob
import inspect
import os
import threading
import time
from unittest import mock

import world
import chubby
from chubby import _handle, _holder, _looping, aio
from world import PATIENCE_S, path, raises, revoke, silence, wait_for

from lib import cases
from lib.cases import case

cases.share(world.running)


def in_loop(test):
    async def main():
        async with aio.Client() as client:
            await asyncio.wait_for(test(client), PATIENCE_S)

    return functools.wraps(test)(lambda: asyncio.run(main()))


async def until(ask, wanted):
    end = time.monotonic() + PATIENCE_S
    while await ask() != wanted:
        assert time.monotonic() < end, f"never {wanted}"
        await asyncio.sleep(0.01)


@case
def same_names():
    """both interfaces have the same methods, with the same parameters"""
    for name in aio.__all__:
        ours, theirs = ({key: list(inspect.signature(value).parameters) if callable(value) else None
                         for key, value in inspect.getmembers(getattr(module, name))
                         if not key.startswith("_")} for module in (aio, chubby))
        if name == "Counter":
            del ours["get"], theirs["value"]
        if name == "Client":  # A loop does not go on in a forked child.
            theirs["data_watch"].remove("after_fork")
            theirs["children_watch"].remove("after_fork")
            theirs["members_watch"].remove("after_fork")
        assert ours == theirs, name


@case
@in_loop
async def many_tasks(client):
    """100 tasks wait without threads; those that are not cancelled are served in order"""
    where, served = path(), []

    async def work(name):
        async with client.lock(where, identifier=name):
            served.append(name)

    async with client.lock(where) as first:
        tasks = {str(i): asyncio.ensure_future(work(str(i))) for i in range(100)}

        async def waiting():
            return len(await first.contenders()) - 1

        await until(waiting, 100)
        assert all(t.name != "chubby-call" for t in threading.enumerate())
        assert not await asyncio.ensure_future(client.lock(where).acquire(timeout=0.01))
        await until(waiting, 100)  # The wait that has ended leaves the queue in the background.
        # It has no name, and a slow master may let it enter the queue only now.
        order = [name for name in await first.contenders() if name]
        for name in order[::2]:
            tasks[name].cancel()
    await asyncio.gather(*tasks.values(), return_exceptions=True)
    assert served == order[1::2]
    await until(first.contenders, [])


@case
@in_loop
async def cancelled_anywhere(client):
    """a task that is cancelled at any step leaves no lock, slot or job taken"""
    jobs = client.queue(path())
    await jobs.put(b"job")

    async def hold(held):
        async with await jobs.take() if held is jobs else held:
            await asyncio.Event().wait()

    for held in (client.lock(path()), client.semaphore(path()), jobs):
        for step in range(25):
            task = asyncio.ensure_future(hold(held))
            await asyncio.sleep(step * 0.001)
            task.cancel()
            with raises(asyncio.CancelledError):
                await task
        if held is jobs:
            assert await jobs.get(None) == b"job"
        else:
            assert await held.acquire()


@case
@in_loop
async def revoked(client):
    """a lost lock cancels the body, raises LockLost, and calls on_lost in the loop"""
    lost = asyncio.Queue()
    lock = client.lock(path(), on_lost=lost.put, lock_delay=0)
    with raises(chubby.LockLost, "a test"):
        async with lock:
            revoke(lock.path)
            await asyncio.Event().wait()
    assert await lost.get() is lock
    async with lock:
        assert lock.is_held

    async def lead(term):
        revoke(term.path)
        await asyncio.Event().wait()

    with raises(chubby.LockLost):
        await client.election(path()).run(lead)


@case
@in_loop
async def loss_after_a_cancellation(client):
    """a loss raises LockLost in a task that was cancelled before, but never hides a cancellation"""
    async def lose(is_cancelled_too):
        asyncio.current_task().cancel()
        with raises(asyncio.CancelledError):
            await asyncio.Event().wait()
        async with client.lock(path()) as hold:
            revoke(hold.path)
            wait_for("the loss", lambda: asyncio.get_running_loop()._ready)
            if is_cancelled_too:
                asyncio.get_running_loop().call_soon(asyncio.current_task().cancel)
            await asyncio.Event().wait()

    with raises(chubby.LockLost):
        await asyncio.ensure_future(lose(False))
    with raises(asyncio.CancelledError):
        await asyncio.ensure_future(lose(True))


@case
@in_loop
async def decorators_and_timeouts(client):
    """a lock decorates a coroutine function, and `async with` raises LockTimeout in time"""
    lock = client.lock(path(), timeout=0.05)

    @lock
    async def locked(number):
        return number, lock.is_held

    assert await locked(1) == (1, True) and not lock.is_held
    async with client.lock(lock.path):
        with raises(chubby.LockTimeout):
            await asyncio.ensure_future(locked(1))
        with raises(chubby.AlreadyHeld, "another object"):
            await locked(1)
    with raises(TypeError, "async def"):
        lock(print)


@case
@in_loop
async def handles(client):
    """used lock objects leave no handle without the collector, and kept ones a limited number"""
    where = path()
    gc.collect()
    _handle.close_collected()
    before, kept = _handle.open_count(), [client.lock(where) for _ in range(30)]
    gc.disable()
    try:
        for _ in range(30):
            async with client.lock(where, on_lost=print):
                pass
        assert _handle.open_count() <= before + 1
    finally:
        gc.enable()
    with mock.patch.object(_holder, "MANY_HANDLES", before + 10):
        for lock in kept:
            async with lock:
                pass
    assert _handle.open_count() == before + 10


@case
@in_loop
async def terms(client):
    """lead() elects again after a loss, and resigns when the loop is left"""
    election, tokens = client.election(path()), []
    async for term in client.lead(election.path, "me", lock_delay=0):
        tokens.append(term.token)
        assert term.held and await election.leader() == "me"
        if len(tokens) == 2:
            break
        revoke(term.path)
        assert not await term.wait(PATIENCE_S)
    assert tokens[0] < tokens[1]
    await until(election.leader, None)


@case
@in_loop
async def recipes(client):
    """tasks share a semaphore, a counter, a queue and barriers"""
    semaphore, counter = client.semaphore(path(), 2), client.counter(path())
    jobs, meeting = client.queue(path()), client.double_barrier(path(), 6)
    gate = client.barrier(path())
    inside = set()

    async def work():
        assert await gate.wait() and await meeting.enter()
        async with semaphore:
            assert semaphore.slot not in inside, cases.violated("two have one slot")
            inside.add(semaphore.slot)
            await jobs.put(b"%d" % await counter.add())
            inside.remove(semaphore.slot)
        assert await meeting.leave()
        async with await jobs.take() as job:
            return int(job.data)

    await gate.create()
    workers = asyncio.gather(*(work() for _ in range(6)))
    assert not await gate.wait(0.05) and await counter.get() == 0 and await gate.remove()
    assert sorted(await workers) == [1, 2, 3, 4, 5, 6] and await jobs.size() == 0


@case
@in_loop
async def watches(client):
    """watches and listeners run in the loop, and close() ends them"""
    top, data, names, states = path(), asyncio.Queue(), asyncio.Queue(), asyncio.Queue()
    client.add_listener(states.put)
    await client.ensure_path(top)
    client.data_watch(f"{top}/file")(lambda value, _stat: data.put(value))
    client.children_watch(top)(names.put_nowait)
    assert await data.get() is None and await names.get() == []
    await client.create(f"{top}/file", b"one")
    assert await data.get() == b"one" and await names.get() == ["file"]
    await client.close()
    assert [await states.get(), await states.get()] == [chubby.State.CONNECTED, chubby.State.LOST]
    if aio._tasks:
        await asyncio.wait(set(aio._tasks), timeout=PATIENCE_S)
    assert not aio._tasks
    assert client.state is chubby.State.LOST


@case
@in_loop
async def plain_with(client):
    """a plain `with` says what to write instead"""
    jobs = client.queue(path())
    await jobs.put(b"job")
    for thing in client, client.lock(path()), client.semaphore(path()), await jobs.take():
        with raises(TypeError, "write `async with`"), thing:
            pass


@case
@in_loop
async def full_pipe(client):
    """calls that end while the pipe of the loop is full are not forgotten"""
    await client.exists("/ls/local")
    bell = _looping.bell_of(asyncio.get_running_loop())
    fcntl.fcntl(bell.read_end, 1031, 4096)  # F_SETPIPE_SZ: the pipe holds 512 addresses.
    tasks = [asyncio.ensure_future(client.exists("/ls/local")) for _ in range(600)]
    with silence():
        await asyncio.sleep(0)
    assert len(bell.calls) == 600
    wait_for("all answers", lambda: all(call.is_done() for call in bell.calls.values()))
    assert all(await asyncio.gather(*tasks))


@case
def many_loops():
    """a loop that is closed leaves no descriptor, although its client stays"""
    client, where = aio.Client(), path()

    async def work():
        async with client.lock(where):
            with raises(asyncio.TimeoutError):
                await asyncio.wait_for(asyncio.ensure_future(client.lock(where).acquire()), 0.01)

    def pipes():
        gc.collect()
        return sum(os.path.exists(name) and os.readlink(name).startswith("pipe:")
                   for name in glob.glob("/proc/self/fd/*"))

    before = pipes()
    for _ in range(5):
        asyncio.run(work())
    assert pipes() <= before
    asyncio.run(client.close())


@case
def closed_loop():
    """a lock that is granted after its loop was closed goes back"""
    with chubby.Client() as client:
        loop, other = asyncio.new_event_loop(), aio.Client()
        loop.set_exception_handler(lambda *_: None)
        with client.lock(path()) as lock:
            late = other.lock(lock.path, identifier="late")
            task = loop.create_task(late.acquire())
            loop.run_until_complete(until(late.contenders, ["", "late"]))
            loop.close()
        wait_for("the lock to be free", lambda: not lock.contenders())
        assert not task.done()
        asyncio.run(other.close())
