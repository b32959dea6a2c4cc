"""Jobs on many machines and locks for many things: each run happens once, and nothing is left
behind."""
import json
import os
import pty
import signal
import subprocess
import time

from lib import cases
from lib import cell as cells
from lib.cases import case
from lib.doctor import doctor, found

AREA = "/ls/local/jobs"

cases.share(lambda: cells.Cell(replicas=3))


def start(c, *arguments):
    return subprocess.Popen([cells.CHUBBY, *arguments], env=c.env, stdin=subprocess.DEVNULL,
                            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)


def there(c, path):
    return c.chubby("stat", path, check=False).returncode == 0


@case
def remove_tree(c):
    """rm -r: all that is below, but nothing whose lock is held, nor what is above it"""
    for d in "a/b/c", "busy/x", "z/empty":
        c.chubby("mkdir", "-p", f"{AREA}/{d}")
    for first in 0, 50:
        c.chubby("multi", "-", stdin="".join(
            f"create {AREA}/a/b/{i} x\n" for i in range(first, first + 50)))
    c.chubby("put", f"{AREA}/z/file", "1")
    p = start(c, "lock", f"{AREA}/busy/lock", "--", "sleep", "60")
    try:
        cells.wait_for("the lock to be held", lambda: any(
            x["holders"] for x in c.locks(f"{AREA}/busy/lock")))
        r = c.chubby("rm", "-r", "--json", AREA, check=False)
        assert r.returncode == 1 and f"{AREA}/busy/lock stays" in r.stderr, r
        # 100 files, a, a/b, a/b/c, busy/x, z, z/empty, z/file
        assert json.loads(r.stdout) == {"path": AREA, "removed": 107, "held": 1}, r.stdout
        assert c.chubby("ls", AREA).stdout == "busy/\n"
        assert c.chubby("ls", f"{AREA}/busy").stdout == "lock\n"
        assert p.poll() is None, "the holder lost its lock"
    finally:
        p.terminate()
        p.communicate(timeout=30)
    assert c.chubby("rm", "--recursive", AREA).stdout == "" and not there(c, AREA)
    assert c.chubby("rm", "-r", AREA, check=False).returncode == 2
    r = c.chubby("rm", "-r", "/ls/local", check=False)
    assert r.returncode == 64 and "root stays" in r.stderr, r


@case
def remove_election(c):
    """rm -r keeps the address of a held election; leader and doctor report a missing one"""
    app = "/ls/local/app"
    path, plain = f"{app}/election", "/ls/local/locked-directory"
    # With TLS, doctor examines elections only for an administrator, who may read every node.
    tls = c.tls_of("administrator") if c.production else None
    c.chubby("mkdir", plain)
    holders = [start(c, "lock", "--owner", "backup", plain, "--", "sleep", "60")]
    try:
        cells.wait_for("the lock", lambda: c.chubby("who", plain, check=False).returncode == 0)
        holders.append(start(c, "elect", "-p", "--address", "db1", path, "--", "sleep", "60"))
        cells.wait_for("a leader", lambda: c.chubby("leader", path, check=False).stdout)
        c.chubby("put", f"{path}/note", "x")
        r = c.chubby("rm", "-r", "--json", app, check=False)
        assert r.returncode == 1 and f"{path} stays" in r.stderr, r
        assert json.loads(r.stdout) == {"path": app, "removed": 1, "held": 1}, r.stdout
        assert c.chubby("leader", path).stdout == "db1\n"
        c.chubby("rm", f"{path}/leader")
        c.refuses(1, "is held, but its leader has no published address", "leader", path)
        told = json.loads(c.chubby("leader", "--json", path, check=False).stdout)
        assert told["held_without_address"] and told["address"] is None, told
        (note,) = cells.wait_for("a finding",
                                 lambda: found(doctor(c, tls=tls)[2], "elections", "note"))
        assert note["finding"].startswith(f"{path} is held"), note
    finally:
        for p in holders:
            p.terminate()
            p.communicate(timeout=30)
    c.refuses(1, "nobody leads", "leader", path)
    assert not found(doctor(c, tls=tls)[2], "elections", "note")
    # An address file does not protect a directory whose lock is free.
    member = start(c, "register", "--name", "leader", path, "value")
    try:
        cells.wait_for("the file", lambda: there(c, f"{path}/leader"))
        member.send_signal(signal.SIGSTOP)
        assert json.loads(c.chubby("rm", "-r", "--json", app).stdout)["removed"] == 3
    finally:
        member.kill()


