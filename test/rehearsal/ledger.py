"""Checks the tenants' locks with fenced counters, and independently for linearizability."""
from __future__ import annotations

import collections
import contextlib
import os
import pathlib
import subprocess
import threading
import time
from typing import Iterator

import chubby
from lib import cases
from lib import cell as cells

CHECKER = os.path.join(cells.BUILD, "test", "lin", "lin")


class Ledger:
    def __init__(self, counters: str, history: str) -> None:
        self.counters, self.history = pathlib.Path(counters), pathlib.Path(history)
        self.counters.mkdir()
        self.mutex = threading.Lock()
        self.increments: collections.Counter[str] = collections.Counter()
        self.operations: list[str] = []  # in the format of test/lin/lin.h

    def counter(self, lock: str) -> pathlib.Path:
        return self.counters / lock.replace("/", "_")

    def increment(self, lock: str, token: int) -> None:
        """All tenants are healthy, so the fence must never reject one."""
        file = chubby.FencedFile(self.counter(lock))
        try:
            value = 0
            with contextlib.suppress(FileNotFoundError):
                value = int(file.read(token))
            time.sleep(0.01)  # A second holder would lose an update here.
            file.write(token, b"%d" % (value + 1))
        except chubby.StaleToken as error:
            raise AssertionError(f"the fence of {lock} rejected its holder: {error}") from None
        with self.mutex:
            self.increments[lock] += 1

    @contextlib.contextmanager
    def hold(self, lock: str, who: str, asked_ns: int, token: int) -> Iterator[None]:
        """Records a hold that was granted just now. The caller releases it after the block."""
        self.operations.append(f"{lock} {who} acquire {asked_ns} {time.monotonic_ns()} ok "
                               f"mode=x wait=1 token={token} rev={token}\n")
        try:
            yield
        finally:
            now_ns = time.monotonic_ns()
            self.operations.append(f"{lock} {who} release {now_ns} {now_ns} ok\n")

    def use(self, lock: str, who: str, asked_ns: int, token: int) -> None:
        with self.hold(lock, who, asked_ns, token):
            self.increment(lock, token)

    def check_counters(self) -> str:
        for lock, count in self.increments.items():
            value = int(self.counter(lock).read_text("ascii"))
            assert value == count, \
                cases.violated(f"the counter of {lock} is {value} after {count} increments")
        return f"{sum(self.increments.values()):,} increments of {len(self.increments)} counters"

    def check_history(self) -> str:
        self.history.write_text("".join(self.operations), "ascii")
        r = subprocess.run([CHECKER, self.history], capture_output=True, text=True, check=False)
        assert r.returncode != 1, cases.violated(r.stdout + r.stderr)
        assert r.returncode == 0, r.stdout + r.stderr
        return f"{len(self.operations):,} operations"
