"""Rare schedules, each of which once broke a promise of the package."""
import asyncio
import contextlib
import functools
import itertools
import queue
import sys
import threading
from unittest import mock

import world
import chubby
from chubby import State, _attempt, _looping, aio
from world import PACKAGE, PATIENCE_S, path, raises, revoke, silence, wait_for

from lib import cases
from lib.cases import case

cases.share(lambda: world.running(world.cells.SHORT_LEASE_MS))


@case
def write_in_replaced_session():
    """a write that may have taken effect never raises SessionExpired, which invites a repeat"""
    async def main(observer):
        async with aio.Client(lease=2, grace=1) as client:
            assert await client.lock(path()).acquire()  # Only a session with a handle expires.
            where = path()
            write = asyncio.ensure_future(client.create(where))
            await asyncio.sleep(0)
            wait_for("the file", lambda: observer.exists(where))
            with silence():
                wait_for("the expiry", lambda: client.state is State.LOST)
            assert await client.exists(where)
            with contextlib.suppress(chubby.OutcomeUnknown):
                await write

    with chubby.Client() as observer:
        asyncio.run(main(observer))


@case
def acquired_through_a_helper_task():
    """a task that acquired through wait_for() never sees or releases the grant of another task"""
    async def main():
        async with aio.Client() as client:
            lost = asyncio.Queue()
            lock = client.lock(path(), on_lost=lost.put, lock_delay=0)
            inside, done = asyncio.Event(), asyncio.Event()

            async def second():
                async with lock:
                    inside.set()
                    await done.wait()
                    assert lock.is_held

            assert await asyncio.ensure_future(lock.acquire())  # shield() does this too.
            token = lock.token
            revoke(lock.path)
            await lost.get()
            other = asyncio.ensure_future(second())
            await inside.wait()
            assert not lock.is_held and lock.token == token
            with raises(chubby.LockLost):
                await asyncio.shield(lock.release())
            done.set()
            await other

            slots = client.semaphore(path(), 2)
            assert await asyncio.gather(slots.acquire(), slots.acquire()) == [True, True]
            await asyncio.gather(slots.release(), slots.release())
            assert not await slots.lease_holders()

    asyncio.run(asyncio.wait_for(main(), PATIENCE_S))


@case
def granted_before_jeopardy():
    """a grant that its task sees only in jeopardy is lost when its lock-delay is over"""
    async def main(observer):
        async with aio.Client(lease=2, grace=PATIENCE_S) as client:
            lost = asyncio.Queue()
            lock = client.lock(path(), identifier="late", on_lost=lost.put, lock_delay=0)
            async with lock:  # Now the next acquire is a single call.
                pass
            late = asyncio.ensure_future(lock.acquire())
            await asyncio.sleep(0)
            wait_for("the grant", lambda: observer.lock(lock.path).contenders() == ["late"])
            calls = _looping.bell_of(asyncio.get_running_loop()).calls
            wait_for("the answer", lambda: all(call.is_done() for call in calls.values()))
            with silence():
                wait_for("jeopardy", lambda: client.state is State.SUSPENDED)
                assert await late
                await asyncio.wait_for(lost.get(), 5)

    with chubby.Client() as observer:
        asyncio.run(main(observer))


@case
def exit_in_on_lost():
    """sys.exit() in one on_lost does not keep the holders of other locks from being told"""
    told = queue.Queue()

    def leave(lock):
        told.put(lock)
        sys.exit(1)

    with chubby.Client(lease=2) as client:
        for _ in range(2):
            assert client.lock(path(), on_lost=leave, lock_delay=0).acquire()
        with silence():
            assert told.get(timeout=PATIENCE_S) is not told.get(timeout=PATIENCE_S)


def has_work(loop):
    return loop._ready or loop._selector.select(0)


@case
def cancelled_get():
    """a get() that is cancelled at any step loses no job"""
    async def main():
        async with aio.Client() as client:
            jobs, loop = client.queue(path()), asyncio.get_running_loop()
            for step in itertools.count():
                await jobs.put(b"job")
                getter = asyncio.ensure_future(jobs.get(None))
                await asyncio.sleep(0)
                for _ in range(step):
                    # The loop stands still until it has work, so each turn is a step of get().
                    wait_for("the next step", lambda: has_work(loop) or getter.done())
                    await asyncio.sleep(0)
                if not getter.cancel():
                    break
                with raises(asyncio.CancelledError):
                    await getter
                assert await jobs.get(5) == b"job", f"step {step}"
            assert await getter == b"job" and await jobs.size() == 0

    asyncio.run(main())


def is_interrupted(step, function):
    """Raises KeyboardInterrupt where Python would: at the start of a function, the step-th one."""
    steps = itertools.count()

    def trace(frame, _event, _argument):
        code = frame.f_code  # An exception in a finalizer would only be printed.
        if code.co_filename.startswith(PACKAGE) and not code.co_filename.endswith("_handle.py"):
            if next(steps) == step:
                raise KeyboardInterrupt

    sys.settrace(trace)
    try:
        function()
    except KeyboardInterrupt:
        return True
    finally:
        sys.settrace(None)
    return False


