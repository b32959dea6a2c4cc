"""Expiring client certificates, full quotas and deadlocks are reported before they do harm."""
import json
import os
import re
import subprocess
import sys
import time

from lib import cases, clock_shim, raw
from lib import cell as cells
from lib.cases import case
from lib.doctor import doctor, found
from web_scene import Client

DAY_S = 86400
APP = "spiffe://local/client/app"
PYTHON_HOLDER = """
import threading
import chubby
lost = threading.Event()
with chubby.Client(lease=3) as client:
    with client.lock("/ls/local/python", lock_delay=1, on_lost=lambda _: lost.set()):
        lost.wait()
"""


def series(c: cells.Cell, name: str) -> dict[str, float]:
    """Returns the values of a metric, by the value of their only label."""
    found = re.findall(rf'(?m)^chubby_{name}(?:{{\w+="(.*)"}})? (\S+)$', c.page(1, "/metrics"))
    assert len(found) == len(dict(found)), found
    return {label: float(value) for label, value in found}


def doctor_on_clients(c: cells.Cell) -> dict[str, str]:
    findings = json.loads(c.chubby("doctor", "--json", check=False).stdout)["findings"]
    finding, = (f for f in findings if f["about"] == "clients")
    return dict(finding)


@case
def first_to_expire() -> None:
    """doctor and the metric name the connected client that expires first, and then the next"""
    def names(principal: str) -> None:
        cells.wait_for(f"the label '{principal}'",
                       lambda: principal in series(c, "client_certificate_expires_seconds"))

    with cells.Cell(1, tls=True) as c:
        holders = {name: c.hold_lock(f"/ls/local/{name}", CHUBBY_TLS=c.certificate(
            name, "client", name, "--days", days)) for name, days in (("app", "1"), ("b", "13"))}
        for name, days in ("app", 1), ("b", 13):
            principal = f"spiffe://local/client/{name}"
            names(principal)
            left_s = series(c, "client_certificate_expires_seconds")[principal]
            assert round(left_s / DAY_S) == days, left_s
            finding = doctor_on_clients(c)
            assert finding["verdict"] == "note" and f"{principal} at 127." in finding["finding"]
            holders[name].terminate()
            holders[name].communicate()
        names("")
        assert doctor_on_clients(c)["verdict"] == "ok"


@case
def threshold() -> None:
    """a certificate beyond client-expiry-warning raises neither the note nor the alert"""
    with cells.Cell(1, ["--client-expiry-warning", "1h"], tls=True) as c:
        holder = c.hold_lock("/ls/local/job",
                             CHUBBY_TLS=c.certificate("app", "client", "app", "--days", "1"))
        cells.wait_for("a series without a name", lambda: series(
            c, "client_certificate_expires_seconds").get("", 2 * DAY_S) <= DAY_S)
        finding = doctor_on_clients(c)
        assert finding["verdict"] == "ok" and APP in finding["finding"], finding
        holder.terminate()
        holder.communicate()


def notes(c: cells.Cell, about: str, verdict: str = "note") -> str:
    return "\n".join(f["finding"] for f in found(doctor(c)[2], about, verdict))


@case
def short_jobs() -> None:
    """all expiring jobs are reported after they have disconnected, each until it is renewed"""
    def expiring() -> set[str]:
        return {name for name, left_s in series(c, "principal_expiring_seconds").items()
                if left_s <= DAY_S}

    with cells.Cell(1, ["--web-principals", "yes"], tls=True) as c:
        other = "spiffe://local/client/b"
        for name in "app", "b":
            c.chubby("ls", "/ls/local", tls=c.certificate(name, "client", name, "--days", "1"))
        cells.wait_for("both, disconnected", lambda: expiring() == {APP, other} and
                       "" in series(c, "client_certificate_expires_seconds"))
        assert APP in notes(c, "expiry") and other in notes(c, "expiry")
        holder = c.hold_lock("/ls/local/job", CHUBBY_TLS=c.certificate("new", "client", "app"))
        cells.wait_for("the renewal", lambda: expiring() == {other})
        cells.wait_for("the session", lambda: series(c, "principal_sessions")[APP] == 1)
        assert APP not in notes(c, "expiry") and APP in notes(c, "requests", "ok")
        holder.terminate()
        holder.communicate()


