"""Builds the Go programs of test/bench/fleet."""
from __future__ import annotations

import functools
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
    program = os.path.join(BUILD, "test", "bench", "fleet-go", os.path.basename(package))
    subprocess.run(["go", "build", "-buildvcs=false", "-o", program, package], cwd=module,
                   env=dict(os.environ, GOWORK="off", CGO_ENABLED="0"), check=True)
    return program


def chubby_holder() -> list[str]:
    return [build(CLIENT_MODULE, "./internal/cmd/holder")]


def etcd_holder() -> list[str]:
    return [build(BENCH_MODULE, "./fleet_etcd")]
