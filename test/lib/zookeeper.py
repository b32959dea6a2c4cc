"""A real ZooKeeper for tests, from Debian's package. It is started as the benchmark starts it."""
from __future__ import annotations

import os
import runpy
import shutil
import sys
import tempfile
from typing import Any, Iterable

from lib import cases, java, ports
from lib.cell import TOP, wait_for

JAR = "/usr/share/java/zookeeper.jar"
STARTS_WITHIN_S = 180  # A JVM starts slowly on a busy machine.
Measured: Any = runpy.run_path(os.path.join(TOP, "test", "bench", "servers.py"))["ZooKeeper"]


def needs_zookeeper() -> None:
    cases.needs("java")
    if not os.path.exists(JAR):
        raise cases.Missing("zookeeper is not installed")


class Server(Measured):
    def __init__(self, directory: str, properties: Iterable[str], jars: str) -> None:
        super().__init__(None, f"/etc/zookeeper/conf_example:{jars}")
        self.directory, self.replicas = directory, 1
        # No test cuts the power, so none needs to wait for the disk.
        self.properties = ["forceSync=no", "preAllocSize=1024", "4lw.commands.whitelist=*",
                           *properties]

    def command(self, i: int) -> tuple[list[str], dict[str, str]]:
        (program, *words), environment = super().command(i)
        return [program, *java.FLAGS, *(p if p.startswith("-D") else f"-Dzookeeper.{p}"
                                        for p in self.properties), *words], environment


class ZooKeeper:
    """`with ZooKeeper() as z:` runs one server at `z.address`, on loopback. Each of `properties` is
    a system property without its "zookeeper.", such as "extendedTypesEnabled=true". `jars` is the
    class path of another version. A property that begins with "-D" is passed unchanged, and
    `settings` are further lines of zoo.cfg."""

    def __init__(self, properties: Iterable[str] = (), jars: str = JAR,
                 settings: Iterable[str] = ()) -> None:
        self.settings = list(settings)
        self.properties, self.jars = list(properties), jars

    def __enter__(self) -> ZooKeeper:
        needs_zookeeper()
        self.base = ports.free_base(3)
        self.server = Server(tempfile.mkdtemp(prefix="chubby-zookeeper-"), self.properties,
                             self.jars)
        try:
            self.server.prepare([self.base + i for i in (1, 2, 3)])
            with open(f"{self.server.directory}/zoo-0.cfg", "a", encoding="utf-8") as f:
                f.writelines(f"{line}\n" for line in self.settings)
            self.address: str = self.server.servers
            self.start()
        except BaseException:
            self.__exit__(*sys.exc_info())
            raise
        return self

    def __exit__(self, kind: Any, value: Any, trace: Any) -> None:
        if kind is not None and not issubclass(kind, cases.Skipped):
            self.server.tell_logs()
        self.stop()
        ports.release_base(self.base)
        shutil.rmtree(self.server.directory, ignore_errors=True)

    def start(self) -> None:
        """Starts it again after stop(), at the same address and with the same nodes."""
        self.server.start_member(0)
        wait_for("ZooKeeper serves", self.serves, STARTS_WITHIN_S)

    def serves(self) -> bool:
        assert self.server.processes[0].poll() is None, "ZooKeeper has exited"
        return bool(self.server.is_member_well(0))

    def stop(self) -> None:
        self.server.stop()
