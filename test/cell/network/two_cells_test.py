"""Cells of one name whose servers stand in one list: somebody made one on each machine, where there
should have been one on all of them. No lock is granted twice, and everybody says what is wrong."""
import itertools
import json
import os
import subprocess

from lib import cell as cells
from lib.cases import case

JOB = "/ls/local/job"
MACHINES = (1, 2, 3)
# Of those that chubby(1) lists.
USAGE, UNAVAILABLE, BUSY = 64, 69, 75
# What doctor finds wrong after one stall or one write of 200 ms.
OF_A_BUSY_MACHINE = ("load", "disks")


def machines(**more):
    return cells.Cell(len(MACHINES), joining=True, **more)


def serves(c, i):
    """Whether the machine's own cell does."""
    return c.chubby("ls", "/ls/local", servers=c.clients_at(i), check=False).returncode == 0


def orders(c):
    """The list of all servers, as different programs may have it."""
    return [",".join(map(c.clients_at, order)) for order in itertools.permutations(MACHINES)]


def try_lock(c, servers):
    return c.chubby("lock", "--try", JOB, "--", "true", servers=servers, check=False)


@case
def a_cell_on_each_machine():
    """nobody gets a lock, and all say that `chubbyd init` is to be run once"""
    with machines(started=False) as c:
        for i in MACHINES:
            c.make(i)
            c.start(i)
            cells.wait_for(f"cell {i}", lambda: serves(c, i))
        for servers in orders(c):
            r = try_lock(c, servers)
            assert r.returncode == UNAVAILABLE and "run `chubbyd init` once" in r.stderr, r
            assert sum(c.clients_at(i) in r.stderr for i in MACHINES) == 2, r.stderr
        r = c.chubby("status", check=False)
        assert r.returncode == USAGE and "different cells" in r.stderr, r
        r = c.chubby("doctor", "--json", check=False)
        found = [f for f in json.loads(r.stdout)["findings"] if f["verdict"] == "wrong"
                 and f["about"] not in OF_A_BUSY_MACHINE]
        assert r.returncode == 1 and [f["about"] for f in found] == ["cell"], found
        # Each is a good cell for those who mean it alone.
        assert try_lock(c, c.clients_at(2)).returncode == 0


@case
def made_on_each_machine():
    """replicas of one cell that were made separately have no master, and the cause is named"""
    with machines(started=False) as c:
        for i in MACHINES:
            c.make()
            os.renames(c.directory(i), c.path("own", str(i)))
        c.take_directories(c.path("own"))
        c.start(*MACHINES)

        def named():
            r = c.chubby("status", check=False)
            return r.returncode == USAGE and "different cells" in r.stderr
        cells.wait_for("status to name the cause", named)
        r = c.chubby("ls", "/ls/local", "--timeout", "3s", check=False)
        assert r.returncode == UNAVAILABLE and "different cells" in r.stderr, r


@case
def one_machine_apart():
    """one machine with a cell of its own disturbs nobody in the other one"""
    with machines() as c:
        c.lose_disk(3)
        c.make(3)
        c.start(3)
        cells.wait_for("the other cell", lambda: serves(c, 3))
        c.hold_lock(JOB)
        for servers in orders(c):
            r = try_lock(c, servers)
            assert r.returncode == BUSY, r


@case
def forgotten_by_a_restore():
    """a replica that was forgotten when its cell was restored is named, and not counted on"""
    with machines() as c:
        backup, restored = (os.path.join(c.data, name) for name in ("backup", "restored"))
        c.chubby("backup", backup)
        subprocess.run([cells.CHUBBYD, "restore", backup, "--out", restored, *c.replica_options(),
                        "--lock-wait", "0"], check=True, stdout=subprocess.DEVNULL)
        c.kill(1, 2)
        c.take_directories(restored, 1, 2)
        c.start(1, 2)
        cells.wait_for("a master of the new cell", lambda: c.master() in (1, 2))

        def found():
            r = c.chubby("doctor", "--json", check=False)
            return {f["about"]: f for f in json.loads(r.stdout)["findings"]
                    if f["verdict"] == "wrong" and f["about"] not in OF_A_BUSY_MACHINE}

        def both_follow():
            told = found()
            finding = told.get("redundancy", {}).get("finding", "")
            return told if "cannot tolerate another failure: 2 of 3" in finding else None
        told = cells.wait_for("both to follow", both_follow)
        assert set(told) == {"replicas", "redundancy"}, told
        assert "replica 3 " in told["replicas"]["finding"], told
        assert "another cell" in told["replicas"]["finding"], told
        assert "stop it" in told["replicas"]["advice"], told
