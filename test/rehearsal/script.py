"""Plays the faults, the operations and the bad neighbour, as three concurrent tracks.

The faults and the operations each take at most one replica out of service, so a quorum always
remains. Each track draws its steps from a shuffled deck, so that every kind occurs.
"""
from __future__ import annotations

import contextlib
import json
import os
import random
import shutil
import signal
import subprocess
import sys
import threading
from typing import Callable, Iterator

from lib import cell as cells
from lib import members
import faults

from deployment import HEALTHY_SYNC_S, MACHINES, Deployment, Gateway
import neighbour
from timeline import PATIENCE_S, Timeline

SLOW_SYNC_S, THIN_KBIT = 0.3, 100_000
SLOW_QUORUM = "slow disks at a quorum"
GATEWAY_OUTAGES = "gateway crash", "gateway restart"
# These are fractions of the run. A restart would hide a leak, and a replica that falls far behind
# restarts to install a snapshot. Two replicas and one gateway are therefore spared from restarts
# and individual faults after SPARE_FROM.
UPGRADE_AT, SPARE_FROM = 0.04, 0.35
SPARED_MACHINES = 1, 2
KINDS = {
    "fault": ("crash", "partition", "gateway crash", "slow disk", SLOW_QUORUM, "thin link",
              "thin links everywhere"),
    "operation": ("upgrade", "rolling restart", "gateway restart", "replacement",
                  "certificate renewal", "backup"),
    "neighbour": tuple(neighbour.BEHAVIOURS),
}


class Track:
    name = ""
    pauses_s = 3.0, 15.0

    def __init__(self, script: Script) -> None:
        self.script, self.c, self.timeline = script, script.c, script.timeline
        self.rng = random.Random(f"{script.seed}/{self.name}")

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
                if self.timeline.over.is_set() or (until and until.is_set()):
                    return
                step()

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


class Faults(Track):
    name = "fault"

    def play(self) -> None:
        self.deal([self.crash, self.partition], until=self.script.upgraded)
        self.deal([self.crash, self.partition, self.gateway_crash, self.slow_disk,
                   self.slow_quorum, self.thin_link, self.thin_links])

    def crash(self) -> None:
        with self.victim("crash") as i:
            self.c.kill(i)
            self.last(0.1, 20)
            self.c.start(i)

    def partition(self) -> None:
        fault = self.rng.choice([faults.Cut, faults.OneWay])(self.rng)
        with self.victim("partition") as i:
            while fault.off and fault.peer_of(i) not in self.c.ids:
                fault.draw(random.Random())
            self.timeline.say(f"       packets are dropped: {fault.words}")
            fault.begin(self.c, i)
            self.last(2, 30)
            fault.end(self.c, i)

    def gateway_crash(self) -> None:
        gateway = self.c.gateways[self.rng.random() < 0.5 or self.spares()]
        with self.script.gateways, self.span("gateway crash", f"({gateway.name})"):
            self.c.expect_exit(gateway.process)
            gateway.kill()
            self.last(0.1, 10)
            gateway.start()

    def slow_down(self, *machines: int) -> None:
        for i in machines:
            self.c.disks[i].sync_takes(SLOW_SYNC_S)
        self.last(10, 30)
        for i in machines:
            self.c.disks[i].sync_takes(HEALTHY_SYNC_S)

    def slow_disk(self) -> None:
        with self.victim("slow disk") as i:
            self.slow_down(i)

    def slow_quorum(self) -> None:
        with self.span(SLOW_QUORUM):
            self.slow_down(*MACHINES)

    def throttle(self, *machines: int) -> None:
        """Only bulk traffic saturates such a link, so the neighbour floods the cell meanwhile."""
        for i in machines:
            self.c.set_link(i, THIN_KBIT)
        with self.script.misbehaviour("write flood"):
            self.last(15, 30)
        for i in machines:
            self.c.set_link(i, None)

    def thin_link(self) -> None:
        with self.victim("thin link") as i:
            self.throttle(i)

    def thin_links(self) -> None:
        with self.span("thin links everywhere"):
            self.throttle(*MACHINES)


