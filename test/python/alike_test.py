"""Runs one set of cases against the recipes of C and of the package."""
import asyncio
import contextlib
import ctypes
import socket

import world
import chubby
import chubby.aio
from chubby import Code
from chubby import _native as n
from chubby._session import checked
from world import Behind, path, wait_for

from lib import cases
from lib.cases import case

cases.share(world.running)
client = chubby.Client()
lib = ctypes.CDLL(n.lib._name)


class InC:
    """Each object is made in a session of its own, and is freed with the stack."""

    def __init__(self, stack):
        self.stack = stack

    def new(self, kind, where, *more):
        thing = n.pointer()
        cell = self.stack.enter_context(chubby.Client())._connected().cell
        self.call(f"{kind}_new", cell, n.encode(where), *more, ctypes.byref(thing))
        self.stack.callback(getattr(lib, f"chubby_{kind}_free"), thing)
        return thing

    def call(self, name, *arguments):
        checked(lambda *a: getattr(lib, f"chubby_{name}")(*a[:-1], ctypes.byref(a[-1])), *arguments)

    def wait(self, name, thing, *arguments, wait_ms):
        try:
            self.call(name, thing, *arguments, ctypes.byref(n.AcquireOptions(0, wait_ms or -1, 0)))
        except chubby.ChubbyError as error:
            if error.code not in (Code.BUSY, Code.DEADLINE_EXCEEDED):
                raise
            return False
        return True

    def slot(self, where, count, owner="", wait_ms=0):
        thing = self.new("semaphore", where, count)
        self.call("semaphore_set_owner", thing, n.encode(owner))
        self.wait("semaphore_acquire", thing, wait_ms=wait_ms)
        self.release = lambda: lib.chubby_semaphore_release(thing)
        return lib.chubby_semaphore_slot(thing)

    def resize(self, where, count):
        self.call("semaphore_resize", self.new("semaphore", where, 1), count)

    def fail(self, where):
        """Takes a job and gives it back. Returns the number of its try."""
        job = n.pointer()
        self.call("queue_take", self.new("queue", where), ctypes.byref(n.AcquireOptions(0, -1, 0)),
                  ctypes.byref(job))
        tries = lib.chubby_job_tries(job)
        lib.chubby_job_release(job)
        lib.chubby_job_free(job)
        return tries

    def party(self, where, count, name=""):
        """Returns enter(ms), leave(ms), and a function that ends the party's session."""
        other, thing, party = self.stack.enter_context(chubby.Client()), n.pointer(), n.Party()
        self.call("barrier_new", other._connected().cell, n.encode(where), count,
                  ctypes.byref(thing))
        self.stack.callback(lib.chubby_barrier_free, thing)
        self.call("barrier_set_name", thing, n.encode(name))

        def is_in_time(half, *arguments):
            code = outcome(self.call, half, thing, *arguments)
            assert code in (None, Code.DEADLINE_EXCEEDED), code
            return code is None

        return (lambda ms: is_in_time("barrier_enter", n.i64(ms), ctypes.byref(party)),
                lambda ms: is_in_time("barrier_leave", ctypes.byref(party), n.i64(ms)), other.close)

    def lead(self, where, address, wait_ms=0):
        return self.wait("election_await", self.new("election", where), n.encode(address),
                         wait_ms=wait_ms)

    def leader(self, where):
        address, token = n.Contents(), n.u64()
        self.call("election_get_leader", self.new("election", where), ctypes.byref(address),
                  ctypes.byref(token))
        return n.decode(ctypes.string_at(address.data, address.size_bytes)) if token else None


class InPython:
    def __init__(self, stack):
        self.client = lambda: stack.enter_context(chubby.Client())

    def slot(self, where, count, owner="", wait_ms=0):
        semaphore = self.client().semaphore(where, count, identifier=owner, lock_delay=0)
        if not semaphore.acquire(timeout=wait_ms / 1000):
            return 0
        self.release = semaphore.hold.release
        return semaphore.slot

    def resize(self, where, count):
        client.semaphore(where).resize(count)

    def fail(self, where):
        job = client.queue(where).take(0)
        if job is None:
            return Code.BUSY
        with contextlib.suppress(KeyError), job:
            raise KeyError
        return job.tries

    def party(self, where, count, name=""):
        other = self.client()
        return (lambda ms: other.double_barrier(where, count, name).enter(ms / 1000),
                lambda ms: other.double_barrier(where, count, name).leave(ms / 1000), other.close)

    def lead(self, where, address, wait_ms=0):
        other = self.client()
        term = chubby.Term(other, other.election(where, address, lock_delay=0)._candidate, None)
        return term.acquire(timeout=wait_ms / 1000)

    def leader(self, where):
        return client.election(where).leader()


