"""A cell with default settings and slow disks elects a master when it must, and only then.

  --rounds N    how often each case replaces the master
  --seconds S   how long the uniformly slow cells are observed
  --replicas N  the size of the cells
"""
import os
import subprocess
import time

from lib import cases
from lib.bystander import Bystander
from lib.cases import case, long_case
from lib.cell import CHUBBY, wait_for
from lib.gray import GrayCell
from writer import Writer

ROUNDS = cases.option("rounds", 10 if cases.LONG else 1)
SECONDS = cases.option("seconds", 600 if cases.LONG else 8)
REPLICAS = cases.option("replicas", 3)
PATIENCE_S = 90

cases.side_by_side(5)


def bystander_of(c, sync_s):
    return Bystander(c, lease_s=None if sync_s <= 0.3 else 40)


def kill(c, master):
    c.kill(master)


def hand_over(c, master):
    """The replica whose disk was slow in the previous round may still decline to lead. The tool
    then advises another attempt, whose time counts toward the bound."""
    def is_accepted():
        r = c.chubby("handover", "--timeout", "50s", "from", str(master), check=False)
        assert r.returncode in (0, os.EX_TEMPFAIL), r
        return r.returncode == 0
    wait_for("a successor", is_accepted)


def replace_masters(remove, sync_s, everywhere):
    """A single slow disk is a follower's in even rounds, and the master's in odd ones."""
    with GrayCell(REPLICAS, peer_links=False) as c:
        bystander, times = bystander_of(c, sync_s), []
        for number in range(ROUNDS):
            master = c.wait_whole()
            slow = master if number % 2 else c.others(master)[0]
            c.set_sync_time(sync_s, *(() if everywhere else (slow,)))
            bystander.wait_progress(PATIENCE_S)
            master, began = c.wait_master(), time.monotonic()
            remove(c, master)
            c.wait_master(other_than=master)
            times.append(time.monotonic() - began)
            bystander.check(PATIENCE_S)
            c.heal()
            if master not in c.running:
                c.start(master)
        limit_s = 2 + 12 * sync_s
        print(f"{remove.__name__}, syncs of {sync_s} s at {'all' if everywhere else 'one'}: "
              f"a master after {' '.join(f'{t:.2f}' for t in times)} s (limit {limit_s:g} s); "
              f"the bystander waited up to {bystander.longest_wait():.2f} s")
        cases.within(limit_s, max(times), "replacing the master")


def replace_busy_master(remove):
    """The limit is the outage that a holder with the default session lease always survives."""
    with GrayCell(5, peer_links=False) as c:
        master = c.wait_whole()
        bystander, writer = Bystander(c), Writer(c, 240, 250_000, at_once=32)
        c.set_sync_time(0.3)
        writer.begin()
        wait_for("the windows to reach their full size",
                 lambda: os.path.getsize(f"{c.directory(master)}/log.db") > 16 << 20, PATIENCE_S)
        began = time.monotonic()
        remove(c, master)
        c.wait_master(other_than=master)
        took = time.monotonic() - began
        assert writer.process.poll() is None, "the writes ended too early"
        bystander.check(PATIENCE_S)
        c.heal()
        writer.run()
        print(f"{remove.__name__} during bulk writes: a master after {took:.2f} s")
        cases.within(4.5, took, "replacing the master")


def stays(sync_s):
    with GrayCell(REPLICAS, peer_links=False) as c:
        bystander = bystander_of(c, sync_s)
        with c.no_election():
            c.set_sync_time(sync_s)
            until = time.monotonic() + SECONDS
            while time.monotonic() < until:
                bystander.check(PATIENCE_S)
        assert bystander.longest_wait() >= sync_s, "the disks were not slow"
        print(f"syncs of {sync_s} s for {SECONDS} s: {len(bystander.waits())} calls, of up to "
              f"{bystander.longest_wait():.2f} s")


@long_case
def uniform_300ms():
    """with syncs of 300 ms at all replicas, the cell serves and holds no election"""
    stays(0.3)


@long_case
def uniform_1s():
    """with syncs of 1 s at all replicas, the cell serves and holds no election"""
    stays(1)


@case
def uniform_2s():
    """with syncs of 2 s at all replicas, the cell serves and holds no election"""
    stays(2)


@case
def slow_release():
    """`chubby lock` waits for a release whose commit takes three seconds"""
    with GrayCell(REPLICAS, peer_links=False) as c:
        c.wait_whole()
        with subprocess.Popen([CHUBBY, "lock", "/ls/local/a", "--", "sh", "-c", "echo; cat"],
                              env=c.env, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE, text=True) as holder:
            assert holder.stdout.readline()
            c.set_sync_time(3)
            errors = holder.communicate(timeout=PATIENCE_S)[1]
        assert (holder.returncode, errors) == (0, ""), errors


@case
def late_session():
    """a client whose session is not committed in time names the master and `chubby status`"""
    with GrayCell(REPLICAS, peer_links=False) as c:
        c.wait_whole()
        c.set_sync_time(6)
        r = c.chubby("lock", "--timeout", "3", "/ls/local/a", "--", "true", check=False)
        assert r.returncode == os.EX_UNAVAILABLE, r
        assert "did not complete the request in time: run `chubby status`" in r.stderr, r


@case
def killed_300ms_all():
    """with syncs of 300 ms at all replicas, a killed master is replaced, and no lock is lost"""
    replace_masters(kill, 0.3, everywhere=True)


@case
def killed_300ms_busy():
    """the same holds while another client writes large files as fast as it can"""
    replace_busy_master(kill)


@long_case
def killed_300ms_one():
    """with syncs of 300 ms at one replica, a killed master is replaced, and no lock is lost"""
    replace_masters(kill, 0.3, everywhere=False)


@case
def killed_1s_all():
    """with syncs of 1 s at all replicas, a killed master is replaced, and no lock is lost"""
    replace_masters(kill, 1, everywhere=True)


@case
def killed_1s_one():
    """with syncs of 1 s at one replica, a killed master is replaced, and no lock is lost"""
    replace_masters(kill, 1, everywhere=False)


@case
def handover_300ms_all():
    """with syncs of 300 ms at all replicas, the master hands over, and no lock is lost"""
    replace_masters(hand_over, 0.3, everywhere=True)


@long_case
def handover_300ms_busy():
    """the same holds while another client writes large files as fast as it can"""
    replace_busy_master(hand_over)


@long_case
def handover_300ms_one():
    """with syncs of 300 ms at one replica, the master hands over, and no lock is lost"""
    replace_masters(hand_over, 0.3, everywhere=False)


@long_case
def handover_1s_all():
    """with syncs of 1 s at all replicas, the master hands over, and no lock is lost"""
    replace_masters(hand_over, 1, everywhere=True)


@long_case
def handover_1s_one():
    """with syncs of 1 s at one replica, the master hands over, and no lock is lost"""
    replace_masters(hand_over, 1, everywhere=False)
