"""A real cell with gray faults: slow disks, and thin, long or defective links.

    with GrayCell(3) as c:
        c.set_sync_time(0.3, 1, 2)         # of replicas 1 and 2; without numbers, of all
        c.set_links(rate=100 * MBIT)       # all links between replicas
        c.set_links(of=3, delay_s=0.14)    # those from and to replica 3
        c.link[1, 2].mtu = 8000            # one direction: see relay.Link
        print(c.received(2))

A fault lasts until the test changes it, also across restarts. The test needs `stall_shim`.
"""
from __future__ import annotations

import contextlib
import itertools
import os
import socket
import struct
from typing import Any, Iterable

from lib import cell as cells
from lib import clock_shim, ports
from lib.relay import Link, Relay

MBIT = 125_000  # in bytes a second
CLIENTS = 0     # stands for all clients in the keys of GrayCell.link
SHIM = os.path.join(os.path.dirname(clock_shim.SHIM), "libstall_shim.so")
SOURCES = {i: f"127.0.0.{10 + i}" for i in range(1, ports.PER_BASE + 1)}


class GrayCell(cells.Cell):
    """A Cell by hand, with the shipped default settings unless `lease_ms` is given.

    Replicas reach each other through relays, unless `peer_links` is false. With `client_links`,
    clients do too, over link[CLIENTS, i] and link[i, CLIENTS]. The methods of Cell ask the replicas
    directly first: pass `servers=c.servers` to chubby() to use only the links."""

    def __init__(self, replicas: int = 3, options: Iterable[str] = (), *, peer_links: bool = True,
                 client_links: bool = False, lease_ms: int | None = cells.DEFAULTS,
                 **more: Any) -> None:
        cells.needs_plain_build("cannot be loaded after a shim")
        assert os.path.exists(SHIM), f"{SHIM} is not built"
        super().__init__(replicas, options, lease_ms=lease_ms, forwarded=True, addresses=lambda i: (
            self.relayed(i, 0) if client_links else None,
            self.relayed(i, 100) if peer_links else None), **more)
        self.link = {pair: Link() for pair in itertools.product((CLIENTS, *SOURCES), repeat=2)}
        self.relays: dict[int, Relay] = {}  # by the port of the replica
        self.open_relays = contextlib.ExitStack()

    def __exit__(self, kind: Any, value: Any, trace: Any) -> None:
        with self.open_relays:
            self.heal()
            super().__exit__(kind, value, trace)

    def relayed(self, i: int, offset: int) -> str:
        def links(host: str) -> tuple[Link, Link]:
            source = next((j for j, address in SOURCES.items() if address == host), CLIENTS)
            return self.link[source, i], self.link[i, source]
        port = self.base + offset + i
        if port not in self.relays:
            self.relays[port] = self.open_relays.enter_context(Relay(port, links=links))
        return f"127.0.0.1:{self.relays[port].port}"

    def machine_file(self, i: int) -> str:
        """Returns the file with the `struct machine` of programs/stall_shim.c."""
        path = self.path(f"machine-{i}")
        with contextlib.suppress(FileExistsError), open(path, "xb") as f:
            f.write(struct.pack("I", 0) + socket.inet_aton(SOURCES[i]))
        return path

    def start_by_hand(self, i: int, options: list[str], how: dict[str, Any]) -> None:
        env = dict(how.get("env", os.environ), STALL_SHIM_MACHINE=self.machine_file(i))
        earlier = env.get("LD_PRELOAD", "")
        env.update(cells.preloading(SHIM, env))
        env["LD_PRELOAD"] = f"{earlier} {env['LD_PRELOAD']}".strip()
        # Otherwise the peers learn where it listens, and bypass a relay that does not answer.
        options = ["--advertise-peer", self.peers_at(i), *options]
        super().start_by_hand(i, options, {**how, "env": env})

    def others(self, *machines: int) -> list[int]:
        return [i for i in self.first_machines() if i not in machines]

    def set_sync_time(self, seconds: float, *machines: int) -> None:
        for i in machines or SOURCES:
            with open(self.machine_file(i), "r+b") as f:
                f.write(struct.pack("I", round(seconds * 1000)))

    def set_links(self, of: int | None = None, **faults: float | None) -> None:
        """Sets attributes of both directions of all links between replicas, or of one replica's."""
        assert set(faults) <= {"delay_s", "rate", "mtu"}, faults
        for pair in itertools.permutations(SOURCES, 2):
            if of is None or of in pair:
                vars(self.link[pair]).update(faults)

    def heal(self) -> None:
        self.set_sync_time(0)
        for link in self.link.values():
            link.delay_s, link.rate, link.mtu = 0.0, None, None

    def received(self, i: int) -> int:
        """Returns the bytes that the other replicas have sent to this one so far."""
        return sum(self.link[source, i].carried for source in SOURCES)