def outcome(function, *arguments, **more):
    try:
        return function(*arguments, **more)
    except chubby.ChubbyError as error:
        return error.code
    except ValueError:
        return Code.INVALID_ARGUMENT


def both(test):
    """Runs the case four times: each of its two users is of C or of Python."""
    def run():
        for kinds in (InC, InC), (InC, InPython), (InPython, InC), (InPython, InPython):
            print(*(kind.__name__ for kind in kinds))
            with contextlib.ExitStack() as stack:
                test(*(kind(stack) for kind in kinds))

    run.__name__, run.__doc__ = test.__name__, test.__doc__
    return case(run)


def file_in(name, data):
    where = path()
    client.create(f"{where}/{name}", data, makepath=True)
    return where


@both
def paths(one, _other):
    """the root, a file and a path of more than 900 bytes are refused with the same codes"""
    deep = path() + ("/" + "d" * 200) * 4
    client.ensure_path(deep)
    longest = deep + "/" + "x" * (899 - len(deep))
    for where, code in (("/ls/local", Code.INVALID_PATH), ("job", Code.INVALID_PATH),
                        (client.create(path()), Code.NOT_DIRECTORY),
                        (longest + "x", Code.INVALID_PATH)):
        assert outcome(one.slot, where, 1) is outcome(one.lead, where, "a") is code, where
        assert outcome(one.leader, where) is (None if where == "/ls/local" else code), where
    assert one.slot(longest, 1) == 1 and not client.exists("/ls/local/slots")


@both
def slots(one, other):
    """users get the free slots in order, with their names, and must agree on the number"""
    where = path()
    assert [one.slot(where, 2, "a"), other.slot(where, 2, "b", wait_ms=30000)] == [1, 2]
    assert client.semaphore(where, 2).lease_holders() == ["a", "b"]
    assert one.slot(where, 2) == other.slot(where, 2, wait_ms=20) == 0
    for count in 0, 3, 257:
        assert outcome(other.slot, where, count) is Code.INVALID_ARGUMENT
    assert outcome(one.slot, path(), 1, "x" * 257) is Code.TOO_LARGE


@both
def number_of_slots(one, other):
    """the file with the number is read alike, and is not made anew while a slot is in use"""
    for data, wanted in (b"2", 1), (b"02\r\n", 1), (b"2 slots", 1), (b"", 0), (b" 2", 0):
        assert outcome(one.slot, file_in("slots", data), 2) is (wanted or Code.INVALID_ARGUMENT)
    for name, wanted in ("slot-1", Code.LOCK_HELD), ("slot-x", 1):
        where = file_in(name, b"")
        with client.lock(f"{where}/{name}"):
            assert outcome(other.slot, where, 2) is wanted


def has_waiter(where):
    return client.lock(where).contenders()


def contents(where):
    return client.get(where)[0]


@both
def resizing(one, other):
    """nobody is stopped or enters when the count shrinks, and waiters enter when it grows"""
    where, releases = path(), []
    for slot in 1, 2, 3:
        assert one.slot(where, 3) == slot
        releases.append(one.release)
    other.resize(where, 2)
    releases[0]()
    assert other.slot(where, 3) == 0 and contents(f"{where}/slots") == b"0 then 2\n"
    waiter = Behind(other.slot, where, 3, "", 30000)
    wait_for("the waiter", lambda: has_waiter(where))
    releases[2]()
    assert waiter.result() == 1 and contents(f"{where}/slots") == b"2\n"
    wait_for("an empty line", lambda: not has_waiter(where))
    waiter = Behind(other.slot, where, 7, "", 30000)
    wait_for("the waiter", lambda: has_waiter(where))
    one.resize(where, 3)
    assert waiter.result() == 3 == client.semaphore(where).size()
    assert outcome(one.resize, where, 257) is Code.INVALID_ARGUMENT


@both
def tries(one, other):
    """a job that fails pauses, is dead after its last try, and can be put back or removed"""
    queue = client.queue(path())
    queue.set_retries(max_tries=2, pause=3600)
    number = queue.put(b"\xff\0")
    assert one.fail(queue.path) == 1 and outcome(other.fail, queue.path) is Code.BUSY
    queue.set_retries(max_tries=2, pause=0)
    assert other.fail(queue.path) == 2 and queue.dead() == {number: b"\xff\0"}
    number = queue.retry(number)
    assert one.fail(queue.path) == 1 and queue.remove(number) and not queue.dead()
    assert outcome(queue.remove, number) is outcome(queue.retry, number) is Code.NOT_FOUND
    assert len(queue) == 0 and queue.retries() == (2, 0)


