"""Holders in C, Go and Java keep their locks through each fault, and need few TLS handshakes.

Each case plays a part of the table with one client, in a small or a large cell. Holders have
default settings, and outages.py has the faults.

  --rows A,B     plays only these rows
  --outage S     the duration of an outage
  --holders N, --replicas N, --at-once N
"""
import collections
import itertools
import os

import outages
from fleet import go_programs, holders
from lib import cases, go, java
from lib import cell as cells
from lib.cases import option
from lib.firewall import Firewall
from scene import MASTER_LEASE_MS

# No lease may run out. `small` and `large` limit the mean number of handshakes of a holder.
Row = collections.namedtuple("Row", "fault small large is_in_ci", defaults=[True])

REPLICAS = option("replicas", 3, release=5)
# Established connections recover by themselves if the kernel can cap its retransmission backoff.
AFTER_DROPS = 1 if os.path.exists("/proc/sys/net/ipv4/tcp_rto_max_ms") else REPLICAS
TABLE = {
    "partial": [
        Row(outages.killed_master, REPLICAS, 0.25, is_in_ci=False),
        Row(outages.dropped_requests, 2 * REPLICAS, AFTER_DROPS),
        Row(outages.dropped_replies, 2 * REPLICAS, AFTER_DROPS),
        Row(outages.frozen_master, REPLICAS + 1, 1),
        Row(outages.frozen_follower, 2 * REPLICAS, REPLICAS + 1, is_in_ci=False),
        Row(outages.resets, 2 * REPLICAS, REPLICAS + 1),
    ],
    "total": [
        Row(outages.dropped_both, 3 * REPLICAS, AFTER_DROPS),
        Row(outages.refused, 2 * REPLICAS, REPLICAS + 1),
        Row(outages.paused_cell, 3 * REPLICAS, REPLICAS),
        Row(outages.dropped_all, 3 * REPLICAS, REPLICAS + 2, is_in_ci=False),
        # The balancer stays in place, so these come last.
        Row(outages.balancer_to_master, 20, 20),
        Row(outages.balancer_to_all, 20, 20, is_in_ci=False),
    ],
}
# CI has compiled the Go client with the race detector, which is too slow for the full form.
COMMANDS = {"java": java.fleet_holder,
            "go": go_programs.chubby_holder if cases.RELEASE else lambda: go.build("holder"),
            "c": lambda: holders.C_HOLDER}
HOLDERS = option("holders", 6, release=16)
OUTAGE_S = option("outage", 5.0, release=8.0)
ROWS = set(filter(None, option("rows", "").split(",")))

assert ROWS <= {row.fault.__name__ for rows in TABLE.values() for row in rows}, "no such row"
cases.side_by_side(option("at-once", 9, release=2))


def prepare(s, row, start_holders):
    for i in set(s.cell.first_machines()) - set(s.cell.running):
        s.cell.start(i)
        s.cell.settle()
    if row.fault.__name__.startswith("balancer"):
        s.stop_holders()
        s.balance(s.master())
    s.fill()
    if not s.fleet:
        start_holders()
    if s.is_large and not s.targets:
        s.wait_for_standbys()


def play_row(s, row, title):
    before = s.handshakes()
    row.fault(s)
    each = sum(count - before[pid] for pid, count in s.handshakes().items()) / HOLDERS
    lapses, limit = s.fleet.seen()["lapsed"], row.large if s.is_large else row.small
    result = (f"{title}: {lapses} of {HOLDERS} leases ran out; {each:.1f} handshakes for each "
              f"holder, of at most {limit:g}")
    print(result, flush=True)
    assert all(p.poll() is None for p in s.fleet.processes), f"a holder exited: {s.fleet.text()}"
    cases.assert_timely(not lapses and each <= limit, result)


def play(client, size, rows):
    command = COMMANDS[client]()
    firewall = Firewall()
    # So many replicas would starve the holders if they raised their priority.
    with cells.Cell(REPLICAS, tls=True, inside=lambda _: ["nice", "-n", "1"],
                    lease_ms=cells.DEFAULTS if cases.RELEASE else MASTER_LEASE_MS) as c:
        s = outages.Site(c, firewall, size == "large", OUTAGE_S)
        for row in rows:
            prepare(s, row, lambda: s.start_holders(command, HOLDERS, client == "java"))
            play_row(s, row, f"{client}/{size}/{row.fault.__name__}")


def add_case(client, size, part):
    rows = [row for row in TABLE[part]
            if (row.fault.__name__ in ROWS if ROWS else row.is_in_ci or cases.RELEASE)]

    def check():
        play(client, size, rows)

    check.__doc__ = ", ".join(row.fault.__name__ for row in rows)
    if rows:
        mark = cases.nightly_case if (size, part) == ("small", "partial") else cases.case
        globals()[f"{client}_{size}_{part}"] = mark(check)


for words in itertools.product(COMMANDS, ("small", "large"), TABLE):
    add_case(*words)
