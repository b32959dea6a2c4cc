"""The package while masters are killed, the cell is silent, and sessions expire."""
import asyncio
import queue
import signal
import threading

import world
import chubby
from chubby import State, aio
from world import LONG, PATIENCE_S, Behind, ended, path, python, raises, silence, wait_for

from lib import cases, clock_shim
from lib.cases import case

cases.share(lambda: world.running(world.cells.SHORT_LEASE_MS))


@case
def killed_masters():
    """threads and tasks go on without an error while masters are killed"""
    where, tokens, stop, inside = path(), [], threading.Event(), threading.Lock()

    def note(lock):
        assert inside.acquire(blocking=False), cases.violated("two are inside")
        tokens.append(lock.token)
        inside.release()

    def thread():
        while not stop.is_set():
            with client.lock(where) as lock:
                note(lock)

    async def task(other):
        while not stop.is_set():
            async with other.lock(where) as lock:
                note(lock)

    async def tasks():
        async with aio.Client() as other:
            await asyncio.gather(*(task(other) for _ in range(3)))

    with chubby.Client() as client, client.semaphore(path()) as kept:
        workers = [Behind(asyncio.run, tasks())] + [Behind(thread) for _ in range(3)]
        try:
            for _ in range(20 if LONG else 2):
                world.cell.kill(world.cell.wait_master())
                count = len(tokens)
                wait_for("more locks", lambda: len(tokens) > count + 30, PATIENCE_S)
        finally:
            stop.set()
        for worker in workers:
            worker.result()
        assert tokens == sorted(set(tokens)), cases.violated("the token did not grow")
        assert client.check_sequencer(kept.sequencer)
    world.cell.wait_whole()  # The next test pauses each replica, so each must have started again.


@case
def silent_cell():
    """in jeopardy nothing counts as held, and a lock is lost when its lock-delay is over"""
    states, lost, data = queue.Queue(), queue.Queue(), queue.Queue()
    with chubby.Client(lease=2, grace=2) as client:
        client.add_listener(states.put)
        brief = client.lock(path(), on_lost=lambda _: lost.put(client.state), lock_delay=0)
        patient = client.lock(path(), on_lost=lambda _: lost.put(client.state))
        assert brief.acquire() and patient.acquire()
        client.data_watch(brief.path)(lambda value, _stat: data.put(value))
        with silence():
            for state in (State.CONNECTED, State.SUSPENDED):
                assert states.get(timeout=PATIENCE_S) is state
            assert not patient.is_held
            for state in (State.SUSPENDED, State.LOST):
                assert lost.get(timeout=PATIENCE_S) is state
        for lock in (brief, patient):
            with raises(chubby.LockLost):
                lock.release()
        with brief:
            client.set(brief.path, b"new")
        assert [data.get(timeout=PATIENCE_S) for _ in range(2)] == [b"", b"new"]


@case
def recovered_lock():
    """a lock survives outages that outlast its lease, but not its lock-delay"""
    with chubby.Client(lease=2) as client, client.lock(path(), lock_delay=60) as hold:
        for _ in range(2):
            with silence():
                wait_for("jeopardy", lambda: client.state is State.SUSPENDED)
            wait_for("the recovery", lambda: hold.is_held)


@case
def suspended_machine():
    """a suspension counts toward the lock-delay, although Python's own clock stands still in it"""
    with clock_shim.environment(clock_shim.shim(SUSPEND_AFTER_S=5)):
        holder = python("""
import chubby, sys, threading
lost = threading.Event()
client = chubby.Client(lease=60, grace=600)
print(client.lock(sys.argv[1], on_lost=lambda _: lost.set(), lock_delay=60).acquire())
print(lost.wait(50))
""", path())
    assert holder.stdout.readline() == "True\n"
    with silence():
        assert holder.stdout.readline() == "True\n", "the loss was not reported"
    ended(holder)


@case
def sleeping_leader():
    """a task that sleeps in its term is woken by jeopardy, long before its lock is lost"""
    async def lead():
        async with aio.Client(lease=2) as client:
            terms = client.lead(path(), lock_delay=60)
            term = await terms.__anext__()
            with silence():
                assert not await asyncio.wait_for(term.wait(3600), PATIENCE_S / 2)
            assert not term.held
            await terms.aclose()

    asyncio.run(lead())


@case
def paused_leader():
    """a leader that was paused beyond its lease knows it at once, and is elected again"""
    with chubby.Client() as client:
        election = client.election(path())
        leader = python("""
import chubby, sys
for term in chubby.Client(lease=2).lead(sys.argv[1], "paused", lock_delay=0):
    print(term.token)
    if not sys.stdin.readline():
        break
    print(term.held)
""", election.path)
        try:
            first = int(leader.stdout.readline())
            leader.send_signal(signal.SIGSTOP)
            between = election.run(lambda term: term.token)
            print(file=leader.stdin, flush=True)
        finally:
            leader.send_signal(signal.SIGCONT)
        held, second = ended(leader)[0].split()
        assert held == "False" and first < between < int(second), \
            cases.violated((held, first, between, second))


@case
def no_threads():
    """without threads or memory, each holder still hears of its loss, and the client recovers"""
    def on_lost(lock):
        lost.put(lock)
        raise MemoryError

    lost = queue.Queue()
    with chubby.Client(lease=2, grace=600) as client, world.logged():
        locks = {client.lock(path(), on_lost=on_lost, lock_delay=0) for _ in range(3)}
        assert all(lock.acquire() for lock in locks)
        threading.stack_size(1 << 60)  # No thread can start with a stack of this size.
        try:
            with silence():
                assert {lost.get(timeout=PATIENCE_S) for _ in locks} == locks
                assert not any(lock.is_held for lock in locks)
        finally:
            threading.stack_size(0)
        assert client.election(path()).run(lambda term: term.held)
