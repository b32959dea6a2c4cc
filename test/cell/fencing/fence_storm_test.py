"""usage: test/cell/run fence_storm [--storage KIND] [CASE...]

Eight workers add 1 to a number under one lock, while masters are killed and holders are stopped
beyond their lease. A write is stale if it began after a holder with a larger token had read.

Each aimed pause stops a holder between its read and its write, until a newer holder has written.
With CHUBBY_TEST_LONG=1 the storm takes two minutes, and also stops workers at random moments.
"""
import contextlib
import os
import random
import signal
import subprocess
import sys
import time

from fences import started
from lib import cases
from lib import cell as cells
from lib.cases import case
from lib.cell import TOP

LONG = cases.LONG
KIND = cases.option("storage", "sqlite")
WORKER = os.path.join(os.path.dirname(__file__), "fence_worker.py")
WORKERS = 8


class Storm:
    def __init__(self, cell, storage):
        self.cell, self.room = cell, storage.room
        self.pauses = self.kills = 0
        self.chance = random.Random(cases.seed())

    def events(self, what):
        """Returns the process, the token and the time of each such event."""
        with open(f"{self.room}/events") as f:
            lines = [line.split() for line in f if line.endswith("\n")]
        return [tuple(map(int, words[1:])) for words in lines if words[0] == what]

    def touch(self, name):
        open(f"{self.room}/{name}", "w").close()

    def aimed_pause(self):
        before = len(self.events("paused"))
        self.touch("pause")
        pid, token, _ = cells.wait_for("a holder that pauses",
                                       lambda: self.events("paused")[before:], 60)[0]
        stop = os.waitid(os.P_PID, pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
        assert stop.si_code == os.CLD_STOPPED, stop
        cells.wait_for("a write of a newer holder",
                       lambda: any(t > token for _, t, _ in self.events("wrote")), 60, 0.1)
        os.killpg(pid, signal.SIGCONT)
        self.pauses += 1

    def random_pause(self):
        """Stops who read last, wherever it is: perhaps inside its transaction."""
        time.sleep(self.chance.uniform(0.2, 1))
        pid = self.events("read")[-1][0]
        os.killpg(pid, signal.SIGSTOP)
        time.sleep(self.chance.uniform(1.5, 3))
        os.killpg(pid, signal.SIGCONT)
        self.pauses += 1

    def kill_master(self):
        self.cell.kill(self.cell.wait_master())
        self.kills += 1

    def stale_writes(self):
        largest = stale = 0
        for _, is_write, token in sorted([(at, False, t) for _, t, at in self.events("read")] +
                                         [(at, True, t) for _, t, at in self.events("wrote")]):
            stale += is_write and token < largest
            largest = max(largest, token)
        return stale


def blow(cell, storage, fenced, seconds):
    """Returns how many writes were stale, how many updates were lost, and how many refused."""
    s = Storm(cell, storage)
    for name in "end", "events":
        with contextlib.suppress(FileNotFoundError):
            os.unlink(f"{s.room}/{name}")
    s.touch("events")
    storage.write(None, 0)
    workers = [subprocess.Popen([sys.executable, "-B", WORKER, KIND, s.room, storage.chubby,
                                 "fenced" if fenced else "plain"], env=cell.env,
                                start_new_session=True) for _ in range(WORKERS)]
    try:
        cells.wait_for("all workers", lambda: len(s.events("ready")) == WORKERS, 60)
        end = time.monotonic() + seconds
        s.aimed_pause()
        while (fenced and s.kills == 0) or time.monotonic() < end:
            s.kill_master()
            s.aimed_pause()
            for _ in range(3 if LONG else 0):
                s.random_pause()
        s.touch("end")
        assert [w.wait(60) for w in workers] == [0] * WORKERS, "a worker failed"
    finally:
        for w in workers:
            if w.poll() is None:
                os.killpg(w.pid, signal.SIGKILL)
                w.wait()
    writes, refused, stale = len(s.events("wrote")), len(s.events("refused")), s.stale_writes()
    lost = writes - storage.read(None)
    print(f"     {KIND} {'with' if fenced else 'without'} the fence: {s.pauses} pauses, {s.kills} "
          f"masters killed, {writes} writes, {stale} stale, {lost} lost, {refused} refused",
          flush=True)
    return stale, lost, refused


@case
def storm():
    """stale writes stand without the fence, and none with it"""
    with cells.Cell(replicas=3, lease_ms=cells.SHORT_LEASE_MS) as c, started(KIND) as storage:
        stale, lost, _ = blow(c, storage, False, 20 if LONG else 0)
        assert stale > 0 and lost > 0, "the pauses did no harm"
        storage.install()
        stale, lost, refused = blow(c, storage, True, 120 if LONG else 0)
        assert stale == 0 and lost == 0, cases.violated(f"{stale} stale writes, {lost} lost")
        assert refused >= 2


@case
def demo():
    """the demo loses an update without the fence, and none with it"""
    with cells.Cell(replicas=1) as c:
        r = subprocess.run([os.path.join(TOP, "deploy", "demo-fencing"), "--build", cells.BUILD,
                            "--storage", KIND], env=c.env, capture_output=True, text=True,
                           timeout=150)
    if "is not installed" in r.stderr:
        raise cases.Missing(r.stderr)
    assert r.returncode == 0, r.stdout + r.stderr
    plain, fenced = r.stdout.split("== ")[1:]
    assert "an update is lost" in plain, r.stdout
    assert "REFUSED by the storage" in fenced and "no update is lost" in fenced, r.stdout
