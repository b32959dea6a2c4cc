"""Clients cannot take the file descriptors that replicas, operators and lock holders need."""
import resource
import signal
import time

from lib import cases
from lib import cell as cells
from lib.cases import case
from lib.raw import Raw, pb

# With TLS and without it: a limit of open files, and the active connections that it allows.
LIMITS = {True: (128, 18), False: (96, 42)}


def limited(replicas, tls):
    return cells.Cell(replicas, tls=tls,
                      inside=lambda i: ["prlimit", f"--nofile={LIMITS[tls][0]}"])


def connect(c, i):
    return Raw(c.clients_at(i), ("grpc.use_local_subchannel_pool", 1),
               tls=c.env["CHUBBY_TLS"] if c.tls else None)


def ask(client, method, request):
    """Repeats the call if the replica has closed the connection as idle."""
    def answer():
        outcome = client.call(method, request, timeout=cases.HANG_S)
        return outcome.code not in (None, "UNAVAILABLE", "NOT_MASTER") and outcome
    return cells.wait_for(method, answer)


def new_session(c, i):
    return ask(connect(c, i), "CreateSession", pb.CreateSessionRequest(host="test"))


def fill(c):
    return [c.hold_lock(f"/ls/local/held-{i}", "--lease", "60s") for i in range(LIMITS[c.tls][1])]


def wait_metric(c, i, name, least):
    cells.wait_for(name, lambda: c.metrics(i)[name] >= least)


def at_the_limit(tls):
    files, most = LIMITS[tls]
    with limited(1, tls) as c:
        assert c.metrics(1)["active_connections_limit"] == most
        standbys = [connect(c, 1) for _ in range(files // 3 if tls else files)]
        for standby in standbys:
            assert ask(standby, "FindMaster", pb.FindMasterRequest()).code == "OK"
        wait_metric(c, 1, "idle_connections_closed_total", 1)
        holders = fill(c)
        refusal = new_session(c, 1)
        assert refusal.code == "RESOURCE_EXHAUSTED" and "open files" in refusal.text, refusal
        wait_metric(c, 1, "new_clients_refused_total", 1)
        words = f"limit of {files} open files allows {most} active"
        c.wait_logged(1, words)
        c.wait_logged(1, "reached the limit `open_files`")
        cells.wait_for("the notice", lambda: words in c.chubby("status", check=False).stdout)
        assert all(p.poll() is None for p in holders) and len(c.locks()) == most
        cells.wait_for("the tool to name the cause", lambda: "open files" in c.chubby(
            "ls", "/ls/local", "--timeout", "2s", check=False).stderr)
        holders[0].terminate()
        cells.wait_for("room for a newcomer", lambda: new_session(c, 1).code == "OK")


@case
def plain():
    """idle connections are closed first, newcomers are refused next, and the limit is named"""
    at_the_limit(tls=False)


@case
def with_tls():
    """the same with TLS"""
    at_the_limit(tls=True)


@case
def failover():
    """a new master keeps its descriptors for holders that are slower than newcomers"""
    with limited(3, tls=True) as c:
        old, holders = c.wait_master(), fill(c)
        for p in holders:
            p.send_signal(signal.SIGSTOP)
        began = time.monotonic()
        c.kill(old)
        new = c.wait_master(other_than=old)
        outcome = new_session(c, new)
        for p in holders:
            p.send_signal(signal.SIGCONT)
        if outcome.code == "OK" and time.monotonic() - began > 12:
            raise cases.Late("the master keeps the descriptors for only 12 s")
        assert outcome.code == "RESOURCE_EXHAUSTED", outcome
        wait_metric(c, new, "active_connections", len(holders))
        assert all(p.poll() is None for p in holders) and len(c.locks()) == len(holders)


@case
def changed_limit():
    """a running replica follows a change of its limit"""
    with cells.Cell(1, tls=True) as c:
        before = resource.prlimit(c.pid(1), resource.RLIMIT_NOFILE)
        resource.prlimit(c.pid(1), resource.RLIMIT_NOFILE, (LIMITS[True][0], before[1]))
        fill(c)
        assert new_session(c, 1).code == "RESOURCE_EXHAUSTED"
        resource.prlimit(c.pid(1), resource.RLIMIT_NOFILE, before)
        assert new_session(c, 1).code == "OK"
        cells.wait_for("no notice", lambda: "open files" not in c.chubby("status").stdout)
