"""The Java README's leader as printed, fenced transactions, and shards under ACLs."""
import contextlib
import os
import re
import signal
import subprocess
import sys
import time

from lib import cases, java
from lib import cell as cells
from lib.cases import case

sys.path.insert(0, f"{cells.TOP}/test/java")
from java_test import (SOURCES, START_S, Mariadb, Postgresql, Sqlite, database,  # noqa: E402
                       run, storages)

PATH = "/ls/local/invoices"
LEASE_S = 12
CLOSE_S = 5  # This is how long close() waits for the cell.
SCHEMA = f"""
CREATE TABLE invoices (number bigint PRIMARY KEY, token bigint NOT NULL,
                       written timestamptz DEFAULT clock_timestamp());
CREATE TRIGGER fenced BEFORE INSERT ON invoices EXECUTE FUNCTION chubby.fenced('{PATH}');
-- The test holds up one leader's statement with the advisory lock of its token.
CREATE FUNCTION gate() RETURNS trigger LANGUAGE plpgsql AS
    'BEGIN PERFORM pg_advisory_xact_lock(NEW.token); RETURN NEW; END';
CREATE TRIGGER gate BEFORE INSERT ON invoices FOR EACH ROW EXECUTE FUNCTION gate()"""


class Leaders:
    """Two copies of the README's program: a leader and a candidate."""

    def __init__(self, c, db, stack):
        self.c, self.db, self.stack = c, db, stack
        self.env = dict(c.env, CHUBBY_TIMEOUT=str(START_S))
        with open(f"{SOURCES}/README.md", encoding="utf-8") as f:
            self.program = re.search(r"(?s)```java\n(import .*?)```", f.read()).group(1)
        with open(c.path("Invoices.java"), "w", encoding="utf-8") as f:
            f.write(self.program)
        self.jars = ":".join(java.class_path()[1:])
        run(["javac", *(f"-J{flag}" for flag in java.FLAGS), "-cp", self.jars, "Invoices.java"],
            cwd=c.data)
        db.run(SCHEMA)
        self.leader = self.start()
        cells.wait_for("the first invoice", self.token, START_S)
        self.candidate = self.start()

    def start(self):
        return subprocess.Popen(["java", *java.FLAGS, "-cp", f"{self.jars}:.", "Invoices",
                                 self.db.jdbc()], cwd=self.c.data, env=self.env)

    def value(self, query):
        return self.db.run(query)[0][0]

    def token(self):
        return self.value("SELECT max(token) FROM invoices")

    def wait_for_candidate(self):
        cells.wait_for("a leader and a candidate", lambda: self.c.chubby(
            "who", "--json", PATH).stdout.count("my-host:8080") == 2, START_S)

    def block_statement(self):
        self.wait_for_candidate()
        token = self.token()
        self.db.run(f"SELECT pg_advisory_lock({token})")
        cells.wait_for("the leader's statement", lambda: self.value(
            "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND NOT granted"))
        return token

    def unblock(self):
        self.db.run("SELECT pg_advisory_unlock_all()")

    def expect_successor(self, token, since, limit_s):
        took_s = cells.wait_for("an invoice of the successor", lambda: self.value(
            f"SELECT min(written) FROM invoices WHERE token > {token}"),
            START_S).timestamp() - since
        print(f"the successor wrote after {took_s:.2f} s")
        cases.within(limit_s, took_s, "the successor's first write")
        self.leader, self.candidate = self.candidate, self.leader

    def check_invoices(self):
        numbers, tokens = zip(*self.db.run("SELECT number, token FROM invoices ORDER BY number"))
        assert numbers == tuple(range(1, len(numbers) + 1)) and list(tokens) == sorted(tokens), \
            cases.violated("an invoice is missing, or has a stale token")


