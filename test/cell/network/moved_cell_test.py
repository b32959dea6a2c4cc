"""Running programs follow the table of cells and DNS, and survive a failure of either."""
import os
import pathlib
import subprocess
import sys

from lib import cases, names_world
from lib import cell as cells
from lib.cases import case
from lib.gateway import SERVES, Gateway

RECORDS = "_chubby._tcp.berlin.cells.test"
WORK = ["--", "sh", "-c", "echo working; exec sleep 600"]
# Each line of input is a path. It is read by one long-lived client and by a new one.
READER = """
import sys, chubby
kept = chubby.Client(lease=2)
for line in sys.stdin:
    with chubby.Client(connect_timeout=30) as new:
        print(bool(kept.exists(line.strip()) and new.exists(line.strip())), flush=True)
"""

cases.share(names_world.world)
cases.side_by_side(3)


def berlin(**more):
    return cells.Cell(1, name="berlin", by_hand=True, lease_ms=cells.SHORT_LEASE_MS, **more)


def entry(c):
    return (f"[berlin]\nservers = {c.alive()}\nid = {c.status()['cell_id']}\n"
            f"tls = {c.env.get('CHUBBY_TLS', 'none')}\n")


class Programs:
    """Clients that know the cell only from the table."""

    def __init__(self, c, table):
        self.directory = pathlib.Path(c.data)
        self.env = {k: v for k, v in c.env.items() if not k.startswith("CHUBBY_")}
        self.env.update(CHUBBY_CELLS=c.path("cells"),
                        PYTHONPATH=os.path.join(cells.TOP, "libchubby", "python"),
                        CHUBBY_LIBRARY=os.path.join(cells.BUILD, "libchubby", "libchubby.so"))
        self.set_table(table)

    def set_table(self, text):
        (self.directory / "next").write_text(text)
        (self.directory / "next").replace(self.directory / "cells")

    def start(self, command, *words):
        program = [sys.executable] if command == "python" else [cells.CHUBBY, command]
        with open(self.directory / f"{command}.out", "wb") as out:
            return subprocess.Popen([*program, *words], env=self.env, stdin=subprocess.PIPE,
                                    stdout=out, bufsize=0)

    def printed(self, command, text, times=1):
        out = self.directory / f"{command}.out"
        cells.wait_for(f"{command} prints {text}", lambda: out.read_text().count(text) >= times, 90)


@case
def new_address():
    """a session follows its cell to a new address, where it learns of a revoked lock"""
    with berlin() as c:
        p = Programs(c, entry(c))
        holder = p.start("lock", "--lease", "60s", "/ls/berlin/job", *WORK)
        p.printed("lock", "working")
        c.stop(1)
        c.start(1, options=("--listen", c.loopback(2)))
        c.wait_master()
        p.set_table(entry(c))
        c.chubby("revoke", "--yes", "/ls/berlin/job")
        assert holder.wait(cases.HANG_S) == 76


@case
def replaced():
    """the tool, the gateway and Python move to a new cell, with its ID and certificates"""
    with berlin() as old, berlin(tls=True) as new, \
            Gateway(old, "--zookeeper-root", "/ls/berlin/zk", started=False) as gateway:
        p = Programs(old, entry(old))
        old.chubby("put", "/ls/berlin/file", "before")
        new.chubby("put", "/ls/berlin/only-new", "there")
        old.hold_lock("/ls/berlin/job")
        gateway.start(env=p.env)
        p.start("wait", "/ls/berlin/only-new")
        p.start("shards", "--lease", "5s", "--lock-delay", "0", "/ls/berlin/group", "1", *WORK)
        p.start("lock", "--lease", "5s", "/ls/berlin/job", *WORK)
        p.start("queue", "take", "--lease", "5s", "/ls/berlin/queue", *WORK)
        p.start("barrier", "--lease", "5s", "/ls/berlin/barrier", "2")
        p.start("watch", "--now", "/ls/berlin/file")
        p.start("leader", "--follow", "/ls/berlin/election")
        reader = p.start("python", "-c", READER)
        reader.stdin.write(b"/ls/berlin/file\n")
        for command, text in ("shards", "working"), ("watch", "before"), ("leader", "\n"), \
                ("python", "True"):
            p.printed(command, text)
        old.kill(1)
        p.set_table(entry(new))
        new.chubby("put", "/ls/berlin/file", "after")
        new.chubby("queue", "put", "/ls/berlin/queue", "job")
        p.start("elect", "--address", "successor", "/ls/berlin/election")
        reader.stdin.write(b"/ls/berlin/only-new\n")
        for expected in ("shards", "working", 2), ("lock", "working"), ("queue", "working"), \
                ("wait", "there"), ("watch", "after"), ("leader", "successor"), \
                ("python", "True", 2):
            p.printed(*expected)
        new.chubby("barrier", "/ls/berlin/barrier", "2")
        gateway.wait_logged(SERVES, 2)
        assert "zookeeper" in new.chubby("ls", "/ls/berlin/zk").stdout


@case
def dns():
    """the last SRV answer is used while DNS is empty or silent, until there is a new one"""
    names = names_world.names()
    with berlin() as old, berlin() as new:
        new.chubby("put", "/ls/berlin/only-new", "there")
        names.services[RECORDS] = [("localhost", old.base + 1)]
        p = Programs(old, "domain = cells.test\n")
        p.start("shards", "--lease", "2s", "--lock-delay", "0", "/ls/berlin/group", "1", *WORK)
        p.printed("shards", "working")
        reader = p.start("python", "-c", READER)
        for count, is_silent in enumerate([False, False, True], 1):
            names.silent = is_silent
            reader.stdin.write(b"/ls/berlin\n")
            p.printed("python", "True", count)
            names.services.clear()
        names.silent = False
        old.kill(1)
        names.services[RECORDS] = [("localhost", new.base + 1)]
        reader.stdin.write(b"/ls/berlin/only-new\n")
        p.printed("python", "True", 4)
        p.set_table("[berlin")  # The worker's next session must use the last valid table.
        cells.wait_for("the worker", lambda: new.chubby(
            "shards", "/ls/berlin/group", check=False).returncode == 0)