class Operations(Track):
    """Follows the procedures of the manual."""

    name = "operation"
    pauses_s = 10.0, 50.0
    certificate_days = 90

    def play(self) -> None:
        if not self.timeline.over.wait(UPGRADE_AT * self.timeline.seconds):
            self.upgrade()
            self.deal([self.rolling_restart, self.replacement, self.renewal, self.backup])

    def restart(self, i: int) -> None:
        with self.script.reserved[i]:
            self.c.chubby("member", "can-stop", str(self.c.ids[i]), "--wait", "--timeout",
                          f"{PATIENCE_S:g}", timeout=2 * PATIENCE_S)
            process = self.c.running[i]
            self.c.stop(i)
            assert process.returncode == 0, f"machine {i} stopped with {process.returncode}"
            self.c.programs.pop(i, None)
            self.c.start(i)
            self.c.wait_serving(i)

    def restart_gateway(self, gateway: Gateway) -> None:
        with self.script.gateways, self.span("gateway restart", f"({gateway.name})"):
            self.c.expect_exit(gateway.process)
            gateway.stop()
            gateway.program = cells.CHUBBYD
            gateway.start()

    def restart_all(self, spares: bool) -> None:
        master = self.c.master_machine()
        for i in sorted(self.c.ids, key=lambda i: i == master):
            if not (spares and i in SPARED_MACHINES):
                self.restart(i)
        for gateway in self.c.gateways[1:] if spares else self.c.gateways:
            self.restart_gateway(gateway)

    def upgrade(self) -> None:
        self.backup()
        with self.span("upgrade"):
            self.restart_all(spares=False)
            # The command needs all replicas.
            with contextlib.ExitStack() as stack:
                for reservation in self.script.reserved.values():
                    stack.enter_context(reservation)
                self.c.insist("upgrade", "finish")
        self.c.insist("quota", neighbour.LIMITED, "--size", str(neighbour.QUOTA_BYTES))
        self.script.upgraded.set()

    def rolling_restart(self) -> None:
        with self.span("rolling restart"):
            self.restart_all(self.spares())

    def replacement(self) -> None:
        c = self.c
        new, = set(MACHINES) - set(c.ids)
        with self.victim("replacement", SPARED_MACHINES) as old:
            c.lose_disk(old)
            r = json.loads(c.insist("member", "replace", str(c.ids.pop(old)), c.clients_at(new),
                                    c.peers_at(new), "--json"))
            shutil.rmtree(c.tls_of(old))
            c.certificate(new, "replica", str(r["replica"]), c.clients_at(new).partition(":")[0])
            run_chubbyd(c.inside(new), "join", "--data", c.directory(new), "--from", r["from"],
                        "--token", r["token"], "--tls", f"{c.tls_of(new)}/client-port")
            c.start(new)
            voters = dict.fromkeys([*c.ids.values(), r["replica"]], True)
            cells.wait_for(f"machine {new} to become a voter", lambda: voters == {
                n: m["voting"] for n, m in members.members(c).items()}, PATIENCE_S, 0.5)
            c.ids[new] = r["replica"]

    def renewal(self) -> None:
        c = self.c
        self.certificate_days = days = 150 - self.certificate_days
        with self.span("certificate renewal"):
            for name in set(os.listdir(c.tls_of(""))) - {"authority"}:
                c.pki("renew", c.tls_of(name), "--pki", c.tls_of("authority"), "--days", str(days))
            for i in c.ids:
                cells.wait_for(f"machine {i} to load its new certificates",
                               lambda: c.certificate_days(i) == [days, days], PATIENCE_S, 0.5)

    def backup(self) -> None:
        file, out = self.c.path("backup"), self.c.path("restored")
        with self.span("backup"):
            self.c.insist("backup", file)
            run_chubbyd([], "restore", file, *self.c.replica_options(1), "--out", out)
            shutil.rmtree(out)
            os.remove(file)


class Neighbour(Track):
    name = "neighbour"

    def play(self) -> None:
        self.deal([lambda kind=kind: self.misbehave(kind) for kind in neighbour.BEHAVIOURS])

    def misbehave(self, kind: str) -> None:
        with self.script.misbehaviour(kind):
            self.last(10, 30)


def run_chubbyd(prefix: list[str], *words: str) -> None:
    r = subprocess.run([*prefix, cells.CHUBBYD, *words], capture_output=True, text=True,
                       timeout=PATIENCE_S, check=False)
    assert r.returncode == 0, f"chubbyd {words[0]}: {r.stderr}"


class Script:
    """Holds the state that the tracks share."""

    def __init__(self, c: Deployment, timeline: Timeline, seed: int) -> None:
        self.c, self.timeline, self.seed = c, timeline, seed
        self.reserved = {i: threading.Lock() for i in MACHINES}
        self.gateways = threading.Lock()  # One gateway always runs.
        self.upgraded = threading.Event()
        self.threads: list[threading.Thread] = []
        self.effects = dict.fromkeys(neighbour.BEHAVIOURS, 0)
        self.neighbour_env = c.client_env("neighbour")
        for directory in neighbour.LIMITED, neighbour.UNLIMITED:
            c.chubby("mkdir", directory)

    def start(self, *tracks: type[Faults | Operations | Neighbour]) -> None:
        self.threads += [self.timeline.thread(track.name, track(self).play) for track in tracks]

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
