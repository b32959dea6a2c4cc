"""Java holders with default settings keep their locks through outages and failovers."""
import collections
import pathlib
import subprocess
import time

from lib import cases, java, steady
from lib import cell as cells
from lib.cases import case

LEASE_S = 12
OUTAGE_S = 8
CROWD = 110  # The master asks for standby connections from 101 sessions on.


def new_cell():
    return cells.Cell(3, tls=True, lease_ms=cells.DEFAULTS, by_hand=True)


def seen(c):
    lines = pathlib.Path(c.path("holders")).read_text(encoding="utf-8").splitlines()
    assert not [line for line in lines if line.startswith("failed")], lines
    return collections.Counter(lines)


def start_holders(c, count, apart_ms=0):
    with open(c.path("holders"), "ab") as out:
        subprocess.Popen([*java.fleet_holder(), "/ls/local/job", str(count), str(apart_ms)],
                         env=c.env, stdin=subprocess.DEVNULL, stdout=out)
    cells.wait_for("the holders", lambda: seen(c)["held"] == count, 6 * cases.HANG_S)


def wait_for_standbys(c, machines):
    for i in machines:
        cells.wait_for("standby connections",
                       lambda i=i: c.metrics(i)["tls_connections"] >= CROWD, 3 * cases.HANG_S)


def survive_outage(c):
    with steady.unless_stalled() as expect:
        for i in c.first_machines():
            c.pause(i)
        time.sleep(OUTAGE_S)
        for i in c.first_machines():
            c.resume(i)
        time.sleep(LEASE_S - OUTAGE_S + 1)  # A lease from before the outage has run out by then.
        expect(not seen(c)["lapsed"], f"holders had to stop: {seen(c)}")


@case
def outage():
    """no holder is told to stop while the whole cell stands still for 8 s, in any phase of its
    renewal"""
    with new_cell() as c:
        start_holders(c, 16, apart_ms=130)
        survive_outage(c)


@case
def crowd():
    """in a crowd, a failover needs no handshake with the remaining replicas, the connections to a
    restarted replica are restored, and an outage of 8 s stops no holder"""
    with new_cell() as c:
        start_holders(c, CROWD)
        wait_for_standbys(c, c.first_machines())
        old = c.wait_master()

        def handshakes():
            return sum(c.metrics(i)["tls_handshakes_total"] for i in c.first_machines() if i != old)

        before = handshakes()
        c.kill(old)
        time.sleep(LEASE_S)  # A lease that was not renewed has run out by then.
        assert not seen(c)["lapsed"], seen(c)
        opened = handshakes() - before
        assert opened <= CROWD // 10, f"{opened} handshakes"
        c.start(old)
        c.wait_whole()
        wait_for_standbys(c, [old])
        survive_outage(c)
