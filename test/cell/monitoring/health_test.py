"""What operators see of a cell that is slow, partitioned or not committing."""
import contextlib
import http.client
import json
import os
import signal
import subprocess
import urllib.error

from lib import browser, cases, doctor
from lib import cell as cells
from lib.cases import case
from lib.gray import CLIENTS, GrayCell

UNAVAILABLE = 69


def check(c, replica, path):
    """Returns the status code and the text of a health check."""
    try:
        return 200, c.page(replica, path)
    except urllib.error.HTTPError as e:
        return e.code, e.read().decode()


def wait_ready(c):
    cells.wait_for("all replicas to be ready", lambda: all(
        check(c, i, "/readyz")[0] == 200 for i in c.first_machines()))


def wait_stall(c, cause):
    return c.wait_status(cause, lambda s: (s.get("stall") or {}).get("cause") == cause,
                         cases.HANG_S)


def wait_warning(c, words, advice):
    """Waits until both `status` and `doctor` report a voter on which the cell cannot count."""
    def status_warns():
        r = c.chubby("status", check=False)
        return r.returncode == 0 and words in r.stdout and "tolerates 0" in r.stdout
    cells.wait_for(f"status to say: {words}", status_warns)
    cells.wait_for(f"doctor to say: {words}", lambda: any(
        words in x["finding"] and advice in x["advice"]
        for x in doctor.found(doctor.doctor(c)[2], "replication", "wrong")))


@case
def hung_disks_in_an_idle_cell():
    """the disks of two followers hang, and nobody writes: every report names them"""
    cases.needs("chromium")
    with GrayCell(3, peer_links=False, lease_ms=cells.LEASE_MS) as c:
        wait_ready(c)
        master = c.wait_master()
        hung = c.others(master)
        c.set_sync_time(600, *hung)
        cause = f"hung disk at replica {hung[0]}, replica {hung[1]}"
        for i in c.first_machines():
            cells.wait_for(cause, lambda: cause in json.dumps(browser.seen(c, i)["stall"]))
        status = wait_stall(c, "disk_hung")
        assert not status["committing"] and status["stall"]["replica"] == hung[0], status
        r = c.chubby("status", check=False)
        assert r.returncode == UNAVAILABLE and "not committing" in r.stdout and cause in r.stdout, r
        code, _, findings = doctor.doctor(c)
        assert code == 1 and cause in doctor.found(findings, "progress", "wrong")[0]["finding"]
        doctor.has_advice(findings)
        metrics = browser.metrics(c, master)
        assert metrics[f'chubby_commit_stalled{{cause="disk_hung",suspect="{hung[0]}"}}'] == 1
        assert metrics["chubby_commit_stall_seconds"] >= 5 and metrics["chubby_ready"] == 0
        assert metrics["chubby_failures_tolerated"] == status["tolerates"] == 0
        assert [check(c, hung[0], p)[0] for p in ("/livez", "/healthz", "/readyz")] == \
            [200, 503, 503]
        assert cause in browser.browse(c, master, "--dump-dom")
        browser.shoot(c, master, "not-committing", "1100,700")
        for i, line in (hung[0], "disk of this replica hangs"), (master, "cell is not committing"):
            c.wait_logged(i, line)
            assert c.log(i).count(line) == 1, c.log(i)
        c.kill(*hung)


@case
def hung_disk_of_an_idle_master():
    """the master's disk hangs, and nobody writes: the master reports it, and hands over"""
    with GrayCell(3, peer_links=False, lease_ms=cells.LEASE_MS) as c:
        c.settle()
        master = c.wait_master()

        def writes():
            return browser.metrics(c, master)["chubby_log_sync_seconds_count"]
        before = writes()
        cells.wait_for("test writes that have nothing left to store", lambda: writes() > before + 4)
        c.set_sync_time(600, master)
        c.wait_master(other_than=master)
        cells.wait_for("the health check to fail", lambda: check(c, master, "/healthz")[0] == 503)
        r = c.chubby("handover", "to", str(master), check=False)
        assert r.returncode == os.EX_TEMPFAIL and "chubby locks" not in r.stderr, r
        c.kill(master)


@case
def slow_disks():
    """a slow cell that commits is available and ready, with a warning until the disks recover"""
    with GrayCell(3, peer_links=False, lease_ms=cells.LEASE_MS) as c:
        wait_ready(c)
        c.set_sync_time(0.3)
        c.chubby("put", "/ls/local/file", "x")
        c.wait_status("three slow disks", lambda s: s["committing"] and
                      [r.get("disk") for r in s["replicas"]] == ["slow"] * 3, cases.HANG_S)
        line = c.chubby("status").stdout.splitlines()[0]
        assert ": available" in line and "warning: slow disk at replica 1" in line, line
        assert not doctor.found(doctor.doctor(c)[2], "progress", "wrong")
        wait_ready(c)
        c.heal()
        c.wait_status("no warning", lambda s: all("disk" not in r for r in s["replicas"]),
                      cases.HANG_S)


@case
def all_links_drop_large_packets():
    """no master can commit a large write: that is reported until the links are repaired"""
    with GrayCell(3) as c:
        wait_ready(c)
        c.chubby("put", "/ls/local/file", "x")
        c.set_links(mtu=8000)
        writer = subprocess.Popen([cells.CHUBBY, "put", "--timeout", "120", "/ls/local/file",
                                   "x" * 20000], env=c.env)
        status = wait_stall(c, "large_messages")
        assert not status["committing"] and status["stall"]["replica"] in (1, 2, 3), status
        c.wait_status("a master that is reported as not committing",
                      lambda s: s["master"] and not s["committing"], cases.HANG_S)
        cells.wait_for("doctor to name the cause", lambda: any(
            "MTU" in x["advice"] for x in doctor.found(doctor.doctor(c)[2], "progress", "wrong")))
        c.heal()
        writer.wait(cases.HANG_S)
        c.wait_status("commits", lambda s: s["committing"] and not s["stall"], cases.HANG_S)
        wait_ready(c)
        cells.wait_for("the end to be logged", lambda: any(
            "the cell is committing again" in c.log(i) for i in c.first_machines()))


