"""Writers increment one number under a lock, while they are paused and the lock is revoked."""
import collections
import contextlib
import os
import random
import signal
import subprocess
import sys
import tempfile
import time

from lib import cases
from lib import cell as cells

HERE = os.path.dirname(os.path.abspath(__file__))
LOCK = "/ls/local/counter"
READER = """
import glob, os, sys, time
while True:
    try:
        with open(max(glob.glob(sys.argv[1]))):
            time.sleep(0.2)
    except (OSError, ValueError):
        time.sleep(0.02)
"""


def counters(tool=cells.CHUBBY, package=f"{cells.TOP}/libchubby/python"):
    """Returns the commands of counter.c and its relatives."""
    return {"c": [f"{cells.BUILD}/test/cell/fence_counter"],
            "python": ["env", f"PYTHONPATH={package}",
                       f"CHUBBY_LIBRARY={cells.BUILD}/libchubby/libchubby.so", sys.executable, "-B",
                       f"{HERE}/counter.py"],
            "tool": ["env", f"CHUBBY={tool}", "sh", f"{HERE}/counter.sh"]}


def send(process, number):
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, number)


def lines(output):
    return os.pread(output.fileno(), 1 << 24, 0).decode().splitlines()


def disturb(env, writers, chance):
    """Pauses some writers, and lets another take the lock meanwhile."""
    paused = chance.sample(writers, len(writers) // 2)
    for writer in paused:
        send(writer, signal.SIGSTOP)
    began = time.monotonic()
    subprocess.run([cells.CHUBBY, "revoke", "--yes", LOCK], env=env, capture_output=True,
                   check=False)
    command_s = time.monotonic() - began
    # A paused holder is rejected only if its successor reaches the file in this time.
    time.sleep(chance.uniform(0, max(0.2, 4 * command_s)))
    for writer in paused:
        send(writer, signal.SIGCONT)
    # A job of several commands must sometimes have the time to finish, also on a slow machine.
    time.sleep(chance.choice([0, 1, 2, 10]) * command_s)


def contend(env, commands, updates, readers=(), goes_on=lambda: False):
    """Runs the writers, each with a stop file as its last argument, until all have made progress
    and some were refused. Readers keep the last file open that matches their pattern. Checks that
    no update was lost, and returns the largest acknowledged value."""
    chance, deadline = random.Random(cases.seed()), time.monotonic() + 8 * cases.HANG_S
    with tempfile.TemporaryDirectory() as room, contextlib.ExitStack() as stack:
        outputs = {name: stack.enter_context(open(f"{room}/{i}", "a+b"))
                   for i, name in enumerate(commands)}
        writers = [subprocess.Popen([*commands[name], f"{room}/stop"], env=env, stdout=output,
                                    stderr=subprocess.DEVNULL, start_new_session=True)
                   for name, output in outputs.items()]
        for process in writers + [subprocess.Popen([sys.executable, "-c", READER, pattern],
                                                   start_new_session=True) for pattern in readers]:
            stack.callback(process.wait)
            stack.callback(send, process, signal.SIGKILL)

        def is_enough():
            said = [lines(output) for output in outputs.values()]
            counts = [sum(line.isdigit() for line in own) for own in said]
            return (sum(counts) >= updates and min(counts) >= 5 and
                    sum(own.count("stale") for own in said) >= 5)

        while (goes_on() or not is_enough()) and time.monotonic() < deadline:
            disturb(env, writers, chance)
        open(f"{room}/stop", "wb").close()
        assert [writer.wait(4 * cases.HANG_S) for writer in writers] == [0] * len(writers)
        said = {name: lines(output) for name, output in outputs.items()}
        values = collections.Counter(int(x) for own in said.values() for x in own if x.isdigit())
        others = collections.Counter(x for own in said.values() for x in own if not x.isdigit())
        print(f"{values.total()} updates, {values.total() - len(values)} lost;", dict(others),
              {name: sum(map(str.isdigit, own)) for name, own in said.items()}, flush=True)
        assert len(values) == values.total(), cases.violated("an update was lost")
        assert "missing" not in others, cases.violated("the file was missing")
        cases.assert_timely(is_enough(), "too few updates or rejections")
        return max(values)
