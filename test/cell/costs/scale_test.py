"""Many locks cost the questions of operators nothing, and their history stays within its size.

These tests count. test/bench/scale has the times, with a million locks.
"""
import json
import os
import re
import sqlite3

from lib import cell as cells
from lib import filled
from lib.cases import case, nightly_case

SMALL = "/ls/local/small"
# A walk over so many locks needs several calls.
MANY = 20000
LIMIT_BYTES = 2 << 20
TEXT_BYTES = 250


def calls_of(c: cells.Cell, *words: str) -> int:
    """Returns the requests of one run. The division drops the few KeepAlives of other clients."""
    runs = 10
    before = filled.fresh_metrics(c, 1)["chubby_requests_total"]
    for _ in range(runs):
        assert c.chubby(*words).stdout
    return int(filled.fresh_metrics(c, 1)["chubby_requests_total"] - before) // runs


@case
def calls_do_not_grow() -> None:
    """locks, who and ls need as many calls among 20,000 other locks as without them"""
    small = [("locks", SMALL), ("who", f"{SMALL}/0/0"), ("ls", f"{SMALL}/0")]
    with cells.Cell(1, tls=False) as c, filled.locks(c, SMALL, 10, 10):
        alone = {words: calls_of(c, *words) for words in [("locks",), *small]}
        with filled.locks(c, "/ls/local/free", MANY, 0):
            assert len(c.locks()) == 10
            calls = calls_of(c, "locks")
            assert calls <= alone["locks",], f"locks: {calls} calls; before: {alone}"
        with filled.locks(c, "/ls/local/held", MANY, MANY):
            for words in small:
                calls = calls_of(c, *words)
                assert calls <= alone[words], f"{words}: {calls} calls; before: {alone}"


def sizes_with(*limits: str) -> tuple[int, int, dict[str, float]]:
    """Returns the bytes of memory and of state.db after many holds, and the metrics."""
    with cells.Cell(1, tls=False) as c:
        c.chubby("history-limits", *limits, "--yes")
        # One group after the other: the memory for requests under way is then alike in each cell.
        for group in range(4):
            with filled.locks(c, f"/ls/local/{group}", MANY // 4, 0, TEXT_BYTES):
                pass
        figures = filled.fresh_metrics(c, 1)
        with open(f"/proc/{c.pid(1)}/status", encoding="ascii") as f:
            memory = int(re.findall(r"RssAnon:\s*(\d+)", f.read())[0]) << 10
        c.stop()
        db = sqlite3.connect(os.path.join(c.data, "1", "state.db"))
        pages, free, page_bytes = (db.execute(f"PRAGMA {name}").fetchone()[0]
                                   for name in ("page_count", "freelist_count", "page_size"))
        db.close()
        return memory, (pages - free) * page_bytes, figures


@case
def history_is_erased() -> None:
    """when history-limits has returned, the holds of 20,000 locks are gone, also from a backup"""
    with cells.Cell(1, tls=False) as c:
        with filled.locks(c, "/ls/local/many", MANY, 0):
            pass
        c.chubby("lock", "--owner", "a secret", "/ls/local/job", "--", "true")
        left = json.loads(c.chubby("history-limits", "--holds", "0", "--yes", "--json").stdout)
        assert left["total_holds"] == 0, left
        c.chubby("backup", os.path.join(c.data, "backup"))
        with open(os.path.join(c.data, "backup"), "rb") as backup:
            assert b"a secret" not in backup.read()


@nightly_case
def history_keeps_its_size() -> None:
    """holds of many paths with long owners take no more of state.db than the limit"""
    memory, disk, figures = sizes_with("--holds", "0")
    assert figures["chubby_history_holds"] == figures["chubby_history_bytes"] == 0, figures
    for limit in (LIMIT_BYTES, 128 * LIMIT_BYTES):
        with_memory, with_disk, figures = sizes_with("--size", str(limit))
        counted, holds = figures["chubby_history_bytes"], figures["chubby_history_holds"]
        print(f"     limit {limit}: {holds:.0f} holds count as {counted:.0f} bytes; memory "
              f"{with_memory - memory:+}, state.db {with_disk - disk:+}")
        assert figures["chubby_history_limit_bytes"] == limit and counted <= limit, figures
        # The memory is only printed: replicas with the same load differ in it by several MiB.
        assert with_disk - disk <= counted
        if limit == LIMIT_BYTES:
            # One-off names get a quarter of the size.
            assert 0.25 * limit < counted < 0.5 * limit and holds < MANY, figures
        else:  # This load would break the small limit, and the file would show it.
            assert holds == MANY, figures
            assert with_disk - disk > LIMIT_BYTES
