"""`chubby history --recursive` and `chubby top` search many locks, within the caller's rights."""
import json
import os
import pty
import subprocess

from lib import cell as cells
from lib import filled
from lib.cases import case

TEAM = "/ls/local/team"


def ask(c, *words, **how):
    return json.loads(c.chubby("--json", *words, **how).stdout)


def names(rows):
    return [row["path"].removeprefix(TEAM + "/") for row in rows]


def history(c, *options, **how):
    return ask(c, "history", "--recursive", TEAM, *options, **how)["holds"]


def top(c, *options, **how):
    rows = ask(c, "top", TEAM, *options, **how)["locks"]
    return dict(zip(names(rows), rows))


def at(unix_ms):
    return f"@{unix_ms // 1000}.{unix_ms % 1000:03}"


def use(c, name, *options):
    c.chubby("lock", *options, f"{TEAM}/{name}", "--", "true")


def start(c, *words):
    return subprocess.Popen([cells.CHUBBY, *words], env=c.env, stderr=subprocess.DEVNULL)


def assert_fits_terminal(c, words, text, times=1):
    """Reads the command's output from a terminal, until the text has appeared that often."""
    ours, theirs = pty.openpty()
    with subprocess.Popen([cells.CHUBBY, *words], env=c.env, stdout=theirs, stderr=theirs) as p:
        os.close(theirs)
        screen = b""
        while screen.count(text.encode()) < times:
            screen += os.read(ours, 65536)
        p.kill()
    os.close(ours)
    lines = screen.decode().replace("\033[H\033[J", "").splitlines()
    assert max(map(len, lines)) <= 80, lines


@case
def last_night():
    """a directory's holds come newest first, and can be filtered by time, count and outcome"""
    with cells.Cell(1) as c:
        c.chubby("mkdir", TEAM)
        c.chubby("lock", TEAM + ".other", "--", "true")
        use(c, "a")
        c.hold_lock(f"{TEAM}/b")
        c.chubby("revoke", "--yes", "--reason", "wrong input " * 9, f"{TEAM}/b")
        use(c, "a")
        c.hold_lock(f"{TEAM}/pool", "--slots", "1")
        holds = history(c)
        assert names(holds) == ["pool/slot-1", "a", "b", "a"], holds
        assert names(history(c, "--abnormal")) == ["b"]
        assert ask(c, "history", "--abnormal", f"{TEAM}/a")["holds"] == []
        moment = at(holds[2]["since_unix_ms"] + 1)
        assert names(history(c, "--until", moment)) == ["b", "a"]
        assert names(history(c, "--since", moment, "--until", moment)) == ["b"]
        for words, count in ((["-r", TEAM + "/"], 4), ([f"{TEAM}/a"], 2)):
            for limit in (count - 1, count):
                answer = ask(c, "history", *words, "--limit", str(limit))
                assert (len(answer["holds"]), answer["truncated"]) == (limit, limit < count)
        answer = ask(c, "who", f"{TEAM}/pool", "--at", at(holds[0]["since_unix_ms"]))
        assert names(answer["holds"]) == ["pool/slot-1"], answer
        assert f"path   {TEAM}/pool/slot-1\n" in c.chubby("history", f"{TEAM}/pool").stdout
        assert "--recursive" in c.chubby("history", TEAM).stderr
        assert_fits_terminal(c, ["history", "-r", TEAM, "--limit", "3"], "shows all")
        c.refuses(64, "earlier than", "history", TEAM, "--since", "1h", "--until", "2h")
        c.refuses(2, "", "history", "-r", TEAM + "x")


@case
def hot_locks():
    """top groups keys, slots, shards and jobs, counts their waiters, and refreshes on a terminal"""
    with cells.Cell(1) as c:
        keys = "orders-of-the-european-warehouses"
        c.chubby("mkdir", TEAM)
        c.chubby("mkdir", f"{TEAM}/{keys}")
        for key in "abcde":
            use(c, f"{keys}/{key}", "--ephemeral")
        for name, options, waiters in (("a", [], 3), ("pool", ["--slots", "1"], 2)):
            c.hold_lock(f"{TEAM}/{name}", *options)
            for _ in range(waiters):
                start(c, "lock", *options, f"{TEAM}/{name}", "--", "true")
        c.chubby("queue", "put", f"{TEAM}/mail", "hello")
        start(c, "queue", "work", f"{TEAM}/mail", "--", "true")
        start(c, "shards", f"{TEAM}/parts", "2", "--", "sleep", "1000")
        expected = [("a", "lock", 3, 1, 1), ("pool", "semaphore", 2, 1, 1),
                    (keys, "per-key", 0, 0, 5), ("parts", "shards", 0, 2, 2),
                    ("mail", "queue", 1, 0, 1)]

        def ranking():
            return [(name, row["kind"], row["waiters"], row["holders"], row["holds"])
                    for name, row in top(c).items()]
        cells.wait_for(expected, lambda: ranking() == expected)
        assert list(top(c, "--sort", "holds", "--limit", "1")) == [keys]
        assert keys not in top(c, "--since", at(ask(c, "top")["now_unix_ms"]))
        assert sorted(names(ask(c, "history", f"{TEAM}/parts")["holds"])) == [
            "parts/shard-0", "parts/shard-1"]
        assert len(c.chubby("top").stdout.splitlines()) == 1 + len(expected)
        assert_fits_terminal(c, ["top"], "WAITERS", times=2)
        c.refuses(64, "--sort", "top", "--sort", "size")
        c.refuses(2, "", "top", TEAM + "x")


