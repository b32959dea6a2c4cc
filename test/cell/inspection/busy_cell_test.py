"""Inspection is silent about a healthy, busy cell, and finds each incident among its traffic.

The cell has the production profile. Prometheus has the shipped rules, but with seconds in place of
their minutes, so that a problem counts as lasting within the test.
"""
import contextlib
import json
import os
import pathlib
import signal
import subprocess
import sys
import time
import types
import urllib.error

from lib import cases, doctor, production, prometheus
from lib import cell as cells
from lib.cases import case

sys.path.append(os.path.join(cells.TOP, "test", "conformance"))
import clients  # noqa: E402

production.select()

PROGRAMS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "busy_programs.py")
TEAM = "/ls/local/billing"
CRON = f"{TEAM}/cron"
DIRECTORIES = {name: f"/ls/local/{name}" for name in ("services", "stock", "work", "billing")}
SERVICES, STOCK, WORK, _ = DIRECTORIES.values()
ELECTIONS = 22
LASTING_S = 6


def shorten(rules):
    for threshold in ("deadlock_oldest_seconds) > 300", "wait_seconds) > 300",
                      "hold_seconds) > 3600"):
        assert threshold in rules
        rules = rules.replace(threshold, f"{threshold.rpartition(' ')[0]} {LASTING_S}")
    return rules


class Busy(types.SimpleNamespace):
    def start(self, *words, **more):
        output = pathlib.Path(self.c.path(f"output-{time.monotonic_ns()}"))
        with output.open("w", encoding="utf-8") as f:
            p = subprocess.Popen(words, env=dict(self.c.env, **more), stdin=subprocess.PIPE,
                                 stdout=f, text=True, start_new_session=True)
        p.lines = lambda: output.read_text("utf-8").count("\n")
        return p

    def python(self, *words):
        return self.start(*clients.python(cells.TOP)[:-1], PROGRAMS, *words)

    def every_second(self, command):
        return self.start("sh", "-c", f"while sleep 1; do {cells.CHUBBY} {command} && echo; done")

    def job(self, path, owner, *words):
        p = self.start(cells.CHUBBY, "lock", "--owner", owner, path, *words)
        cells.wait_for(owner, lambda: owner in self.c.chubby("who", path, check=False).stdout)
        return p

    def ask(self, *words, status=0):
        r = self.c.chubby(*words, "--json", check=False, tls=self.c.tls_of("observer"))
        assert r.returncode == status, r
        return json.loads(r.stdout)

    def wait_text(self, words, *wanted):
        def has_all():
            r = self.c.chubby(*words, check=False)
            return all(text in r.stdout for text in wanted) and r
        return cells.wait_for((words, wanted), has_all, 60, 0.5)

    def board(self):
        def read():
            with contextlib.suppress(urllib.error.HTTPError):
                return json.loads(self.c.page(self.c.wait_master(), "/status.json"))["board"]
        return cells.wait_for("the page's board", read)

    def problems(self):
        return {(f["about"], f["verdict"]) for f in doctor.doctor(self.c)[2]
                if f["verdict"] != "ok"}

    def assert_progress(self):
        before = [p.lines() for p in self.workers]
        cells.wait_for("progress of every application",
                       lambda: all(p.lines() > n for p, n in zip(self.workers, before)))


def start_traffic(b, drivers):
    c = b.c
    for path in *DIRECTORIES.values(), CRON:
        c.chubby("mkdir", path)
    b.idle = [b.start(cells.CHUBBY, "elect", f"{SERVICES}/api", "--", "sleep", "1000")]
    cells.wait_for("a leader", lambda: c.chubby("leader", f"{SERVICES}/api", check=False).stdout)
    b.idle += [b.start(*driver, "lead", f"{SERVICES}/api", f"{SERVICES}/file", LEASE_MS="12000")
               for driver in drivers]
    b.idle += [b.python("services", SERVICES, str(ELECTIONS)) for _ in range(2)]
    pair = [b.python("roles", f"{SERVICES}/{own}", f"{SERVICES}/{other}")
            for own, other in ("ab", "ba")]
    cells.wait_for("both leaders", lambda: all(p.lines() for p in pair))
    for p in pair:
        print(file=p.stdin, flush=True)
    b.idle += pair + [b.start(cells.CHUBBY, "queue", "work", f"{WORK}/mail", "--", "true")
                      for _ in range(2)]
    standbys = len(drivers) + ELECTIONS + len(pair)
    cells.wait_for("the standbys", lambda: standbys == sum(
        row["standbys"] for row in b.ask("top", "--limit", "0", SERVICES)["locks"]), 60, 1)
    b.workers = [b.python("server", STOCK) for _ in range(3)] + [
        b.python("pool", f"{WORK}/pool"),
        b.every_second(f"lock --try --quiet {CRON}/report -- sleep 0.2"),
        b.every_second(f"claim --id $(date +%s%N) --for 1s {WORK}/tick >/dev/null")]
    b.assert_progress()


