"""What shards have only in Python. test/cell/shards runs workers of all languages together."""
import asyncio
import contextvars
import importlib.util
import pickle
import queue
import signal
import threading

import world
import chubby
from chubby import Cancelled, InvalidArgument, aio
from world import PATIENCE_S, Behind, path, raises, revoke

from lib import cases
from lib import cell as cells
from lib.cases import case

cases.share(world.running)
client = chubby.Client()


def states(group):
    return set(world.cell.chubby("ls", f"{group.path}/members").stdout.split()), [
        client.exists(f"{group.path}/shard-{k}").is_locked for k in range(group.count)]


@case
def vectors():
    """keys have the shards of the common test vectors; wrong keys and numbers are refused"""
    with open(f"{world.ROOT}/test/unit/library/shard_vectors.txt", encoding="utf-8") as f:
        rows = [line.split() for line in f if line.startswith("key ")]
    assert len(rows) > 10
    for _, count, key, shard in rows:
        assert chubby.shard_of(bytes.fromhex(key.strip("-")), int(count)) == int(shard), key
    assert client.shards(path(), 1024).shard_of("größe-日本") == 456
    with raises(TypeError, "not int"):
        chubby.shard_of(4711, 64)
    for count in 0, 1025, 2**32 + 1:
        with raises(ValueError, "1 to 1024"):
            client.shards(path(), count)


@case
def one_hold():
    """a shard keeps its token after a failure of its function, which is logged and called again"""
    group, shards = client.shards(path() + "/deep/group", 1, address="h:1"), queue.Queue()

    def work(shard):
        shards.put(shard)
        if not fails.acquire(blocking=False):
            shard.wait()
        else:
            raise OSError("the disk is full")

    fails = threading.Lock()
    assert group.holder("key") is None
    with world.logged() as lines:
        running = Behind(group.run, work)
        first, second = shards.get(timeout=PATIENCE_S), shards.get(timeout=PATIENCE_S)
        assert "the disk is full" in lines.get_nowait()
    assert first.token < second.token and first.fence_name == second.fence_name
    assert (first.held, first.is_held, first.wait(), second.held) == (False, False, False, True)
    assert client.check_sequencer(second.sequencer) and group.holder("key") == "h:1"
    with raises(InvalidArgument, "not 2"):
        client.shards(group.path, 2).holder("key")
    with raises(TypeError, "token"):
        pickle.dumps(second)
    group.leave()
    running.result()
    assert states(group) == (set(), [False]) and group.holder("key") is None
    group.run(work)
    assert shards.empty()


@case
def closed():
    """close() of the client asks for a handover, and run() ends after the functions"""
    other, began, saved = chubby.Client(), threading.Semaphore(0), []

    def work(shard):
        began.release()
        shard.wait()
        saved.append(shard.is_held and client.check_sequencer(shard.sequencer))

    group = other.shards(path(), 2)
    running = Behind(group.run, work)
    assert began.acquire(timeout=PATIENCE_S) and began.acquire(timeout=PATIENCE_S)
    other.close()
    with raises(Cancelled):
        running.result()
    assert saved == [True, True] and states(group) == (set(), [False, False])


@case
def tasks():
    """a loss cancels a shard's task; a cancelled run() lets the tasks save their work"""
    where = contextvars.ContextVar("where")

    async def main():
        events = asyncio.Queue()

        async def work(shard):
            events.put_nowait(where.get())
            try:
                await (shard.wait() if lost else asyncio.sleep(3600))
            except asyncio.CancelledError:
                lost.append(shard.is_held)
                raise
            events.put_nowait(await other.check_sequencer(shard.sequencer))

        async with aio.Client() as other:
            where.set("here")
            running = asyncio.ensure_future(other.shards(group.path, 1, lock_delay=0).run(work))
            assert await events.get() == "here"
            await asyncio.to_thread(revoke, f"{group.path}/shard-0")
            assert await events.get() == "here" and lost == [False]
            running.cancel()
            with raises(asyncio.CancelledError):
                await running
            assert events.get_nowait() is True

    group, lost = client.shards(path(), 1), []
    with world.logged():
        asyncio.run(asyncio.wait_for(main(), PATIENCE_S))
    assert states(group) == (set(), [False])


@case
def closed_loop():
    """a worker whose event loop is closed under it leaves, since its tasks can never go on"""
    async def main():
        async def work(shard):
            began.put_nowait(shard)
            await asyncio.sleep(3600)

        began = asyncio.Queue()
        running = asyncio.ensure_future(aio.Client().shards(group.path, 2).run(work))
        shards.extend([await began.get(), await began.get()])
        return running

    group, shards = client.shards(path(), 2), []
    loop = asyncio.new_event_loop()
    loop.set_exception_handler(lambda *_: None)  # It would report the pending tasks.
    loop.run_until_complete(asyncio.wait_for(main(), PATIENCE_S))
    loop.close()
    cells.wait_for("the worker to leave", lambda: states(group) == (set(), [False, False]))
    assert not any(shard.is_held for shard in shards)


WORKER = """
import os, signal, sys
signal.signal(signal.SIGINT, signal.default_int_handler)
if sys.argv[2] == "gevent":
    import gevent.monkey; gevent.monkey.patch_all()
import threading, chubby
def work(shard):
    if sys.argv[2] == "fork":
        if os.fork() == 0:
            group.leave()
            os._exit(7 + shard.is_held)
        assert os.wait()[1] >> 8 == 7 and shard.held
    if sys.argv[2] == "gevent":
        assert threading.get_native_id() == os.getpid()
        gevent.spawn(signal.raise_signal, signal.SIGINT)  # It must not hit this greenlet.
    print("works")
    shard.wait()
    print("saved" if shard.is_held else "lost")
group = chubby.Client().shards(sys.argv[1], 1)
if sys.argv[2] == "daemon":
    threading.Thread(target=group.run, args=(work,), daemon=True).start()
    sys.stdin.read()
elif sys.argv[2] == "process":
    def main():
        threading.Thread(target=group.run, args=(work,), daemon=True).start()
        os.read(stdin, 1)
    import multiprocessing
    stdin = os.dup(0)
    multiprocessing.get_context("fork").Process(target=main).start()
else:
    try:
        group.run(work)
    except KeyboardInterrupt:
        print("interrupted")
"""


@case
def ends():
    """Ctrl-C and an exit hand the shards over; under gevent, and after a fork, too"""
    if not importlib.util.find_spec("gevent"):
        raise cases.Missing("gevent is not installed")
    for kind in "plain", "gevent", "fork", "daemon", "process":
        group = client.shards(path(), 1)
        worker = world.python(WORKER, group.path, kind)
        assert worker.stdout.readline() == "works\n", world.ended(worker)
        if kind in ("plain", "fork"):
            worker.send_signal(signal.SIGINT)
        worker.stdin.close()
        assert worker.wait(PATIENCE_S) == 0, (kind, worker.stderr.read())
        out = worker.stdout.read()
        assert out == "saved\n" + "interrupted\n" * (kind not in ("daemon", "process")), (kind, out)
        assert states(group) == (set(), [False]), kind
