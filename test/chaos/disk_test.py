"""A replica whose disk failed, while it waits for the disk: it takes no part, but says so."""
import os
import signal
import subprocess
import time

from lib import cases
from lib import cell as cells
import replicas
from lib.cases import case
from lib.replica import unhealthy

ALWAYS = 1 << 40
HANG_S = 60
WATCHED_S = 4           # a disk that failed is tried every second
ENDS_WITHIN_S = cases.bound(15)
FILES, FILE_BYTES = 12, 250000      # they fit into a write-ahead log that is not copied yet
ROOM_BYTES = 1 << 20


def not_started():
    return cells.Cell(1, by_hand=True, started=False, lease_ms=cells.SHORT_LEASE_MS)


class Patient:
    """The only replica of a cell, on a disk and with clocks that can be spoilt."""

    def __init__(self, c):
        self.c = c
        self.control = replicas.Control(c.path("control"))
        c.start(1, env=dict(os.environ, **cells.preloading(replicas.SHIM),
                            CHAOS_CONTROL=self.control.path))
        self.process = c.running[1]
        c.settle()

    def state(self):
        return next((r["state"] for r in self.c.status()["replicas"]), None)

    def lose_disk(self):
        def is_noticed():
            self.c.chubby("put", "/ls/local/file", "text", "--timeout", "1", check=False)
            return "storage" in unhealthy(self.c, 1)
        self.control.sync_fails(ALWAYS)
        cells.wait_for("the failure to be noticed", is_noticed)

    def processor_s(self):
        with open(f"/proc/{self.process.pid}/stat", encoding="utf-8") as f:
            fields = f.read().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def ends(self):
        try:
            return self.process.wait(ENDS_WITHIN_S)
        except subprocess.TimeoutExpired:
            return None


@case
def failing():
    """while every write fails the replica answers, and takes no processor"""
    with not_started() as c:
        patient = Patient(c)
        patient.lose_disk()
        before, end = patient.processor_s(), time.monotonic() + WATCHED_S
        while time.monotonic() < end:
            assert patient.state() == "failed"
        spent = patient.processor_s() - before
        assert spent < WATCHED_S / 4, f"{spent} s of processor in {WATCHED_S} s"


@case
def hanging():
    """while the disk hangs the replica answers, and it ends when it is asked to"""
    with not_started() as c:
        patient = Patient(c)
        patient.lose_disk()
        patient.control.sync_takes(HANG_S)
        end = time.monotonic() + WATCHED_S
        while time.monotonic() < end:
            assert patient.state() == "failed"
        patient.process.send_signal(signal.SIGTERM)
        assert patient.ends() == 0


@case
def wrong_clock():
    """a clock that fails as well ends the replica at once"""
    with not_started() as c:
        patient = Patient(c)
        patient.lose_disk()
        # The clock counts from the machine's start, and cannot go back further than that.
        patient.control.steady_back(min(600, time.monotonic() / 2))
        # Its own timers are far away now; whoever asks wakes it, and gets an answer or none.
        cells.wait_for("the replica to end", lambda: (patient.state(), patient.process.poll())[1]
                       is not None, ENDS_WITHIN_S)
        assert patient.process.returncode == 1
        assert "this replica stops: the monotonic clock" in c.log(1)


@case
def back():
    """a disk that works again is read anew, and the replica serves"""
    with not_started() as c:
        patient = Patient(c)
        patient.lose_disk()
        patient.control.sync_fails(0)
        cells.wait_for("a master again", lambda: patient.state() == "master", 60)


@case
def stopped_late():
    """who is told to stop when he is about to read his disk anew does not begin again"""
    with not_started() as c:
        patient = Patient(c)
        patient.lose_disk()
        patient.control.stop_late()
        patient.control.sync_fails(0)
        assert patient.ends() == 0


@case
def full():
    """a replica that finds no room for its start waits for it, and serves when there is some"""
    cases.needs_permission("unshare", "--mount")
    with not_started() as c:
        data = c.directory(1)
        c.start()
        for i in range(FILES):
            c.chubby("put", f"/ls/local/{i}", "-", stdin=str(i % 10) * FILE_BYTES)
        c.kill(1)  # which leaves write-ahead logs, to be copied by the next start
        size = sum(os.path.getsize(os.path.join(data, name)) for name in os.listdir(data))
        c.inside = lambda _: [
            "unshare", "--mount", "sh", "-ec",
            'mount -t tmpfs -o "size=$2" none /mnt && cp -a "$1/." /mnt && mount --move /mnt "$1" '
            '&& shift 2 && exec "$@"', "sh", data, str(size + ROOM_BYTES)]
        c.start(1)
        p = c.running[1]
        c.wait_logged(1, "the disk is full: this replica starts")
        assert p.poll() is None
        subprocess.run(["nsenter", "-t", str(p.pid), "--mount", "mount", "-o",
                        "remount,size=200M", data], check=True)
        c.wait_master()
        p.terminate()
        assert p.wait(ENDS_WITHIN_S) == 0
