"""Drivers of all libraries contend for one lock, while they and the masters fail.

A thread for each driver does its work: it reads a counter in SQLite, asks the driver whether it
still holds the lock, and writes the next value whatever the answer is. Both steps go through the
fence. Most faults come between these steps.

  --clients A,B   rows of clients.py
  --seconds N     each kind of fault comes once, and then they come at random for so long
"""
import collections
import contextlib
import itertools
import queue
import random
import sqlite3
import threading
import time

from clients import CLIENTS
from lib import cases
from lib import cell as cells
from lib.cases import case, option
from scene import ANSWER_S, PATH, Scene, never

NAMES = option("clients", ",".join(n for n in CLIENTS if not n.endswith("-example"))).split(",")
SECONDS = option("seconds", 0.0, nightly=300.0)
LEASE_S = 12
TURN_S = 2 * LEASE_S + ANSWER_S  # Dead workers may be ahead in the queue.


class Counter:
    def __init__(self, path):
        self.db = sqlite3.connect(path, check_same_thread=False)
        self.db.executescript("PRAGMA synchronous = OFF; CREATE TABLE counter (value, token);"
                              "INSERT INTO counter VALUES (0, 0)")
        self.mutex = threading.Lock()

    def fenced(self, token, value=None):
        """Writes the value, if there is one. Returns the counter, or None for a stale token."""
        with self.mutex, self.db:
            rows = self.db.execute(
                "UPDATE counter SET token = ?1, value = coalesce(?2, value) WHERE token <= ?1 "
                "RETURNING value", (token, value)).fetchall()
        return rows[0][0] if rows else None


class Worker(threading.Thread):
    def __init__(self, storm, client):
        super().__init__(daemon=True)
        self.storm, self.client = storm, client
        self.driver = storm.s.start_driver(storm.commands[client])
        self.may_go_on = threading.Event()
        self.is_killed = self.was_stopped = False
        self.writes = self.refusals = 0
        self.start()

    def run(self):
        try:
            self.driver.expect("-", "ready")
            for number in itertools.takewhile(lambda _: not self.storm.is_over, itertools.count()):
                self.count(f"n{number}")
            self.driver.end()
            assert self.driver.process.wait(ANSWER_S) == 0, "the driver has failed"
        except Exception as trouble:  # The main thread raises it.
            if not self.is_killed:
                self.storm.troubles.append(trouble)

    def count(self, name):
        storm, d = self.storm, self.driver
        d.send("lock", name, PATH)
        token = int(d.expect(name, "granted", 3 * TURN_S))
        with storm.mutex:
            never(token in storm.tokens, f"two grants have the token {token}")
            storm.tokens.add(token)
            storm.newest = max(storm.newest, token)
            is_wanted = storm.wanted == self.client
            storm.wanted = None if is_wanted else storm.wanted
        value = storm.counter.fenced(token)
        if is_wanted:
            self.may_go_on.clear()
            storm.halted.put(self)
            self.may_go_on.wait()
        else:
            time.sleep(0.05)
        is_stale = storm.newest > token
        if d.holds(name):
            never(is_stale, f"{self.client} holds {token}, although a later token was granted")
        else:
            assert self.was_stopped, f"{self.client} has lost the lock, and was not stopped"
        self.was_stopped = False
        if value is not None and storm.counter.fenced(token, value + 1) is not None:
            self.writes += 1
        else:
            self.refusals += 1
        d.unlock(name)


class Storm:
    def __init__(self, s, commands):
        self.s, self.commands = s, commands
        self.random = random.Random(cases.seed())
        self.counter = Counter(s.cell.path("counter.db"))
        self.mutex, self.tokens, self.newest = threading.Lock(), set(), 0
        self.wanted, self.halted = None, queue.Queue()
        self.is_over, self.troubles = False, []
        self.workers = [Worker(self, client) for client in commands]

    def wait(self, what, condition):
        cells.wait_for(what, lambda: self.troubles or condition(), TURN_S)
        if self.troubles:
            raise self.troubles[0]

    def writes(self):
        return sum(w.writes for w in self.workers)

    def all_count(self):
        before = {w: w.writes for w in self.workers if not w.is_killed}
        self.wait("every worker to count", lambda: all(w.writes > n for w, n in before.items()))

    @contextlib.contextmanager
    def holder(self, client):
        """Gives the worker of this client, which stands between its read and its write."""
        self.wanted = client
        self.wait(f"{client} to hold the lock", self.halted.qsize)
        worker = self.halted.get()
        yield worker
        worker.may_go_on.set()

    def kill(self, worker):
        worker.is_killed = True
        worker.driver.process.kill()
        self.workers.append(Worker(self, worker.client))

    def outlast(self):
        """At night some holders keep the lock beyond the lease that they had before a fault."""
        time.sleep(self.random.choice([0, LEASE_S]) if SECONDS else 0)

    # -- faults ------------------------------------------------------------------------------

    def killed_master(self, client):
        with self.holder(client):
            master = self.s.cell.wait_whole()
            with self.s.without_master():
                self.s.cell.kill(master)
            self.s.cell.start(master)
            self.outlast()

    def stopped_master(self, client):
        with self.holder(client):
            master = self.s.cell.wait_whole()
            with self.s.without_master():
                self.s.cell.pause(master)
            self.outlast()
        self.all_count()
        self.s.cell.resume(master)

    def stopped_holder(self, client):
        with self.holder(client) as worker:
            worker.was_stopped, refusals, writes = True, worker.refusals, self.writes()
            worker.driver.pause()
            self.wait("another worker to count", lambda: self.writes() > writes)
        worker.driver.resume()
        self.wait("the fence to refuse the late write", lambda: worker.refusals > refusals)

    def killed_holder(self, client):
        with self.holder(client) as worker:
            self.kill(worker)

    def failover_at_work(self, _):
        master = self.s.cell.wait_whole()
        with self.s.without_master():
            self.s.cell.kill(master)
        self.s.cell.start(master)

    # -- the course --------------------------------------------------------------------------

    def run(self):
        faults = [self.killed_master, self.stopped_master, self.stopped_holder, self.killed_holder,
                  self.failover_at_work]
        clients, done = itertools.cycle(self.commands), collections.Counter()
        self.all_count()
        end = time.monotonic() + SECONDS
        while (n := sum(done.values())) < len(faults) or time.monotonic() < end:
            fault = faults[n] if n < len(faults) else self.random.choice(faults)
            fault(next(clients))
            done[fault.__name__] += 1
            self.all_count()
        self.is_over = True
        self.wait("the workers to end", lambda: not any(w.is_alive() for w in self.workers))
        never(self.counter.fenced(self.newest) != self.writes(), "an update was lost")
        print(dict(done), *(f"{w.client}: {w.writes}," for w in self.workers),
              sum(w.refusals for w in self.workers), "writes were refused")


@case
def fenced_counter():
    """no update is lost, and only a holder that was stopped itself loses the lock"""
    commands = {name: CLIENTS[name].command(cells.TOP) for name in NAMES}
    with Scene(3, False, LEASE_S).playing() as s:
        Storm(s, commands).run()
