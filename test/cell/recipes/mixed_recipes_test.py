"""Queues, semaphores and shard groups that the previous release created, during an upgrade.

Each recipe starts with the old tool on an old cell. New clients join the old ones, before and after
the cell is upgraded. The work holds a file lock, which shows if two clients ever do the same work.
"""
import contextlib
import json
import os
import signal
import subprocess
import sys

from crew import Participant, lines, running_shards
from lib import cases, release
from lib import cell as cells
from lib.cases import case

PATH = "/ls/local/recipe"

IN_PYTHON = f"""
import os, subprocess, sys
sys.path.insert(0, {os.path.join(cells.TOP, "libchubby", "python")!r})
os.environ["CHUBBY_LIBRARY"] = {os.path.join(cells.BUILD, "libchubby", "libchubby.so")!r}
import chubby
with chubby.Client() as client, client.semaphore("{PATH}", 2) as hold:
    subprocess.run(["sh", "-c", sys.argv[1]], env=dict(os.environ, CHUBBY_SLOT=str(hold.slot)),
                   check=True)
"""

cases.side_by_side(3)


class Mixed:
    def __init__(self, stack):
        daemon = os.path.join(release.built(), "daemon", "chubbyd")
        self.tools = {"old": os.path.join(release.built(), "cli", "chubby"), "new": cells.CHUBBY}
        self.stack = stack
        self.cell = stack.enter_context(cells.Cell(1, maker=daemon, started=False))
        self.cell.programs[1] = daemon
        self.cell.start()

    def run(self, version, *words, status=0):
        r = subprocess.run([self.tools[version], *words], env=self.cell.env, text=True,
                           capture_output=True, timeout=60, check=False)
        assert r.returncode == status, r
        return r.stdout

    def start(self, version, words, script):
        return self.stack.enter_context(Participant(
            self.cell, [self.tools[version], *words, "--", "sh", "-c", script, version]))

    def cell_versions(self):
        """Yields on the old cell, and again after upgrading it."""
        yield
        self.cell.stop(1)
        self.cell.programs.clear()
        self.cell.start(1)
        self.cell.wait_master()
        self.cell.chubby("upgrade", "finish")
        yield


@contextlib.contextmanager
def mixed():
    with contextlib.ExitStack() as stack:
        m = Mixed(stack)
        yield m
        assert not lines(m.cell, "overlaps"), cases.violated("two were inside at once")


def exclusively(key):
    return f'exec 9>"lock-{key}"; flock -n 9 || echo "{key}" >>overlaps; '


@case
def queue():
    """fresh, failed and dead-letter jobs of either version are finished once, by either version"""
    script = "read -r job; " + exclusively("$job") + 'echo "$job" >>done'
    with mixed() as m:
        expected = []

        def put(version):
            expected.append(str(len(expected)))
            m.run(version, "queue", "put", PATH, expected[-1])

        def leave_jobs(version):
            for tries in "1", "5":
                put(version)
                m.run(version, "queue", "configure", "--max-tries", tries, "--pause", "1h", PATH)
                m.run(version, "queue", "take", PATH, "--", "false", status=1)
            put(version)

        def drain(*versions):
            workers = [m.start(v, ["queue", "take", PATH], script) for v in versions]
            for version in versions * 4:
                put(version)
            m.run(versions[0], "queue", "retry", "--all-dead", PATH)
            m.run(versions[0], "queue", "configure", "--pause", "0", PATH)
            cells.wait_for("an empty queue", lambda: len(lines(m.cell, "done")) >= len(expected)
                           and not m.run("old", "queue", "list", PATH))
            for worker in workers:
                worker.end(signal.SIGTERM)
            assert sorted(lines(m.cell, "done"), key=int) == expected, \
                cases.violated("a job was lost, or done twice")
            assert not any(m.run(v, "queue", verb, PATH) for v in m.tools
                           for verb in ("list", "dead"))

        for _ in m.cell_versions():
            for creator, *workers in ("old", "new"), ("new", "old"), ("old", "old", "new"), \
                    ("new", "new", "old"):
                leave_jobs(creator)
                drain(*workers)


@case
def semaphore():
    """old and new clients share the slots, and neither version starves the other"""
    words = ["lock", "--slots", "2", PATH]
    script = exclusively("$CHUBBY_SLOT") + "echo $CHUBBY_SLOT >>slots; exec sleep 0.05"
    with mixed() as m:
        m.run("old", *words, "true")
        for _ in m.cell_versions():
            users = [m.start(version, words, script) for version in ["old", "new"] * 3]
            users.append(m.stack.enter_context(
                Participant(m.cell, [sys.executable, "-B", "-c", IN_PYTHON, script])))
            for user in users:
                cells.wait_for(user.command, lambda u=user: len(u.statuses) >= 4, 90)
            for user in users:
                user.end(0)  # Signal 0 lets the current run finish.
            assert {status for user in users for status in user.statuses} == {0}
        assert set(lines(m.cell, "slots")) == {"1", "2"}


@case
def shards():
    """shards move between old and new workers in both directions, and are shared evenly"""
    script = exclusively("$CHUBBY_SHARD") + 'echo $CHUBBY_SHARD $$ >>"$0"; exec sleep 600'
    with mixed() as m:
        def join(version):
            return m.start(version, ["shards", "--lease", "60", PATH, "12"], script)

        def settles(old, new):
            cells.wait_for(f"{old} old and {new} new shards", lambda: [
                len(running_shards(m.cell, version)) for version in m.tools] == [old, new])

        first = join("old")
        settles(12, 0)
        second = join("new")
        for _ in m.cell_versions():
            settles(6, 6)
            first.end(signal.SIGTERM)
            settles(0, 12)
            first = join("old")
            settles(6, 6)
            third = join("new")
            settles(4, 8)
            second.end(signal.SIGTERM)
            second = third
            settles(6, 6)
            for version in m.tools:
                assert len(json.loads(m.run(version, "shards", "--json", PATH))["shards"]) == 12