@case
def locked_out() -> None:
    """a locked-out client is named to operators, but not to replicas or on a plaintext port"""
    with cells.Cell(1, tls=True) as c:
        app = c.certificate("app", "client", "app")
        c.chubby("acl", "init", "/ls/local/shop", APP + "-typo", "--read", "shop",
                 "--write", "shop", "--change", "administer")
        for _ in range(12):
            assert c.chubby("cat", "/ls/local/none", tls=app, check=False).returncode == 2
        for i in range(15):
            assert c.chubby("lock", "/ls/local/shop/job", "--", "true", tls=app,
                            check=False).returncode == 77
            assert i > 0 or not notes(c, "refusals")
        assert APP in notes(c, "refusals")
        cells.wait_for("the count", lambda: series(c, "principals_refused") == {"": 1})
        assert APP not in c.page(1, "/metrics")
        assert json.loads(c.page(1, "/status.json"))["principals"]["rows"] == []
        said = c.chubby("doctor", "--json", tls=c.tls_of("1/client-port"), check=False).stdout
        abouts = {f["about"] for f in json.loads(said)["findings"]}
        assert "clients" in abouts and not abouts & {"refusals", "requests"}, said
        c.chubby("put", "/ls/local/acl/shop", APP)
        for _ in range(11):
            c.chubby("lock", "/ls/local/shop/job", "--", "true", tls=app)
        assert not notes(c, "refusals")


@case
def rejected() -> None:
    """a rejected certificate is counted, and gets no row"""
    with cells.Cell(1, ["--web-principals", "yes"], tls=True) as c:
        with clock_shim.environment(clock_shim.shim(WALL_S=int(time.time()) - 2 * DAY_S)):
            old = c.certificate("app", "client", "app", "--days", "1")
        assert series(c, "tls_certificates_rejected_total") == {"": 0}
        assert c.chubby("ls", "/ls/local", tls=old, check=False).returncode != 0
        cells.wait_for("the count", lambda: series(c, "tls_certificates_rejected_total")[""] > 0)
        assert APP not in c.page(1, "/metrics")


def expire_holders(options: list[str], cause: str) -> None:
    with cells.Cell(1, options, tls=True) as c:
        with clock_shim.environment(clock_shim.shim(WALL_S=int(time.time()) - DAY_S + 6)):
            short = c.certificate("app", "client", "app", "--days", "1")
        env = dict(c.env, CHUBBY_TLS=short, PYTHONDONTWRITEBYTECODE="1",
                   PYTHONPATH=os.path.join(cells.TOP, "libchubby", "python"),
                   CHUBBY_LIBRARY=os.path.join(cells.BUILD, "libchubby", "libchubby.so"))
        tool = c.hold_lock("/ls/local/job", "--lease", "3s", CHUBBY_TLS=short)
        with subprocess.Popen([sys.executable, "-c", PYTHON_HOLDER], env=env, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE) as python:
            waiter = c.chubby("lock", "--lease", "3s", "--timeout", "9s", "/ls/local/job", "--",
                              "true", tls=short, check=False)
            assert cause in waiter.stderr, waiter
            for holder in tool, python:
                said = holder.communicate(timeout=cases.HANG_S)[1]
                assert "lost" in said and cause in said, said


@case
def expired() -> None:
    """holders and a waiter whose certificate expires name that cause"""
    expire_holders([], f"the certificate of {APP} expired on")


@cases.nightly_case
def expired_in_handshake() -> None:
    """they also do so with tls-refuse-in-handshake"""
    expire_holders(["--tls-refuse-in-handshake", "yes"], "certificate expired")


@case
def quotas() -> None:
    """the ten fullest directories are named, whatever their names contain"""
    with cells.Cell(1, tls=False) as c:
        def fill(name: str, limit: int) -> None:
            c.chubby("mkdir", f"/ls/local/{name}")
            c.chubby("quota", f"/ls/local/{name}", "--nodes", str(limit))
            for i in range(4):
                c.chubby("put", f"/ls/local/{name}/{i}", "-", stdin="")

        fill("half", 8)
        cells.wait_for("the ratio", lambda: series(c, "quota_usage_ratio") == {"": 0.5})
        for i in range(8):
            fill(f"nearly-{i}", 5)
        for name in 'a"b\\c', "é" * 120 + "1", "é" * 120 + "2":
            fill(name, 4)
        cells.wait_for("the count", lambda: series(c, "quotas_nearly_full") == {"": 11})
        ratios = series(c, "quota_usage_ratio")
        assert sorted(ratios.values()) == [0.8] * 7 + [1] * 3 and ratios[r'/a\"b\\c'] == 1, ratios


@case
def deadlock() -> None:
    """a deadlock is counted and ages although nobody opens the status page, until it ends"""
    with cells.Cell(1, tls=False) as c:
        master = raw.Raw(raw.master_of(c.servers))
        a, b, bystander = (Client(master, "host", "job", pid) for pid in (1, 2, 3))
        assert a.lock("x") and b.lock("y")
        assert not bystander.lock("x") and not a.lock("y") and not b.lock("x")
        cells.wait_for("its age", lambda: series(c, "deadlock_oldest_seconds")[""] > 1)
        assert series(c, "deadlocks") == {"": 1}
        assert series(c, "deadlock_oldest_seconds")[""] < 60
        c.chubby("session", "end", str(a.id))
        cells.wait_for("its end", lambda: series(c, "deadlocks") == {"": 0})
        assert series(c, "deadlock_oldest_seconds") == {"": 0}
