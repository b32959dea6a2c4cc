"""libchubby/examples/service.c, in the production profile: it leads, saves a checkpoint, reloads
its configuration and reports the leader through every kind of outage, with one session.
"""
import contextlib
import os
import pathlib
import signal
import subprocess

import hold_cell
from lib import cases, production
from lib import cell as cells
from lib.cases import case

production.select()
PROGRAM = os.path.join(hold_cell.PROGRAMS, "libchubby", "examples", "example_service")
APP = "/ls/local/app"
# The shipped lease of a session and its grace period, after which the client gives it up.
LONG_OUTAGE_S = 12 + 45 + 3


class Service(subprocess.Popen):
    def __init__(self, c, name):
        self.name, self.log = name, pathlib.Path(c.path(f"{name}.log"))
        with open(self.log, "wb") as log:
            super().__init__([PROGRAM, name], env=c.env, stderr=log)

    def said(self, what):
        text = self.log.read_text(encoding="utf-8")
        assert self.poll() is None, text
        return [line.partition(": ")[2] for line in text.splitlines() if line.startswith(what)]


class Office:
    def __init__(self, c):
        self.c, self.changes = c, 0
        self.services = [Service(c, name) for name in ("one", "two")]

    def works(self, running=None):
        """Waits until all running services agree, and returns the leader."""
        def leader():
            names = {"".join(s.said("leader")[-1:]) for s in running}
            return next((s for s in running if names == {s.name} and
                         len(s.said("checkpoint")) > seen[s.name]), None)

        running = running or self.services
        seen = {s.name: len(s.said("checkpoint")) for s in running}
        found = cells.wait_for("a working leader that all know", leader, 4 * cases.HANG_S)
        self.changes += 1
        self.c.chubby("put", f"{APP}/config", str(self.changes))
        cells.wait_for("the new configuration", lambda: all(
            s.said("config")[-1:] == [str(self.changes)] for s in running))
        return found

    def other(self, service):
        return next(s for s in self.services if s is not service)


@cases.story
@contextlib.contextmanager
def office():
    with cells.Cell(by_hand=True) as c:
        c.kill(*c.first_machines())
        yield Office(c)


@case
def start_without_cell(o):
    """the services wait for the cell, and then have one session each"""
    cells.wait_for("their warnings", lambda: all(s.said("libchubby") for s in o.services))
    o.c.start(*o.c.first_machines())
    o.works()
    assert [len(hold_cell.sessions(o.c, s.pid)) for s in o.services] == [1, 1]


@case
def failover(o):
    """the leader stays through a failover"""
    leader = o.works()
    o.c.fail_over()
    cases.assert_timely(o.works() is leader, "the leader has changed")


@case
def ended_sessions(o):
    """both services continue after an operator has ended their sessions"""
    for s in o.services:
        hold_cell.end_sessions(o.c, s.pid)
    o.works()


@case
def paused_leader(o):
    """a leader that resumes after its successor has begun saves nothing"""
    former = o.works()
    former.send_signal(signal.SIGSTOP)
    successor = o.works([o.other(former)])
    last = int(successor.said("checkpoint")[-1])
    former.send_signal(signal.SIGCONT)
    assert o.works() is successor
    assert all(int(n) < last for n in former.said("checkpoint")), cases.violated(former.log)


@case
def long_outage(o):
    """they continue after an outage that outlasts their sessions' grace period"""
    o.c.kill(*o.c.first_machines())
    with contextlib.suppress(subprocess.TimeoutExpired):
        o.services[0].wait(LONG_OUTAGE_S)
    o.c.start(*o.c.first_machines())
    o.works()


@case
def checkpoints(o):
    """no checkpoint was saved twice, and the services exit on SIGTERM"""
    saved = [n for s in o.services for n in s.said("checkpoint")]
    assert len(saved) == len(set(saved)), cases.violated(sorted(map(int, saved)))
    for s in o.services:
        s.terminate()
    assert [s.wait(cases.HANG_S) for s in o.services] == [0, 0]
