"""The driver of the Python package: see ../driver.md."""
import contextlib
import os
import sys
import threading

import chubby

locks, holds = {}, {}


def say(*words):
    os.write(1, (" ".join(" ".join(map(str, words)).split()) + "\n").encode())


def take(name):
    while True:
        try:
            locks[name].acquire()
            break
        except chubby.SessionExpired:
            continue
        except chubby.ChubbyError as error:
            say(name, "failed", error)
            return
    holds[name] = locks[name].hold
    say(name, "granted", holds[name].token)


def unlock(name):
    with contextlib.suppress(chubby.ChubbyError):
        holds.pop(name).release()
    say(name, "released")


with chubby.Client(lease=int(os.environ["LEASE_MS"]) / 1000, connect_timeout=45) as client:
    say("- ready")
    for line in sys.stdin:
        command, name, *rest = line.split()
        if command == "lock":
            locks[name] = client.lock(rest[0], lock_delay=0, ephemeral="ephemeral" in rest[1:],
                                      on_lost=lambda _, name=name: say(name, "lost"))
            threading.Thread(target=take, args=[name], daemon=True).start()
        elif command == "cancel":
            locks[name].cancel()
        elif command == "held":
            say(name, "held", str(holds[name].is_held).lower())
        elif command == "unlock":
            threading.Thread(target=unlock, args=[name], daemon=True).start()