@case
def ephemeral(c):
    """lock --ephemeral: the node goes with the last who holds or awaits it, tokens grow all the
    same, and a node that was there before stays"""
    path = "/ls/local/ephemeral"
    one = start(c, "lock", "--ephemeral", path, "--", "sh", "-c",
                "echo $CHUBBY_FENCING_TOKEN; exec sleep 60")
    first = int(one.stdout.readline())
    two = start(c, "lock", "--ephemeral", path, "--", "sh", "-c",
                "echo $CHUBBY_FENCING_TOKEN; exec sleep 60")
    cells.wait_for("a waiter", lambda: any(x["waiter_count"] for x in c.locks(path)))
    one.terminate()
    one.communicate(timeout=30)
    second = int(two.stdout.readline())
    assert second > first and there(c, path), "the node went while somebody had the lock"
    two.terminate()
    two.communicate(timeout=30)
    cells.wait_for("the node to go", lambda: not there(c, path))
    r = c.chubby("lock", "--ephemeral", path, "--", "sh", "-c", "echo $CHUBBY_FENCING_TOKEN")
    assert int(r.stdout) > second, "a new node began with old tokens"
    c.chubby("put", path, "mine")
    c.chubby("lock", "--ephemeral", path, "--", "true")
    c.chubby("put", "/ls/local/after", "1")  # what the end of the session removes is gone by now
    assert c.chubby("cat", path).stdout == "mine"


@case
def once(c):
    """lock --once-per: one start runs the job, the others end with 0 in silence, also those that
    waited for longer than that; a run that failed does not count"""
    path, ran = "/ls/local/nightly", os.path.join(c.data, "ran")

    def job(per, command):
        return start(c, "lock", "--once-per", per, path, "--", "sh", "-c", command)

    def count():
        with open(ran, encoding="utf-8") as f:
            return len(f.readlines())

    assert job("1h", "exit 3").wait(30) == 3
    # The job runs until the other three wait, and until its period is over.
    gate = os.path.join(c.data, "gate")
    os.mkfifo(gate)
    with open(gate, "r+b", 0) as opener:
        starts = [job("4s", f"{{ echo x >>{ran}; read x; }} <{gate}") for _ in range(4)]
        cells.wait_for("the job and three waiters", lambda: os.path.exists(ran) and any(
            x["waiter_count"] == 3 for x in c.locks(path)))
        cells.wait_for("the end of the period", lambda: time.time() > os.path.getmtime(ran) + 4.5)
        opener.write(b"\n")
    for p in starts:
        out, err = p.communicate(timeout=60)
        assert (p.returncode, out, err) == (0, "", ""), (p.returncode, out, err)
    assert count() == 1, f"{count()} runs"
    assert job("1h", f"echo x >>{ran}").wait(30) == 0 and count() == 1
    assert job("4s", f"echo x >>{ran}").wait(30) == 0 and count() == 2, "the next run did not come"
    c.chubby("put", path, "mine")
    r = c.chubby("lock", "--once-per", "1h", path, "--", "true", check=False)
    assert r.returncode == 64 and "contents of its own" in r.stderr, r
    for wrong in ["--shared", path, "true"], ["--ephemeral", path, "true"], [path]:
        r = c.chubby("lock", "--once-per", "1h", *wrong, check=False)
        assert r.returncode == 64 and "wants a command" in r.stderr, r


