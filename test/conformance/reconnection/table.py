"""What a holder survives: the faults that reconnection_test.py plays, and their limits.

A round is one event in one cell. Its rows are machines with holders, each with its own network and
its own fault, which begins together with the event. docs/failover.md states the guarantee.
"""
import math
import os
import subprocess
import time
from typing import Callable, NamedTuple, Optional

from lib.cases import LONG, option
from lib.cell import CHUBBY
from lib.router import Fate

# The short form runs many cells at once, so it stays this far from the edge of the guarantee.
MARGIN_S = option("margin", 0.0 if LONG else 1.0)
ANY_S, KEPT_S = 7 - MARGIN_S, 8 - MARGIN_S  # the interruption, without and with its connection
ROUND_TRIP_S, FAR_ROUND_TRIP_S, SLOW_ROUND_TRIP_S = 0.1, 0.3, 2.5
LEASE_S = 12
ELECTION_S = 1  # A cell that has lost its master needs this part of an interruption.
REPLICAS = option("replicas", 5 if LONG else 3)
IS_OLDER_KERNEL = option("older-kernel", 0)
# Established connections recover by themselves if the kernel can cap its retransmission backoff.
IS_CAPPED = os.path.exists("/proc/sys/net/ipv4/tcp_rto_max_ms") and not IS_OLDER_KERNEL
UNLIMITED = math.inf


def nothing(_):
    pass


class Cost(NamedTuple):
    """The most that a holder may need on average."""

    small: float = UNLIMITED  # handshakes in a small cell
    large: float = UNLIMITED  # handshakes in a large cell, including those of standby connections
    dials: float = UNLIMITED  # connection attempts in a large cell


class Row(NamedTuple):
    name: str
    fault: Callable = nothing
    cost: Cost = Cost()
    is_promised: bool = True  # If not, the row is only compared with the other release.
    lease_s: int = LEASE_S
    round_trip_s: float = ROUND_TRIP_S
    call_ms: int = 0  # Unless it is 0, the holders also make calls, with this pause.
    balancer: Optional[str] = None  # The holders reach only a balancer, for "all" or the "master".
    in_ci: Optional[str] = None  # The short form plays it in the cases whose names contain this.


class Round(NamedTuple):
    name: str
    rows: list
    event: Callable = nothing
    seconds: float = LEASE_S + 2
    # Unless it is 0, so many holders load the cell, and each library gets a cell of its own.
    load: int = 0
    is_heavy: bool = False  # Together with another round, it would overload the machine.


# ---- faults of a machine ----

def dropped(seconds, then=Fate.CARRIED, **directions):
    def fault(g):
        g.machine.doom(then)
        g.machine.drop(seconds, **directions)
    return fault


def doomed(fate):
    return dropped(0, fate)


def paused(seconds, then=Fate.CARRIED):
    def fault(g):
        g.machine.doom(then)
        g.pause(seconds)
    return fault


def refused(seconds, accepts=False):
    return lambda g: g.machine.refuse(seconds, accepts)


def distant(round_trip_s):
    return lambda g: setattr(g.machine, "round_trip_s", round_trip_s)


def lossy(share):
    return lambda g: setattr(g.machine, "loss", share)


# ---- events of the cell ----

def handover(s):
    subprocess.run([CHUBBY, "handover", "to", str(s.follower)], env=s.cell.env, check=True,
                   stdout=subprocess.DEVNULL)


def pause_cell(seconds, then=nothing):
    def event(s):
        for i in s.cell.first_machines():
            s.cell.pause(i)
        time.sleep(seconds)
        for i in s.cell.first_machines():
            s.cell.resume(i)
        then(s)
    return event


def forget_soon(s):
    """The connections die while they carry the first answers after a stall."""
    time.sleep(0.5)
    for g in s.groups:
        g.machine.doom(Fate.FORGOTTEN)


def restart_cell(s):
    s.cell.kill(*s.cell.first_machines())
    time.sleep(ANY_S - 2 * ELECTION_S)  # The replicas must also start.
    s.cell.start(*s.cell.first_machines())


def overload(share, seconds):
    def event(s):
        s.load_master(share)
        time.sleep(seconds)
        s.load_master(0)
    return event


def direct(cost, **more):
    return [Row("direct", cost=cost, **more), Row("busy", cost=cost, **BUSY)]


def balanced(fault=nothing, cost=Cost(), all_are_promised=False, **more):
    """Behind a round-robin balancer, a new client may need many attempts to reach the master."""
    return [Row("behind_master_balancer", fault, cost, balancer="master", **more),
            Row("behind_balancer", fault, cost, all_are_promised, balancer="all",
                **{"round_trip_s": 0.02, **more})]


