"""`chubby doctor` says what is wrong and what to do; `chubby status` names the cause first."""
import os
import re
import resource
import socket
import time

from lib import cell as cells
from lib.cases import case
from lib.doctor import doctor, found, has_advice
from lib.gateway import Gateway
from lib.zookeeper_wire import Client
from lib import clock_shim
from lib import replica_files


@case
def redundancy():
    """A replica that is gone is named by both, with what to do; a whole cell has nothing wrong"""
    with cells.Cell(3) as cell:
        cells.wait_for("the followers to reach each other",
                       lambda: found(doctor(cell)[2], "network", "ok"))
        _, _, findings = doctor(cell)
        for about in ("redundancy", "trouble", "clocks", "certificates", "versions", "names"):
            assert found(findings, about, "ok"), (about, findings)
        cell.hold_restarts()
        gone = next(i for i in (1, 2, 3) if i != cell.master())
        cell.kill(gone)
        status, verdict, findings = doctor(cell)
        assert (status, verdict) == (1, "wrong"), findings
        (silent,) = found(findings, "replicas", "wrong")
        assert f"replica {gone} " in silent["finding"] and "start it" in silent["advice"], silent
        assert found(findings, "redundancy", "wrong"), findings
        first = cell.chubby("status").stdout.splitlines()[0]
        assert first.endswith(f"; no answer from replica {gone}"), first
        text = cell.chubby("doctor", check=False).stdout
        assert "WRONG  replicas" in text and "-> start it" in text, text
        cell.allow_restarts()


@case
def machine():
    """A clock that is wrong and few open files are found, of each replica"""
    with cells.Cell(1, started=False) as cell:
        with clock_shim.environment(clock_shim.shim(WALL_S=int(time.time()) + 3600)):
            cell.start()
        resource.prlimit(cell.pid(1), resource.RLIMIT_NOFILE, (300, 300))
        status, _, findings = doctor(cell)
        (clock,) = found(findings, "clocks", "wrong")
        assert status == 1 and "ahead of that of this machine" in clock["finding"], clock
        (files,) = found(findings, "open files", "note")
        assert "may open 300" in files["finding"], files
        (alone,) = found(findings, "redundancy", "note")
        assert "the cell stops when it fails" in alone["finding"], alone


@case
def open_status_page():
    """A page that needs no certificate, in a cell that needs one, is a note and nothing wrong"""
    with cells.Cell(1, tls=True, by_hand=True, started=False) as cell:
        everywhere = ["--listen-web", f"0.0.0.0:{cell.base + 201}",
                      "--plaintext-web-beyond-loopback", "yes"]
        for options, notes in (([], 0), (everywhere, 1),
                               ([*everywhere, "--web-pages", "local"], 0),
                               ([*everywhere, "--web-pages", "metrics"], 0)):
            cell.start(options=options)
            cell.wait_master()
            about = [x for x in doctor(cell)[2] if x["about"] == "status page"]
            assert [x["verdict"] for x in about] == ["note"] * notes, (options, about)
            assert all("web-pages = metrics" in x["advice"] for x in about), about
            cell.stop()
    with cells.Cell(1, tls=False, by_hand=True, started=False) as cell:
        cell.start(options=["--listen-web", f"0.0.0.0:{cell.base + 201}",
                            "--plaintext-web-beyond-loopback", "yes"])
        cell.wait_master()
        assert not found(doctor(cell)[2], "status page", "note")


@case
def load():
    """A replica that stood still is named for a minute; one that has just begun is not"""
    # Half of the lease counts as wrong, and a busy machine is late by less.
    with cells.Cell(3) as cell:
        assert not found(doctor(cell)[2], "load", "wrong"), doctor(cell)[2]
        late = next(i for i in (1, 2, 3) if i != cell.master())
        cell.pause(late)
        for _ in range(2):  # doctor waits 1.5 s for it each time
            cells.wait_for("the others to miss it",
                           lambda: found(doctor(cell)[2], "replicas", "wrong"))
        cell.resume(late)
        (busy,) = cells.wait_for("it to be named", lambda: [
            x for x in found(doctor(cell)[2], "load", "wrong")
            if f"replica {late} " in x["finding"]])
        said = re.fullmatch(r"replica (\d) was late by (\d+) ms or more .* by 3000 ms is replaced",
                            busy["finding"])
        assert said and int(said[1]) == late and 1500 < int(said[2]) < 60000, busy


@case
def damage():
    """Damaged files that were set aside are told of until they are removed"""
    with cells.Cell(3) as cell:
        hurt = cell.wait_master() % 3 + 1
        # After a kill the write-ahead log may have the first page, which would hide the damage.
        cell.stop(hurt)
        path = os.path.join(cell.data, str(hurt), "state.db")
        with open(path, "r+b") as f:
            f.write(b"\xff" * 100)
        cell.allow_restarts()
        cells.wait_for("it to be found", lambda: any(
            f"replica {hurt}: " in x["finding"] for x in found(doctor(cell)[2], "trouble",
                                                             "wrong")))
        has_advice(doctor(cell)[2])


