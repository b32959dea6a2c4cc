"""The package with threads, and together with the command line on the same paths."""
import datetime
import pathlib
import queue
import threading

import world
import chubby
from world import PATIENCE_S, Behind, command, ended, path, raises, revoke, together, wait_for

from lib import cases, ports
from lib.cases import case

client = chubby.Client()

cases.share(world.running)


@case
def nodes():
    """files and directories are made, read, written and deleted"""
    top = path()
    file = f"{top}/a/file"
    with raises(chubby.NotFound):
        client.create(file)
    client.create(file, b"one\0", makepath=True)
    with raises(chubby.Exists):
        client.create(file)
    data, stat = client.get(file)
    assert data == b"one\0" and stat == client.exists(file) and not stat.is_directory
    assert client.set(file, b"two", stat.version) > stat.version
    for version in (stat.version, 0):
        with raises(chubby.GenerationMismatch):
            client.set(file, b"three", version)
    with raises(TypeError, "encode"):
        client.set(file, "text")
    with raises(ValueError, "NUL"):
        client.get(file + "\0x")
    client.ensure_path(f"{top}/b/c")
    with chubby.Client() as other:
        other.create(f"{top}/e", ephemeral=True)
        assert client.get_children(top) == ["a", "b", "e"]
    wait_for("the end of the ephemeral file", lambda: not client.exists(f"{top}/e"))
    with raises(chubby.NotEmpty):
        client.delete(top)
    client.delete(top, recursive=True)
    assert client.exists(top) is None


@case
def exclusion():
    """threads that share one lock object are inside one at a time, with growing tokens"""
    lock, tokens, inside = client.lock(path() + "/below/lock"), [], threading.Lock()

    def work(_):
        for _ in range(10):
            with lock:
                assert inside.acquire(blocking=False) and lock.is_held
                tokens.append(lock.token)
                assert client.check_sequencer(lock.sequencer)
                inside.release()

    together(6, work)
    assert len(tokens) == 60 and tokens == sorted(set(tokens))
    assert not lock.is_held and not client.check_sequencer(lock.sequencer)


@case
def waits():
    """a wait ends by its time limit, by cancel() or by close(), and the object stays usable"""
    with client.lock(path(), identifier="first") as first, chubby.Client() as other:
        assert "(run)" in world.cell.chubby("who", first.path).stdout
        second = other.lock(first.path, identifier="second")
        for how in ({"blocking": False}, {"timeout": 0}, {"timeout": 0.0004}, {"timeout": 0.05}):
            assert not second.acquire(**how)
        with raises(chubby.AlreadyHeld):
            first.acquire()
        with raises(chubby.NotHeld):
            second.release()
        for end in (second.cancel, other.close):
            waiter = Behind(second.acquire)
            # The queue alone may still show a wait that has ended by its time limit.
            wait_for("the waiter",
                     lambda: second._attempts and first.contenders() == ["first", "second"])
            end()
            with raises(chubby.Cancelled):
                waiter.result()
            wait_for("no waiter", lambda: first.contenders() == ["first"])
    assert second.acquire(timeout=0.0001)
    other.close()
    with raises(chubby.LockLost):
        second.release()
    with client.lock(first.path, shared=True), client.lock(first.path, shared=True):
        assert not first.acquire(blocking=False)


@case
def unreferenced():
    """a lock stays held when nobody refers to it any more"""
    with chubby.Client() as other:
        where = path()
        other.lock(where).acquire()
        other.exists(where)
        assert not client.lock(where).acquire(blocking=False)


@case
def revoked():
    """a revoked lock calls on_lost once, and raises LockLost at the end of its block"""
    lost = queue.Queue()
    lock = client.lock(path(), on_lost=lost.put, lock_delay=0)
    with raises(chubby.LockLost, "a test"), lock:
        token = lock.token
        revoke(lock.path)
        assert lost.get(timeout=PATIENCE_S) is lock and not lock.is_held and lock.token == token
    with lock:
        assert lock.token > token
    client.delete(lock.path)
    with lock:
        assert lock.is_held and lost.empty()


