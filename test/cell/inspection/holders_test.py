"""`who`, `locks`, `sessions` and `session show` explain holders, in the width of the terminal."""
import contextlib
import fcntl
import json
import os
import pty
import re
import struct
import subprocess
import termios
import time

from lib import cases, raw
from lib import cell as cells
from lib.cases import case

A, POOL = "/ls/local/a", "/ls/local/pool"
LONG = "/ls/local/invoices, credit notes and reminders of the northern sales region"


def screen(c, *words, status=0, columns=0):
    """Returns what a terminal shows, which must fit its width, or 80 columns if it has none."""
    terminal, its_end = pty.openpty()
    fcntl.ioctl(its_end, termios.TIOCSWINSZ, struct.pack("4H", 0, columns, 0, 0))
    shown = b""
    with subprocess.Popen([cells.CHUBBY, *map(str, words)], env=c.env, stdout=its_end,
                          stderr=its_end) as run:
        os.close(its_end)
        with contextlib.suppress(OSError):  # EIO marks the end.
            while more := os.read(terminal, 65536):
                shown += more
    os.close(terminal)
    text = shown.decode().replace("\r", "")
    print("$ chubby", *words, "\n" + text)
    assert run.returncode == status, run.returncode
    assert max(map(len, text.splitlines())) <= (columns or 80)
    return text


def says(text, *phrases):
    for phrase in phrases:
        assert phrase in " ".join(text.split()), (phrase, text)


def ask(c, *words):
    return json.loads(c.chubby(*map(str, words), "--json", check=False).stdout or "{}")


def acquire(user, *paths, delay_ms=0):
    for path in paths:
        handle = user.open(path)
        user.raw.good("Acquire", raw.pb.AcquireRequest(
            header=user.header(True), handle=handle, mode=raw.pb.LOCK_EXCLUSIVE,
            lock_delay_ms=delay_ms))


@contextlib.contextmanager
def sessions(count, cell=None):
    with cell or cells.Cell(replicas=1) as c, \
            contextlib.closing(raw.Raw(raw.master_of(c.servers))) as r:
        yield c, [raw.User(r) for _ in range(count)]


@contextlib.contextmanager
def locking(c, path, *options, role="holders"):
    """Runs `chubby lock`, and yields its session once it has that role."""
    with subprocess.Popen([cells.CHUBBY, "lock", *options, path, "--", "cat"], env=c.env,
                          stdin=subprocess.PIPE) as p:
        try:
            yield cells.wait_for(role, lambda: ask(c, "who", path).get(role))[0]["session"]
        finally:
            p.terminate()


@case
def cycle():
    """every command tells holders from waiters, keeps paths whole, and stops at a cycle"""
    with sessions(2) as (c, (ann, bob)):
        acquire(ann, A)
        acquire(bob, LONG, A)
        acquire(ann, LONG)
        for words, status in ((["who", A], 0), (["locks"], 0), (["locks", "--graph"], 0),
                              (["deadlocks"], 1), (["session", "show", ann.id], 0)):
            text = screen(c, *words, status=status)
            assert LONG in text
            cases.assert_timely("overdue" not in text, "these sessions never renew their leases")
            says(text, f"session {ann.id}", "has waited")
        assert [(w["session"], w["path"], w["cycle"]) for w in ask(c, "who", A)["chain"]] == [
            (ann.id, LONG, False), (bob.id, A, True)]
        says(screen(c, "sessions"), "SESSION HELD AWAITED", f"{ann.id} 1 1 2")
        says(c.chubby("sessions").stdout, f"{ann.id} 2 2", "(holds 1, waits for 1)")
        assert re.search(rf"^  waiting .*, exclusive for \w+, session {bob.id}$",
                         c.chubby("who", A).stdout, re.M)


@case
def terminal_width():
    """a row takes one line on a wide terminal, and is wrapped on a narrow one"""
    with sessions(1) as (c, (user,)):
        acquire(user, LONG)
        for words in ["top", "--once"], ["who", LONG], ["sessions"]:
            wide = screen(c, *words, columns=200).splitlines()
            assert not any(re.match(r" *(/ls.*region$|token|session \d|anonymous)", line)
                           for line in wide), wide
            assert len(wide) < len(screen(c, *words, columns=80).splitlines())
        acquire(user, A)
        for words in ["top", "--once", A], ["who", A]:
            says(screen(c, *words, columns=60), A)


