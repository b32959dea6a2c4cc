"""Ephemeral locks, with threads and asyncio: they act like other locks, and leave no nodes."""
import asyncio
import gc
import signal
import sys

import world
import chubby
import chubby.aio
from world import PATIENCE_S, Behind, ended, path, python, raises, revoke, together, wait_for

from lib import cases
from lib.cases import case

client = chubby.Client()

cases.share(lambda: world.running(replicas=1))


def wait_gone(name):
    wait_for("the node to disappear", lambda: not client.exists(name))


@case
def costs():
    """contended locks with a timeout exclude each other, at two requests and two entries each"""
    lock, tokens = client.lock(path() + "/a/b", ephemeral=True, timeout=PATIENCE_S), []

    def work(_):
        for _ in range(50):
            with lock as hold:
                tokens.append(hold.token)

    work(0)
    before = world.cell.metrics(1)["requests_total"]
    together(4, work)
    assert tokens == sorted(set(tokens)), cases.violated("the token did not grow")
    assert tokens[-1] - tokens[0] < 2.1 * len(tokens)
    wait_for("the metrics", lambda: world.cell.metrics(1)["requests_total"] - before >= 400)
    # Metrics may lag behind, so the first 50 locks may count too.
    assert world.cell.metrics(1)["requests_total"] - before < 2.2 * len(tokens)
    assert not client.exists(lock.path)


@case
def memory():
    """no object and no node remains of 500 names"""
    top = path()

    def blocks_after(numbers):
        for number in numbers:
            with client.lock(f"{top}/{number}", ephemeral=True, on_lost=print):
                pass
        gc.collect()
        return sys.getallocatedblocks()

    before = blocks_after(range(100))
    assert blocks_after(range(100, 600)) - before < 250
    assert client.get_children(top) == []


@case
def options():
    """modes, labels, timeouts and deadlock refusal work, and a persistent node stays"""
    name, second = path(), path()
    with chubby.Client() as other:
        with client.lock(name, ephemeral=True, shared=True, identifier="one", timeout=0.001) as one:
            with other.lock(name, ephemeral=True, shared=True, identifier="two"):
                assert one.contenders() == ["one", "two"]
            with raises(chubby.AlreadyHeld):
                client.lock(name, ephemeral=True).acquire()
            rival = other.lock(name, ephemeral=True, refuse_deadlock=True)
            assert not rival.acquire(blocking=False) and not rival.acquire(timeout=0.05)
            with other.lock(second) as held:
                waiter = Behind(client.lock(second, ephemeral=True)(lambda: None))
                wait_for("the waiter", lambda: len(held.contenders()) == 2)
                with raises(chubby.Deadlock):
                    rival.acquire()
            waiter.result()
        wait_gone(name)
    assert client.exists(second)


@case
def lost():
    """a revoked lock raises LockLost and leaves no node, and a waiter outlasts a deletion"""
    lock = client.lock(path(), ephemeral=True, lock_delay=0)
    with raises(chubby.LockLost), lock:
        revoke(lock.path)
    wait_gone(lock.path)
    with raises(chubby.LockLost), lock as hold:
        token, waiter = hold.token, Behind(lock(lambda: lock.token))
        wait_for("the waiter", lambda: len(lock.contenders()) == 2)
        client.delete(lock.path)
    assert waiter.result() > token
    wait_gone(lock.path)


@case
def paused():
    """a release right after a pause beyond the lease raises LockLost"""
    name = path()
    program = python("import chubby, os, signal, sys\n"
                     "client = chubby.Client(lease=2)\n"
                     "with client.lock(sys.argv[1], ephemeral=True, lock_delay=1):\n"
                     "    print(); os.kill(os.getpid(), signal.SIGSTOP)", name)
    program.stdout.readline()
    try:
        wait_gone(name)
    finally:
        program.send_signal(signal.SIGCONT)
    assert "LockLost" in ended(program, 1)[1]


@case
def cancelled_tasks():
    """tasks that are cancelled at any step give their locks back"""
    name = path()

    async def main():
        async with chubby.aio.Client() as other:
            async def work():
                async with other.lock(name, ephemeral=True, timeout=PATIENCE_S):
                    await asyncio.sleep(0)

            for turns in range(0, 400, 8):
                tasks = [asyncio.ensure_future(work()) for _ in range(3)]
                for _ in range(turns):
                    await asyncio.sleep(0)
                for task in tasks[:2]:
                    task.cancel()
                await asyncio.wait(tasks)
                assert all(task.cancelled() or task.result() is None for task in tasks)
            wait_gone(name)

    asyncio.run(main())


@case
def storage_full():
    """locks and recipes raise StorageFull at a quota instead of retrying, and the session lives"""
    top = path()
    client.create(top + "/file", makepath=True)
    world.cell.chubby("quota", top, "--nodes", "1")
    new = top + "/new"
    for grow in (lambda: client.create(new), client.lock(new).acquire,
                 client.lock(new + "/key", ephemeral=True).acquire, client.semaphore(new).acquire,
                 client.counter(new).add, client.double_barrier(new, 1).enter,
                 lambda: client.queue(new).put(b""), lambda: next(client.lead(new))):
        with raises(chubby.StorageFull, "chubby quota"):
            Behind(grow).result()
    refused = world.cell.chubby("lock", new, "--", "true", check=False)
    assert refused.returncode == 1 and "exceed its quota" in refused.stderr, refused
    with client.lock(top + "/file", ephemeral=True):
        pass
