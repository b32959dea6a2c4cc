"""Many clients lose their master at the same moment: all come back, and no session is lost. What
they ask meanwhile is counted, since times depend on the machine; those are for test/bench/run.
"""
import contextlib
import json
import subprocess

from lib import cases
from lib import cell as cells
from lib.cases import case

SESSIONS = 1000
PROCESSES = 2


@cases.share
@contextlib.contextmanager
def plain_build():
    cells.needs_plain_build("are too slow for so many clients")
    yield


class Crowd:
    """Sessions that only stay, with a file open each."""

    def __init__(self, c, *options):
        self.count = SESSIONS // PROCESSES
        self.processes = [subprocess.Popen(
            [cells.DRIVER, "idle", "--peer", "chubby", "--servers", c.servers, "--prefix",
             f"crowd-{i}", "--first", str(i * self.count), "--clients", str(self.count), *options],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) for i in range(PROCESSES)]

    def __enter__(self):
        for p in self.processes:
            assert json.loads(p.stdout.readline())["sessions"] == self.count
        return self

    def __exit__(self, kind, value, trace):
        for p in self.processes:
            p.kill()
            p.communicate()


def sessions(c):
    found = json.loads(c.chubby("--json", "sessions").stdout)["sessions"]
    return {s["session"] for s in found if s["command"] == "bench"}


def master_lost(c, *options):
    """How many requests the replicas heard that were not master, while all clients came back."""
    with Crowd(c, *options):
        c.hold_restarts()
        before, old = sessions(c), c.wait_master()
        assert len(before) == SESSIONS, len(before)
        left = [i for i in range(1, c.replicas + 1) if i != old]
        counted = {i: c.metrics(i) for i in left}
        c.kill(old)
        master = c.wait_master(other_than=old)
        # Each has a KeepAlive there, which waits.
        cells.wait_for("all clients at the new master", lambda: any(
            m["is_master"] and m["held_calls"] >= SESSIONS for m in map(c.metrics, left)), 100)
        assert sessions(c) == before, "sessions were lost"
        now = {i: c.metrics(i) for i in left}
        elections = now[master]["elections_total"] - counted[master]["elections_total"]
        cases.assert_timely(elections == 1, now)
        asked = sum(now[i]["requests_total"] - counted[i]["requests_total"]
                    for i in left if i != master)
        c.allow_restarts()
    print(f"     {asked} questions of {SESSIONS} clients to replicas that are not master")
    return asked


@case
def one_process():
    """the sessions of a process ask once for all of them"""
    with cells.Cell(5, lease_ms=cells.DEFAULTS) as c:
        assert master_lost(c) <= SESSIONS / 2


@case
def own_connections():
    """clients with a connection each come back, with a few questions each"""
    with cells.Cell(5) as c:
        # Some 2 where there are processors for all, 3 on a busy machine; it was 20 once.
        assert master_lost(c, "--own-connections") <= 6 * SESSIONS
