"""Shard workers in Go and Java, which share no code with the C library.

CHUBBY_TEST_KINDS selects the languages. The long cases mix them with C workers, and with workers
of the previous release.
"""
import contextlib
import itertools
import os
import signal
import statistics
import subprocess
import time

from group import COMPILED, KINDS, PROGRAMS, Group
from lib import cases, release
from lib import cell as cells
from lib.cases import case, long_case

PORTS = [kind for kind in COMPILED if kind in KINDS] or list(COMPILED)
KINDS.update(COMPILED)


def start_with(g, kind, *variables):
    """Starts a worker that gets its servers only from files."""
    g.workers[kind] = g.spawn(kind, [
        "env", "-u", "CHUBBY_SERVERS", *variables,
        *KINDS[kind](g.path, str(g.count), kind, str(g.lease), "0")])


@case
def moved_cell():
    """workers survive an empty or invalid table of cells, and follow it to a replacement cell"""
    with cells.Cell(1, name="berlin") as old, cells.Cell(1, name="berlin") as new:
        g = Group(old, len(PORTS), lease=3)

        def list_cell(c):
            tls = c.env.get("CHUBBY_TLS") or "none"
            g.put("cells", f"[berlin]\nservers = unix:{c.path('down')} ; {c.servers}\ntls = {tls}")

        list_cell(old)
        for kind in PORTS:
            # A worker that forgot its route would use these default servers.
            g.put("chubby.conf", f"servers = unix:{g.file('down')}")
            start_with(g, kind, "CHUBBY_CELL=berlin", f"CHUBBY_CELLS={g.file('cells')}",
                       f"XDG_CONFIG_HOME={g.directory}")
        g.settle()
        for text in "", "[berlin":
            g.put("cells", text)
            for shard in g.view()["shards"]:
                if shard.get("holder"):
                    old.chubby("session", "end", str(shard["holder"]["session"]), check=False)
            g.settle()
        old.stop(1, how=signal.SIGKILL)
        cells.wait_for("all work to stop", lambda: g.read() and not g.working)
        list_cell(new)
        g.c = new
        g.settle()
        g.leave()


@case
def fifos():
    """a FIFO is skipped in place of chubby.conf, and refused in place of the table of cells"""
    with cells.Cell(1, started=False) as c:
        g = Group(c, 1)
        for name in "chubby.conf", "chubby-cells.conf":
            os.mkfifo(g.file(name))
        for kind in PORTS:
            start_with(g, kind, "CHUBBY_CELL=berlin", "CHUBBY_CELLS=",
                       f"XDG_CONFIG_HOME={g.directory}")
            g.refused(kind, "chubby-cells.conf is a pipe")


@contextlib.contextmanager
def idle_member(g):
    """Adds a member that never requests its shards."""
    with subprocess.Popen([os.path.join(PROGRAMS, "idle_members"), f"{g.path}/members", "1"],
                          env=g.c.env, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as idle:
        assert idle.stdout.readline() == b"made\n"
        yield


@long_case
def watches():
    """a holder still notices waiters after a failover, and after more than a window of events"""
    with cells.Cell(3) as c:
        for kind in PORTS:
            g = Group(c, 4, lease=60)
            g.start(kind, "a")
            g.settle()
            with idle_member(g):
                first, second = (f"{g.path}/shard-{k}" for k, s in enumerate(g.view()["shards"])
                                 if s["assigned"] != "a")
                for _ in range(1100):
                    c.refuses(75, "", "lock", "--try", first, "--", "true")
                assert not g.reported("told")
                c.chubby("lock", first, "--", "true", timeout=10)
                c.fail_over()
                for path in second, f"{g.path}/gate":
                    c.chubby("lock", path, "--", "true")
            g.settle()
            for _ in range(15):
                cells.wait_for("a to hold the gate", lambda g=g: c.locks(f"{g.path}/gate"))
                c.chubby("lock", f"{g.path}/gate", "--", "true")
            g.settle()
            assert not c.locks(f"{g.path}/gate")
            g.leave()


def mixed_group(c):
    old = os.path.join(release.built(), "cli", "chubby")
    KINDS["old"] = lambda *five: [old, *KINDS["shell"](*five)[1:]]
    g = Group(c, 20, lease=6, lock_delay=4)
    for kind in "c", "old", *PORTS:
        g.start(kind, kind)
    g.settle()
    return g


@long_case
def mixed_crash_loop():
    """healthy workers of all kinds keep 70 % of the shards beside a crash-looping one"""
    with cells.Cell(1) as c:
        g = mixed_group(c)
        for kind in PORTS:
            running, end = [], time.monotonic() + 30
            for name in (f"bad-{kind}-{i}" for i in itertools.count()):
                g.start(kind, name)
                cells.wait_for("it to join or wait", lambda name=name: name in (
                    (view := g.view())["workers"] + view["waiting"]))
                time.sleep(0.7)  # This is how long each restart lives.
                worker = g.workers.pop(name)
                worker.kill()
                worker.wait()
                g.forget(name)
                running.append(len(g.working))
                if time.monotonic() > end:
                    break
            print(f"{kind}: healthy workers ran {running} of {g.count} shards")
            assert statistics.mean(running) >= 0.7 * g.count
            g.settle()
        g.leave()


@long_case
def mixed_failing():
    """failing workers leave their shards to all kinds of workers, and return after the backoff"""
    with cells.Cell(1) as c:
        g = mixed_group(c)
        sick = {}
        for kind in PORTS:
            g.put(f"fail-sick-{kind}")
            g.start(kind, name := f"sick-{kind}")
            sick[name] = g.workers.pop(name)
        cells.wait_for("them to step aside", lambda: set(g.view()["aside"]) == set(sick))
        g.settle()
        for name in sick:
            os.remove(g.file(f"fail-{name}"))
        g.workers.update(sick)
        g.settle(30 + cases.HANG_S)
        assert g.view()["aside"] == g.view()["failing"] == []
        g.leave()


@long_case
def reasons_to_stay():
    """work that ends without an error does not remove a worker, and the last member stays"""
    with cells.Cell(1) as c:
        for kind in PORTS:
            success, alone = Group(c, 2), Group(c, 2)
            success.put("quit-0")
            success.put("quit-1")
            success.start("c", "b")
            alone.put("fail-a")
            for g in success, alone:
                g.start(kind, "a")
            for g, failing in (success, []), (alone, ["a"]):
                g.wait_said("a", "again in 8 s")
                assert g.view()["failing"] == failing and "aside" not in g.said("a")
                g.leave()


@long_case
def restrictive_acls():
    """workers that may neither lock the gate nor watch their shards still join and hand over"""
    with cells.Cell(1, tls=True) as c:
        c.certificate("team", "client", "team")
        c.chubby("mkdir", "-p", "/ls/local/acl")
        for kind in PORTS:
            g = Group(c, 2)
            c.chubby("mkdir", g.path)
            for node, right in ("gate", "--write"), ("shard-0", "--read"), ("shard-1", "--read"):
                c.chubby("put", f"{g.path}/{node}", "")
                c.chubby("acl", "set", f"{g.path}/{node}", right, "administer")
            for name in "a", "b":
                g.workers[name] = g.spawn(name, ["env", f"CHUBBY_TLS={c.tls_of('team')}",
                                                 *KINDS[kind](g.path, "2", name, "60", "60")])
                g.settle()
            assert not c.locks(f"{g.path}/gate")
            g.leave()
