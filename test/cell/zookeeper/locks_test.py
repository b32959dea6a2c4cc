"""The locks of ZooKeeper's recipes, as operators and fences see them."""
import contextlib
import json
import threading
import types
import uuid

from lib import cases
from lib.browser import seen
from lib.cases import case
from lib.cell import Cell, wait_for
from lib.gateway import Gateway

ROOT = "/ls/local/zookeeper"


@cases.share
@contextlib.contextmanager
def served():
    with Cell(1, tls=False) as c, Gateway(c) as gateway:
        yield types.SimpleNamespace(cell=c, gateway=gateway)


def asked(s, *words):
    return json.loads(s.cell.chubby(*words, "--json", check=False).stdout)


def token_of(lock):
    """This is the line of docs/zookeeper.md."""
    return lock.client.exists(f"{lock.path}/{lock.node}").czxid


def session_of(lock):
    return lock.client.client_id[0]


def parties(s, path):
    """Returns the owners of the holders, and those of the waiters."""
    lock = asked(s, "who", ROOT + path)
    return [p["owner"] for p in lock["holders"]], [p["owner"] for p in lock["waiters"]]


class Waiting(threading.Thread):
    """Calls a function that blocks, and returns once the cell shows one more waiter."""

    def __init__(self, s, path, function):
        super().__init__(target=function, daemon=True)
        before = len(parties(s, path)[1])
        self.start()
        wait_for("one more waiter", lambda: len(parties(s, path)[1]) > before)

    def ends(self):
        self.join(cases.HANG_S)
        assert not self.is_alive(), "it still waits"


@case
def exclusive(s):
    """kazoo's Lock shows in who, locks, history and on the status page, with its node's czxid"""
    path = ROOT + "/import"
    first, second = (s.gateway.kazoo().Lock("/import", name) for name in ("first", "second"))
    first.acquire()
    waiting = Waiting(s, "/import", second.acquire)
    tokens = [token_of(first), token_of(second)]

    for lock in asked(s, "who", path), *asked(s, "locks", ROOT)["locks"]:
        (holder,), (waiter,) = lock["holders"], lock["waiters"]
        assert (lock["path"], lock["mode"]) == (path, "exclusive"), lock
        assert (holder["owner"], holder["session"], holder["token"]) == (
            "first", session_of(first), tokens[0]), holder
        assert (waiter["owner"], waiter["session"]) == ("second", session_of(second)), waiter
        assert holder["host"].startswith("127.0.0.1"), holder
    text = s.cell.chubby("who", path).stdout
    assert f"token {tokens[0]}, session {session_of(first)}, owner first\n" in text, text
    assert "owner second\n" in text and "pid" not in text, text
    shown, = wait_for("the status page", lambda: [
        x for x in (seen(s.cell, 1)["board"] or {"locks": []})["locks"] if x["waiters"]])
    assert (shown["path"], shown["token"]) == ("/zookeeper/import", tokens[0]), shown
    assert [p["owner"] for p in shown["holders"] + shown["waiters"]] == ["first", "second"], shown

    first.release()
    waiting.ends()
    assert [h["token"] for h in asked(s, "who", path)["holders"]] == tokens[1:]
    shown, = wait_for("the next holder on the status page", lambda: [
        x for x in seen(s.cell, 1)["board"]["locks"] if not x["waiters"]])
    assert shown["token"] == tokens[1], shown
    assert s.cell.chubby("history", path).stderr == ""
    assert "has children" in s.cell.chubby("history", ROOT, check=False).stderr
    second.release()
    assert s.cell.chubby("who", path, check=False).returncode == 1
    assert [(h["owner"], h["token"], h["end"]) for h in asked(s, "history", path)["holds"]] == [
        ("second", tokens[1], "released"), ("first", tokens[0], "released")]


@case
def readers_and_writers(s):
    """readers hold together with the first one's token, and neither they nor a writer overtake"""
    one, two, late = (s.gateway.kazoo().ReadLock("/rw", name) for name in ("one", "two", "late"))
    writer = s.gateway.kazoo().WriteLock("/rw", "writer")
    one.acquire()
    two.acquire()
    writing, reading = Waiting(s, "/rw", writer.acquire), Waiting(s, "/rw", late.acquire)
    lock = asked(s, "who", ROOT + "/rw")
    assert [(p["owner"], p["mode"]) for p in lock["holders"] + lock["waiters"]] == [
        ("one", "shared"), ("two", "shared"), ("writer", "exclusive"), ("late", "shared")], lock
    assert [h["token"] for h in lock["holders"]] == [token_of(one)] * 2, lock
    one.release()
    assert parties(s, "/rw") == (["two"], ["writer", "late"])
    two.release()
    writing.ends()
    assert parties(s, "/rw") == (["writer"], ["late"])
    writer.release()
    reading.ends()
    assert parties(s, "/rw") == (["late"], [])
    late.release()