@cases.story
@contextlib.contextmanager
def busy():
    cases.needs("prometheus")
    drivers = [clients.CLIENTS[name].command(cells.TOP) for name in ("c", "python", "go", "java")]
    with cells.Cell(options=["--wait-alert-directories", " ".join(DIRECTORIES.values())]) as c, \
            prometheus.Prometheus(c, LASTING_S, shorten, prometheus.OF_MACHINE) as p:
        b = Busy(c=c, prometheus=p)
        b.idle_problems = b.problems()  # such as the lack of backups
        start_traffic(b, drivers)
        yield b


def assert_silent(b):
    """A stalled machine can make a cycle persist for a moment, but not in every answer."""
    reports, began = [], time.monotonic()
    while time.monotonic() - began < 2 * LASTING_S + 3:
        found = json.loads(b.c.chubby("deadlocks", "--json", check=False).stdout)
        board = b.board()
        reports.append(found["deadlocks"] + found["possible_deadlocks"] + board["circles"] +
                       board["possible"])
    assert not all(reports), reports
    cases.assert_timely(not any(reports), reports)
    b.assert_progress()


@case
def silence(b):
    """doctor, deadlocks, the page and the alerts report nothing, before and after a failover"""
    assert_silent(b)
    b.c.fail_over()
    b.assert_progress()
    assert_silent(b)
    try:
        cells.wait_for("doctor to be content", lambda: b.problems() <= b.idle_problems, interval=1)
    except cases.Late:
        print(b.c.chubby("doctor", check=False).stdout)
        raise
    b.prometheus.wait_for_value("count(up == 1)", production.REPLICAS)
    b.prometheus.wait_for()
    fired = b.prometheus.alarms(ever=True)
    cases.assert_timely(not fired, f"these alerts have fired: {fired}")
    assert all(p.poll() is None for p in b.idle + b.workers)


@case
def stuck_job(b):
    """top leads to a stuck job, and who to its dead waiter, its process and what it waits for"""
    b.archive = b.job(f"{TEAM}/archive", "archiver")
    b.holder = b.job(f"{TEAM}/invoices", "nightly-run", "--", cells.CHUBBY, "lock",
                     f"{TEAM}/archive")
    b.waiter = b.job(f"{TEAM}/invoices", "second-run", "--lease", "60s")
    b.prometheus.wait_for("ChubbyLongWait", "ChubbyLongHold")
    rows = [row["path"] for row in b.ask("top", "--sort", "wait")["locks"]]
    assert set(rows[:2]) == {f"{TEAM}/archive", f"{TEAM}/invoices"}, rows
    # The busy keys and the full semaphore have more waiters, but no standby comes before the job.
    rows = [row["path"] for row in b.ask("top")["locks"]]
    assert f"{TEAM}/invoices" in rows[:4], rows
    b.wait_text(["who", f"{TEAM}/invoices"], "nightly-run", f"waits for {TEAM}/archive", "archiver")
    session, = (s for s in b.ask("sessions")["sessions"] if s["pid"] == b.holder.pid)
    assert f"{TEAM}/invoices" in b.c.chubby("session", "show", str(session["session"])).stdout


@case
def dead_clients(b):
    """who marks a dead waiter and a dead holder, and then names the cause of the lock-delay"""
    path = f"{TEAM}/payroll"
    holder, waiter = b.job(path, "first"), b.job(path, "second")
    for p, role in (waiter, "waiters"), (holder, "holders"):
        os.killpg(p.pid, signal.SIGKILL)
        cells.wait_for(role, lambda: b.ask("who", path)[role][0]["overdue_ms"] > 0)
        b.wait_text(["who", path], "renewal overdue")
    b.wait_text(["who", path], "in lock-delay", f"pid {holder.pid}", "its session expired")


