"""Replicas of the previous release and of this version in one cell, in both directions, under load.

usage: test/cell/run upgrade [--release VERSION] [--clients N] [--seed N] [CASE...]
"""
import contextlib
import json
import os
import random
import shutil
import signal
import sqlite3
import subprocess
import tempfile

from lib import cases
from lib import cell as cells
from lib import release
from lib.cases import case
from lib.members import Busy, members, replace, settle_without_errors, wait_voters

CLIENTS = cases.option("clients", 4, nightly=8)
OLD, NEW = release.DIRECTORY, cells.BUILD    # what a replica runs
# An early trim, so that a short absence is long enough to need a snapshot.
KEEP_SLOTS = "2000"
MISSED_COMMANDS = 10000


def program(version, *path):
    return os.path.join(version, *path)


@cases.share
@contextlib.contextmanager
def built_release():
    yield release.built()


@contextlib.contextmanager
def old_cell(count, *options, lease_ms=cells.SHORT_LEASE_MS, **more):
    """The release has made the directories, and each machine runs it at first."""
    c = cells.Cell(count, options, maker=daemon_of(OLD), web=False, lease_ms=lease_ms, **more)
    c.programs = dict.fromkeys(c.first_machines(), daemon_of(OLD))
    with c:
        yield c


def daemon_of(version):
    return program(version, "daemon", "chubbyd")


def runs(c, i, version):
    return c.programs[i] == daemon_of(version)


def wait_back(c, i):
    """Until it takes part, and has what the others have, but for what is on its way."""
    def is_back():
        assert c.running[i].poll() is None, f"replica {i} has ended: {c.log(i)[-2000:]}"
        # It is asked itself first: the master may not have noticed yet that it was away.
        if not any(r["id"] == i and r["state"] in ("master", "follower")
                   for r in c.status()["replicas"]):
            return False
        m = members(c).get(i)
        return m and m["state"] in ("master", "follower") and m["slots_behind"] < 1000
    cells.wait_for(f"replica {i} to be back", is_back, 60)


def start_with(c, version, *machines):
    for i in machines:
        c.programs[i] = daemon_of(version)
    c.start(*machines)
    for i in machines:
        wait_back(c, i)


def install(c, version, *machines, how=signal.SIGTERM):
    """Stops them, and starts them with that version."""
    if machines:
        c.stop(*machines, how=how)
        start_with(c, version, *machines)


def refused(c, what, *arguments):
    """It says what to do, in one sentence."""
    said = c.refuses(1, what, arguments[0], "--timeout", "5", *arguments[1:])
    assert said.count("\n") == 1, said


def ask_log(c, i, query):
    """A positive number from what the replica has written to log.db by now. A copy is asked, since
    the replica has locked the file."""
    def ask():
        with tempfile.TemporaryDirectory() as at:
            for name in "log.db", "log.db-wal":
                shutil.copy(os.path.join(c.directory(i), name), at)
            with contextlib.closing(sqlite3.connect(os.path.join(at, "log.db"))) as db:
                with contextlib.suppress(sqlite3.DatabaseError):  # it was written meanwhile
                    return db.execute(query).fetchone()[0]
        return None
    return cells.wait_for(f"log.db of replica {i}", ask)


def finish(c):
    before = {i: ask_log(c, i, "PRAGMA user_version") for i in c.running}
    assert not release.LISTED or set(before.values()) == {release.LISTED.format}, before
    c.chubby("upgrade", "finish")
    c.chubby("upgrade", "finish")    # asking again is harmless
    # The master answers when a majority has written it.
    cells.wait_for("all replicas to write the new format", lambda: all(
        ask_log(c, i, "PRAGMA user_version") == release.current_format() for i in before))


def refuses_to_start(c, i):
    """The release does, on that directory."""
    r = subprocess.run([daemon_of(OLD), "run", "--data", c.directory(i)], capture_output=True,
                       text=True, timeout=30, check=False)
    assert r.returncode == 1 and "install the newer version that wrote it" in r.stderr, r


class Holder:
    """A session that has a lock all the time: it must be there with the same token in the end."""

    def __init__(self, c, version, path):
        self.cell, self.path = c, path
        self.process = subprocess.Popen(
            [program(version, "cli", "chubby"), "lock", path, "--", "sleep", "100000"],
            env=c.env)
        self.token = cells.wait_for("the lock to be held", self.holds)

    def holds(self):
        r = self.cell.chubby("locks", "--json", check=False)
        locks = json.loads(r.stdout)["locks"] if r.returncode == 0 else []
        return next((h["token"] for x in locks if x["path"] == self.path for h in x["holders"]),
                    None)

    def end(self):
        assert self.process.poll() is None, "the holder lost its lock"
        now = cells.wait_for("the list of locks", self.holds)
        assert now == self.token, f"the lock went from token {self.token} to {now}"


def locks_with_release(c):
    """Its programs go on, whichever version the master has."""
    subprocess.run([program(OLD, "cli", "chubby"), "lock", "/ls/local/brief", "--", "true"],
                   env=c.env,
                   check=True, timeout=60)


def replace_all(c, busy, rng, version):
    """One replica after the other, in any order; now and then one is killed instead of stopped."""
    for i in rng.sample(sorted(c.running), len(c.running)):
        install(c, version, i, how=rng.choice((signal.SIGTERM, signal.SIGTERM, signal.SIGKILL)))
        busy.goes_on()
        locks_with_release(c)