@case
def leader():
    """the README's leader has at most 25 lines, and survives signals and a database restart"""
    java.built()
    with database(Postgresql) as db, cells.Cell(1) as c, contextlib.ExitStack() as stack:
        t = Leaders(c, db, stack)
        assert len(re.sub(r"(?m)^import .*\n", "", t.program).strip().splitlines()) <= 25
        assert "withLockDelay(Duration.ZERO)" in t.program
        assert c.chubby("leader", PATH).stdout == "my-host:8080\n"
        for step in terminate, pause_while_idle, pause_during_statement, restart_database:
            print(step.__name__)
            step(t)
            t.wait_for_candidate()
            t.check_invoices()


def terminate(t):
    t.wait_for_candidate()
    token, since, old = t.token(), time.time(), t.leader
    old.terminate()
    assert old.wait(START_S) in (0, 128 + signal.SIGTERM)
    # The leader has resigned before it exits, so nobody has to wait for its lease.
    took_s = time.time() - since
    who = t.c.chubby("who", "--json", PATH).stdout
    cases.assert_if_in_time(who.count("my-host:8080") == 1, took_s, CLOSE_S, who)
    t.expect_successor(token, since, 1)
    t.candidate = t.start()


def pause_while_idle(t):
    token = t.block_statement()
    t.leader.send_signal(signal.SIGSTOP)
    since = time.time()
    cells.wait_for("the leader to stop", lambda: os.waitid(
        os.P_PID, t.leader.pid, os.WSTOPPED | os.WNOHANG))
    t.unblock()
    t.expect_successor(token, since, LEASE_S + 5)
    t.candidate.send_signal(signal.SIGCONT)


def pause_during_statement(t):
    """No idle timeout applies here, so the successor must terminate the transaction."""
    token = t.block_statement()
    t.leader.send_signal(signal.SIGSTOP)
    since = time.time()
    if not cases.LONG:
        t.c.chubby("revoke", "--yes", PATH)
    t.expect_successor(token, since, LEASE_S + 5)
    t.unblock()
    t.candidate.send_signal(signal.SIGCONT)


def restart_database(t):
    t.block_statement()
    pid_file = f"{t.db.room}/data/postmaster.pid"
    with open(pid_file, encoding="utf-8") as f:
        pid = int(f.readline())
    os.kill(pid, t.db.stop_signal)
    cells.wait_for("the database to stop", lambda: os.waitid(
        os.P_PID, pid, os.WEXITED | os.WNOHANG | os.WNOWAIT), START_S)
    server = t.db.commands()[-1]
    t.db.commands = lambda: [server]
    t.stack.enter_context(storages.server(t.db))
    count = t.value("SELECT count(*) FROM invoices")
    cells.wait_for("another invoice", lambda: t.value("SELECT count(*) FROM invoices") > count)
    assert (t.leader.poll(), t.candidate.poll()) == (None, None)


@case
def transactions():
    """in each database, a fenced transaction reports its true outcome and ends with its lock"""
    command = java.command("chubby.programs.TransactCheck")
    with database(Postgresql) as p, database(Mariadb) as m, database(Sqlite) as s:
        with cells.Cell(1) as c:
            run([*command, p.jdbc(), m.jdbc(), s.jdbc()],
                env=dict(c.env, CHUBBY_TIMEOUT=str(START_S)))


@case
def shards_under_acl():
    """a shard worker does not need write access to the directories above its group"""
    command = java.command("chubby.programs.ShardWorker")
    with cells.Cell(1, tls=True) as c:
        c.certificate("team", "client", "team")
        c.chubby("mkdir", "/ls/local/orders")
        c.chubby("mkdir", "-p", "/ls/local/acl")
        c.chubby("acl", "set", "/ls/local", "--write", "administer")
        env = dict(c.env, CHUBBY_TLS=c.tls_of("team"))
        assert subprocess.run([cells.CHUBBY, "mkdir", "/ls/local/other"], env=env, check=False,
                              capture_output=True).returncode != 0
        os.mkdir(c.path("worker"))
        log = c.path("worker", "log")
        worker = subprocess.Popen([*command, cells.CHUBBY, "/ls/local/orders", "1", "a", "60", "0"],
                                  env=env, cwd=c.path("worker"))
        cells.wait_for("the work to begin", lambda: worker.poll() is not None
                       or os.path.exists(log) and os.path.getsize(log), START_S)
        assert worker.poll() is None
