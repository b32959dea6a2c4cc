"""A healthy quorum does not wait for a master or a snapshot sender that cannot do its job."""
import re
import time

from lib import cases
from lib import cell as cells
from lib.bystander import Bystander
from lib.cases import case, long_case
from lib.gray import MBIT, GrayCell
from writer import Writer

# For so many of the bystander's locks, a successor must stay in office.
STEADY_LOCKS = 30 if cases.LONG else 3

cases.side_by_side(3)


def serves_steadily(c, bystander):
    with c.no_election():
        for _ in range(STEADY_LOCKS):
            bystander.check()


@case
def cannot_commit():
    """a master whose large packets are lost is replaced, although its heartbeats arrive"""
    with GrayCell(3) as c:
        c.set_links(delay_s=0.015)
        bystander, writer = Bystander(c), Writer(c, 1, 20_000)
        for _ in range(5):  # Meanwhile the replicas measure their distance.
            bystander.wait_progress()
        old = c.wait_whole()
        for i in c.others(old):
            c.link[old, i].mtu = 8000
        began = time.monotonic()
        writer.begin()
        c.wait_master(other_than=old)
        took = time.monotonic() - began
        writer.run()
        serves_steadily(c, bystander)
        assert c.wait_master() != old
        print(f"a master that cannot commit was replaced after {took:.2f} s")
        cases.within(5, took, "replacing the master")


@case
def too_distant():
    """a master that is too distant for its lease hands over to a nearer quorum"""
    with GrayCell(3) as c:
        bystander, old = Bystander(c), c.wait_master()
        for step in range(1, 11):  # A sudden delay would simply end the master's lease.
            c.set_links(of=old, delay_s=0.012 * step)
            time.sleep(0.3)
        began = time.monotonic()
        c.wait_master(other_than=old)
        took = time.monotonic() - began
        bystander.wait_progress()
        began = time.monotonic()
        serves_steadily(c, bystander)
        assert c.wait_master() != old
        print(f"a distant master was replaced after {took:.2f} s")
        cases.within(0.25, bystander.longest_wait(began), "a call at the nearer master")


@long_case
def congested():
    """a master whose links are congested hands over, although it has extended its lease"""
    with GrayCell(3) as c:
        bystander, old = Bystander(c), c.wait_whole()
        for step in range(1, 11):  # The lease grows with the delay.
            c.set_links(of=old, delay_s=0.05 * step)
            time.sleep(0.3)
        began = time.monotonic()
        c.wait_master(other_than=old)
        cases.within(10, time.monotonic() - began, "replacing the master")
        bystander.check()


def loses_sender(silently):
    with GrayCell(3, ["--keep-slots", "100"]) as c:
        late = c.others(c.wait_master())[0]
        c.stop(late)
        Writer(c, 8, 100_000, at_once=8, name="large").run()
        Writer(c, 300, 10).run()
        bystander = Bystander(c, lease_s=40)
        cells.wait_for("both logs to be trimmed",
                       lambda: all(c.metrics(i)["trimmed_slot"] > 100 for i in c.others(late)))

        def senders():
            return [int(i) for i in re.findall(r"replica (\d+) trimmed", c.log(late))]
        c.set_links(of=late, rate=1 * MBIT)
        before = c.received(late)
        c.start(late)
        cells.wait_for("a part of a snapshot",
                       lambda: senders() and c.received(late) > before + 50_000)
        sender = senders()[-1]
        if silently:
            c.set_links(of=sender, mtu=0)
        c.kill(sender)
        began = time.monotonic()
        c.set_links(of=c.others(late, sender)[0], rate=None)
        cells.wait_for("another sender", lambda: senders()[-1] != sender)
        idle = time.monotonic() - began
        bystander.check()
        print(f"another sender was asked after {idle:.2f} s; the bystander waited up to "
              f"{bystander.longest_wait(began):.2f} s")
        cases.within(2.5, idle, "asking another sender")
        # Only the time shows whether it waited for the transfer's timeout of 5 s.
        cases.assert_timely(idle <= 3.5, f"the follower waited {idle:.2f} s for a dead sender")


@case
def snapshot_sender_dies():
    """a follower that the quorum needs asks another replica as soon as its sender has died"""
    loses_sender(silently=False)


@long_case
def snapshot_sender_vanishes():
    """the same holds if the sender's machine fails without closing its connections"""
    loses_sender(silently=True)
