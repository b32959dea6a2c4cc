"""The scene of names_test.py: a cell whose members have DNS names, in a private network.

Replica i advertises lock<i>.test, which leads to a relay. A replica therefore moves to another
address without a restart. The replicas use literal addresses, and the judge uses other names,
so that every DNS question about lock<i>.test comes from the driver.
"""
from __future__ import annotations

import contextlib
import ctypes
import json
import socket
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Iterable, Iterator

from lib import cases, names_world, production, raw
from lib import cell as cells
from lib.firewall import Firewall
from lib.relay import Relay
from scene import ANSWER_S, MASTER_LEASE_MS, PATH, Program, Scene
from suite import USUAL_S

PORT = 7401
REPLICAS = 1, 2, 3
SHARED_NAME = "cell.test"  # Every replica's certificate also has this name.
TOOL_DOMAIN = "tool"
DOWN = "127.0.1.200/29"  # Packets to these addresses are dropped.
# A resolver asks for IPv4 and IPv6 addresses separately, within this time.
BOTH_FAMILIES_S = 0.2


def name_of(i: int) -> str:
    return f"lock{i}.test"


class NamedCell(cells.Cell):
    def certify_replica(self, i: int) -> None:
        self.certificate(i, "replica", str(i), f"{name_of(i)},{SHARED_NAME},127.0.0.1")

    def env_for(self, *arguments: str) -> dict[str, str]:
        """Some commands of the tool look members up. A search domain marks their questions."""
        return {**super().env_for(*arguments), "LOCALDOMAIN": TOOL_DOMAIN, "RES_OPTIONS": "ndots:2"}


