"""Each recipe with three healthy participants and one bad one. Every row of TABLE is a case.

By default, a row counts progress. The bad participant's lease and lock-delay are a minute each,
which is longer than the test waits, so the others cannot pass by outwaiting it.

With CHUBBY_TEST_LONG=1, the bad participant has the product's default settings. A row then compares
the healthy participants with three that work alone, at the same time, on a second cell.
"""
import contextlib
import os
import pathlib
import shlex
import signal
import subprocess
import sys
import time
from typing import NamedTuple

from crew import Participant, lines, running_shards
from lib import cases
from lib import cell as cells

PATH = "/ls/local/recipe"
SHARDS = 24
RATIO = 0.7
WINDOW_S = 30  # This covers the default lease and lock-delay, 12 s and 15 s.
JOB_S = 0.3 if cases.LONG else 0.05
BACKLOG = 200 if cases.LONG else 40


class Row(NamedTuple):
    recipe: str
    fault: str
    slots: int = 3
    expires_soon: bool = False  # The bad participant has a lease of 1 s and no lock-delay.


TABLE = [
    Row("shards", "crash_loops"),
    Row("shards", "is_stopped"),
    Row("shards", "always_fails"),
    Row("shards", "dies_waiting"),
    Row("queue", "crash_loops"),
    Row("queue", "is_stopped"),
    Row("queue", "always_fails"),
    Row("queue", "dies_waiting"),
    Row("queue", "is_stopped_waiting"),
    # A crashed or stopped holder must keep its slot for its lease plus its lock-delay, so these two
    # rows have a slot for each of the four participants. A crash loop costs only one slot if that
    # time is no longer than the interval between crashes, which is a second here. With the default
    # settings, the same loop would occupy every slot.
    Row("semaphore", "crash_loops", slots=4, expires_soon=True),
    Row("semaphore", "is_stopped", slots=4),
    Row("semaphore", "always_fails"),
    Row("semaphore", "dies_waiting"),
    Row("semaphore", "is_stopped_waiting"),
    # There is only one leader, so a bad one delays everybody until it expires. Elections and
    # barriers are checked for progress, but not for throughput.
    Row("election", "crash_loops", expires_soon=True),
    Row("election", "is_stopped", expires_soon=True),
    Row("election", "always_fails"),
    Row("election", "dies_waiting", expires_soon=True),
    Row("barrier", "dies_waiting"),
    Row("barrier", "is_stopped_waiting"),
]

# Healthy work does not finish while the file `hold` exists, which makes a newcomer wait.
HOLD = "while [ -e hold ]; do sleep 0.1; done"
JOB = f"echo >>healthy; {HOLD}; exec sleep {JOB_S}"
SHARD = f"trap '{HOLD}; exit' TERM; sleep 600 & echo $CHUBBY_SHARD $! >>healthy; wait"
HANGS = "echo >>bad; exec sleep 600"
FAILS = "echo >>bad; sleep 0.05; exit 1"
FILL = f"""
import chubby
with chubby.Client() as client:
    for _ in range({BACKLOG}):
        client.queue("{PATH}").put(b"job")
"""

cases.side_by_side(5)


