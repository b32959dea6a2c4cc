"""Workers of shards: the rules of docs/recipes.md, for each kind of worker in group.py."""
import contextlib
import os
import signal
import subprocess
import time

from group import KINDS, PROGRAMS, Group
from lib import cases
from lib import cell as cells
from lib.cases import case, option, share

GROUPS = option("groups", 1, nightly=100)
SHARDS, WORKERS = option("shards", 128, nightly=1024), option("workers", 12, nightly=100)
ONLY = option("kind", "")


@share
@contextlib.contextmanager
def cell():
    with cells.Cell(replicas=3) as c:
        yield c


def kinds():
    return ONLY.split(",") if ONLY else list(KINDS)


def revision(c):
    return max(r["revision"] for r in c.status()["replicas"] if "revision" in r)


def moved(before, after):
    return [k for k, (old, new) in enumerate(zip(before, after)) if old.name != new.name]


def assert_only_moved(g, since, before, after):
    """The work on a shard was interrupted once if the shard has moved, and else never."""
    for what in "told", "begin":
        assert sorted(line.shard for line in g.reported(what, since)) == moved(before, after), what
    assert all(after[k].token > before[k].token for k in moved(before, after)), \
        cases.violated("the token did not grow")


@case
def ninth_worker(c):
    """a ninth worker moves few of 64 shards, has its own in a second, and interrupts no other"""
    counts, times, names = [], [], kinds()
    for number in range(GROUPS):
        g = Group(c, 64)
        for i in range(8):
            g.start(names[(number + i) % len(names)], f"host{number}-{i}")
        before, since, ninth = g.settle(), len(g.lines), f"host{number}-8"
        began = time.monotonic()
        g.start(names[number % len(names)], ninth)
        after = g.settle()
        times.append(time.monotonic() - began)
        assert_only_moved(g, since, before, after)
        counts.append(len(moved(before, after)))
        since = len(g.lines)
        g.leave(ninth)
        assert [line.name for line in g.settle()] == [line.name for line in before]
        assert_only_moved(g, since, after, g.settle())
        g.leave()
    print(f"{sum(counts) / GROUPS:.2f} shards moved on average; at rest after "
          f"{sum(times) / GROUPS:.2f} s, {max(times):.2f} s at most")
    assert sum(counts) <= 12 * GROUPS or GROUPS < 100, counts
    cases.within(1, max(times), "the ninth worker's join")


@case
def large_group(c):
    """a large group comes to rest, and then costs no log entry; a join has a bounded cost"""
    g, kind = Group(c, SHARDS, lease=12 if cases.NIGHTLY or WORKERS > 50 else 4), ONLY or "c"
    began, first = time.monotonic(), revision(c)
    for i in range(WORKERS):
        g.start(kind, f"w{i}")
    before = g.settle(120)
    took, since = time.monotonic() - began, len(g.lines)
    master = c.wait_master()
    rest = c.settle()[0]["revision"]
    # At rest the only requests are KeepAlives.
    renewed = c.metrics(master)["requests_total"]
    cells.wait_for("the leases to be renewed",
                   lambda: c.metrics(master)["requests_total"] >= renewed + WORKERS)
    idle = revision(c) - rest
    g.start(kind, "last")
    after = g.settle()
    cost, count = revision(c) - rest, len(moved(before, after))
    if any("lease expired" in g.said(name) for name in g.workers):
        g.leave()
        raise cases.Late("a worker had no processor for as long as its lease")
    print(f"{SHARDS} shards on {WORKERS} workers: at rest after {took:.2f} s and {rest - first} "
          f"log entries; a join moved {count} shards with {cost} entries")
    assert idle == 0, idle
    assert_only_moved(g, since, before, after)
    # The roll call at the gate costs two entries for each member, and four for the new worker.
    assert 0 < cost <= 3 * count + 20 + 2 * WORKERS + 4, (cost, count)
    cases.within(10, took, "coming to rest")
    g.leave()