BUSY = {"call_ms": 100}
FAR = {"round_trip_s": FAR_ROUND_TRIP_S}
NEAR = {"round_trip_s": 0}
KEEPS = Cost(2 * REPLICAS, 1 if IS_CAPPED else REPLICAS + 1)
RECONNECTS = Cost(2 * REPLICAS, REPLICAS + 1)

TABLE = [
    Round("kept", [
        Row("dropped", dropped(KEPT_S), KEEPS._replace(dials=14), in_ci=""),
        Row("dropped_busy", dropped(KEPT_S), KEEPS, **BUSY),
        Row("dropped_far", dropped(KEPT_S), KEEPS, **FAR),
        Row("dropped_requests", dropped(KEPT_S, replies=False), KEEPS, in_ci="large"),
        Row("dropped_replies", dropped(KEPT_S, requests=False), KEEPS, in_ci="large"),
        Row("paused", paused(KEPT_S), Cost(1, 1)),
        *balanced(dropped(KEPT_S)),
    ]),
    # At the edge of the guarantee, all holders need their handshakes within the same second.
    Round("lost", is_heavy=MARGIN_S <= 0, rows=[
        Row("forgotten", dropped(ANY_S, Fate.FORGOTTEN), RECONNECTS, in_ci=""),
        Row("forgotten_busy", dropped(ANY_S, Fate.FORGOTTEN), RECONNECTS, **BUSY),
        Row("forgotten_far", dropped(5, Fate.FORGOTTEN), RECONNECTS, is_promised=False, **FAR),
        Row("reset", dropped(ANY_S, Fate.RESET), RECONNECTS),
        Row("refused", refused(ANY_S), RECONNECTS, in_ci=""),
        Row("refused_late", refused(ANY_S, accepts=True), RECONNECTS, in_ci="large"),
        Row("swallowed_far", doomed(Fate.SWALLOWED), RECONNECTS, **FAR, in_ci="c_large"),
        Row("forgotten_in_pause", paused(ANY_S, Fate.FORGOTTEN), is_promised=False),
    ]),
    Round("other_leases", seconds=32, rows=[
        Row("short_kept", dropped(KEPT_S - 4), lease_s=8),
        Row("short_lost", doomed(Fate.FORGOTTEN), is_promised=False, lease_s=8),
        Row("long_kept", dropped(20), lease_s=30),
        Row("long_lost", dropped(15, Fate.FORGOTTEN), lease_s=30),
    ]),
    Round("slow", seconds=2 * LEASE_S, rows=[
        Row("distant", distant(SLOW_ROUND_TRIP_S), KEEPS),
        Row("distant_busy", distant(SLOW_ROUND_TRIP_S), KEEPS, **BUSY),
        Row("lossy", lossy(0.2), is_promised=False),
    ]),
    Round("killed_master", [*direct(Cost(REPLICAS, 0.25)), *balanced()],
          lambda s: s.cell.kill(s.master)),
    Round("frozen_master", event=lambda s: s.cell.pause(s.master), is_heavy=MARGIN_S <= 0, rows=[
        *direct(Cost(2 * REPLICAS, 1), in_ci="large"), *balanced(),
        Row("forgotten", doomed(Fate.FORGOTTEN), is_promised=False),
    ]),
    Round("frozen_follower", event=lambda s: s.cell.pause(s.follower), rows=[
        Row("reset", doomed(Fate.RESET), RECONNECTS),
        Row("reset_busy", doomed(Fate.RESET), Cost(2 * REPLICAS, REPLICAS + 2), **BUSY),
    ]),
    Round("handover", event=handover, rows=[
        Row("direct", cost=Cost(REPLICAS + 1, 0.25)),
        *balanced(cost=Cost(20, 20), all_are_promised=True, **NEAR, in_ci="small"),
    ]),
    Round("paused_cell", [*direct(Cost(3 * REPLICAS, REPLICAS), in_ci="large"), *balanced()],
          pause_cell(KEPT_S - ELECTION_S), is_heavy=MARGIN_S <= 0),
    Round("dropped_all", direct(Cost(3 * REPLICAS, REPLICAS + 2)),
          lambda s: s.firewall.apply_for(KEPT_S - ELECTION_S, "-j DROP"), is_heavy=True),
    Round("restarted_cell", [*direct(RECONNECTS), *balanced()], restart_cell, is_heavy=True),
    Round("stall", seconds=6, event=pause_cell(0.8, forget_soon),
          rows=[Row("forgotten_short_lease", is_promised=False, lease_s=3, **NEAR)]),
    # The guarantee excludes overload, but the clients survive these two.
    Round("overloaded_master", [Row("direct", cost=Cost(large=1), **NEAR, in_ci="c_large")],
          overload(1.2, 20), seconds=22, load=80),
    Round("busy_master", [Row("dropped", dropped(5), KEEPS, **NEAR, in_ci="c_large")],
          overload(0.7, 20), seconds=22, load=80),
]
