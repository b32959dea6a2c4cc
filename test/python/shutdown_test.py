"""close() signals the work of leaders and shards, waits for it, and only then releases."""
import asyncio
import contextlib
import queue
import signal
import threading

import world
import chubby
from chubby import aio
from world import PATIENCE_S, Behind, ended, logged, path, python, raises, wait_for

from lib import cases
from lib.cases import case

cases.share(lambda: world.running(replicas=1))


def is_valid(hold):
    return world.cell.chubby("check", hold.sequencer, check=False).returncode == 0


def forms(client, work):
    """Returns each way to run work under a lock, with the exception that close() causes."""
    return [(lambda: [work(term) for term in client.lead(path())], chubby.Cancelled),
            (lambda: client.election(path()).run(work), chubby.LockLost),
            (lambda: client.shards(path(), 1).run(work), chubby.Cancelled)]


@case
def threads():
    """the work saves a checkpoint under its lock, which is free when close() returns"""
    client, began, saved = chubby.Client(), queue.Queue(), []

    def work(hold):
        began.put(hold)
        hold.wait(PATIENCE_S)
        assert is_valid(hold), "the lock was released under the work"
        hold.write(client.create(path()), b"checkpoint")
        saved.append(hold.token)

    for form, error in forms(client, work):
        running = Behind(form)
        hold = began.get(timeout=PATIENCE_S)
        client.close()
        assert hold.token in saved and not is_valid(hold)
        with raises(error):
            running.result()


@case
def tasks():
    """the same holds in asyncio"""
    async def main():
        client, began, saved = aio.Client(), asyncio.Queue(), []

        async def work(hold):
            try:
                began.put_nowait(hold)
                await asyncio.sleep(PATIENCE_S) if is_cancelled else await hold.wait(PATIENCE_S)
            finally:
                assert is_valid(hold), "the lock was released under the work"
                await hold.write(await client.create(path()), b"checkpoint")
                saved.append(hold.token)

        async def lead(work):
            async for term in client.lead(path()):
                await work(term)

        for form, is_cancelled in ((lead, False), (client.election(path()).run, True),
                                   (client.shards(path(), 1).run, False)):
            task = asyncio.ensure_future(form(work))
            hold = await began.get()
            await client.close()
            assert hold.token in saved and not is_valid(hold)
            with raises(chubby.LockLost if is_cancelled else chubby.Cancelled):
                await task

    asyncio.run(main())


@case
def stuck_work():
    """after its timeout, close() warns and does not release"""
    client, began, go_on = chubby.Client(lease=60), queue.Queue(), threading.Semaphore(0)
    for form, error in forms(client, lambda hold: (began.put(hold), go_on.acquire())):
        running = Behind(form)
        hold = began.get(timeout=PATIENCE_S)
        with logged() as lines:
            client.close(timeout=0.05)
        assert "did not stop" in lines.get_nowait() and not hold.held and is_valid(hold)
        go_on.release()
        with raises(error):
            running.result()


@case
def from_inside():
    """work that closes its own client does not wait for itself"""
    client = chubby.Client()
    for form, error in forms(client, lambda _: client.close(timeout=3600)):
        with raises(error):
            Behind(form).result()


@case
def eager_tasks():
    """work that an eager task begins at once may close its client, or exit the program"""
    async def main():
        asyncio.get_running_loop().set_task_factory(asyncio.eager_task_factory)
        client = aio.Client()

        async def work(_):
            await client.close(timeout=PATIENCE_S)

        async def lead(work):
            async for term in client.lead(path()):
                await work(term)

        for form in lead, client.election(path()).run, client.shards(path(), 1).run:
            with logged() as lines, raises(chubby.ChubbyError):
                await asyncio.ensure_future(form(work))
            assert not any("did not stop" in line for line in lines.queue), lines.queue

    asyncio.run(main())
    ended(python("""
import asyncio, chubby.aio, sys
async def work(_):
    sys.exit(7)
async def main():
    asyncio.get_running_loop().set_task_factory(asyncio.eager_task_factory)
    await chubby.aio.Client().shards(sys.argv[1], 1).run(work)
asyncio.run(main())
""", path()), 7)


@case
def blocked_work():
    """close() ends a wait in which the work is blocked"""
    def work(_):
        with contextlib.suppress(chubby.Cancelled):
            client.lock(taken.path).acquire()

    client = chubby.Client()
    with chubby.Client() as other, other.lock(path()) as taken:
        for form, error in forms(client, work):
            running = Behind(form)
            wait_for("the waiter", lambda: len(taken.contenders()) == 2)
            Behind(client.close, 3600).result()
            with raises(error):
                running.result()


@case
def signal_handler():
    """a handler that calls close() does not release under the work that it has interrupted"""
    where = path()
    leader = python("""
import chubby, contextlib, signal, sys
client = chubby.Client()
signal.signal(signal.SIGTERM, lambda *_: client.close())
with contextlib.suppress(chubby.Cancelled):
    for term in client.lead(sys.argv[1]):
        print("leading")
        term.wait(3600)
        print("stopping")
        sys.stdin.read()
""", where)
    with chubby.Client() as client:
        assert leader.stdout.readline() == "leading\n"
        leader.send_signal(signal.SIGTERM)
        assert leader.stdout.readline() == "stopping\n"
        assert not client.lock(where).acquire(blocking=False)
        assert ended(leader) == ("", "")
        assert client.lock(where).acquire(blocking=False)
