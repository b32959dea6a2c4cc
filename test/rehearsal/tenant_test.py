"""The Curator tenant acquires its lock although its connection breaks twice during one create."""
import contextlib
import os
import socket
import sys
import threading

from conformance.scene import Program
from lib.cases import case
from lib.cell import BUILD, TOP, Cell
from lib.gateway import Gateway
from lib.zookeeper import ZooKeeper

sys.path += [f"{TOP}/test/chaos", f"{TOP}/libchubby/python"]
os.environ["CHUBBY_LIBRARY"] = f"{BUILD}/libchubby/libchubby.so"
import tenants  # noqa: E402

CREATES = 1, 15  # the opcodes of create and create2


def read_frame(stream):
    header = stream.read(4)
    if not header:
        raise ConnectionError
    return header + stream.read(int.from_bytes(header, "big"))


def relay(listener, address, losses):
    """Forwards one request at a time. Each create takes the next of `losses`, and disconnects."""
    while True:
        with listener.accept()[0] as client, contextlib.suppress(ConnectionError), \
                socket.create_connection(tuple(address.split(":"))) as server, \
                client.makefile("rb") as requests, server.makefile("rb") as replies:
            while True:
                request = read_frame(requests)
                is_create = int.from_bytes(request[8:12], "big") in CREATES
                loss = losses.pop(0) if is_create and losses else None
                if loss == "request":
                    break
                server.sendall(request)
                reply = read_frame(replies)
                if loss == "reply":
                    break
                client.sendall(reply)


def survives_two_disconnects(address):
    listener, losses = socket.create_server(("127.0.0.1", 0)), []
    threading.Thread(target=relay, args=(listener, address, losses), daemon=True).start()
    tenant = Program([*tenants.build_curator(), f"127.0.0.1:{listener.getsockname()[1]}"],
                     os.environ)
    try:
        tenant.expect("-", "ready")
        # The first round creates the parent. The last would wait behind an abandoned znode.
        for plan in [], ["request", "request"], ["request", "reply"], []:
            losses.extend(plan)
            tenant.lock("a", "/lock")
            assert not losses and tenant.holds("a")
            tenant.unlock("a")
    finally:
        tenant.process.kill()
        tenant.process.wait()


@case
def gateway():
    """through a gateway, whether or not the second create took effect"""
    with Cell(1) as c, Gateway(c) as g:
        survives_two_disconnects(g.address)


@case
def zookeeper():
    """Curator needs the same workaround with ZooKeeper itself"""
    with ZooKeeper() as z:
        survives_two_disconnects(z.address)