@case
def rights():
    """without the role look, a search shows exactly what queries for single paths show"""
    with cells.Cell(1, tls=True) as c:
        anna = c.certificate("anna")
        c.chubby("mkdir", "-p", "/ls/local/acl")
        c.chubby("put", "/ls/local/acl/team", "spiffe://local/client/anna")
        for path, acl in ((TEAM, "team"), (f"{TEAM}/secret", "administer"),
                          (f"{TEAM}/gone", "administer")):
            c.chubby("mkdir", path)
            c.chubby("acl", "set", path, "--read", acl, "--write", acl)
        for name in ("key", "secret/key", "gone/key"):
            use(c, name, "--ephemeral")
        for name in ("deleted", "again", "gone"):
            use(c, name)
            cells.wait_for("the deletion", lambda n=name: c.chubby(
                "rm", f"{TEAM}/{n}", check=False).returncode == 0)
        use(c, "again")
        c.hold_lock(f"{TEAM}/held")
        c.hold_lock(f"{TEAM}/secret/pool", "--slots", "1")
        start(c, "lock", "--slots", "1", f"{TEAM}/secret/pool", "--", "true")
        cells.wait_for("a waiter", lambda: top(c)["secret/pool"]["waiters"])

        visible, everything = names(history(c, tls=anna)), names(history(c))
        assert visible == ["held", "again", "key"] and len(everything) == 9, (visible, everything)
        for name in set(everything):
            single = c.chubby("--json", "history", f"{TEAM}/{name}", tls=anna, check=False)
            assert single.stdout.count('"token"') == visible.count(name), single
        assert {name: row["holds"] for name, row in top(c, tls=anna).items()} == {
            "held": 1, "again": 1, TEAM: 1}
        for words in (["top"], ["history", "-r"]):
            assert "without the role look" in c.chubby(*words, TEAM, tls=anna).stderr
            assert not ask(c, *words, TEAM)["restricted"]
            c.refuses(77, "", *words, f"{TEAM}/secret", tls=anna)

        # Hidden slots make the answer unknown, and past keys need the right to read.
        pool = f"{TEAM}/secret/pool"
        c.chubby("acl", "set", pool, "--read", "team")
        c.refuses(4, "", "who", pool, "--at", "1ms", tls=anna)
        c.chubby("acl", "set", f"{TEAM}/secret", "--write", "team")
        use(c, "secret/customer", "--ephemeral")
        cells.wait_for("the deletion", lambda: "customer" not in c.chubby(
            "ls", f"{TEAM}/secret").stdout)
        assert "secret/customer" not in names(history(c, tls=anna))


@case
def many_pages():
    """a search of many pages finds each hold once, and reports what retention has removed"""
    with cells.Cell(1) as c, filled.locks(c, TEAM, 5000, 2500):
        holds = history(c, "--limit", "0")
        assert len(holds) == len(set(names(holds))) == 5000
        times = [h["ended_unix_ms"] or h["since_unix_ms"] for h in holds]
        assert times == sorted(times, reverse=True)
        assert names(history(c)) == names(holds[:100])
        assert names(history(c, "--limit", "700")) == names(holds[:700])
        rows = top(c, "--limit", "0", "--since", "1h").values()
        assert [row["holds"] for row in rows] == [1] * 5000
        assert sum(row["holders"] for row in rows) == 2500
        queries = (["top", TEAM, "--since", "1h"], ["history", "-r", TEAM])
        assert all(ask(c, *words)["complete"] for words in queries)
        c.chubby("history-limits", "--size", "64K", "--yes")
        for words in queries:
            assert not ask(c, *words)["complete"]
            assert "history-limits" in c.chubby(*words).stderr
