"""The two tracks that nobody plans: faults of machines and networks, and the bad neighbour."""
from __future__ import annotations

import itertools
import random
import signal
import time

import faults
from lib import cell as cells
from lib import names_world

from deployment import HEALTHY_SYNC_S, MACHINES, SESSION_LEASE_S
import neighbour
from script import (DNS_FAILURE, NETWORK_OUTAGE, PACKET_LOSS, SLOW_QUORUM, SPARED_MACHINES, STARVED,
                    Track)
from timeline import PATIENCE_S

SLOW_SYNC_S, THIN_KBIT = 0.3, 100_000
LOSS_SHARE = 0.05
# Holders survive 9 s without a master. That includes the time in which the replicas reconnect and
# elect one, and the fleet returns to it. See "Network outages" in docs/large-fleets.md.
OUTAGE_S, HARSH_OUTAGE_S, ELECTION_S = 5, 6, 2
DNS_ERRORS = {"no answers": 0, "NXDOMAIN": names_world.NXDOMAIN, "SERVFAIL": names_world.SERVFAIL}
# A new client must connect, and resolves the other replicas a second later. Until then it is not
# promised to survive without DNS. See "Host names" in docs/design.md.
FIRST_LOOKUPS_S = 4
TIME_SLICE_S = 0.1  # This is the default period of the kernel's CPU quotas.


class Faults(Track):
    name = "fault"
    pauses_s = 3.0, 7.0

    def play(self) -> None:
        self.dns_errors = itertools.cycle(DNS_ERRORS.items())
        self.deal([self.crash, self.partition], until=self.script.upgraded)
        self.deal([self.crash, self.partition, self.gateway_crash, self.slow_disk,
                   self.slow_quorum, self.thin_link, self.thin_links, self.starvation,
                   self.packet_loss, self.network_outage, self.dns_failure])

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

    def packet_loss(self) -> None:
        with self.span(PACKET_LOSS, f"({LOSS_SHARE:.0%})"):
            seconds = self.rng.uniform(SESSION_LEASE_S, 2 * SESSION_LEASE_S)
            self.script.dropped[PACKET_LOSS] += self.c.drop_packets(LOSS_SHARE, seconds)

    def network_outage(self) -> None:
        """No replica is stopped until every lease has been renewed or has run out, because another
        failover would extend the outage beyond what holders are promised to survive."""
        seconds = HARSH_OUTAGE_S if self.script.is_harsh else OUTAGE_S
        with self.script.all_reserved():
            with self.span(NETWORK_OUTAGE, f"({seconds} s)"):
                self.script.dropped[NETWORK_OUTAGE] += self.c.drop_packets(1, seconds)
                time.sleep(ELECTION_S)
            time.sleep(SESSION_LEASE_S - seconds - ELECTION_S)

    def unspared_master(self) -> int | None:
        master = self.c.master_machine()
        if self.spares() and master in SPARED_MACHINES:
            self.c.chubby("handover", "to", str(self.c.ids[max(self.c.ids)]), check=False)
            return None
        return master

    def dns_failure(self) -> None:
        """The master crashes while DNS is down, and both stay down for longer than a lease. A
        process needs DNS to start, so no daemon or leader starts meanwhile."""
        c, names, (words, error) = self.c, self.c.names, next(self.dns_errors)
        with self.script.all_reserved(), self.script.gateways:
            with c.dns_needed:
                time.sleep(FIRST_LOOKUPS_S)
                i = cells.wait_for("a master that may crash", self.unspared_master, PATIENCE_S)
                with self.span(DNS_FAILURE, f"({words}; machine {i}, the master, crashes)"):
                    names.silent, names.error, asked = not error, error, names.asked
                    self.last(0, 20)
                    c.kill(i)
                    time.sleep(SESSION_LEASE_S + 1)
                    self.script.failed_lookups += names.asked - asked
                    names.silent, names.error = False, 0
            c.start(i)
            c.wait_serving(i)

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

    def starvation(self) -> None:
        """Only one replica runs at a time, so each is stopped for four fifths of the period."""
        until = time.monotonic() + self.rng.uniform(20, 40)
        with self.span(STARVED):
            while time.monotonic() < until and not self.timeline.over.is_set():
                for turn in list(self.c.ids):
                    others = [p for i, p in self.c.running.copy().items() if i != turn]
                    for process in others:
                        process.send_signal(signal.SIGSTOP)
                    time.sleep(TIME_SLICE_S)
                    for process in others:
                        process.send_signal(signal.SIGCONT)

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


class Neighbour(Track):
    name = "neighbour"

    def play(self) -> None:
        self.await_upgrade()
        self.deal([lambda kind=kind: self.misbehave(kind) for kind in neighbour.BEHAVIOURS])

    def misbehave(self, kind: str) -> None:
        with self.script.misbehaviour(kind):
            self.last(10, 30)
