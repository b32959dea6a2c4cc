"""Replicas and clients that are far apart, with a relay before each port that holds bytes back."""
import contextlib
import json

from lib import cell as cells
from lib.doctor import doctor, found
from lib.machines import Machines
from lib.relay import Relay


class Distant(Machines):
    """Three replicas. Each is dialled at a relay, which leads to the port that it listens on."""

    def __init__(self, one_way_s, *options):
        self.ports = cells.free_base(3)
        super().__init__(3, *options)
        self.relays = contextlib.ExitStack()
        common = self.options
        for i in 1, 2, 3:
            self.relays.enter_context(Relay(self.ports + 200 + i, self.ports + 100 + i, one_way_s))
            self.options = [*common, "--listen-peer", f"127.0.0.1:{self.ports + 200 + i}"]
            self.start(i)

    def __exit__(self, *how):
        super().__exit__(*how)
        self.relays.close()
        cells.release_base(self.ports)

    def clients_at(self, i):
        return f"127.0.0.1:{self.ports + i}"

    def peers_at(self, i):
        return f"127.0.0.1:{self.ports + 100 + i}"


def serves():
    """replicas with round trips of 160 ms elect a master, and another one when it is killed"""
    with Distant(0.08, "--lease-ms", "2000") as c:
        c.wait_whole()
        c.chubby("put", "/ls/local/a", "before")
        (fine,) = cells.wait_for("the round trip", lambda: found(doctor(c)[2], "distance", "ok"))
        assert int(fine["finding"].split()[-2]) >= 160, fine
        c.kill(c.master())
        assert c.chubby("cat", "--timeout", "60", "/ls/local/a").stdout.strip() == "before"


def too_far():
    """at 500 ms with the usual lease, status, doctor and the log name the round trip and lease"""
    with Distant(0.25) as c:
        for i in 1, 2, 3:
            cells.wait_for("the warning", lambda at=i: "too long for lease-ms = 400" in c.log(at))
        status = c.chubby("status", check=False)
        assert status.returncode == 69 and "set lease-ms = " in status.stderr, status
        assert "the round trip to replica" in status.stdout, status
        (wrong,) = found(doctor(c)[2], "distance", "wrong")
        assert "round trips" in wrong["finding"] and "set lease-ms = " in wrong["advice"], wrong


def distant_operator():
    """an operator's command gets its answer from a server whose round trip takes over a second"""
    with cells.Cell(1) as c, Relay(c.base + 1, delay_s=0.6) as relay:
        told = c.chubby("sessions", "--json", "--timeout", "30", "--servers",
                        f"127.0.0.1:{relay.port}")
        assert "sessions" in json.loads(told.stdout), told


def distant_handshake():
    """an operator's command stays with a server whose handshake and answer take over a second"""
    with cells.Cell(1, tls=True) as c:
        def stays():
            with Relay(c.base + 1, delay_s=0.27) as first, Relay(c.base + 1) as second:
                c.chubby("sessions", "--servers", f"127.0.0.1:{first.port},127.0.0.1:{second.port}")
                return second.accepted == 0
        # On a busy machine the first server may really be too late.
        assert any(stays() for _ in range(5))


def slow_master():
    """a master whose answer is late is asked again as soon as another server names it"""
    with cells.Cell(5, ["--lease-ms", "10000"]) as c:
        master = c.master()
        follower, *others = (i for i in range(1, 6) if i != master)
        with Relay(c.base + follower) as second, Relay(c.base + follower) as third:
            for i in others:
                c.pause(i)
            servers = ",".join(f"127.0.0.1:{p}" for p in (c.base + master, second.port, third.port))
            late = c.chubby("history-limits", "--holds", "2000", "--timeout", "2.5", "--servers",
                            servers, check=False)
            assert late.returncode == 69 and third.accepted == 0, (late, third.accepted)


def distant_refusal():
    """a distant master's refusal is told, not the timeout of a last attempt that had no chance"""
    with cells.Cell(3, ["--lease-ms", "2000"], tls=False) as c:
        master = c.master()
        with Relay(c.base + master, delay_s=0.3) as relay:
            said = (c.chubby("member", "replace", str(master % 3 + 1), "--timeout", "2",
                             "--servers", f"127.0.0.1:{relay.port}", check=False).stderr
                    for _ in range(3))
            assert any("stop it before its disk is replaced" in each for each in said)


if __name__ == "__main__":
    cells.run(serves, too_far, distant_operator, distant_handshake, slow_master, distant_refusal)
