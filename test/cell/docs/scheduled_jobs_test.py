"""The recipes of docs/scheduled-jobs.md, with their real frameworks: three instances with skewed
clocks run a job through a failover of the cell, and through the stop of an instance.
"""
import collections
import contextlib
import os
import shlex
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from lib import cases
from lib import cell as cells
from lib.cases import case

sys.path.append(os.path.join(cells.TOP, "test", "cell", "exclusion"))
import schedulers  # noqa: E402
from schedulers import PERIOD_S  # noqa: E402

SKEWS_S = (0, 0.2, 0.4)
TICKS = 4  # in each phase
cases.side_by_side(3)


@cases.share
@contextlib.contextmanager
def built():
    cases.needs("faketime")
    with tempfile.TemporaryDirectory() as room, contextlib.chdir(room):
        yield schedulers.ticking()


class Instances:
    """Each run appends a line with its tick and the skew of its instance to one file."""

    def __init__(self, c, command):
        self.c, self.log = c, Path(c.path("runs"))
        env = dict(c.env, PATH=f"{os.path.dirname(cells.CHUBBY)}:{os.environ['PATH']}",
                   PYTHONPATH=f"{cells.TOP}/libchubby/python", PYTHONDONTWRITEBYTECODE="1",
                   CHUBBY_LIBRARY=f"{cells.BUILD}/libchubby/libchubby.so")
        self.running = {}
        for skew in SKEWS_S:
            os.mkdir(c.path(f"instance-{skew}"))
            with open(self.log, "ab") as log:
                self.running[skew] = subprocess.Popen(
                    shlex.split(command), env=dict(env, SKEW=str(skew)), stdout=log,
                    cwd=c.path(f"instance-{skew}"))

    def runs(self):
        words = [line.split() for line in self.log.read_text(encoding="utf-8").splitlines()]
        return [(int(w[1]), float(w[2])) for w in words if w[:1] == ["run"]]

    def phase(self):
        """Returns the runs of the next ticks."""
        first = int(time.time() / PERIOD_S) + 2
        cells.wait_for("more ticks", lambda: any(t >= first + TICKS for t, _ in self.runs()),
                       2 * cases.HANG_S)
        return first, [run for run in self.runs() if first <= run[0] < first + TICKS]

    def all_ticks_run(self):
        first, runs = self.phase()
        cases.assert_timely({t for t, _ in runs} == set(range(first, first + TICKS)),
                            f"a tick was skipped: {runs}")


def trial(command, election=None, candidates=len(SKEWS_S)):
    with cells.Cell(3, tls=True) as c:
        i = Instances(c, command)
        cells.wait_for("a run", i.runs, 2 * cases.HANG_S)
        if election:
            cells.wait_for("all candidates", lambda: [
                len(x["holders"] + x["waiters"]) for x in c.locks(election)] == [candidates])
        i.all_ticks_run()
        c.fail_over()
        i.all_ticks_run()
        before = i.runs()
        assert not election or len({skew for _, skew in before}) == 1, before
        stopped = before[-1][1]
        i.running[stopped].terminate()
        i.running[stopped].wait(cases.HANG_S)
        cells.wait_for("a successor", lambda: i.runs()[-1][1] != stopped, 2 * cases.HANG_S)
        i.all_ticks_run()
        runs = i.runs()
        repeats = [t for t, n in collections.Counter(t for t, _ in runs).items() if n > 1]
        # A change of the leader may repeat the tick at which it happens, as the page says.
        allowed = [a[0] for a, b in zip(runs, runs[1:]) if election and a[1] == stopped != b[1]]
        assert set(repeats) <= set(allowed), cases.violated(f"repeated ticks: {runs}")
        print(f"{len(runs)} runs in {runs[-1][0] - runs[0][0] + 1} ticks, {len(repeats)} repeated")


@case
def gocron(commands):
    """gocron runs in the leader alone"""
    trial(commands["gocron"], "/ls/local/gocron")


@case
def apscheduler(commands):
    """APScheduler runs in one of six workers of gunicorn"""
    trial(commands["apscheduler"], "/ls/local/apscheduler", 2 * len(SKEWS_S))


@case
def celery(commands):
    """one Celery beat sends the tasks"""
    trial(commands["celery"], "/ls/local/beat")


@case
def gocron_claims(commands):
    """with a claim for each tick, gocron never repeats one"""
    trial(commands["gocron_claims"])


@case
def apscheduler_claims(commands):
    """with a claim for each tick, APScheduler never repeats one"""
    trial(commands["apscheduler_claims"])
