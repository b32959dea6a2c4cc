"""Holders that are separate processes keep their locks through failovers and outages.

test/bench/fleet runs the same events with thousands of holders.
"""
import contextlib
import os
import pathlib
import shutil
import signal
import subprocess
import time

from fleet.events import LEASE_S, outlast_leases
from fleet.holders import C_HOLDER, Fleet
from lib import cases, ports
from lib import cell as cells
from lib.cases import case
from lib.cell import wait_for
from lib.relay import Relay

HOLDERS = 130  # The master asks for standby connections from 101 sessions on.
OUTAGE_S = 8

cases.side_by_side(3)


def new_cell(replicas=3, **more):
    return cells.Cell(replicas, lease_ms=cells.DEFAULTS, by_hand=True, **more)


def handshakes(c, machines):
    return sum(c.metrics(i)["tls_handshakes_total"] for i in machines)


def settled_handshakes(c, machines):
    """Waits for twelve seconds without a handshake. A holder's first search leaves connections that
    close after ten seconds, unless they have become standby connections by then."""
    counts = []

    def is_settled():
        counts.append(handshakes(c, machines))
        return len(counts) > 12 and counts[-13] == counts[-1]
    wait_for("the handshakes to end", is_settled, 3 * cases.HANG_S, interval=1)
    return counts[-1]


def wait_for_standbys(c, machines, seconds=cases.HANG_S):
    wait_for("standby connections",
             lambda: all(c.metrics(i)["tls_connections"] >= HOLDERS for i in machines), seconds)


def assert_kept(holders):
    seen = holders.seen()
    assert not seen["lapsed"] and not seen["expired"], seen


@case
def failover_without_handshakes():
    """holders are connected to every replica, so a failover needs no new connection, and a
    planned stop waits until they are connected to a restarted replica again"""
    with new_cell(tls=True) as c:
        holders = Fleet(c).start(HOLDERS)
        wait_for_standbys(c, c.first_machines())
        old = c.wait_master()
        others = [i for i in c.first_machines() if i != old]
        before = settled_handshakes(c, others)
        c.kill(old)
        outlast_leases()
        assert_kept(holders)
        opened = handshakes(c, others) - before
        assert opened <= HOLDERS // 10, f"{opened} handshakes"
        began = time.monotonic()
        c.start(old)
        follower = next(i for i in others if i != c.wait_whole())
        c.chubby("member", "can-stop", "--wait", str(follower))
        assert time.monotonic() - began >= 5, "can-stop left the clients no time"
        wait_for_standbys(c, [old], cases.bound(1))


@case
def removed_ca():
    """a holder whose old certificate is refused returns straight to the master with its renewed
    one, and a holder whose renewed certificate is invalid too reuses its connections"""
    with new_cell(tls=True) as c:
        master = c.wait_master()
        followers = [i for i in c.first_machines() if i != master]
        old, new = c.path("old-ca"), shutil.copytree(c.tls_of("authority"), c.path("new-ca"))
        bundle = f"{c.tls_of('authority')}/clients-ca.crt"
        c.pki("init", old, "--cell", c.name)
        for source, target in (f"{old}/clients-ca.crt", new), (bundle, old):
            with open(f"{target}/clients-ca.crt", "ab") as file:
                file.write(pathlib.Path(source).read_bytes())

        def trust(source):
            for i in c.first_machines():
                os.rename(shutil.copy(source, c.path("bundle")),
                          f"{c.tls_of(i)}/client-port/ca.crt")

        def start_holders(name, count):
            tls = c.tls_of(name)
            c.pki("issue", "client", name, "--pki", old, "--out", tls)
            trust(f"{old}/clients-ca.crt")
            wait_for("the old CA to be trusted", lambda: all(
                c.chubby("ls", "/ls/local", tls=tls, servers=c.clients_at(i),
                         check=False).returncode == 0 for i in c.first_machines()))
            command = "env", f"CHUBBY_TLS={tls}", *C_HOLDER
            return Fleet(c, command, name).start(count, apart_ms=250)

        holders = start_holders("renewed", 8)
        c.pki("renew", c.tls_of("renewed"), "--pki", new)
        before = settled_handshakes(c, followers), handshakes(c, [master])
        trust(bundle)
        outlast_leases()
        opened = handshakes(c, followers) - before[0], handshakes(c, [master]) - before[1]
        # A holder whose handshake is slow also asks the followers.
        cases.assert_timely(opened[0] < holders.count <= opened[1],
                            f"handshakes at the followers and the master: {opened}")
        assert_kept(holders)

        holder = start_holders("invalid", 1)
        c.pki("renew", c.tls_of("invalid"), "--pki", old)
        before = settled_handshakes(c, c.first_machines())
        trust(bundle)
        wait_for("the lease to lapse", lambda: holder.seen()["lapsed"])
        opened = handshakes(c, c.first_machines()) - before
        assert opened <= 2 * len(c.first_machines()), f"{opened} handshakes"


