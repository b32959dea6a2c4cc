"""multi, key names, the next leader, observers, test locks, and discovery with asyncio."""
import asyncio
import os
import pickle
import queue
import threading

import world
import chubby
import chubby.aio
import chubby.testing
from chubby import Op
from world import PATIENCE_S, Behind, path, raises, revoke, wait_for

from lib import cases
from lib.cases import case

client = chubby.Client()

cases.share(lambda: world.running(replicas=1))


def refusal(*ops):
    try:
        client.multi(*ops)
    except chubby.ChubbyError as error:
        return type(error), error.failed_op
    raise AssertionError("the transaction was applied")


@case
def multi():
    """a transaction applies all ops or none, and names the one that has failed"""
    top = path()
    a, b = top + "/a", top + "/b"
    version = client.multi(Op.if_absent(top), Op.mkdir(top), Op.create(a, b"1\0"))
    assert client.get(a)[0] == b"1\0" and client.get(a)[1].version == version
    assert refusal(Op.if_exists(a), Op.if_version(a, version + 1), Op.create(b)) == (
        chubby.GuardFailed, 1)
    assert refusal(Op.create(b), Op.set(a, b""), Op.create(a)) == (chubby.Exists, 2)
    assert client.get_children(top) == ["a"]
    with client.lock(top) as hold:
        client.multi(Op.if_token(top, hold.token), Op.create(b, b"2"), Op.delete(a))
    assert refusal(Op.if_token(top, hold.token), Op.delete(b)) == (chubby.GuardFailed, 0)
    assert client.get_children(top) == ["b"]
    with raises(TypeError, "separate arguments"):
        client.multi([Op.delete(b)])


@case
def key_names():
    """the keys that only Python has: numbers, bytes and unpaired surrogates"""
    assert [chubby.key_name(key) for key in (42, b"a/\xc3\xa9", "\ud800/")] == [
        "42", "a%2F\u00e9", "%uD800%2F"]


@case
def next_leader():
    """each term is a change, even under the same identifier, and so is the end of one"""
    election = client.election(path())
    assert election.next_leader(timeout=0) is None
    waiter = Behind(election.next_leader)
    terms = client.lead(election.path, "me")
    token = next(terms).token
    first = waiter.result()
    assert first == ("me", token) == election.next_leader(first, timeout=0.05)
    token = next(terms).token
    assert election.next_leader(first) == ("me", token)
    waiter = Behind(election.next_leader, chubby.Leader("me", token))
    terms.close()
    assert waiter.result() is None


@case
def observer():
    """each wait and each hold is reported once, and a failing observer harms no lock"""
    events, where = queue.Queue(), path()

    def observe(event):
        events.put(event)
        raise RuntimeError("the observer is broken")

    def expect(*kinds):
        seen = [events.get(timeout=PATIENCE_S) for _ in kinds]
        assert [(e.kind, e.path) for e in seen] == [(kind, where) for kind in kinds], seen
        return seen[-1]

    with chubby.Client(observer=observe) as own, world.logged():
        with own.lock(where) as hold:
            pass
        assert expect("acquired", "released").token == hold.token
        with client.lock(where):
            assert not own.lock(where).acquire(timeout=0.05)
        assert expect("not_acquired").seconds >= 0.05
        with raises(chubby.LockLost), own.lock(where):
            revoke(where)
            assert isinstance(expect("acquired", "lost").error, chubby.LockLost)
        where = path()
        with own.semaphore(where, 2):
            pass
        own.election(where).run(lambda _: None)
        expect("acquired", "released", "acquired", "released")
        pickle.dumps(own)
    assert events.empty()


@case
def slow_observer():
    """an observer that blocks on one loss does not delay the next on_lost"""
    told, seen, resumed = queue.Queue(), queue.Queue(), threading.Event()

    def observe(event):
        if event.kind == "lost":
            resumed.wait()
            seen.put(event.path)

    with chubby.Client(observer=observe) as own:
        locks = [own.lock(path(), on_lost=told.put) for _ in range(2)]
        try:
            for lock in locks:
                lock.acquire()
                revoke(lock.path)
                assert told.get(timeout=PATIENCE_S) == lock
        finally:
            resumed.set()
        assert [seen.get(timeout=PATIENCE_S) for _ in locks] == [lock.path for lock in locks]


@case
def test_locks():
    """a triggered loss has the effects of a real one, with threads and with asyncio"""
    told = []
    lock = chubby.testing.TestLock("/ls/local/job", on_lost=told.append)
    with lock as hold:
        assert hold.is_held and (hold.token, hold.fence_name) == (1, "/ls/local/job")
        with raises(chubby.ChubbyError, "no cell"):
            hold.write("/ls/local/file", b"")
    with raises(chubby.LockLost, "the test"), lock as hold:
        lock.lose()
        assert not hold.is_held and hold.token == 2
    assert told == [lock] and isinstance(lock, chubby.Lock)

    async def main():
        own = chubby.testing.AsyncTestLock()
        with raises(chubby.LockLost):
            async with own:
                own.lose()
                await asyncio.sleep(PATIENCE_S)
                raise AssertionError("the body was not cancelled")

    asyncio.run(main())


@case
def discovery_with_asyncio():
    """a task keeps the member published, and a watch sees it come and go"""
    where = path() + "/web"

    async def main():
        async with chubby.aio.Client() as own:
            lists = asyncio.Queue()
            own.members_watch(where)(lists.put)
            assert await lists.get() == {}
            async with await own.register(where, "a:1", name="a"):
                assert await lists.get() == {"a": "a:1"} == await own.members(where)
                with raises(chubby.Exists, "another value"):
                    await own.register(where, "b:2", name="a", timeout=0.05)
                await own.multi(Op.delete(where + "/a"))
                while not await own.members(where):
                    await lists.get()
            while await own.members(where):
                await lists.get()

    with world.logged():
        asyncio.run(asyncio.wait_for(main(), PATIENCE_S))


@case
def registration_and_its_client():
    """a forked child does not withdraw the member, and close() does so for good"""
    where, own = path(), chubby.Client()
    registration = own.register(where, "a:1")
    if (pid := os.fork()) == 0:
        registration.close()
        os._exit(0)
    assert os.waitpid(pid, 0)[1] == 0 and client.members(where) == {"a:1": "a:1"}
    own.close()
    wait_for("the keeper to end", lambda: not own._lasting)
    wait_for("the withdrawal", lambda: client.members(where) == {})
    assert own._session is None
    for value in "", "x" * 16385:
        with raises(chubby.InvalidArgument, "16 KiB"):
            client.register(where, value)