@case
def free_with_contents():
    """who mentions the contents of a free node, but does not print them"""
    with sessions(1) as (c, (user,)):
        c.chubby("put", A, "secret")
        r = c.chubby("who", A, check=False)
        assert (r.returncode, r.stdout) == (1, f"{A}  free\n") and "secret" not in r.stderr, r
        says(r.stderr, "has contents (6 bytes)", f"`chubby cat {A}`")
        acquire(user, A)
        assert c.chubby("who", A).stderr == ""
        c.chubby("lock", POOL, "--", "true")
        assert c.chubby("who", POOL, check=False).stderr == ""


@case
def long_chain():
    """who follows 16 waits, and says where the chain continues"""
    with sessions(18) as (c, users):
        for i, user in reversed(list(enumerate(users))):
            acquire(user, f"{A}{i}", f"{A}{i + 1}")
        says(screen(c, "who", f"{A}0"), f"`chubby who {A}17`")
        for first, complete in (0, False), (1, True):
            told = ask(c, "who", f"{A}{first}")
            assert len(told["chain"]) == 16 and told["chain_complete"] == complete, told


@case
def overdue():
    """a holder that does not renew is marked, and then named as the cause of the lock-delay"""
    with sessions(1) as (c, (other,)):
        silent = raw.User(other.raw, lease_ms=12000)
        acquire(silent, A, delay_ms=60000)
        cells.wait_for("an overdue renewal", lambda: all(
            h["overdue_ms"] for h in ask(c, "who", A)["holders"]))
        texts = [c.chubby("who", A, check=False).stdout, screen(c, "locks")]
        if not ask(c, "who", A)["held"]:
            raise cases.Late("the session expired before it was inspected")
        for text in texts:
            says(text, "renewal overdue by", "the lock passes on in 1m")
        cells.wait_for("the expiry", lambda: not ask(c, "who", A)["held"])
        says(screen(c, "who", A, status=1), f"{A} unavailable, in lock-delay",
             f"{silent.id}: its session expired")
        told = ask(c, "who", A)
        assert told["mode"] == "free" and told["lock_delay_cause"]["session"] == silent.id, told


@case
def revoked():
    """revoke mentions only a real lock-delay, whose cause needs the history"""
    with sessions(1) as (c, (user,)):
        for delay_ms, text in (0, "available immediately"), (60000, "lock-delay of 60.0 s"):
            acquire(user, A, delay_ms=delay_ms)
            says(c.chubby("revoke", "--yes", "--reason", "wrong input", A).stderr, text)
        says(screen(c, "who", A, status=1), "was revoked", "wrong input")
        c.chubby("history-limits", "--holds", "0", "--yes")
        says(screen(c, "who", A, status=1), "cause unknown")


def bound(c, *words, **more):
    """Runs a command that removes holders. Returns its lease, total and protected seconds."""
    began_ms = time.time() * 1000
    r = c.chubby(*map(str, words), "--json", **more)
    told = json.loads(r.stdout)
    says(r.stderr, "may keep running until", "only a fence")
    assert began_ms - 1 <= told["may_run_until_unix_ms"] - told["may_run_ms"] <= time.time() * 1000
    return [told[name] / 1000 for name in ("lease_left_ms", "may_run_ms", "protected_ms")]


@case
def unnotified():
    """revoke and session end say how long a holder that hears nothing may run"""
    with sessions(0) as (c, _), contextlib.closing(raw.Raw(raw.master_of(c.servers))) as r:
        for name, lease_s, delay_s, stop_s in ("a", 40, 20, 20), ("b", 50, 0, 5):
            user = raw.User(r, lease_ms=lease_s * 1000)
            acquire(user, A + name, f"{A}{name}2", delay_ms=delay_s * 1000)
            for words in ["revoke", "--yes", A + name], ["session", "end", user.id]:
                assert bound(c, *words) == [lease_s, lease_s + stop_s, delay_s], words
        for lease_ms in 30000, 45000, 35000:
            user = raw.User(r, lease_ms=lease_ms)
            user.acquire(user.open(A), raw.pb.LOCK_SHARED)
        assert bound(c, "revoke", "--yes", A) == [45, 60, 15]
        assert "may_run_ms" not in ask(c, "revoke", "--yes", A)
        acquire(user, LONG, POOL, delay_ms=20000)
        for words in ["revoke", "--yes", POOL], ["session", "end", str(user.id)]:
            says(c.chubby(*words).stderr, "(55s from now). This covers its lease, and 20 s",
                 "the lock-delay protects your data for the first 20 s")
        _, guest = raw.User(r).visit()
        assert bound(c, "session", "end", guest.guest) == [60, 65, 0]


