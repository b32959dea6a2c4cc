"""Guarded changes, deleted lock files, short timeouts and abandoned calls, in Python and in C."""
import asyncio
import contextlib
import ctypes
import os
import queue
import threading
import time

import world
import chubby
from chubby import _native as n
from chubby import Code, State, aio
from chubby._callbacks import NO_DONE
from world import PATIENCE_S, Behind, logged, path, raises, revoke, silence, together, wait_for

from lib import cases
from lib.cases import case
from lib.relay import Link, Relay


@contextlib.contextmanager
def behind_relay():
    """Runs a cell whose clients all pass through `relay`."""
    global relay, link
    link = Link()
    with Relay(0, links=lambda _: (link, link)) as relay, world.cells.Cell(
            1, addresses=lambda _: (f"127.0.0.1:{relay.port}", None), forwarded=True,
            started=False) as world.cell:
        relay.to = world.cell.base + 1
        world.cell.start()
        os.environ.update(world.cell.env)
        yield


cases.share(behind_relay)


def c_open(client, where):
    handle = n.pointer()
    assert n.lib.chubby_open(client._connected().cell, where.encode(), n.WRITE | n.CREATE, None,
                             n.size(0), ctypes.byref(handle), None, None) == 0
    return handle


def wait_ms(milliseconds):
    return ctypes.byref(n.AcquireOptions(0, milliseconds, 0))


@case
def guarded_changes():
    """each kind of hold writes and deletes only until it is lost"""
    def check(hold):
        file = path()
        version = hold.write(file, b"")
        assert hold.write(file, b"a\0b", version) == client.get(file)[1].version
        with raises(chubby.GenerationMismatch):
            hold.delete(file, version)
        hold.delete(file)
        with raises(chubby.NotFound):
            hold.write(f"{file}/below", b"")
        hold.write(file, b"kept")
        revoke(hold.fence_name)
        for change in lambda: hold.write(file, b"late"), lambda: hold.delete(file):
            with raises(chubby.LockLost):
                change()
        # The cell refuses the change too, for a client that has not heard of the loss.
        with raises(chubby.LockLost):
            chubby._blocking.run(chubby._guarded.under_token(
                hold.fence_name, hold.token, client._attempt(),
                n.Op(kind=n.OP_DELETE, path=file.encode())))
        checked.append(client.get(file)[0])

    checked = []
    with chubby.Client() as client, logged():
        jobs, group = client.queue(path()), client.shards(path(), 1)
        jobs.put(b"")
        for holder in (client.lock(path()), client.lock(path(), ephemeral=True),
                       client.semaphore(path()), jobs.take()):
            with raises(chubby.LockLost), holder as hold:
                check(hold)
        group.run(lambda shard: (group.leave(), check(shard)))
        assert checked == [b"kept"] * 5
        lock = client.lock(path())
        with lock as former:
            pass
        with lock, raises(chubby.NotHeld):
            former.write(path(), b"")
        with raises(chubby.LockLost), lock as hold:
            lock._require_grant().handle.on_lost = None  # The news of the loss does not arrive.
            revoke(lock.path)
            hold.write(lock.path, b"late")
        assert client.get(lock.path)[0] == b""


@case
def stale_versions():
    """a change that names a version fails, and changes nothing, unless the file has that version"""
    def state(file):
        return client.exists(file) and client.get(file)

    def check(change):
        def refused(error, version):
            before = state(file)
            with raises(error):
                change(file, version)
            assert state(file) == before

        file = client.create(path(), b"first")
        first = client.get(file)[1].version
        client.set(file, b"second")
        second = client.get(file)[1].version
        for version in 0, first, second + 1:
            refused(chubby.GenerationMismatch, version)
        client.delete(file)
        refused(chubby.NotFound, second)
        client.create(file, b"third")
        for version in first, second:
            refused(chubby.GenerationMismatch, version)
        before = state(file)
        change(file, before[1].version)
        assert state(file) != before

    def check_both(write, delete):
        check(lambda file, version: write(file, b"new", version))
        check(delete)

    with chubby.Client() as client:
        check_both(client.set, client.delete)
        check(lambda file, version: client.delete(file, version, recursive=True))
        jobs, group = client.queue(path()), client.shards(path(), 1)
        jobs.put(b"")
        for holder in client.lock(path()), client.semaphore(path()), jobs.take():
            with holder as hold:
                check_both(hold.write, hold.delete)
        shards = []
        group.run(lambda shard: (group.leave(), check_both(shard.write, shard.delete),
                                 shards.append(shard)))
        assert shards


