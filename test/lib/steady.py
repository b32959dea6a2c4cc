"""Tells elections that a fault caused from those that a busy test machine caused.

With default settings, a machine that stalls can cost a master its lease. A case that needs the
master to stay is repeated after an election, but only if the test has itself seen a stall.
"""
import contextlib
import threading
import time

from lib import cases

# A master can lose the default lease if two threads in a row stall for this long.
STALL_S = 0.12
TICK_S = 0.02


@contextlib.contextmanager
def unless_stalled():
    """Yields a function that asserts what only an unplanned election can make false."""
    longest, done = 0.0, threading.Event()

    def watch():
        nonlocal longest
        before = time.monotonic()
        while not done.wait(TICK_S):
            now = time.monotonic()
            longest, before = max(longest, now - before - TICK_S), now
    threading.Thread(target=watch, daemon=True).start()
    try:
        yield lambda holds, message: cases.assert_if_in_time(holds, longest, STALL_S, message)
    finally:
        done.set()


@contextlib.contextmanager
def no_election(c):
    """Asserts that the master stays in office during the block."""
    with unless_stalled() as expect:
        epoch = c.epoch()
        yield
        expect(c.epoch() == epoch, "there was an election")
