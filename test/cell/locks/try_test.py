"""Who asks for a lock without waiting for it gets an answer soon, also where there is no master."""
import os
import subprocess
import time

from lib import cell as cells
from lib import cases, raw
from lib.cases import case

TRY = os.path.join(cells.BUILD, "test", "cell", "try")
PATH = "/ls/local/try"
TRY_S = 3  # for which a try waits for a master
SOON_S = cases.bound(9)  # Other calls wait for the grace period, which is 45 s.


class Tries:
    """A connected client."""

    def __init__(self, c):
        self.process = subprocess.Popen([TRY, PATH], env=c.env, text=True, stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE)
        assert self.process.stdout.readline() == "ready\n"

    def ask(self, form):
        """The code, and the seconds that it took."""
        self.process.stdin.write(form + "\n")
        self.process.stdin.flush()
        code, ms = self.process.stdout.readline().split()
        return code, int(ms) / 1000

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.stdin.close()
        self.process.wait(30)


@case
def no_master():
    """without a master: UNAVAILABLE, soon, in each form; and no lock stays taken"""
    with cells.Cell(3) as c, Tries(c) as tries:
        for form in ("acquire", "start", "lock"):
            for i in (1, 2, 3):
                c.pause(i)
            code, seconds = tries.ask(form)
            assert code == "UNAVAILABLE" and seconds < SOON_S, f"{form}: {code}, {seconds} s"
            for i in (1, 2, 3):
                c.resume(i)
            c.wait_master()
            # What the cell granted after all is given back: another client gets the lock.
            cells.wait_for("a free lock", lambda: c.chubby(
                "lock", "--try", PATH, "--", "true", check=False).returncode == 0)
            assert tries.ask("acquire")[0] == "OK"
            assert tries.ask("release")[0] == "OK"


@case
def failover():
    """while the cell changes its master: the lock"""
    with cells.Cell(lease_ms=cells.SHORT_LEASE_MS) as c, Tries(c) as tries:
        for form in ("acquire", "start", "lock"):
            master = c.wait_master()
            c.hold_restarts()  # Otherwise the same replica could be elected again.
            c.kill(master)
            code, seconds = tries.ask(form)
            cases.assert_if_in_time(code == "OK", seconds, TRY_S - 0.1, f"{form}: {code}")
            if form != "lock":
                assert tries.ask("release")[0] == "OK"
            c.kill(c.wait_master(other_than=master))
            c.allow_restarts()
            began = time.monotonic()
            r = c.chubby("lock", "--try", PATH, "--", "true", check=False)
            cases.assert_if_in_time(r.returncode == 0, time.monotonic() - began, TRY_S, r.stderr)
            c.wait_whole()


@case
def tool():
    """chubby lock --try without a master: status 69, soon; --timeout makes it wait longer"""
    with cells.Cell(3) as c:
        for i in (1, 2, 3):
            c.pause(i)
        began = time.monotonic()
        r = c.chubby("lock", "--try", PATH, "--", "true", check=False)
        seconds = time.monotonic() - began
        assert r.returncode == 69 and seconds < SOON_S, f"{r}, {seconds} s"
        p = subprocess.Popen([cells.CHUBBY, "lock", "--try", "--timeout", "60", PATH, "--", "true"],
                             env=c.env)
        try:
            p.wait(2 * TRY_S)
            raise AssertionError(f"it did not wait: {p.returncode}")
        except subprocess.TimeoutExpired:
            pass
        for i in (1, 2, 3):
            c.resume(i)
        assert p.wait(60) == 0


@case
def lost():
    """a release of a lock that an operator revoked says that it was lost, also without its node"""
    with cells.Cell(1) as c:  # The raw connection cannot follow a change of the master.
        master = raw.Raw(raw.master_of(c.servers))
        for node_stays in (True, False):
            with Tries(c) as tries:
                assert tries.ask("acquire")[0] == "OK"
                reply = master.good("RevokeLock", raw.admin_pb.RevokeLockRequest(path=PATH),
                                    "Admin")
                assert reply.revoked == 1
                if not node_stays:
                    c.chubby("rm", PATH)
                assert tries.ask("release")[0] == "LOCK_LOST"
                assert tries.ask("release")[0] == ("NOT_HELD" if node_stays else "HANDLE_STALE")
        master.close()
