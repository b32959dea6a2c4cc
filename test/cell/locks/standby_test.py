"""A waiter whose session expires has lost nothing, and goes on waiting."""
import contextlib
import json
import os
import signal
import subprocess

from lib import cases
from lib import cell as cells
from lib.cases import case
from lib.clock_shim import shim

cases.share(lambda: cells.Cell(replicas=1))


def start(c, *arguments):
    return subprocess.Popen([cells.CHUBBY, *arguments], env=c.env, stdin=subprocess.PIPE,
                            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)


def standby(c, words, path, *options):
    """Its lease is short. If it expires by chance, that changes nothing for the tests."""
    return start(c, *words, "--lease", "2s", "--lock-delay", "0", *options, path, "--",
                 "sh", "-c", 'chubby=$1; "$chubby" check "$CHUBBY_SEQUENCER" >&2 && echo ran', "-",
                 cells.CHUBBY)


def sessions_of(c, p):
    return [s["session"] for s in json.loads(c.chubby("sessions", "--json").stdout)["sessions"]
            if s["pid"] == p.pid]


def is_queued(c, p):
    parties = [party for lock in c.locks() for party in lock["holders"] + lock["waiters"]]
    return any(party["pid"] == p.pid for party in parties + c.line("/ls/local/jobs"))


def pause(*processes):
    for p in processes:
        p.send_signal(signal.SIGSTOP)
        if p.returncode is None:
            os.waitid(os.P_PID, p.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)


def resume_when_expired(c, *processes):
    cells.wait_for("the sessions to expire", lambda: not any(sessions_of(c, p) for p in processes))
    for p in processes:
        p.send_signal(signal.SIGCONT)


def ends(p, status, out="", says=""):
    printed, said = p.communicate(timeout=cases.HANG_S)
    assert (p.returncode, printed) == (status, out) and says in said, (p, printed, said)


@case
def paused(c):
    """each kind of waiter goes on after a pause, also if the lock was granted to it meanwhile, \
and runs its command once, under a valid grant; --timeout counts the pause"""
    kinds = [["lock"], ["lock", "--once-per", "1h"], ["elect"], ["lock", "--slots", "1"]]
    pairs = []
    for i, words in enumerate(kinds * 2):
        path = f"/ls/local/paused-{i}"
        holder = start(c, *words, path, "--", "sh", "-c", "echo; read x")
        assert holder.stdout.readline(), holder.stderr.read()
        pairs.append((holder, standby(c, words, path)))
    waiters = [p for _, p in pairs] + [standby(c, ["queue", "take"], "/ls/local/jobs")]
    cells.wait_for("the waiters", lambda: all(is_queued(c, p) for p in waiters))
    limited = standby(c, ["lock"], "/ls/local/paused-0", "--timeout", "1500ms")
    cells.wait_for("one more", lambda: limited.poll() is not None or is_queued(c, limited))
    pause(limited, *waiters)
    for holder, _ in pairs[len(kinds):]:
        ends(holder, 1)
    resume_when_expired(c, limited, *waiters)
    ends(limited, 75)
    for holder, p in pairs[:len(kinds)]:
        cells.wait_for("a new wait", lambda p=p: p.poll() is not None or is_queued(c, p))
        ends(holder, 1)
    c.chubby("queue", "put", "/ls/local/jobs", "job")
    for p in waiters:
        ends(p, 0, "ran\n", "still waiting")


@case
def barrier(c):
    """a participant arrives again after a pause, but never counts for two openings"""
    def arrivals(path):
        return c.chubby("ls", path, check=False).stdout.count("waiter-")

    closed, opened = "/ls/local/closed", "/ls/local/opened"
    early = [start(c, "barrier", "--lease", "2s", path, "2") for path in (closed, opened)]
    cells.wait_for("both to arrive", lambda: arrivals(closed) == arrivals(opened) == 1)
    pause(*early)
    # The paused participant counts with the first of these, or else the second one does.
    others = [start(c, "barrier", opened, "2") for _ in range(2)]
    cells.wait_for("an opening", lambda: any(p.poll() == 0 for p in others))
    for p in others:
        p.terminate()
        p.communicate(timeout=cases.HANG_S)
    resume_when_expired(c, *early)
    c.chubby("barrier", closed, "2")
    ends(early[0], 0, says="still waiting")
    _, said = early[1].communicate(timeout=cases.HANG_S)
    assert early[1].returncode == 76 and "may or may not" in said, said


@case
def clock_stood_still(c):
    """a waiter goes on whose clock has not shown the pause, as in a virtual machine"""
    cells.needs_plain_build("a shim is loaded")
    holder = c.hold_lock("/ls/local/still")
    p = subprocess.Popen([cells.CHUBBY, "lock", "--lease", "1s", "/ls/local/still", "--", "true"],
                         env=dict(c.env, **shim(STILL=1)), stderr=subprocess.PIPE, text=True)
    cells.wait_for("the waiter", lambda: is_queued(c, p))
    pause(p)
    resume_when_expired(c, p)
    said = p.stderr.readline()
    assert "still waiting" in said, said
    for process in p, holder:
        process.terminate()
        process.communicate(timeout=cases.HANG_S)


@case
def ended_by_an_operator(c):
    """an operator who ends the session of a waiter ends its wait"""
    holder = c.hold_lock("/ls/local/ended")
    p = start(c, "lock", "--lease", "60s", "/ls/local/ended", "--", "echo", "ran")
    cells.wait_for("the waiter", lambda: is_queued(c, p))
    c.chubby("session", "end", str(sessions_of(c, p)[0]))
    ends(p, 76, says="operator")
    holder.terminate()
    holder.communicate(timeout=cases.HANG_S)


@cases.nightly_case
def cell_away(c):
    """a waiter outlasts a cell that is silent for longer than the grace period"""
    holder = c.hold_lock("/ls/local/away", "--lease", "2s", "--lock-delay", "0")
    p = standby(c, ["lock"], "/ls/local/away")
    cells.wait_for("the waiter", lambda: is_queued(c, p))
    c.pause(1)
    try:
        assert "still waiting" in p.stderr.readline()
        with contextlib.suppress(subprocess.TimeoutExpired):
            p.wait(12)  # A first session would have been given up by now.
    finally:
        c.resume(1)
    ends(holder, 76)
    ends(p, 0, "ran\n")