@case
def killed_master(c):
    """a killed master moves no shard, and the workers notice the next join"""
    g = Group(c, 12)
    for kind in kinds():
        g.start(kind, kind)
    before, since = g.settle(), len(g.lines)
    c.fail_over()
    assert g.settle() == before and g.lines[since:] == []
    g.start("c", "late")
    assert_only_moved(g, since, before, g.settle())
    g.leave()


@case
def hand_over(c):
    """a shard is released only when its work has ended; meanwhile its worker follows the group"""
    for kind in kinds():
        g = Group(c, 6)
        g.start(kind, "a")
        g.settle()
        for k in range(6):
            g.put(f"linger-{k}")
        g.start(kind, "b")
        cells.wait_for("b to wait for three shards", lambda: len(g.reported("told")) == 3 and sum(
            s["state"] == "moving" for s in g.view()["shards"]) == 3)
        assert {line.more for line in g.reported("told")} <= {"hand-over", "-"}
        # A worker that only waits leaves the queues, and does not wait for the shards.
        g.leave("b")
        assert {(s["state"], s["address"]) for s in g.view()["shards"]} == {("held", "a")}
        g.start(kind, "b")
        leaving = g.workers.pop("a")
        leaving.terminate()
        cells.wait_for("b to wait for all shards", lambda: len(g.reported("told")) == 6 and all(
            s["state"] == "moving" for s in g.view()["shards"]))
        assert g.view()["workers"] == ["b"] and len(g.reported("begin")) == 6
        os.remove(g.file("linger-4"))
        cells.wait_for("b to get one shard", lambda: len(g.reported("begin")) == 7)
        assert g.lines[-1][:2] == ("begin", 4) and leaving.poll() is None
        for k in 0, 1, 2, 3, 5:
            os.remove(g.file(f"linger-{k}"))
        g.settle()
        assert leaving.wait(cases.HANG_S) == 0
        g.leave()


@case
def losses(c):
    """after each kind of loss the work stops, and begins again with a larger token"""
    for kind in kinds():
        g = Group(c, 3)
        g.start(kind, "a")
        everything = [0, 1, 2]
        for words, lost in [
                (lambda: ["revoke", "--yes", f"{g.path}/shard-1"], [1]),
                (lambda: ["session", "end", str(g.view()["shards"][0]["holder"]["session"])],
                 everything),
                (lambda: ["rm", f"{g.path}/members/a"], everything),
                (lambda: ["revoke", "--yes", f"{g.path}/shards"], everything)]:
            before, since = g.settle(), len(g.lines)
            c.chubby(*words())
            cells.wait_for("the work to stop", lambda: len(g.reported("end", since)) >= len(lost))
            after = g.settle()
            assert [k for k in everything if after[k].token > before[k].token] == lost
            assert sorted(line.shard for line in g.reported("told", since)) == lost
        assert {line.more for line in g.reported("told")[:4]} <= {"lost", "-"}
        g.leave()


@case
def paused(c):
    """others take the shards of a paused worker; when it continues, it stops, and joins again"""
    for kind in kinds():
        g = Group(c, 4)
        sleeper = g.start(kind, "a", lease=1)
        g.start("c", "b")
        before, since = g.settle(), len(g.lines)
        os.killpg(sleeper.pid, signal.SIGSTOP)
        cells.wait_for("b to have all shards", lambda: all(
            s["address"] == "b" for s in g.view()["shards"]))
        os.killpg(sleeper.pid, signal.SIGCONT)
        assert [line.name for line in g.settle()] == [line.name for line in before]
        told = [line for line in g.reported("told", since) if line.name == "a"]
        assert len(told) >= 2 and {line.more for line in told} <= {"lost", "-"}, told
        g.leave()


