"""Who waits for whom, as `chubby deadlocks` and `chubby locks` show it."""
from __future__ import annotations

import ctypes
import signal
import subprocess
import sys
from xml.etree import ElementTree

from lib import cell as cells
from lib import cases, raw
from lib.cases import case
from parties import A, B, LIBRARY, acquire, ask, await_parties, commands, one_replica, release

# These two hold the first path, and then wait for the second one.
CLOSES_CIRCLE = """
import sys, chubby
with chubby.Client() as client, client.lock(sys.argv[1]):
    input()
    try:
        client.lock(sys.argv[2], refuse_deadlock=True).acquire(timeout=10)
    except chubby.Deadlock as error:
        print(error, file=sys.stderr)
    client.lock(sys.argv[2]).acquire()
"""
WANTS_SLOT = """
import sys, chubby
with chubby.Client() as client, client.lock(sys.argv[1]):
    client.semaphore(sys.argv[2], 2).acquire()
"""
READS_TWICE = """
import sys, chubby
with chubby.Client() as client, client.lock(sys.argv[1], shared=True):
    input()
    client.lock(sys.argv[1], shared=True, refuse_deadlock=True).acquire()
"""
HOSTILE = '"]; x -> y \\N &lt;<b>\x1b[2J\\'


def drawn(c: cells.Cell) -> ElementTree.Element:
    cases.needs("dot")
    svg = subprocess.run(["dot", "-Tsvg"], input=c.chubby("locks", "--graph", "--dot").stdout,
                         capture_output=True, text=True, timeout=60, check=True)
    assert not svg.stderr, svg.stderr
    return ElementTree.fromstring(svg.stdout)


@case
def planned() -> None:
    """circles of two and of five are refused where asked, and else shown at once"""
    cells.needs_plain_build("Python cannot load")
    if sys.version_info < (3, 15):
        raise cases.Missing("the Python client needs Python 3.15")
    with one_replica() as (c, connection), commands(c) as start:
        for size in (2, 5):
            paths = [f"/ls/local/{size}-{i}" for i in range(size)]
            users = [raw.User(connection) for _ in paths[1:]]
            last = start(paths[-1], paths[0], script=CLOSES_CIRCLE)
            await_parties(c, paths[-1], 1)
            for user, path in zip(users, paths):
                acquire(user, path)
            for user, path in zip(users, paths[1:]):
                acquire(user, path, refuse_deadlock=True)
            assert ask(c, "deadlocks")["deadlocks"] == []
            print(file=last.stdin, flush=True)
            await_parties(c, paths[0], 2)
            (circle,) = ask(c, "deadlocks", status=1)["deadlocks"]
            links = circle["sessions"]
            assert [link["path"] for link in links] == paths[1:] + paths[:1], links
            assert [link["session"] for link in links[:-1]] == [user.id for user in users]
            assert links[-1]["pid"] == last.pid == links[-2]["behind"]["pid"], links
            advice = c.chubby("deadlocks", check=False).stdout.split("`")[1].split()
            assert advice[:3] == ["chubby", "session", "end"], advice
            c.chubby(*advice[1:])
            assert last.wait(30) == 0 and c.chubby("deadlocks").stdout == "no deadlock\n"
            refusal = last.stderr.read()
            assert all(f"{path} behind" in refusal for path in paths), refusal


@case
def by_setting() -> None:
    """with the setting of a connection, the calls that take a path are refused too"""
    cells.needs_plain_build("Python cannot load")
    lib, pointer = ctypes.CDLL(LIBRARY), ctypes.c_void_p
    lib.chubby_config_new.restype = pointer
    config, cell, lock = pointer(lib.chubby_config_new()), pointer(), pointer()
    with one_replica() as (c, connection):
        for name, value, code in (("servers", c.servers, 0), ("deadlocks", "refuse", 0),
                                  ("deadlocks", "no", raw.pb.INVALID_ARGUMENT)):
            assert lib.chubby_config_set(config, name.encode(), value.encode(), None) == code
        assert lib.chubby_config_connect(config, None, None, ctypes.byref(cell), None) == 0
        try:
            assert lib.chubby_lock(cell, A.encode(), None, ctypes.byref(lock), None) == 0
            user = raw.User(connection)
            acquire(user, B)
            acquire(user, A)
            code = lib.chubby_lock(cell, B.encode(), None, ctypes.byref(lock), None)
            assert code == raw.pb.DEADLOCK, code
        finally:
            lib.chubby_disconnect(cell)
            lib.chubby_config_free(config)


