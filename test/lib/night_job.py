"""The job of libchubby/examples/nightly.sh, done again and again; nightly.py judges it."""
import collections
import os
import signal
import sqlite3
import subprocess
import threading
import time

from lib import cell as cells
from lib.processes import has_ended

EXAMPLES = os.path.join(cells.BUILD, "libchubby", "examples")
JOB = os.path.join(cells.TOP, "libchubby", "examples", "nightly.sh")
PATH = "/ls/local/nightly"
LEASE_S = 2.0
PARTS = 20
# Done; refused by the table; the lock was lost, and the job stopped by `chubby lock`.
STATUSES = {0, 3, 76}


def command(database):
    return [cells.CHUBBY, "lock", "--lease", f"{int(LEASE_S)}s", "--lock-delay", "0s", PATH, "--",
            JOB, database]


def environment(c):
    return dict(c.env, FENCED_WRITE=os.path.join(EXAMPLES, "fenced_write"), PARTS=str(PARTS))


class Contender(threading.Thread):
    """Does the job again and again, as cron would on its machine."""

    def __init__(self, c, name, database):
        super().__init__(daemon=True)
        c.chubby("fence", "install", f"sqlite:{database}")
        self.database = database
        self.environment = environment(c)
        self.over = threading.Event()
        self.statuses = collections.Counter()
        self.out = open(os.path.join(c.data, f"job-{name}.out"), "w+")
        self.err = open(os.path.join(c.data, f"job-{name}.err"), "w+")

    def run(self):
        while not self.over.is_set():
            status = subprocess.call(command(self.database), env=self.environment,
                                     stdout=self.out, stderr=self.err)
            self.statuses[status] += 1

    def finish(self):
        self.over.set()
        self.join(60)
        assert not self.is_alive(), "a job does not end"
        self.out.seek(0)
        self.err.seek(0)
        written = [(int(t), row, what) for t, row, what in map(str.split, self.out)]
        return written, self.err.read()


def family(pid):
    """A process and all below it, itself first."""
    found = [pid]
    for p in found:
        try:
            with open(f"/proc/{p}/task/{p}/children") as f:
                found += map(int, f.read().split())
        except OSError:
            continue    # it ended meanwhile
    return found


def tell(pids, number):
    for pid in pids:
        try:
            os.kill(pid, number)
        except ProcessLookupError:
            continue


def pause(c, rng):
    """Stops whoever holds the lock, `chubby lock` and the job, until its lease is long over and
    another has the lock; mostly the job wakes up before its guardian. True if that was seen."""
    holders = [h for lock in c.locks(PATH) for h in lock["holders"]]
    if not holders:
        return False
    wrapper, token = holders[0]["pid"], holders[0]["token"]
    # Once the wrapper is stopped nobody starts or reaps the job; the family is complete then.
    tell([wrapper], signal.SIGSTOP)
    job = family(wrapper)[1:]
    tell(job, signal.SIGSTOP)
    if not job or has_ended(job[0]):
        tell([wrapper], signal.SIGCONT)
        return False    # it was done just then
    try:
        def taken_over():
            return any(h["token"] > token for lock in c.locks(PATH) for h in lock["holders"])
        cells.wait_for("another to take over", taken_over, 30, 0.05)
        wait_some(rng.uniform(0.2, 1.0))
        return True
    finally:
        tell(family(wrapper)[1:], signal.SIGCONT)
        awake_until = time.monotonic() + rng.choice([0, 0.1, 2, 2])
        cells.wait_for("a moment", lambda: time.monotonic() >= awake_until or
                       all(has_ended(pid) for pid in job[:1]))
        tell([wrapper], signal.SIGCONT)


def wait_some(seconds):
    threading.Event().wait(seconds)


def history_of(database):
    with sqlite3.connect(database) as db:
        return db.execute("SELECT name, value, token FROM history ORDER BY number").fetchall()


def last_job(c, database):
    """One undisturbed job in the end; its token."""
    r = subprocess.run(command(database), env=environment(c), capture_output=True, text=True,
                       timeout=60)
    assert r.returncode == 0, f"status {r.returncode}: {r.stderr}"
    written = [(int(t), row, what) for t, row, what in map(str.split, r.stdout.splitlines())]
    return written, written[0][0]