@case
def last_night(b):
    """the history has a failure that 1,100 normal holds have followed, and admits its gap"""
    path = f"{TEAM}/poll"
    b.job(path, "poller", "--lock-delay", "0")
    b.c.chubby("revoke", "--yes", "--reason", "it hangs", path)
    assert b.python("poll", path, "1100").wait(120) == 0
    words = "history", "--recursive", "--abnormal", "--since", "12h", "--json", TEAM
    failure, = (h for h in json.loads(b.c.chubby(*words).stdout)["holds"] if h["path"] == path)
    assert "it hangs" in failure["reason"]
    history = b.ask("history", path)
    assert 1000 <= len(history["holds"]) < 1032 and history["holds"][-1]["end"] == "revoked"
    discarded_ms = history["complete_after_unix_ms"]
    assert discarded_ms > failure["ended_unix_ms"]
    r = b.c.chubby("who", "--at", f"@{discarded_ms / 1000:.3f}", path, check=False)
    assert r.returncode in (0, 4) and "free" not in r.stdout, r


@case
def hot_key(b):
    """top names the key that has most waiters of its directory"""
    p = b.python("hot_key", f"{STOCK}/order-4711")
    row = cells.wait_for("the hot key", lambda: next((
        row for row in b.ask("top")["locks"][:1]
        if (row["hot_key"] or {}).get("waiters") == 11), 0))
    assert (row["path"], row["hot_key"]["path"]) == (STOCK, f"{STOCK}/order-4711")
    assert f"hot-key   {STOCK}/order-4711" in b.c.chubby("top").stdout.splitlines()[2]
    rows = cells.wait_for("the page", lambda: [
        row for row in b.board()["locks"] if row["path"].endswith("4711") and row["waiters"]])
    assert rows[0]["waiters"][0]["holds"] == ["/stock/order-4711"]
    p.kill()


@case
def deadlocks(b):
    """threads of one process are a possible deadlock; two processes are a deadlock, and an alert"""
    threads = b.python("crossed", f"{TEAM}/x", f"{TEAM}/y")
    r = b.wait_text(["deadlocks"], "possible deadlock", f"pid {threads.pid}", "a long hold")
    assert r.returncode == 0 and r.stdout.startswith("no deadlock\n")
    board = cells.wait_for("the page", lambda: (board := b.board())["possible"] and board)
    assert board["circle_count"] == 0 and board["possible"][0]["links"][0]["pid"] == threads.pid
    assert "ChubbyDeadlock" not in b.prometheus.alarms(ever=True)
    jobs = [b.job(f"{TEAM}/{own}", f"job-{own}", "--", "sh", "-c",
                  f"read go; exec {cells.CHUBBY} lock {TEAM}/{other}")
            for own, other in ("pq", "qp")]
    for p in jobs:
        print(file=p.stdin, flush=True)
    for name in "pq":
        cells.wait_for("the waiter", lambda: b.ask("who", f"{TEAM}/{name}")["waiters"])
    began = time.monotonic()
    cycle, = b.ask("deadlocks", status=1)["deadlocks"]
    cases.within(2, time.monotonic() - began, "confirming a young deadlock")
    assert {p.pid for p in jobs} <= {link["pid"] for link in cycle["sessions"]}
    cells.wait_for("the alert", lambda: "ChubbyDeadlock" in b.prometheus.alarms())
    assert b.board()["circle_count"] == 1


@case
def hung_cron_job(b):
    """a job that hangs without a waiter raises the alert, and top leads to it"""
    b.c.chubby("mkdir", f"{WORK}/cron")
    alert = 'ALERTS{alertname="ChubbyLongHold",alertstate="firing",directory="%s"}'
    assert not b.prometheus.query(alert % "/work")
    b.job(f"{WORK}/cron/cleanup", "cleanup", "--try")
    b.prometheus.wait_for_value(alert % "/work", 1)
    assert not b.prometheus.query(alert % "/services")
    assert b.ask("top", "--sort", "longest", WORK)["locks"][0]["path"] == f"{WORK}/cron/cleanup"
    b.assert_progress()
