"""What happens to a cell while a fleet holds its locks."""
from __future__ import annotations

import os
import signal
import time
from typing import Any, Callable

from fleet.holders import Fleet
from lib import cases

LEASE_S = 12
GRACE_S = 45


def outlast_leases() -> None:
    """Afterwards, every holder has either renewed its lease or reported that it ran out."""
    time.sleep(LEASE_S)


def handshakes(c: Any) -> int:
    """Counts the completed TLS handshakes with clients."""
    return sum(c.metrics(i)["tls_handshakes_total"] for i in c.first_machines())


def kill_master(c: Any) -> None:
    master = c.wait_master()
    c.kill(master)
    outlast_leases()
    c.start(master)


def freeze_master(c: Any) -> None:
    master = c.wait_master()
    c.pause(master)
    outlast_leases()
    c.resume(master)


def stop_master(c: Any) -> None:
    master = c.wait_master()
    c.stop(master)
    outlast_leases()
    c.start(master)


def restart_each(c: Any, asks: bool) -> None:
    """Stops each replica as soon as the previous one votes again and, with `asks`, as soon as
    `can-stop` allows it."""
    for i in c.first_machines():
        if asks:
            c.chubby("member", "can-stop", "--wait", str(i), timeout=4 * cases.HANG_S)
        c.stop(i)
        c.start(i)
        c.wait_whole()
    outlast_leases()


def restart_all(c: Any) -> None:
    c.stop(*c.first_machines(), how=signal.SIGKILL)
    c.start(*c.first_machines())
    outlast_leases()
    time.sleep(GRACE_S + 3)  # A client that has not returned by then reports an expired session.


def burst(c: Any) -> None:
    """Starts a thousand more holders at once, and then kills them at once."""
    Fleet(c, name=f"burst-{os.urandom(4).hex()}").start(1000, at_once=1000).kill()
    outlast_leases()


EVENTS: dict[str, Callable[[Any], None]] = {
    "kill": kill_master, "freeze": freeze_master, "stop": stop_master,
    "rolling": lambda c: restart_each(c, asks=True),
    "rushed": lambda c: restart_each(c, asks=False), "restart": restart_all, "burst": burst}
