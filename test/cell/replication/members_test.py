"""Machines come and go while clients work: the cell goes on, and nothing is lost.

usage: members_test.py [--clients N] [--seed N] [--megabytes N] [--networks] [TEST...]

With --networks each machine has a network namespace of its own, as in test/chaos (status 77 where
none can be made); otherwise it is an address of the loopback device.
"""
import argparse
import json
import os
import random
import resource
import shutil
import subprocess
import sys
import time

from lib import cell as cells
from lib.machines import Busy, Machines
from lib import room

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "chaos"))
import world

FULL_VOTER_WITHIN_S = 30
MACHINES_MOST = 10
SKIPPED = 77


def replace_all(arguments, kills):
    rng = random.Random(arguments.seed)
    with Machines(5) as m:
        m.start(*range(1, 6))
        m.wait_whole()
        busy = Busy(m, arguments.clients, arguments.seed)
        try:
            where = {i: i for i in range(1, 6)}
            for old in range(1, 6):
                machine = old + 5
                victim = rng.choice(list(m.running)) if kills else None
                new = m.admit(machine, "replace", str(old), m.clients_at(machine),
                              m.peers_at(machine))
                where[new] = machine
                if victim is not None:
                    m.kill(victim)
                    m.start(victim)
                m.wait_voters(*(set(where) - {old}))
                m.kill(where.pop(old))
                busy.goes_on()
            m.servers = m.alive()
            busy.end("five machines replaced" + (", a kill in each step" if kills else ""))
            m.wait_alike()
        finally:
            busy.abandon()


def fill(m, megabytes):
    """A state of that size."""
    for i in range(megabytes * 4):
        r = subprocess.run([cells.CHUBBY, "put", f"/ls/local/file-{i}", "-"],
                           input=b"x" * (250 << 10), capture_output=True, check=False,
                           env=dict(os.environ, CHUBBY_SERVERS=m.servers))
        assert r.returncode == 0, r.stderr


def blank_disks(arguments, megabytes):
    with Machines(5) as m:
        m.start(*range(1, 6))
        m.wait_whole()
        fill(m, megabytes)
        busy = Busy(m, arguments.clients, arguments.seed)
        try:
            for lost in ((1,), (2,), (3, 4)):
                m.lose_disk(*lost)
                began = time.monotonic()
                m.start(*lost)
                m.wait_admitted(*lost)
                m.wait_voters(1, 2, 3, 4, 5, seconds=60)
                took = time.monotonic() - began
                print(f"     blank disks at {lost}: voters again after {took:.1f} s", flush=True)
                assert took < FULL_VOTER_WITHIN_S * len(lost)
                busy.goes_on()
            busy.end("four disks lost")
            m.wait_alike()
        finally:
            busy.abandon()


def away(_):
    """Nobody whom it knows is left when it comes back."""
    with Machines(3) as m:
        m.start(1, 2, 3)
        m.wait_whole()
        m.kill(3)
        where = {1: 1, 2: 2}
        for old, machine in ((1, 4), (2, 5)):
            new = m.admit(machine, "replace", str(old), m.clients_at(machine), m.peers_at(machine))
            where[new] = machine
            m.wait_voters(3, *(set(where) - {old}))
            m.kill(where.pop(old))
        m.chubby("put", "/ls/local/file", "written without it")
        m.start(3)
        m.wait_alike()
        m.kill(4)
        m.chubby("put", "/ls/local/file", "written with its vote")


def old_disk(_):
    with Machines(3) as m:
        m.start(1, 2, 3)
        m.wait_whole()
        m.chubby("put", "/ls/local/file", "before")
        m.kill(1)
        old, new = m.directory(1), os.path.join(m.data, "new")
        os.rename(old, os.path.join(m.data, "old"))
        m.start(1)
        m.wait_admitted(1)
        m.wait_voters(1, 2, 3)
        m.chubby("put", "/ls/local/file", "after")
        m.kill(1)
        os.rename(old, new)
        os.rename(os.path.join(m.data, "old"), old)
        m.start(1)
        cells.wait_for("the old disk to be told", lambda: "it was replaced" in m.log(1), 30, 0.1)
        assert m.members()[1]["state"] not in ("follower", "candidate", "master"), m.members()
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
        m.wait_voters(1, 2, 3)


def removed_replicas(_):
    with Machines(5) as m:
        m.start(*range(1, 6))
        m.wait_voters(*range(1, 6))
        cells.wait_for("all of them to answer", lambda: sum(
            r["state"] in ("follower", "master") for r in m.members().values()) == 5, 30, 0.1)
        m.chubby("member", "remove", "5")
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
        m.wait_voters(1, 2, 3, 4)
        for i in (1, 2, 4):
            assert "cannot reach replica 5" not in m.log(i)[before[i]:], m.log(i)
        # One that was away is told when it comes back, although nobody looks for it.
        m.kill(4)
        m.chubby("member", "remove", "4")
        assert "takes no part" not in m.log(4), m.log(4)
        m.start(4)
        cells.wait_for("replica 4 to hear of it", lambda: "takes no part" in m.log(4), 30, 0.1)


def copied_disk(_):
    with Machines(3) as m:
        shutil.copytree(m.directory(3), os.path.join(m.data, "copy"))
        m.start(1, 2, 3)
        m.wait_voters(1, 2, 3)
        cells.wait_for("replica 3 to be connected",
                       lambda: m.members()[3]["state"] in ("follower", "master"), 30, 0.1)
        # A replica refuses the copy only if the true one is connected to it.
        for at, to in (1, 3), (2, 3), (3, 1), (3, 2):
            cells.wait_for(f"replica {at} to reach replica {to}",
                           lambda: f"connected to replica {to}" in m.log(at))
        with open(os.path.join(m.data, "log-copy"), "w", encoding="utf-8") as log:
            m.running[4] = subprocess.Popen(
                [*m.inside(4), cells.CHUBBYD, "run", "--data", os.path.join(m.data, "copy"),
                 "--listen", m.clients_at(4), "--listen-peer", m.peers_at(4)], stderr=log)
        said = cells.wait_for("the copy to be refused", lambda: (
            lambda text: text if "another process is connected" in text else None)(
                m.log("copy")), 30, 0.1)
        assert "memory confirmed" not in said, said
        assert m.members()[3]["state"] in ("follower", "master"), m.members()


