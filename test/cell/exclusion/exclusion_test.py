"""No holder that follows the manual begins any work after its successor has begun.

ways.py has the table of holders, and each case is one event. All holders run on one machine, which
the event strikes, while their successors wait on the cell's machine. A holder and its successor
append to one file, so its lines show the order of their work without any clock. The lock history
must then agree with what the holder was told.

--ways selects holders by name, separated by commas. CI omits those that are costly to build.
"""
import concurrent.futures
import contextlib
import functools
import json
import os
import re
import shlex
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import programs
from machine import CELL_ADDRESS, Machine
from programs import DELAY_S, LEASE_S
from ways import ALL, CANNOT_KNOW, PROMISES_LESS, WAYS, fill, path_of

from lib import cases
from lib import cell as cells
from lib.cases import case
from lib.http_gateway import HttpGateway

NAMES = cases.option("ways", ",".join(name for name in WAYS if not WAYS[name].is_costly),
                     release=",".join(WAYS)).split(",")
RENEWAL_S = 2  # With a short lease, holders renew this often.
# By then, the cell has expired the sessions of paused holders.
PAUSE_S = LEASE_S + RENEWAL_S + 1
# No successor can begin sooner after a pause or a partition.
TAKEOVER_S = LEASE_S - RENEWAL_S + DELAY_S
FINISH_S = 1.5  # A holder that is still running after the takeover has shown that by then.
SECRET = "0123456789abcdef0123456789abcdef"

cases.side_by_side(1 if cases.TIMED else 4)


@cases.share
@contextlib.contextmanager
def built():
    """Gives the command of each program."""
    with tempfile.TemporaryDirectory() as room, contextlib.chdir(room):
        yield {make: make() for make in {programs.job, *(WAYS[name].program for name in NAMES)}
               if make}


class Trial:
    """Starts every holder, and then a successor that waits for it."""

    def __init__(self, c, machine, commands, event):
        self.c, self.machine, self.event = c, machine, event
        for name in NAMES:
            if WAYS[name].setup:
                c.chubby(*fill(name, WAYS[name].setup).split())
            self.start_holder(name, commands)
        self.await_all("the holder to work", lambda name: "working" in self.lines(name))
        for name in NAMES:
            with self.files(name) as files:
                subprocess.Popen([cells.CHUBBY, *fill(name, WAYS[name].successor).split(), "--",
                                  "sh", "-c", "echo successor; exec sleep 600"], **files)
        self.await_all("the successor to wait", self.has_successor)
        seen = {name: len(self.lines(name)) for name in NAMES}
        self.await_all("more work", lambda name: len(self.lines(name)) > seen[name] or
                       "successor" in self.lines(name))
        if any("successor" in self.lines(name) for name in NAMES):
            self.check_order()
            raise cases.Late("a lease has run out before the event")
        locks = [lock for lock in c.locks() if lock["holders"]]
        own = {name: self.lock_of(name, locks) for name in NAMES}
        self.paths = {name: lock["path"] for name, lock in own.items()}
        self.tokens = {name: lock["holders"][0]["token"] for name, lock in own.items()}

    @staticmethod
    def lock_of(name, locks):
        # A recipe also holds shared locks, which only protect its settings.
        own = [lock for lock in locks if f"{lock['path']}/".startswith(f"{path_of(name)}/")]
        cases.assert_timely(own, f"{name} has lost its lock before the event")
        lock, = [x for x in own if x["mode"] == "exclusive"] or own
        return lock

    def start_holder(self, name, commands):
        way, limit = WAYS[name], "timeout 600 " if self.event == "time_limit" else ""
        command = fill(name, way.holder if "{job}" in way.holder else limit + way.holder,
                       program=commands.get(way.program), job=limit + commands[programs.job])
        os.mkdir(self.c.path(name))
        with self.files(name) as files:
            self.machine.start(shlex.split(command), **files)

    @contextlib.contextmanager
    def files(self, name):
        with open(self.c.path(name, "work"), "ab") as work, \
                open(self.c.path(name, "errors"), "ab") as errors:
            yield {"stdout": work, "stderr": errors, "cwd": self.c.path(name), "env": self.c.env}

    def lines(self, name):
        return Path(self.c.path(name, "work")).read_text(encoding="utf-8").splitlines()

    def errors(self, names):
        return "".join(f"\n-- {name}\n" + Path(self.c.path(name, "errors")).read_text()[-1000:]
                       for name in names)

    def has_successor(self, name):
        return self.c.line(fill(name, WAYS[name].successor).split()[-1]) or \
            "successor" in self.lines(name)

    def await_all(self, what, holds):
        left = list(NAMES)

        def is_done():
            left[:] = [name for name in left if not holds(name)]
            return not left
        try:
            cells.wait_for(what, is_done, 2 * cases.HANG_S)
        except AssertionError as e:
            raise type(e)(f"{e}{self.errors(left)}") from None

    def revoke_all(self):
        """Returns until when the tool says that each holder may run."""
        def revoke(name):
            r = self.c.chubby("revoke", "--yes", "--json", "--token", str(self.tokens[name]),
                              self.paths[name], check=False)
            cases.assert_timely(r.returncode != 1, f"{name} has lost its lock meanwhile")
            assert r.returncode == 0, r
            return time.monotonic() + json.loads(r.stdout)["may_run_ms"] / 1000

        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            return dict(zip(NAMES, pool.map(revoke, NAMES)))

    def judge(self):
        self.await_all("the successor to begin", lambda name: "successor" in self.lines(name) or
                       (name, self.event) in CANNOT_KNOW or self.has_taken_again(name))
        self.check_order()
        holds = {name: self.first_hold(name) for name in NAMES
                 if (name, self.event) not in CANNOT_KNOW}
        wrong = {name: hold for name, hold in holds.items() if not self.is_true(name, hold)}
        assert not wrong, cases.violated(f"the history is wrong: {wrong}{self.errors(wrong)}")

    def has_taken_again(self, name):
        """After an outage, a queue's worker may get its own job again before its successor."""
        return (name, self.event) == ("work", "outage") and \
            self.first_hold(name)["end"] != "running"

    def first_hold(self, name):
        holds = json.loads(self.c.chubby("history", "-r", "--json", path_of(name)).stdout)["holds"]
        return next(hold for hold in holds if hold["token"] == self.tokens[name] and
                    hold["path"] == self.paths[name])

    def is_true(self, name, hold):
        if self.event not in ("sigterm", "ctrl_c", "time_limit"):
            return hold["abnormal"]
        if re.match(r"chubby (lock|elect) ", WAYS[name].holder):
            return not hold["abnormal"] and (hold["exit_status"], hold["signal"]) != (None, None)
        # A program that a signal kills is told nothing, and its session expires.
        return not hold["reported_lost"]

    def check_order(self):
        time.sleep(FINISH_S)
        late = {}
        for name in NAMES:
            lines = [*self.lines(name), "successor"]
            count = lines[lines.index("successor"):].count("working")
            if count and {(name, self.event), (ALL, self.event)} & set(PROMISES_LESS):
                print(f"{name} has worked beside its successor, as the manual warns")
            elif count:
                late[name] = count
        assert not late, cases.violated(
            f"steps of work that began after the successor's: {late}{self.errors(late)}")


