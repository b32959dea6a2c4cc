"""Replicas and clients that are far apart, with a relay before each port that holds bytes back."""
import contextlib
import json

from lib import cases
from lib import cell as cells
from lib import ports
from lib.cases import case
from lib.doctor import doctor, found
from lib.relay import Relay


@contextlib.contextmanager
def distant(one_way_s, lease_ms, *options):
    """Three replicas. Each is dialled at a relay, which leads to the port that it listens on."""
    base = ports.free_base(3)
    with cells.Cell(3, options, addresses=lambda i: (None, f"127.0.0.1:{base + i}"), started=False,
                    forwarded=True, lease_ms=lease_ms) as c, contextlib.ExitStack() as relays:
        for i in 1, 2, 3:
            relays.enter_context(Relay(c.base + 100 + i, base + i, one_way_s))
        c.start(1, 2, 3)
        yield c


@case
def serves():
    """replicas with round trips of 160 ms elect a master, and another one when it is killed"""
    with distant(0.08, cells.DEFAULTS) as c:
        c.wait_whole()
        c.chubby("put", "/ls/local/a", "before")
        (fine,) = cells.wait_for("the round trip", lambda: found(doctor(c)[2], "distance", "ok"))
        assert int(fine["finding"].split()[-2]) >= 160, fine
        c.kill(c.wait_master())
        assert c.chubby("cat", "--timeout", "60", "/ls/local/a").stdout.strip() == "before", \
            cases.violated("a write was lost")


@case
def too_far():
    """at 500 ms the usual lease is extended, and status, doctor and the log recommend a lease"""
    with distant(0.25, cells.DEFAULTS) as c:
        for i in 1, 2, 3:
            cells.wait_for("the warning", lambda at=i: "too long for lease-ms = 400" in c.log(at))
        c.chubby("put", "--timeout", "60", "/ls/local/a", "text", timeout=70)
        status = c.chubby("status").stdout
        assert "lease extended to" in status and "set lease-ms = " in status, status
        assert "the round trip to replica" in status, status
        (wrong,) = found(doctor(c)[2], "distance", "wrong")
        assert "round trips" in wrong["finding"] and "set lease-ms = " in wrong["advice"], wrong


@case
def beyond_the_longest_lease():
    """if even an extended lease is too short, status says why the cell has no master"""
    with distant(0.45, 100, "--heartbeat-ms", "25") as c:
        def explained():
            status = c.chubby("status", check=False)
            return status.returncode == 69 and "set lease-ms = " in status.stderr
        cells.wait_for("the explanation", explained)


@case
def distant_operator():
    """an operator's command gets its answer from a server whose round trip takes over a second"""
    with cells.Cell(1) as c, Relay(c.base + 1, delay_s=0.6) as relay:
        told = c.chubby("sessions", "--json", "--timeout", "30", "--servers",
                        f"127.0.0.1:{relay.port}")
        assert "sessions" in json.loads(told.stdout), told


@case
def distant_handshake():
    """an operator's command stays with a server whose handshake and answer take over a second"""
    with cells.Cell(1, tls=True) as c:
        def stays():
            with Relay(c.base + 1, delay_s=0.27) as first, Relay(c.base + 1) as second:
                c.chubby("sessions", "--servers", f"127.0.0.1:{first.port},127.0.0.1:{second.port}")
                return second.accepted == 0
        # On a busy machine the first server may really be too late.
        assert any(stays() for _ in range(5))


@case
def slow_master():
    """a master whose answer is late is asked again as soon as another server names it"""
    with cells.Cell(5, ("--heartbeat-ms", "100"), lease_ms=10000) as c:
        master = c.master()
        follower, *others = (i for i in range(1, 6) if i != master)
        with Relay(c.base + follower) as second, Relay(c.base + follower) as third:
            for i in others:
                c.pause(i)
            servers = ",".join(f"127.0.0.1:{p}" for p in (c.base + master, second.port, third.port))
            late = c.chubby("history-limits", "--holds", "2000", "--timeout", "2.5", "--servers",
                            servers, check=False)
            assert late.returncode == 69 and third.accepted == 0, (late, third.accepted)


@case
def distant_refusal():
    """a distant master's refusal is told, not the timeout of a last attempt that had no chance"""
    with cells.Cell(3, tls=False) as c:
        master = c.master()
        with Relay(c.base + master, delay_s=0.3) as relay:
            said = (c.chubby("member", "replace", str(master % 3 + 1), "--timeout", "2",
                             "--servers", f"127.0.0.1:{relay.port}", check=False).stderr
                    for _ in range(3))
            assert any("stop it before its disk is replaced" in each for each in said)