@case
def elections():
    """candidates of Python and of the command line follow each other, and see each other"""
    election = client.election(path(), "python")
    assert election.leader() is None
    rival = command("elect", "--address", "shell", election.path, "--", "cat")
    wait_for("the rival", lambda: election.leader() == "shell")
    candidate = Behind(election.run, lambda term: world.cell.chubby("leader", term.path).stdout)
    wait_for("the candidate", lambda: election.contenders() == ["shell", "python"])
    ended(rival)
    assert candidate.result() == "python\n" and election.leader() is None


@case
def terms():
    """lead() elects again after a loss, and resigns when the loop is left"""
    where, tokens = path(), []
    for term in client.lead(where, "me", lock_delay=0):
        tokens.append(term.token)
        assert term.held and term.wait(0.01) and client.election(where).leader() == "me"
        if len(tokens) == 2:
            break
        revoke(term.path)
        assert not term.wait(PATIENCE_S) and not term.held
    assert tokens[0] < tokens[1]
    wait_for("the resignation", lambda: client.election(where).leader() is None)


@case
def semaphores():
    """a semaphore shares its slots with the command line, and each slot has one user"""
    semaphore = client.semaphore(path(), 3, identifier="python")
    rival = command("lock", "--slots", "3", semaphore.path, "--", "cat")
    wait_for("the rival", semaphore.lease_holders)
    inside = {2: threading.Lock(), 3: threading.Lock()}

    def work(_):
        for _ in range(4):
            with semaphore:
                assert inside[semaphore.slot].acquire(blocking=False), \
                    cases.violated("two have one slot")
                assert "python" in semaphore.lease_holders()
                inside[semaphore.slot].release()

    together(5, work)
    with raises(chubby.InvalidArgument, "same number"):
        client.semaphore(semaphore.path, 4).acquire()
    with semaphore, client.semaphore(semaphore.path, 3):
        third = client.semaphore(semaphore.path, 3)
        assert not third.acquire(blocking=False) and not third.acquire(timeout=0.1)
        late = command("lock", "--slots", "3", semaphore.path, "--", "printenv", "CHUBBY_SLOT")
        ended(rival)
        assert ended(late)[0] == "1\n"


@case
def queues():
    """jobs pass between Python and the command line in order, and each is consumed once"""
    jobs = client.queue(path() + "/below", lock_delay=0)
    assert jobs.get() is None and jobs.take(0.05) is None
    jobs.put(b"one")
    world.cell.chubby("queue", "put", jobs.path, "two")
    with raises(KeyError), jobs.take():
        raise KeyError
    job = jobs.take()
    assert job.data == b"one" and job.is_held and len(jobs) == 2
    job._grant.handle.on_lost = None  # The client does not hear of the loss.
    revoke(next(x["path"] for x in world.cell.locks() if f"{jobs.path}/batch" in x["path"]))
    with raises(chubby.LockLost):
        job.consume()
    assert world.cell.chubby("queue", "take", jobs.path, "--", "cat").stdout == "one"
    assert jobs.get().strip() == b"two"

    def work(_):
        with jobs.take() as job:
            return job.data

    workers = Behind(together, 6, work)
    for i in range(6):
        jobs.put(b"%d" % i)
    assert sorted(workers.result()) == [b"%d" % i for i in range(6)] and len(jobs) == 0
    waiter = Behind(jobs.take)
    wait_for("the worker", lambda: client.lock(jobs.path).contenders() and jobs._attempts)
    jobs.cancel()
    with raises(chubby.Cancelled):
        waiter.result()


@case
def barriers():
    """a barrier holds until it is removed, and a counting one until enough have come"""
    barrier = client.barrier(path() + "/below")
    assert barrier.wait(0) and not barrier.remove()
    barrier.create()
    waiter = Behind(barrier.wait)
    assert not barrier.wait(0) and not barrier.wait(0.1) and waiter.is_alive()
    assert barrier.remove() and waiter.result()
    meeting = client.double_barrier(path(), 3)
    assert not meeting.enter(0) and not meeting.enter(0.05)
    rival = command("barrier", meeting.path, "3")
    assert together(2, lambda _: meeting.enter()) == [True] * 2
    ended(rival)
    assert together(3, lambda _: meeting.leave() and meeting.enter()) == [True] * 3


@case
def counters():
    """a counter counts every addition once"""
    counter = client.counter(path(), default=100)
    values = together(5, lambda _: [counter.add() for _ in range(8)])
    assert sorted(sum(values, [])) == list(range(101, 141))
    counter += 3
    counter -= 1
    assert counter.value == 142


