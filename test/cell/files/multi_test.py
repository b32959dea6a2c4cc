"""Several operations at once through libchubby, on a real cell and across failovers."""
import json
import os
import subprocess
import tempfile

from lib import cases
from lib import cell as cells
from lib import raw
from lib.cases import case
from lib.raw import pb

SEVERAL = os.path.join(cells.BUILD, "test", "cell", "several")


def several(c, *arguments, **more):
    return subprocess.Popen([SEVERAL, *map(str, arguments)], env=c.env, stdout=subprocess.PIPE,
                            stderr=subprocess.PIPE, text=True, **more)


def finish(process, timeout=60):
    out, err = process.communicate(timeout=timeout)
    assert process.returncode == 0, f"status {process.returncode}: {out}{err}"
    return json.loads(out) if out.strip() else None


@case
def one_client():
    """multi, lock_all and set_sequencer do what chubby.h says, and refuse what it does not allow"""
    with cells.Cell(replicas=3) as c:
        finish(several(c, "check"))


@case
def unanswered():
    """after a release, a deletion or a multi with an unknown outcome, the lock is not held"""
    with cells.Cell(replicas=1) as c:
        process = several(c, "unanswered", stdin=subprocess.PIPE)
        for step in c.pause, c.resume:
            assert process.stdout.readline() == step.__name__ + "\n", process.communicate()
            step(1)
            print(file=process.stdin, flush=True)
        finish(process)


@case
def any_language():
    """a refusal of a unary call names the operation in its details, and 0 is not nothing"""
    with cells.Cell(replicas=1) as c:
        connection = raw.Raw(raw.master_of(c.servers))
        user = raw.User(connection)

        def multi(*ops):
            return connection.call("Multi", pb.MultiRequest(header=user.header(True), ops=ops))

        absent = pb.MultiOp(kind=pb.MultiOp.GUARD_ABSENT, path="/ls/local/u")
        there = pb.MultiOp(kind=pb.MultiOp.GUARD_EXISTS, path="/ls/local/u")
        create = pb.MultiOp(kind=pb.MultiOp.CREATE, path="/ls/local/u")
        for ops, code, failed_op in (([absent, there], "GUARD_FAILED", 1),
                                     ([there, create], "GUARD_FAILED", 0),
                                     ([absent, create, create], "EXISTS", 2),
                                     ([], "INVALID_ARGUMENT", None)):
            r = multi(*ops)
            told = r.error.failed_op if r.error.HasField("failed_op") else None
            assert (r.code, told) == (code, failed_op), r
        assert multi(absent, create).code == "OK"
        connection.close()


@case
def exactly_once():
    """multis of four clients across two kill -9 of the master take effect exactly once"""
    with cells.Cell(lease_ms=cells.SHORT_LEASE_MS) as c:
        clients = [several(c, "transfer", i) for i in range(4)]

        def moved(i):
            r = c.chubby("cat", f"/ls/local/to-{i}", check=False)
            return int(r.stdout) if r.returncode == 0 and r.stdout else 0

        for _ in range(2):
            before = [moved(i) for i in range(4)]
            cells.wait_for("moves", lambda: all(moved(i) > before[i] + 5 for i in range(4)))
            c.fail_over()
        before = [moved(i) for i in range(4)]
        cells.wait_for("moves after the kills",
                       lambda: all(moved(i) > before[i] + 5 for i in range(4)))
        for p in clients:
            p.terminate()
        for r in map(finish, clients):
            assert r["moved"] == moved(r["id"]), r
            assert int(c.chubby("cat", f"/ls/local/from-{r['id']}").stdout) == -r["moved"], \
                cases.violated(r)
        c.settle()


@case
def no_circle():
    """eight clients that want overlapping sets in random order: no deadlock, never two inside"""
    with cells.Cell(replicas=3) as c, tempfile.TemporaryDirectory() as inside:
        clients = [several(c, "lock-all", i, inside, 40) for i in range(8)]
        for r in [finish(p, 120) for p in clients]:
            assert r["rounds"] == 40, r
        assert c.locks() == [], "something is still held"


@case
def no_circle_across_kills():
    """the same across two kill -9 of the master"""
    with cells.Cell(lease_ms=cells.SHORT_LEASE_MS) as c, tempfile.TemporaryDirectory() as inside:
        clients = [several(c, "lock-all", i, inside, 100000) for i in range(8)]
        seen = set()

        def all_have_begun():
            seen.update(s["session"] for x in c.locks() for s in x["holders"] + x["waiters"])
            return len(seen) == len(clients)

        def wait_entered():
            # A client is inside only for microseconds, but the directory keeps the time of it.
            before = os.stat(inside).st_mtime_ns
            cells.wait_for("somebody inside", lambda: os.stat(inside).st_mtime_ns != before)

        # A client ends the round that it has begun, even after SIGTERM.
        cells.wait_for("all clients to begin a round", all_have_begun)
        for _ in range(2):
            wait_entered()
            c.fail_over()
        wait_entered()
        for p in clients:
            p.terminate()
        for r in [finish(p, 120) for p in clients]:
            assert r["rounds"] > 0, r
        assert c.locks() == [], "something is still held"