@cases.long_case
def forgotten_standbys():
    """holders keep their locks if a firewall has forgotten their standby connections when the
    master fails"""
    base = ports.free_base(5)
    with new_cell(5, addresses=lambda i: (f"127.0.0.1:{base + i}", None), forwarded=True, tls=True,
                  started=False) as c, contextlib.ExitStack() as stack:
        relays = {i: stack.enter_context(Relay(c.base + i, base + i)) for i in c.first_machines()}
        c.start()
        c.wait_whole()
        holders = Fleet(c).start(HOLDERS, at_once=5)
        wait_for_standbys(c, c.first_machines())
        master = c.wait_master()
        for relay in relays.values():
            relay.forget()
        c.pause(master)
        outlast_leases()
        cases.assert_timely(not holders.seen()["lapsed"], f"holders had to stop: {holders.seen()}")
        c.resume(master)


@case
def outage():
    """no holder is told to stop while the whole cell stands still for 8 s"""
    with new_cell() as c:
        holders, commands = Fleet(c).start(10), []
        for number in range(8):
            commands.append(c.hold_lock(f"/ls/local/job-{number}"))
            time.sleep(0.3)  # Their renewals fall into different phases.
        for i in c.first_machines():
            c.pause(i)
        time.sleep(OUTAGE_S)
        for i in c.first_machines():
            c.resume(i)
        time.sleep(LEASE_S - OUTAGE_S)  # A lease from before the outage has run out by then.
        assert all((p.poll() or 0) >= 0 for p in commands), "chubby lock has crashed"
        cases.assert_timely(
            not holders.seen()["lapsed"] and all(p.poll() is None for p in commands),
            f"holders had to stop: {holders.seen()}")


@case
def frozen_holder():
    """without a lock-delay, a frozen holder is replaced within 15 s"""
    with new_cell() as c:
        holder = c.hold_lock("/ls/local/job", "--lock-delay", "0")
        os.kill(holder.pid, signal.SIGSTOP)
        began = time.monotonic()
        c.chubby("lock", "/ls/local/job", "--", "true")
        took_s = time.monotonic() - began
        assert took_s >= 9, cases.violated(f"the lock moved after {took_s:.1f} s")
        cases.within(15, took_s, "the takeover")


@case
def starved():
    """replicas that run for 0.1 s out of 0.6 s extend the master's lease, and holders keep their
    locks"""
    with new_cell() as c:
        holders = Fleet(c).start(5)
        for i in c.first_machines():
            c.pause(i)
        until = time.monotonic() + LEASE_S + 2
        while time.monotonic() < until:
            for i in c.first_machines():
                c.resume(i)
                time.sleep(0.1)
                c.pause(i)
                time.sleep(0.1)
        for i in c.first_machines():
            c.resume(i)
        assert_kept(holders)
        master = c.wait_master()
        assert c.status()["master"]["lease_ms"] > 400
        assert "lease extended to" in c.chubby("status").stdout
        assert "chubby_current_lease_seconds" in c.page(master, "/metrics")


@case
def lock_delay_continues():
    """a lock-delay ends although the master changes more often than it lasts"""
    with new_cell() as c:
        dead = c.hold_lock("/ls/local/job", "--lease", "2", "--lock-delay", "6")
        os.kill(dead.pid, signal.SIGSTOP)
        began = time.monotonic()
        waiter = subprocess.Popen([cells.CHUBBY, "lock", "/ls/local/job", "--", "true"], env=c.env)
        while waiter.poll() is None:
            assert time.monotonic() - began < 2 * cases.HANG_S, "the lock-delay does not end"
            with contextlib.suppress(subprocess.TimeoutExpired):
                waiter.wait(3)
            c.fail_over()
        assert waiter.returncode == 0
        assert time.monotonic() - began >= 6, cases.violated("the lock-delay was cut short")
