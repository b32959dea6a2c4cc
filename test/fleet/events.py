"""Events that a cell goes through while a fleet holds its locks. Each returns its own figures."""
from __future__ import annotations

import os
import pathlib
import signal
import subprocess
import time
from typing import Any, Callable

from fleet.holders import PROGRAMS, Fleet
from lib import cases
from lib.authorities import Authorities
from lib.cell import Cell, wait_for

LEASE_S = 12
LEASE_MAX_S = 60
STRETCH_SESSIONS = 20000
GRACE_S = 45
STALL_S = 4
NEWCOMERS = 1000
SAMPLES = 1000
RELOADED = "client-port were replaced"
HANDSHAKES = "tls_handshakes_total"

Figures = dict[str, float]


def lease_s(sessions: int) -> float:
    return min(LEASE_S * max(1, sessions / STRETCH_SESSIONS), LEASE_MAX_S)


def outlast_leases(sessions: int = 0) -> None:
    """Afterwards, every holder has either renewed its lease or reported that it ran out."""
    time.sleep(lease_s(sessions))


def handshakes(c: Any) -> int:
    """Counts the completed TLS handshakes with clients."""
    return sum(c.metrics(i)[HANDSHAKES] for i in c.first_machines())


def fail_master(c: Any, fleet: Fleet, fail: Callable[[int], None],
                recover: Callable[[int], None]) -> Figures:
    master, figures = c.wait_master(), {}
    began = time.monotonic()  # fail() returns only when the master has exited or stopped.
    fail(master)
    if isinstance(c, Cell):
        c.chubby("lock", "--timeout", "120", "/ls/local/newcomer", "--", "true", timeout=180)
        figures["seconds until a new client had a lock"] = time.monotonic() - began
    outlast_leases(fleet.count)
    recover(master)
    return figures


def restart_each(c: Any, fleet: Fleet, asks: bool) -> Figures:
    """Stops each replica as soon as the previous one votes again and, with `asks`, as soon as
    `can-stop` allows it."""
    for i in c.first_machines():
        if asks:
            c.chubby("member", "can-stop", "--wait", str(i), timeout=4 * cases.HANG_S)
        c.stop(i)
        c.start(i)
        c.wait_whole()
    outlast_leases(fleet.count)
    return {}


def has_all_holders(c: Any, i: int, fleet: Fleet) -> bool:
    """A holder that is back has a stream, and nearly always a pending KeepAlive. The metrics of a
    replica that has just resumed are outdated, so the holders must have left jeopardy too."""
    try:
        metrics = c.metrics(i)
    except OSError:
        return False
    if not metrics.get("is_master"):
        return False
    seen = fleet.seen()
    count = fleet.count - seen["expired"]
    return bool(metrics.get("streams", 0) >= count and metrics["held_calls"] >= 0.9 * count and
                seen["unsafe"] <= seen["safe"] + seen["expired"])


def await_return(c: Any, fleet: Fleet) -> Figures:
    began = time.monotonic()
    wait_for("the holders to return",
             lambda: any(has_all_holders(c, i, fleet) for i in c.first_machines()),
             4 * GRACE_S, interval=0.5)
    return {"seconds until all were back": time.monotonic() - began}


def stall(c: Any, replicas: list[int], seconds: float) -> None:
    for i in replicas:
        c.pause(i)
    time.sleep(seconds)
    for i in replicas:
        c.resume(i)


def kill_and_stall(c: Any, fleet: Fleet) -> Figures:
    """Kills the master. While the fleet returns, the other replicas are suspended twice."""
    master = c.wait_master()
    c.kill(master)
    for _ in range(2):
        time.sleep(STALL_S)
        stall(c, [i for i in c.first_machines() if i != master], STALL_S)
    figures = await_return(c, fleet)
    c.start(master)
    return figures


def stall_beyond_lease(c: Any, fleet: Fleet) -> Figures:
    stall(c, list(c.first_machines()), lease_s(fleet.count) + STALL_S)
    return await_return(c, fleet)


def restart_all(c: Any, fleet: Fleet) -> Figures:
    c.stop(*c.first_machines(), how=signal.SIGKILL)
    c.start(*c.first_machines())
    figures = await_return(c, fleet)
    if c.tls:
        figures["handshakes for each holder"] = handshakes(c) / fleet.count
    outlast_leases(fleet.count)
    return figures


