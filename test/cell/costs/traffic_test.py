"""The packets and system calls that a lock cycle and an idle holder cost the master, with TLS.

strace counts them. The cells have one replica, because the traffic between replicas depends on
time; costs_test.py limits it.
"""
import collections
import contextlib
import re
import subprocess
import time

from lib import cases
from lib import cell as cells
from lib.cases import case

CYCLES = 200
HOLDERS = 10
RENEWALS = 3 * HOLDERS
SOCKET_CALLS = ("sendto", "recvfrom", "sendmsg", "recvmsg")
# The sleeps and timers of an idle replica.
IDLE_CALLS_A_SECOND = 150

cases.side_by_side(2)


@contextlib.contextmanager
def traced(c):
    """Yields a function that counts the replica's system calls so far, by name. It also counts the
    packets that the replica has `sent` to clients and `received` from them."""
    cells.needs_plain_build("make system calls of their own")
    cases.needs("strace")
    path = c.path("trace")
    of_client = re.escape(f"<TCP:[{c.clients_at(1)}->")

    def count():
        counts = collections.Counter()
        with open(path, encoding="utf-8", errors="replace") as trace:
            for line in trace:
                if call := re.match(r"\d+ +(\w+)\(", line):
                    counts[call[1]] += 1
                    if re.match(rf"\d+{of_client}", line[call.end():]):
                        counts["sent"] += call[1] == "sendto"
                        counts["received"] += call[1] == "recvfrom"
        return counts

    with subprocess.Popen(["strace", "-f", "-yy", "-s", "0", "-o", path, "-p", str(c.pid(1))],
                          stderr=subprocess.PIPE, text=True) as strace:
        try:
            said = strace.stderr.readline()
            if "not permitted" in said:
                raise cases.Skipped(said.strip())
            assert "attached" in said, said
            yield count
        finally:
            strace.terminate()


def per_operation(counts, operations, seconds):
    packets = counts.pop("sent") + counts.pop("received")
    costs = {"packets": packets / operations,
             "socket calls": sum(counts[name] for name in SOCKET_CALLS) / operations,
             "calls": (sum(counts.values()) - IDLE_CALLS_A_SECOND * seconds) / operations}
    print("     " + ", ".join(f"{value:.2f} {name}" for name, value in costs.items()))
    return costs


@case
def lock_cycle():
    """an acquire and a release are four packets, and a limited number of system calls"""
    with cells.Cell(replicas=1, tls=True) as c, traced(c) as count:
        began = time.monotonic()
        subprocess.run([cells.DRIVER, "load", "--peer", "chubby", "--servers", c.servers,
                        "--prefix", "cycle", "--work", "pair", "--clients", "1", "--repeats",
                        str(CYCLES)], env=c.env, stdout=subprocess.DEVNULL, timeout=200, check=True)
        costs = per_operation(count(), CYCLES, time.monotonic() - began)
    assert 3.9 <= costs["packets"] <= 4.4, costs
    assert costs["socket calls"] <= 22, costs
    assert costs["calls"] <= 56, costs


@case
def idle_holder():
    """a renewal is two packets, and a holder causes nothing else"""
    with cells.Cell(replicas=1, tls=True) as c:
        for i in range(HOLDERS):
            c.hold_lock(f"/ls/local/idle-{i}")
        with traced(c) as count:
            began = time.monotonic()
            cells.wait_for("renewals", lambda: count()["received"] >= RENEWALS, 120, 0.2)
            counts, seconds = count(), time.monotonic() - began
    renewals = counts["received"]
    # A holder renews every two seconds, or up to 256 ms earlier.
    assert renewals <= HOLDERS * (seconds / 1.7 + 1.5), (renewals, seconds)
    costs = per_operation(counts, renewals, seconds)
    assert costs["packets"] <= 2.4, costs
    assert costs["socket calls"] <= 12, costs
    assert costs["calls"] <= 24, costs
