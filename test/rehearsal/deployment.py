"""The system under test: five replicas in the production profile, and two gateways.

Each machine has its own network namespace, volume and memory limit. A sixth machine is the spare
for replacements. Methods take machine numbers, which differ from replica IDs after a replacement.
"""
from __future__ import annotations

import concurrent.futures
import os
import re
import shutil
import subprocess
import threading
import time
from typing import Any, Sequence

from lib import cell as cells
from lib import processes, production
from lib.firewall import PacketFilter
from lib.http_gateway import HttpGateway
import replicas
import world

import name_server
from timeline import PATIENCE_S

MIB = 1 << 20
MEMORY_BYTES, DISK_BYTES = 512 * MIB, 256 * MIB
MACHINES = range(1, replicas.COUNT + 2)
HEALTHY_SYNC_S = 0.001  # The volumes are in memory, so the shim adds the latency of an SSD.
SESSION_LEASE_S = 12  # This is the default of all clients.
APPLICATIONS = (production.APPLICATION, "bystander", "fleet", "forgotten", "gateway", "neighbour",
                "shop")
LIMITED = ["prlimit", f"--data={MEMORY_BYTES}"]


class Gateway(HttpGateway):
    """Serves ZooKeeper and HTTP clients."""

    serves = "serves ZooKeeper's clients at"

    def __init__(self, cell: Deployment, name: str) -> None:
        super().__init__(cell, "--tls", cell.client_env("gateway")["CHUBBY_TLS"])
        self.name, self.program = name, cell.maker
        self.zookeeper = f"127.0.0.1:{self.base + 101}"

    def command(self) -> list[str]:
        return [*LIMITED, self.program, "gateway", "--zookeeper", self.zookeeper,
                "--http", self.address, "--listen-web", self.web, *self.flags]