@case
def deleted_lock():
    """a hold ends before the delete of its node is sent, and a warning is logged"""
    lost = threading.Event()
    with chubby.Client() as client, logged() as lines:
        with raises(chubby.LockLost), client.lock(path(), on_lost=lambda _: lost.set()) as hold:
            with silence():
                deleting = Behind(client.delete, hold.path)
                wait_for("the end of the hold", lambda: not hold.is_held)
                assert client.state is State.CONNECTED
            deleting.result()
            assert lost.wait(PATIENCE_S)
        assert "delete_if_unused" in lines.get_nowait()


@case
def deleted_lock_in_c():
    """the C library warns once about the deletion of another thread's lock"""
    errors = world.ended(world.python("""
import chubby, ctypes, sys, threading
from chubby._native import lib, pointer, size, WRITE
client, handle = chubby.Client(), pointer()
for _ in range(2):
    holder = threading.Thread(target=client.lock(sys.argv[1]).acquire)
    holder.start()
    holder.join()
    assert lib.chubby_open(client._session.cell, sys.argv[1].encode(), WRITE, None, size(0),
                           ctypes.byref(handle), None, None) == 0
    assert lib.chubby_delete(handle, None) == 0
""", path()))[1]
    assert errors.count("another thread held the lock") == 1, errors


@case
def deleted_during_grant():
    """a grant that races with a delete never has the token 0"""
    def work(_):
        for _ in range(40):
            with contextlib.suppress(chubby.LockLost), client.lock(where) as hold:
                assert hold.token > 0 and hold.fence_name, cases.violated("a grant without a token")
            with contextlib.suppress(chubby.NotFound):
                client.delete(where)

    where = path()
    with chubby.Client() as client, logged():
        together(4, work)


@case
def deleted_before_ephemeral_grant():
    """an ephemeral grant does not count while the client's delete of its node is unanswered"""
    where, lock, locking, deleting = path(), n.pointer(), n.pointer(), n.pointer()
    requests, replies, usual = Link(), Link(), relay.links
    relay.links = lambda _: (requests, replies)
    n.lib.chubby_lock_is_held.restype = ctypes.c_bool
    with chubby.Client() as client:
        node, cell = c_open(client, where), client._connected().cell
        relay.links = usual
        try:
            replies.mtu = 0
            assert n.lib.chubby_lock_ephemeral_start(
                cell, where.encode(), None, 0, None, NO_DONE, None, locking, None) == 0
            wait_for("the grant", lambda: world.cell.locks(where))
            requests.mtu = 0
            assert n.lib.chubby_delete_start(node, NO_DONE, None, deleting, None) == 0
            replies.mtu = None
            assert n.lib.chubby_lock_ephemeral_finish(locking, lock, None) == 0
            assert not n.lib.chubby_lock_is_held(lock), \
                cases.violated("a deleted lock counts as held")
        finally:
            requests.mtu = replies.mtu = None
        assert n.lib.chubby_delete_finish(deleting, None) == 0


@case
def safe_delete():
    """delete_if_unused() and `rm --if-unused` never take a lock away"""
    def work(_):
        for _ in range(20):
            with client.lock(lock.path) as hold:
                assert client.check_sequencer(hold.sequencer) and hold.is_held
            client.delete_if_unused(lock.path)

    with chubby.Client() as client:
        lock = client.lock(path())
        with lock:
            assert not client.delete_if_unused(lock.path) and lock.is_held
        world.cell.refuses(1, f"{lock.path}: the node has another open handle",
                           "rm", "--if-unused", lock.path)
        assert client.delete_if_unused(lock.path) and not client.exists(lock.path)
        assert not client.delete_if_unused(lock.path)
        assert not client.delete_if_unused(client.create(path(), b"data"))
        together(4, work)
        assert lock.acquire()
    world.cell.refuses(64, "chubby prune", "rm", "-r", "--if-unused", lock.path)
    world.cell.chubby("rm", "--if-unused", lock.path)
    world.cell.refuses(2, "not found", "stat", lock.path)


