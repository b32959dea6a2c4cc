"""A worker of fence_storm_test.py.

usage: fence_worker.py STORAGE DIRECTORY CHUBBY fenced|plain
"""
import contextlib
import os
import signal
import subprocess
import sys
import time

sys.path.append(os.path.join(os.path.dirname(__file__), "..", "..", "..", "deploy", "fencing"))
import storages  # noqa: E402 (the path comes first)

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


if __name__ == "__main__":
    work(*sys.argv[1:4], sys.argv[4] == "fenced")
