"""Measures the memory, restart time and restore time of a replica, for test/bench/scale."""
import contextlib
import math
import os
import resource
import shutil
import statistics
import subprocess
import time

from lib import cell as cells, filled

DIRECTORY = "/ls/local/many"
ELECTED = "this replica is the master now"

Results = dict[str, float]


class Replica:
    """A cell of one replica, run by the chubbyd that created it."""

    def __init__(self, cell: cells.Cell, nodes: int) -> None:
        self.cell, self.nodes = cell, nodes
        self.samples: dict[str, list[float]] = {}
        cell.programs[1] = cell.maker

    def record(self, name: str, value: float) -> None:
        self.samples.setdefault(name, []).append(value)

    def proc(self, name: str) -> list[str]:
        with open(f"/proc/{self.cell.pid(1)}/{name}", encoding="ascii") as f:
            return f.read().split()

    def record_memory(self, name: str) -> None:
        assert filled.fresh_metrics(self.cell, 1)["chubby_nodes"] >= self.nodes, "nodes are missing"
        self.record(name, int(self.proc("statm")[1]) * resource.getpagesize() / 1e6)

    def fill(self) -> None:
        self.cell.start()
        with filled.locks(self.cell, DIRECTORY, self.nodes, 0):
            self.record_memory("Memory after filling, MB")
        self.cell.chubby("backup", self.cell.path("backup"), timeout=600)
        self.cell.stop()

    def restart(self) -> None:
        elections = self.cell.log(1).count(ELECTED)
        began = time.monotonic()
        self.cell.start(1)
        cells.wait_for("a master", lambda: self.cell.log(1).count(ELECTED) > elections,
                       interval=0.005)
        self.cell.chubby("stat", DIRECTORY)
        self.record("Restart, s", time.monotonic() - began)
        user, system = self.proc("stat")[13:15]
        self.record("Restart, CPU s", (int(user) + int(system)) / os.sysconf("SC_CLK_TCK"))
        self.record_memory("Memory after a restart, MB")
        self.cell.stop()

    def restore(self) -> None:
        self.restore_to(1, "Restore to 1 replica")
        self.restore_to(3, "Restore to 3 replicas")

    def restore_to(self, replicas: int, name: str) -> None:
        out = self.cell.path("restored")
        before = os.times()
        subprocess.run([self.cell.maker, "restore", self.cell.path("backup"), "--out", out,
                        *self.cell.replica_options(*range(1, replicas + 1))],
                       check=True, stdout=subprocess.DEVNULL)
        after = os.times()
        self.record(f"{name}, s", after.elapsed - before.elapsed)
        self.record(f"{name}, CPU s", after.children_user + after.children_system
                    - before.children_user - before.children_system)
        shutil.rmtree(out)


def measure(runs: list[tuple[str, int]], rounds: int) -> list[Results]:
    """Measures each (chubbyd, node count). They take turns, so other load affects them alike."""
    with contextlib.ExitStack() as stack:
        replicas = [Replica(stack.enter_context(
            cells.Cell(1, maker=program, started=False)), nodes)
            for program, nodes in runs]
        for step in [Replica.fill] + rounds * [Replica.restart, Replica.restore]:
            for replica in replicas:
                step(replica)
    return [{name: statistics.median(values) for name, values in sorted(r.samples.items())}
            for r in replicas]


def report(nodes: int, against: str | None, rounds: int) -> None:
    runs = [(cells.CHUBBYD, nodes // 10), (cells.CHUBBYD, nodes)]
    headings = [f"{nodes // 10:,} nodes", f"{nodes:,} nodes", "growth"]
    if against:
        runs.append((os.path.join(os.path.abspath(against), "daemon", "chubbyd"), nodes))
        headings += ["other build", "this / other"]
    small, large, *others = measure(runs, rounds)
    print(f"{'':28}", *(f"{heading:>15}" for heading in headings))
    for name, value in large.items():
        row = [small[name], value, value / small[name] if small[name] else math.nan]
        for other in others:
            row += [other[name], value / other[name] if other[name] else math.nan]
        print(f"{name:28}", *(f"{number:15.2f}" for number in row))
    most_mb = max(value for name, value in large.items() if name.startswith("Memory"))
    print(f"{most_mb * 1e6 / nodes:.0f} bytes of resident memory per node")