@case
def nested() -> None:
    """nested commands that take two locks in both orders are shown, and refused where asked"""
    for option in ("", "--no-deadlock"):
        with cells.Cell(replicas=1) as c, commands(c) as start:
            both = [start("lock", outer, "--", "sh", "-c", f'read go; "$0" lock {option} "$1" true',
                          cells.CHUBBY, inner) for outer, inner in ((A, B), (B, A))]
            await_parties(c, A, 1)
            await_parties(c, B, 1)
            print(file=both[0].stdin, flush=True)
            await_parties(c, B, 2)
            c.chubby("deadlocks")
            print(file=both[1].stdin, flush=True)
            if option:
                assert [p.wait(30) for p in both] == [0, 75]
                said = both[1].stderr.read()
                assert "deadlock" in said and f"{B} behind" in said, said
                continue
            await_parties(c, A, 2)
            links = ask(c, "deadlocks", status=1)["deadlocks"][0]["sessions"]
            assert [link["path"] for link in links] == [None, B, None, A], links
            assert [link["pid"] for link in links[::2]] == [p.pid for p in both], links
            assert c.chubby("locks", "--graph").stdout.count("in a deadlock") == 4
            assert "runs" in "".join(drawn(c).itertext())


@case
def nested_shared() -> None:
    """a shared lock that is requested again behind a writer is a possible deadlock"""
    cells.needs_plain_build("Python cannot load")
    with one_replica() as (c, connection), commands(c) as start:
        reader = start(A, script=READS_TWICE)
        await_parties(c, A, 1)
        acquire(raw.User(connection), A)
        assert ask(c, "deadlocks")["possible_deadlocks"] == []
        print(file=reader.stdin, flush=True)
        await_parties(c, A, 3)
        found = ask(c, "deadlocks")
        (link,), = (cycle["sessions"] for cycle in found["possible_deadlocks"])
        assert (found["deadlocks"], link["pid"], link["path"]) == ([], reader.pid, A), found
        said = " ".join(c.chubby("deadlocks").stdout.split())
        assert "possible deadlock" in said and A in said and "behind a writer" in said, said


@case
def other_cell() -> None:
    """a session is within the nearest one of its own cell, and in none of another cell"""
    with cells.Cell(replicas=1) as c, commands(c) as start:
        start("lock", A, "--", "sh", "-c", '"$0" put "$1" "$CHUBBY_WITHIN"; sleep 60',
              cells.CHUBBY, B)
        name = cells.wait_for("the name", lambda: c.chubby("cat", B, check=False).stdout)
        session = ask(c, "who", A)["holders"][0]["session"]
        foreign = f"{'0' * 32}:{session}"
        for count, value in enumerate([foreign, f"{foreign},{name}", name + "x", "x" * 9000], 2):
            c.env["CHUBBY_WITHIN"] = value
            start("lock", A, "--", "true")
            await_parties(c, A, count)
        assert [w["within"] for w in ask(c, "who", A)["waiters"]] == [[], [session], [], []]


