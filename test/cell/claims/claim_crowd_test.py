"""Idle claims cost the log almost nothing, and their simultaneous expiry delays no other client.

  --claims N       with CHUBBY_TEST_TIMED=1, the cell's limit of 100,000
  --life SECONDS   from the first claim to the common deadline
"""
import os
import subprocess
import time

from lib import cases
from lib import cell as cells
from lib.bystander import Bystander
from lib.cases import case, long_case

CLAIMS = cases.option("claims", 100_000 if cases.TIMED else 3000)
LIFE_S = cases.option("life", 60 if cases.TIMED else 3)
IDLE_S = 10 if cases.TIMED else 2
DIRECTORY = "/ls/local/orders"
CLOCK_RATE = 0.99  # The default of --drift-ppm slows the claim clock.
SMALL_BYTES = 100

cases.side_by_side(1 if cases.TIMED else 2)


def new_cell():
    return cells.Cell(3, lease_ms=cells.DEFAULTS if cases.TIMED else cells.LEASE_MS, by_hand=True)


def fill(c, deadline, kind="persistent"):
    c.chubby("mkdir", DIRECTORY)
    began = time.monotonic()
    subprocess.run([os.path.join(cells.BUILD, "test", "cell", "claim_crowd"), str(CLAIMS),
                    str(int(deadline * 1000)), kind], env=c.env, check=True, timeout=600)
    print(f"created {CLAIMS} claims in {time.monotonic() - began:.1f} s")


def revision(c):
    return max(replica.get("revision") or 0 for replica in c.status()["replicas"])


@case
def idle():
    """any number of idle claims costs at most one small log entry per second"""
    with new_cell() as c:
        fill(c, time.monotonic() + 3600)
        cells.wait_for("the client's session to end", lambda: c.status().get("sessions") == 0)
        c.wait_status("all claims", lambda s: s.get("claims") == CLAIMS, cases.HANG_S)
        created = revision(c)
        master = c.wait_master()
        cells.wait_for("current metrics", lambda: c.metrics(master)["revision"] > created)
        with c.no_election():
            began, first, before = time.monotonic(), revision(c), c.metrics(master)
            cells.wait_for("readings of the claim clock",
                           lambda: c.metrics(master)["revision"] >= first + IDLE_S)
            after, entries = c.metrics(master), revision(c) - first
            seconds = time.monotonic() - began
        rows, size = (after[name] - before[name] for name in ("log_rows_total", "log_bytes_total"))
        print(f"{entries} entries in {seconds:.1f} s, of {size / rows:.0f} bytes each")
        # An interval can begin and end with an entry, and the first may have been in flight.
        assert entries <= seconds + (1 if cases.TIMED else 2) and size <= SMALL_BYTES * rows


def expire(c, kind, fault=lambda: None):
    deadline = time.monotonic() + LIFE_S
    fill(c, deadline, kind)
    fault()
    bystander = Bystander(c, lease_s=60, every_ms=10)
    cases.within(LIFE_S - 2, time.monotonic() - deadline + LIFE_S, "the setup")
    time.sleep(max(0, deadline - 1 - time.monotonic()))
    count = c.wait_status("a master", lambda s: s["master"], cases.HANG_S)["claims"]
    assert count == CLAIMS or time.monotonic() > deadline - LIFE_S * (1 - CLOCK_RATE), \
        cases.violated(f"only {count} claims are left before their deadline")
    with c.no_election():
        cells.wait_for("all claims to expire", lambda: c.status().get("claims") == 0, 300)
        if kind == "ephemeral":
            cells.wait_for("their nodes to disappear",
                           lambda: c.status().get("nodes", CLAIMS) < 10, 300)
        took_s = time.monotonic() - deadline
        if cases.TIMED:
            time.sleep(3)  # The measurement includes the time in which replicas save their state.
        bystander.check()
    waits = bystander.waits(since=deadline - 1)
    print(f"all had ended {took_s:.1f} s after the deadline; the longest of the bystander's "
          f"{len(waits)} calls took {max(waits) * 1000:.0f} ms")
    cases.within(0.25, max(waits), "a call of the bystander")
    assert not [lock for lock in c.locks() if lock["path"].startswith(DIRECTORY)]
    bystander.process.terminate()
    c.settle()


@case
def expiry():
    """while all claims expire together, another client waits at most 250 ms"""
    with new_cell() as c:
        expire(c, "persistent")


@long_case
def ephemeral_expiry():
    """the same holds if a new master has inherited the claims, and must delete their nodes"""
    with new_cell() as c:
        expire(c, "ephemeral", c.fail_over)


@long_case
def shared_expiry():
    """the same holds if all claims share one lock"""
    with new_cell() as c:
        expire(c, "shared")
