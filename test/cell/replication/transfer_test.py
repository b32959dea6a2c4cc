"""`chubby handover` moves the master while the cell serves.

  --moves N   how often the master moves under load
"""
import json
import signal
import statistics

from lib import cases
from lib import cell as cells
from lib.cases import case

MOVES = cases.option("moves", 3, nightly=20)
JOB = "/ls/local/job"


def handover(c, *options, **how):
    return json.loads(c.chubby("handover", "--json", "--timeout", "60s", *options, timeout=90,
                               **how).stdout)


def longest_pause(writers):
    """Waits until each has written again, and returns the longest pause since the last call."""
    for w in writers:
        w.send_signal(signal.SIGUSR1)
    return max(float(w.stdout.readline()) for w in writers)


@case
def under_load():
    """the master moves to the named replica each time, no lock is lost, and writes hardly wait"""
    with cells.Cell(5, lease_ms=cells.DEFAULTS) as c:
        holder = c.hold_lock(JOB)
        held = c.locks(JOB)[0]["holders"]
        writers = [c.worker(i, 600, "own") for i in range(3)]
        lockers = [c.worker(i, 600, "shared") for i in (3, 4)]
        for i in range(len(writers)):
            cells.wait_for("the writer to begin", lambda: c.chubby(
                "cat", f"/ls/local/own-{i}", check=False).stdout)
        previous, master, pauses = None, c.wait_master(), []
        for move in range(MOVES):
            # Every third move goes straight back.
            target = previous if move % 3 == 1 else master % 5 + 1
            longest_pause(writers)
            moved = handover(c, "to", str(target))
            cases.assert_timely(moved == {"master": target, "previous": master}, moved)
            pauses.append(longest_pause(writers))
            cases.assert_timely(c.master() == target, f"replica {target} did not stay master")
            previous, master = master, target
        for w in writers + lockers:
            w.terminate()
        results = cells.finish(writers + lockers)
        assert all(r["expiries"] == 0 and r["own"] + r["sections"] > 0 for r in results), results
        assert holder.poll() is None
        assert [h["session"] for h in c.locks(JOB)[0]["holders"]] == [held[0]["session"]]
        median = statistics.median(pauses)
        print(f"{MOVES} moves, {sum(r['own'] for r in results)} writes: the longest wait of a "
              f"write was {median:.3f} s in the median, and {max(pauses):.3f} s at most")
        cases.within(0.1, median, "the longest wait of a write, in the median")


@case
def the_command():
    """it needs the role `operate`, is audited, may be repeated, and says why it is refused"""
    c = cells.Cell(3, by_hand=True, tls=True)
    c.options = ["--audit-log", c.path("audit")]
    with c:
        first = c.wait_master()
        c.refuses(77, "operate", "handover", tls=c.certificate("ann"))
        c.refuses(2, "there is no replica 9", "handover", "to", "9")
        c.refuses(2, "there is no replica 9", "handover", "from", "9")
        c.refuses(64, "usage", "handover", "2")
        assert "already" in c.chubby("handover", "to", str(first)).stdout
        second = handover(c)["master"]
        assert first != second == c.master()
        assert handover(c, "from", str(first)) == {"master": second, "previous": second}

        def audited():
            with open(c.path("audit"), encoding="utf-8") as f:
                return [line for line in f if "TransferMaster" in line and line.endswith("\n")]
        cells.wait_for("the audit log", lambda: len(audited()) == 2)
        assert any("/ann" in line and "PERMISSION_DENIED" in line for line in audited()), audited()
        assert any(f"to replica {second}" in line for line in audited()), audited()

        c.kill(first)
        c.refuses(1, f"replica {first} does not answer", "handover", "to", str(first))
        assert c.master() == second
