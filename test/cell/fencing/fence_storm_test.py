"""usage: fence_storm_test.py STORAGE [TEST...]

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

from fences import TOP, storages

LONG = os.environ.get("CHUBBY_TEST_LONG") == "1"
WORKERS = 8
WRITES_IN_TURN = 5
PACE_S = 0.03  # between a read and its write; it keeps the load modest


def work(kind, room, chubby, fenced):
    """A careless worker, which never asks whether it still has its lock."""
    storage = storages.KINDS[kind](room, chubby).connect()
    log = os.open(f"{room}/events", os.O_WRONLY | os.O_APPEND)
    parent = os.getppid()

    def note(what, token, at):
        os.write(log, f"{what} {os.getpid()} {token} {at}\n".encode())

    def turn(token):
        for _ in range(WRITES_IN_TURN):
            value = storage.read(token if fenced else None)
            note("read", token, time.monotonic_ns())
            time.sleep(PACE_S)
            with contextlib.suppress(FileNotFoundError):
                os.unlink(f"{room}/pause")  # only one worker succeeds
                note("paused", token, 0)
                os.killpg(0, signal.SIGSTOP)
            began = time.monotonic_ns()
            storage.write(token if fenced else None, value + 1)
            note("wrote", token, began)

    note("ready", 0, 0)
    while not os.path.exists(f"{room}/end") and os.getppid() == parent:
        with subprocess.Popen(
                [chubby, "lock", "--lease", "1s", "--lock-delay", "0", "--timeout", "20s",
                 storages.LOCK, "--", "sh", "-c", 'echo "$CHUBBY_FENCING_TOKEN"; exec cat'],
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as holder:
            token = holder.stdout.readline()
            try:
                if token and not os.path.exists(f"{room}/end"):
                    turn(int(token))
            except storages.Refused:
                note("refused", int(token), 0)


if __name__ == "__main__" and sys.argv[1:2] == ["--work"]:
    sys.exit(work(*sys.argv[2:5], sys.argv[5] == "fenced"))

from lib import cell as cells  # the workers need none of it


class Storm:
    def __init__(self, cell, storage):
        self.cell, self.room = cell, storage.room
        self.pauses = self.kills = 0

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
        time.sleep(random.uniform(0.2, 1))
        pid = self.events("read")[-1][0]
        os.killpg(pid, signal.SIGSTOP)
        time.sleep(random.uniform(1.5, 3))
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
    workers = [subprocess.Popen([sys.executable, __file__, "--work", KIND, s.room, storage.chubby,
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


def storm():
    """stale writes stand without the fence, and none with it"""
    with cells.Cell(replicas=3) as c, storages.started(KIND, cells.CHUBBY) as storage:
        stale, lost, _ = blow(c, storage, False, 20 if LONG else 0)
        assert stale > 0 and lost > 0, "the pauses did no harm"
        storage.install()
        stale, lost, refused = blow(c, storage, True, 120 if LONG else 0)
        assert stale == 0 and lost == 0 and refused >= 2


def demo():
    """the demo loses an update without the fence, and none with it"""
    with cells.Cell(replicas=1) as c:
        r = subprocess.run([os.path.join(TOP, "deploy", "demo-fencing"), "--build", cells.BUILD,
                            "--storage", KIND], env=c.env, capture_output=True, text=True,
                           timeout=150)
    assert r.returncode == 0, r.stdout + r.stderr
    plain, fenced = r.stdout.split("== ")[1:]
    assert "an update is lost" in plain, r.stdout
    assert "REFUSED by the storage" in fenced and "no update is lost" in fenced, r.stdout


if __name__ == "__main__":
    if len(sys.argv) < 2 or sys.argv[1] not in storages.KINDS:
        sys.exit(__doc__)
    KIND = sys.argv[1]
    cells.run(storm, demo, only=sys.argv[2:])
