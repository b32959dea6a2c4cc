"""Builds the Go programs for fleets of holders."""
from __future__ import annotations

import fcntl
import functools
import hashlib
import os
import subprocess

from lib import cases
from lib.cell import BUILD, TOP

BENCH_MODULE = os.path.join(TOP, "test", "bench", "go")
CLIENT_MODULE = os.path.join(TOP, "libchubby", "go")


@functools.lru_cache(maxsize=None)
def build(module: str, package: str) -> str:
    """Returns the program. Without cgo and the race detector, each process stays small."""
    cases.needs("go")
    program = os.path.join(BUILD, "test", "bench", "fleet-go",
                           hashlib.sha256(module.encode()).hexdigest()[:8],
                           os.path.basename(package))
    os.makedirs(os.path.dirname(program), exist_ok=True)
    with open(f"{program}.lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # Cases that start together would each compile gRPC.
        subprocess.run(["go", "build", "-buildvcs=false", "-o", program, package], cwd=module,
                       env=dict(os.environ, GOWORK="off", CGO_ENABLED="0"), check=True)
    return program


def chubby_holder() -> list[str]:
    return [build(CLIENT_MODULE, "./internal/cmd/holder")]


def etcd_holder() -> list[str]:
    return [build(BENCH_MODULE, "./fleet_etcd")]