@case
def no_circles() -> None:
    """threads that take turns on one lock, and waits for any slot, are no circle"""
    cells.needs_plain_build("Python cannot load")
    with one_replica() as (c, connection), commands(c) as start:
        for user in [raw.User(connection), raw.User(connection)] * 2:
            acquire(user, A, refuse_deadlock=True)
        # The holder of a slot awaits B. The holder of B waits for any slot: the other one will do.
        start("lock", "--slots", "2", "/ls/local/s", "--", "sleep", "60")
        await_parties(c, "/ls/local/s/slot-1", 1)
        user = raw.User(connection)
        acquire(user, "/ls/local/s/slot-2")
        waiter = start(B, "/ls/local/s", script=WANTS_SLOT)
        cells.wait_for("the waiter", lambda: c.line("/ls/local/s"))
        acquire(user, B, refuse_deadlock=True)
        c.chubby("deadlocks")
        waiter.send_signal(signal.SIGINT)
        cells.wait_for("an empty line", lambda: not c.line("/ls/local/s"))


@case
def in_pages() -> None:
    """lists go on beyond a page, and so does a circle at the end of a long queue"""
    with one_replica() as (c, connection):
        c.chubby("mkdir", "/ls/local/d")
        first, second, crowd = (raw.User(connection) for _ in range(3))
        names = [f"n{i:04}" for i in range(2200)]
        for at in range(0, len(names), 50):
            c.chubby("multi", "-", stdin="".join(
                f"create /ls/local/d/{name} x\n" for name in names[at:at + 50]))
        assert c.chubby("ls", "/ls/local/d").stdout.split() == names
        assert [e["name"] for e in ask(c, "ls", "/ls/local/d")["entries"]] == names
        for begun, count in (("n2199", 1), ("n21", 100), ("n", 4 * 512 + 1), ("À", 0), ("o", 0)):
            offered = c.chubby(".complete", "cat", f"/ls/local/d/{begun}").stdout.splitlines()
            assert len(offered) == count, (begun, len(offered))
        for name in reversed(names[:300]):
            acquire(crowd, f"/ls/local/d/{name}")
        assert [lock["path"][-5:] for lock in c.locks()] == names[:300]
        assert len(ask(c, "locks", "--all")["locks"]) == 300
        acquire(first, A)
        acquire(second, B)
        for _ in range(300):
            acquire(raw.User(connection), A)
        acquire(second, A)
        acquire(first, B)
        assert len(ask(c, "sessions")["sessions"]) == 303
        graph = ask(c, "locks", "--graph")
        assert [len(lock["waiters"]) for lock in graph["locks"]] == [301, 1]
        assert [s["session"] for s in graph["deadlocks"][0]["sessions"]] == [first.id, second.id]
        for _ in range(300):
            release(crowd, acquire(crowd, "/ls/local/often"))
        tokens = [hold["token"] for hold in ask(c, "history", "/ls/local/often")["holds"]]
        assert len(set(tokens)) == 300 and tokens == sorted(tokens, reverse=True)


@case
def hostile() -> None:
    """owners, hosts and paths stay text on a terminal and for Graphviz"""
    with one_replica() as (c, connection):
        path = '/ls/local/"];x->y\\N&lt;\u202e\\'
        users = [raw.User(connection), raw.User(connection)]
        users[0].id = connection.good("CreateSession", raw.pb.CreateSessionRequest(
            lease_ms=60000, host=HOSTILE, command=HOSTILE)).session_id
        for user, wanted in zip(users * 2, (path, B, B, path)):
            acquire(user, wanted, owner=HOSTILE)
        for arguments in (["deadlocks"], ["locks", "--graph"], ["locks", "--dot"],
                          ["history", path], ["who", path, "--at", "0s"]):
            for more in ([], ["--json"]) if "--dot" not in arguments else ([],):
                text = c.chubby(*arguments, *more, check=False).stdout
                assert "x -> y" in text and "\x1b" not in text and "\u202e" not in text, text
        picture = drawn(c)
        assert sum(part.get("class") == "node" for part in picture.iter()) == 4
        assert HOSTILE.replace("\x1b", "?") in picture.itertext()
        assert ask(c, "history", path)["holds"][0]["owner"] == HOSTILE
