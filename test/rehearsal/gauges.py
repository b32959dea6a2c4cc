"""Samples the daemons' resources, and notices a daemon that exits by itself."""
from __future__ import annotations

import collections
import contextlib
import os
import re
import shutil
import threading
import time
from typing import Any

from lib import processes

from deployment import MIB, Deployment
from timeline import Timeline

MEMORY, DESCRIPTORS, DISK = "Resident memory (MiB)", "Open file descriptors", "Disk use (MiB)"
Series = list[tuple[float, float]]


class Gauges:
    def __init__(self, c: Deployment, timeline: Timeline) -> None:
        self.c, self.timeline = c, timeline
        self.series: dict[str, dict[str, Series]] = {
            gauge: collections.defaultdict(list) for gauge in (MEMORY, DESCRIPTORS, DISK)}
        self.seen: dict[Any, str] = {}  # the name of each daemon process so far
        self.over = threading.Event()
        self.thread = timeline.thread("daemons", self.run)

    def run(self) -> None:
        while not self.over.wait(1):
            self.sample()
            self.check_daemons()

    def stop(self) -> None:
        self.over.set()
        self.thread.join()

    def sample(self) -> None:
        now = time.monotonic()
        for name, process in self.c.daemons().items():
            self.seen[process] = name
            resident = re.search(r"VmRSS:\s*(\d+)", processes.proc(process.pid, "status"))
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                if resident:
                    descriptors = len(os.listdir(f"/proc/{process.pid}/fd"))
                    self.series[DESCRIPTORS][name].append((now, descriptors))
                    self.series[MEMORY][name].append((now, int(resident[1]) / 1024))
        for i in list(self.c.ids):
            used = shutil.disk_usage(self.c.volume(i)).used
            self.series[DISK][f"machine {i}"].append((now, used / MIB))

    def check_daemons(self) -> str:
        for process, name in self.seen.items():
            assert process.poll() is None or process in self.c.signalled, \
                f"{name} exited by itself, with status {process.returncode}"
        return f"none of {len(self.seen)} processes exited by itself"
