"""A replica whose disk failed, while it waits for the disk: it takes no part, but says so."""
import json
import os
import signal
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "cell"))

from lib import cell as cells  # noqa: E402
import replicas  # noqa: E402
from lib.room import Room, unhealthy  # noqa: E402

ALWAYS = 1 << 40
HANG_S = 60
WATCHED_S = 4           # a disk that failed is tried every second
ENDS_WITHIN_S = 15
FILES, FILE_BYTES = 12, 250000      # they fit into a write-ahead log that is not copied yet
ROOM_BYTES = 1 << 20


class Patient:
    """The only replica of a cell, on a disk and with clocks that can be spoilt."""

    def __init__(self, room):
        self.room = room
        self.control = replicas.Control(room.path("control"))
        self.env = dict(os.environ, CHUBBY_SERVERS=f"127.0.0.1:{room.base + 1}")
        data = room.init("a", 1)
        with open(room.path("said"), "w", encoding="utf-8") as said:
            self.process = subprocess.Popen(
                [cells.CHUBBYD, "run", "--data", data], stderr=said,
                env=dict(os.environ, LD_PRELOAD=replicas.SHIM, CHAOS_CONTROL=self.control.path))
        room.running.append(self.process)
        cells.wait_for("a master", lambda: self.state() == "master")

    def chubby(self, *arguments):
        return subprocess.run([cells.CHUBBY, *arguments, "--timeout", "1"], env=self.env,
                              capture_output=True, text=True, timeout=20)

    def state(self):
        try:
            return json.loads(self.chubby("status", "--json").stdout)["replicas"][0]["state"]
        except (ValueError, KeyError, IndexError):
            return None

    def lose_disk(self):
        self.control.sync_fails(ALWAYS)
        self.chubby("put", "/ls/local/file", "text")
        cells.wait_for("the failure to be noticed",
                       lambda: "storage" in unhealthy(self.room.base + 201))

    def processor_s(self):
        with open(f"/proc/{self.process.pid}/stat", encoding="utf-8") as f:
            fields = f.read().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def ends(self):
        try:
            return self.process.wait(ENDS_WITHIN_S)
        except subprocess.TimeoutExpired:
            return None


def failing():
    """while every write fails the replica answers, and takes no processor"""
    with Room() as room:
        patient = Patient(room)
        patient.lose_disk()
        before, end = patient.processor_s(), time.monotonic() + WATCHED_S
        while time.monotonic() < end:
            assert patient.state() == "failed"
        spent = patient.processor_s() - before
        assert spent < WATCHED_S / 4, f"{spent} s of processor in {WATCHED_S} s"


def hanging():
    """while the disk hangs the replica answers, and it ends when it is asked to"""
    with Room() as room:
        patient = Patient(room)
        patient.lose_disk()
        patient.control.sync_takes(HANG_S)
        end = time.monotonic() + WATCHED_S
        while time.monotonic() < end:
            assert patient.state() == "failed"
        patient.process.send_signal(signal.SIGTERM)
        assert patient.ends() == 0


def wrong_clock():
    """a clock that fails as well ends the replica at once"""
    with Room() as room:
        patient = Patient(room)
        patient.lose_disk()
        # The clock counts from the machine's start, and cannot go back further than that.
        patient.control.steady_back(min(600, time.monotonic() / 2))
        # Its own timers are far away now; whoever asks wakes it, and gets an answer or none.
        cells.wait_for("the replica to end", lambda: (patient.state(), patient.process.poll())[1]
                       is not None, ENDS_WITHIN_S)
        assert patient.process.returncode == 1
        with open(room.path("said"), encoding="utf-8") as said:
            assert "this replica stops: the monotonic clock" in said.read()


def back():
    """a disk that works again is read anew, and the replica serves"""
    with Room() as room:
        patient = Patient(room)
        patient.lose_disk()
        patient.control.sync_fails(0)
        cells.wait_for("a master again", lambda: patient.state() == "master", 60)


def stopped_late():
    """who is told to stop when he is about to read his disk anew does not begin again"""
    with Room() as room:
        patient = Patient(room)
        patient.lose_disk()
        patient.control.stop_late()
        patient.control.sync_fails(0)
        assert patient.ends() == 0


def full():
    """a replica that finds no room for its start waits for it, and serves when there is some"""
    if subprocess.run(["unshare", "--mount", "true"], check=False).returncode != 0:
        print("     not looked at: there are no namespaces")
        return
    with Room() as room:
        data = room.init("a", 1)
        env = dict(os.environ, CHUBBY_SERVERS=f"127.0.0.1:{room.base + 1}")
        first = room.start(data)
        for i in range(FILES):
            subprocess.run([cells.CHUBBY, "put", f"/ls/local/{i}", "-"], env=env, timeout=30,
                           input=str(i % 10) * FILE_BYTES, text=True, check=True)
        first.kill()  # which leaves write-ahead logs, to be copied by the next start
        first.wait()
        size = sum(os.path.getsize(os.path.join(data, name)) for name in os.listdir(data))
        with open(room.path("said"), "w", encoding="utf-8") as said:
            p = subprocess.Popen(
                ["unshare", "--mount", "sh", "-ec",
                 'mount -t tmpfs -o "size=$2" none /mnt && cp -a "$1/." /mnt && '
                 'mount --move /mnt "$1" && exec "$3" run --data "$1"', "sh", data,
                 str(size + ROOM_BYTES), os.path.abspath(cells.CHUBBYD)], stderr=said)
        room.running.append(p)

        def told(words):
            with open(room.path("said"), encoding="utf-8") as said:
                return words in said.read()
        cells.wait_for("it to say why", lambda: told("the disk is full: this replica starts"))
        assert p.poll() is None
        subprocess.run(["nsenter", "-t", str(p.pid), "--mount", "mount", "-o",
                        "remount,size=200M", data], check=True)
        cells.wait_for("a master", lambda: told("is the master now"))
        p.terminate()
        assert p.wait(ENDS_WITHIN_S) == 0


if __name__ == "__main__":
    cells.run(failing, hanging, wrong_clock, back, stopped_late, full)
