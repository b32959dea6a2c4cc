"""The checks of the rehearsal accept good measurements, and reject bad ones."""
import os
import sys
import tempfile
import unittest

from lib import cell as cells
from lib.cases import case

sys.path += [f"{cells.TOP}/test/chaos", f"{cells.TOP}/libchubby/python"]
os.environ["CHUBBY_LIBRARY"] = f"{cells.BUILD}/libchubby/libchubby.so"
import gauges  # noqa: E402
from ledger import Ledger  # noqa: E402
import report  # noqa: E402
import script  # noqa: E402
from timeline import Span, Timeline  # noqa: E402
import verdict  # noqa: E402


def rejected(words):
    return unittest.TestCase().assertRaisesRegex(AssertionError, words)


def one_hour():
    timeline = Timeline(3600)
    timeline.began = 0
    return timeline


@case
def latency():
    """one long outage counts as many late locks, unless the disks of a quorum were slow"""
    timeline, calls = one_hour(), [(n / 5, 0.01) for n in range(17000)]
    verdict.check_latency(timeline, [*calls, (3500, 30)])
    with rejected("only 98"):
        verdict.check_latency(timeline, [*calls, (3500, 60)])
    timeline.spans.append(Span("fault", script.SLOW_QUORUM, "", 3490, 3560))
    verdict.check_latency(timeline, [*calls, (3500, 60)])


@case
def recovery():
    """a network outage excuses the locks that were due during it, but not a slow recovery"""
    timeline, calls = one_hour(), [(n / 5, 0.01) for n in range(1000)]
    timeline.spans.append(Span("fault", script.NETWORK_OUTAGE, "", 300, 306))
    verdict.check_latency(timeline, [*calls, (300, 8)])
    with rejected("only 98"):
        verdict.check_latency(timeline, [*calls, (300, 11)])


@case
def growth():
    """a leak of 1 MiB a minute is found among bursts, which are accepted"""
    def memory(leak):
        return {"machine 1": [(t, 40 + leak * t / 60 + 90 * (t % 100 < 60)) for t in range(3600)]}
    verdict.check_level(one_hour(), gauges.MEMORY, memory(0))
    with rejected("keeps growing"):
        verdict.check_level(one_hour(), gauges.MEMORY, memory(1))


@case
def two_holders():
    """the fence and the linearizability checker each find a second holder"""
    with tempfile.TemporaryDirectory() as room:
        ledger = Ledger(f"{room}/counters", f"{room}/history")
        for token in range(1, 4):
            ledger.use("/lock", "a", 0, token)
        ledger.check_history()
        ledger.check_counters()
        with rejected("rejected its holder"), ledger.hold("/lock", "a", 0, 4):
            ledger.use("/lock", "b", 0, 5)
            ledger.increment("/lock", 4)
        with rejected("WRONG"):
            ledger.check_history()
        ledger.counter("/lock").write_text("3")
        with rejected("3 after 4"):
            ledger.check_counters()


@case
def failure_report():
    """an exception in a thread fails the run, and its message stays text in the report"""
    timeline = one_hour()
    timeline.join([timeline.thread("tenant", int, "<script>")])
    page = report.page(timeline, "", {}, report.draw(timeline, 1, [], {gauges.DISK: {}}))
    assert "rehearsal failed" in page and "&lt;script&gt;" in page and "<script>" not in page
