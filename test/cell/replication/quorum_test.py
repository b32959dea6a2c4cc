"""Every command, the metric and the status page give the same verdict on the quorum."""
import json
import os
from typing import Callable, NamedTuple

from lib import browser, cases, doctor
from lib import cell as cells
from lib.cases import case
from lib.gray import CLIENTS, GrayCell

cases.side_by_side(3)
STOP_WAIT = ["--stop-wait", "1h"]


class Fault(NamedTuple):
    cause: Callable[[GrayCell, int, int], None]  # takes the faulty follower and the other one
    words: str  # the reason that every report must give


def kill(c: GrayCell, faulty: int, _: int) -> None:
    c.kill(faulty)


def hold_back(c: GrayCell, faulty: int, _: int) -> None:
    c.kill(faulty)
    for _ in range(5):
        c.chubby("put", "/ls/local/file", "x" * 100000)
    c.set_links(of=faulty, mtu=8000)
    c.start(faulty)


def slow_down(c: GrayCell, faulty: int, _: int) -> None:
    c.set_sync_time(2, faulty)


def hang(c: GrayCell, faulty: int, _: int) -> None:
    c.set_sync_time(600, faulty)


def cut(c: GrayCell, faulty: int, other: int) -> None:
    c.link[faulty, other].mtu = c.link[other, faulty].mtu = 0


FAULTS = {
    "dead": Fault(kill, "replica {} is unreachable"),
    "lagging": Fault(hold_back, "replica {} is catching up"),
    "slow": Fault(slow_down, "replica {} has a slow disk"),
    "hung": Fault(hang, "replica {} has a hung disk"),
    "cut": Fault(cut, "do not reach each other"),
}


def can_stop(c: GrayCell, replica: int) -> tuple[bool, str]:
    answer = json.loads(c.chubby("member", "can-stop", str(replica), "--json", check=False).stdout)
    return answer["can_stop"], answer["reason"]


def wait_reports(c: GrayCell, master: int, tolerates: int, words: str) -> None:
    """Waits for one round in which all reports agree, since a fault takes time to show."""
    expected = dict.fromkeys(("status", "metric", "page", "doctor", "can-stop"), tolerates)
    said: dict[str, object] = {}

    def agree() -> bool:
        said["metric"] = browser.metrics(c, master)["chubby_failures_tolerated"]
        if said["metric"] != tolerates:
            return False
        said["page"] = browser.seen(c, master)["tolerates"]
        said["status"] = c.status()["tolerates"]
        [finding] = [f for f in doctor.doctor(c)[2] if f["about"] in ("redundancy", "master")]
        said["doctor"] = int(finding["verdict"] == "ok") if words in finding["finding"] else finding
        yes, reason = can_stop(c, master)
        said["can-stop"] = int(yes) if words in reason else reason
        return said == expected
    try:
        cells.wait_for("all reports to agree", agree, interval=0.3)
    except AssertionError as e:
        raise type(e)(f"{e}: {said}") from None


def refusal_to_remove(c: GrayCell, replica: int, fault: str) -> str:
    r = c.chubby("member", "remove", str(replica), check=False)
    # A disk is slow in comparison with the others, whose writes a busy machine delays too.
    cases.assert_timely(r.returncode != 0 or fault != "slow", "the slow disk counted as healthy")
    assert r.returncode == 1 and "no healthy majority would remain" in r.stderr, r
    return r.stderr


def check_fault(name: str) -> None:
    with GrayCell(3, STOP_WAIT, lease_ms=cells.LEASE_MS) as c:
        master = c.wait_whole()
        faulty, other = c.others(master)
        words = FAULTS[name].words.format(faulty)
        wait_reports(c, master, 1, "")
        FAULTS[name].cause(c, faulty, other)
        wait_reports(c, master, 0, words)
        cells.wait_for("the master to give the same reason",
                       lambda: words in refusal_to_remove(c, master, name))
        assert can_stop(c, faulty)[0]
        c.running[master].terminate()
        cells.wait_for("the shutdown to be delayed", lambda: any(
            "the quorum needs this replica" in line and words in line
            for line in c.log(master).splitlines()))
        c.chubby("mkdir", "/ls/local/meanwhile")
        assert c.running[master].poll() is None
        c.chubby("member", "remove", str(faulty))
        assert [r["id"] for r in c.status()["replicas"]] == sorted((master, other))
        c.kill(*c.running)


@case
def dead_replica() -> None:
    """all reports agree about a follower that is dead"""
    check_fault("dead")


@case
def lagging_replica() -> None:
    """all reports agree about a follower that cannot catch up"""
    check_fault("lagging")


@case
def slow_disk() -> None:
    """all reports agree about a follower with a slow disk"""
    check_fault("slow")


@case
def hung_disk() -> None:
    """all reports agree about a follower with a hung disk"""
    check_fault("hung")


@case
def cut_link() -> None:
    """all reports agree about followers that do not reach each other"""
    check_fault("cut")


@cases.nightly_case
def uniformly_slow_cell() -> None:
    """a cell in which every disk is slow can be restarted replica by replica"""
    with GrayCell(3, STOP_WAIT, peer_links=False) as c:
        master = c.wait_whole()
        c.set_sync_time(1.1)
        c.wait_status("three slow disks", lambda s: all(
            r.get("disk_write_ms", 0) > 1000 for r in s["replicas"]), cases.HANG_S)
        for i in *c.others(master), master:
            c.chubby("member", "can-stop", "--wait", str(i), timeout=2 * cases.HANG_S)
            c.stop(i)
            assert "the quorum does not need this replica" in c.log(i)
            c.start(i)
        c.chubby("member", "can-stop", "--wait", "1", timeout=2 * cases.HANG_S)
        c.kill(*c.running)


@case
def tool_without_a_certificate() -> None:
    """on a replica's socket, the tools ask for a certificate and do not report a lost quorum"""
    with cells.Cell(3, tls=True, started=False, by_hand=True) as c:
        for i in c.first_machines():
            c.start(i, options=["--listen-unix", c.path(f"socket{i}")])
        master = c.wait_whole()
        follower = master % 3 + 1
        for i in master, follower:
            here = {"servers": f"unix:{c.path(f'socket{i}')}", "tls": ""}
            c.refuses(os.EX_NOPERM, "requires a certificate", "member", "can-stop", "--wait",
                      str(follower), **here)
            said = c.chubby("doctor", check=False, **here).stdout
            assert said.count("requires a certificate") == 2, said
            assert not any(w in said for w in ("no master", "in danger", "does not answer")), said


@case
def tool_without_a_route() -> None:
    """tools that reach only one replica say so, and do not report a lost quorum"""
    with GrayCell(3, peer_links=False, client_links=True, lease_ms=cells.LEASE_MS) as c:
        master = c.wait_whole()
        follower = c.others(master)[0]
        for i in c.others(follower):
            c.link[CLIENTS, i].mtu = 0
        for command, words in ((["status"], f"replica {follower} can reach a quorum"),
                               (["doctor"], "is the master, but cannot be reached from here"),
                               (["member", "can-stop", "1"], "unreachable from this machine")):
            r = c.chubby(*command, servers=c.servers, check=False)
            assert r.returncode != 0 and words in r.stdout, r
            assert "there is no master" not in r.stdout and "needed" not in r.stdout, r
