"""Links of limited bandwidth carry each byte about once, and bulk data does not stop the cell.

  --megabytes N   how much of the log a returning follower lacks
"""
import time

from lib import cases
from lib import cell as cells
from lib.bystander import Bystander
from lib.cases import case, long_case
from lib.gray import MBIT, GrayCell
from writer import Writer

MEGABYTES = cases.option("megabytes", 20 if cases.LONG else 6)
OVERHEAD_MAX = 1.3


def wait_caught_up(c, seconds):
    """Waits until every replica has the slots that any has now."""
    def chosen():
        return [r.get("chosen") or 0 for r in c.status()["replicas"]] or [0]
    c.wait_master()
    goal = cells.wait_for("a status", lambda: max(chosen()))
    cells.wait_for("the followers to catch up", lambda: min(chosen()) >= goal, seconds, 0.25)


def wait_drained(c, replicas):
    """Waits until the links carry little more than heartbeats, so that late copies are counted."""
    totals = []

    def is_quiet():
        totals.append(sum(map(c.received, replicas)))
        return len(totals) > 1 and totals[-1] - totals[-2] < 50_000
    cells.wait_for("the links to drain", is_quiet, interval=0.5)


def survives_burst(replicas, mbit, files, wait_s):
    with GrayCell(replicas) as c:
        c.set_links(rate=mbit * MBIT, delay_s=0.001)
        bystander, writer = Bystander(c), Writer(c, files, 250_000, at_once=files)
        with c.no_election():
            before = {i: c.received(i) for i in c.others(c.wait_master())}
            # The bystander's next request is to find the whole burst ahead of it.
            bystander.wait_progress()
            time.sleep(0.75)
            began = time.monotonic()
            writer.run()
            took = time.monotonic() - began
            wait_caught_up(c, cases.HANG_S)
            wait_drained(c, before)
            bystander.check()
        factors = [(c.received(i) - count) / writer.payload for i, count in before.items()]
        print(f"{writer.payload / 1e6:g} MB at {mbit} Mbit/s in {took:.2f} s: followers received "
              f"{' '.join(f'{f:.2f}' for f in factors)} times the payload; the bystander waited "
              f"up to {bystander.longest_wait(began):.2f} s")
        assert all(1 <= f <= OVERHEAD_MAX for f in factors), factors
        # The burst is logged as slow, and no client has cached its files.
        assert not any("from their caches" in c.log(i) for i in c.running)
        cases.within(wait_s, bystander.longest_wait(began), "a call of the bystander")


@case
def burst():
    """16 MB of writes at 100 Mbit/s cause no election, are sent once, and hardly delay a lock"""
    survives_burst(3, 100, 64, wait_s=2)


@long_case
def burst_five_replicas():
    """the same holds for five replicas"""
    survives_burst(5, 100, 64, wait_s=2)


@long_case
def burst_10_mbit():
    """6 MB of writes at 10 Mbit/s delay a lock by little more than their transmission"""
    survives_burst(3, 10, 24, wait_s=4.8 * OVERHEAD_MAX)


def catches_up(delay_s):
    with GrayCell(3) as c:
        late = c.others(c.wait_master())[0]
        c.stop(late)
        writer = Writer(c, 10 * MEGABYTES, 100_000)
        writer.run()
        bystander = Bystander(c)
        c.set_links(of=late, rate=10 * MBIT, delay_s=delay_s)
        least_s = writer.payload / (10 * MBIT)
        with c.no_election():
            before, began = c.received(late), time.monotonic()
            c.start(late)
            wait_caught_up(c, cases.HANG_S + 3 * least_s)
            took = time.monotonic() - began
            wait_drained(c, [late])
            bystander.check()
        factor = (c.received(late) - before) / writer.payload
        print(f"{MEGABYTES} MB in {took:.1f} s: the follower received {factor:.2f} times as much")
        assert factor <= OVERHEAD_MAX, factor
        cases.within(3 + OVERHEAD_MAX * least_s, took, "catching up")
        cases.within(2, bystander.longest_wait(began), "a call of the bystander")


@case
def catch_up():
    """a follower behind a link of 10 Mbit/s receives the log that it lacks once"""
    catches_up(delay_s=0.015)


@long_case
def catch_up_nearby():
    """the same holds if the link has almost no delay"""
    catches_up(delay_s=0.001)
