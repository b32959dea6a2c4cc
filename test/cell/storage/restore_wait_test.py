"""A restored cell grants no lock until the holders of the old cell have had time to stop."""
import json
import subprocess
import tempfile
import time

from lib import cases
from lib import cell as cells
from lib.cases import case
from lib.gateway import Gateway

cases.side_by_side(3)
BUSY = 75
WAIT_S = 6
OLD, NEW = "/ls/local/old", "/ls/local/new"


def restore(c: cells.Cell, lock_wait: str) -> str:
    c.chubby("put", OLD, "saved")
    c.chubby("backup", c.path("backup"))
    return c.restore(c.path("backup"), lock_wait)


@case
def explained() -> None:
    """every way to a lock is barred, also after a failover and a restart, and the tools say why"""
    with cells.Cell(3, by_hand=True) as c:
        assert "no locks in its first 3600 s" in restore(c, "1h")
        c.fail_over()
        c.stop()
        c.start()
        for path in OLD, NEW:
            c.refuses(BUSY, "was restored", "lock", "--try", path, "--", "true")
            c.refuses(BUSY, "was restored", "claim", "--try", path, "--id", "a", "--for", "1m")
        c.refuses(BUSY, "was restored", "lock", "--try", OLD, NEW, "--", "true")
        assert "the cell was restored" in c.chubby("doctor", check=False).stdout
        c.refuses(BUSY, "not granted in time", "lock", "--timeout", "2s", OLD, "--", "true")
        c.refuses(BUSY, "was restored", "lock", "--try", "--slots", "2", "/ls/local/pool",
                  "--", "true")
        c.chubby("put", OLD, "written")
        assert 3_000_000 < c.status()["restore_wait_ms"] < 3_600_000
        assert "grants no locks" in c.chubby("status").stdout
        assert "grants no locks" in c.chubby("who", OLD, check=False).stdout
        assert "grants no locks" in c.log(c.wait_master())
        assert all(3000 < c.metrics(i)["restore_wait_seconds"] <= 3600 for i in c.first_machines())


@case
def ended() -> None:
    """those who wait get their locks when the time is over, although the master has changed"""
    with cells.Cell(3, by_hand=True) as c:
        c.chubby("queue", "put", "/ls/local/jobs", "job")
        restore(c, f"{WAIT_S}s")
        asked = time.time()
        earliest = asked + c.status()["restore_wait_ms"] / 1000
        now = ["--", "date", "+%s.%N"]
        waiters = [subprocess.Popen([cells.CHUBBY, *words], env=c.env, stdout=subprocess.PIPE)
                   for words in (["lock", OLD, *now], ["lock", NEW, *now],
                                 ["lock", "--slots", "1", "/ls/local/pool", *now],
                                 ["queue", "take", "/ls/local/jobs", *now],
                                 ["shards", "/ls/local/group", "1", *now])]
        c.fail_over()
        for p in waiters:
            granted = float(p.stdout.readline())
            assert granted > earliest - 0.01, cases.violated("a lock was granted too early")
        waiters[-1].terminate()
        for p in waiters:
            p.wait(cases.HANG_S)
        assert c.status()["restore_wait_ms"] == 0
        c.chubby("lock", "--try", OLD, "--", "true")
        c.settle()
        assert not any(c.metrics(i)["restore_wait_seconds"] for i in c.first_machines())


@case
def zookeeper() -> None:
    """a ZooKeeper lock waits too, without losing its session"""
    with cells.Cell(1, by_hand=True, tls=False) as c:
        restore(c, f"{WAIT_S}s")
        with Gateway(c) as gateway:
            client = gateway.kazoo()
            session = client.client_id
            with client.Lock("/job"):
                assert c.status()["restore_wait_ms"] == 0, cases.violated("granted too early")
            assert client.client_id == session


@case
def zookeeper_large_multi() -> None:
    """an ephemeral node waits also in a multi that the gateway sends in parts"""
    with cells.Cell(1, by_hand=True, tls=False) as c:
        restore(c, f"{WAIT_S}s")
        with Gateway(c) as gateway:
            multi = gateway.kazoo().transaction()
            multi.create("/owner", ephemeral=True)
            multi.create("/data", bytes(1_045_000))
            assert multi.commit() == ["/owner", "/data"]
            assert c.status()["restore_wait_ms"] == 0, cases.violated("granted too early")


@case
def too_short() -> None:
    """the restore warns about leases and lock-delays that its wait does not cover"""
    with cells.Cell(1, by_hand=True) as c:
        def warning(*options: str) -> str:
            out = tempfile.mkdtemp(dir=c.data)
            c.chubby("backup", f"{out}/backup")
            return subprocess.run([cells.CHUBBYD, "restore", f"{out}/backup", "--out", out,
                                   *c.replica_options(), *options],
                                  check=True, capture_output=True, text=True).stderr

        c.chubby("lock", OLD, "--", "true")
        assert warning() == ""
        with c.hold_lock(OLD, "--lock-delay", "40s") as holder:
            said = warning()
            holder.terminate()
        assert "--lock-wait 52s" in said, said
        c.chubby("lock", "--lease", "60s", OLD, "--", "true")
        assert "--lock-wait 75s" in warning("--lock-wait", "74s")
        assert warning("--lock-wait", "75s") == ""


@case
def sequencers() -> None:
    """a restore revives the sequencer of a claim in the backup, and no other"""
    with cells.Cell(1, by_hand=True) as c:
        def claim(name: str) -> str:
            return json.loads(c.chubby("claim", "--json", NEW, "--for", "1h",
                                       "--id", name).stdout)["sequencer"]

        def valid(*sequencers: str) -> list[bool]:
            return [json.loads(c.chubby("check", "--json", s, check=False).stdout)["valid"]
                    for s in sequencers]

        saved = claim("saved")
        session = c.chubby("lock", OLD, "--", "sh", "-c",
                           '"$0" backup "$1" >&2 && echo "$CHUBBY_SEQUENCER"',
                           cells.CHUBBY, c.path("backup")).stdout.strip()
        c.chubby("release", NEW, "--id", "saved")
        later = claim("later")
        assert valid(saved, later, session) == [False, True, False]
        c.restore(c.path("backup"), "1h")
        assert valid(saved, later, session) == [True, False, False]
