"""Replicas of an earlier release and of this version in one cell, in both directions, under load.

usage: upgrade_test.py [--clients N] [--seed N] [TEST...]

`test/chaos/run --earlier` is the long run, with more faults than kills.
"""
import argparse
import contextlib
import json
import os
import random
import shutil
import signal
import sqlite3
import subprocess
import sys
import tempfile

from lib import events, lost_cell
from lib import cell as cells
from lib.machines import Busy, Machines
from lib.replica import STEADY

RELEASE = os.environ.get("CHUBBY_TEST_RELEASE", "a9507f1")
STAMP = os.path.join(cells.BUILD, "test", "cell", f"release-{RELEASE}")
OLD, NEW = STAMP + ".build", cells.BUILD    # what a replica runs
SKIPPED = 77
# An early trim, so that a short absence is long enough to need a snapshot.
KEEP_SLOTS = "2000"
MISSED_COMMANDS = 10000


def program(version, *path):
    return os.path.join(version, *path)


class Cell(Machines):
    """Each machine runs the release or this version. The release made their directories."""

    maker = program(OLD, "daemon", "chubbyd")

    def __init__(self, count, *options):
        super().__init__(count, *options)
        self.version = dict.fromkeys(range(1, count + 1), OLD)

    def start(self, *machines):
        for i in machines:
            with open(os.path.join(self.data, f"log-{i}"), "a", encoding="utf-8") as log:
                self.running[i] = subprocess.Popen(
                    [program(self.version.get(i, NEW), "daemon", "chubbyd"), "run", "--data",
                     self.directory(i), *self.options], stderr=log)

    def stop(self, i, how=signal.SIGTERM):
        process = self.running.pop(i)
        process.send_signal(how)
        process.wait(30)

    def is_back(self, i):
        """It takes part, and has what the others have, but for what is on its way."""
        assert self.running[i].poll() is None, f"replica {i} has ended: {self.log(i)[-2000:]}"
        # It is asked itself first: the master may not have noticed yet that it was away.
        said = self.chubby("status", "--json", check=False).stdout
        if not said or not any(r["id"] == i and r["state"] in ("master", "follower")
                               for r in json.loads(said)["replicas"]):
            return False
        m = self.members().get(i)
        return m and m["state"] in ("master", "follower") and m["slots_behind"] < 1000

    def install(self, version, *machines, how=signal.SIGTERM):
        """Stops them, and starts them with that version."""
        for i in machines:
            self.stop(i, how)
        for i in machines:
            self.version[i] = version
            self.start(i)
        for i in machines:
            cells.wait_for(f"replica {i} to be back", lambda i=i: self.is_back(i), 60, 0.1)

    def refused(self, what, *arguments):
        """It says what to do, in one sentence."""
        r = self.chubby(arguments[0], "--timeout", "5", *arguments[1:], check=False)
        assert r.returncode == 1 and what in r.stderr and r.stderr.count("\n") == 1, (arguments, r)

    def ask_log(self, i, query):
        """A positive number from what the replica has written to log.db by now. A copy is asked,
        since the replica has locked the file."""
        def ask():
            with tempfile.TemporaryDirectory() as at:
                for name in "log.db", "log.db-wal":
                    shutil.copy(os.path.join(self.directory(i), name), at)
                with contextlib.closing(sqlite3.connect(os.path.join(at, "log.db"))) as db:
                    with contextlib.suppress(sqlite3.DatabaseError):  # it was written meanwhile
                        return db.execute(query).fetchone()[0]
            return None
        return cells.wait_for(f"log.db of replica {i}", ask)

    def finish(self):
        before = {i: self.ask_log(i, "PRAGMA user_version") for i in self.running}
        self.chubby("upgrade", "finish")
        self.chubby("upgrade", "finish")    # asking again is harmless
        # The master answers when a majority has written it.
        cells.wait_for("all replicas to write the new format", lambda: all(
            self.ask_log(i, "PRAGMA user_version") > before[i] for i in before))

    def refuses_to_start(self, i):
        """The release does, on that directory."""
        r = subprocess.run([self.maker, "run", "--data", self.directory(i)], capture_output=True,
                           text=True, timeout=30, check=False)
        assert r.returncode == 1 and "install the newer version that wrote it" in r.stderr, r


class Holder:
    """A session that has a lock all the time: it must be there with the same token in the end."""

    def __init__(self, c, version, path):
        self.cell, self.path = c, path
        self.process = subprocess.Popen(
            [program(version, "cli", "chubby"), "lock", path, "--", "sleep", "100000"],
            env=dict(os.environ, CHUBBY_SERVERS=c.servers, CHUBBY_CELL="local"))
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

    def abandon(self):
        if self.process.poll() is None:
            self.process.terminate()
            self.process.wait(30)


def locks_with_release(c):
    """Its programs go on, whichever version the master has."""
    subprocess.run([program(OLD, "cli", "chubby"), "lock", "/ls/local/brief", "--", "true"],
                   env=dict(os.environ, CHUBBY_SERVERS=c.servers, CHUBBY_CELL="local"),
                   check=True, timeout=60)


