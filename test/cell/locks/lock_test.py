"""Locks from the shell: mutual exclusion and tokens that grow."""
import os
import shlex
import signal
import subprocess
import time

from lib import cases
from lib import cell as cells
from lib.cases import case

SHELLS = 8
LONG_DELAY = "--lock-delay", "60s"
GOODBYE_S = 2  # for which a client tries to tell the cell that it leaves
TIMES = cases.option("locks", 100)


@case
def critical_sections():
    """chubby lock from 8 shells at once: never two inside, tokens grow in the order of sections"""
    with cells.Cell() as c:
        inside = os.path.join(c.data, "inside")
        order = os.path.join(c.data, "order")
        # mkdir fails if somebody is inside; the order file is appended to while inside.
        section = (f'mkdir {inside} || exit 9; echo "$CHUBBY_FENCING_TOKEN" >> {order}; '
                   f'rmdir {inside}')
        each = -(-TIMES // SHELLS)
        shells = [subprocess.Popen(
            ["sh", "-c", f"for i in $(seq {each}); do "
             f"\"$0\" lock /ls/local/a -- sh -c '{section}' || exit $?; done", cells.CHUBBY],
            env=c.env, stderr=subprocess.PIPE, text=True) for _ in range(SHELLS)]
        for s in shells:
            _, err = s.communicate(timeout=240)
            assert s.returncode != 9, cases.violated(f"two are inside: {err}")
            assert s.returncode == 0, f"status {s.returncode}: {err}"
        with open(order) as f:
            tokens = [int(line) for line in f]
        assert len(tokens) == each * SHELLS, len(tokens)
        assert all(a < b for a, b in zip(tokens, tokens[1:])), cases.violated("tokens do not grow")
        assert c.locks("/ls/local/a") == []


@case
def exit_status():
    """the command's own exit status is passed on, and its environment names the lock"""
    with cells.Cell(replicas=3) as c:
        r = c.chubby("lock", "/ls/local/a", "--", "sh", "-c", "exit 42", check=False)
        assert r.returncode == 42, r
        r = c.chubby("lock", "/ls/local/a", "--", "sh", "-c", "kill -9 $$", check=False)
        assert r.returncode == -signal.SIGKILL, r
        r = c.chubby("lock", "/ls/local/a", "--", "sh", "-c",
                     'echo "$CHUBBY_LOCK_PATH $CHUBBY_FENCING_TOKEN"; '
                     f'{shlex.quote(cells.CHUBBY)} check "$CHUBBY_SEQUENCER" >&2')
        path, token = r.stdout.split()
        assert path == "/ls/local/a" and int(token) > 0, r.stdout
        r = c.chubby("lock", "/ls/local/a", "--", "sh", "-c", 'printf %s "$CHUBBY_SEQUENCER"')
        assert c.chubby("check", r.stdout, check=False).returncode == 3


@case
def single_replica():
    """a cell of one replica works and survives kill -9"""
    with cells.Cell(replicas=1) as c:
        c.chubby("put", "/ls/local/a", "1")
        c.kill(1)
        c.wait_master()
        assert c.chubby("cat", "/ls/local/a").stdout == "1"


@case
def waits_through_jeopardy():
    """a silence of the cell while the lock is waited for costs its later holder nothing, and is not
    taken for the reason when that loses it"""
    with cells.Cell(replicas=3, lease_ms=cells.SHORT_LEASE_MS) as c:
        holder = subprocess.Popen([cells.CHUBBY, "lock", "/ls/local/a"], env=c.env,
                                  stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        assert holder.stdout.readline()
        mark = os.path.join(c.data, "mark")
        waiter = subprocess.Popen(
            [cells.CHUBBY, "lock", "--lease", "4s", "/ls/local/a", "--", "sh", "-c",
             f"trap 'kill $!; exit 7' HUP; sleep 60 & echo >{mark}; wait"], env=c.env,
            stderr=subprocess.PIPE, text=True)

        def waiters():
            return sum(x["waiter_count"] for x in c.locks("/ls/local/a"))

        cells.wait_for("a waiter", lambda: waiters() == 1)
        second = subprocess.Popen(
            [cells.CHUBBY, "lock", "--lease", "4s", "/ls/local/a", "--", "sh", "-c",
             "echo; exec sleep 60"], env=c.env, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
            text=True)
        cells.wait_for("another one", lambda: waiters() == 2)
        c.hold_restarts()
        for i in 1, 2, 3:
            c.pause(i)
        try:
            waiter.wait(6)  # its lease runs out meanwhile
            raise AssertionError(f"status {waiter.returncode}: {waiter.stderr.read()}")
        except subprocess.TimeoutExpired:
            pass
        finally:
            for i in 1, 2, 3:
                c.resume(i)
            c.allow_restarts()
        c.wait_master()
        assert waiters() == 2
        holder.terminate()
        holder.communicate(timeout=30)
        cells.wait_for("the command to run", lambda: os.path.exists(mark))
        waiter.send_signal(signal.SIGHUP)
        _, err = waiter.communicate(timeout=30)
        assert waiter.returncode == 7, f"status {waiter.returncode}: {err}"
        assert second.stdout.readline(), second.stderr.read()  # its command runs
        mine = cells.wait_for("the second to hold it", lambda: [
            h for x in c.locks("/ls/local/a") for h in x["holders"] if h["pid"] == second.pid])
        c.chubby("session", "end", str(mine[0]["session"]))
        _, err = second.communicate(timeout=30)
        assert second.returncode == 76 and "ended by an operator" in err, err


@case
def given_back_while_the_master_stands_still():
    """a lock whose command ends while the master is stopped is free soon"""
    with cells.Cell(replicas=3, lease_ms=cells.SHORT_LEASE_MS) as c:
        master = c.wait_master()
        p = subprocess.Popen([cells.CHUBBY, "lock", *LONG_DELAY, "/ls/local/a", "--", "cat"],
                             env=c.env, stdin=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        cells.wait_for("the lock to be held", lambda: c.locks("/ls/local/a"))
        c.pause(master)
        c.wait_master(other_than=master)
        began = time.monotonic()
        _, err = p.communicate(timeout=30)
        cases.assert_if_in_time(err == "" and p.returncode == 0, time.monotonic() - began,
                                GOODBYE_S, err)
        # Without the goodbye it would be taken for the lease and the lock-delay, 72 s.
        c.chubby("lock", "--timeout", str(cases.bound(5)), "/ls/local/a", "--", "true")
        c.resume(master)


@case
def given_back_without_a_master():
    """a lock whose command ends while there is no master is free soon, or said to be taken"""
    with cells.Cell(replicas=3, lease_ms=cells.SHORT_LEASE_MS) as c:
        c.hold_restarts()
        master = c.wait_master()
        began = time.monotonic()
        r = c.chubby("lock", *LONG_DELAY, "/ls/local/a", "--", "kill", "-9", str(c.pid(master)))
        cases.assert_if_in_time(r.stderr == "", time.monotonic() - began, GOODBYE_S, r.stderr)
        c.wait_master(other_than=master)
        # Without the goodbye it would be taken for the lease and the lock-delay, 72 s.
        r = c.chubby("lock", "--timeout", str(cases.bound(5)), "/ls/local/a", "--", "true")
        last = next(i for i in (1, 2, 3) if i not in (master, c.master()))
        r = c.chubby("lock", "/ls/local/a", "--", "kill", "-9", str(c.pid(last)))
        assert "did not confirm that the lock is free" in r.stderr, r.stderr
        c.allow_restarts()
