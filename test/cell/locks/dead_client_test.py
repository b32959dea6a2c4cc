"""A client dies while it holds a lock, and masters die as well: when is the lock free?

usage: test/cell/run dead_client [--failovers N] [--seed N] [CASE...]
"""
import random
import signal
import time

from lib import cell as cells
from lib import cases, dead_client
from lib import history as histories
from lib.cases import case
from lib.lock_holder import Client, PATH, token_of

FAILOVERS = cases.option("failovers", 10)


def session_end(samples, session):
    """The last moment at which the listings show that it holds the lock, and the first at which
    they show that it does not."""
    there = gone = None
    for sample in samples:
        if any(holder == session for holder, _, _ in sample.holders):
            assert gone is None, cases.violated("a session that had ended holds the lock again")
            there = sample.began / 1e9
        elif there is not None and gone is None:
            gone = sample.ended / 1e9
    assert there is not None and gone is not None, "the session's end was not seen"
    return there, gone


def fail_over(c):
    before = cells.wait_for("a master", lambda: c.status()["master"])
    master = before["id"]
    killed = time.monotonic()
    c.kill(master)
    # After a slow election the killed replica may be the master again, in a new epoch.
    cells.wait_for("a new master", lambda: c.status()["master"] not in (None, before))
    serving = time.monotonic()
    c.wait_whole()
    return dead_client.Failover(killed, serving)


def wait_until(moment):
    cells.wait_for("a moment", lambda: time.monotonic() >= moment, 120, 0.05)


def die(c, lease_s, lock_delay_s, failovers=0, every_s=0.0):
    """One client holds the lock, another waits for it; the first is killed. Times of None are the
    defaults of the library."""
    holder = Client(c, f"holder-{lease_s}", lease_s, lock_delay_s)
    _, granted = holder.wait_granted(30)
    waiter = Client(c, f"waiter-{lease_s}")
    cells.wait_for("the waiter in the queue",
                   lambda: any(x["waiter_count"] == 1 for x in c.locks(PATH)))
    cells.wait_for("a renewed lease", lambda: len(holder.events("lease")) > 1, 30)
    sampler = histories.Sampler(c.servers)
    try:
        cells.wait_for("a listing with the holder", lambda: sampler.samples)
        holder.process.send_signal(signal.SIGKILL)
        holder.process.wait()
        died = time.monotonic()
        seen = []
        for i in range(failovers):
            wait_until(died + i * every_s)
            seen.append(fail_over(c))
        got, next_grant = waiter.wait_granted(120)
    finally:
        samples = sampler.stop()
    there, gone = session_end(samples, holder.session())
    death = dead_client.Death(
        died, 12.0 if lease_s is None else lease_s, 15.0 if lock_delay_s is None else lock_delay_s,
        holder.lease_end(), there, gone, got, token_of(granted), token_of(next_grant), seen)
    assert c.chubby("check", granted["seq"], check=False).returncode == 3
    assert c.chubby("check", next_grant["seq"], check=False).returncode == 0
    waiter.process.terminate()
    assert waiter.process.wait(30) == 0
    print(f"     lease {death.lease:.0f} s, lock-delay {death.lock_delay:.0f} s, {len(seen)} "
          f"failovers in {seen[-1].serving - died if seen else 0:.0f} s: session ended "
          f"{gone - died:.1f} s after the death (its own lease: {death.lease_end - died:.1f} s, "
          f"bound: {dead_client.latest_end(died, death.lease, seen) - died:.1f} s), lock granted "
          f"{got - gone:.1f} s later", flush=True)
    complaints = dead_client.judge(death, may_be_late=True)
    assert not complaints, complaints
    cases.assert_timely(not cases.TIMED or not dead_client.judge(death), dead_client.judge(death))
    return death


@case
def slow_failovers():
    """a client is dead while masters change every few seconds: its session ends in the bound"""
    with cells.Cell(lease_ms=cells.SHORT_LEASE_MS) as c:
        death = die(c, None, 2, FAILOVERS, 5.0 + random.Random(cases.seed()).random())
        # A lease that each new master began anew would outlive them all.
        assert death.gone < death.failovers[-1].killed, "the session outlived the failovers"


@cases.nightly_case
def quick_failovers():
    """the same with masters that live too short to leave a mark, and a short lease"""
    with cells.Cell(lease_ms=cells.SHORT_LEASE_MS) as c:
        die(c, 1, 1, FAILOVERS)


@cases.nightly_case
def no_failover():
    """default lease and lock-delay: free after both, and not before"""
    with cells.Cell(replicas=3) as c:
        die(c, None, None)
