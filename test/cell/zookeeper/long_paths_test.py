"""Znodes whose names and paths exceed the native limits."""
import contextlib
import json
import queue
import subprocess
import types
import urllib.parse

from lib import cases
from lib.cases import case
from lib.cell import CHUBBY, Cell, wait_for
from lib.gateway import Gateway

try:
    from kazoo.exceptions import BadArgumentsError
except ImportError:
    cases.exit_skipped("long_paths", cases.Missing("python3-kazoo is not installed"))

ROOT = "/ls/local/zookeeper"
SIZES = 255, 256, 1000, 1030, 2030, 2100, 8000


def asked(c, *words):
    return json.loads(c.chubby(*words, "--json").stdout)


def is_refused(zk, path):
    try:
        zk.create(path)
    except BadArgumentsError:
        return zk.exists(path) is None
    return False


def completed(calls):
    return [call.get(timeout=cases.HANG_S) for call in list(calls)]


@cases.share
@contextlib.contextmanager
def served():
    with Cell(1, tls=False) as c, Gateway(c) as gateway:
        yield types.SimpleNamespace(cell=c, gateway=gateway, zk=gateway.kazoo())


@case
def limits(s):
    """the longest and the deepest path work, and the next ones are refused"""
    longest, deepest = "/" + "é" * 4095 + "n", "/d" * 1024
    completed(s.zk.create_async("/d" * depth) for depth in range(1, 1024))
    for path, beyond in (longest, longest + "n"), (deepest, deepest + "/d"):
        events = queue.Queue()
        assert s.zk.exists(path, watch=events.put) is None
        assert s.zk.create(path, b"data") == path and s.zk.get(path)[0] == b"data"
        assert events.get(timeout=cases.HANG_S).path == path
        assert is_refused(s.zk, beyond)


@case
def listed(s):
    """native clients list every child once, over several pages, and read by the listed name"""
    names = ["漢" * 80 + str(i).zfill(SIZES[i % 3] - 240) for i in range(1300)]
    s.zk.create("/listed")
    completed(s.zk.create_async(f"/listed/{name}", name.encode()) for name in names)
    assert sorted(s.zk.get_children("/listed")) == sorted(names)
    assert len(asked(s.cell, "du", "--all", "--top", "2000",
                     ROOT + "/listed")["entries"]) == len(names)
    shown = [e["name"] for e in asked(s.cell, "ls", ROOT + "/listed")["entries"]]
    assert shown == sorted(set(shown)) and len(shown) == len(names)
    assert "..." in shown[0]
    assert asked(s.cell, "cat", f"{ROOT}/listed/{shown[0]}")["contents"] in names


@case
def locked(s):
    """locks, who, history and the status page accept the paths that they show"""
    zk = s.gateway.kazoo()
    paths = ["/locked/" + str(i).zfill(SIZES[i % len(SIZES)]) for i in range(600)]
    completed(zk.create_async(path) for path in ["/locked", *paths])
    # These two paths exceed the native limits although their names do not.
    paths[2:4] = "/locked" + "/d" * 130, "/locked" + ("/" + "n" * 200) * 12
    completed(zk.ensure_path_async(path) for path in paths[2:4])
    completed(zk.create_async(f"{path}/lock-", b"%d" % i, ephemeral=True, sequence=True)
              for i, path in enumerate(paths))
    locks = asked(s.cell, "locks", ROOT + "/locked")["locks"]
    shown = {lock["holders"][0]["owner"]: lock["path"] for lock in locks}
    assert len(locks) == len(shown) == len(paths), (len(locks), len(shown))
    for owner in "1236":
        assert asked(s.cell, "who", shown[owner])["holders"][0]["owner"] == owner
    board = wait_for("the status page", lambda: (
        json.loads(s.cell.page(1, "/status.json"))["board"] or {}).get("locks"))
    assert {lock["full_path"] for lock in board} <= set(shown.values())
    zk.stop()
    for owner in "1236":
        path = shown[owner]
        assert [h["owner"] for h in asked(s.cell, "history", path)["holds"]] == [owner]
        wait_for("the history on the status page", lambda path=path: json.loads(
            s.cell.page(1, "/history.json?path=" + urllib.parse.quote(path))).get("holds"))


@case
def watched(s):
    """the tool and a second gateway watch long paths"""
    s.zk.create("/watched")
    command = [CHUBBY, "watch", "--now", "-r", "--json", ROOT + "/watched"]
    with Gateway(s.cell) as gateway, subprocess.Popen(
            command, env=s.cell.env, stdout=subprocess.PIPE, text=True) as p:
        try:
            zk, events, states = gateway.kazoo(), queue.Queue(), []
            zk.add_listener(states.append)
            assert json.loads(p.stdout.readline())["event"] == "present"
            for size in SIZES:
                zk.get_children("/watched", watch=events.put)
                s.zk.create("/watched/" + "n" * size, b"data")
                assert events.get(timeout=cases.HANG_S).path == "/watched"
                line = json.loads(p.stdout.readline())
                assert (line["event"], line["contents"]) == ("created", "data"), line
            for depth in range(2, 12):
                s.zk.create("/watched" + ("/" + "n" * 256) * depth, b"%d" % depth)
                assert json.loads(p.stdout.readline())["contents"] == str(depth)
            path = "/watched/" + "n" * 1000
            zk.get(path, watch=events.put)
            s.zk.set(path, b"new")
            assert events.get(timeout=cases.HANG_S).path == path
            assert sorted(map(len, zk.get_children("/watched"))) == list(SIZES) and not states
        finally:
            p.terminate()


@case
def restored(_):
    """long paths survive a restart and a restore"""
    paths = ["/" + "n" * size for size in SIZES[1:]]
    with Cell(1, web=False) as c:
        with Gateway(c) as gateway:
            zk = gateway.kazoo()
            for path in paths:
                with zk.Lock(path):
                    zk.set(path, path.encode())
        c.stop()
        c.start()
        c.chubby("backup", c.path("backup"))
        c.restore(c.path("backup"))
        with Gateway(c) as gateway:
            zk = gateway.kazoo()
            assert [zk.get(path)[0].decode() for path in paths] == paths