@case
def watches():
    """watches tell each state, from before their node is made until after it is deleted"""
    top, data, names = path(), queue.Queue(), queue.Queue()
    watch = client.data_watch(f"{top}/file")
    watch(lambda value, _stat: data.put(value))
    client.children_watch(top)(lambda found: names.put(found) or found != ["other"])
    assert data.get_nowait() is None and names.get_nowait() == []
    client.create(watch.path, b"one", makepath=True)
    assert data.get(timeout=PATIENCE_S) == b"one" and names.get(timeout=PATIENCE_S) == ["file"]
    client.set(watch.path, b"two")
    assert data.get(timeout=PATIENCE_S) == b"two"
    client.delete(watch.path)
    assert data.get(timeout=PATIENCE_S) is None and names.get(timeout=PATIENCE_S) == []
    client.create(f"{top}/other")
    watch.cancel()
    wait_for("the end of both watches",
             lambda: all(t.name != "chubby-watch" for t in threading.enumerate()))


@case
def arguments():
    """a list of servers, a Path, a timedelta and a timeout of -1 mean what people expect"""
    brief, where = datetime.timedelta(milliseconds=20), pathlib.PurePosixPath(path())
    with chubby.Client(world.cell.servers.split(","), lease=brief * 200) as other:
        other.create(where)
        assert other.exists(where) and other.queue(where.with_suffix(".q")).take(brief) is None
        with other.lock(where, lock_delay=brief) as first:
            second = client.lock(where, identifier="second")
            assert first.path == str(where)
            assert not second.acquire(timeout=brief) and not second.acquire(timeout=-0.5)
            waiter = Behind(lambda: second.acquire(True, -1) and second.hold)
            wait_for("the waiter", lambda: second._attempts and len(first.contenders()) == 2)
        waiter.result().release()


@case
def decorators_and_timeouts():
    """a lock decorates a function, and `with` raises LockTimeout when its time is over"""
    lock = client.lock(path(), timeout=0.05)

    @lock
    def locked(number, *, more):
        """has a text"""
        return number + more, lock.is_held

    assert locked(1, more=2) == (3, True) and locked.__doc__ == "has a text" and not lock.is_held
    with chubby.Client() as other, other.lock(lock.path), other.semaphore(path()) as slot:
        with raises(chubby.LockTimeout, f"chubby who {lock.path}"):
            locked(1, more=2)
        with raises(TimeoutError), client.semaphore(slot.path, timeout=0):
            pass
    with raises(TypeError, "generator"):
        lock(lambda: (yield))


@case
def coroutine_functions():
    """an `async def` is refused where it would never run, and a hidden one is logged"""
    async def function(*_):
        pass

    for use in (lambda f: client.lock(path(), on_lost=f), client.add_listener,
                client.lock(path()), client.data_watch(path())):
        with raises(TypeError, "chubby.aio"):
            use(function)
    with world.logged() as lines, raises(chubby.LockLost):
        with client.lock(path(), on_lost=lambda lock: function(lock)) as hold:
            revoke(hold.path)
            assert "returned a coroutine" in lines.get(timeout=PATIENCE_S)


@case
def mistakes():
    """bad arguments and a cell that is not there raise errors that say what is wrong"""
    with raises(chubby.ChubbyError, "/ls/"):
        client.lock("job").acquire()
    with raises(chubby.InvalidArgument, "lease"):
        chubby.Client(lease=0.1).exists("/ls/local")
    with raises(chubby.ChubbyError, "256"):
        client.lock(path(), identifier="x" * 257).acquire()
    for name, value in ("servers", [7401]), ("tls", 1), ("cell", b"x"), ("lease", "12"):
        with raises(TypeError, name):
            chubby.Client(**{name: value})
    with raises(ValueError, "NaN"):
        client.lock(path()).acquire(timeout=float("nan"))
    nobody = f"127.0.0.1:{ports.free_base(1) + 1}"
    for words in nobody, "/ls/local: no master: 0 of 1 servers answer;":
        with raises(chubby.Unavailable, words), chubby.Client(nobody, connect_timeout=0.2) as alone:
            alone.exists("/ls/local")