class Deployment(cells.Cell):
    def __init__(self, earlier: str) -> None:
        production.select()
        self.network = world.Network(len(MACHINES))
        self.names = name_server.start({i: world.address(i) for i in MACHINES})
        self.dns_needed = threading.Lock()  # A client that starts has no addresses yet.
        super().__init__(
            started=False, maker=f"{earlier}/daemon/chubbyd",
            inside=lambda i: self.network.inside(i) + LIMITED)
        self.earlier_tool = f"{earlier}/cli/chubby"
        self.programs = dict.fromkeys(self.first_machines(), self.maker)
        self.ids = {i: i for i in self.first_machines()}  # the replica on each member machine
        self.disks = {i: replicas.Control(self.path(f"control-{i}")) for i in MACHINES}
        self.gateways: list[Gateway] = []
        self.signalled: set[subprocess.Popen[Any]] = set()  # Only these daemons may exit.

    def launch(self) -> None:
        self.start()
        for i in self.ids:
            assert self.disks[i].path in processes.proc(self.pid(i), "maps"), \
                f"machine {i} has not loaded the shim that slows its disk"
        self.chubby("put", f"/ls/local/acl/{production.APPLICATION}",
                    "\n".join(f"spiffe://local/client/{name}" for name in APPLICATIONS),
                    tls=self.tls_of("administrator"))
        self.gateways = [Gateway(self, f"gateway {n}") for n in (1, 2)]
        for gateway in self.gateways:
            gateway.start()

    def __exit__(self, kind: Any, value: Any, trace: Any) -> None:
        """Leaves the logs and histories to the caller, together with a copy of each volume."""
        self.end_clients()
        self.kill(*self.running)
        for i in MACHINES:
            shutil.copytree(self.volume(i), self.path(f"kept-{i}"))
            world.run("umount", "--lazy", self.volume(i))

    def usual_address(self, i: int, offset: int) -> str:
        return f"{production.name_of(i)}:{7401 + offset}"

    def volume(self, i: int) -> str:
        return self.path(f"volume-{i}")

    def directory(self, i: int) -> str:
        return f"{self.volume(i)}/data"

    def take_directories(self, out: str, *machines: int) -> None:
        for i in MACHINES:
            os.mkdir(self.volume(i))
            world.run("mount", "-t", "tmpfs", "-o", f"size={DISK_BYTES}", "none", self.volume(i))
            self.disks[i].sync_takes(HEALTHY_SYNC_S)
        for i in machines:
            shutil.move(f"{out}/{i}", self.directory(i))

    def start_by_hand(self, i: int, options: list[str], how: dict[str, Any]) -> None:
        production.give_to(i, self.disks[i].path)
        super().start_by_hand(i, options, {"env": {
            "PATH": os.environ["PATH"], "CHAOS_CONTROL": self.disks[i].path,
            **cells.preloading(production.public_copy(replicas.SHIM, self.data), {})}})

    def end(self, machines: Sequence[int], how: int) -> None:
        for i in machines:
            self.expect_exit(self.running[i])
        super().end(machines, how)

    def expect_exit(self, process: subprocess.Popen[Any]) -> None:
        if process.poll() is None:
            self.signalled.add(process)

    def set_link(self, i: int, kbit: int | None) -> None:
        """Limits the machine's bandwidth in both directions, or removes the limit."""
        if kbit:
            self.network.slow(i, kbit)
            world.run("tc", "qdisc", "add", "dev", f"v{i}", *world.bottleneck(kbit))
        else:
            self.network.fast(i)
            world.run("tc", "qdisc", "del", "dev", f"v{i}", "root")

    def drop_packets(self, share: float, seconds: float) -> int:
        """Drops this share of the packets that reach the clients or any machine over the network.
        Returns the kernel's count of them."""
        def drop(inside: list[str]) -> int:
            rules, until = PacketFilter(inside), time.monotonic() + seconds
            rules.apply(f"! -i lo -m statistic --mode random --probability {share} -j DROP")
            try:
                time.sleep(max(0.0, until - time.monotonic()))
                return rules.dropped()
            finally:
                rules.apply()
        with concurrent.futures.ThreadPoolExecutor(1 + len(MACHINES)) as pool:
            clients, *machines = pool.map(drop, [[], *map(self.network.inside, MACHINES)])
        # One machine is the spare, and an operation may have stopped another.
        assert clients and machines.count(0) <= 2, \
            f"the kernel dropped {clients} packets for the clients, and {machines} for the machines"
        return clients + sum(machines)

    def daemons(self) -> dict[str, subprocess.Popen[Any]]:
        return {**{f"machine {i}": process for i, process in self.running.copy().items()},
                **{g.name: process for g in self.gateways if (process := g.process)}}

    def alive(self) -> str:
        return ",".join(map(self.clients_at, list(self.ids)))

    def client_env(self, name: str) -> dict[str, str]:
        """Returns the environment of a client that has its own certificate, and no role."""
        if not os.path.exists(self.tls_of(name)):
            self.certificate(name)
        return dict(self.env, CHUBBY_TLS=self.tls_of(name))

    def without_dns(self) -> list[str]:
        """Returns the words before a command that is to find the machines in /etc/hosts."""
        with open(self.path("hosts"), "w", encoding="ascii") as file:
            file.writelines(f"{address} {name}\n" for name, address in self.names.dns.items())
        return ["unshare", "--mount", "sh", "-c",
                'umount /etc/hosts && mount --bind "$0" /etc/hosts && exec "$@"',
                self.path("hosts")]

    def master_machine(self) -> int | None:
        master = self.master()
        return next((i for i, number in self.ids.copy().items() if number == master), None)

    def page(self, i: int, path: str) -> str:
        """Returns an empty text unless the machine answers with success."""
        try:
            with self.web_client("observer").open(f"https://{self.web_at(i)}{path}",
                                                  timeout=2) as answer:
                return answer.read().decode()
        except OSError:
            return ""

    def certificate_days(self, i: int) -> list[int]:
        return [round(float(seconds) / 86400) for seconds in re.findall(
            r"(?m)^chubby_certificate_expires_seconds\S* (\S+)$", self.page(i, "/metrics"))]

    def wait_serving(self, i: int) -> None:
        """Waits until the replica votes, and has everything that is committed now."""
        status = self.wait_status("a master", lambda s: s["master"], PATIENCE_S)
        revision = max(r.get("revision") or 0 for r in status["replicas"])
        cells.wait_for(f"machine {i} to catch up", lambda: any(
            r["id"] == self.ids[i] and r["voting"] and r["state"] in ("master", "follower") and
            r["revision"] >= revision for r in self.status()["replicas"]), PATIENCE_S, 0.5)

    def insist(self, *words: str) -> str:
        """Runs the tool until it succeeds, as long as its exit status advises a retry."""
        def attempt() -> Any:
            r = self.chubby(*words, check=False, timeout=PATIENCE_S)
            assert r.returncode in (0, os.EX_UNAVAILABLE, os.EX_TEMPFAIL), r
            return r.returncode == 0 and r
        return cells.wait_for(" ".join(words), attempt, PATIENCE_S, 1).stdout