@case
def partitioned_replica():
    """a partitioned replica is alive, but neither healthy nor ready; the cell is available"""
    with GrayCell(3, lease_ms=1000) as c:
        wait_ready(c)
        alone, other = c.others(c.wait_master())
        c.set_links(of=alone, mtu=0)
        cells.wait_for("/healthz to fail", lambda: check(c, alone, "/healthz")[0] == 503)
        assert "partitioned" in check(c, alone, "/healthz")[1]
        assert check(c, alone, "/readyz")[0] == 503 and check(c, alone, "/livez")[0] == 200
        assert browser.seen(c, alone)["stall"]["cause"] == "no_quorum"
        assert browser.metrics(c, alone)['chubby_commit_stalled{cause="no_quorum",suspect="0"}']
        c.wait_logged(alone, "not reached: {}, {}".format(*c.others(alone)))
        wait_warning(c, f"replica {alone} is partitioned", "network")
        assert check(c, other, "/healthz")[0] == 200
        c.wait_status("commits", lambda s: s["committing"], cases.HANG_S)
        c.heal()
        wait_ready(c)
        assert check(c, alone, "/healthz")[0] == 200


def ask_master(c, replica, method="GET"):
    """Sends a request for /master, and returns its connection."""
    connection = http.client.HTTPConnection(c.web_at(replica), timeout=cases.HANG_S)
    connection.request(method, "/master")
    return connection


def answer_of(connection):
    with contextlib.closing(connection):
        response = connection.getresponse()
        return response.status, response.read().decode()


def wait_serving(c, replicas):
    return cells.wait_for("/master to succeed", lambda: next(
        (i for i in replicas if answer_of(ask_master(c, i))[0] == 200), None))


@case
def master_check():
    """only the master passes /master, and a former one fails it before its successor passes"""
    no = 503, "this replica is not the master\n"
    with GrayCell(3, ["--stop-wait", "1m"], lease_ms=1000) as c:
        with c.no_election():
            master = wait_serving(c, c.first_machines())
            answers = {i: [answer_of(ask_master(c, i, method)) for method in ("GET", "HEAD")]
                       for i in c.first_machines()}
        assert answers == {master: [(200, "ok\n"), (200, "")],
                           **{i: [no, (503, "")] for i in c.others(master)}}, answers

        c.chubby("handover", "from", str(master))
        assert answer_of(ask_master(c, master)) == no

        # The request waits in the kernel, and is answered before the replica hears of its peers.
        master = wait_serving(c, c.others(master))
        c.pause(master)
        c.set_links(of=master, mtu=0)
        waiting = ask_master(c, master)
        wait_serving(c, c.others(master))
        c.resume(master)
        assert answer_of(waiting) == no
        c.heal()

        master = c.wait_whole()
        c.set_links(of=master, mtu=0)
        wait_serving(c, c.others(master))
        assert answer_of(ask_master(c, master)) == no
        c.heal()

        # A master that waits to stop is not ready, but a balancer must keep its clients.
        c.kill(c.others(c.wait_whole())[0])
        c.wait_status("no spare replica", lambda s: s["master"] and s["tolerates"] == 0,
                      cases.HANG_S)
        master = wait_serving(c, c.expected())
        os.kill(c.pid(master), signal.SIGTERM)
        cells.wait_for("/readyz to fail", lambda: check(c, master, "/readyz")[0] == 503)
        cases.assert_timely(answer_of(ask_master(c, master))[0] == 200, "the master has changed")
        c.kill(*c.expected())


@case
def replica_that_is_behind():
    """a replica that hears the master, but lacks a part of the log, is not ready, and is named"""
    with GrayCell(3, lease_ms=cells.LEASE_MS) as c:
        wait_ready(c)
        late = c.others(c.wait_master())[0]
        c.stop(late)
        for _ in range(5):
            c.chubby("put", "/ls/local/file", "x" * 100000)
        c.set_links(of=late, mtu=8000)
        c.start(late)
        c.wait_logged(late, "Paxos state confirmed", times=2)
        cells.wait_for("/readyz to say why", lambda: "catching up" in check(c, late, "/readyz")[1])
        wait_warning(c, f"replica {late} has been behind", "MTU")
        assert c.status()["replicas"][late - 1]["behind_ms"] >= 10000
        c.heal()
        wait_ready(c)
        c.wait_status("no warning", lambda s: s["tolerates"] == 1 and
                      all("behind_ms" not in r for r in s["replicas"]), cases.HANG_S)


@case
def master_behind_a_firewall():
    """doctor tells a master that it cannot reach from a cell without a master"""
    with GrayCell(3, peer_links=False, client_links=True, lease_ms=cells.LEASE_MS) as c:
        wait_ready(c)
        master = c.wait_master()
        c.link[CLIENTS, master].mtu = 0
        r = c.chubby("doctor", servers=c.servers, check=False)
        assert f"replica {master} is the master, but cannot be reached from here" in r.stdout, r
        assert r.returncode == 1 and "there is no master" not in r.stdout, r