def replace_all(c, busy, rng, version):
    """One replica after the other, in any order; now and then one is killed instead of stopped."""
    for i in rng.sample(sorted(c.running), len(c.running)):
        c.install(version, i, how=rng.choice((signal.SIGTERM, signal.SIGTERM, signal.SIGKILL)))
        busy.goes_on()
        locks_with_release(c)


def disturb(c, busy, rng, version):
    """Kills one or two at once, who come back as either version; in the end all have that one."""
    for victims in (1, 2):
        c.install(rng.choice((OLD, NEW)), *rng.sample(sorted(c.running), victims),
                  how=signal.SIGKILL)
        busy.goes_on()
    c.install(version, *(i for i in sorted(c.running) if c.version[i] != version))


def there_and_back(arguments):
    rng = random.Random(arguments.seed)
    with Cell(5) as c:
        c.start(1, 2, 3, 4, 5)
        c.wait_whole()
        c.chubby("put", "/ls/local/greeting", "hello")
        holders, busy = [], None
        try:
            holders += [Holder(c, OLD, "/ls/local/kept-old"), Holder(c, NEW, "/ls/local/kept-new")]
            busy = Busy(c, arguments.clients, arguments.seed)
            for version in (NEW, OLD, NEW):
                replace_all(c, busy, rng, version)
                disturb(c, busy, rng, version)
            c.finish()
            busy.goes_on()
            busy.end("upgraded, taken back, and upgraded again")
            for holder in holders:
                holder.end()
        finally:
            for holder in holders:
                holder.abandon()
            if busy:
                busy.abandon()
        assert c.chubby("cat", "/ls/local/greeting").stdout.strip() == "hello"
        c.wait_alike()


def saves(c):
    """A backup, whichever replicas can give one."""
    path = os.path.join(c.data, "saved")
    r = c.chubby("backup", "--force", path, check=False)
    if r.returncode == 0:
        subprocess.run([cells.CHUBBYD, "verify", path], check=True, stdout=subprocess.DEVNULL)
    return r


def finishing():
    """the way back stays open while a replica is old or away; then the release refuses to start, \
and members change"""
    with Cell(3, *STEADY) as c:
        c.start(1, 2, 3)
        c.wait_whole()
        c.refused("upgrade every replica", "upgrade", "finish")
        c.refused("upgrade every replica", "member", "remove", "3")
        assert "an older version, which makes no backups" in saves(c).stderr
        c.install(NEW, 1, 2)
        c.stop(3)
        cells.wait_for("a new master", c.master)
        c.refused("replica 3 does not answer", "upgrade", "finish")
        c.start(3)
        cells.wait_for("the old replica", lambda: c.is_back(3))
        c.refused("replica 3 still runs an older version", "upgrade", "finish")
        assert saves(c).returncode == 0
        c.install(NEW, 3)
        c.refused("say `chubby upgrade finish` first", "member", "remove", "3")
        c.finish()
        for i in (1, 2, 3):
            c.stop(i)
            c.refuses_to_start(i)
            c.start(i)
            cells.wait_for(f"replica {i} to be back", lambda i=i: c.is_back(i))
        c.admit(4, "replace", "3", c.clients_at(4), c.peers_at(4))
        c.wait_voters(1, 2, 4)


def numbered_nodes():
    """a cell writes what only this version can read after `upgrade finish`, and not before"""
    numbered = ("multi", "create-numbered", "/ls/local/job-", "work")
    with Cell(3, *STEADY) as c:
        c.start(1, 2, 3)
        c.wait_whole()
        c.refused("chubby upgrade finish", *numbered)
        c.install(NEW, 1, 2, 3)
        c.refused("chubby upgrade finish", *numbered)
        c.stop(3)
        cells.wait_for("a master of this version", c.master)  # else replica 3 might be elected
        c.version[3] = OLD
        c.start(3)
        cells.wait_for("the old replica", lambda: c.is_back(3))
        c.refused("replica 3 still runs an older version", "upgrade", "finish")
        c.install(NEW, 3)
        c.finish()
        made = [c.chubby(*numbered).stdout]
        c.wait_alike()
        for i in (1, 2, 3):
            c.stop(i, signal.SIGKILL)
            c.refuses_to_start(i)
        c.start(1, 2, 3)
        cells.wait_for("a master", c.master)
        made.append(c.chubby(*numbered).stdout)
        assert made[0] < made[1], made


def without_one():
    """a replica that is gone for ever does not hold the others up; if it comes back as the \
release, it is told why nobody speaks with it"""
    reason = "since `chubby upgrade finish`"
    with Cell(3) as c:
        c.start(1, 2, 3)
        c.wait_whole()
        c.install(NEW, 1, 2)
        c.stop(3)
        cells.wait_for("a new master", c.master)
        c.refused("`chubby upgrade finish 3`", "upgrade", "finish")
        c.chubby("upgrade", "finish", "3")
        c.start(3)
        cells.wait_for("the reason", lambda: reason in c.log(3))
        cells.wait_for("the reason at the others", lambda: reason in c.log(1) + c.log(2))
        c.stop(3)
        assert "taking part" not in c.log(3).rsplit("INFO replica", 1)[1], c.log(3)
        c.admit(4, "replace", "3", c.clients_at(4), c.peers_at(4))
        c.wait_voters(1, 2, 4)


