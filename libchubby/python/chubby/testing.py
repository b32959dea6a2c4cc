"""Starts a real cell for a test. With pytest, use the fixture `chubby_cell` instead.

    with chubby.testing.Cell() as cell, cell.client().lock("/ls/local/job"):
        ...

TestLock and AsyncTestLock need no cell, and a test can trigger their loss.
"""
from __future__ import annotations

import contextlib
import os
import re
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path
from typing import Any

from ._errors import Unavailable
from ._test_lock import AsyncTestLock, TestLock
from ._threads import Client

__all__ = ["AsyncTestLock", "Cell", "TestLock"]

_START_S = 120
_EXPORTED = re.compile(r"(?m)^export (CHUBBY_\w+)='?(.*?)'?$")
# prctl(PR_SET_PDEATHSIG, SIGTERM) stops the cell even if the test's process is killed.
_END_WITH_PARENT = ("import ctypes, os, sys; ctypes.CDLL(None).prctl(1, 15); "
                    "os.execv(sys.argv[1], sys.argv[1:])")


class Cell:
    """A `chubbyd dev` on free ports of this machine, with its data in a temporary directory.

    The constructor runs $CHUBBYD, or chubbyd in $PATH, and returns when the cell has a master.
    """

    directory: Path
    """The cell's files. The process ID of replica N is in the file N/pid."""
    env: dict[str, str]
    """The environment variables that lead other programs to this cell."""

    def __init__(self, replicas: int = 1, *, name: str | None = None, tls: bool = False) -> None:
        wanted = os.environ.get("CHUBBYD") or "chubbyd"
        program = shutil.which(wanted)
        if program is None:
            raise FileNotFoundError(f"The program {wanted!r} was not found. Put chubbyd in PATH, "
                                    "or set CHUBBYD to its path. The archive in docs/archive.md "
                                    "needs no installation.")
        with contextlib.ExitStack() as stack:
            room = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="chubby-")))
            self._stack, self._log, self.directory = stack, room / "log", room / "cell"
            self._start([program, "dev", "--data", str(self.directory), "--port", "auto",
                         "--replicas", str(replicas), *(["--cell", name] if name else []),
                         *(["--tls"] if tls else [])])
            self._await_master()
            self._stack = stack.pop_all()

    def _start(self, command: list[str]) -> None:
        started = threading.Event()

        # The kernel regards this thread as the parent, so it must live as long as the cell.
        def supervise() -> None:
            try:
                with self._log.open("wb") as log:
                    self._process = subprocess.Popen(
                        [sys.executable, "-I", "-c", _END_WITH_PARENT, *command],
                        stdin=subprocess.DEVNULL, stdout=log, stderr=log)
            finally:
                started.set()
            self._process.wait()

        self._supervisor = threading.Thread(target=supervise, name="chubbyd", daemon=True)
        self._supervisor.start()
        started.wait()
        self._stack.callback(self._supervisor.join)
        self._stack.callback(self._process.terminate)

    def _await_master(self) -> None:
        deadline = time.monotonic() + _START_S
        while self._supervisor.is_alive() and time.monotonic() < deadline:
            with contextlib.suppress(FileNotFoundError, Unavailable):
                self.env = dict(_EXPORTED.findall((self.directory / "env").read_text()))
                with self._new_client(connect_timeout=1) as client:
                    client.exists("/ls/local")
                return
            time.sleep(0.01)
        raise RuntimeError(f"The cell did not start:\n{self._log.read_text(errors='replace')}")

    def _new_client(self, **options: Any) -> Client:
        return Client(self.env["CHUBBY_SERVERS"], cell=self.env["CHUBBY_CELL"],
                      tls=self.env["CHUBBY_TLS"] or "none", **options)

    def client(self, **options: Any) -> Client:
        """Returns a new client, which is closed with the cell. `options` are those of Client."""
        return self._stack.enter_context(self._new_client(**options))

    def close(self) -> None:
        """Closes the clients, stops the cell, and deletes its data."""
        self._stack.close()

    def __enter__(self) -> Cell:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()
