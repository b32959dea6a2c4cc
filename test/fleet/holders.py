"""Starts lock holders, and counts what they report.

Each holder appends lines to one shared file: "held", "lapsed" when its lease runs out, "expired"
when its session is lost, and "failed" if it never gets its lock. C holders also report "unsafe" and
"safe".
"""
from __future__ import annotations

import collections
import os
import resource
import subprocess
import time
from typing import Protocol, Sequence

from lib import cases
from lib.cell import BUILD, wait_for

PROGRAMS = os.path.join(BUILD, "test", "fleet")
C_HOLDER = (os.path.join(PROGRAMS, "holder"),)
STARTED_AT_ONCE = 25


class Service(Protocol):
    """A cell, or a cluster of another lock service."""

    @property
    def env(self) -> dict[str, str]: ...
    def path(self, *parts: str) -> str: ...


def allow_descriptors() -> None:
    """Replicas inherit this limit, and need three descriptors for each TLS connection."""
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))


class Fleet:
    """The end of the service's `with` block also ends the holders."""

    def __init__(self, service: Service, command: Sequence[str] = C_HOLDER,
                 name: str = "fleet") -> None:
        self.service, self.command, self.name = service, command, name
        self.processes: list[subprocess.Popen[bytes]] = []
        self.count = 0

    def start(self, count: int, in_process: int = 1, at_once: int = STARTED_AT_ONCE,
              apart_ms: int = 0) -> Fleet:
        """Adds holders, and waits until they have their locks. A process with several holders gets
        their number and `apart_ms` as further arguments."""
        goal = self.count + count
        with open(self.service.path(self.name), "ab") as out:
            while self.count < goal:
                more = min(in_process, goal - self.count)
                self.processes.append(subprocess.Popen(
                    [*self.command, f"/ls/local/{self.name}-{self.count}-",
                     *([str(more), str(apart_ms)] if in_process > 1 else [])],
                    env=self.service.env, stdin=subprocess.DEVNULL, stdout=out, stderr=out))
                self.count += more
                time.sleep(apart_ms / 1000)
                if self.count // at_once > (self.count - more) // at_once or self.count == goal:
                    wait_for("the holders to start", self.have_started, 4 * cases.HANG_S)
        return self

    def start_together(self, count: int) -> None:
        """Adds holders that all start at the same moment, when their shared input ends."""
        gate, opener = os.pipe()
        with open(self.service.path(self.name), "ab") as out:
            self.processes += [subprocess.Popen(
                ["sh", "-c", 'read -r _; exec "$@"', "sh", *self.command,
                 f"/ls/local/{self.name}-{self.count + i}-"],
                env=self.service.env, stdin=gate, stdout=out, stderr=out) for i in range(count)]
        os.close(gate)
        os.close(opener)
        self.count += count
        wait_for("the holders to start", self.have_started, 8 * cases.HANG_S)

    def have_started(self) -> bool:
        seen = self.seen()
        assert not seen["failed"], self.text().replace("held\n", "")[-1000:]
        return seen["held"] >= self.count

    def kill(self) -> None:
        for process in self.processes:
            process.kill()
        for process in self.processes:
            process.wait()

    def text(self) -> str:
        with open(self.service.path(self.name), encoding="utf-8", errors="replace") as f:
            return f.read()

    def seen(self) -> collections.Counter[str]:
        return collections.Counter(line.partition(" ")[0] for line in self.text().splitlines())
