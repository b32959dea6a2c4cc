"""A lock holder stays connected beside bulk writers, bulk readers and rolling restarts.

The nightly mode runs each case for ten minutes, with a session timeout of 4 s. Otherwise there is
one rolling restart, and the timeout is so long that a busy machine cannot exceed it.
"""
import contextlib
import json
import subprocess
import sys
import threading
import time

import bulk_clients
from lib import cases
from lib.cases import case, long_case
from lib.cell import DEFAULTS, Cell
from lib.gateway import Gateway
from lib.relay import Link, Relay

SECONDS = cases.option("seconds", 0, nightly=600)
TIMEOUT_S = cases.option("session-timeout", 4 if cases.TIMED else 40)


class Holder:
    """Holds a lock with kazoo. An idle holder only pings; another also writes and reads a node."""

    def __init__(self, gateway, name, is_idle):
        self.name, self.troubles, self.slowest_s = name, [], 0.0
        self.client = gateway.kazoo(timeout=TIMEOUT_S)
        self.lock = self.client.Lock(f"/{name}")
        assert self.lock.acquire(timeout=cases.HANG_S)
        self.client.add_listener(self.note)
        self.stops = threading.Event()
        self.thread = threading.Thread(target=self.stops.wait if is_idle else self.work,
                                       daemon=True)
        self.thread.start()

    def note(self, trouble):
        self.troubles.append(f"{self.name} at {time.strftime('%T')}: {trouble!r}")

    def work(self):
        try:
            while not self.stops.wait(0.2):
                began = time.monotonic()
                written = self.client.set(self.lock.path, b"alive")
                assert self.client.exists(self.lock.path).version == written.version, \
                    cases.violated("a stale read")
                self.slowest_s = max(self.slowest_s, time.monotonic() - began)
        except Exception as e:
            self.note(e)

    def finish(self):
        self.stops.set()
        self.thread.join(cases.HANG_S)
        assert not self.troubles and not self.thread.is_alive(), self.troubles
        assert self.client.get_children(self.lock.path) == [self.lock.node]


def load(gateway, *kinds):
    process = subprocess.Popen([sys.executable, bulk_clients.__file__, gateway.address, *kinds],
                               stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    assert process.stdout.readline() == "busy\n"
    return process


def restart_all(c, start):
    """Restarts each replica as soon as the previous one votes again, and the master last."""
    master = c.wait_whole()
    for i in sorted(c.first_machines(), key=lambda i: i == master):
        c.stop(i)
        start(i)
        c.wait_whole()


def holders_stay(c, start, servers):
    for i in c.first_machines():
        start(i)
    c.wait_whole()
    with Gateway(c, "--servers", servers) as shared, Gateway(c) as other:
        bulk_clients.prepare(other.address)
        holders = [Holder(shared, "idle", True), Holder(shared, "working", False)]
        loads = [load(shared, *bulk_clients.KINDS), load(other, "multis")]
        began, rounds = time.monotonic(), 0
        while rounds == 0 or time.monotonic() < began + SECONDS:
            restart_all(c, start)
            rounds += 1
            assert not any(h.troubles for h in holders), (rounds, [h.troubles for h in holders])
        counts = [json.loads(p.communicate("", cases.HANG_S)[0]) for p in loads]
        for holder in holders:
            holder.finish()
        print(f"{rounds} rolling restarts in {time.monotonic() - began:.0f} s; the slowest write "
              f"and read took {holders[1].slowest_s:.2f} s; bulk clients: {counts}")
        assert not any("error" in count for kinds in counts for count in kinds.values()), counts
        # A writer is disconnected if a restarted master does not know the outcome of its write.
        assert not any(count["disconnects"] for kind, count in counts[0].items()
                       if kind.endswith("reads")), counts


@case
def fast_link():
    """holders notice nothing when the gateway is next to the cell"""
    with Cell(3, by_hand=True, lease_ms=DEFAULTS, started=False) as c:
        holders_stay(c, c.start, c.servers)


@long_case
def slow_link():
    """holders notice nothing at 100 Mbit/s and a round trip of 30 ms between gateway and cell"""
    links = Link(0.015, 12.5e6), Link(0.015, 12.5e6)
    with Cell(3, by_hand=True, lease_ms=DEFAULTS, started=False) as c, \
            contextlib.ExitStack() as stack:
        relays = {i: stack.enter_context(Relay(c.base + i, links=lambda _: links))
                  for i in c.first_machines()}
        far = {i: f"127.0.0.1:{relay.port}" for i, relay in relays.items()}
        holders_stay(c, lambda i: c.start(i, options=("--advertise", far[i])),
                     ",".join(far.values()))
        print(f"MB to and from the cell: {[link.carried // 1000000 for link in links]}")
        assert all(link.carried > 1000000 for link in links), "the gateway has avoided the link"
