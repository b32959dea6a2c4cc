"""A cell with an overridden capacity, directory quotas, and `chubby du`."""
import json

from kazoo.exceptions import EXCEPTIONS, BadArgumentsError, ZookeeperError

from lib.cases import case
from lib.cell import Cell
from lib.gateway import Gateway

ROOT = "/ls/local"
APP, QUEUE = f"{ROOT}/app", f"{ROOT}/app/queue"
FULL = "the cell would exceed its capacity"
QUOTA_EXCEEDED = -125


def ask(c, *words, **more):
    return json.loads(c.chubby(*words, "--json", **more).stdout)


def fill(c):
    """Leaves no room for even the smallest file."""
    c.chubby("capacity", "--size", "1M")
    c.chubby("mkdir", "-p", APP)
    for i in range(100):
        space = ask(c, "capacity")
        room = space["capacity_bytes"] - space["usage_bytes"] - 2048 - 400
        if room <= 0:
            break
        c.chubby("put", f"{APP}/{i}", "-", stdin="x" * min(room, 250000), check=False)
    assert_full(c)


def assert_full(c):
    assert "chubby du" in c.refuses(1, FULL, "put", f"{APP}/more", "x" * 100)
    assert c.chubby("stat", f"{APP}/more", check=False).returncode == 2


def assert_serves_locks(c, name):
    c.chubby("lock", f"{ROOT}/{name}", "--", "true")
    c.chubby("lock", "--ephemeral", f"{APP}/key", "--", "true")
    c.chubby("elect", f"{ROOT}/{name}-leader", "--address", "127.0.0.1:80", "--", "true")


def add_jobs(c):
    c.chubby("mkdir", "-p", QUEUE)
    c.chubby("queue", "configure", "--max-tries", "2", "--pause", "10ms", QUEUE)
    for _ in range(3):
        c.chubby("queue", "put", QUEUE, "j" * 20000)


def drain(c):
    """Four failed attempts at three jobs send at least one to the dead-letter directory."""
    for _ in range(4):
        failed = c.chubby("queue", "take", QUEUE, "--", "sh", "-c", "exit 9", check=False)
        assert failed.returncode == 9 and "full" not in failed.stderr, failed
    dead = len(ask(c, "queue", "dead", QUEUE)["jobs"])
    assert dead > 0
    for _ in range(3 - dead):
        c.chubby("queue", "take", QUEUE, "--", "true")
    assert ask(c, "queue", "list", QUEUE)["jobs"] == []


@case
def full_cell():
    """a full cell serves locks, also after a restart and a restore, and recovers by deletions"""
    with Cell(3, tls=False, by_hand=True) as c:
        add_jobs(c)
        c.chubby("quota", APP, "--nodes", "1000")
        fill(c)
        assert_serves_locks(c, "first")
        before = ask(c, "quota")
        c.stop()
        c.start()
        c.wait_master()
        assert_full(c)
        assert_serves_locks(c, "second")
        c.chubby("backup", c.path("backup"))
        c.restore(c.path("backup"))
        c.wait_master()
        assert ask(c, "quota") == before
        assert_full(c)
        c.refuses(1, FULL, "queue", "put", QUEUE, "job")
        drain(c)
        c.chubby("rm", "-r", APP)
        c.chubby("put", f"{ROOT}/large", "-", stdin="x" * 250000)
        assert not ask(c, "capacity", "--auto")["overridden"]


@case
def quotas():
    """a quota limits one directory, and workers drain a queue that is far above it"""
    with Cell(1, tls=False) as c:
        add_jobs(c)
        c.chubby("quota", APP, "--size", "1K")
        (quota,) = ask(c, "quota", APP, "--nodes", "2")["quotas"]
        assert (quota["quota_bytes"], quota["quota_nodes"]) == (1024, 2), quota
        c.refuses(1, f"{APP} would exceed its quota", "queue", "put", QUEUE, "job")
        c.chubby("put", f"{ROOT}/other", "x" * 5000)
        drain(c)
        (quota,) = ask(c, "quota", APP, "--clear", "--nodes", "99")["quotas"]
        assert (quota["quota_bytes"], quota["quota_nodes"]) == (None, 99), quota
        c.chubby("rm", "-r", APP)
        assert ask(c, "quota", APP, "--clear")["quotas"] == []
        c.refuses(2, "create the directory", "quota", APP, "--size", "1M")
        c.refuses(64, "name a directory", "quota", "--size", "1M")
        c.refuses(64, "at least 1M", "capacity", "--size", "5")