def once_per(c, per, path, command):
    return subprocess.Popen([cells.CHUBBY, "lock", "--once-per", per, path, "--", "sh", "-c",
                             command], env=c.env, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                            stderr=subprocess.PIPE, text=True)


def await_waiters(c, path, count):
    cells.wait_for(f"{count} waiters", lambda: any(
        x["waiter_count"] == count for x in c.locks(path)))


@case
def once_stopped(c):
    """lock --once-per: a run that was told to stop does not count, although it exits with 0; the \
history and a terminal tell skipped starts from runs"""
    path = "/ls/local/stopped"
    first = once_per(c, "1h", path, "trap 'kill $!; exit 0' TERM; sleep 60 & echo; wait")
    assert first.stdout.readline()
    others = []
    for count in 1, 2:
        others.append(once_per(c, "1h", path, "echo ran"))
        await_waiters(c, path, count)
    first.terminate()
    assert "does not count" in first.communicate(timeout=30)[1]
    assert first.returncode == -signal.SIGTERM
    assert [p.communicate(timeout=30) for p in others] == [("ran\n", ""), ("", "")]
    screen, terminal = pty.openpty()
    subprocess.run([cells.CHUBBY, "lock", "--once-per", "1h", path, "--", "false"], env=c.env,
                   stderr=terminal, check=True, timeout=30)
    os.close(terminal)
    with open(screen, encoding="utf-8") as f:
        assert "skipped: a successful run began" in f.readline()
    holds = json.loads(c.chubby("history", "--json", path).stdout)["holds"]
    assert [(h["pid"], h["skipped"]) for h in holds] == [
        (others[1].pid, True), (others[0].pid, False), (first.pid, False)], holds
    assert c.chubby("history", path).stdout.count("skipped") == 1


@case
def once_piled_up(c):
    """lock --once-per: of the starts behind a run that outlasts the period, only the first runs"""
    path = "/ls/local/pile"
    first = once_per(c, "1ms", path, "echo; cat")
    assert first.stdout.readline()
    pile, began = [], time.monotonic()
    for count in 1, 2, 3:
        pile.append(once_per(c, "1ms", path, "echo ran"))
        await_waiters(c, path, count)
    # A start knows the master's clock only as exactly as its question was quick.
    until = time.monotonic() + (time.monotonic() - began)
    cells.wait_for("the error of the clocks to pass", lambda: time.monotonic() > until)
    first.communicate(timeout=30)
    assert [p.communicate(timeout=30)[0] for p in pile] == ["ran\n", "", ""]


@case
def once_near_miss(c):
    """lock --once-per: a start that is skipped just before the period ends prints a warning"""
    path = "/ls/local/near"
    for early_s, options, warns in (200, [], True), (200, ["--quiet"], False), (3600, [], False):
        c.chubby("put", path, json.dumps(
            {"last_run_unix_ms": int((time.time() - 86400 + early_s) * 1000)}))
        r = c.chubby("lock", *options, "--once-per", "1d", path, "echo", "ran")
        assert not r.stdout and ("half the interval" in r.stderr if warns else not r.stderr), r


@case
def once_records(c):
    """lock --once-per: records keep the field of earlier versions, theirs are understood, and one \
from a wrong clock blocks nothing"""
    path = "/ls/local/record"
    for hours, printed in (-2, "ran\n"), (-0.5, ""), (0.5, ""), (2, "ran\n"):
        c.chubby("put", path, json.dumps(
            {"last_run_unix_ms": int((time.time() + hours * 3600) * 1000)}))
        assert c.chubby("lock", "--once-per", "1h", path, "echo", "ran").stdout == printed, hours
    record = json.loads(c.chubby("cat", path).stdout)
    assert 0 < record["last_run_unix_ms"] <= record["began_unix_ms"], record