def disturb(c, busy, rng, version):
    """Kills one or two at once, who come back as either version; in the end all have that one."""
    for victims in (1, 2):
        install(c, rng.choice((OLD, NEW)), *rng.sample(sorted(c.running), victims),
                  how=signal.SIGKILL)
        busy.goes_on()
    install(c, version, *(i for i in sorted(c.running) if not runs(c, i, version)))


@case
def replaced():
    """replicas are upgraded one by one, taken back, and upgraded again, under busy clients"""
    rng = random.Random(cases.seed())
    with old_cell(5) as c:
        c.chubby("put", "/ls/local/greeting", "hello")
        holders, busy = [], None
        try:
            holders += [Holder(c, OLD, "/ls/local/kept-old"), Holder(c, NEW, "/ls/local/kept-new")]
            busy = Busy(c, CLIENTS, cases.seed())
            for version in (NEW, OLD, NEW):
                replace_all(c, busy, rng, version)
                disturb(c, busy, rng, version)
            finish(c)
            busy.goes_on()
            busy.end("upgraded, taken back, and upgraded again")
            for holder in holders:
                holder.end()
        finally:
            if busy:
                busy.abandon()
        assert c.chubby("cat", "/ls/local/greeting").stdout.strip() == "hello"
        settle_without_errors(c)


def needs_new_format():
    if release.LISTED and release.LISTED.format == release.current_format():
        raise cases.Skipped("the release has the current data format, so nothing is to be finished")


@case
def finishing():
    """the way back stays open while a replica is old or away; then the release refuses to start, \
and members change"""
    needs_new_format()
    with old_cell(3, lease_ms=cells.LEASE_MS) as c:
        install(c, NEW, 1, 2)
        c.stop(3)
        c.wait_master()
        refused(c, "replica 3 does not answer", "upgrade", "finish")
        c.start(3)
        wait_back(c, 3)
        refused(c, "replica 3 still runs an older version", "upgrade", "finish")
        c.chubby("backup", c.path("saved"))
        subprocess.run([cells.CHUBBYD, "verify", c.path("saved")], check=True)
        install(c, NEW, 3)
        finish(c)
        for i in (1, 2, 3):
            c.stop(i)
            refuses_to_start(c, i)
            c.start(i)
            wait_back(c, i)
        replace(c, 3, 4)
        wait_voters(c, 1, 2, 4)


@case
def old_master():
    """`upgrade finish` fails, and changes nothing, while only the master runs the release"""
    needs_new_format()
    # The advertised client addresses lead nowhere, as when an operator uses a tunnel.
    with old_cell(3, addresses=lambda i: (f"127.9.9.{i}:7401", None), forwarded=True) as c:
        master = c.wait_master()
        assert "than this tool" in c.chubby("upgrade", "finish").stderr
        install(c, NEW, *(i for i in sorted(c.running) if i != master))
        if c.wait_master() != master:
            raise cases.Late("the master changed by itself")
        before = ask_log(c, master, "PRAGMA user_version")
        for servers in c.alive(), c.listening[master]:
            c.refuses(1, f"replica {master} still runs an older version", "upgrade", "finish",
                      servers=servers)
        assert ask_log(c, master, "PRAGMA user_version") == before
        install(c, NEW, master)
        finish(c)


@case
def without_one():
    """a replica that is gone for ever does not hold the others up; if it comes back as the \
release, it is told why nobody speaks with it"""
    needs_new_format()
    reason = "since `chubby upgrade finish`"
    with old_cell(3) as c:
        install(c, NEW, 1, 2)
        c.stop(3)
        c.wait_master()
        refused(c, "`chubby upgrade finish 3`", "upgrade", "finish")
        c.chubby("upgrade", "finish", "3")
        c.start(3)
        cells.wait_for("the reason", lambda: reason in c.log(3))
        cells.wait_for("the reason at the others", lambda: reason in c.log(1) + c.log(2))
        c.stop(3)
        assert "taking part" not in c.log(3).rsplit("INFO replica", 1)[1], c.log(3)
        replace(c, 3, 4)
        wait_voters(c, 1, 2, 4)


def snapshot_between(c, others, version):
    """A replica misses more than the others keep, and gets their state."""
    install(c, others, 1, 2)
    before = c.log(3).count("to install it")
    c.stop(3)
    needed = ask_log(c, 1, "SELECT max(slot) FROM log") + 1

    def trimmed():
        """A log is trimmed only up to the saved state, and fast commands end before a save."""
        cells.finish([c.worker(1, 600, "flood", "--count", str(MISSED_COMMANDS), "--threads", "3")])
        return all(ask_log(c, i, "SELECT min(slot) FROM log") > needed for i in (1, 2))
    cells.wait_for("the logs to be trimmed", trimmed, 120)
    start_with(c, version, 3)
    assert c.log(3).count("to install it") > before, "not by snapshot"
    settle_without_errors(c)


@case
def snapshots():
    """a replica that was away gets the state of the other version, in both directions"""
    with old_cell(3, "--keep-slots", KEEP_SLOTS) as c:
        snapshot_between(c, OLD, NEW)
        snapshot_between(c, NEW, OLD)