def snapshot_between(c, others, version):
    """A replica misses more than the others keep, and gets their state."""
    c.install(others, 1, 2)
    before = c.log(3).count("to install it")
    c.stop(3)
    needed = c.ask_log(1, "SELECT max(slot) FROM log") + 1

    def trimmed():
        """A log is trimmed only up to the saved state, and fast commands end before a save."""
        cells.finish([subprocess.Popen(
            [cells.WORKER, "--servers", c.servers, "--id", "1", "--seconds", "600", "--mode",
             "flood", "--count", str(MISSED_COMMANDS), "--threads", "3"], stdout=subprocess.PIPE,
            stderr=subprocess.PIPE, text=True)])
        return all(c.ask_log(i, "SELECT min(slot) FROM log") > needed for i in (1, 2))
    cells.wait_for("the logs to be trimmed", trimmed, 120)
    c.version[3] = version
    c.start(3)
    cells.wait_for("the replica to be back", lambda: c.is_back(3), 60, 0.1)
    assert c.log(3).count("to install it") > before, "not by snapshot"
    c.wait_alike()


def snapshots():
    """a replica that was away gets the state of the other version, in both directions"""
    with Cell(3, "--keep-slots", KEEP_SLOTS) as c:
        c.start(1, 2, 3)
        c.wait_whole()
        snapshot_between(c, OLD, NEW)
        snapshot_between(c, NEW, OLD)


def made_anew():
    """a client of the release is told that its lock is lost with its cell, which is made again"""
    lost_cell.lost_with_its_cell(1, program(OLD, "cli", "chubby"))


def environment(c: Cell) -> dict[str, str]:
    return dict(os.environ, CHUBBY_SERVERS=c.servers, CHUBBY_CELL="local")


def next_master_runs(c: Cell, version: str) -> None:
    """Kills the master when both other replicas run this version. It comes back with its own."""
    master = cells.wait_for("a master", c.master)
    for i in sorted(c.running):
        if i != master and c.version[i] != version:
            c.install(version, i)
    for _ in range(10):  # on a busy machine the master may change by itself
        master = cells.wait_for("a master", c.master)
        c.stop(master, signal.SIGKILL)
        cells.wait_for("the next master", c.master)
        c.start(master)
        cells.wait_for("the former master to be back", lambda i=master: c.is_back(i), 60, 0.1)
        if c.version[cells.wait_for("a master", c.master)] == version:
            return
    raise AssertionError("no replica of that version stays the master")


def watches() -> None:
    """an older master refuses watches with a sentence; files are read and locks are kept there; \
watchers and holders hear what they missed under it"""
    with Cell(3) as c:
        c.start(1, 2, 3)
        c.wait_whole()
        c.refused("upgrade every replica", "watch", "/ls/local/file")
        events.drive("versions", environment(c), chubby=c.chubby,
                     older=lambda: next_master_runs(c, OLD), newer=lambda: next_master_runs(c, NEW))


def unknown_push() -> None:
    """a client of the release keeps its session when it is told that its lock was revoked"""
    with cells.Cell(replicas=1) as c:
        with subprocess.Popen([program(OLD, "cli", "chubby"), "lock", "/ls/local/job", "--", "sh",
                               "-c", "echo held; exec cat"], env=c.env, text=True,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE) as p:
            assert p.stdout.readline() == "held\n"
            session = c.locks("/ls/local/job")[0]["holders"][0]["session"]
            c.chubby("revoke", "--yes", "/ls/local/job")
            assert str(session) in c.chubby("sessions", "--json").stdout
            said = p.communicate(timeout=60)[1]
        assert p.returncode == 0 and said == "", (p.returncode, said)
        # Its end of the session came after the push, and was heard.
        assert str(session) not in c.chubby("sessions", "--json").stdout


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--clients", type=int, default=8)
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 30))
    parser.add_argument("tests", nargs="*")
    arguments = parser.parse_args()
    if "CHUBBY_TEST_RELEASE" in os.environ and not os.path.exists(STAMP):
        here = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
        subprocess.run([os.path.join(here, "release"), os.path.join(here, "..", ".."), RELEASE,
                        STAMP, "daemon/chubbyd", "cli/chubby"], check=True)
    if not os.path.exists(STAMP):
        print("absent: the earlier release needs libinih-dev")
        sys.exit(SKIPPED)
    with open(STAMP, encoding="utf-8") as f:
        stamp = f.read().strip()
    if stamp != "built":
        print(stamp)
        sys.exit(SKIPPED)
    print(f"     repeat with: {os.path.basename(__file__)} --clients {arguments.clients} "
          f"--seed {arguments.seed}", flush=True)

    def replaced():
        """replicas are upgraded one by one, taken back, and upgraded again, under busy clients"""
        there_and_back(arguments)

    cells.run(replaced, finishing, numbered_nodes, without_one, snapshots, made_anew, watches,
              unknown_push, only=arguments.tests)


if __name__ == "__main__":
    main()
