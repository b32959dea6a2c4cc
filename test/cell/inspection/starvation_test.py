"""The metrics and the status page show who waits, including the waiters of semaphores and queues.

With CHUBBY_SHOTS=DIR, Chromium leaves pictures there.
"""
import json
import os
import pathlib
import re
import signal
import subprocess
import tempfile
import urllib.parse

from lib import cases
from lib import cell as cells
from lib.browser import Browser, ask
from lib.cases import case

POOL = "/ls/local/pool"


def start(c, *words):
    return subprocess.Popen([cells.CHUBBY, *words, "--", "sleep", "1000"], env=c.env,
                            stderr=subprocess.DEVNULL)


def look_up(c, replica, view, **arguments):
    def answered():
        with ask(c, replica, f"/{view}.json?{urllib.parse.urlencode(arguments)}") as answer:
            return answer.status == 200 and json.load(answer)
    return cells.wait_for(f"the answer to {view}", answered)


def longest(c, replica):
    return {name: float(value) for name, value in re.findall(
        r'(?m)^chubby_directory_longest_wait_seconds{directory="(.*)"} (\S+)$',
        c.page(replica, "/metrics"))}


def wait_counts(c, replica, **wanted):
    cells.wait_for(wanted, lambda: wanted.items() <= c.metrics(replica).items())


@case
def metrics():
    """waits count in their own directory and survive a failover; standbys and workers do not"""
    names = "/ls/local/job, /ls/local/jobs/,/ls/local/pool,/ls/local/calm,/ls/local/pool"
    with cells.Cell(3, ["--wait-alert-directories", names], tls=False) as c:
        master = c.wait_master()
        for name in "jobs", "calm":
            c.chubby("mkdir", f"/ls/local/{name}")
        for _ in range(2):
            start(c, "elect", "/ls/local/calm/leader")
            start(c, "queue", "work", "/ls/local/calm/mail")
        wait_counts(c, master, lock_waiters=1, queue_waiters=2, longest_wait_seconds=0)
        waiters = []
        for words in ["/ls/local/jobs/a"], [POOL, "--slots", "1"]:
            c.hold_lock(*words)
            waiters.append(start(c, "lock", *words[1:], words[0]))
        cells.wait_for("long waits", lambda: {
            name for name, age in longest(c, master).items() if age > 2} == {"/jobs", "/pool"})
        wait_counts(c, master, lock_waiters=2, queue_waiters=2, semaphore_waiters=1)
        assert set(longest(c, master % 3 + 1).values()) == {0}
        c.fail_over()
        master = c.wait_master()
        wait_counts(c, master, queue_waiters=2, semaphore_waiters=1)
        ages = longest(c, master)
        assert ages["/jobs"] > 2 and ages["/pool"] > 2 and ages["/job"] == ages["/calm"] == 0, ages
        for waiter in waiters:
            waiter.terminate()
        wait_counts(c, master, semaphore_waiters=0, longest_wait_seconds=0)


@case
def setting():
    """no directory is named by default; a reload accepts 16 and rejects invalid lists"""
    with tempfile.TemporaryDirectory() as directory:
        file = pathlib.Path(directory, "chubbyd.conf")
        file.write_text("[chubbyd]\n", encoding="utf-8")
        with cells.Cell(1, ["--config", str(file)], tls=True) as c:
            def reload(*paths):
                lines = "".join(f"wait-alert-directories = {path}\n" for path in paths)
                file.write_text("[chubbyd]\n" + lines, encoding="utf-8")
                os.kill(c.pid(1), signal.SIGHUP)

            c.hold_lock("/ls/local/a")
            start(c, "lock", "/ls/local/a")
            cells.wait_for("a wait", lambda: c.metrics(1).get("longest_wait_seconds") != 0)
            assert longest(c, 1) == {"": 0}
            paths = ["/ls/local", *(f"/ls/local/{i}" for i in range(16))]
            reload(*paths[:16])
            cells.wait_for("the root", lambda: longest(c, 1).get("/"))
            reload(*paths)
            c.wait_logged(1, "at most 16 directories")
            reload("billing")
            c.wait_logged(1, 'wait-alert-directories: "billing"')
            assert len(longest(c, 1)) == 16
            reload()
            cells.wait_for("no directory", lambda: longest(c, 1) == {"": 0})