@case
def outage(_):
    """without a cell the work stops, and a worker can leave; with the cell the work comes back"""
    with cells.Cell(replicas=1, lease_ms=cells.SHORT_LEASE_MS) as c:
        g = Group(c, 8, lease=2)
        for kind in kinds():
            g.start(kind, kind)
            g.start(kind, f"leaving-{kind}")
        before, since = g.settle(), len(g.lines)
        c.stop(1, how=signal.SIGKILL)
        cells.wait_for("all work to stop", lambda: g.read() and not g.working)
        assert {line.more for line in g.reported("told", since)} <= {"lost", "-"}
        g.leave(*(f"leaving-{kind}" for kind in kinds()))
        # The grace period ends after 45 s, and then an attempt to connect fails.
        for kind in kinds() if cases.RELEASE else []:
            cells.wait_for("two failures", lambda: g.said(kind).count("joining again") >= 2, 120)
        c.allow_restarts()
        assert all(new.token > old.token for old, new in zip(before, g.settle())), \
            cases.violated("the token did not grow")
        g.leave()


@case
def name_is_taken(c):
    """a worker waits while its name is taken, and does not keep the file of a dead one alive"""
    for kind in kinds():
        g = Group(c, 2)
        first = g.start(kind, "a", lease=2)
        g.settle()
        second = g.start(kind, "a")
        g.wait_said("a", "is taken")
        first.kill()
        first.wait()
        g.forget("a")
        g.settle()
        assert {s["holder"]["pid"] for s in g.view()["shards"]} == {second.pid}
        g.leave()


@case
def ends_by_itself(c):
    """work that ends unasked releases its shard, and begins again after a pause that grows"""
    for kind in kinds():
        g = Group(c, 2)
        g.put("quit-1")
        g.start(kind, "a")
        g.wait_said("a", "again in 2 s")
        os.remove(g.file("quit-1"))
        g.settle()
        tokens = [line.token for line in g.reported("begin") if line.shard == 1]
        assert len(tokens) >= 3 and tokens == sorted(set(tokens)), tokens
        assert [line.shard for line in g.reported("begin")].count(0) == 1
        g.leave()


@case
def another_number(c):
    """another N is refused until nobody works, and the file with the number is removed"""
    for kind in kinds():
        g = Group(c, 4)
        g.start(kind, "a")
        before = g.settle()
        g.start(kind, "b", count=5)
        g.refused("b", "has 4 shards, not 5")
        assert "remove" in g.said("b")
        c.refuses(1, "held", "rm", f"{g.path}/shards")
        assert g.settle() == before
        # An operator insists, while the work on one shard has not ended.
        g.put("linger-2")
        c.chubby("revoke", "--yes", f"{g.path}/shards")
        cells.wait_for("the file's lock-delay to end", lambda: c.chubby(
            "rm", f"{g.path}/shards", check=False).returncode == 0)
        g.start(kind, "b", count=5)
        g.refused("b", "is in use")
        os.remove(g.file("linger-2"))
        g.leave()
        c.chubby("rm", f"{g.path}/shards", check=False)
        g.count = 3
        g.start(kind, "a")
        g.settle()
        c.chubby("put", f"{g.path}/shards", "7")
        g.refused("a", "has 7 shards, not 3")
        assert g.read() and not g.working


@case
def full_group(c):
    """the 1,024th worker is a member, and the next one is refused; other files do not count"""
    g = Group(c, 2)
    c.chubby("mkdir", "-p", f"{g.path}/members")
    c.chubby("put", f"{g.path}/members/note", "no worker")
    with subprocess.Popen([os.path.join(PROGRAMS, "idle_members"), f"{g.path}/members", "1023"],
                          env=c.env, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as idle:
        assert idle.stdout.readline() == b"made\n"
        for kind in kinds():
            g.start(kind, "zz")
            cells.wait_for("zz to be a member", lambda: "zz" in (g.view() or {}).get("workers", []))
            # The order of arrival counts, and not that of the names.
            g.start(kind, f"a-{kind}")
            g.refused(f"a-{kind}", "has 1024 workers")
            assert len(c.chubby("ls", f"{g.path}/members").stdout.split()) == 1025
            g.leave()
    g.start("c", "zz")
    g.settle()
    g.leave()
