"""ReportDeath on a real cell: its effects, its records, and the sessions that it refuses."""
import contextlib
import json
import pathlib

from lib import cell as cells
from lib import raw
from lib.cases import case
from lib.raw import pb

LOCK = "/ls/local/job"


def connect(c):
    return contextlib.closing(raw.Raw(raw.master_of(c.servers)))


def report_of(connection, session, **more):
    cell_id = connection.good("FindMaster", pb.FindMasterRequest()).cell_id
    return pb.ReportDeathRequest(cell_id=cell_id, session_id=session, **more)


def report(user, **more):
    return user.raw.good("ReportDeath", report_of(user.raw, user.id, **more)).ended


def contender(connection):
    user = raw.User(connection)
    connection.good("Acquire", pb.AcquireRequest(
        handle=user.open(LOCK), header=user.header(True), mode=pb.LOCK_EXCLUSIVE,
        lock_delay_ms=60000))
    return user


def ends(output):
    return [hold["end"] for hold in json.loads(output)["holds"]]


@case
def effects():
    """locks, queue positions and ephemeral nodes go; history, metrics and audit log record it"""
    with cells.Cell(replicas=1, by_hand=True, started=False) as c:
        audit = pathlib.Path(c.path("audit"))
        c.options += ["--audit-log", str(audit)]
        c.start()
        c.wait_master()
        with connect(c) as connection:
            holder, waiter, successor, _ = (contender(connection) for _ in range(4))
            holder.open("/ls/local/member", ephemeral=True)
            assert report(waiter) and not report(waiter)
            assert report(holder, skip_lock_delay=True)
            assert [h["session"] for h in c.locks(LOCK)[0]["holders"]] == [successor.id]
            assert report(successor)
        cells.wait_for("the ephemeral node's removal",
                       lambda: "member" not in c.chubby("ls", "/ls/local").stdout)
        c.settle()
        metrics = c.metrics(1)
        assert [metrics[f"{name}_total"] for name in (
            "sessions_died", "sessions_expired", "locks_lost")] == [3, 0, 2], metrics
        cells.wait_for("the audit record", lambda: f"session {holder.id}, skipping the lock-delay"
                       in audit.read_text(encoding="utf-8"))
        c.stop()
        c.start()
        c.wait_master()
        lock = c.locks(LOCK)[0]
        assert not lock["holders"] and lock["waiter_count"] == 1, lock
        assert ends(c.chubby("history", "--json", LOCK).stdout) == ["died", "died"]
        assert "reported dead" in c.chubby("history", LOCK).stdout


@case
def refusals():
    """claims and ZooKeeper sessions cannot be reported"""
    with cells.Cell(replicas=1) as c, connect(c) as connection:
        _, visit = raw.User(connection).visit()
        connection.good("Claim", pb.ClaimRequest(path=LOCK, id="job", life_ms=600000))
        claim = c.locks(LOCK)[0]["holders"][0]["session"]
        for session in (visit.guest, claim):
            outcome = connection.call("ReportDeath", report_of(connection, session))
            assert outcome.code == "INVALID_ARGUMENT", outcome
        assert c.locks(LOCK)[0]["holders"]