@case
def extended_meanwhile():
    """revoke warns before it asks, and its result includes what happened while it was asking"""
    with cells.Cell(replicas=1) as c:
        c.chubby("claim", A, "--id", "a", "--for", "10m")
        keyboard, terminal = pty.openpty()
        with open(keyboard, "wb", 0) as keys, open(terminal, "rb") as its_input, \
                subprocess.Popen([cells.CHUBBY, "revoke", "--json", A], env=c.env, text=True,
                                 stdin=its_input, stdout=subprocess.PIPE,
                                 stderr=subprocess.PIPE) as p:
            shown = "".join(p.stderr.readline() for _ in range(3))
            c.chubby("extend", A, "--id", "a", "--for", "5h")
            keys.write(b"y\n")
            told = json.loads(p.communicate(timeout=cases.HANG_S)[0])
        says(shown, "is not notified, and may keep running until", "only a fence")
        assert 4.9 < told["may_run_ms"] / 3600000 < 5.1 and told["protected_ms"] == 0, told


@case
def semaphore():
    """the waiters of a semaphore are shown as waiters, and a delayed slot is not called free"""
    with cells.Cell(replicas=1) as c, \
            locking(c, POOL, "--slots", "1", "--lock-delay", "60s") as holder:
        with locking(c, POOL, "--slots", "1", role="waiters") as waiter:
            text = screen(c, "locks", POOL)
            assert text.count("  holder ") == text.count("  waiting ") == 1
            cells.wait_for("the wait", lambda: ask(c, "session", "show", waiter)["awaited"])
            says(screen(c, "session", "show", waiter), f"waits for {POOL}, semaphore")
        c.chubby("session", "end", str(holder))
        says(screen(c, "who", POOL, status=1), "1 in lock-delay", f"{holder}: an operator")


@case
def one_session():
    """session show lists several pages of locks, and rejects invalid arguments"""
    with sessions(2) as (c, (busy, idle)):
        paths = [f"{A}{i:03}" for i in range(300)]
        acquire(busy, *paths)
        assert sorted(h["path"] for h in ask(c, "session", "show", busy.id)["held"]) == paths
        assert len(ask(c, "session", "show", busy.id, paths[7] + "/")["held"]) == 1
        c.refuses(64, "too many arguments", "session", "end", str(idle.id), A)
        c.refuses(64, "not a session ID", "session", "show", "abc")
        c.refuses(2, "no session 1", "session", "show", "1")
        says(screen(c, "session", "show", idle.id), "does not hold or wait")


@case
def team():
    """without the role look, session show lists only locks that the caller may see"""
    with cells.Cell(replicas=1, tls=True) as c:
        c.certificate("ann")
        c.chubby("mkdir", "/ls/local/acl")
        c.chubby("put", "/ls/local/acl/look", "spiffe://local/client/bob")
        ann = c.tls_of("ann")
        with locking(c, A) as holder:
            told = json.loads(c.chubby("session", "show", str(holder), "--json", tls=ann).stdout)
            assert [h["path"] for h in told["held"]] == [A] and not told["complete"], told
            c.chubby("acl", "set", A, "--read", "look", "--write", "look")
            r = c.chubby("session", "show", str(holder), tls=ann, check=False)
            assert (r.returncode, r.stdout) == (2, ""), r
            # The role operate includes look, so whoever may revoke also learns the lease.
            c.chubby("put", "/ls/local/acl/operate", "spiffe://local/client/ann")
            assert bound(c, "revoke", "--yes", A, tls=ann) == [12, 27, 15]