def event(strike):
    """Makes a case of a function that applies an event to a Trial."""
    @case
    @functools.wraps(strike)
    def run(commands):
        machine = Machine()
        with cells.Cell(3, tls=True, addresses=lambda i: (f"{CELL_ADDRESS}:{7400 + i}", None)) as c:
            Path(c.path("secrets")).write_text(f"ci /ls/local {SECRET}\n", encoding="ascii")
            gateway = HttpGateway(c, "--http-tls", f"{c.tls_of(1)}/client-port", "--http-secrets",
                                  c.path("secrets"))
            gateway.address = f"{CELL_ADDRESS}:7480"
            c.env.update(
                PATH=f"{os.path.dirname(cells.CHUBBY)}:{os.environ['PATH']}", no_proxy="*",
                PYTHONPATH=f"{cells.TOP}/libchubby/python", PYTHONDONTWRITEBYTECODE="1",
                CHUBBY_LIBRARY=f"{cells.BUILD}/libchubby/libchubby.so", CHUBBY_HTTP_SECRET=SECRET,
                CHUBBY_HTTP=f"https://{gateway.address}",
                CURL_CA_BUNDLE=f"{c.env['CHUBBY_TLS']}/ca.crt",
                NODE_EXTRA_CA_CERTS=f"{c.env['CHUBBY_TLS']}/ca.crt")
            with gateway:
                trial = Trial(c, machine, commands, strike.__name__)
                strike(trial)
                trial.judge()
    return run


@event
def sigterm(trial):
    """every process receives SIGTERM, as when systemd stops a service"""
    trial.machine.signal(signal.SIGTERM)


@event
def ctrl_c(trial):
    """the user presses Ctrl-C"""
    trial.machine.press_ctrl_c()


@event
def time_limit(trial):
    """the time of timeout(1) is up"""
    trial.machine.signal(signal.SIGALRM, "timeout")


@event
def partition(trial):
    """all packets of the holders' machine are dropped"""
    trial.machine.partition()


@event
def pause(trial):
    """the holders resume in a partition, after their leases and within their lock-delays"""
    began = time.monotonic()
    trial.machine.pause()
    trial.machine.partition()
    time.sleep(PAUSE_S)
    trial.machine.signal(signal.SIGCONT)
    if time.monotonic() - began > TAKEOVER_S - FINISH_S:
        raise cases.Late("the pause was so long that only a fence would help")


@event
def outage(trial):
    """the whole cell is down until every holder was told of a loss, and the sessions survive"""
    trial.c.kill(1, 2, 3)
    time.sleep(LEASE_S + DELAY_S + FINISH_S)
    trial.c.start(1, 2, 3)


@event
def revocation(trial):
    """an operator revokes each lock"""
    trial.revoke_all()


@event
def unheard_revocation(trial):
    """partitioned holders lose their locks, and stop by the time that `chubby revoke` states"""
    trial.machine.partition()
    until, counts = trial.revoke_all(), {}
    for name in sorted(until, key=until.get):
        time.sleep(max(0, until[name] + FINISH_S - time.monotonic()))
        counts[name] = trial.lines(name).count("working")
    time.sleep(FINISH_S)
    late = [name for name in NAMES if trial.lines(name).count("working") > counts[name]]
    assert not late, cases.violated(f"still working after the stated time: {late}")


@case
def exceptions():
    """the manual states each exception of the table"""
    for (name, strike), (page, sentence) in (*PROMISES_LESS.items(), *CANNOT_KNOW.items()):
        assert name in (*WAYS, ALL) and hasattr(sys.modules[__name__], strike), (name, strike)
        assert sentence in " ".join(programs.read(page).split()), f"{page} lacks: {sentence}"