@case
def mistakes():
    """errors name the path or the syntax, and only listings accept a trailing slash"""
    with Cell(1, tls=False) as c:
        c.chubby("mkdir", APP)
        c.chubby("lock", f"{APP}/file", "--", "true")
        for size in ("64m", "64MB", "1.5G", ""):
            c.refuses(64, "uppercase K, M or G", "quota", APP, "--size", size)
        assert "SIZE is" in c.chubby("help", "quota").stdout
        for command in ("du", "ls", "locks"):
            for path in (ROOT, APP):
                assert c.chubby(command, path + "/").stdout == c.chubby(command, path).stdout
        for words in (("prune",), ("rm", "-r"), ("quota", "--nodes", "1")):
            c.refuses(64, "trailing slash", *words, APP + "/")
        c.refuses(2, f"{APP}/typo: not found", "prune", f"{APP}/typo")
        c.refuses(1, f"{APP}/file: not a directory", "prune", f"{APP}/file")
        c.chubby("quota", APP, "--nodes", "1")
        c.refuses(1, f"{APP}/new: {APP} would exceed", "put", f"{APP}/new", "x")
        assert "no quota to clear" in c.chubby("quota", f"{APP}/typo", "--clear").stderr
        assert "no quota to clear" not in c.chubby("quota", APP, "--clear").stderr


@case
def reports():
    """doctor notes a nearly exhausted quota, and capacity rounds as status does"""
    with Cell(1, tls=False) as c:
        c.chubby("mkdir", APP)
        c.chubby("put", f"{APP}/file", "x" * 1500)
        size = ask(c, "quota", APP)["quotas"][0]["bytes"]
        for option, limit, kinds in (("--nodes", 2, []), ("--nodes", 1, ["node"]),
                                     ("--size", size, ["size"])):
            c.chubby("quota", APP, "--clear", option, str(limit))
            found = [(f["verdict"], f["finding"]) for f in ask(c, "doctor", check=False)["findings"]
                     if f["about"] == "quotas"]
            assert found == [("note", f"{APP} uses 100% of its {k} quota") for k in kinds], found
        assert " 13%" in c.chubby("capacity", "--size", "1M").stdout
        assert "(13%)" in c.chubby("status").stdout


@case
def du():
    """du ranks entries across pages, and omits those that the caller may not read"""
    with Cell(1, tls=True, by_hand=True) as c:
        c.chubby("mkdir", APP)
        for first in range(0, 300, 60):
            c.chubby("multi", *(word for i in range(first, first + 60)
                                for word in ("create", f"{APP}/{i:03}", "x" * i)))
        c.chubby("mkdir", f"{APP}/secret")
        c.chubby("acl", "set", f"{APP}/secret", "--read", "administer")
        top = ask(c, "du", "--all", "--top", "2", APP)
        assert [e["path"] for e in top["entries"]] == [f"{APP}/299", f"{APP}/298"], top
        assert (top["nodes"], top["omitted"]) == (302, 299), top
        assert [e["path"] for e in ask(c, "du", APP)["entries"]] == [f"{APP}/secret"]
        assert ask(c, "du", "-s")["bytes"] == ask(c, "capacity")["node_bytes"]
        user = c.certificate("user")
        seen = ask(c, "du", APP, tls=user)
        assert (seen["entries"], seen["hidden"]) == ([], 1), seen
        for words in (("du", f"{APP}/secret"), ("du", f"{APP}/secret/missing"),
                      ("quota", APP, "--clear"), ("capacity", "--auto")):
            c.refuses(77, "", *words, tls=user)


class QuotaExceededError(ZookeeperError):
    """kazoo 2.8 lacks this class."""
    code = QUOTA_EXCEEDED


def code_of(call, *arguments):
    try:
        call(*arguments)
    except ZookeeperError as error:
        return error.code
    return 0


@case
def zookeeper():
    """the gateway answers with ZooKeeper's quota error, stays connected, and elects a leader"""
    EXCEPTIONS.setdefault(QUOTA_EXCEEDED, QuotaExceededError)
    with Cell(1, tls=False) as c, Gateway(c, "--quota-errors", "yes") as gateway:
        zk, states = gateway.kazoo(), []
        zk.add_listener(states.append)
        zk.create("/data", b"x" * 10000)
        c.chubby("quota", f"{ROOT}/zookeeper", "--size", "20K")
        assert code_of(zk.create, "/more", b"x" * 20000) == QUOTA_EXCEEDED
        c.chubby("quota", f"{ROOT}/zookeeper", "--clear")
        fill(c)
        assert code_of(zk.set, "/data", b"x" * 20000) == QUOTA_EXCEEDED
        multi = zk.transaction()
        multi.create("/more", b"x" * 5000)
        multi.check("/data", 0)
        assert multi.commit()[0].code == QUOTA_EXCEEDED and not zk.exists("/more")
        leader = gateway.kazoo()
        with leader.Lock("/service/lock", "me"):
            leader.create("/service/address", b"127.0.0.1:80", ephemeral=True)
            leader.set("/service", b"127.0.0.1:80")
        zk.delete("/data")
        zk.create("/more", b"x" * 3000)
        assert not states, states


@case
def older_clients():
    """a new gateway starts in a full cell, and by default uses a code that every client knows"""
    with Cell(1, tls=False) as c:
        fill(c)
        with Gateway(c) as gateway:
            assert code_of(gateway.kazoo().create, "/more", b"x") == BadArgumentsError.code
