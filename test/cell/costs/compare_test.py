"""The semaphore workload of test/bench/compare runs, detects a surplus holder, and is published
without changing other tables. These tests do not start ZooKeeper, and do not judge any rate.
"""
from __future__ import annotations

import importlib
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from lib import cases
from lib import cell as cells
from lib.cases import case

BENCH = Path(cells.TOP, "test", "bench")
PAGE = Path(cells.TOP, "docs", "benchmarks.md")
TITLE = "| Semaphore with 4 slots for 16 workers (cycles/s) | 16 |"


def compare(*words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([str(BENCH / "compare"), "--build", cells.BUILD, *words],
                          capture_output=True, text=True, check=False, timeout=4 * cases.HANG_S)


@case
def smoke() -> None:
    """a short run reports a rate for chubby, and none for etcd"""
    with tempfile.TemporaryDirectory() as work:
        r = compare("--systems", "chubby-semaphore", "--rounds", "1", "--seconds", "0.2",
                    "--warm", "0.1", "--work", work)
    assert r.returncode == 0, r.stderr
    assert re.search(re.escape(TITLE) + r" [\d,.]+ \| n/a \|\n", r.stdout), r.stdout
    assert re.search(r" check +chubby-semaphore ", r.stderr), r.stderr


@case
def surplus_holder() -> None:
    """the load generator fails if the semaphore admits more than four workers"""
    with cells.Cell(1) as c:
        def check() -> subprocess.CompletedProcess[str]:
            return subprocess.run(
                [cells.DRIVER, "semaphore", "--servers", c.servers], capture_output=True, text=True,
                input=f"connect {c.servers} 16\nsemaphore-check 16 16 500000000\n", check=False,
                timeout=2 * cases.HANG_S)

        r = check()
        assert r.returncode == 0, r.stderr
        c.chubby("semaphore", "/ls/local/semaphore", "16")
        r = check()
        assert r.returncode == 1 and "more workers are inside" in r.stderr, r


@case
def published_alone() -> None:
    """publishing the semaphore's tables leaves the rest of the page unchanged"""
    sys.path.append(str(BENCH))
    report = importlib.import_module("report")
    rounds = {"chubby-semaphore": [[900], [1200], [1500]], "zookeeper-semaphore": [[300]] * 3}
    samples = {report.SEMAPHORE: rounds, report.cpu_row(report.SEMAPHORE): rounds}
    with tempfile.TemporaryDirectory() as work:
        page = Path(shutil.copy(PAGE, work))
        assert report.has_marks(page)
        report.publish(page, report.Comparison("Semaphore", list(rounds), samples, "Caption."))
        after = page.read_text("utf-8")
    assert "| Workload | Connections | chubby | ZooKeeper | etcd | Ratio |\n" in after
    assert f"{TITLE} 1,200 | 300 | n/a | 4.0 (3.0–5.0) |\n" in after
    tables = report.between_marks("Semaphore")
    assert tables.sub("", after) == tables.sub("", PAGE.read_text("utf-8"))


@case
def refusals() -> None:
    """an empty selection is refused, and so is the publication of an incomplete table"""
    with tempfile.TemporaryDirectory() as work:
        publish = "--publish", shutil.copy(PAGE, work)
        for words, says in ((("--systems", "etcd", "--rows", "semaphore"), "none of these"),
                            (("--systems", "chubby-semaphore", *publish), "needs all systems"),
                            (("--rows", "semaphore,locks", *publish), "needs all rows")):
            r = compare(*words)
            assert r.returncode == 2 and says in r.stderr, r
