"""Machines come and go while clients work: the cell goes on, and nothing is lost.

usage: test/cell/run members [--clients N] [--megabytes N] [--networks 1] [CASE...]

With --networks each machine has a network namespace of its own, as in test/chaos.
"""
import contextlib
import json
import os
import random
import resource
import shutil
import subprocess
import sys
import time

from lib import cases
from lib import cell as cells
from lib.cases import case
from lib.members import Busy, members, replace, settle_without_errors, wait_admitted, wait_voters
from lib.replica_files import small_disk

sys.path.append(os.path.join(cells.TOP, "test", "chaos"))
import world  # noqa: E402 (the path comes first)

CLIENTS = cases.option("clients", 6, nightly=16)
MEGABYTES = cases.option("megabytes", 6, nightly=20)
NETWORKS = cases.option("networks", 0)
FULL_VOTER_WITHIN_S = 30
MACHINES_MOST = 10
where_machines_are = {}


@cases.share
@contextlib.contextmanager
def networks():
    if NETWORKS:
        trouble = world.enter()
        if trouble:
            raise trouble
        where_machines_are.update(
            inside=world.Network(MACHINES_MOST).inside, web=False,
            addresses=lambda i: (f"{world.address(i)}:7401", f"{world.address(i)}:7501"),
            options=("--insecure-plaintext-beyond-loopback", "yes"))
    yield


def machines(count, **more):
    return cells.Cell(count, joining=True, **{**where_machines_are, **more})


def replace_all(kills):
    rng = random.Random(cases.seed())
    with machines(5, lease_ms=cells.DEFAULTS) as m:
        busy = Busy(m, CLIENTS, cases.seed())
        try:
            where = {i: i for i in range(1, 6)}
            for old in range(1, 6):
                machine = old + 5
                victim = rng.choice(list(m.running)) if kills else None
                new = replace(m, old, machine)
                where[new] = machine
                if victim is not None:
                    m.kill(victim)
                    m.start(victim)
                wait_voters(m, *(set(where) - {old}))
                m.kill(where.pop(old))
                busy.goes_on()
            m.servers = m.alive()
            busy.end("five machines replaced" + (", a kill in each step" if kills else ""))
            settle_without_errors(m)
        finally:
            busy.abandon()


@cases.nightly_case
def replaced():
    """all machines are replaced one after the other, at other addresses, under busy clients"""
    replace_all(kills=False)


@cases.nightly_case
def replaced_and_killed():
    """the same with a kill -9 in the middle of each step"""
    replace_all(kills=True)


@case
def reused_id():
    """a new member that gets the ID of a removed one is listed with its own address"""
    with machines(3) as m:
        old = m.wait_master() % 3 + 1
        m.kill(old)
        m.chubby("member", "remove", str(old))
        m.chubby("member", "add", m.clients_at(4), m.peers_at(4))
        assert members(m)[old]["address"] == m.clients_at(4), members(m)
        # Nor does the old machine bring its address back.
        m.start(old)
        cells.wait_for("the old machine to be heard", lambda: (row := members(m).get(old))
                       and row["state"] != "silent" and row["address"] == m.clients_at(4))


def fill(m, megabytes):
    """A state of that size."""
    for i in range(megabytes * 4):
        m.chubby("put", f"/ls/local/file-{i}", "-", stdin="x" * (250 << 10))


@case
def blank():
    """replicas whose disk is gone come back by themselves, one, another one, two at once"""
    with machines(5, lease_ms=cells.DEFAULTS) as m:
        fill(m, MEGABYTES)
        busy = Busy(m, CLIENTS, cases.seed())
        try:
            for lost in ((1,), (2,), (3, 4)):
                m.lose_disk(*lost)
                began = time.monotonic()
                m.start(*lost)
                wait_admitted(m, *lost)
                wait_voters(m, 1, 2, 3, 4, 5)
                took = time.monotonic() - began
                print(f"     blank disks at {lost}: voters again after {took:.1f} s", flush=True)
                cases.within(FULL_VOTER_WITHIN_S * len(lost), took, "the return")
                busy.goes_on()
            busy.end("four disks lost")
            settle_without_errors(m)
        finally:
            busy.abandon()


@case
def came_back():
    """a replica comes back after all whom it knew were replaced, and has its vote"""
    with machines(3) as m:
        m.kill(3)
        where = {1: 1, 2: 2}
        for old, machine in ((1, 4), (2, 5)):
            new = replace(m, old, machine)
            where[new] = machine
            wait_voters(m, 3, *(set(where) - {old}))
            m.kill(where.pop(old))
        m.chubby("put", "/ls/local/file", "written without it")
        m.start(3)
        settle_without_errors(m)
        m.kill(4)
        m.chubby("put", "/ls/local/file", "written with its vote")


@case
def plugged_in_again():
    """an old disk in the place of the new one takes no part, and does not ask for more"""
    with machines(3) as m:
        m.chubby("put", "/ls/local/file", "before")
        m.kill(1)
        old, new = m.directory(1), os.path.join(m.data, "new")
        os.rename(old, os.path.join(m.data, "old"))
        m.start(1)
        wait_admitted(m, 1)
        wait_voters(m, 1, 2, 3)
        m.chubby("put", "/ls/local/file", "after")
        m.kill(1)
        os.rename(old, new)
        os.rename(os.path.join(m.data, "old"), old)
        m.start(1)
        cells.wait_for("the old disk to be told", lambda: "it was replaced" in m.log(1), 30, 0.1)
        assert members(m)[1]["state"] not in ("follower", "candidate", "master"), members(m)
        # It does not ask for a new start either, or two disks would replace each other for ever.
        assert "asking the master" not in m.log(1), m.log(1)
        m.kill(2)
        assert m.chubby("put", "/ls/local/file", "more", "--timeout", "3", check=False).returncode
        m.kill(1)
        shutil.rmtree(old)
        os.rename(new, old)
        m.start(1)
        m.chubby("put", "/ls/local/file", "more")
        m.start(2)
        wait_voters(m, 1, 2, 3)


