"""A master that none of its clients reaches, though the other replicas do: one of those leads."""
import contextlib
import threading
import time

from lib import cases, ports
from lib import cell as cells
from lib.cases import case
from lib.raw import Raw, pb
from lib.relay import Relay

REPLICAS = 3
# A master that has hardly begun stays: its clients may be on their way.
SETTLED_S = 11
# This is long enough for a master to test its clients twice, and well below a session's lease.
CUT_S = 8
DISPLACED = "no client reaches this replica"


@contextlib.contextmanager
def with_relays():
    """Clients reach each replica by a relay of its own, where the cell says that it is."""
    base = ports.free_base(REPLICAS)
    with cells.Cell(REPLICAS, addresses=lambda i: (f"127.0.0.1:{base + i}", None),
                    forwarded=True, lease_ms=cells.DEFAULTS) as c, contextlib.ExitStack() as stack:
        yield c, {i: stack.enter_context(Relay(c.base + i, base + i)) for i in c.first_machines()}


def stays(c, master, seconds):
    def handovers():
        return sum(c.log(i).count(DISPLACED) for i in c.first_machines())
    before = handovers()
    threading.Event().wait(seconds)
    assert handovers() == before, "a master that its clients reach has handed over"
    if c.wait_master() != master:
        raise cases.Late(f"replica {master} was replaced for another reason")
    return master


def count(c, number):
    return int(c.chubby("cat", f"/ls/local/own-{number}").stdout.split()[0])


@case
def all_are_cut_off():
    """all clients lose the master, and the replicas hear it: another one leads, and stays"""
    with with_relays() as (c, relays):
        clients = [c.worker(i, 600, "own") for i in range(3)]
        master = stays(c, c.wait_master(), SETTLED_S)
        relays[master].open.clear()
        new = c.wait_master(cases.bound(15), other_than=master)
        before = [count(c, i) for i in range(3)]
        cells.wait_for("all clients to go on", lambda: all(
            count(c, i) > before[i] for i in range(3)), 20)
        relays[master].open.set()
        stays(c, new, SETTLED_S + 5)
        for p in clients:
            p.terminate()
        cells.finish(clients)


@case
def one_is_cut_off():
    """one client loses the master, and another reaches it: the master stays"""
    with with_relays() as (c, relays):
        far = c.worker(1, 600, "own")
        master = stays(c, c.wait_master(), SETTLED_S)
        near = c.worker(2, 600, "own", servers=c.loopback(master))  # so it needs no relay
        cells.wait_for("the near client", lambda: c.chubby(
            "cat", "/ls/local/own-2", check=False).returncode == 0)
        relays[master].open.clear()
        stays(c, master, CUT_S)
        relays[master].open.set()
        before = count(c, 1)
        cells.wait_for("the far client to go on", lambda: count(c, 1) > before, 20)
        for p in (far, near):
            p.terminate()
        cells.finish([far, near])


@case
def new_clients_are_cut_off():
    """short jobs, none of which has a session yet, displace a master that they cannot reach"""
    with with_relays() as (c, relays):
        master = c.wait_whole()
        through_relays = ",".join(f"127.0.0.1:{r.port}" for r in relays.values())
        relays[master].open.clear()
        cells.wait_for("a job to get a lock", lambda: c.chubby(
            "lock", "--timeout", "5", "/ls/local/job", "--", "true", servers=through_relays,
            check=False).returncode == 0)
        if DISPLACED not in c.log(master):
            raise cases.Late(f"replica {master} was replaced for another reason")


@cases.nightly_case
def misconfigured_client():
    """in an idle cell, a client that asks the followers and never reaches a master moves it once"""
    with cells.Cell(REPLICAS, lease_ms=cells.DEFAULTS) as c, contextlib.ExitStack() as stack:
        replicas = {i: stack.enter_context(contextlib.closing(Raw(c.clients_at(i))))
                    for i in c.first_machines()}

        def ask_and_count_moves():
            follower = c.wait_master() % REPLICAS + 1
            replicas[follower].call("FindMaster", pb.FindMasterRequest())
            return sum(c.log(i).count(DISPLACED) for i in replicas)

        cells.wait_for("the first handover", ask_and_count_moves)
        until = time.monotonic() + SETTLED_S + 3
        while time.monotonic() < until:
            assert ask_and_count_moves() == 1
            threading.Event().wait(0.3)
