"""Runs the phases of a rehearsal, and collects the results of its checks."""
from __future__ import annotations

import collections
import os
import time
from typing import Any, Callable

from lib import cache_storm, cases, storm
from lib import cell as cells
from lib.bystander import Bystander

from crowd import Crowd
from deployment import MACHINES, Deployment
from disruptions import Faults, Neighbour
from gauges import Gauges, Series
from issuer import Issuer
import neighbour
from operations import Operations
from script import KINDS, SPARED_MACHINES, Script
from tenants import Tenants
from timeline import Timeline
import verdict

STORM_CLIENTS, CACHE_CLIENTS = 3, 2
COMPLETE_FROM_S = 20 * 60  # A shorter run may not reach every kind of event.
LEVEL_FROM_S = 30 * 60  # In a shorter run, the logs and histories are still filling up.


class Rehearsal:
    def __init__(self, c: Deployment, seconds: float, seed: int, is_harsh: bool,
                 commands: dict[str, list[str]]) -> None:
        self.c, self.timeline = c, Timeline(seconds)
        self.results: dict[str, str] = {}
        self.spared_logs: dict[int, int] = {}  # their lengths when the measurement of growth began
        self.script = Script(c, self.timeline, seed, is_harsh)
        self.gauges = Gauges(c, self.timeline)
        # The bystander and the storm inherit the environment.
        os.environ.update(c.client_env("bystander"))
        self.bystander = Bystander(c, every_ms=round(verdict.BYSTANDER_EVERY_S * 1000))
        self.storm = storm.start_clients(c, STORM_CLIENTS, c.path("storm"), seed, "--rest", "300")
        self.caches = cache_storm.CacheStorm(c, CACHE_CLIENTS, seed)
        self.tenants = Tenants(c, self.timeline, seed, commands)
        self.crowd = Crowd(c, self.timeline)

    def play(self) -> None:
        timeline = self.timeline
        self.crowd.start()
        self.tenants.start()
        self.caches.begin_pauses()
        timeline.began = time.monotonic()
        self.script.start(Faults, Operations, Neighbour, Issuer)
        while timeline.progress() < 1 and not timeline.over.wait(0.5):
            if not self.spared_logs and timeline.progress() > verdict.WINDOWS[0][0]:
                self.spared_logs = {i: len(self.c.log(i)) for i in SPARED_MACHINES}
            self.tenants.check_moving()
            self.crowd.check_running()
            for client in self.bystander.process, *self.storm, *self.caches.clients:
                assert client.poll() is None, f"{os.path.basename(client.args[0])} has exited"

    def check(self, name: str, function: Callable[..., str], *arguments: Any,
              skipped: str = "") -> None:
        self.results[name] = f"not checked, because {skipped}" if skipped else "FAILED"
        if not skipped:
            with self.timeline.guard(name):
                self.results[name] = function(*arguments)

    def judge(self) -> None:
        timeline, tenants = self.timeline, self.tenants
        timeline.over.set()
        timeline.say("stopping the faults and the tenants")
        timeline.join(self.script.threads)
        tenants.stop()
        self.gauges.stop()
        failed = "the run has failed" if timeline.failures else ""
        short = failed or ("the run is too short" if timeline.seconds < LEVEL_FROM_S else "")
        self.check("Bystander's lock", self.check_bystander)
        self.check("Bystander's latency", verdict.check_latency, timeline, self.latency())
        self.check("Fleet", self.crowd.check_holders)
        self.check("Registered services", self.crowd.check_services)
        self.check("Linearizability", tenants.ledger.check_history)
        self.check("Fenced counters", tenants.ledger.check_counters)
        self.check("Lock features", self.check_storm)
        self.check("Cached reads", self.check_caches)
        self.check("Queue", tenants.check_queue, skipped=failed)
        self.check("Tenants' progress", tenants.check_progress, skipped=failed)
        self.check("Daemons", self.gauges.check_daemons)
        self.check("Replicas", self.check_replicas, skipped=failed)
        self.check("Long-lived replicas", self.check_spared, skipped=short)
        for gauge, daemons in self.gauges.series.items():
            self.check(gauge, verdict.check_level, timeline, gauge, daemons, skipped=short)
        self.check("Coverage", self.check_coverage,
                   not failed and timeline.seconds >= COMPLETE_FROM_S)

    def latency(self) -> Series:
        ends = [*self.bystander.times("freed", "error"), time.monotonic()]
        return [(began, ended - began) for began, ended in zip(self.bystander.times("ask"), ends)]

    def check_bystander(self) -> str:
        self.bystander.check()
        return "held throughout, and never in jeopardy"

    def check_storm(self) -> str:
        _, figures = storm.judge(self.c, STORM_CLIENTS, self.c.path("storm"), [], storm.LOCKS,
                                 storm.stop_clients(self.storm))
        assert not figures["jeopardies"], f"sessions were in jeopardy {figures['jeopardies']} times"
        return f"{figures['grants']:,} grants, {figures['increments']:,} increments"

    def check_caches(self) -> str:
        self.caches.stop()
        complaints = self.caches.judge()
        assert not complaints, "\n".join(complaints)
        return self.caches.tell().removeprefix("caches: ")

    def check_replicas(self) -> str:
        self.c.end_clients()
        self.c.settle()
        lines = [f"machine {i}: {line}" for i in MACHINES for line in self.c.log(i).splitlines()]
        lines += [f"{g.name}: {line}" for g in self.c.gateways for line in g.log().splitlines()]
        diverged = [line for line in lines if cells.DIVERGED in line]
        assert not diverged, cases.violated("\n".join(diverged[:10]))
        errors = [line for line in lines if " ERROR " in line or "the disk is full" in line]
        assert not errors, "\n".join(errors[:10])
        masters = sum("this replica is the master now" in line for line in lines)
        return f"identical states after {masters} elections, and no errors in the logs"

    def check_spared(self) -> str:
        """A replica that installs a snapshot restarts with the same process ID."""
        steady = [f"machine {i}" for i, length in self.spared_logs.items()
                  if "reading the disk again" not in self.c.log(i)[length:]]
        assert steady, "all spared replicas have restarted themselves, which would hide a leak"
        return f"{' and '.join(steady)} did not restart while growth was measured"

    def check_coverage(self, must_be_complete: bool) -> str:
        seen = collections.Counter(span.kind for span in self.timeline.spans)
        counts = {kind: seen[kind] for kinds in KINDS.values() for kind in kinds}
        counts |= {neighbour.BEHAVIOURS[kind][1]: n for kind, n in self.script.effects.items()}
        counts |= {f"packets dropped by {kind}": n for kind, n in self.script.dropped.items()}
        counts["refusals of a removed CA"] = self.script.refusals
        counts["failed DNS queries"] = self.script.failed_lookups
        counts["logged expiries of a connection's certificate"] = sum(
            self.c.log(i).count(" expired on ") for i in MACHINES)
        text = ", ".join(f"{kind} {count:,}" for kind, count in counts.items())
        assert self.script.upgraded.is_set() or self.timeline.failures, \
            "the run ended before the upgrade and the CA rotation were finished"
        assert not must_be_complete or all(counts.values()), f"something never happened: {text}"
        return text
