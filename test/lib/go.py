"""Runs the tools of Go on libchubby/go. All use the race detector, to share what is built."""
import fcntl
import functools
import hashlib
import os
import re
import subprocess

from lib import cases
from lib.cell import BUILD, CHUBBY, CHUBBYD, TOP

MODULE = os.path.join(TOP, "libchubby", "go")
OUTPUT = os.path.join(BUILD, "test", "go")


def run(*words, cwd=MODULE, **variables):
    """Returns the output of a command that must succeed."""
    cases.needs("go")
    env = {**os.environ, "CHUBBY": CHUBBY, "CHUBBYD": CHUBBYD, "GOWORK": "off",
           "GOFLAGS": "-race -buildvcs=false", **variables}
    r = subprocess.run(words, cwd=cwd, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                       text=True, check=False)
    # The summary of test/run shows only the first line.
    failed = re.findall(r"--- FAIL: \S+|DATA RACE", r.stdout)
    assert r.returncode == 0, f"{' '.join(words)}: {', '.join(failed)}\n{r.stdout}"
    return r.stdout


@functools.lru_cache(maxsize=None)
def build(name, top=TOP):
    """Builds a program of internal/cmd, and returns its command."""
    os.makedirs(OUTPUT, exist_ok=True)
    program = os.path.join(OUTPUT, f"{name}-" + hashlib.sha256(top.encode()).hexdigest()[:8])
    with open(os.path.join(OUTPUT, "building"), "w", encoding="utf-8") as turn:
        fcntl.flock(turn, fcntl.LOCK_EX)  # Tests that start together would each compile gRPC.
        run("go", "build", "-o", program, f"./internal/cmd/{name}",
            cwd=os.path.join(top, "libchubby", "go"))
    return ["env", "GORACE=halt_on_error=1 atexit_sleep_ms=0", program]


def driver(top=TOP):
    """Builds the driver of the conformance suite, which is also the worker of shards."""
    return list(build("driver", top))
