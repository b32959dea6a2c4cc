"""Names on locks, and whole queues."""
import json
import os
import subprocess

from lib import cell as cells
from lib import raw
from lib.cases import case

EXAMPLE = os.path.join(cells.BUILD, "libchubby", "examples", "example_contenders")


def who(c, path):
    return json.loads(c.chubby("who", "--json", path, check=False).stdout)


def contenders(c, *arguments):
    return subprocess.run([EXAMPLE, *arguments], env=c.env, capture_output=True, text=True,
                          timeout=60, check=False)


@case
def named():
    """the owners of a holder and a waiter are shown, and outlive the master"""
    with cells.Cell() as c:
        path, started = "/ls/local/stock", []
        try:
            for count, owner in enumerate(["order 1 \x1b[2J<b>", "Bestellung Nr. 2 für Jörg"]):
                started.append(subprocess.Popen([cells.CHUBBY, "lock", "--owner", owner, path],
                                                env=c.env, stdout=subprocess.DEVNULL))
                cells.wait_for(owner, lambda n=count: contenders_shown(c, path) > n)
            c.kill(c.wait_master())
            lock = who(c, path)
            assert [p["owner"] for p in lock["holders"] + lock["waiters"]] == [
                "order 1 \x1b[2J<b>", "Bestellung Nr. 2 für Jörg"], lock
            text = c.chubby("locks", path).stdout
            assert "owner order 1 " in text and "\x1b" not in text, text
            assert contenders(c, path).stdout.endswith("awaited for Bestellung Nr. 2 für Jörg\n")
            started[0].terminate()
            cells.wait_for("the second holder", lambda: ["Bestellung Nr. 2 für Jörg"] == [
                p["owner"] for p in who(c, path)["holders"]])
        finally:
            for process in started:
                process.terminate()
                process.wait()


def contenders_shown(c, path):
    return sum(len(lock["holders"]) + lock["waiter_count"] for lock in c.locks(path))


@case
def recipes_and_limits():
    """slots and candidates have owners; a text that cannot be one is refused"""
    with cells.Cell(replicas=1) as c:
        said = c.chubby("lock", "--slots", "2", "--owner", "job 7", "/ls/local/s", "--",
                        cells.CHUBBY, "who", "/ls/local/s/slot-1").stdout
        assert "owner job 7" in said, said
        said = c.chubby("elect", "--address", "é" * 200, "/ls/local/e", "--", cells.CHUBBY, "who",
                        "--json", "/ls/local/e").stdout
        assert json.loads(said)["holders"][0]["owner"] == "é" * 128, said
        assert contenders(c, "/ls/local/a", "x" * 256).stdout == f"held for {'x' * 256}\n"
        assert "256 bytes, not 257" in contenders(c, "/ls/local/a", "x" * 257).stderr
        refused = c.chubby("lock", "--owner", os.fsdecode(b"\xff"), "/ls/local/a", "--", "true",
                           check=False)
        assert refused.returncode == 64 and "UTF-8" in refused.stderr, refused


@case
def whole_queue():
    """300 shared holders and 700 waiters come in pages, in their order"""
    with cells.Cell(replicas=1) as c:
        connection = raw.Raw(raw.master_of(c.servers))
        user, path = raw.User(connection), "/ls/local/queue"
        try:
            for i in range(1000):
                handle = user.open(path)
                connection.good("Acquire", raw.pb.AcquireRequest(
                    header=user.header(True), handle=handle, owner=str(i),
                    mode=raw.pb.LOCK_SHARED if i < 300 else raw.pb.LOCK_EXCLUSIVE))
            lock = who(c, path)
            assert [p["owner"] for p in lock["holders"]] == [str(i) for i in range(300)]
            assert [p["owner"] for p in lock["waiters"]] == [str(i) for i in range(300, 1000)]
            assert contenders(c, path).stdout.splitlines() == [
                f"{'held' if i < 300 else 'awaited'} for {i}" for i in range(1000)]
        finally:
            user.end()
            connection.close()