class Group:
    """The participants of one row, on a cell of their own."""

    def __init__(self, stack, row):
        self.stack, self.row, self.healthy = stack, row, []
        self.cell = stack.enter_context(cells.Cell(1, by_hand=True))

    def start(self, script, lease=None, lock_delay=None, **how):
        words = {"shards": ["shards", "--kill-after", "60", PATH, str(SHARDS)],
                 "queue": ["queue", "take", PATH],
                 "semaphore": ["lock", "--slots", str(self.row.slots), PATH],
                 "election": ["elect", PATH],
                 "barrier": ["barrier", PATH, "3"]}[self.row.recipe]
        options = ["--lease", lease] if lease else []
        if self.row.recipe != "barrier":
            options += ["--lock-delay", lock_delay] if lock_delay else []
            words += ["--", "sh", "-c", script]
        return self.stack.enter_context(
            Participant(self.cell, [cells.CHUBBY, words[0], *options, *words[1:]], **how))

    def start_bad(self, script, **how):
        times = ("1", "0") if self.row.expires_soon else () if cases.LONG else ("60", "60")
        return self.start(script, *times, **how)

    def fill(self):
        subprocess.run([sys.executable, "-B", "-c", FILL], check=True, env=dict(
            self.cell.env, PYTHONPATH=os.path.join(cells.TOP, "libchubby", "python"),
            CHUBBY_LIBRARY=os.path.join(cells.BUILD, "libchubby", "libchubby.so")))

    def start_healthy(self):
        if self.row.recipe == "queue":
            self.fill()
            # Each job adds another, so that the queue never runs empty.
            script = f"{shlex.quote(cells.CHUBBY)} queue put {PATH} job; {JOB}"
            self.healthy = [self.start(script) for _ in range(3)]
        elif self.row.recipe == "shards":
            self.healthy = [self.start(SHARD) for _ in range(3)]
            cells.wait_for("a balanced group", self.is_balanced)
        else:
            self.healthy = [self.start(JOB) for _ in range(3)]

    def is_balanced(self):
        holders = [h["pid"] for lock in self.cell.locks() if "/shard-" in lock["path"]
                   for h in lock["holders"]]
        return self.running() == SHARDS and all(
            holders.count(p.process.pid) == SHARDS // 3 for p in self.healthy)

    def is_waiting(self, pid):
        if self.row.recipe == "barrier":
            return "waiter-" in self.cell.chubby("ls", PATH, check=False).stdout
        if self.row.recipe in ("queue", "semaphore"):
            return any(party["pid"] == pid for party in self.cell.line(PATH))
        return any(party["pid"] == pid for lock in self.cell.locks()
                   if not lock["path"].endswith("/gate") for party in lock["waiters"])

    def wait_lines(self, name, count):
        cells.wait_for(f"{count} starts of {name} work",
                       lambda: len(lines(self.cell, name)) >= count)

    def running(self):
        return len(running_shards(self.cell, "healthy"))

    def completed(self):
        return [p.statuses.count(0) for p in self.healthy]


# ---- Each fault starts the group, and returns once the bad participant has done its harm. --------

def crash_loops(g):
    def crash(process):
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(1)
        # The first crash must interrupt work, however slow the machine is.
        cells.wait_for("bad work", lambda: lines(g.cell, "bad") or process.poll() is not None)
        process.kill()
        process.wait()

    g.start_healthy()
    bad = g.start_bad(HANGS, wait=crash)
    cells.wait_for("three crashes", lambda: bad.statuses.count(-signal.SIGKILL) >= 3)


def is_stopped(g):
    g.start_healthy()
    bad = g.start_bad(HANGS)
    g.wait_lines("bad", SHARDS // 4 if g.row.recipe == "shards" else 1)
    bad.process.send_signal(signal.SIGSTOP)


def always_fails(g):
    g.start_healthy()
    g.start_bad(FAILS)
    g.wait_lines("bad", SHARDS // 4 if g.row.recipe == "shards" else 3)


def dies_waiting(g, how=signal.SIGKILL):
    hold = pathlib.Path(g.cell.path("hold"))
    # An empty queue or barrier makes the first participant wait. Other recipes must be occupied.
    if g.row.recipe == "shards":
        g.start_healthy()
        hold.touch()
    elif g.row.recipe in ("semaphore", "election"):
        hold.touch()
        g.start_healthy()
        g.wait_lines("healthy", 3 if g.row.recipe == "semaphore" else 1)
    bad = g.start_bad(HANGS, restarts=False)
    cells.wait_for("the bad participant to wait", lambda: g.is_waiting(bad.process.pid))
    bad.process.send_signal(how)
    assert not lines(g.cell, "bad")
    hold.unlink(missing_ok=True)
    if not g.healthy:
        g.start_healthy()


def is_stopped_waiting(g):
    dies_waiting(g, signal.SIGSTOP)


FAULTS = {f.__name__: f for f in (crash_loops, is_stopped, always_fails, dies_waiting,
                                  is_stopped_waiting)}


# ---- verdicts ------------------------------------------------------------------------------------

def check_progress(g):
    if g.row.recipe == "shards":
        # A worker that always fails steps aside, so it does not even keep its own share.
        least = SHARDS if g.row.fault == "always_fails" else RATIO * SHARDS
        cells.wait_for(f"{least:.0f} running shards", lambda: g.running() >= least)
        return
    before = g.completed()
    cells.wait_for("three more rounds of every healthy participant", lambda: all(
        now >= then + 3 for now, then in zip(g.completed(), before)))


def check_ratio(g, alone):
    totals = {x: -sum(x.completed()) for x in (g, alone)}
    for _ in range(WINDOW_S):
        time.sleep(1)
        for x in totals:
            totals[x] += x.running() if x.row.recipe == "shards" else 0
    beside, without = (total + sum(x.completed()) for x, total in totals.items())
    unit = "shard-seconds" if g.row.recipe == "shards" else "jobs"
    result = f"{g.row.recipe} {g.row.fault}: {beside} of {without} {unit}, {beside / without:.0%}"
    print(result, flush=True)
    assert beside >= RATIO * without, result


def case_of(row):
    def run():
        with contextlib.ExitStack() as stack:
            g = Group(stack, row)
            if cases.LONG and row.recipe in ("shards", "queue", "semaphore"):
                alone = Group(stack, row)
                alone.start_healthy()
                FAULTS[row.fault](g)
                check_ratio(g, alone)
            else:
                FAULTS[row.fault](g)
                check_progress(g)
            assert not any(status for p in g.healthy for status in p.statuses), \
                lines(g.cell, "participants.log")[-10:]

    run.__doc__ = f"three participants continue beside one that {row.fault.replace('_', ' ')}"
    return cases.case(run)


globals().update({f"{row.recipe}_{row.fault}": case_of(row) for row in TABLE})