class NamedScene(Scene):
    """Moves this process to new network and mount namespaces. It must not have threads yet."""

    def __init__(self, tls: bool = True, lease_s: int = USUAL_S,
                 master_lease_ms: int = MASTER_LEASE_MS) -> None:
        self.firewall, self.down = Firewall(), [DOWN]
        production.check(ctypes.CDLL(None, use_errno=True).unshare(production.CLONE_NEWNS))
        names_world.run("mount", "--make-rprivate", "/")
        self.names = names_world.Names()
        self.names.hosts({socket.gethostname(): "127.0.0.1"})
        self.lease_s, self.drivers, self.excuse, self.locks = lease_s, [], None, 0
        self.cell = NamedCell(len(REPLICAS), tls=tls, lease_ms=master_lease_ms, forwarded=True,
                              addresses=lambda i: (f"{name_of(i)}:{PORT}", None))
        self.was_election_slow = False
        self.relays: dict[int, Relay] = {}
        for i in REPLICAS:
            self.listen(i, f"127.0.1.{i}")
        self.power_off()

    @contextlib.contextmanager
    def playing(self) -> Iterator[NamedScene]:
        try:
            with super().playing():
                self.forget_questions()
                yield self
        finally:
            self.names.unmount()

    def start(self, command: list[str], hosts: Iterable[str]) -> Program:
        driver = self.start_driver(command, CHUBBY_SERVERS=",".join(f"{h}:{PORT}" for h in hosts))
        driver.expect("-", "ready")
        return driver

    # -- the judge ---------------------------------------------------------------------------

    def master(self) -> int:
        def only_master() -> Any:
            found = [i for i in self.cell.expected() if self.cell.metrics(i).get("is_master")]
            return len(found) == 1 and found[0]
        return cells.wait_for("a master", only_master)

    def followers(self) -> list[int]:
        return sorted(set(REPLICAS) - {self.master()})

    def direct(self) -> str:
        """A follower would refer the judge to the master's name."""
        return self.cell.loopback(self.master())

    def assert_reconnects(self, driver: Program, token: int) -> None:
        """A further lock shows that the driver has reached the master, and renewed its lease."""
        self.locks += 1
        driver.send("lock", f"n{self.locks}", f"{PATH}-{self.locks}")
        answer = driver.take(None, "granted", "failed", "lost")
        cases.assert_timely(answer[1] != "failed" or not self.was_election_slow,
                            "the lock has failed after a slow election")
        assert answer[1] != "failed", f"in place of a grant: {' '.join(answer)}"
        cases.assert_timely(answer[1] != "lost" and driver.holds("a") and
                            not driver.said(None, "lost"), "the driver reports a loss")
        assert self.tokens() == [token] and self.tokens(f"{PATH}-{self.locks}") == [int(answer[2])]

    # -- DNS ---------------------------------------------------------------------------------

    def address_of(self, i: int) -> str:
        return self.relays[i].listener.getsockname()[0]

    def forget_questions(self) -> None:
        self.names.asked_at.clear()
        self.names.answered_at.clear()

    def wait_resolved(self, seconds: float = ANSWER_S) -> None:
        """Waits until DNS has told the driver the present address of every member."""
        def is_resolved() -> bool:
            times = [self.names.answered_at.get((name_of(i), self.address_of(i)))
                     for i in self.relays]
            return all(at and time.monotonic() - at > BOTH_FAMILIES_S for at in times)
        cells.wait_for("a lookup of every member", is_resolved, seconds)

    def add_sessions(self, count: int) -> None:
        """Makes the cell large for a minute."""
        request = raw.pb.CreateSessionRequest(lease_ms=60000)
        master = raw.Raw(self.direct(), tls=self.cell.env["CHUBBY_TLS"])

        def is_created() -> bool:
            """A new master runs for election again if a rival has promised a higher ballot."""
            outcome = master.call("CreateSession", request)
            assert outcome.status == raw.Code.OK or outcome.code == "NOT_MASTER", str(outcome)
            return bool(outcome.status == raw.Code.OK)
        with contextlib.closing(master), ThreadPoolExecutor(16) as pool:
            list(pool.map(lambda _: cells.wait_for("a session", is_created), range(count)))

    # -- faults ------------------------------------------------------------------------------

    def listen(self, i: int, address: str) -> None:
        self.relays[i] = Relay(self.cell.base + i, PORT, host=address)
        self.names.dns[name_of(i)] = self.names.dns[f"{name_of(i)}.{TOOL_DOMAIN}"] = address

    def power_off(self, *addresses: str) -> None:
        self.down += addresses
        self.firewall.apply(*(f"-d {address} -j DROP" for address in self.down))

    def move(self, i: int) -> Relay:
        """Gives the replica a new address. Returns the relay at the old one, which still works."""
        old = self.relays[i]
        self.listen(i, f"127.0.2.{i}")
        return old

    def add_replica(self, resolved_s: float) -> int:
        """Returns a new member when it votes. The driver must look it up within `resolved_s`, and
        before it starts: its promotion begins a new epoch, which makes every client search."""
        new, cell = len(self.relays) + 1, self.cell
        self.listen(new, f"127.0.1.{new}")
        cell.certify_replica(new)
        added = self.tool("member", "add", cell.clients_at(new), cell.peers_at(new), "--json")
        self.wait_resolved(resolved_s)
        subprocess.run([cells.CHUBBYD, "join", "--data", cell.directory(new), "--from",
                        self.direct(), "--token", json.loads(added.stdout)["token"],
                        *cell.tls_options(new)[:2]], check=True, timeout=ANSWER_S)
        master = self.direct()  # This needs the metrics of every replica that has been started.
        cell.start(new)
        cells.wait_for("the new replica to vote", lambda: any(
            m["replica"] == new and m["voting"]
            for m in json.loads(
                cell.chubby("member", "--json", servers=master, check=False).stdout or "[]")))
        return new

    def hand_over(self, to: int) -> None:
        """Moves the master, and breaks all connections, so that a client must dial that replica."""
        def has_moved() -> bool:
            if self.master() != to:
                self.tool("handover", "to", str(to), "--timeout", "2s", check=False)
            return self.master() == to
        cells.wait_for(f"replica {to} to be the master", has_moved)
        self.mend()

    def fail_over(self) -> None:
        """Kills the master, and breaks all connections, so that the driver must dial again."""
        master, began = self.master(), time.monotonic()
        self.cell.kill(master)
        self.mend()
        self.master()
        self.was_election_slow = time.monotonic() - began > self.lease_s / 3
