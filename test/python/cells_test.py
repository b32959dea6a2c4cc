"""One client uses several cells, each with its own session."""
import asyncio
import contextlib
import gc
import os
import pickle
import queue
from unittest import mock

import world
from world import Behind, raises, wait_for

import chubby
import chubby.aio
from chubby import State
from lib import cases, several_cells
from lib.cases import case

CALLS = cases.option("calls", 10, nightly=200)


@cases.share
@contextlib.contextmanager
def listed():
    with several_cells.pair() as p:
        os.environ.clear()
        os.environ.update(p.env)
        yield p


def sessions_of(cell):
    return cell.chubby("sessions", "--json").stdout.count(f'"pid": {os.getpid()}')


@case
def side_by_side(p):
    """every kind of object uses the cell of its path, and close() ends all sessions"""
    with chubby.Client(cell="berlin") as client:
        for cell in p.berlin, p.tokyo:
            root, seen = f"/ls/{cell.name}", queue.Queue()
            client.create(f"{root}/city", cell.name.encode())
            assert cell.chubby("cat", "/ls/local/city").stdout == cell.name
            client.data_watch(f"{root}/city")(lambda data, _stat, seen=seen: seen.put(data))
            assert seen.get(timeout=world.PATIENCE_S) == cell.name.encode()
            client.queue(f"{root}/jobs").put(b"job")
            assert client.queue(f"{root}/jobs").get() == b"job"
            assert client.counter(f"{root}/count").add() == 1
            for term in client.lead(f"{root}/leader"):
                assert term.fence_name == f"{root}/leader"
                break
        with client.lock("/ls/local/job") as near, client.lock("/ls/tokyo/job") as far:
            assert (near.fence_name, far.fence_name) == ("/ls/berlin/job", "/ls/tokyo/job")
            assert client.check_sequencer(near.sequencer) and client.check_sequencer(far.sequencer)
            with raises(chubby.AlreadyHeld):
                client.lock("/ls/berlin/job").acquire()
        assert (sessions_of(p.berlin), sessions_of(p.tokyo)) == (1, 1)
        with raises(chubby.ChubbyError, "no cell toyko"):
            client.get("/ls/toyko/city")
    assert (sessions_of(p.berlin), sessions_of(p.tokyo)) == (0, 0) and client.state is State.LOST
    with chubby.Client(p.berlin.servers) as client, raises(chubby.ChubbyError, "is cell berlin"):
        client.get("/ls/tokyo/city")


@case
def forks_and_pickles(p):
    """a child and a pickled object get their own session in the right cell"""
    with chubby.Client() as client, client.lock("/ls/tokyo/forked") as hold:
        counter = client.counter("/ls/tokyo/pickled")
        child = os.fork()
        if child == 0:
            is_right = False
            try:
                is_right = (client.state is State.LOST and counter.add() == 1
                            and not client.lock("/ls/tokyo/forked").acquire(blocking=False))
                client.close()
            finally:
                os._exit(0 if is_right else 1)
        assert os.waitpid(child, 0)[1] == 0 and hold.is_held
        copy, its_client = pickle.loads(pickle.dumps((counter, client)))
        with its_client:
            assert copy.add() == 2 and sessions_of(p.tokyo) == 2
        assert sessions_of(p.tokyo) == 1


@case
def names_from_outside(p):
    """names that lead nowhere do not pile up"""
    with chubby.Client(cell="berlin") as client, mock.patch("chubby._client._NAMES_KEPT", 4), \
            mock.patch.dict(os.environ, CHUBBY_SERVERS=p.berlin.servers):
        for i in range(12):
            with raises(chubby.ChubbyError, "this is cell berlin"):
                client.exists(f"/ls/nowhere-{i}")
            session = client._for_path(f"/ls/nowhere-{i}")._session
            wait_for("the end of the session", lambda: session.is_over)
        wait_for("old names to go", lambda: gc.collect() >= 0 and len(client._parts) <= 4)
        assert client.exists("/ls/tokyo")
        wait_for("the state of tokyo alone", lambda: client.state is State.CONNECTED)


@case
def one_goes_down(p):
    """the locks in the living cell stay, and no call to it waits, with threads and with asyncio"""
    async def outage(client, late, in_loop):
        async with in_loop, in_loop.lock("/ls/berlin/loop") as near:
            await in_loop.lock("/ls/tokyo/loop").acquire()
            p.tokyo.pause(1)
            # These wait as long as tokyo is down. The last one has no session there yet.
            task = asyncio.ensure_future(in_loop.ensure_path("/ls/tokyo/waits"))
            threads = [Behind(c.ensure_path, "/ls/tokyo/waits") for c in (client, late)]
            for stage in "silent", "lost":
                for _ in range(CALLS):
                    async with in_loop.lock("/ls/berlin/a"):
                        with client.lock("/ls/berlin/b"), late.lock("/ls/berlin/c"):
                            pass
                if stage == "silent":
                    assert lost.get(timeout=world.PATIENCE_S) is far
            assert near.is_held and not task.done() and all(t.is_alive() for t in threads)
            assert client.state is State.SUSPENDED and late.state is State.CONNECTED
            p.tokyo.resume(1)
            await task
            for thread in threads:
                with contextlib.suppress(chubby.SessionExpired, chubby.OutcomeUnknown):
                    thread.result()

    lost, states, patient = queue.Queue(), queue.Queue(), {"grace": 600, "connect_timeout": 600}
    with chubby.Client(lease=3, **patient) as client, chubby.Client(**patient) as late, \
            client.lock("/ls/berlin/kept") as kept:
        far = client.lock("/ls/tokyo/far", lock_delay=0, on_lost=lost.put)
        far.acquire()
        client.add_listener(states.put)
        asyncio.run(outage(client, late, chubby.aio.Client(lease=60, **patient)))
        assert kept.is_held and client.check_sequencer(kept.sequencer) and lost.empty()
        wait_for("the listener", lambda: State.SUSPENDED in list(states.queue))


@case
def made_anew(p):
    """after another cell has taken the place of the listed one, no new session begins there"""
    with chubby.Client() as client, client.lock("/ls/tokyo/kept") as kept:
        states = queue.Queue()
        client.lock("/ls/berlin/old").acquire()
        client.add_listener(states.put)
        p.berlin.stop()
        p.berlin.make(1)
        p.berlin.start()
        wait_for("the loss", lambda: State.LOST in list(states.queue))
        with raises(chubby.ChubbyError, "restored or made anew"):
            client.lock("/ls/berlin/old").acquire()
        assert kept.is_held and client.state is State.LOST
        p.list_both()
        assert client.lock("/ls/berlin/old").acquire()
        wait_for("the new session", lambda: client.state is State.CONNECTED)
