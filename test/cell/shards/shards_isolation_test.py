"""A shard worker that crashes or fails repeatedly costs its group only its own share."""
import contextlib
import os
import signal
import subprocess

from group import KINDS, PROGRAMS, Group
from lib import cases
from lib import cell as cells
from lib.cases import case, option, share

ONLY = option("kind", "")


@share
@contextlib.contextmanager
def cell():
    with cells.Cell(replicas=1) as c:
        yield c


def groups(c, count, names, **options):
    """Returns a settled group for each kind, so that their waits can overlap."""
    made = {kind: Group(c, count, **options) for kind in (ONLY.split(",") if ONLY else KINDS)}
    for kind, g in made.items():
        for name in names:
            g.start(kind, name)
    for g in made.values():
        g.settle()
    return made.items()


def crash(g, name):
    worker = g.workers.pop(name)
    os.killpg(worker.pid, signal.SIGKILL)
    worker.wait()
    g.forget(name)


def wait_listed(g, field, name):
    cells.wait_for(f"{name} in {field}", lambda: name in (g.view() or {}).get(field, []))


def table(g):
    return g.c.chubby("shards", g.path, check=False).stdout


@case
def crash_loop(c):
    """the restarts of a crashed worker take nothing, but a worker that survives may join"""
    made = groups(c, 4, ["a", "bad"], lease=60)
    for kind, g in made:
        crash(g, "bad")
        since = len(g.lines)
        for name in "bad-1", "bad-2":
            g.start(kind, name)
            wait_listed(g, "waiting", name)
            crash(g, name)
        assert g.view()["workers"] == ["a", "bad"] and g.read()[since:] == []
        assert "worker bad-2 is waiting to join" in table(g)
        g.start(kind, "leaving")
        wait_listed(g, "waiting", "leaving")
        g.leave("leaving")
        g.start(kind, "survivor", lease=2)
    for _, g in made:
        wait_listed(g, "workers", "survivor")
        g.leave()


@case
def only_dead_members(c):
    """a worker does not wait for a crashed member's lease if no other member is alive"""
    made = groups(c, 2, ["a"], lease=60, lock_delay=60)
    for kind, g in made:
        crash(g, "a")
        g.start(kind, "b")
    for _, g in made:
        wait_listed(g, "workers", "b")
        assert g.view()["workers"] == ["a", "b"]
        g.leave()


@case
def no_successor(c):
    """a reassigned shard keeps running until its new worker requests it"""
    for kind, g in groups(c, 6, ["a"]):
        with subprocess.Popen([os.path.join(PROGRAMS, "idle_members"), f"{g.path}/members", "1"],
                              env=c.env, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as idle:
            assert idle.stdout.readline() == b"made\n"
            g.start(kind, "b")
            cells.wait_for("b to get its share", lambda g=g: len(g.reported("begin")) == 8)
            assert sorted(s["address"] for s in g.view()["shards"]) == list("aaaabb")
            assert len(g.reported("told")) == 2
        g.settle()
        g.leave()


@case
def failing_worker(c):
    """a failing worker steps aside, and returns when no other worker is left"""
    made = groups(c, 4, ["a"])
    for kind, g in made:
        g.put("fail-sick")
        g.start(kind, "sick")
    for _, g in made:
        wait_listed(g, "aside", "sick")
        assert "worker sick has stepped aside" in table(g)
        sick = g.workers.pop("sick")
        g.settle()
        os.remove(g.file("fail-sick"))
        g.leave()
        g.workers["sick"] = sick
        g.settle()
        assert g.view()["aside"] == g.view()["failing"] == []
        assert "backoff has ended" not in g.said("sick")
        g.leave()


def start_script(g, name, script):
    g.workers[name] = g.spawn(name, [cells.CHUBBY, "shards", "--name", name, g.path, str(g.count),
                                     "--", "sh", "-c", script])


@case
def reasons_to_stay(c):
    """a poison shard, successful exits and the lack of a healthy peer do not remove a worker"""
    poison, success, outage = (Group(c, 4) for _ in range(3))
    for g, script in ((poison, '[ "$CHUBBY_SHARD" != 0 ] && exec sleep 100000'), (success, "true"),
                      (outage, "until [ -e down ]; do sleep 0.05; done; false")):
        start_script(g, "a", script)
        start_script(g, "b", "exec sleep 100000" if g is success else script)
    cells.wait_for("both to work", lambda: sorted(
        str(s["address"]) for s in (outage.view() or {}).get("shards", [])) == list("aabb"))
    outage.put("down")
    for g in poison, success:
        cells.wait_for("a fourth exit", lambda g=g: "again in 8 s" in g.said("a") + g.said("b"))
        view = g.view()
        assert (view["workers"], view["failing"], view["aside"]) == (["a", "b"], [], []), view
        g.leave()
    view = outage.view()
    outage.leave()
    assert view["workers"], view
    if not view["workers"] == view["failing"] == ["a", "b"]:
        raise cases.Late("one worker failed three times before the other had failed twice")


@case
def revoked_gate(c):
    """revoking the gate does not interrupt work or keep new workers out"""
    for kind, g in groups(c, 2, ["a"]):
        c.chubby("revoke", "--yes", f"{g.path}/gate")
        g.start(kind, "b")
        g.settle()
        assert len(g.reported("told")) == 1
        g.leave()
