"""Cells of one name whose servers stand in one list: somebody made one on each machine, where there
should have been one on all of them. No lock is granted twice, and everybody says what is wrong."""
import itertools
import json
import os
import shutil
import subprocess

from lib import cell as cells
from lib.machines import Machines

JOB = "/ls/local/job"
MACHINES = (1, 2, 3)
# Of those that chubby(1) lists.
USAGE, UNAVAILABLE, BUSY = 64, 69, 75
# What doctor finds wrong after one stall or one write of 200 ms.
OF_A_BUSY_MACHINE = ("load", "disks")


class Apart(Machines):
    """Machines that are in different cells: those of one group are in the same."""

    def __init__(self, *groups):
        super().__init__(sum(len(group) for group in groups))
        for group in groups:
            for i in group:
                shutil.rmtree(self.directory(i))
            self.make(*group)
            self.start(*group)

    def served(self, i):
        """By the machine's own cell."""
        return self.chubby("ls", "/ls/local", servers=self.clients_at(i), check=False)

    def orders(self):
        """The list of all servers, as different programs may have it."""
        return [",".join(self.clients_at(i) for i in order)
                for order in itertools.permutations(MACHINES)]


def try_lock(c, servers):
    return c.chubby("lock", "--try", JOB, "--", "true", servers=servers, check=False)


def a_cell_on_each_machine():
    """nobody gets a lock, and all say that `chubbyd init` is to be run once"""
    with Apart((1,), (2,), (3,)) as c:
        for i in MACHINES:
            cells.wait_for(f"cell {i}", lambda i=i: c.served(i).returncode == 0)
        for servers in c.orders():
            r = try_lock(c, servers)
            assert r.returncode == UNAVAILABLE and "run `chubbyd init` once" in r.stderr, r
            assert sum(c.clients_at(i) in r.stderr for i in MACHINES) == 2, r.stderr
        r = c.chubby("status", check=False)
        assert r.returncode == USAGE and "different cells" in r.stderr, r
        r = c.chubby("doctor", "--json", check=False)
        found = [f for f in json.loads(r.stdout)["findings"] if f["verdict"] == "wrong"]
        assert r.returncode == 1 and [f["about"] for f in found] == ["cell"], found
        # Each is a good cell for those who mean it alone.
        assert try_lock(c, c.clients_at(2)).returncode == 0


def made_on_each_machine():
    """replicas of one cell that were made separately have no master, and the cause is named"""
    with Machines(len(MACHINES)) as c:
        for i in MACHINES:
            os.rename(c.directory(i), os.path.join(c.data, f"own-{i}"))
            for other in MACHINES:
                shutil.rmtree(c.directory(other), ignore_errors=other == i)
            if i != MACHINES[-1]:
                c.make(*MACHINES)
        for i in MACHINES:
            os.rename(os.path.join(c.data, f"own-{i}"), c.directory(i))
        c.start(*MACHINES)

        def named():
            r = c.chubby("status", check=False)
            return r.returncode == USAGE and "different cells" in r.stderr
        cells.wait_for("status to name the cause", named)
        r = c.chubby("ls", "/ls/local", "--timeout", "3s", check=False)
        assert r.returncode == UNAVAILABLE and "different cells" in r.stderr, r


def one_machine_apart():
    """one machine with a cell of its own disturbs nobody in the other one"""
    with Machines(len(MACHINES)) as c:
        c.start(*MACHINES)
        c.wait_whole()
        c.lose_disk(3)
        c.make(3)
        c.start(3)
        cells.wait_for("the other cell", lambda: c.chubby(
            "ls", "/ls/local", servers=c.clients_at(3), check=False).returncode == 0)
        holder = subprocess.Popen(
            [cells.CHUBBY, "lock", "--timeout", "30s", JOB, "--", "sh", "-c",
             "echo; exec sleep 1000"],
            env=dict(os.environ, CHUBBY_SERVERS=c.servers, CHUBBY_CELL="local"),
            stdout=subprocess.PIPE)
        try:
            assert holder.stdout.readline() == b"\n"
            for order in itertools.permutations(MACHINES):
                r = try_lock(c, ",".join(c.clients_at(i) for i in order))
                assert r.returncode == BUSY, r
        finally:
            holder.terminate()
            holder.communicate(timeout=30)


def forgotten_by_a_restore():
    """a replica that was forgotten when its cell was restored is named, and not counted on"""
    with Machines(len(MACHINES)) as c:
        c.start(*MACHINES)
        c.wait_whole()
        backup, restored = (os.path.join(c.data, name) for name in ("backup", "restored"))
        c.chubby("backup", backup)
        subprocess.run([cells.CHUBBYD, "restore", backup, "--out", restored, *(
            f"--replica={i}={c.clients_at(i)},{c.peers_at(i)}" for i in MACHINES)], check=True,
            stdout=subprocess.DEVNULL)
        for i in (1, 2):
            c.lose_disk(i)
            os.rename(os.path.join(restored, str(i)), c.directory(i))
        c.start(1, 2)
        cells.wait_for("a master of the new cell", lambda: c.master() in (1, 2))

        def found():
            r = c.chubby("doctor", "--json", check=False)
            return {f["about"]: f for f in json.loads(r.stdout)["findings"]
                    if f["verdict"] == "wrong" and f["about"] not in OF_A_BUSY_MACHINE}

        def both_follow():
            told = found()
            finding = told.get("redundancy", {}).get("finding", "")
            return told if "no further replica may fail: 2 of 3" in finding else None
        told = cells.wait_for("both to follow", both_follow)
        assert set(told) == {"replicas", "redundancy"}, told
        assert "replica 3 " in told["replicas"]["finding"], told
        assert "another cell" in told["replicas"]["finding"], told
        assert "stop it" in told["replicas"]["advice"], told


if __name__ == "__main__":
    cells.run(a_cell_on_each_machine, made_on_each_machine, one_machine_apart,
              forgotten_by_a_restore)
