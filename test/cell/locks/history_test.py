"""Who has held a lock, as `chubby history` shows it."""
from __future__ import annotations

import contextlib
import time

from lib import cell as cells
from lib import raw
from lib.cases import case
from parties import A, B, acquire, ask, await_parties, commands, one_replica, release


def at(unix_ms: int) -> str:
    return f"@{unix_ms // 1000}.{unix_ms % 1000:03}"


@case
def ends() -> None:
    """the history tells each end of a hold after a failover, and who held the lock when"""
    with cells.Cell(replicas=3) as c, commands(c) as start:
        with contextlib.closing(raw.Raw(raw.master_of(c.servers))) as connection:
            user, waiter = raw.User(connection), raw.User(connection)
            handle = acquire(user, A, owner="released")
            acquire(waiter, A, owner="session_ended")
            release(user, handle)
            c.chubby("session", "end", str(waiter.id))
            acquire(user, A, owner="revoked")
            c.chubby("revoke", "--yes", "--reason", "wrong input", A)
            handle = acquire(user, A, owner="node_deleted")
            connection.good("Delete", raw.pb.DeleteRequest(header=user.header(True), handle=handle))
        assert ask(c, "history", A)["holds"][0]["end"] == "node_deleted"
        c.chubby("lock", "--owner", "session_closed", A, "--", "sleep", "0.01")
        dying = start("lock", "--owner", "session_expired", "--lease", "2", "--lock-delay", "0", A)
        await_parties(c, A, 1)
        dying.kill()
        c.hold_restarts()  # the master would be back before its lease ends
        c.kill(c.wait_master())
        await_parties(c, A, 0)
        start("lock", "--owner", "running", A)
        await_parties(c, A, 1)
        holds = ask(c, "history", A)["holds"]
        assert [h["end"] for h in holds] == [h["owner"] for h in holds] == [
            "running", "session_expired", "session_closed", "node_deleted", "revoked",
            "session_ended", "released"], holds
        assert "wrong input" in holds[4]["reason"] and holds[6]["waiter_count"] == 1, holds
        expired = holds[1]
        assert expired["pid"] == dying.pid, expired
        assert ask(c, "who", A, "--at", at(expired["since_unix_ms"] + 1))["holds"] == [expired]
        free = ask(c, "who", A, "--at", at(expired["ended_unix_ms"] + 1), status=1)
        assert free["holds"] == [] and free["before"] == expired, free
        assert len(ask(c, "history", A, "--since", at(expired["ended_unix_ms"]))["holds"]) == 2
        minute = time.strftime("%H:%M", time.localtime(expired["ended_unix_ms"] // 1000))
        assert expired in ask(c, "who", A, "--at", minute)["holds"]
        assert ask(c, "who", A, "--at", "2h ago", status=1)["before"] is None
        assert c.chubby("history", A).stderr == ""
        for path, when, status in ((A, "2999-01-01", 64), (A, "noon", 64), (B, "0s", 2)):
            assert c.chubby("who", path, "--at", when, check=False).returncode == status, when


@case
def slots() -> None:
    """a question about the past of a semaphore points to its slots"""
    with cells.Cell(replicas=1) as c:
        c.chubby("lock", "--slots", "2", A, "--", "true")
        (hold,) = ask(c, "history", f"{A}/slot-1")["holds"]
        for arguments in (["who", A, "--at", at(hold["since_unix_ms"])], ["history", A]):
            said = c.chubby(*arguments, check=False).stderr
            assert f"`chubby locks --all {A}`" in said, (arguments, said)


@case
def limits() -> None:
    """lower limits need a yes, and the commands say what they have erased"""
    with one_replica() as (c, connection):
        user = raw.User(connection)
        for _ in range(100):
            release(user, acquire(user, A))
        first = ask(c, "history", A)["holds"][-1]
        for wrong in ("--holds=100001", "--age=30", "--size=2G", "--size=1K", "--holds=5"):
            assert c.chubby("history-limits", wrong, check=False, stdin="").returncode == 64, wrong
        now = ask(c, "history-limits", "--age", "90d", "--size", "64M")
        assert [now[name] for name in ("holds", "age_ms", "size_bytes", "total_holds")] == [
            1000, 90 * 86400000, 64 << 20, 100], now
        c.chubby("history-limits", "--holds", "5", "--yes")
        release(user, acquire(user, A))
        assert 5 <= len(ask(c, "history", A)["holds"]) <= 5 + 32
        assert ask(c, "who", A, "--at", at(first["since_unix_ms"]), status=4)["held"] is None
        assert "may be missing" in c.chubby("history", A).stderr
        c.chubby("history-limits", "--holds", "0", "--yes")
        said = c.chubby("history", A)
        assert said.stdout == "" and "is off" in said.stderr, said
        ask(c, "who", A, "--at", "0s", status=4)