@case
def removed():
    """A removed replica that still runs is named, and counts for nothing, down to the last one"""
    # The master removes a replica only if a majority has answered within three heartbeats.
    with cells.Cell(5, ("--heartbeat-ms", "1000")) as cell:
        last = cell.master()
        left, gone = {1, 2, 3, 4, 5}, set()
        for i in (5, 4, 3, 2, 1):
            if i == last:
                continue
            if not gone:  # the first one never hears of it
                cell.hold_restarts()
                cell.kill(i)
            cell.chubby("member", "remove", str(i))
            cell.allow_restarts()
            left.remove(i)
            gone.add(i)

            def settled():
                s = cell.status()
                return s if s["answering"] == len(left) and len(s["removed"]) == len(gone) \
                    and s["tolerates"] == (len(left) - 1) // 2 else None
            s = cells.wait_for("the others to go on", settled)
            assert {r["id"] for r in s["replicas"]} == left, s
            assert {r["id"] for r in s["removed"]} == gone, s
            assert s["needed"] == len(left) // 2 + 1, s
            text = cell.chubby("status").stdout
            assert ": available, " in text and "no answer" not in text, text
            assert text.count("removed     no ") == len(gone) == text.count("stop it"), text
            _, _, findings = doctor(cell)
            assert not found(findings, "network", "wrong"), findings
            assert not found(findings, "trouble", "wrong"), findings
            told = found(findings, "replicas", "note")
            assert len(told) == len(gone) and {x["advice"] for x in told} == {"stop it"}, findings
            has_advice(findings)
        # Without the last one those who were removed make no cell, and no master is expected.
        cell.hold_restarts()
        cell.kill(last)
        assert cell.status()["master"] is None
        assert found(doctor(cell)[2], "master", "wrong")
        cell.allow_restarts()


@case
def majority_silent():
    """Two of three do not answer: nothing is advised that needs a majority"""
    with cells.Cell(3) as cell:
        cell.hold_restarts()
        for i in (1, 2):
            cell.kill(i)
        _, _, findings = doctor(cell)
        silent = found(findings, "replicas", "wrong")
        assert len(silent) == 2 and not any("member" in x["advice"] for x in silent), findings
        (master,) = found(findings, "master", "wrong")
        assert "1 of 3 " in master["finding"], master
        assert "Recover from a lost quorum" in master["advice"], master
        cell.allow_restarts()


@case
def majority_damaged():
    """Two of three lost their memory, and answer: there is nothing to start, but much to keep"""
    with cells.Cell(3) as cell:
        cell.chubby("put", "/ls/local/a", "1")
        cell.settle()
        leader = cell.wait_master()
        hurt = [(leader + i) % 3 + 1 for i in range(2)]
        cell.stop(*hurt)
        for i in hurt:
            replica_files.flip(replica_files.path(cell, i, "log.db"))
        cell.allow_restarts()
        cells.wait_for("both to say so", lambda: len(found(doctor(cell)[2], "trouble",
                                                           "wrong")) >= 2)
        _, _, findings = doctor(cell)
        (master,) = found(findings, "master", "wrong")
        assert "1 of 3 " in master["finding"], master
        assert "copies of all data directories" in master["advice"], master
        has_advice(findings)


@case
def backups():
    """Backups by the clock that fail are told of, until one is good"""
    with cells.Cell(1) as cell:
        shelf = os.path.join(cell.data, "shelf")
        (none,) = (x for x in doctor(cell)[2] if x["about"] == "backups")
        assert none["verdict"] == "note" and "backup-directory" in none["advice"], none
        cell.stop()
        cell.options = ["--backup-directory", shelf, "--backup-every", "1s"]
        cell.start()
        (failed,) = cells.wait_for("the failure", lambda: found(doctor(cell)[2], "backups",
                                                                "wrong"))
        assert "chubby backup FILE" in failed["advice"], failed
        os.mkdir(shelf)
        cells.wait_for("a good one", lambda: found(doctor(cell)[2], "backups", "ok"))


@case
def gateways():
    """ZooKeeper's clients need two gateways; a cell without znodes hears nothing of them"""
    def said():
        findings = [x for x in doctor(cell)[2] if x["about"] == "gateways"]
        has_advice(findings)
        return [(x["verdict"], x["finding"].partition(":")[0]) for x in findings]

    def wait_said(*finding):
        cells.wait_for(finding[1], lambda: said() == [finding])

    with cells.Cell(1) as cell:
        assert said() == []
        with Gateway(cell, "--max-session-timeout", "2m") as first:
            wait_said("ok", "1 gateway serves no client")
            with Client(first.address, 120000), Client(first.address, 120000):
                wait_said("note", "1 gateway serves 2 clients")
                with Gateway(cell):
                    wait_said("ok", "2 gateways serve 2 clients")
        wait_said("wrong", "no gateway serves the 2 clients of ZooKeeper")


@case
def silence():
    """Where no replica answers, the status is 69 and each server is named"""
    with cells.Cell(1) as cell, socket.socket() as mute:
        mute.bind(("127.0.0.1", 0))  # nobody listens there, and nobody else can
        at = f"127.0.0.1:{mute.getsockname()[1]}"
        status, verdict, findings = doctor(cell, "--servers", at)
        assert (status, verdict) == (69, "wrong"), findings
        assert at in found(findings, "replicas", "wrong")[0]["finding"], findings


@case
def rights():
    """Who may not look hears which ACL his name belongs into"""
    with cells.Cell(1, tls=True) as cell:
        _, verdict, findings = doctor(cell, "--tls", cell.certificate("joe"))
        (denied,) = found(findings, "rights", "wrong")
        assert verdict == "wrong" and "spiffe://local/client/joe" in denied["finding"], denied
