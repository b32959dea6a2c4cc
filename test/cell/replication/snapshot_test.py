"""A replica that was away beyond the trimmed log comes back by snapshot while the others serve."""
import contextlib
import os
import random
import re
import resource
import signal
import tempfile
import time

from lib import cell as cells
from lib import cases, replica_files
from lib.cases import case
from lib.replica import back, count, newest

FILES = cases.option("files", 100)
FILE_BYTES = 100 << 10
COMMANDS = cases.option("commands", 10000)
KILLS = cases.option("kills", 6)
INSTALLS = "restarting to install it"
# An early trim, so that a short absence is long enough.
OPTIONS = ("--keep-slots", "2000")


def fill(c):
    """A state of several megabytes: many pieces."""
    rng = random.Random(1)
    with tempfile.NamedTemporaryFile("w") as f:
        f.write("".join(rng.choices("0123456789abcdef", k=FILE_BYTES)))
        f.flush()
        for i in range(FILES):
            with open(f.name) as contents:
                c.chubby("put", f"/ls/local/large-{i}", stdin=contents.read())


def leave_behind(c, *victims):
    """The victims miss more than the others keep."""
    c.hold_restarts()
    c.kill(*victims)
    fill(c)
    # Few threads: each slot takes few commands.
    flood = c.worker(1, 600, "flood", "--count", str(COMMANDS), "--threads", "3")
    cells.finish([flood], timeout=120)
    slot = max(r["chosen"] for r in c.status()["replicas"])
    assert slot > 3000, f"only {slot} slots: nothing is trimmed"


def keep_ephemeral(c, number):
    """A client that keeps an ephemeral node until it is terminated."""
    w = c.worker(number, 600, "ephemeral")
    cells.wait_for("the ephemeral node", lambda: exists(c, number))
    return w


def exists(c, number):
    return c.chubby("stat", f"/ls/local/ephemeral-{number}", check=False).returncode == 0


@cases.nightly_case
def under_load():
    """two replicas away beyond the trimmed log come back by snapshot under load; equal digests"""
    with cells.Cell(options=OPTIONS) as c:
        c.chubby("put", "/ls/local/a", "1")
        goes = keep_ephemeral(c, 7)
        master = c.master()
        victims = (master % 5 + 1, (master + 1) % 5 + 1)
        leave_behind(c, *victims)
        # One ephemeral node goes and one comes while they are away.
        goes.terminate()
        comes = keep_ephemeral(c, 8)
        cells.wait_for("the node to go with its client", lambda: not exists(c, 7))
        target = newest(c)
        traffic = [c.worker(i, 600) for i in (2, 3, 4)]
        began = time.monotonic()
        c.allow_restarts()
        for v in victims:
            back(c, v, target)
        took = time.monotonic() - began
        for w in traffic:
            w.terminate()
        results = cells.finish(traffic)
        assert all(r["sections"] > 0 and r["expiries"] == 0 for r in results), results
        for v in victims:
            assert count(c, v, INSTALLS) > 0, "not by snapshot"
        gap = max(r["longest_gap_s"] for r in results)
        print(f"     {target} revisions behind, back in {took:.1f} s; "
              f"longest gap of a client meanwhile {gap:.2f} s")
        c.settle()
        assert exists(c, 8) and not exists(c, 7)
        comes.terminate()
        cells.finish([goes, comes])


def part_bytes(c, replica):
    try:
        return os.stat(os.path.join(c.data, str(replica), "snapshot.part")).st_size
    except FileNotFoundError:
        return 0


def is_ready(c, replica):
    return os.path.exists(os.path.join(c.data, str(replica), "snapshot.ready"))


@contextlib.contextmanager
def receiver(c, victim, may_finish=False):
    """Runs the victim, and kills it in the end. A transfer takes a tenth of a second, and a test
    may be later than that. So the kernel ends the victim before its file has all of the snapshot,
    unless it may finish."""
    def limit():
        most = resource.getrlimit(resource.RLIMIT_FSIZE)[1]
        resource.setrlimit(resource.RLIMIT_FSIZE, (FILES * FILE_BYTES, most))
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    with contextlib.suppress(FileNotFoundError):  # it would be taken for the next transfer
        os.remove(replica_files.path(c, victim, "snapshot.part"))
    c.start(victim, preexec_fn=None if may_finish else limit)
    yield c.running[victim]
    c.kill(victim)


@cases.nightly_case
def kill_receiver():
    """the receiver is killed at random moments, again and again: it still comes back"""
    rng = random.Random(cases.seed())
    with cells.Cell(options=OPTIONS) as c:
        c.chubby("put", "/ls/local/a", "1")
        victim = c.master() % 5 + 1
        leave_behind(c, victim)
        target = newest(c)
        traffic = [c.worker(i, 600) for i in (2, 3)]
        began = time.monotonic()
        for _ in range(KILLS - 1):
            bytes_there = rng.randrange(1, FILES * FILE_BYTES)
            with receiver(c, victim):
                cells.wait_for("its piece", lambda: part_bytes(c, victim) >= bytes_there, 30,
                               0.0005)
            assert part_bytes(c, victim) and not is_ready(c, victim), "no kill during the transfer"
        # The last kill comes as soon as all of it is there.
        with receiver(c, victim, may_finish=True):
            cells.wait_for("all pieces", lambda: is_ready(c, victim) or count(c, victim, INSTALLS),
                           30, 0.0005)
        c.allow_restarts()
        back(c, victim, target)
        for w in traffic:
            w.terminate()
        cells.finish(traffic)
        print(f"     killed {KILLS} times in {time.monotonic() - began:.1f} s")
        c.settle()
        left = [f for f in os.listdir(os.path.join(c.data, str(victim))) if "snapshot" in f]
        assert not left, left


@case
def kill_sender():
    """the sender is killed during the transfer and stays away: another one serves"""
    with cells.Cell(options=OPTIONS, lease_ms=cells.DEFAULTS) as c:
        c.chubby("put", "/ls/local/a", "1")
        victim = c.master() % 5 + 1
        leave_behind(c, victim)
        target = newest(c)
        for _ in range(5):
            with receiver(c, victim) as p:
                cells.wait_for("a transfer", lambda: part_bytes(c, victim) > 0, 30, 0.0005)
                os.kill(p.pid, signal.SIGSTOP)
                os.waitid(os.P_PID, p.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
                if part_bytes(c, victim) > FILES * FILE_BYTES / 2:
                    continue  # too late: the last pieces might be on their way
                resource.prlimit(p.pid, resource.RLIMIT_FSIZE,
                                 resource.getrlimit(resource.RLIMIT_FSIZE))
                sender = re.findall(r"replica (\d+) trimmed", c.log(victim))[-1]
                c.kill(int(sender))
                p.send_signal(signal.SIGCONT)
                began = time.monotonic()
                back(c, victim, target)
                break
        else:
            raise AssertionError("the receiver was never paused early in its transfer")
        senders = re.findall(r"replica (\d+) trimmed", c.log(victim))
        assert senders[-1] != sender, senders
        print(f"     senders {', '.join(senders)}; back {time.monotonic() - began:.1f} s after "
              f"the kill")
        c.allow_restarts()
        c.settle()
