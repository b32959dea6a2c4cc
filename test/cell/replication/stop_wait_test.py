"""A planned stop does not cost the quorum."""
import json
import signal
import socket
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

from lib import cases, doctor
from lib import cell as cells
from lib.cases import case
from lib.gray import GrayCell
from lib.raw import Raw, pb

cases.side_by_side(3)
DELAYED = "shutdown is delayed because the quorum needs this replica"


def patient_cell(wait="1h", **more):
    return cells.Cell(3, ["--stop-wait", wait], by_hand=True, **more)


def wait_stopped(c, i):
    assert c.running[i].wait(cases.HANG_S) == 0
    del c.running[i]


@case
def waits_for_the_quorum():
    """the master serves after SIGTERM until a missing replica is back; a whole cell still stops"""
    with patient_cell() as c:
        master = c.wait_master()
        down = master % 3 + 1
        holder = c.hold_lock("/ls/local/held")
        c.kill(down)
        c.running[master].terminate()
        reason = f"{DELAYED}: replica {down} is unreachable"
        c.wait_logged(master, reason)
        c.chubby("mkdir", "/ls/local/meanwhile")
        cells.wait_for("status to say why",
                       lambda: reason in c.chubby("status", check=False).stdout)
        cells.wait_for("doctor to say why", lambda: any(
            reason in f["finding"] and "stops by itself" in f["advice"]
            for f in doctor.doctor(c)[2]))
        c.start(down)
        wait_stopped(c, master)
        assert "the quorum does not need this replica" in c.log(master)
        assert c.locks("/ls/local/held") and holder.poll() is None
        c.end_clients()
        c.stop()
        assert any("all reachable voters are stopping" in c.log(i) for i in c.first_machines())


@case
def two_at_once():
    """of two replicas that get SIGTERM together one waits, until a second SIGTERM"""
    with patient_cell() as c:
        for i in 1, 2:
            c.running[i].terminate()
        [first] = cells.wait_for("one to stop", lambda: [
            i for i in (1, 2) if c.running[i].poll() is not None])
        wait_stopped(c, first)
        second = 3 - first
        c.wait_logged(second, f"{DELAYED}: replica {first} is unreachable")
        c.chubby("mkdir", "/ls/local/meanwhile")
        assert c.running[second].poll() is None
        c.stop(second)
        c.stop(3, how=signal.SIGINT)
        assert "shutdown proceeds" not in c.log(second) + c.log(3)


@case
def the_wait_is_limited():
    """a needed replica asks systemd for more time, and stops when stop-wait expires"""
    with patient_cell("5s", started=False) as c, \
            socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(c.path("notify"))
        systemd.settimeout(cases.HANG_S)
        c.start(1, env=dict(c.env, NOTIFY_SOCKET=c.path("notify")))
        c.start(2, options=["--stop-wait", "0"])
        while not any(w in said for said in [systemd.recv(4096)]
                      for w in (b"is the master", b"follows")):
            pass
        c.running[1].terminate()
        while not systemd.recv(4096).startswith(b"EXTEND_TIMEOUT_USEC="):
            pass
        wait_stopped(c, 1)
        assert "stop-wait has expired" in c.log(1)


def wait_answer(c, status, words, *arguments):
    def answers():
        r = c.chubby("member", "can-stop", *map(str, arguments), check=False, servers=c.servers)
        assert r.returncode != 0 or status == 0, r
        return r.returncode == status and words in r.stdout + r.stderr and r
    return cells.wait_for(f"can-stop to say: {words}", answers)


def check_can_stop(c):
    answer = json.loads(c.chubby("member", "can-stop", "1", "1", "--wait", "--json").stdout)
    assert (answer["can_stop"], answer["remaining"], answer["quorum"]) == (True, 2, 2), answer
    wait_answer(c, 75, "no: 1 healthy voter would remain, and the quorum is 2", 1, 2)
    wait_answer(c, 2, "there is no replica 9", 9, "--wait")
    down = c.wait_master() % 3 + 1
    other = down % 3 + 1
    c.kill(down)
    wait_answer(c, 75, f"replica {down} is unreachable", other, "--wait", "--timeout", "100ms")
    wait_answer(c, 0, "yes", down)
    waiter = subprocess.Popen([cells.CHUBBY, "member", "can-stop", "--wait", str(other)], env=c.env,
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    assert "waiting: " in waiter.stderr.readline()
    c.start(down)
    assert waiter.communicate(timeout=cases.HANG_S)[0].startswith("yes") and not waiter.returncode
    c.kill(1, 2, 3)
    wait_answer(c, 69, "no master answers", 1)


@case
def can_stop():
    """can-stop says yes only if a healthy quorum remains, and can wait for that"""
    with cells.Cell(3, by_hand=True) as c:
        c.refuses(64, "usage", "member", "can-stop")
        c.refuses(64, "number", "member", "can-stop", "one")
        c.refuses(64, "only for can-stop", "member", "list", "--wait")
        c.refuses(64, "--standbys is only for can-stop", "member", "list", "--standbys")
        check_can_stop(c)


def add_sessions(c, count):
    """Repeats the requests that a failover refuses."""
    def are_enough():
        master = Raw(c.clients_at(c.wait_master()))
        requests = [pb.CreateSessionRequest(lease_ms=60000)] * missing[0]
        with ThreadPoolExecutor(32) as pool:
            missing[0] -= sum(pool.map(lambda r: master.call("CreateSession", r).code == "OK",
                                       requests))
        return missing[0] == 0
    missing = [count]
    cells.wait_for("the sessions", are_enough)


@case
def standbys():
    """can-stop --standbys waits longer with more sessions"""
    with cells.Cell(3, by_hand=True, tls=False, started=False) as c:
        c.start(1, 2, options=["--stop-wait", "1h", "--stop-wait-standbys", "yes"])
        add_sessions(c, 130)
        began = time.monotonic()
        c.start(3)
        answer = c.chubby("member", "can-stop", "1", "--wait", "--standbys", "--json")
        assert json.loads(answer.stdout)["standby_wait_ms"] == 0, answer
        assert time.monotonic() - began >= 7
        add_sessions(c, 2000)
        c.stop(3)
        began = time.monotonic()
        c.start(3)
        answer = wait_answer(c, 75, 'standby connections to replica 3"',
                             1, "--wait", "--standbys", "--json", "--timeout", "1s")
        assert "waiting: " in answer.stderr, answer
        assert json.loads(answer.stdout)["standby_wait_ms"] / 1000 + time.monotonic() - began > 24
        c.kill(1, 2, 3)


@case
def followers_are_partitioned():
    """the master is needed while its followers do not reach each other"""
    with GrayCell(3, ["--stop-wait", "1h"], lease_ms=cells.LEASE_MS) as c:
        master = c.wait_master()
        a, b = c.others(master)
        c.link[a, b].mtu = c.link[b, a].mtu = 0
        cells.wait_for("can-stop to notice", lambda: "do not reach each other" in c.chubby(
            "member", "can-stop", str(master), check=False).stdout)
        c.running[master].terminate()
        c.wait_logged(master, "the other voters do not reach each other")
        wait_answer(c, 75, f"replica {master} is stopping", a)
        c.heal()
        wait_stopped(c, master)
        c.kill(a, b)
