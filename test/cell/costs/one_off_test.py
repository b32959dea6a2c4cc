"""Locks on names that are used once leave no nodes, and do not evict a nightly job's history.

usage: test/cell/run one_off [--replicas N]
"""
import json
import os
import subprocess
import time

from bounded_test import needs
from lib import cases
from lib import cell as cells
from lib.cases import case, long_case

PROGRAM = os.path.join(cells.BUILD, "test", "cell", "one_off")
REPLICAS = cases.option("replicas", 3)
JOB = "/ls/local/nightly-job"


def levels_after(*counts):
    """Returns the memory and disk use of each replica after each of these numbers of locks."""
    levels = []
    with cells.Cell(replicas=REPLICAS) as c:
        c.chubby("mkdir", "/ls/local/orders")
        c.chubby("lock", JOB, "--", "true")
        for first, end in zip((0, *counts), counts):
            began = time.monotonic()
            subprocess.run([PROGRAM, str(first), str(end)], env=c.env, check=True, timeout=3000)
            rate = (end - first) / (time.monotonic() - began)
            c.settle()
            assert c.chubby("ls", "/ls/local/orders").stdout == ""
            level = {what: size for what, size in needs(c).items() if what[0] != "descriptors"}
            print(f"{end} locks, {rate:.0f}/s:",
                  ", ".join(f"{kind} {size / 1e6:.1f} MB" for (kind, _), size in level.items()))
            levels.append(level)
        assert len(json.loads(c.chubby("history", JOB, "--json").stdout)["holds"]) == 1
    return levels


@case
def nothing_remains():
    """after 30,000 locks the directory is empty, and the job still has its history"""
    levels_after(30_000)


@long_case
def levels_off():
    """memory and disk use after five million locks are within 10 % of those after two million"""
    _, earlier, _, _, later = levels_after(*range(1_000_000, 5_000_001, 1_000_000))
    for what, size in later.items():
        assert size <= 1.1 * earlier[what], (what, earlier[what], size)
