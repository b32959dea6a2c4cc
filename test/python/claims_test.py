"""The parts of claims that are specific to Python. test/conformance/claims_test.py has the rest."""
import asyncio
import datetime
import json
import os
import pathlib
import pickle
import subprocess
from unittest import mock

import world
import chubby
import chubby.aio
from world import Behind, path, raises, wait_for

from lib import cases
from lib.cases import case

# This program prints the seconds that its claims have left, after each sleep of its machine.
SLEEPER = """
import asyncio, ctypes, os, struct, sys, chubby, chubby.aio
from chubby._native import lib, pointer
async def in_task():
    async with chubby.aio.Client() as client:
        return await client.extend(sys.argv[1], "a", 3600)
with chubby.Client() as client:
    claims = [client.claim(sys.argv[1], 3600, id="a"), client.extend(sys.argv[1], "a", 3600),
              asyncio.run(in_task())]
    in_c = pointer()
    assert lib.chubby_claim_extend(client._session.cell, sys.argv[1].encode(), b"a",
                                   ctypes.c_int64(3600_000), ctypes.c_uint64(0),
                                   ctypes.byref(in_c), None) == 0
for slept_s in 0, 1800, 3600:
    with open(os.environ["SLEEP_SHIM_FILE"], "r+b") as f:
        f.write(struct.pack("q", slept_s))
    print([each.remaining for each in claims] + [lib.chubby_claim_left_ms(in_c) / 1000])
"""

client = chubby.Client()

cases.share(lambda: world.running(replicas=1))


def contenders(name):
    return client.lock(name).contenders()


@case
def handed_over():
    """a claim creates its directories, can be pickled, passes a fence, and never prints its id"""
    name = path() + "/a/b"
    with chubby.Client() as first:
        claim = first.claim(name, datetime.timedelta(hours=1))
    copy = pickle.loads(pickle.dumps(claim))
    assert claim.remaining > 3000 and copy.remaining == 0 and claim.id not in repr(claim)
    with world.logged() as lines:
        assert client.claim(name, 60, id=copy.id).already_held
        assert claim.id not in lines.get_nowait()
    assert client.release(name, copy.id)
    file = chubby.FencedFile(world.cell.path("fenced"))
    file.write(client.claim(name, 60), b"new")
    with raises(chubby.StaleToken):
        file.write(copy, b"old")


@case
def sleeping_machine():
    """the time that a claim has left includes a system sleep, in Python and in C"""
    shim, slept = world.cell.path("sleep_shim.so"), pathlib.Path(world.cell.path("slept"))
    subprocess.run(["cc", "-shared", "-fPIC", "-D_GNU_SOURCE", "-o", shim,
                    f"{world.cells.TOP}/test/conformance/sleep_shim.c"], check=True)
    slept.write_bytes(bytes(8))
    with mock.patch.dict(os.environ, LD_PRELOAD=shim, SLEEP_SHIM_FILE=str(slept)):
        sleeper = world.python(SLEEPER, path())
    rounds = [json.loads(line) for line in world.ended(sleeper)[0].splitlines()]
    assert len(rounds) == 3, rounds
    for most_s, left in zip((3600, 1800, 0), rounds):
        assert all(0.9 * most_s <= each <= most_s for each in left), (most_s, left)


@case
def bad_arguments():
    """an empty id is not taken for a missing one, and a token does not wrap around"""
    for bad in "", "a\0b":
        with raises(ValueError, "1 to 128 bytes"):
            client.claim(path(), 60, id=bad)
    with raises(TypeError, "claim id"):
        client.release(path(), None)
    with raises(ValueError, "7 days"):
        client.claim(path(), float("inf"))
    with raises(ValueError, "fencing token"):
        client.extend(path(), "a", 60, token=2**64)
    with raises(TypeError, "fencing token"):
        client.extend(path(), "a", 60, token="7")


@case
def closed_during_wait():
    """close() releases a claim whose random id has not reached the application"""
    name = path()
    with chubby.Client() as other:
        other.claim(name, 3600, owner="holder")
        waiter = Behind(other.claim, name, 3600)
        wait_for("the waiter", lambda: len(contenders(name)) == 2)
    assert contenders(name) == ["holder"]
    with raises(chubby.Cancelled):
        waiter.result()


@case
def tasks():
    """in asyncio, a cancelled task leaves the queue, and the next one gets the lock"""
    async def queue_is(*owners):
        await asyncio.get_running_loop().run_in_executor(
            None, wait_for, "the queue", lambda: contenders(name) == list(owners))

    async def main():
        async with chubby.aio.Client() as c:
            first = await c.claim(name, 3600, owner="a")
            with raises(chubby.LockTimeout):
                await c.claim(name, 3600, timeout=0)
            cancelled = asyncio.ensure_future(c.claim(name, 3600, owner="b"))
            await queue_is("a", "b")
            cancelled.cancel()
            second = asyncio.ensure_future(c.claim(name, 3600, owner="c"))
            await queue_is("a", "c")
            assert (await c.extend(name, first.id, 7200, token=first.token)).remaining > 3600
            assert await c.release(name, first.id)
            assert (await second).token > first.token
            with raises(chubby.LockLost):
                await c.extend(name, first.id, 60)

    name = path()
    asyncio.run(main())
