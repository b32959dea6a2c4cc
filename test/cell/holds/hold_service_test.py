"""Services that use chubby_hold.h over TLS write gapless invoice numbers to fenced PostgreSQL
through every kind of fault, and exit promptly on SIGTERM.

usage: test/cell/run hold_service [--rounds N] [--seed N]
"""
import contextlib
import os
import pathlib
import random
import signal
import subprocess
import sys
import tempfile
import time

import hold_cell
from lib import cell as cells
from lib import cases, processes
from lib.cases import case

sys.path.append(os.path.join(cells.TOP, "test", "cell", "fencing"))
import fences  # noqa: E402

ROUNDS = cases.option("rounds", 1, release=3, nightly=20)
PROGRAM = hold_cell.program("hold_invoices")
LOCK = "/ls/local/invoices"
LEASE_S, GRACE_S = 2, 2
cases.side_by_side(2)


@contextlib.contextmanager
def database():
    if not os.path.exists(PROGRAM):
        raise cases.Missing("hold_invoices is not built; it needs libpq-dev")
    with fences.started("postgresql") as db:
        db.install()
        # A unique index would hide a second writer.
        db.run("CREATE TABLE invoices (number bigint, token bigint, pid int)")
        db.run("CREATE INDEX ON invoices (number)")
        yield db


class Service(subprocess.Popen):
    def __init__(self, c, db, lock=LOCK, lease_s=LEASE_S, grace_s=GRACE_S):
        with tempfile.NamedTemporaryFile(dir=c.data, delete=False) as log:
            super().__init__([PROGRAM, db.url(), lock, str(lease_s), str(grace_s)], env=c.env,
                             stdout=log)
        self.log = pathlib.Path(log.name)
        cells.wait_for("the service to start", self.states, interval=0.001)

    def states(self):
        assert self.poll() is None, f"a service exited with status {self.returncode}"
        return self.log.read_text().split()

    def leads(self):
        return self.states()[-1] == "leading"


def terminate(services, what):
    began = time.monotonic()
    for s in services:
        s.terminate()
    assert [s.wait(cases.HANG_S) for s in services] == [0] * len(services)
    took_s = time.monotonic() - began
    print(f"SIGTERM {what}: {took_s:.2f} s")
    cases.within(3, took_s, f"SIGTERM {what}")


class Office:
    """Three services. Each fault returns whether it must lead to a new token."""

    def __init__(self, c, db):
        self.c, self.db = c, db
        self.services = [Service(c, db) for _ in range(3)]

    def progress(self, above=0):
        """Waits for new invoices with a token above this one, and returns their token and pid."""
        (last,), = self.db.run("SELECT coalesce(max(number), 0) FROM invoices")
        return cells.wait_for("new invoices", lambda: self.db.run(
            "SELECT token, pid FROM invoices WHERE number > %s AND token > %s "
            "ORDER BY number DESC LIMIT 1", last + 3, above))[0]

    def all_contend(self):
        return [len(x["holders"] + x["waiters"]) for x in self.c.locks(LOCK)] == [3]

    def pause(self, leader, how=signal.SIGSTOP):
        leader.send_signal(how)
        cells.wait_for("a pause", lambda: processes.state_of(leader.pid) == "T" or
                       not leader.leads())
        if processes.state_of(leader.pid) != "T":
            raise cases.Late("the leader lost its lock before the pause")
        self.progress()
        leader.send_signal(signal.SIGCONT)
        return True

    def pause_in_transaction(self, leader):
        return self.pause(leader, signal.SIGUSR1)

    def revoke(self, _):
        self.c.chubby("revoke", "--yes", LOCK, check=False)
        return True

    def end_sessions(self, _):
        for s in self.services:
            hold_cell.end_sessions(self.c, s.pid)
        return True

    def fail_over(self, _):
        self.c.fail_over()
        return False

    def outage(self, _):
        self.c.kill(1, 2, 3)
        time.sleep(LEASE_S + GRACE_S + 1)
        cells.wait_for("the leader to stop", lambda: not any(s.leads() for s in self.services))
        self.c.start(1, 2, 3)
        self.c.wait_whole()
        return True


@case
def invoices():
    """numbers have no gap or duplicate, and all three services contend again after each fault"""
    rng = random.Random(cases.seed())
    with database() as db, cells.Cell(3, tls=True, by_hand=True, lease_ms=1000) as c:
        o = Office(c, db)
        faults = [o.pause, o.pause_in_transaction, o.revoke, o.end_sessions, o.fail_over,
                  o.outage] * ROUNDS
        rng.shuffle(faults)
        for fault in faults:
            token, pid = o.progress()
            o.progress(token if fault(next(s for s in o.services if s.pid == pid)) else 0)
            cells.wait_for(f"three contenders after {fault.__name__}", o.all_contend)
        terminate(o.services, "after the faults")
        numbers, tokens = zip(*db.run("SELECT number, token FROM invoices ORDER BY number"))
        assert list(numbers) == list(range(1, len(numbers) + 1)), cases.violated(numbers)
        assert list(tokens) == sorted(tokens), cases.violated(tokens)
        reused = db.run("SELECT token FROM invoices GROUP BY 1 HAVING count(DISTINCT pid) > 1")
        assert not reused, cases.violated(reused)
        print(f"{len(numbers)} invoices, {len(set(tokens))} tokens, {len(faults)} faults")


def leader_and_standby(c, db, lock, lease_s):
    pair = [Service(c, db, lock, lease_s, grace_s=120) for _ in range(2)]
    cells.wait_for("a leader and a standby", lambda: any(s.leads() for s in pair) and
                   any(x["waiters"] for x in c.locks(lock)))
    return sorted(pair, key=Service.leads, reverse=True)


@case
def sigterm():
    """a service exits while it connects, stands by, leads or is in jeopardy, in any cell state"""
    with database() as db, cells.Cell(1, tls=True, by_hand=True) as c:
        leader, standby = leader_and_standby(c, db, LOCK, 60)
        terminate([Service(c, db)], "while connecting")
        terminate([standby], "while standing by")
        terminate([leader], "while leading")
        cells.wait_for("the lock to be free", lambda: not c.locks())
        for state, fault in ("frozen", c.pause), ("dead", c.kill):
            safe = leader_and_standby(c, db, f"{LOCK}-{state}", 60)
            lapsing = leader_and_standby(c, db, f"{LOCK}-{state}-lapsing", LEASE_S)
            fault(1)
            connecting = Service(c, db)
            cells.wait_for("a lease to run out", lambda: not any(s.leads() for s in lapsing))
            terminate([*safe, *lapsing, connecting], f"in all states with a {state} cell")
            if c.paused:
                c.resume(1)
                c.wait_master()
