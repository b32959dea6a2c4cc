"""Watchers hear of each change, or that they missed some, whatever happens meanwhile."""
import fcntl
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import threading
import time

from lib import cases
from lib import cell as cells
from lib.cases import case

LONG = cases.LONG
KILLS = 20 if LONG else 3
COUNT = 10000 if LONG else 900
WATCHERS = 10000 if LONG else 1000
PAUSE_S = 60 if LONG else 3
PATH = "/ls/local/count"
VALUES = ("present", "written")  # lines that show a value
WATCHERS_PROGRAM = os.path.join(cells.BUILD, "test", "cell", "watchers")


class Watching:
    """chubby watch PATH, whose lines are read as they come, or slowly."""

    def __init__(self, c, slow_s=0.0, words=(cells.CHUBBY, "watch", "--now")):
        self.lines = []
        self.slow_s = slow_s
        self.process = subprocess.Popen([*words, PATH], env=c.env, stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, text=True)
        fcntl.fcntl(self.process.stdout, fcntl.F_SETPIPE_SZ, 4096)  # soon full if read slowly
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()

    def read(self):
        for line in self.process.stdout:
            self.lines.append(line.rstrip("\n"))
            if self.slow_s:
                time.sleep(self.slow_s)

    def last(self):
        """The newest value that was shown."""
        return next((int(line.split()[-1]) for line in reversed(self.lines)
                     if line.startswith(VALUES)), -1)

    def end(self):
        self.process.send_signal(signal.SIGINT)
        self.process.wait(30)
        self.reader.join(60)
        return self.lines


def account(lines):
    """Each value was shown, or counted as missed; none came twice, and none was late."""
    values = [int(line.split()[-1]) for line in lines if line.startswith(VALUES)][1:]
    missed = sum(int(re.search(r"  (\d+) earlier", line).group(1)) for line in lines
                 if line.startswith("missed"))
    assert values == sorted(set(values)), cases.violated("values came twice, or late")
    assert values[-1] == COUNT, lines[-3:]
    lost = sum(line.startswith("lost") for line in lines)
    assert lost > 0 or len(values) + missed == COUNT, (len(values), missed)
    return f"{len(values)} values shown, {missed} counted as missed, {lost} times changes lost"


