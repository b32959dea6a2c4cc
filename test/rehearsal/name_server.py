"""The DNS server of a rehearsal. In production it has its own machine, so here it has its own
process and the highest priority, and fails only when it is told to."""
from __future__ import annotations

import multiprocessing
import os
import socket
from multiprocessing import managers
from typing import Any

from lib import names_world, production
import world

SO_RCVBUFFORCE, QUEUE_BYTES = 33, 8 << 20  # The queue has room for a lookup by the whole fleet.


def serve(addresses: dict[int, str]) -> names_world.Names:
    """Replaces the profile's server, which listens on loopback, where machines cannot reach it."""
    os.setpriority(os.PRIO_PROCESS, 0, -20)
    world.run("umount", *(f"/etc/{name}" for name in names_world.FILES))
    names = names_world.Names(world.HOST)
    names.socket.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, QUEUE_BYTES)
    production.serve_names(names, addresses)
    return names


def start(addresses: dict[int, str]) -> Any:
    """Returns a proxy for the attributes of a names_world.Names."""
    manager: Any = managers.BaseManager(ctx=multiprocessing.get_context("fork"))
    manager.register("serve", serve, getattr(managers, "NamespaceProxy"))
    manager.start()
    return manager.serve(addresses)
