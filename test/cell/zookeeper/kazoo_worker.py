"""A worker of faults_test.py on kazoo. faults_judge.py explains the record.

usage: kazoo_worker.py NAME RECORD SERVERS TIMEOUT_MS KEPT_LOCK LOCK...

It keeps the first lock until its connection is suspended, and holds the others for a moment, again
and again. Beside that it sends pipelined writes, and it watches, reads and writes the node /flag.
"""
import contextlib
import itertools
import os
import random
import sys
import threading
import time
import traceback

from kazoo.client import KazooClient, KazooState
from kazoo.exceptions import ConnectionLoss, NodeExistsError, SessionExpiredError
from kazoo.handlers.threading import AsyncResult, SequentialThreadingHandler

NAME, RECORD, SERVERS, TIMEOUT_MS, KEPT_LOCK, *LOCKS = sys.argv[1:]
PIPELINED = 8
STALL_NS = 400_000_000
FOREVER = {"max_tries": -1, "delay": 0.1, "max_delay": 0.3}
INTERRUPTIONS = ConnectionLoss, SessionExpiredError


def note(*words, at_ns=None):
    line = " ".join(map(str, (at_ns or time.monotonic_ns(), NAME, *words)))
    os.write(record, f"{line}\n".encode())


class Answer(AsyncResult):
    def set(self, value=None):
        self.came_ns, self.session = time.monotonic_ns(), session
        super().set(value)


class Handler(SequentialThreadingHandler):
    """kazoo hands answers and events to different threads. Their order shows only here."""

    def async_result(self):
        return Answer(self)

    def dispatch_callback(self, callback):
        if callback.func is on_flag:
            on_flag()
        else:
            super().dispatch_callback(callback)


def on_flag():
    """kazoo also calls it when it drops the watch with the connection."""
    note("event", session)


def on_state(state):
    global connection, session
    with beliefs:
        connection = object() if state == KazooState.CONNECTED else None
        session = client.client_id[0] if connection else session
        note("connected" if connection else "suspended")


def notice_stalls():
    global tick
    time.sleep(0.05)
    before, tick = tick, time.monotonic_ns()
    if tick - before > STALL_NS:
        note("stalled", before)


def write():
    # kazoo begins a session only when the last one has ended, so all its writes have one order.
    answers = [client.create_async(f"/log/{NAME}/0_{next(numbers)}_", sequence=True)
               for _ in range(PIPELINED)]
    for answer in answers:
        with contextlib.suppress(*INTERRUPTIONS):
            note("wrote", os.path.basename(answer.get()))


def watch():
    global announced
    if announced != (current := session):
        with contextlib.suppress(NodeExistsError):
            client.create(f"/alive/{NAME}_{current}", ephemeral=True)
        announced = current
    sent = time.monotonic_ns()
    first = client.get_async("/flag", on_flag)
    second = client.exists_async("/flag") if random.randrange(9) else client.set_async("/flag", b"")
    for kind, answer in ("watched", first), ("saw", second):
        stat = answer.get()[1] if answer is first else answer.get()
        note(kind, answer.session, stat.version, sent, at_ns=answer.came_ns)


def hold(name, keeps):
    lock = client.Lock(f"/locks/{name}", NAME, extra_lock_patterns=["-lock-"])
    if not lock.acquire():
        return
    try:
        began = connection
        stat = client.exists(f"{lock.path}/{lock.node}")
        with beliefs:
            if stat is None or began is None or began is not connection:
                return
            note("acquired", name, stat.czxid)
        while True:
            time.sleep(0.2)
            note("used", name, stat.czxid)
            if not keeps or began is not connection:
                break
        note("released", name)
    finally:
        lock.release()


def repeat(most_pause_s, step, *arguments):
    def loop():
        try:
            while True:
                time.sleep(random.uniform(0, most_pause_s))
                with contextlib.suppress(*INTERRUPTIONS):
                    step(*arguments)
        except BaseException:
            traceback.print_exc()
            os._exit(1)
    threading.Thread(target=loop).start()


record = os.open(RECORD, os.O_WRONLY | os.O_APPEND)
beliefs = threading.Lock()  # So a belief never begins after its end.
connection = session = announced = None
numbers = itertools.count()
tick = time.monotonic_ns()
client = KazooClient(SERVERS, timeout=int(TIMEOUT_MS) / 1000, handler=Handler(),
                     connection_retry=FOREVER, command_retry=FOREVER)
client.add_listener(on_state)
repeat(0, notice_stalls)
client.start_async().wait()
repeat(0.1, watch)
repeat(0.4, write)
repeat(0.1, hold, KEPT_LOCK, True)
for other in LOCKS:
    repeat(0.1, hold, other, False)
threading.Event().wait()
