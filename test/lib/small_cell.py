"""A cell whose replicas have little memory, and each a small disk of its own.

The disks are mounts, so the test must run inside names_world.world().
"""
from __future__ import annotations

import contextlib
import os
import pathlib
import re
from typing import Any, Iterator

from lib import cell as cells
from lib.names_world import run

MIB = 1 << 20


class SmallCell(cells.Cell):
    """Has three replicas, and a fourth machine for a replacement. `limits` holds each machine's
    option for prlimit. A replica that dies is not restarted."""

    def __init__(self, memory_mib: int, disk_mib: int, **more: Any) -> None:
        cells.needs_plain_build("reserve more memory than the limit")
        self.disk_mib = disk_mib
        self.limits = dict.fromkeys(range(1, 5), f"--data={memory_mib * MIB}")
        super().__init__(3, inside=lambda i: ["prlimit", self.limits[i]], **more)

    def volume(self, i: int) -> str:
        return self.path(f"volume-{i}")

    def directory(self, i: int) -> str:
        return os.path.join(self.volume(i), "data")

    def take_directories(self, out: str, *machines: int) -> None:
        for i in self.limits:
            os.mkdir(self.volume(i))
            run("mount", "-t", "tmpfs", "-o", f"size={self.disk_mib}m", "tmpfs", self.volume(i))
        for i in machines:
            run("mv", os.path.join(out, str(i)), self.directory(i))

    def __exit__(self, kind: Any, value: Any, trace: Any) -> None:
        try:
            self.end_clients()
            self.stop()
        finally:
            for volume in filter(os.path.ismount, map(self.volume, self.limits)):
                run("umount", "--lazy", volume)
            super().__exit__(kind, value, trace)

    def resize(self, disk_mib: int, *machines: int) -> None:
        for i in machines:
            run("mount", "--options-mode=ignore", "-o", f"remount,size={disk_mib}m", self.volume(i))

    @contextlib.contextmanager
    def neighbour(self, i: int, size_mib: int) -> Iterator[None]:
        """Another program occupies this much of the machine's disk during the block."""
        path = os.path.join(self.volume(i), "video")
        with open(path, "wb") as f:
            os.posix_fallocate(f.fileno(), 0, size_mib * MIB)
        yield
        os.remove(path)

    def memory_mib(self, field: str) -> int:
        """Returns the largest value among the replicas of a field in /proc/PID/status."""
        texts = (pathlib.Path(f"/proc/{self.pid(i)}/status").read_text("ascii")
                 for i in self.running)
        return max(int(re.findall(rf"{field}:\s*(\d+)", text)[0]) for text in texts) >> 10

    def disk_used_mib(self) -> int:
        disks = (os.statvfs(self.volume(i)) for i in self.running)
        return max((d.f_blocks - d.f_bfree) * d.f_frsize for d in disks) // MIB

    def assert_no_replica_failed(self) -> None:
        for i, process in self.running.items():
            assert process.poll() is None, f"replica {i} exited with {process.returncode}"
            assert "storage: " not in self.log(i), f"the disk of replica {i} failed"
