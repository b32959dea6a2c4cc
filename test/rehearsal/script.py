"""Schedules the faults, the operations, the bad neighbour and the issuer, as concurrent tracks.

The faults and the operations each take at most one replica out of service, so a quorum always
remains, except in a short network outage. Each track draws its steps from a shuffled deck, so that
every kind occurs.
"""
from __future__ import annotations

import abc
import contextlib
import random
import signal
import subprocess
import sys
import threading
from typing import Callable, Iterator

from lib import cell as cells

from deployment import MACHINES, Deployment
import neighbour
from timeline import PATIENCE_S, Timeline

SLOW_QUORUM, STARVED = "slow disks at a quorum", "replicas starved of CPU"
PACKET_LOSS, NETWORK_OUTAGE, CA_ROTATION = "packet loss", "network outage", "CA rotation"
DNS_FAILURE, SHORT_LIVES = "DNS failure", "short-lived certificates"
GATEWAY_OUTAGES = "gateway crash", "gateway restart"
# A restart would hide a leak, and a replica that falls far behind restarts to install a snapshot.
# Two replicas and one gateway are therefore spared from restarts and individual faults after this
# fraction of the run.
SPARE_FROM = 0.25
SPARED_MACHINES = 1, 2
KINDS = {
    "fault": ("crash", "partition", "gateway crash", "slow disk", SLOW_QUORUM, "thin link",
              "thin links everywhere", STARVED, PACKET_LOSS, NETWORK_OUTAGE, DNS_FAILURE),
    "operation": ("upgrade", "rolling restart", "gateway restart", "replacement",
                  "certificate renewal", CA_ROTATION, "backup"),
    "neighbour": tuple(neighbour.BEHAVIOURS),
    "issuer": (SHORT_LIVES,),
}


class Track(abc.ABC):
    name = ""
    pauses_s = 3.0, 15.0

    def __init__(self, script: Script) -> None:
        self.script, self.c, self.timeline = script, script.c, script.timeline
        self.rng = random.Random(f"{script.seed}/{self.name}")

    @abc.abstractmethod
    def play(self) -> None:
        """Runs in a thread of its own until the rehearsal is over."""

    def span(self, kind: str, detail: str = "") -> contextlib.AbstractContextManager[None]:
        return self.timeline.span(self.name, kind, detail)

    def last(self, shortest_s: float, longest_s: float) -> None:
        self.timeline.over.wait(self.rng.uniform(shortest_s, longest_s))

    def deal(self, deck: list[Callable[[], None]], until: threading.Event | None = None) -> None:
        # The number of earlier steps depends on timing, and must not affect the order of these.
        self.rng.seed(f"{self.script.seed}/{self.name}/{len(deck)}")
        while True:
            for step in self.rng.sample(deck, len(deck)):
                self.last(*self.pauses_s)
                with self.script.busy[self.name]:
                    if self.timeline.over.is_set() or (until and until.is_set()):
                        return
                    step()

    def await_upgrade(self) -> None:
        while not self.script.upgraded.is_set() and not self.timeline.over.wait(0.5):
            pass

    def spares(self) -> bool:
        return self.timeline.progress() > SPARE_FROM

    @contextlib.contextmanager
    def victim(self, kind: str, spared: tuple[int, ...] = ()) -> Iterator[int]:
        """Reserves a machine, which is the master's about half of the time."""
        order, master = self.rng.sample(MACHINES, len(MACHINES)), self.c.master_machine()
        spared = SPARED_MACHINES if self.spares() else spared
        if wants_master := self.rng.random() < 0.5:
            order.sort(key=lambda i: i != master)
        i = cells.wait_for("an unreserved machine", lambda: next(
            (i for i in order if i in self.c.ids and i not in spared and
             self.script.reserved[i].acquire(blocking=False)), None), PATIENCE_S)
        try:
            if wants_master and master in spared:
                self.c.chubby("handover", "to", str(self.c.ids[i]), check=False)
                master = self.c.master_machine()
            with self.span(kind, f"(machine {i}{', the master' if i == master else ''})"):
                yield i
            if i in self.c.ids:
                self.c.wait_serving(i)
        finally:
            self.script.reserved[i].release()


class Script:
    """Holds the state that the tracks share."""

    def __init__(self, c: Deployment, timeline: Timeline, seed: int, is_harsh: bool) -> None:
        self.c, self.timeline, self.seed, self.is_harsh = c, timeline, seed, is_harsh
        self.reserved = {i: threading.Lock() for i in MACHINES}
        self.gateways = threading.Lock()  # One gateway always runs.
        self.busy = {track: threading.Lock() for track in KINDS}  # held during each step
        self.upgraded = threading.Event()  # The upgrade and the CA rotation are finished.
        self.threads: list[threading.Thread] = []
        self.effects = dict.fromkeys(neighbour.BEHAVIOURS, 0)
        self.dropped = {PACKET_LOSS: 0, NETWORK_OUTAGE: 0}  # in packets
        self.failed_lookups = 0
        self.refusals = 0  # of certificates from a removed CA
        self.neighbour_env = c.client_env("neighbour")
        for directory in neighbour.LIMITED, neighbour.UNLIMITED:
            c.chubby("mkdir", directory)

    def start(self, *tracks: type[Track]) -> None:
        self.threads += [self.timeline.thread(track.name, track(self).play) for track in tracks]

    @contextlib.contextmanager
    def all_reserved(self) -> Iterator[None]:
        with contextlib.ExitStack() as stack:
            for reservation in self.reserved.values():
                stack.enter_context(reservation)
            yield

    @contextlib.contextmanager
    def misbehaviour(self, kind: str) -> Iterator[None]:
        with self.timeline.span("neighbour", kind):
            # In production the neighbour has its own machine, so it yields the processors here.
            process = subprocess.Popen(
                ["nice", sys.executable, neighbour.__file__, kind, cells.CHUBBY,
                 self.c.gateways[0].zookeeper], env=self.neighbour_env, text=True,
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
            try:
                yield
                output, errors = process.communicate(timeout=PATIENCE_S)
            finally:
                process.send_signal(signal.SIGKILL)
            assert process.returncode == 0, f"{kind}: status {process.returncode}: {errors[-2000:]}"
            self.effects[kind] += int(output)