@case
def slot_history_obeys_acls():
    """a semaphore's history merges its slots, except those that the page hides"""
    with cells.Cell(1, tls=True) as c:
        def history():
            return [(hold["path"], hold["owner"])
                    for hold in look_up(c, 1, "history", path=POOL)["holds"]]

        c.chubby("lock", "--slots", "2", "--owner", "a", POOL, "--",
                 cells.CHUBBY, "lock", "--slots", "2", "--owner", "b", POOL, "--", "true")
        first, second = history()
        assert (first[1], second[1]) == ("a", "b") and first[0] != second[0]
        assert look_up(c, 1, "lock", path=POOL)["slots"] is None
        c.chubby("acl", "set", "/ls/local" + first[0], "--read", "administer")
        cells.wait_for("a hidden slot", lambda: history() == [second])
        c.chubby("acl", "set", POOL, "--read", "administer")
        cells.wait_for("no history", lambda: look_up(c, 1, "history", path=POOL)["holds"] is None)


@case
def page():
    """every replica lists a full semaphore, pages its waiters, and separates holds from waits"""
    cases.needs("chromium")
    with cells.Cell(3, tls=False) as c:
        master = c.wait_master()
        c.chubby("lock", "--slots", "2", "--owner", "earlier", POOL, "--", "true")
        for path in POOL, POOL, "/ls/local/uncontended":
            c.hold_lock(path, "--slots", "2", "--owner", "inside")
        pids = sorted(start(c, "lock", "--slots", "2", POOL).pid for _ in range(26))
        for name in "a", "z":
            c.hold_lock(f"/ls/local/{name}", "--lock-delay", "60s")
            start(c, "lock", f"/ls/local/{name}")
        wait_counts(c, master, semaphore_waiters=26, lock_waiters=2)
        c.settle()

        def counts(replica, party):
            session = look_up(c, replica, "session", id=party["session"])["session"]
            return session["lock_count"], session["held_count"], session["awaited_count"]

        for i in master % 3 + 1, master:
            a, pool, z = look_up(c, i, "locks", awaited=1)["rows"]
            assert (a["path"], pool["full_path"], z["path"]) == ("/a", POOL, "/z")
            assert len(look_up(c, i, "locks", awaited=1, search="/ls/local/p")["rows"]) == 1
            assert counts(i, a["holders"][0]) == (1, 1, 0)
            assert counts(i, a["waiters"][0]) == (1, 0, 1)
            first = look_up(c, i, "lock", path=POOL)
            last = look_up(c, i, "lock", path=POOL, after=first["next"])
            waiters = first["slots"]["waiters"] + last["slots"]["waiters"]
            assert sorted(w["pid"] for w in waiters) == pids and last["next"] is None
            assert counts(i, waiters[0])[2] == (i == master)

        with Browser(c, master) as browser:
            browser.resize(1100, 700)
            browser.go("locks?awaited=1")
            browser.wait_text("#lock-rows td", "2 of 2 slots held")
            browser.follow("#lock-rows div a")
            browser.wait_text("#lock-note", "Semaphore: 2 slots held, 26 waiters.")
            browser.wait_text("#holders td", "slot-2")
            browser.wait_text("#holds td", "earlier")
            browser.shoot("semaphore")
            browser.go("sessions")
            browser.wait_text("#session-rows td[data-label='waiting for']", "1")
            c.chubby("session", "end", str(a["holders"][0]["session"]))
            browser.go("lock?path=/ls/local/a")
            browser.wait_text("#lock-note", "State: in lock-delay")