@case
def over_killed_masters():
    """a writer counts while masters are killed: each value is shown, or counted as missed"""
    with cells.Cell(lease_ms=cells.SHORT_LEASE_MS) as c:
        c.chubby("put", PATH, "0")
        quick, slow, stopped = Watching(c), Watching(c, slow_s=0.01), Watching(c)
        for w in (quick, slow, stopped):
            cells.wait_for("the present contents", lambda w=w: w.lines)
        writer = subprocess.Popen([WATCHERS_PROGRAM, "lines", PATH], env=c.env,
                                  stdin=subprocess.PIPE, text=True)
        stopped.process.send_signal(signal.SIGSTOP)
        since = time.monotonic()
        for kill in range(KILLS):
            victim = c.wait_master()
            numbers = range(kill * COUNT // KILLS + 1, (kill + 1) * COUNT // KILLS + 1)
            writer.stdin.write("".join(f"{n}\n" for n in numbers))
            writer.stdin.flush()
            cells.wait_for("the first of these values", lambda n=numbers: quick.last() >= n[0],
                           60, 0.001)
            c.kill(victim)
            cells.wait_for("the last of them", lambda n=numbers: quick.last() == n[-1], 120)
            c.settle()
        writer.stdin.close()
        cells.wait_for("the pause", lambda: time.monotonic() > since + PAUSE_S, PAUSE_S + 10, 0.1)
        stopped.process.send_signal(signal.SIGCONT)
        assert writer.wait(60) == 0
        for name, w in (("quick", quick), ("slow", slow), ("stopped", stopped)):
            cells.wait_for(f"the last value, {name}", lambda w=w: w.last() == COUNT, 120)
            print(f"     {name}: {account(w.end())}")


def run_job(c):
    """`chubby lock`, once its command runs. The cell shows a holder before that."""
    holder = subprocess.Popen(
        [cells.CHUBBY, "lock", "/ls/local/job", "--", "sh", "-c", "echo; exec sleep 60"],
        env=c.env, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    assert holder.stdout.readline(), holder.stderr.read()
    return holder


def stop(process):
    """Returns when all its threads stand still."""
    process.send_signal(signal.SIGSTOP)
    os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)


@case
def revoked():
    """a revoked lock stops its command, and the message says who did it and why"""
    with cells.Cell(3) as c:
        holder = run_job(c)
        began = time.monotonic()
        c.chubby("revoke", "--yes", "--reason", "moving hosts", "/ls/local/job")
        _, said = holder.communicate(timeout=30)
        took = time.monotonic() - began
        assert holder.returncode == 76, holder.returncode
        assert "revoked it: moving hosts" in said, said
        r = c.chubby("revoke", "--yes", "/ls/local/job", check=False)
        assert r.returncode == 1 and "nobody holds" in r.stderr, r
        r = c.chubby("revoke", "/ls/local/job", check=False)
        assert r.returncode == 64 and "--yes" in r.stderr, r
        print(f"     the command ended {took:.2f} s after the revoke began")


@case
def revoked_while_away():
    """a holder that was cut off from the master hears of the revoke when it is back"""
    with cells.Cell() as c:
        holder = run_job(c)
        stop(holder)
        c.chubby("revoke", "--yes", "/ls/local/job")
        c.kill(c.wait_master())
        c.wait_master()
        holder.send_signal(signal.SIGCONT)
        _, said = holder.communicate(timeout=30)
        assert holder.returncode == 76, (holder.returncode, said)


@case
def commands():
    """a command runs for each change, with the new contents on its standard input"""
    with cells.Cell(3) as c:
        seen = os.path.join(c.data, "seen")
        r = c.chubby("watch", "count", check=False)
        assert r.returncode != 0 and "count" in r.stderr and "/ls/CELL" in r.stderr, r
        c.chubby("put", PATH, "first")
        watching = subprocess.Popen(
            [cells.CHUBBY, "watch", "--now", PATH, "--", "sh", "-c",
             f'echo "$CHUBBY_EVENT $CHUBBY_PATH $(cat)" >> {seen}'], env=c.env)

        def lines():
            return open(seen).read().splitlines() if os.path.exists(seen) else []

        cells.wait_for("the present contents", lambda: lines() == [f"present {PATH} first"])
        c.chubby("put", PATH, "second")
        cells.wait_for("the change", lambda: lines()[1:] == [f"written {PATH} second"])
        c.chubby("rm", PATH)
        cells.wait_for("the end", lambda: lines()[2:] == [f"deleted {PATH} "])
        watching.send_signal(signal.SIGINT)
        watching.wait(30)


@case
def trees():
    """a directory is watched with all below it; after a restart of all replicas a line says that \
changes are lost"""
    with cells.Cell(1) as c:
        c.chubby("mkdir", "/ls/local/tree")
        seen = os.path.join(c.data, "seen")
        with open(seen, "w", encoding="utf-8") as out:
            watching = subprocess.Popen([cells.CHUBBY, "watch", "--now", "--json", "-r",
                                         "/ls/local/tree"], env=c.env, stdout=out)

        def shows(*expected):
            def last():
                with open(seen, encoding="utf-8") as f:
                    told = [json.loads(line) for line in f if line.endswith("\n")]
                return [(t["event"], t["path"].removeprefix("/ls/local/"), t.get("contents"))
                        for t in told[-len(expected):]]
            cells.wait_for(expected, lambda: last() == list(expected))

        try:
            shows(("present", "tree", None))
            c.chubby("multi", "mkdir", "/ls/local/tree/d", "create", "/ls/local/tree/d/f", "one")
            shows(("created", "tree/d", None), ("created", "tree/d/f", "one"))
            c.chubby("rm", "/ls/local/tree/d/f")
            shows(("deleted", "tree/d/f", None))
            stop(watching)
            c.chubby("put", "/ls/local/tree/told", "the answer to its question")
            c.chubby("put", "/ls/local/tree/untold", "two")
            old = c.pid(1)
            os.kill(old, signal.SIGTERM)  # it saves its state, and so replays nothing
            cells.wait_for("the replica's return", lambda: c.pid(1) != old)
            c.wait_master()
            watching.send_signal(signal.SIGCONT)
            cells.wait_for("the loss", lambda: '"lost"' in open(seen, encoding="utf-8").read())
        finally:
            watching.kill()
            watching.wait()


@case
def loss_before_value():
    """contents that a lost change wrote are shown after the line that reports the loss"""
    with cells.Cell(1) as c:
        c.chubby("put", PATH, "0")
        w = Watching(c)
        try:
            cells.wait_for("the present contents", lambda: w.lines)
            stop(w.process)
            c.chubby("put", PATH, "1")  # this answers the watcher's question
            c.chubby("put", PATH, "2")
            old = c.pid(1)
            os.kill(old, signal.SIGTERM)  # it saves its state, and so replays nothing
            cells.wait_for("the replica's return", lambda: c.pid(1) != old)
            c.wait_master()
        finally:
            w.process.send_signal(signal.SIGCONT)
        cells.wait_for("the last value", lambda: w.last() == 2)
        assert [line.split() for line in w.end()[-2:]] == \
            [["lost", PATH], ["present", PATH, "2"]], w.lines


PYTHON_WATCH = """
import chubby, sys
with chubby.Client() as client:
    client.data_watch(sys.argv[1])(lambda value, _stat: print("present", int(value), flush=True))
    sys.stdin.read()
"""


@case
def undone():
    """chubby watch and Python show the former value after the disk went back, or was restored"""
    with cells.Cell(1, tls=False) as c:
        copy, backup = os.path.join(c.data, "copy"), os.path.join(c.data, "backup")
        c.chubby("put", PATH, "1")
        c.chubby("backup", backup)
        c.stop()
        shutil.copytree(c.directory(1), f"{copy}/1", ignore=shutil.ignore_patterns("*.sock*"))
        c.start()
        package = os.path.join(cells.TOP, "libchubby", "python")
        c.env.update(PYTHONPATH=package,
                     CHUBBY_LIBRARY=os.path.join(cells.BUILD, "libchubby", "libchubby.so"))
        watchers = [Watching(c), Watching(c, words=(sys.executable, "-c", PYTHON_WATCH))]

        def all_show(value):
            cells.wait_for(f"value {value}", lambda: {w.last() for w in watchers} == {value}, 50)

        def put_back():
            c.stop()
            c.take_directories(copy)
            c.start()

        try:
            for go_back in put_back, lambda: c.restore(backup):
                # So many revisions that a cell which has gone back is still below them.
                for value in range(2, 12):
                    c.chubby("put", PATH, str(value))
                all_show(11)
                go_back()
                all_show(1)
        finally:
            for w in watchers:
                w.process.kill()
                w.process.wait()
        assert sum(line.startswith("lost") for line in watchers[0].lines) == 2, watchers[0].lines


def turns_above(c, replica, bound):
    """How many turns of the replica's loop took longer than that bound of the histogram."""
    buckets = dict(re.findall(r'^chubby_loop_turn_seconds_bucket{le="(.*)"} (\d+)$',
                              c.page(replica, "/metrics"), re.M))
    return int(buckets["+Inf"]) - int(buckets[bound]), int(buckets["+Inf"])


@case
def many():
    """thousands of sessions watch one file: each is told of each write, once"""
    with cells.Cell() as c:
        def run(count, writes):
            out = subprocess.run([WATCHERS_PROGRAM, "many", str(count), str(writes),
                                  f"/ls/local/watched-{count}", "/ls/local/other"], env=c.env,
                                 check=True, stdout=subprocess.PIPE, text=True, timeout=600).stdout
            seen = json.loads(out)
            assert seen["surplus"] == 0, seen
            return seen

        one, crowd = run(1, 1000 if LONG else 20), run(WATCHERS, 200 if LONG else 5)
        long, turns = turns_above(c, c.wait_master(), "0.02")
        print(f"     one watcher is told after {one['first']} us; a write takes {one['write']} us")
        print(f"     with {WATCHERS} watchers a write takes {crowd['write']} us, and one that "
              f"nobody watches {crowd['other']} us; the last is told after {crowd['last']} us")
        print(f"     {long} of {turns} turns of the master's loop took more than 20 ms")