def lost_twice(_):
    """Within an hour an operator must say so; the daemon that waits goes on then."""
    with Machines(3) as m:
        m.start(1, 2, 3)
        m.wait_whole()
        for again in (False, True):
            m.lose_disk(3)
            m.start(3)
            if not again:
                m.wait_admitted(3)
                m.wait_voters(1, 2, 3)
                assert m.log(3).count("serves no web pages") == 1, m.log(3)
        cells.wait_for("the daemon to say what it waits for",
                       lambda: "`chubby member replace 3` admits it again" in m.log(3), 60)
        r = json.loads(m.chubby("member", "replace", "3", "--json").stdout)
        subprocess.run([cells.CHUBBYD, "join", "--data", m.directory(3), "--from", r["from"],
                        "--token", r["token"]], check=True, capture_output=True, timeout=90)
        m.wait_voters(1, 2, r["replica"])


def full_disk(_):
    """The new start is given once an hour, so the replica asks for it when it can use it."""
    with Machines(3) as m:
        m.start(1, 2, 3)
        m.wait_whole()
        m.lose_disk(3)
        m.start(3, preexec_fn=room.small_disk)
        cells.wait_for("the replica to wait for room", lambda: "when there is room" in m.log(3))
        assert "asking to be admitted" not in m.log(3), m.log(3)
        most = resource.getrlimit(resource.RLIMIT_FSIZE)[1]
        resource.prlimit(m.running[3].pid, resource.RLIMIT_FSIZE, (most, most))
        m.wait_admitted(3)
        m.wait_voters(1, 2, 3)


def late_volume(_):
    """An empty directory is what a volume that is not mounted yet looks like."""
    with Machines(3) as m:
        m.start(1, 2, 3)
        m.wait_whole()
        m.kill(3)
        volume = os.path.join(m.data, "volume")
        os.rename(m.directory(3), volume)
        os.mkdir(m.directory(3))
        m.start(3)
        cells.wait_for("the replica to wait for its volume",
                       lambda: "if no volume is mounted there" in m.log(3))
        os.rename(volume, m.directory(3))  # which takes the place of the empty one, as a mount does
        m.wait_alike()
        assert "asking to be admitted" not in m.log(3), m.log(3)


def too_many(_):
    with Machines(5) as m:
        m.start(*range(1, 6))
        m.wait_whole()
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
        restored = [f"--replica={i}={m.clients_at(i)},{m.peers_at(i)}" for i in range(1, 6)]
        for i in range(1, 6):
            m.kill(i)
        subprocess.run([cells.CHUBBYD, "restore", os.path.join(m.data, "backup"), *restored,
                        "--out", os.path.join(m.data, "restored")], check=True, timeout=60,
                       stdout=subprocess.DEVNULL)
        for i in range(1, 6):
            shutil.rmtree(m.directory(i), ignore_errors=True)
            os.rename(os.path.join(m.data, "restored", str(i)), m.directory(i))
        m.start(*range(1, 6))
        cells.wait_for("a master", m.master)
        assert m.chubby("cat", "/ls/local/file").stdout == "before"


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--clients", type=int, default=16)
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 30))
    parser.add_argument("--megabytes", type=int, default=20)
    parser.add_argument("--networks", action="store_true")
    parser.add_argument("tests", nargs="*")
    arguments = parser.parse_args()
    if arguments.networks:
        trouble = world.enter()
        if trouble:
            print(f"skipped: {trouble}")
            sys.exit(SKIPPED)
        Machines.network = world.Network(MACHINES_MOST)
    print(f"     repeat with: {os.path.basename(__file__)} --clients {arguments.clients} "
          f"--seed {arguments.seed}", flush=True)

    def replaced():
        """all machines are replaced one after the other, at other addresses, under busy clients"""
        replace_all(arguments, kills=False)

    def replaced_and_killed():
        """the same with a kill -9 in the middle of each step"""
        replace_all(arguments, kills=True)

    def blank():
        """replicas whose disk is gone come back by themselves, one, another one, two at once"""
        blank_disks(arguments, arguments.megabytes)

    def plugged_in_again():
        """an old disk in the place of the new one takes no part, and does not ask for more"""
        old_disk(arguments)

    def removed():
        """nobody misses a replica that was removed; one that was away is told when it is back"""
        removed_replicas(arguments)

    def copied():
        """a copy of a disk takes no part while the replica with the disk itself works"""
        copied_disk(arguments)

    def came_back():
        """a replica comes back after all whom it knew were replaced, and has its vote"""
        away(arguments)

    def again():
        """a disk lost twice within an hour waits for an operator, and for nothing else"""
        lost_twice(arguments)

    def no_room():
        """a lost disk whose successor is full costs no admission: the replica comes when it can"""
        full_disk(arguments)

    def late():
        """a replica whose volume is mounted late goes on with it, and asks for no new start"""
        late_volume(arguments)

    def majority():
        """three of five disks lost: the cell stops, and says how to restore it"""
        too_many(arguments)

    cells.run(replaced, replaced_and_killed, blank, plugged_in_again, removed, copied,
              came_back, again, no_room, late, majority, only=arguments.tests)


if __name__ == "__main__":
    main()
