"""Many znodes are made through a gateway, and survive a backup and a restore.

usage: test/cell/run million [--znodes N] [--replicas N]
"""
import collections
import contextlib
import json
import os
import re
import time

from kazoo.exceptions import NoAuthError
from kazoo.security import make_acl, make_digest_acl

from lib import cases, processes
from lib.cases import case
from lib.cell import Cell
from lib.gateway import Gateway

ZNODES = cases.option("znodes", 20000, nightly=1000000)
REPLICAS = cases.option("replicas", 1, nightly=3)
CHILDREN = 1000  # of one node; they are made in one multi
READ_OF_EACH = 10
UNDER_WAY = 8
PARENTS = [f"/many/{n}" for n in range(ZNODES // CHILDREN)]
PRIVATE = [make_digest_acl("ann", "secret", all=True)]
READ_ONLY = [*PRIVATE, make_acl("world", "anyone", read=True)]


def contents(path):
    return path.encode().ljust(100, b".")


@contextlib.contextmanager
def timed(c, what):
    began = time.monotonic()
    yield
    resident = re.search(r"VmRSS:\s*(\d+)", processes.proc(c.pid(1), "status")).group(1)
    print(f"{what}: {time.monotonic() - began:.1f} s; a replica has {int(resident) >> 10} MiB")


def in_flight(calls):
    """Yields the results of asynchronous calls, of which a few are under way at a time."""
    under_way = collections.deque()
    for call in calls:
        under_way.append(call)
        if len(under_way) == UNDER_WAY:
            yield under_way.popleft().get(timeout=cases.HANG_S)
    yield from (call.get(timeout=cases.HANG_S) for call in under_way)


def make_children(zk, parent):
    multi = zk.transaction()
    for n in range(CHILDREN):
        multi.create(f"{parent}/n-", contents(f"{parent}/n-{n:010}"), sequence=True,
                     acl=READ_ONLY if n % 3 == 0 else None)
    return multi.commit_async()


def fill(zk):
    zk.create("/many")
    list(in_flight(zk.create_async(parent, None) for parent in PARENTS))
    for parent, made in zip(PARENTS, in_flight(make_children(zk, p) for p in PARENTS)):
        assert made == [f"{parent}/n-{n:010}" for n in range(CHILDREN)], made[:3]
    zk.create("/used", b"1")
    zk.set("/used", bytes(range(256)) * 4000)
    zk.delete(zk.create("/used/n-", sequence=True))
    zk.set_acls("/used", PRIVATE)


def picture(zk):
    """Returns every name, and all that can be read of the parents and of some of their children."""
    listings = list(in_flight(zk.get_children_async(p, include_data=True) for p in PARENTS))
    chosen = [f"{parent}/n-{(n + k * CHILDREN // READ_OF_EACH) % CHILDREN:010}"
              for n, parent in enumerate(PARENTS) for k in range(READ_OF_EACH)]
    paths = [*chosen, *PARENTS, "/many", "/used"]
    nodes = list(in_flight(map(zk.get_async, paths)))
    assert all(data == contents(path) for path, (data, _) in zip(chosen, nodes))
    return ([(sorted(names), stat) for names, stat in listings], nodes,
            list(in_flight(map(zk.get_acls_async, paths))))


def counts(c):
    status = c.status()
    return status["znodes"], status["guests"]


@case
def restored():
    """contents, ACLs and counters are the same after a restore, and ephemeral nodes are gone"""
    with Cell(REPLICAS, tls=False, by_hand=True) as c:
        backup = c.path("saved")
        with Gateway(c) as gateway:
            zk = gateway.kazoo(auth_data=[("digest", "ann:secret")])
            with timed(c, f"{ZNODES} znodes are made"):
                fill(zk)
            before = picture(zk)
            zk.ensure_path("/lock")
            lasting, _ = counts(c)
            assert lasting > ZNODES
            _, holder = zk.create("/lock/lock-", ephemeral=True, sequence=True, include_data=True)
            with timed(c, "the backup is made"):
                c.chubby("backup", backup, timeout=600)
            print(f"it has {os.path.getsize(backup) >> 20} MiB")
        with timed(c, "the cell is restored"):
            c.restore(backup)
        assert counts(c) == (lasting, 0)
        assert json.loads(c.chubby("locks", "--json").stdout)["locks"] == []
        with Gateway(c) as gateway:
            zk = gateway.kazoo()
            with contextlib.suppress(NoAuthError):
                zk.get("/used")
                raise AssertionError("a stranger reads a private node")
            zk.add_auth("digest", "ann:secret")
            assert picture(zk) == before
            assert zk.get_children("/lock") == []
            name, following = zk.create("/lock/lock-", ephemeral=True, sequence=True,
                                        include_data=True)
            assert name == "/lock/lock-0000000001" and following.czxid > holder.czxid
            assert zk.create(PARENTS[-1] + "/n-", sequence=True).endswith(f"n-{CHILDREN:010}")
        c.settle()