@case
def election(s):
    """the leader of kazoo's Election is the holder, and a candidate that gives up leaves"""
    leads, resigns = threading.Event(), threading.Event()

    def lead():
        leads.set()
        resigns.wait(cases.HANG_S)
    leader = threading.Thread(target=s.gateway.kazoo().Election("/leader", "db1").run, args=[lead])
    leader.start()
    assert leads.wait(cases.HANG_S)
    candidate = s.gateway.kazoo().Election("/leader", "db2")
    waiting = Waiting(s, "/leader", lambda: candidate.run(lead))
    assert parties(s, "/leader") == (["db1"], ["db2"])
    candidate.cancel()
    waiting.ends()
    assert parties(s, "/leader") == (["db1"], [])
    resigns.set()
    leader.join()


@case
def names(s):
    """nodes with Curator's names are locks, and other nodes are none"""
    zk = s.gateway.kazoo()
    protected = f"_c_{uuid.uuid4()}-"
    for number, (name, mode) in enumerate([
            (protected + "lock-", "exclusive"), (protected + "latch-", "exclusive"),
            (protected + "__WRIT__", "exclusive"), (protected + "__READ__", "shared"),
            ("lock-", "exclusive"), (protected + "lease-", "free"), ("block-", "free")]):
        node, stat = zk.create(f"/names/{number}/{name}", b"10.0.0.7", ephemeral=True,
                               sequence=True, makepath=True, include_data=True)
        lock = asked(s, "who", f"{ROOT}/names/{number}")
        assert lock["mode"] == mode, (name, lock)
        assert [(h["owner"], h["token"]) for h in lock["holders"]] == (
            [] if mode == "free" else [("10.0.0.7", stat.czxid)]), (name, lock)
        zk.delete(node)
    zk.create("/names/0/lock-", sequence=True)
    zk.create("/names/0/lock-", ephemeral=True)
    r = s.cell.chubby("who", f"{ROOT}/names/0", check=False)
    assert r.returncode == 1 and "has children: `chubby locks " in r.stderr, r


@case
def deadlock(s):
    """two clients that wait for each other are named, and the end of one lets the other go on"""
    ann, bob = s.gateway.kazoo(), s.gateway.kazoo()
    sessions = sorted([ann.client_id[0], bob.client_id[0]])
    locks = [ann.Lock("/a", "ann"), bob.Lock("/b", "bob"), ann.Lock("/b", "ann")]
    locks[0].acquire()
    locks[1].acquire()
    waiting = Waiting(s, "/b", locks[2].acquire)
    assert s.cell.chubby("deadlocks").returncode == 0
    # A Lock would make its node anew in the next session.
    bob.create("/a/__lock__", b"bob", ephemeral=True, sequence=True)
    cycle, = asked(s, "deadlocks")["deadlocks"]
    assert sorted(link["session"] for link in cycle["sessions"]) == sessions, cycle
    assert sorted(link["path"] for link in cycle["sessions"]) == [ROOT + "/a", ROOT + "/b"], cycle
    shown, = wait_for("the status page", lambda: (seen(s.cell, 1)["board"] or {}).get("circles"))
    assert sorted(link["session"] for link in shown["links"]) == sessions, shown
    s.cell.chubby("session", "end", str(bob.client_id[0]))
    waiting.ends()
    assert (parties(s, "/a"), parties(s, "/b")) == ((["ann"], []), (["ann"], []))
    assert s.cell.chubby("deadlocks").returncode == 0
    locks[0].release()
    locks[2].release()


@case
def stale_holder(s):
    """revoke names the command that frees the lock; then the fence refuses the former holder"""
    c, path, file = s.cell, ROOT + "/fenced", s.cell.path("count")
    former, following = (s.gateway.kazoo().Lock("/fenced", name) for name in ("former", "next"))
    states = []
    former.client.add_listener(states.append)

    def write(token, text):
        return c.chubby("fence", "write", file, "--lock", path, "--token", str(token), stdin=text,
                        check=False).returncode
    former.acquire()
    session, stale = session_of(former), token_of(former)
    waiting = Waiting(s, "/fenced", following.acquire)
    assert write(stale, "1") == 0

    c.refuses(1, f"`chubby session end {session}`", "revoke", "--yes", path)
    assert parties(s, "/fenced") == (["former"], ["next"])
    said = c.chubby("session", "end", str(session)).stdout
    assert f"held {path}, exclusive, token {stale}: others hold it" in said, said
    waiting.ends()
    assert write(token_of(following), "2") == 0
    assert write(stale, "late") == 3
    with open(file, encoding="ascii") as f:
        assert f.read() == "2"
    wait_for("the former holder to learn of its end",
             lambda: former.client.exists_async("/") and "LOST" in states)
    following.release()
    assert [h["end"] for h in asked(s, "history", path)["holds"]] == ["released", "session_ended"]
