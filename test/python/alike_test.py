"""Runs one set of cases against the semaphores and elections of C and of the package."""
import contextlib
import ctypes
import socket

import world
import chubby
from chubby import Code
from chubby import _native as n
from chubby._session import checked
from world import path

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
        return lib.chubby_semaphore_slot(thing)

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
        return semaphore.slot if semaphore.acquire(timeout=wait_ms / 1000) else 0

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
