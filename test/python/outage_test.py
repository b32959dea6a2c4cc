"""An outage blocks the application only for a limited time, and leaves no lock behind."""
import asyncio
import contextlib
import threading
import time
from typing import Any, Iterator

import world
import chubby
from chubby import aio
from world import PATIENCE_S, Behind, ended, path, python, raises, silence, wait_for

from lib import cases
from lib.cases import case

cases.share(lambda: world.running(replicas=1))


@contextlib.contextmanager
def within(seconds: float) -> Iterator[None]:
    began = time.monotonic()
    yield
    cases.assert_timely(time.monotonic() - began < seconds, f"it took more than {seconds} s")


@case
def leaving() -> None:
    """each kind of block ends in time, and its lock is released when the cell returns"""
    def holders(client: Any) -> "list[Any]":
        return [client.lock(paths[0]), client.lock(paths[1], ephemeral=True),
                client.semaphore(paths[2], 1)]

    def body(_: object = None) -> None:
        inside.append(True)
        wait_for("the outage", lambda: is_silent)

    def block(holder: Any) -> None:
        with holder:
            body()

    async def async_block() -> None:
        async with looping.lock(paths[4]):
            body()

    paths, inside, is_silent = [path() for _ in range(5)], [], False
    looping = aio.Client(lease=60)
    with chubby.Client(lease=60) as client, chubby.Client(lease=60) as other:
        own = holders(client)
        threads = [*(Behind(block, holder) for holder in own),
                   Behind(client.election(paths[3]).run, body), Behind(asyncio.run, async_block())]
        wait_for("all holders", lambda: len(inside) == len(threads))
        with silence():
            is_silent = True
            with within(10):
                for thread in threads:
                    thread.result()
            again = Behind(lambda: own[0].acquire() and own[0].hold)
        hold = again.result()
        assert other.check_sequencer(hold.sequencer) and not other.lock(paths[0]).acquire(False)
        hold.release()
        for holder in *holders(other), other.lock(paths[3]), other.lock(paths[4]):
            assert holder.acquire(timeout=10), holder
    asyncio.run(looping.close())


@case
def lease_over() -> None:
    """a body that outlasts the lease gets LockLost if the cell does not confirm the release"""
    with chubby.Client(lease=2) as client, contextlib.ExitStack() as outage:
        with raises(chubby.LockLost), client.lock(path(), lock_delay=60) as hold:
            outage.enter_context(silence())
            wait_for("the end of the lease", lambda: not hold.is_held)


@case
def exiting() -> None:
    """a release in the background does not keep the interpreter from exiting"""
    process = python("import chubby, sys\n"
                     "with chubby.Client(lease=60).lock(sys.argv[1]):\n"
                     "    print(); sys.stdin.read()", path())
    process.stdout.readline()
    with silence(), within(PATIENCE_S / 2):
        assert "continues in the background" in ended(process)[1]


@case
def call_timeout() -> None:
    """call_timeout ends requests, but not the session, a release or a wait for a lock"""
    where, looping = path(), aio.Client(lease=60, call_timeout=1)
    with chubby.Client(lease=60, call_timeout=1) as client, chubby.Client(lease=60) as other:
        locks = [client.lock(path()), client.lock(path(), ephemeral=True)]
        jobs, busy = client.queue(path()), other.lock(path())
        assert all(lock.acquire() for lock in (*locks, busy))
        waiter = Behind(client.lock(busy.path).acquire)
        wait_for("the waiter", lambda: len(busy.contenders()) == 2)
        asyncio.run(looping.create(where))
        with silence(), within(20):
            with raises(chubby.Unavailable):
                client.get(where)
            with raises(chubby.Unavailable):
                asyncio.run(looping.get(where))
            for change in (lambda: client.set(where, b"x")), (lambda: jobs.put(b"x")):
                try:
                    change()
                except (chubby.Unavailable, chubby.OutcomeUnknown):
                    continue
                raise AssertionError("a change has succeeded without a cell")
            for lock in locks:
                lock.release()
        assert all(other.lock(lock.path).acquire(timeout=10) for lock in locks)
        busy.release()
        assert waiter.result()
    asyncio.run(looping.close())
    for wrong in 0, -1, float("inf"):
        with raises(ValueError, "call_timeout"):
            chubby.Client(call_timeout=wrong)


@case
def finished_job() -> None:
    """a job that is finished during an outage is consumed, although its requests time out"""
    with chubby.Client(lease=60, call_timeout=1) as client:
        jobs, consumers = client.queue(path()), []
        jobs.put(b"sent at once")
        jobs.put(b"finished later")
        taken = [jobs.take(), jobs.take()]
        with silence():
            for job in taken:
                consumers.append(Behind(job.consume))
                for _ in range(2):
                    with raises(chubby.Unavailable):
                        client.get(path())
        for consumer in consumers:
            consumer.result()
        assert len(jobs) == 0


@cases.nightly_case
def unlimited_waits() -> None:
    """waits outlast an outage in which their held requests reach the call timeout"""
    with chubby.Client(lease=60, call_timeout=1) as client, chubby.Client(lease=60) as other:
        jobs, slot, gate = other.queue(path()), other.semaphore(path(), 1), other.barrier(path())
        gate.create()
        assert slot.acquire()
        waits = [Behind(client.queue(jobs.path).take), Behind(client.barrier(gate.path).wait),
                 Behind(client.semaphore(slot.path, 1).acquire)]
        wait_for("the queue's waiter", lambda: other.lock(jobs.path).contenders())
        # These durations define the outage. It must span the 30th and the 60th second, when the
        # master would answer the held requests, but it must be shorter than the lease.
        time.sleep(25)
        with silence():
            time.sleep(40)
        jobs.put(b"x")
        slot.release()
        gate.remove()
        assert all(wait.result() for wait in waits)


@case
def own_waiter() -> None:
    """a session can delete the queue in which it waits, but another session cannot"""
    with chubby.Client() as client, chubby.Client() as other:
        jobs = client.queue(path())
        waiter = Behind(jobs.take)
        wait_for("the waiter", lambda: other.lock(jobs.path).contenders())
        with raises(chubby.ChubbyError, "clients wait"):
            other.delete(jobs.path)
        client.delete(jobs.path, recursive=True)
        jobs.put(b"x")
        assert waiter.result().data == b"x"


@case
def grant_before_listener() -> None:
    """a lock that is granted after an outage is kept, although a listener has not returned yet"""
    def listener(state: chubby.State) -> None:
        if state is chubby.State.SUSPENDED:
            is_suspended.set()
            may_return.wait(PATIENCE_S)

    is_suspended, may_return, name = threading.Event(), threading.Event(), path()
    with chubby.Client(lease=2) as client, client.lock(path(), lock_delay=60):
        client.add_listener(listener)
        try:
            with silence():
                assert is_suspended.wait(PATIENCE_S)
            with client.lock(name, lock_delay=0) as hold:
                # A false loss would be reported by another thread, just after the grant.
                time.sleep(0.3)
                assert hold.is_held
        finally:
            may_return.set()
