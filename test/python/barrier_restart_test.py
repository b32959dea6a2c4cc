"""A named participant that an opening counted while it was down passes once after its restart."""
import asyncio

import world
import chubby
from chubby import aio
from world import PATIENCE_S, Behind, command, ended, path, python, wait_for

from lib import cases
from lib.cases import case

cases.share(lambda: world.running(replicas=1))
client = chubby.Client()


def files(where, prefix):
    names = client.get_children(where) if client.exists(where) else []
    return [f"{where}/{name}" for name in names if name.startswith(prefix)]


def crashed(where=None):
    """Returns a barrier for two, at which "a" was killed while it waited."""
    where = where or path()
    before = len(files(where, "waiter-"))
    process = python("import chubby, sys\n"
                     "chubby.Client(lease=60).double_barrier(sys.argv[1], 2, 'a').enter()", where)
    wait_for("the arrival", lambda: len(files(where, "waiter-")) > before)
    process.kill()
    process.communicate()
    return where


def expire(waiters):
    """Has the same effect as the end of their leases."""
    for waiter in waiters:
        client.delete(waiter)


def passes(where, name, resume=True):
    result = world.cell.chubby("barrier", "--timeout", "0", "--name", name,
                               *["--resume"] * resume, where, "2", check=False)
    assert result.returncode in (0, 75), result.stderr
    return result.returncode == 0


def meet(where, *names):
    for process in [command("barrier", "--name", name, where, "2") for name in names]:
        ended(process)


@case
def restart():
    """it passes exactly once, also after several crashes, a timeout, its lease and other groups"""
    for is_late in False, True:
        where = crashed(crashed())
        dead = files(where, "waiter-")
        assert not passes(where, "a")
        world.cell.chubby("barrier", where, "2")
        if is_late:
            expire(dead)
            meet(where, "c", "d")
        assert not passes(where, "b") and passes(where, "a") and not passes(where, "a")
        assert not files(where, "ticket-")


@case
def next_round():
    """the restart does not count for the round in which the others already wait"""
    where = crashed()
    assert passes(where, "b")
    opened = client.get(where + "/opened-2")[0]
    ahead = command("barrier", "--name", "b", where, "2")
    wait_for("the arrival", lambda: len(files(where, "waiter-")) == 2)
    assert passes(where, "a") and client.get(where + "/opened-2")[0] == opened
    meet(where, "a")
    ended(ahead)


@case
def not_counted():
    """a participant whose lease expired before the opening does not pass"""
    where = crashed()
    expire(files(where, "waiter-"))
    meet(where, "b", "c")
    assert not passes(where, "a")


@case
def expired_admission():
    """an opening of more than ten minutes ago admits nobody"""
    where = crashed()
    assert passes(where, "b")
    lines = [line.rsplit(b" ", 1) for line in client.get(where + "/admitted-2")[0].splitlines()]
    client.set(where + "/admitted-2",
               b"".join(b"%s %d\n" % (rest, int(ms) - 601000) for rest, ms in lines))
    assert not passes(where, "a")
    meet(where, "a", "b")


@case
def no_record():
    """the waiter file proves an opening that was not recorded, as by an earlier release"""
    for damage in client.delete, lambda file: client.set(file, b"1 2\n\xff"):
        where = crashed()
        assert passes(where, "b")
        damage(where + "/admitted-2")
        assert passes(where, "a") and not passes(where, "a")


@case
def double_barrier():
    """the restarted party is inside, so each side's leave() waits for the other"""
    for step in 1, -1:
        where = crashed()
        dead = files(where, "waiter-")
        with chubby.Client() as other:
            parties = [client.double_barrier(where, 2, "b"), other.double_barrier(where, 2, "a")]
            assert all(party.enter(PATIENCE_S) for party in parties)
            expire(dead)
            first, second = parties[::step]
            assert not first.leave(0)
            leaving = Behind(first.leave)
            assert second.leave(PATIENCE_S) and leaving.result()


@case
def default_within_lease():
    """by default, it passes exactly once while its earlier file exists"""
    where = crashed()
    assert passes(where, "b", resume=False)
    assert passes(where, "a", resume=False) and not passes(where, "a", resume=False)


def abandoned():
    """Returns a barrier whose opening counted "a", and at which nobody waits any more."""
    where = crashed()
    dead = files(where, "waiter-")
    assert passes(where, "b")
    expire(dead)
    assert files(where, "ticket-")
    return where


@case
def default_new_run():
    """by default, a new run waits for all participants, and removes the stored ticket"""
    for partner in ["--name", "b"], ["--name", "b", "--resume"], []:
        where = abandoned()
        first = command("barrier", "--name", "a", where, "2")
        wait_for("the arrival", lambda where=where: files(where, "waiter-"))
        assert first.poll() is None
        ended(command("barrier", *partner, where, "2"))
        ended(first)
        assert not files(where, "ticket-")


@case
def option():
    """both Python clients resume after the lease only on request, and the tool needs a name"""
    async def enters(where, **options):
        async with aio.Client() as other:
            return await other.double_barrier(where, 2, "a", **options).enter(0)

    for options in {}, {"resume": True}:
        assert client.double_barrier(abandoned(), 2, "a", **options).enter(0) == bool(options)
        assert asyncio.run(enters(abandoned(), **options)) == bool(options)
    world.cell.refuses(64, "requires --name", "barrier", "--resume", path(), "2")
