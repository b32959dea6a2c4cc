"""Each recipe moves a crashed worker's work when its death is reported, long before its lease ends.

With CHUBBY_TEST_LONG the work must move within one second, even after the standby was idle."""
import contextlib
import json
import os
import pathlib
import subprocess
import time

from lib import cell as cells
from lib import raw
from lib.cases import case

LONG = bool(os.environ.get("CHUBBY_TEST_LONG"))
WORK = 'touch "$0/${CHUBBY_SHARD:-0}"; exec sleep 600'


class Worker:
    """Runs a recipe, whose command creates a file for each piece of work that it starts."""

    def __init__(self, c, name, arguments):
        self.directory = pathlib.Path(c.path(name))
        self.directory.mkdir()
        self.process = subprocess.Popen(
            [cells.CHUBBY, *arguments, "--lease", "60", "--", "sh", "-c", WORK, self.directory],
            env=c.env, stdin=subprocess.DEVNULL, start_new_session=True)

    def started(self):
        return len(os.listdir(self.directory))

    def close(self):
        self.process.kill()
        self.process.wait()


def take_over(c, connection, recipe, skips):
    name = f"{recipe}-{skips}"
    path = "/ls/local/" + name
    arguments = {"leader": ["elect", path], "semaphore": ["lock", "--slots", "1", path],
                 "queue": ["queue", "work", path], "shards": ["shards", path, "4"]}[recipe]
    arguments += ["--lock-delay", "60" if skips else "0"]
    pieces = 4 if recipe == "shards" else 1
    if recipe == "queue":
        c.chubby("queue", "put", path, "job")
    with contextlib.ExitStack() as stack:
        first = stack.enter_context(contextlib.closing(Worker(c, name + "-1", arguments)))
        cells.wait_for("the first worker", lambda: first.started() == pieces)
        second = stack.enter_context(contextlib.closing(Worker(c, name + "-2", arguments)))
        cells.wait_for("the second worker", lambda: second.started() == pieces // 2 and any(
            party["pid"] == second.process.pid for party in c.line(path) + [
                party for lock in c.locks() for party in lock["holders"] + lock["waiters"]]))
        if LONG:
            time.sleep(2)  # Any polling reaches its longest interval.
        sessions = [s["session"] for s in json.loads(
            c.chubby("sessions", "--json").stdout)["sessions"] if s["pid"] == first.process.pid]
        cell_id = connection.good("FindMaster", raw.pb.FindMasterRequest()).cell_id
        killed = time.monotonic()
        first.close()
        for session in sessions:
            connection.good("ReportDeath", raw.pb.ReportDeathRequest(
                cell_id=cell_id, session_id=session, skip_lock_delay=skips))
        cells.wait_for(f"the takeover of {name}", lambda: second.started() == pieces, 20)
        return time.monotonic() - killed


@case
def recipes():
    """leadership, a slot, a job and shards move with a lock-delay of 0, or one that is skipped"""
    with cells.Cell(replicas=1) as c, contextlib.closing(raw.Raw(raw.master_of(c.servers))) as r:
        for recipe in ("leader", "semaphore", "queue", "shards"):
            for skips in (False, True):
                seconds = take_over(c, r, recipe, skips)
                print(f"{recipe}, skip_lock_delay={skips}: {seconds * 1000:.0f} ms")
                assert seconds < 1 or not LONG
