"""The lock holder in Python. test/lib/holders.py describes its commands."""
import gc
import os
import subprocess
import sys

import chubby

LEASE_S, LOCK_DELAY_S = map(int, sys.argv[1:])
held = []


def lock(path):
    client = chubby.Client(lease=LEASE_S, connect_timeout=60)
    held.append((client, client.lock(path, lock_delay=LOCK_DELAY_S)))
    held[-1][1].acquire()


def collect():
    held.clear()
    gc.collect()


def fork_briefly():
    if (child := os.fork()) == 0:
        for client, _ in held:
            client.close()
        sys.exit(0)
    assert os.waitpid(child, 0)[1] == 0


def continue_in_fork():
    if child := os.fork():
        os.waitpid(child, 0)
        os._exit(0)


def daemonize():
    if os.fork():
        os._exit(0)
    os.setsid()
    os.chdir("/")
    if os.fork():
        os._exit(0)


COMMANDS = {
    "lock": lock,
    "close": lambda: held.pop()[0].close(),
    "reopen": lambda path: open(path, "rb").close(),
    "spawn": lambda: subprocess.run(["true"], check=True),
    "collect": collect,
    "fork": fork_briefly,
    "continue-in-fork": continue_in_fork,
    "daemonize": daemonize,
    "ping": lambda: None,
}

for line in sys.stdin:
    command, *arguments = line.strip().split(" ", 1)
    COMMANDS[command](*arguments)
    os.write(1, b"ok\n")