def await_files(where, count):
    wait_for(f"{count} participants", lambda: client.exists(where) and sum(
        name.startswith("waiter-") for name in client.get_children(where)) == count)


@both
def double_barriers(one, other):
    """leave() waits for a party that is inside, and not for one whose session has ended"""
    where = path()
    (enter, leave, _), (other_enter, other_leave, die) = one.party(where, 2), other.party(where, 2)
    for end in lambda: other_leave(30000), die:
        first = Behind(enter, 30000)
        assert other_enter(30000) and first.result() and not leave(0)
        first = Behind(leave, 30000)
        assert end() is not False and first.result()


@both
def named_parties(one, other):
    """parties with one name count once, and leave() meets a party that only knows wait()"""
    where = path()
    enter, leave, _ = one.party(where, 2, "a")
    first = Behind(enter, 30000)
    await_files(where, 1)
    assert not other.party(where, 2, "a")[0](0)
    world.cell.chubby("barrier", where, "2")
    assert first.result() and not leave(0)
    first = Behind(leave, 30000)
    world.cell.chubby("barrier", f"{where}/leave", "2")
    assert first.result() and outcome(one.party(where, 2)[0], 0) is False


@case
def only_entering():
    """a program that never leaves keeps one file, and a grown semaphore admits its holder again"""
    where = path()
    assert all(client.double_barrier(where, 1).enter() for _ in range(3))
    await_files(where, 1)
    where = path()
    with client.semaphore(where) as first:
        first.resize(2)
        with client.semaphore(where) as second:
            assert second.slot == 2


@case
def in_a_loop():
    """asyncio has the same calls"""
    async def main():
        async with chubby.aio.Client() as one, chubby.aio.Client() as other:
            queue, semaphore, where = one.queue(path()), one.semaphore(path()), path()
            await queue.set_retries(max_tries=1)
            number = await queue.put(b"bad")
            with contextlib.suppress(KeyError):
                async with await queue.take():
                    raise KeyError
            assert await queue.dead() == {number: b"bad"} and await queue.retries() == (1, None)
            number = await queue.retry(number)
            async with await queue.take() as job:
                await job.release()  # That this deletes the job is no loss of its lock.
                assert list(await queue.dead()) == [number]
            assert await queue.remove(await queue.retry(number)) and await queue.size() == 0
            async with semaphore:
                waiter = asyncio.ensure_future(other.semaphore(semaphore.path).acquire(timeout=30))
                await semaphore.resize(2)
                assert await waiter and await semaphore.size() == 2
            barriers = [party.double_barrier(where, 2) for party in (one, other)]
            assert await asyncio.gather(*(barrier.enter() for barrier in barriers)) == [True] * 2
            assert not await barriers[0].leave(0)
            await other.close()
            assert await barriers[0].leave(30)

    asyncio.run(main())


@both
def addresses(one, other):
    """an address has up to 1,024 bytes, and the owner of the lock is as much of it as fits"""
    for address, owner in ("db:1\nx", "db:1\nx"), ("a" + "ü" * 511, "a" + "ü" * 127):
        where = path()
        assert other.leader(where) is None and one.lead(where, address)
        assert other.leader(where) == address and client.election(where).contenders() == [owner]
        assert not other.lead(where, "b") and not other.lead(where, "b", wait_ms=20)
    assert outcome(one.lead, path(), "x" * 1025) is Code.TOO_LARGE


@both
def former_leaders(one, other):
    """a file `leader` counts only with a valid sequencer, and the next leader replaces it"""
    with client.lock(path()) as hold:
        assert other.leader(file_in("leader", hold.sequencer.encode())) is None
    for data in b"", b"nonsense\nold", hold.sequencer.encode() + b"\nold":
        where = file_in("leader", data)
        assert other.leader(where) is None and one.lead(where, "a") and other.leader(where) == "a"
    world.revoke(where)
    assert other.leader(where) is None and other.lead(where, "b", wait_ms=30000)
    assert one.leader(where) == "b"


@case
def nameless():
    """a leader without a name is not printed like no leader: Python takes that of the machine"""
    with contextlib.ExitStack() as stack:
        for user, line in (InC(stack), "-"), (InPython(stack), socket.gethostname()):
            where = path()
            assert user.lead(where, "")
            follower = stack.enter_context(world.command("leader", "--follow", where))
            stack.callback(follower.kill)
            assert follower.stdout.readline() == line + "\n"