@case
def short_timeouts():
    """a timeout below the round-trip time acquires a free lock"""
    with chubby.Client() as client:
        where = path()
        first, second = c_open(client, where), c_open(client, where)
        paths, locks = (n.text * 2)(path().encode(), path().encode()), (n.pointer * 2)()
        link.delay_s = 0.005
        try:
            for lock in (client.lock(path()), client.lock(path(), ephemeral=True),
                         client.semaphore(path())):
                assert lock.acquire(timeout=0.001)
            began = time.monotonic()
            codes = [n.lib.chubby_acquire(each, wait_ms(1), None) for each in (first, second)]
            codes.append(n.lib.chubby_lock_all(client._session.cell, paths, n.size(2), wait_ms(1),
                                               locks, None))
            # After its timeout, an acquire waits only one second for the cell's answer.
            cases.assert_if_in_time(codes == [Code.OK, Code.DEADLINE_EXCEEDED, Code.OK],
                                    time.monotonic() - began, 1, codes)
        finally:
            link.delay_s = 0


@case
def silent_cell():
    """a cell that does not answer is unavailable, not busy"""
    with chubby.Client() as client:
        handle = c_open(client, path())
        with silence():
            in_c = Behind(n.lib.chubby_acquire, handle, wait_ms(50), None)
            for waiter in [Behind(lock.acquire, True, 0.05) for lock in (
                    client.lock(path()), client.lock(path(), ephemeral=True),
                    client.semaphore(path()))]:
                with raises(chubby.Unavailable):
                    waiter.result()
            assert in_c.result() == Code.UNAVAILABLE, in_c.result()
            with raises(chubby.Unavailable):
                client.ping(0.05)
        client.ping(PATIENCE_S)


@case
def abandoned_write():
    """a change whose task was cancelled is not sent again on the next connection"""
    async def main():
        async with aio.Client() as client:
            file = await client.create(path(), b"kept")
            for change in client.delete(file), client.create(f"{file}-new"):
                relay.forget()
                task, before = asyncio.ensure_future(change), link.carried
                await asyncio.sleep(0)  # The task starts its call.
                wait_for("the request", lambda: link.carried > before)
                task.cancel()
                await asyncio.wait([task])
                relay.mend()
                await client.create(path())
            assert await client.exists(file) and not await client.exists(f"{file}-new")

    asyncio.run(main())


@case
def dropped_watches():
    """more abandoned waits than a stream has room for disturb neither a lock nor a live watch"""
    with chubby.Client() as client, client.lock(path()) as hold, logged() as lines:
        quiet, changed = path().encode(), threading.Event()
        client.data_watch(hold.path)(lambda data, _: changed.set() if data else None)
        for _ in range(30):
            calls = [client._attempt().new_call() for _ in range(50)]
            for call in calls:
                call.start(n.lib.chubby_changes_start, client._session.cell, quiet, 0, hold.token)
            assert client.check_sequencer(hold.sequencer)  # This is sent after the watches.
            for call in calls:
                call.discard()
        hold.write(hold.path, b"new")
        assert changed.wait(PATIENCE_S) and lines.empty()


@case
def busy_watchers():
    """a watch reports a change made during its callback, even if the cell has forgotten it"""
    def check(watch, file, restarts, wanted):
        def tell(state, *_):
            states.put(state)
            if not changed.is_set():
                changed.set()
                client.set(file, b"new")
                if restarts:
                    world.cell.kill(1)
                    world.cell.start()

        states, changed = queue.Queue(), threading.Event()
        client.create(file, b"old", ephemeral=True, makepath=True)
        watch(tell)
        assert states.get_nowait() != wanted
        wait_for("the report of the change", states.qsize)
        assert states.get_nowait() == wanted
        watch.cancel()

    with chubby.Client(lease=60) as client:
        for restarts in False, True:
            file, service = path(), path()
            check(client.data_watch(file), file, restarts, b"new")
            check(client.members_watch(service), f"{service}/a", restarts, {"a": "new"})