def remove(m, replica):
    """The master refuses if the others have not answered its last three heartbeats."""
    cells.wait_for("the removal", lambda: m.chubby("member", "remove", str(replica),
                                                   check=False).returncode == 0)


@case
def removed():
    """nobody misses a replica that was removed; one that was away is told when it is back"""
    with machines(5) as m:
        remove(m, 5)
        cells.wait_for("replica 5 to hear of it", lambda: "takes no part" in m.log(5), 30, 0.1)
        # They may have missed it at the beginning, if it started late.
        before = {i: len(m.log(i)) for i in (1, 2, 4)}
        m.kill(5)
        # By the time that the others miss this one, they would have missed the first.
        m.kill(3)
        for i in (1, 2, 4):
            cells.wait_for("a complaint about replica 3",
                           lambda at=i: "cannot reach replica 3" in m.log(at)[before[at]:], 30, 0.1)
        m.start(3)
        wait_voters(m, 1, 2, 3, 4)
        for i in (1, 2, 4):
            assert "cannot reach replica 5" not in m.log(i)[before[i]:], m.log(i)
        # One that was away is told when it comes back, although nobody looks for it.
        m.kill(4)
        remove(m, 4)
        assert "takes no part" not in m.log(4), m.log(4)
        m.start(4)
        cells.wait_for("replica 4 to hear of it", lambda: "takes no part" in m.log(4), 30, 0.1)


@case
def copied():
    """a copy of a disk takes no part while the replica with the disk itself works"""
    with machines(3, started=False) as m:
        shutil.copytree(m.directory(3), m.directory(4))
        m.start()
        # A replica refuses the copy only if the true one is connected to it.
        for at, to in (1, 3), (2, 3), (3, 1), (3, 2):
            cells.wait_for(f"replica {at} to reach replica {to}",
                           lambda: f"connected to replica {to}" in m.log(at))
        m.joining = False
        m.start(4, options=("--listen", m.clients_at(4), "--listen-peer", m.peers_at(4)))
        m.wait_logged(4, "another process is connected")
        assert "Paxos state confirmed" not in m.log(4), m.log(4)
        assert members(m)[3]["state"] in ("follower", "master"), members(m)


@cases.nightly_case
def again():
    """a disk lost twice within an hour waits for an operator, and for nothing else"""
    with machines(3, web=False) as m:
        for is_second in (False, True):
            m.lose_disk(3)
            m.start(3)
            if not is_second:
                wait_admitted(m, 3)
                wait_voters(m, 1, 2, 3)
                assert m.log(3).count("serves no web pages") == 1, m.log(3)
        cells.wait_for("the daemon to say what it waits for",
                       lambda: "`chubby member replace 3` admits it again" in m.log(3), 60)
        r = json.loads(m.chubby("member", "replace", "3", "--json").stdout)
        subprocess.run([cells.CHUBBYD, "join", "--data", m.directory(3), "--from", r["from"],
                        "--token", r["token"]], check=True, capture_output=True, timeout=90)
        wait_voters(m, 1, 2, r["replica"])


@case
def no_room():
    """a lost disk whose successor is full costs no admission: the replica comes when it can"""
    # The new start is given once an hour, so the replica asks for it when it can use it.
    with machines(3) as m:
        m.lose_disk(3)
        m.start(3, preexec_fn=small_disk)
        cells.wait_for("the replica to wait for room", lambda: "when there is room" in m.log(3))
        assert "asking to be admitted" not in m.log(3), m.log(3)
        most = resource.getrlimit(resource.RLIMIT_FSIZE)[1]
        resource.prlimit(m.running[3].pid, resource.RLIMIT_FSIZE, (most, most))
        wait_admitted(m, 3)
        wait_voters(m, 1, 2, 3)


@case
def late():
    """a replica whose volume is mounted late goes on with it, and asks for no new start"""
    # An empty directory is what a volume that is not mounted yet looks like.
    with machines(3) as m:
        m.kill(3)
        volume = os.path.join(m.data, "volume")
        os.rename(m.directory(3), volume)
        os.mkdir(m.directory(3))
        m.start(3)
        cells.wait_for("the replica to wait for its volume",
                       lambda: "if no volume is mounted there" in m.log(3))
        os.rename(volume, m.directory(3))  # which takes the place of the empty one, as a mount does
        settle_without_errors(m)
        assert "asking to be admitted" not in m.log(3), m.log(3)


@cases.nightly_case
def majority():
    """three of five disks lost: the cell stops, and says how to restore it"""
    with machines(5) as m:
        m.chubby("put", "/ls/local/file", "before")
        m.chubby("backup", os.path.join(m.data, "backup"))
        m.lose_disk(1, 2, 3)
        m.start(1, 2, 3)
        for i in (1, 2, 3):
            cells.wait_for("the new disk to say so",
                           lambda at=i: "chubbyd restore" in m.log(at), 60)
        r = m.chubby("put", "/ls/local/file", "after", "--timeout", "3", check=False)
        assert r.returncode != 0, r
        r = m.chubby("status", check=False)
        assert "2 of 5 replicas answered" in r.stderr and "chubbyd restore" in r.stderr, r
        m.restore(m.path("backup"))
        assert m.chubby("cat", "/ls/local/file").stdout == "before", \
            cases.violated("a write was lost")