def burst(c: Any, fleet: Fleet, is_gated: bool) -> Figures:
    """Starts more holders at once, and kills them at once when all have their locks."""
    newcomers, began = Fleet(c, name=f"burst-{os.urandom(4).hex()}"), time.monotonic()
    if is_gated:
        newcomers.start_together(NEWCOMERS)
    else:
        newcomers.start(NEWCOMERS, at_once=NEWCOMERS)
    figures = {"seconds until all newcomers had their locks": time.monotonic() - began,
               "leases of newcomers that ran out": newcomers.seen()["lapsed"]}
    newcomers.kill()
    outlast_leases(fleet.count)
    return figures


def trust(c: Any, *authorities: str) -> None:
    """Makes every replica trust the clients of these directories from `chubby pki init`."""
    text = b"".join(pathlib.Path(a, "clients-ca.crt").read_bytes() for a in authorities)
    loaded = {i: c.log(i).count(RELOADED) for i in c.first_machines()}
    for i in loaded:
        staged = pathlib.Path(c.tls_of(i), "client-port", "ca.new")
        staged.write_bytes(text)
        staged.replace(staged.with_suffix(".crt"))
    for i, times in loaded.items():
        c.wait_logged(i, RELOADED, times + 1)


def rotate(c: Any, fleet: Fleet) -> Figures:
    """Adds a CA, and removes it again."""
    unused = c.tls_of(f"unused-{os.urandom(4).hex()}")
    c.pki("init", unused, "--cell", c.name)
    for more in [unused], []:
        trust(c, c.tls_of("authority"), *more)
        outlast_leases(fleet.count)
    return {}


def renew_all(c: Any, authority: str) -> None:
    c.pki("renew", c.tls_of("administrator"), "--pki", authority)
    loaded = {i: c.log(i).count("were replaced") for i in c.first_machines()}
    for i in loaded:
        c.pki("renew", c.tls_of(i), "--pki", authority)
        subprocess.run(["chown", "-R", f"--reference={c.directory(i)}", c.tls_of(i)], check=True)
    for i, times in loaded.items():
        c.wait_logged(i, "were replaced", times + 2)


def replace_authorities(c: Any, fleet: Fleet, restarts: bool) -> Figures:
    """Rotates both CAs. Without restarts, the third round rejects all connections at once."""
    authorities = Authorities(c)
    for authority in authorities.ca, authorities.next:
        renew_all(c, authority)
    if restarts:
        restart_each(c, fleet, asks=True)
    before, began = {i: c.metrics(i)[HANDSHAKES] for i in c.first_machines()}, time.monotonic()
    renew_all(c, authorities.alone)
    wait_for("the holders to reconnect", lambda: any(
        has_all_holders(c, i, fleet) and
        (restarts or c.metrics(i)[HANDSHAKES] - count >= fleet.count)
        for i, count in before.items()), 4 * GRACE_S, interval=0.2)
    figures = {"seconds until all were back": time.monotonic() - began,
               "handshakes for each holder": (handshakes(c) - sum(before.values())) / fleet.count}
    outlast_leases(fleet.count)
    authorities.finish()
    return figures


def latency(c: Any, fleet: Fleet) -> Figures:
    """Times another client's locks."""
    us = sorted(map(int, subprocess.check_output([f"{PROGRAMS}/bystander", str(SAMPLES)],
                                                 env=c.env).split()))
    return {f"ms for a lock, {p}th percentile": us[len(us) * p // 100] / 1000 for p in (50, 90, 99)}


EVENTS: dict[str, Callable[[Any, Fleet], Figures]] = {
    "kill": lambda c, fleet: fail_master(c, fleet, c.kill, c.start),
    "freeze": lambda c, fleet: fail_master(c, fleet, c.pause, c.resume),
    "stop": lambda c, fleet: fail_master(c, fleet, c.stop, c.start),
    "rolling": lambda c, fleet: restart_each(c, fleet, asks=True),
    "rushed": lambda c, fleet: restart_each(c, fleet, asks=False),
    "burst": lambda c, fleet: burst(c, fleet, is_gated=False),
    "stampede": lambda c, fleet: burst(c, fleet, is_gated=True),
    "stall": kill_and_stall, "suspend": stall_beyond_lease,
    "replace-ca": lambda c, fleet: replace_authorities(c, fleet, restarts=False),
    "replace-ca-rolling": lambda c, fleet: replace_authorities(c, fleet, restarts=True),
    "restart": restart_all, "rotate": rotate, "latency": latency}
