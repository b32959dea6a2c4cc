"""A planned stop does not cost the quorum."""
import signal
import socket

from lib import cases, doctor
from lib import cell as cells
from lib.cases import case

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
    with patient_cell("2s", started=False) as c, \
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
