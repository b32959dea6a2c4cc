"""The tool, curl and the libraries claim one lock, and contend with session holders, while masters
and gateways are killed.

A thread for each client reads a counter, extends its claim, and writes the next value even if the
claim is lost. Both accesses go through `chubby fence`. The fence alone would protect the counter,
so the test also checks that no lock was granted while an earlier holder was entitled to it.

  --libraries A,B   nightly, all four
  --seconds N       each kind of fault occurs once, and then they occur at random for this long
"""
import collections
import contextlib
import itertools
import math
import pathlib
import queue
import random
import threading
import time

from claimants import PATH, WAIT_S, Curl, Library, SessionLock, Tool, build_drivers
from lib import cases
from lib import cell as cells
from lib.cases import case
from lib.http_gateway import HttpGateway

SECONDS = cases.option("seconds", 0.0, nightly=300.0)
LIFE_S = 2
STALE = 3  # the exit status of `chubby fence`

Hold = collections.namedtuple("Hold", "token name granted_at entitled_until has_written")


class Worker(threading.Thread):
    def __init__(self, storm, name, client):
        super().__init__(name=name, daemon=True)
        self.storm, self.client = storm, client
        self.life_s = math.inf if isinstance(client, SessionLock) else LIFE_S
        self.pauses = queue.Queue()
        self.writes = self.refusals = 0

    def run(self):
        try:
            for number in itertools.takewhile(lambda _: not self.storm.is_over, itertools.count()):
                self.increment(f"{self.name}-{number}")
        except Exception as failure:  # The main thread raises it.
            self.storm.failures.append((self.name, failure))

    def extend(self, name, token, deadline):
        """Returns the time until which the claim is guaranteed."""
        sent = time.monotonic()
        if self.client.extend(name, LIFE_S, token):
            return sent + self.life_s
        assert time.monotonic() >= deadline, cases.violated(f"{name} was lost early")
        return deadline

    def increment(self, name):
        deadline = time.monotonic() + self.life_s
        token = self.client.claim(name, LIFE_S)
        granted_at = time.monotonic()
        value = self.storm.fenced("read", token)
        deadline = self.extend(name, token, deadline)
        if not self.pauses.empty():
            paused, resumed = self.pauses.get()
            paused.set()
            resumed.wait()
            deadline = self.extend(name, token, deadline)
        has_written = value is not None and \
            self.storm.fenced("write", token, str(int(value) + 1)) is not None
        self.storm.holds.append(
            Hold(token, name, granted_at, min(deadline, time.monotonic()), has_written))
        self.writes += has_written
        self.refusals += not has_written
        self.client.release(name)


class Storm:
    def __init__(self, c, clients):
        self.c, self.random = c, random.Random(cases.seed())
        self.counter = pathlib.Path(c.path("counter"))
        self.counter.write_text("0", encoding="ascii")
        self.holds, self.failures, self.is_over = [], [], False
        self.workers = [Worker(self, name, client) for name, client in clients.items()]
        self.claimants = itertools.cycle(w for w in self.workers if w.life_s == LIFE_S)

    def fenced(self, access, token, text=""):
        """Returns the output, or None if the token is stale."""
        r = self.c.chubby("fence", access, str(self.counter), "--token", str(token), "--lock", PATH,
                          stdin=text, check=False, servers=self.c.servers)
        assert r.returncode in (0, STALE), r
        return None if r.returncode else r.stdout

    def wait(self, what, condition):
        cells.wait_for(what, lambda: self.failures or condition(), WAIT_S)
        if self.failures:
            name, failure = self.failures[0]
            raise AssertionError(f"{name} has failed") from failure

    def wait_writes(self, workers):
        before = {w: w.writes for w in workers}
        self.wait("every worker to write", lambda: all(w.writes > n for w, n in before.items()))

    @contextlib.contextmanager
    def paused_holder(self):
        """Stops the next claimant between its read and its write."""
        worker, paused, resumed = next(self.claimants), threading.Event(), threading.Event()
        worker.pauses.put((paused, resumed))
        self.wait(f"{worker.name} to hold the lock", paused.is_set)
        yield worker
        resumed.set()

    def killed_master(self):
        self.c.fail_over()

    def killed_gateway(self, meanwhile=lambda: None):
        curl = self.random.choice([w.client for w in self.workers if isinstance(w.client, Curl)])
        gateway = curl.gateway()
        gateway.kill()
        meanwhile()
        gateway.start()

    def killed_both(self):
        with self.paused_holder():
            self.killed_gateway(self.killed_master)

    def overdue_holder(self):
        with self.paused_holder() as worker:
            refusals = worker.refusals
            for _ in range(2):  # The first write may be an earlier one that was counted late.
                self.wait_writes(w for w in self.workers if w is not worker)
        self.wait("the fence to refuse the late write", lambda: worker.refusals > refusals)

    def run(self):
        for worker in self.workers:
            worker.start()
        self.wait_writes(self.workers)
        faults = [self.killed_master, self.killed_gateway, self.killed_both, self.overdue_holder]
        done, end = collections.Counter(), time.monotonic() + SECONDS
        while (n := sum(done.values())) < len(faults) or time.monotonic() < end:
            fault = faults[n] if n < len(faults) else self.random.choice(faults)
            fault()
            done[fault.__name__] += 1
            self.wait_writes(self.workers)
            time.sleep(self.random.random() if SECONDS else 0)  # Vary the moment of the next fault.
        self.is_over = True
        self.wait("the workers to end", lambda: not any(w.is_alive() for w in self.workers))
        print("faults:", dict(done))

    def check(self):
        holds = sorted(self.holds)
        for earlier, later in zip(holds, holds[1:]):
            assert earlier.token < later.token and earlier.entitled_until <= later.granted_at, \
                cases.violated(f"two holders at once: {earlier}, {later}")
        value, writes = int(self.counter.read_text("ascii")), sum(h.has_written for h in holds)
        print("writes:", {w.name: w.writes for w in self.workers})
        print(f"the counter is {value}; the fence refused {len(holds) - writes} overdue holders")
        assert value == writes, cases.violated(f"{writes} updates were acknowledged")


@case
def fenced_counter():
    """no update is lost, no claim ends early, and no call fails"""
    drivers = build_drivers()
    with cells.Cell(3, lease_ms=cells.DEFAULTS, by_hand=True) as c, \
            HttpGateway(c) as first, HttpGateway(c) as second:
        storm = Storm(c, {"shell": Tool(c), "curl1": Curl(first, second),
                          "curl2": Curl(second, first),
                          **{name: Library(c, command) for name, command in drivers.items()},
                          "session1": SessionLock(c), "session2": SessionLock(c)})
        storm.run()
        storm.check()
        cells.wait_for("the lock to be free", lambda: not c.locks(PATH))
        c.settle()