@case
def interrupted_anywhere():
    """Ctrl-C at any step of acquire() or release() leaves no lock that nobody knows of"""
    with chubby.Client() as client:
        lock = client.lock(path())
        for step in itertools.count():
            with lock:
                pass
            if not is_interrupted(step, lock.acquire):
                break
            wait_for(f"a free lock after step {step} of acquire", lambda: not lock.contenders(), 5)
        for step in itertools.count():
            if not is_interrupted(step, lock.release):
                break
            if lock.is_held:
                lock.release()
            assert lock.acquire(timeout=PATIENCE_S), f"step {step} of release"


@case
def interrupted_ephemeral_and_claim():
    """Ctrl-C at any step leaves no ephemeral lock or claim held"""
    with chubby.Client() as client:
        for acquire in (lambda where: client.lock(where, ephemeral=True).acquire(),
                        lambda where: client.claim(where, 600)):
            for step in itertools.count():
                where = path()
                if not is_interrupted(step, functools.partial(acquire, where)):
                    break
                assert client.lock(where).acquire(timeout=PATIENCE_S), f"step {step}"


@case
def interrupted_exit():
    """Ctrl-C at any step within __exit__() frees the lock, and at its entry release() still does"""
    with chubby.Client() as client:
        lock = client.lock(path())
        for step in itertools.count():
            assert lock.acquire(timeout=PATIENCE_S), f"step {step - 1}"
            if not is_interrupted(step, functools.partial(lock.__exit__, None, None, None)):
                break
            if step == 0:
                lock.release()
            assert not lock.is_held, f"step {step}"


@case
def interrupted_get():
    """Ctrl-C at any step of get() loses no job, and doubles none"""
    with chubby.Client() as client:
        jobs = client.queue(path())
        for step in itertools.count():
            jobs.put(b"job")
            if not is_interrupted(step, lambda: jobs.get(None)):
                break
            assert jobs.get(5) == b"job" and jobs.size() == 0, f"step {step}"


@cases.nightly_case
def interrupted_take():
    """Ctrl-C at any step of take() leaves no job locked"""
    with chubby.Client() as client:
        jobs = client.queue(path())
        for step in itertools.count():
            jobs.put(b"job")
            if not is_interrupted(step, jobs.take):
                break
            assert jobs.get(PATIENCE_S) == b"job", f"step {step}"


@case
def closed_during_get():
    """close() at any step of get() loses no job"""
    with chubby.Client() as observer:
        jobs = observer.queue(path())
        for step in itertools.count():
            jobs.put(b"job")
            client, calls, closers = chubby.Client(), itertools.count(), []

            def close_at_step(call, *arguments, start=_attempt.Call.start):
                start(call, *arguments)
                if call._session is client._session and next(calls) == step:
                    closers.append(world.Behind(client.close))
                    wait_for("the closing", lambda: call._session._is_closing)

            with mock.patch.object(_attempt.Call, "start", close_at_step), client:
                try:
                    found = client.queue(jobs.path).get(None)
                except chubby.Cancelled:
                    found = jobs.get(PATIENCE_S if jobs.size() else 0)
            assert found == b"job" and jobs.size() == 0, f"step {step}"
            if not closers:
                break
            closers[0].result()
        assert step >= 2


@case
def cancelled_after_close():
    """a job returns to the queue if its task is cancelled only after the client was closed"""
    async def main():
        client = aio.Client()
        getter = asyncio.ensure_future(client.queue(jobs.path).get(None))
        await asyncio.sleep(0)
        jobs.put(b"job")
        wait_for("the removal", lambda: not jobs.size())
        client._close()
        getter.cancel()
        await asyncio.wait([getter])

    with chubby.Client() as observer:
        jobs = observer.queue(path())
        asyncio.run(main())
        assert jobs.get(PATIENCE_S) == b"job"


@case
def next_session_before_the_listeners():
    """listeners get LOST even if the next session is open before they are called"""
    states, may_return = queue.Queue(), threading.Event()
    with chubby.Client(lease=2, grace=1) as client:
        client.add_listener(states.put)
        lock = client.lock(path(), on_lost=lambda _: may_return.wait(PATIENCE_S), lock_delay=60)
        assert lock.acquire()
        with silence():
            wait_for("the expiry", lambda: client.state is State.LOST)
        assert client.exists(lock.path)
        told = [states.get(timeout=PATIENCE_S) for _ in range(3)]
        may_return.set()
        assert told[:2] == [State.CONNECTED, State.SUSPENDED] and told[2] is State.LOST, told
        assert states.get(timeout=PATIENCE_S) is State.CONNECTED


@case
def get_at_the_end_of_a_loop():
    """asyncio.run() cancels all tasks, as after Ctrl-C, and a job that was just removed returns"""
    async def main():
        asyncio.ensure_future(client.queue(jobs.path).get(None))
        await asyncio.sleep(0)
        # The job comes while the loop stands still, so the task cannot have received it.
        jobs.put(b"job")
        wait_for("the removal", lambda: not jobs.size())

    with chubby.Client() as observer:
        client, jobs = aio.Client(), observer.queue(path())
        asyncio.run(main())
        asyncio.run(client.close())
        assert jobs.get(5) == b"job" and jobs.size() == 0
