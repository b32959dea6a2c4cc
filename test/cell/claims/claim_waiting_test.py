"""The rule for waiting, and late requests of the gateway and the tool, on real cells.

  --seconds N   the duration of the case `timeouts`
"""
import concurrent.futures
import contextlib
import itertools
import subprocess
import time

from lib import cases
from lib import cell as cells
from lib.cases import case, long_case
from lib.http_gateway import HttpGateway, response_of
from lib.relay import LateRequest, Relay

PATH = "/ls/local/job"
SECONDS = cases.option("seconds", 25 if cases.TIMED else 6)
ids = (f"run-{n:06}" for n in itertools.count())

cases.side_by_side(1 if cases.TIMED else 3)


@contextlib.contextmanager
def relayed(replicas, round_trip_s=0.0, **more):
    """Yields a cell that all clients reach through relays, and those relays."""
    c = cells.Cell(replicas, forwarded=True, web=False, lease_ms=1000,
                   addresses=lambda i: (f"127.0.0.1:{relays[i].port}", None), **more)
    relays = {i: Relay(c.base + i, delay_s=round_trip_s / 2) for i in c.first_machines()}
    with contextlib.ExitStack() as stack:
        for part in *relays.values(), c:
            stack.enter_context(part)
        yield c, relays


def lock(g, path=PATH):
    return g.call("GET", path)[1]


def owners(parties):
    return [party["owner"] for party in parties]


@case
def late_copies():
    """late requests of the gateway and the tool have no effect, even after a change of master"""
    def by_gateway(command, name):
        method, query = ("PUT", {"life": "1h"}) if command == "claim" else ("DELETE", {})
        assert g.call(method, PATH, id=name, **query)[0] == 200

    def by_tool(command, name):
        c.chubby(command, PATH, "--id", name, *(["--for", "1h"] if command == "claim" else []),
                 servers=c.servers)  # The default addresses would bypass the relays.

    with relayed(3, tls=False) as (c, relays), HttpGateway(c) as g:
        # The tool's first request only fetches a stamp.
        for (send, skip), first, moves in itertools.product(
                [(by_gateway, 0), (by_tool, 1)], ["claim", "release"], [False, True]):
            name = next(ids)
            by_gateway("release", name)
            late = LateRequest(name.encode(), skip)
            for relay in relays.values():
                relay.late.append(late)
            send(first, name)
            send("release" if first == "claim" else "claim", name)
            master = c.wait_master()
            for target in [master % 3 + 1, master] if moves else []:
                c.chubby("handover", "to", str(target))
            late.deliver(cases.HANG_S)
            released = g.call("DELETE", PATH, id=name)[1]["released"]
            assert released == (first == "release"), cases.violated(
                f"a late {first} had an effect ({send.__name__}, moves: {moves})")


@case
def early_end():
    """a wait ends before the timeout of a client that waits exactly as long"""
    with cells.Cell(1) as c, HttpGateway(c) as g:
        assert g.call("PUT", PATH, id="holder", life=60)[0] == 200
        began = time.monotonic()
        assert g.call("PUT", PATH, id="waiter", life=60, wait=3)[0] == 409
        took = time.monotonic() - began
    assert took >= 2.45, took
    if took >= 3:
        raise cases.Late(f"the wait took {took:.2f} s")


@case
def timeouts():
    """callers that never release after a timeout use the lock about as often as those that do"""
    def work(path, releases):
        holds = 0
        while time.monotonic() < end:
            name = next(ids)
            status, _ = g.call("PUT", path, id=name, life=30, wait=1)
            assert status in (200, 409), status
            if status == 200:
                holds += 1
                time.sleep(0.2)  # This is the work under the lock.
            if status == 200 or releases:
                g.call("DELETE", path, id=name)
        return holds

    with cells.Cell(3, lease_ms=1000) as c, HttpGateway(c) as g, \
            concurrent.futures.ThreadPoolExecutor(16) as pool:
        end = time.monotonic() + SECONDS
        groups = [[pool.submit(work, f"{PATH}-{releases}", releases) for _ in range(8)]
                  for releases in (False, True)]
        plain, control = (sum(worker.result() for worker in group) for group in groups)
    print(f"{plain} holds in {SECONDS} s, and {control} with a DELETE after each timeout")
    cases.assert_timely(plain >= (0.8 if cases.TIMED else 0.5) * control, (plain, control))


@case
def polling():
    """a caller that polls is passed over at first, keeps its place, and then gets the lock"""
    def poll():
        return g.call("PUT", PATH, id="poller", owner="poller", life="1h", wait="10ms")[0]

    with cells.Cell(1) as c, HttpGateway(c) as g:
        g.call("PUT", PATH, id="first", life="1h")
        began = time.monotonic()
        assert poll() == 409
        waiters = []
        for name in "second", "third":
            waiters.append(g.send("PUT", PATH, id=name, owner=name, life="1h", wait=60))
            cells.wait_for("the waiter", lambda name=name: name in owners(lock(g)["waiters"]))
        g.call("DELETE", PATH, id="first")
        assert response_of(waiters[0])[0] == 200
        time.sleep(2)  # This is the caller's polling interval, which the master learns.
        queue = owners(lock(g)["waiters"])
        cases.assert_if_in_time(queue == ["poller", "third"], time.monotonic() - began, 5, queue)
        assert poll() == 409
        began = time.monotonic()
        g.call("DELETE", PATH, id="second")
        time.sleep(1)
        cases.assert_if_in_time(poll() == 200, time.monotonic() - began, 2, "it was passed again")
        g.call("DELETE", PATH, id="poller")
        assert response_of(waiters[1])[0] == 200


def keep_order(round_trip_s, fault):
    def by_gateway(name, wait):
        while (status := g.call("PUT", PATH, id=name, owner=name, life="1h", wait=wait)[0]) != 200:
            assert status in (409, 503), status

    def by_tool(name):
        subprocess.run([cells.CHUBBY, "claim", PATH, "--id", name, "--owner", name, "--for", "1h"],
                       env=c.env, check=True, stdout=subprocess.DEVNULL, timeout=4 * cases.HANG_S)

    def take_turn(name, wait):
        by_gateway(name, wait) if wait else by_tool(name)
        served.append(name)
        g.call("DELETE", PATH, id=name)

    served, names = [], [next(ids) for _ in range(6)]
    with concurrent.futures.ThreadPoolExecutor(len(names)) as pool, \
            relayed(3, round_trip_s, by_hand=True) as (c, _), HttpGateway(c) as g:
        g.call("PUT", PATH, id="first", life="1h")
        turns = []
        for name, wait in zip(names, itertools.cycle([None, 20, 2])):
            turns.append(pool.submit(take_turn, name, wait))
            cells.wait_for("the waiter", lambda name=name: name in owners(lock(g)["waiters"]))
        fault(c)
        cells.wait_for("the release", lambda: g.call("DELETE", PATH, id="first")[0] == 200)
        for turn in turns:
            turn.result()
    assert served == names, served


@case
def failover():
    """waiters that keep asking keep their order when the master dies, at a round trip of 200 ms"""
    keep_order(0.2, lambda c: c.kill(c.wait_master()))


@long_case
def frozen_master():
    """they also keep it when the master freezes"""
    keep_order(0.2, lambda c: c.pause(c.wait_master()))
