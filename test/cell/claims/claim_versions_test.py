"""Claims during a rolling upgrade, and the tool of an earlier release on a cell with claims.

usage: test/cell/run claim_versions --release 252e475 [--libraries A,B] [CASE...]
"""
import concurrent.futures
import json
import os
import subprocess
import time

from claimants import PATH, Curl, Library, SessionLock, Tool, build_drivers
from lib import cases, release
from lib import cell as cells
from lib.cases import case
from lib.http_gateway import HttpGateway


def failure_of(call, *arguments):
    try:
        return f"unexpected success: {call(*arguments)}"
    except AssertionError as failure:
        return str(failure)


def check_refusals(clients):
    for name, client in clients.items():
        for call in (client.claim, "a", 60), (client.extend, "a", 60, 1), (client.release, "a"):
            began = time.monotonic()
            message = failure_of(*call)
            assert "chubby upgrade finish" in message, f"{name}, {call[0].__name__}: {message}"
            cases.within(2, time.monotonic() - began, f"the refusal for {name}")


def upgrade(c, i):
    c.stop(i)
    del c.programs[i]
    c.start(i)
    c.wait_whole()


@case
def rolling_upgrade():
    """every client explains that claims need the upgrade, keeps its session, and works afterward"""
    old, drivers = os.path.join(release.built(), "daemon", "chubbyd"), build_drivers()
    c = cells.Cell(3, maker=old, web=False, lease_ms=1000)
    c.programs = dict.fromkeys(c.first_machines(), old)
    with c, HttpGateway(c) as gateway:
        libraries = {name: Library(c, command) for name, command in drivers.items()}
        tokens = [lib.driver.lock("own", f"/ls/local/{name}") for name, lib in libraries.items()]
        clients = {"shell": Tool(c), "curl": Curl(gateway), **libraries}
        check_refusals(clients)
        for i in c.first_machines():
            upgrade(c, i)
            check_refusals(clients)
        c.chubby("upgrade", "finish")

        # Each claim is passed on, so that another kind of client extends and releases it.
        ring = list(clients.values())
        for name, first, second in zip(clients, ring, ring[1:] + ring[:1]):
            assert second.extend(name, 3600, first.claim(name, 3600))
            second.release(name)
        assert all(lib.driver.holds("own") for lib in libraries.values())
        assert sorted(h["token"] for lock in c.locks() for h in lock["holders"]) == tokens
        c.settle()


@case
def old_tool():
    """an earlier tool lists claims, queues behind them, and revokes them"""
    tool = os.path.join(release.built(), "cli", "chubby")
    with concurrent.futures.ThreadPoolExecutor() as pool, cells.Cell(1) as c:
        def old(*words):
            r = subprocess.run([tool, *words], env=c.env, capture_output=True, text=True,
                               timeout=cases.HANG_S, check=False)
            assert r.returncode == 0 and "secret" not in r.stdout + r.stderr, r
            return r.stdout

        def wait_waiters(count):
            cells.wait_for(f"{count} waiters",
                           lambda: json.loads(old("who", "--json", PATH))["waiter_count"] == count)

        new, session = Tool(c), SessionLock(c, tool)
        expired, held = new.claim("secret-1", 1), new.claim("secret-2", 3600)
        locked = pool.submit(session.claim)
        wait_waiters(1)
        claimed = pool.submit(new.claim, "secret-3", 3600)
        wait_waiters(2)
        for form in (), ("--json",):
            assert str(held) in old("who", PATH, *form) and PATH in old("locks", *form)
            assert str(expired) in old("history", PATH, *form)
            for command in "sessions", "deadlocks", "status":
                old(command, *form)
        old("revoke", "--yes", PATH)
        assert not new.extend("secret-2", 60, held)
        assert locked.result() > held and not claimed.done()
        session.release()
        assert claimed.result() > locked.result()
