"""Storage that refuses stale writers, and the locks of clients that died."""
import os
import signal
import subprocess
import time

from lib import cases
from lib import cell as cells
from lib.cases import case
from lib.cell import TOP

EXAMPLES = os.path.join(cells.BUILD, "libchubby", "examples")


@case
def demo():
    """a paused holder costs an update, unless the storage sees each token before it is read"""
    with cells.Cell(replicas=3) as c:
        r = subprocess.run([os.path.join(TOP, "deploy", "demo-fencing"), "--build", cells.BUILD],
                           env=c.env, capture_output=True, text=True, timeout=100)
        assert r.returncode == 0, r.stdout + r.stderr
        first, second, third = r.stdout.split("== ")[1:]
        assert "an update is lost" in first and "an update is lost" in second, r.stdout
        assert "REFUSED by the storage" in third and "no update is lost" in third, r.stdout


def write(c, database, value, token):
    return subprocess.run([os.path.join(EXAMPLES, "fenced_write"), database, "job", value],
                          env=dict(c.env, CHUBBY_FENCING_TOKEN=str(token),
                                   CHUBBY_FENCE_NAME="/ls/local/job"), capture_output=True)


@case
def dead_client():
    """kill -9 of a holder: free after lease and lock-delay, not before; its token is refused"""
    lock_delay = 3.0
    with cells.Cell(replicas=3) as c:
        database = os.path.join(c.data, "results.db")
        c.chubby("fence", "install", f"sqlite:{database}")
        began = time.monotonic()
        holder = subprocess.Popen(
            [cells.CHUBBY, "lock", "/ls/local/job", "--lock-delay", f"{int(lock_delay)}s", "--",
             "sh", "-c", 'echo "$CHUBBY_FENCING_TOKEN $CHUBBY_SEQUENCER"; exec sleep 600'],
            env=c.env, stdout=subprocess.PIPE, text=True)
        token, sequencer = holder.stdout.readline().split()
        assert write(c, database, "first", token).returncode == 0
        assert c.chubby("check", sequencer).returncode == 0
        session = c.locks("/ls/local/job")[0]["holders"][0]["session"]
        waiter = subprocess.Popen(
            [cells.CHUBBY, "lock", "/ls/local/job", "--", "sh", "-c",
             'echo "$CHUBBY_FENCING_TOKEN"'], env=c.env, stdout=subprocess.PIPE, text=True)
        cells.wait_for("the waiter in the queue",
                       lambda: c.locks("/ls/local/job")[0]["waiter_count"] == 1)
        os.kill(holder.pid, signal.SIGKILL)
        holder.wait()
        killed = there = time.monotonic()

        def has_ended():
            nonlocal there
            asked = time.monotonic()
            if any(h["session"] == session for x in c.locks("/ls/local/job") for h in x["holders"]):
                there = asked
                return False
            return True

        # The session ends, and the lock-delay begins, between `there` and `ended`.
        cells.wait_for("the session's end", has_ended, 30)
        ended = time.monotonic()
        out, _ = waiter.communicate(timeout=30)
        freed = time.monotonic()
        assert int(out) > int(token), cases.violated((out, token))
        assert ended - began > 11, \
            cases.violated(f"the lease of 12 s ended after {ended - began:.1f} s")
        assert freed - there > lock_delay - 0.1, \
            cases.violated(f"free {freed - there:.1f} s after the session")
        cases.within(13.5, there - killed, "the end of the session")
        cases.within(lock_delay + 3, freed - ended, "the lock-delay")
        assert c.chubby("check", sequencer, check=False).returncode == 3
        assert write(c, database, "second", out.strip()).returncode == 0
        assert write(c, database, "stale", token).returncode == 3
        print(f"     session ended {ended - killed:.1f} s after the kill, lock free "
              f"{freed - ended:.1f} s later")
