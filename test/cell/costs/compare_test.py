"""The semaphore workload and the floor of test/bench/compare run and do the work that they report,
and one group is published without changing other tables. These tests do not start etcd or
ZooKeeper, and do not judge any rate.
"""
from __future__ import annotations

import contextlib
import importlib
import re
import shutil
import sqlite3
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


def bench_module(name):
    sys.path.append(str(BENCH))
    return importlib.import_module(name)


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
def floor_rows() -> None:
    """a short run reports the floor's lock rows, and skips the rows that it cannot run"""
    with tempfile.TemporaryDirectory() as work:
        r = compare("--systems", "floor", "--rounds", "1", "--seconds", "0.05", "--warm", "0.1",
                    "--work", work)
    assert r.returncode == 0, r.stderr
    rows = re.findall(r"\((ms|cycles/s|ops/s|MB)\) \| (\S+) \| [\d,.]+ \|\n", r.stdout)
    assert rows == [("ms", "1"), ("ms", "1"), ("cycles/s", "1"), ("cycles/s", "64")], r.stdout


@case
def floor_is_durable() -> None:
    """the floor syncs each request on three replicas, and all five logs receive it"""
    cases.needs("strace")
    floor = bench_module("servers").Floor(cells.BUILD)
    # With -D, the replica itself is the process that stop() signals.
    floor.launcher = ["strace", "-D", "-ff", "-o", "trace", "-e", "fsync,fdatasync,sendto"]
    with tempfile.TemporaryDirectory() as work, contextlib.ExitStack() as stack:
        stack.callback(floor.stop)
        floor.start(f"{work}/floor")
        said = subprocess.run([f"{cells.BUILD}/test/bench/floor_load"], capture_output=True,
                              input=f"connect {floor.servers} 1\nlock 1 1 100000000\n", text=True,
                              check=True, timeout=cases.HANG_S).stdout
        requests = 2 * int(said.split()[1])
        traces = [Path(floor.directory, f"trace.{pid}") for pid in floor.pids()]

        def calls(i):
            """S is a sync, M a message of one request, and A an acknowledgement."""
            found = re.findall(r"sync\(\d+\) += (0)$|^sendto.* = (100|8)$",
                               traces[i].read_text("utf-8"), re.MULTILINE)
            return "".join({"0": "S", "100": "M", "8": "A"}[a or b] for a, b in found)

        def acknowledged_all(i):
            """The last acknowledgement is the size of the whole log."""
            last = re.findall(r'^sendto\(\d+, "(.*)", 8,', traces[i].read_text("utf-8"), re.M)[-1:]
            return [text.encode().decode("unicode_escape").encode("latin-1") for text in last] == [
                (100 * requests).to_bytes(8, sys.byteorder)]

        cells.wait_for("all logs", lambda: all(map(acknowledged_all, range(1, 5))))
        # The master sends to two followers, syncs, and replies.
        cells.wait_for("the master's syncs", lambda: len(re.findall("MMS+M", calls(0))) == requests)
        for i in 1, 2:
            cells.wait_for("a follower's syncs", lambda: calls(i).count("SA") == requests)
        floor.stop()
        for i in range(5):
            with contextlib.closing(sqlite3.connect(f"{floor.directory}/{i}.db")) as log:
                size, = log.execute("SELECT sum(length(batch)) FROM log").fetchone()
            assert size == 100 * requests, (i, size, requests)


@case
def references() -> None:
    """Debian's gRPC and the floor have their own tables, with the shipped build's ratio to each"""
    report = bench_module("report")
    rates = {"chubby-tls": 3000, "etcd-tls": 1000, "chubby-debian": 2000, "floor": 12000}
    samples = {}
    for name, rate in rates.items():
        for row in report.rows_for(name):
            for each in row, report.cpu_row(row):
                samples.setdefault(each, {})[name] = [[rate] * len(row.titles)]
    text = report.markdown(report.Comparison("TLS", list(rates), samples, "Caption."))
    first, _, second, _, _ = text.split("\n\n")
    assert first.startswith("| Workload | Connections | chubby | etcd | Ratio |\n"), first
    assert "| Writes (ops/s) | 64 | 3,000 | 1,000 | 3.0 |" in first, first
    assert "| floor | Ratio to Debian's gRPC | Ratio to floor |\n" in second, second
    assert second.endswith("(cycles/s) | 64 | 3,000 | 2,000 | 12,000 | 1.5 | 0.25 |"), second


@case
def published_alone() -> None:
    """publishing the semaphore's tables leaves the rest of the page unchanged"""
    report = bench_module("report")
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
    """an empty selection, a missing build and an incomplete publication are refused"""
    with tempfile.TemporaryDirectory() as work:
        publish = "--publish", shutil.copy(PAGE, work)
        for words, says in ((("--systems", "etcd", "--rows", "semaphore"), "none of these"),
                            (("--systems", "chubby-semaphore", *publish), "needs all systems"),
                            (("--systems", "chubby-tls", "--archive", f"{work}/missing.tar.gz"),
                             "run deploy/archive"),
                            (("--baseline", work), "build the other chubby first"),
                            (("--baseline", cells.BUILD, *publish), "cannot be combined"),
                            (("--rows", "semaphore,locks", *publish), "needs all rows")):
            r = compare(*words)
            assert r.returncode == 2 and says in r.stderr, r
