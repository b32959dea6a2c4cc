"""The commands claim, extend and release, the listings that show claims, and the C library."""
import json
import os
import re
import signal
import subprocess
import time

from lib import cases
from lib import cell as cells
from lib.cases import case, long_case

PATH = "/ls/local/deploy"


def claim(name, *more, path=PATH):
    return "claim", path, "--for", "1h", "--id", "secret-" + name, *more


def ask(c, *words):
    return json.loads(c.chubby(*words, "--json", check=False).stdout)


def release(c, name, path=PATH):
    return ask(c, "release", path, "--id", "secret-" + name)["released"]


def queued(c, name, *more):
    p = subprocess.Popen([cells.CHUBBY, *claim(name, "--owner", name, *more)], env=c.env, text=True,
                         stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    cells.wait_for("the claim to wait",
                   lambda: name in [w["owner"] for w in ask(c, "who", PATH)["waiters"]])
    return p


def token_of(p):
    out, err = p.communicate(timeout=60)
    assert (p.returncode, err) == (0, ""), err
    return int(out)


@case
def commands():
    """the three commands are idempotent, check their input, and affect only their own id"""
    with cells.Cell(replicas=1) as c:
        c.refuses(64, "--id is required", "claim", PATH, "--for", "1m")
        c.refuses(64, "--id is empty", "release", PATH, "--id", "")
        for option in "--try", "--timeout=5":
            c.refuses(64, "variable unset", "claim", PATH, "--for", "1m", "--id", option)
        cells.wait_for("a release that needs no retry", lambda: "nothing to release" in
                       c.chubby("release", PATH, "--id", "--x7Qb_0").stderr)
        c.refuses(64, "--for is required", "extend", PATH, "--id", "a")
        assert "secret" not in c.refuses(64, "128 bytes", *claim("x" * 128))
        for life in "999ms", "8d", "soon":
            c.refuses(64, "1s to 7d", *claim("a", "--for", life))
        c.refuses(2, "mkdir", *claim("a", path="/ls/local/missing/a"))
        assert not release(c, "a")

        token = int(c.chubby(*claim("a")).stdout)
        again = c.chubby(*claim("a", "--json"))
        grant = json.loads(again.stdout)
        assert grant["token"] == token and "already held" in again.stderr, again
        assert grant["fence_name"].endswith("/deploy") and grant["left_ms"] <= 3600000, grant
        c.chubby("check", grant["sequencer"])
        c.refuses(75, "busy", *claim("b", "--try"))
        assert not release(c, "b")
        c.refuses(75, "not granted in time", *claim("b", "--timeout", "100ms"))
        assert release(c, "b")

        extend = "extend", PATH, "--for", "7d", "--id", "secret-a", "--token"
        c.refuses(64, "fencing token", *extend, "")
        c.refuses(76, "lost", *extend, str(token + 1))
        assert ask(c, *extend, str(token))["left_ms"] > 3600000
        assert release(c, "a") and not release(c, "a")
        c.refuses(76, "lost", *extend, str(token))

        key = "/ls/local/key"
        for name in "ab":
            c.chubby(*claim(name, "--shared", "--ephemeral", path=key))
        assert release(c, "a", key) and release(c, "b", key)
        cells.wait_for("the node to go", lambda: "key" not in c.chubby("ls", "/ls/local").stdout)


@case
def deleted_node():
    """a waiter whose node is deleted between two requests goes on, unless it is released too"""
    with cells.Cell(replicas=1) as c:
        c.chubby(*claim("holder"))
        waiters = [queued(c, name) for name in ("kept", "before", "after")]
        for p in waiters:
            p.send_signal(signal.SIGSTOP)
        # The master ends the held calls, and then passes over the silent waiters.
        began = time.monotonic()
        assert release(c, "holder") and release(c, "before")
        cells.wait_for("the deletion", lambda: c.chubby("rm", PATH, check=False).returncode == 0)
        assert not release(c, "after")
        for p in waiters:
            p.send_signal(signal.SIGCONT)
        for p in waiters[1:]:
            said = p.communicate(timeout=60)[1]
            cases.assert_if_in_time(p.returncode == 75 and "released or revoked" in said,
                                    time.monotonic() - began, 9, said)
        assert token_of(waiters[0]) > 0


@case
def listings():
    """listings show claims with their remaining time and without their ids"""
    with cells.Cell(replicas=1) as c:
        c.chubby(*claim("a", "--for", "1s"))
        c.chubby(*claim("b"))
        waiter = queued(c, "c")
        for words in ("who", PATH), ("locks",), ("locks", "--graph"), ("history", PATH):
            text = c.chubby(*words).stdout
            assert re.search(r"claim with (5\dm\d\ds|1h00m) left", text), text
            assert "secret" not in text + c.chubby(*words, "--json").stdout, words
        holder, = ask(c, "who", PATH)["holders"]
        assert holder["claim"] and holder["claim_left_ms"] > 3000000, holder
        assert c.status()["claims"] == 2
        assert sum(s["claim"] for s in ask(c, "sessions")["sessions"]) == 2
        c.chubby("deadlocks")
        assert "revoked a claim" in c.chubby("revoke", "--yes", PATH).stderr
        assert token_of(waiter) > holder["token"]
        ends = [(h["claim"], h["end"]) for h in ask(c, "history", PATH)["holds"]]
        assert ends == [(True, "running"), (True, "revoked"), (True, "timed_out")], ends


@case
def failover():
    """a reused id is reported whichever replica is asked first, and a wait survives a failover"""
    with cells.Cell(replicas=3) as c:
        token = int(c.chubby(*claim("a")).stdout)
        for i in 1, 2, 3:
            cells.wait_for("the warning", lambda i=i: "already held" in c.chubby(
                *claim("a", "--servers", c.clients_at(i))).stderr)
        waiter = queued(c, "b")
        c.fail_over()
        release(c, "a")
        assert token_of(waiter) > token, cases.violated("the token did not grow")


@case
def outage():
    """a wait that ends during an outage does not report a busy lock"""
    with cells.Cell(replicas=1, by_hand=True) as c:
        c.chubby(*claim("a"))
        began = time.monotonic()
        waiter = queued(c, "b", "--timeout", "4s")
        c.kill(1)
        took_s = time.monotonic() - began
        _, err = waiter.communicate(timeout=cases.HANG_S)
        cases.assert_if_in_time(waiter.returncode == 69 and "no master" in err, took_s, 4, err)
        c.start(1)


@long_case
def frozen_master():
    """waiters keep their places when the master stops responding"""
    with cells.Cell(replicas=3) as c:
        c.chubby(*claim("a", "--for", "25s"))
        first, second = queued(c, "b"), queued(c, "c")
        last = ask(c, "who", PATH)["waiters"][1]["ticket"]
        master = c.wait_master()
        c.pause(master)
        token = token_of(first)
        c.resume(master)
        assert [w["ticket"] for w in ask(c, "who", PATH)["waiters"]] == [last]
        release(c, "b")
        assert token_of(second) > token, cases.violated("the token did not grow")


@case
def library():
    """the C library's claims outlast their connection, and abandoned calls leave nothing behind"""
    with cells.Cell(replicas=1) as c:
        subprocess.run([os.path.join(cells.BUILD, "test", "cell", "claim_library")], env=c.env,
                       check=True, timeout=120)
