"""A gateway for ZooKeeper's clients, in front of a cell of the test."""
from __future__ import annotations

import os
import re
import signal
import subprocess
import sys
import urllib.error
from typing import Any

from lib import cases, ports
from lib.cell import CHUBBYD, DIRECT, Cell, wait_for

SERVES = "serves ZooKeeper's clients at"


class Gateway:
    """`with Gateway(cell, *flags) as g:` runs one at `g.address`, and returns when it serves. Its
    port speaks plaintext, also in front of a cell with TLS, unless the flags say otherwise. With
    `started=False` the test calls start(). After a failure the end of its log is shown."""

    serves = SERVES

    def __init__(self, cell: Cell, *flags: str, started: bool = True) -> None:
        self.cell, self.flags, self.starts_itself = cell, flags, started
        self.base = ports.free_base(1)
        self.port = self.base + 1
        self.address = f"127.0.0.1:{self.port}"
        self.web = f"127.0.0.1:{self.base + 201}"
        self.log_path = cell.path(f"gateway-{self.port}.log")
        self.process: subprocess.Popen[bytes] | None = None
        self.clients: list[Any] = []

    def __enter__(self) -> Gateway:
        try:
            open(self.log_path, "wb").close()
            if self.starts_itself:
                self.start()
        except BaseException:
            self.__exit__(*sys.exc_info())
            raise
        return self

    def __exit__(self, kind: Any, value: Any, trace: Any) -> None:
        try:
            for client in self.clients:
                client.stop()
                client.close()
            self.stop() if kind is None else self.kill()
        finally:
            ports.release_base(self.base)
            if kind is not None and not issubclass(kind, cases.Skipped):
                print(f"-- gateway {self.address}", *self.log().splitlines()[-15:], sep="\n")

    @property
    def pid(self) -> int:
        assert self.process, "the gateway does not run"
        return self.process.pid

    def command(self) -> list[str]:
        return [CHUBBYD, "gateway", "--zookeeper", self.address, "--listen-web", self.web,
                *self.flags]

    def start(self, wait: bool = True, **how: Any) -> None:
        """Starts it at the same ports as before. `how` has further arguments of Popen."""
        assert self.process is None or self.process.poll() is not None, "the gateway runs"
        before = self.log().count(self.serves)
        with open(self.log_path, "ab") as log:
            self.process = subprocess.Popen(self.command(), **{
                "env": self.cell.env, "stdin": subprocess.DEVNULL, "stderr": log, **how})
        if wait:
            self.wait_logged(self.serves, before + 1)

    def refusal(self) -> str:
        """Starts it, and returns its last words: it must exit with a failure."""
        self.start(wait=False)
        assert self.process and self.process.wait(cases.HANG_S) != 0
        self.process = None
        return self.log().splitlines()[-1]

    def kazoo(self, **options: Any) -> Any:
        """Returns a KazooClient that is connected, until the end of the block."""
        try:
            from kazoo.client import KazooClient
        except ImportError:
            raise cases.Missing("python3-kazoo is not installed") from None
        self.clients.append(KazooClient(self.address, **{"timeout": 40, **options}))
        self.clients[-1].start(cases.HANG_S)
        return self.clients[-1]

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait(cases.HANG_S)
            self.process = None

    def stop(self) -> None:
        """Stops it as an operator does. It must not have failed before, and must exit with 0."""
        if self.process:
            process, self.process = self.process, None
            process.terminate()
            process.send_signal(signal.SIGCONT)
            status = process.wait(cases.HANG_S)
            assert status == 0, f"the gateway has status {status}:\n{self.log()[-2000:]}"

    def log(self) -> str:
        if not os.path.exists(self.log_path):
            return ""
        with open(self.log_path, encoding="utf-8", errors="replace") as f:
            return f.read()

    def wait_logged(self, words: str, times: int = 1) -> None:
        def has_logged() -> bool:
            runs = self.process and self.process.poll() is None
            if self.log().count(words) >= times:
                return True
            assert runs, f"the gateway has exited:\n{self.log()[-2000:]}"
            return False
        wait_for(f"the gateway to log: {words}", has_logged)

    def page(self, path: str) -> tuple[int, str]:
        try:
            with DIRECT.open(f"http://{self.web}{path}", timeout=cases.HANG_S) as answer:
                return answer.status, answer.read().decode()
        except urllib.error.HTTPError as e:
            return e.code, e.read().decode()

    def metrics(self) -> dict[str, int]:
        """Returns the whole numbers by their names without `chubby_gateway_`. A reason follows its
        name, as in "disconnects_total:silent". The gateway publishes them four times a second."""
        return {name + (f":{reason}" if reason else ""): int(value) for name, reason, value in
                re.findall(r'(?m)^chubby_gateway_(\w+)(?:\{reason="(\w+)"\})? (-?\d+)$',
                           self.page("/metrics")[1])}

    def wait_metric(self, name: str, value: int) -> None:
        wait_for(f"the gateway's {name} to be {value}", lambda: self.metrics()[name] == value)
