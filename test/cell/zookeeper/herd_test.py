"""A herd whose answers exceed the gateway's memory is slowed down, not disconnected."""
import contextlib
import selectors
import socket
from typing import Iterator

from lib import cases
from lib import zookeeper_wire as wire
from lib.cases import case
from lib.cell import Cell, wait_for
from lib.gateway import Gateway

LIMIT_MIB = 64


@contextlib.contextmanager
def herd(count: int, size: int) -> Iterator[tuple[Gateway, list[socket.socket]]]:
    """Yields connections that have asked for a node, once the gateway holds many answers."""
    with Cell(1) as c, contextlib.ExitStack() as stack:
        g = stack.enter_context(Gateway(c, "--max-buffered-mib", str(LIMIT_MIB),
                                        "--max-frame-bytes", "4194304"))
        with wire.Client(g.address) as writer:
            writer.create("/routes", bytes(size))
        sockets = [stack.enter_context(socket.socket()) for _ in range(count)]
        for s in sockets:
            # Otherwise the kernel's buffers for loopback would take the whole answer.
            s.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1460)
            s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 32768)
            s.connect(("127.0.0.1", g.port))
            s.sendall(wire.text(bytes(12) + wire.number(40000) + bytes(8) + wire.text(bytes(16))
                                + b"\0"))
        for s in sockets:
            assert len(s.recv(41, socket.MSG_WAITALL)) == 41
        for s in sockets:
            s.sendall(wire.text(wire.number(1) + wire.number(wire.GET_DATA) + wire.text("/routes")
                                + b"\1"))
        wait_for("answers to pile up", lambda: g.metrics()["buffered_bytes"] > LIMIT_MIB << 19)
        yield g, sockets


@case
def healthy() -> None:
    """every reader gets its answer, whether that needs one message of the cell or several"""
    for count, size in (150, 900000), (50, 2000000):
        with herd(count, size) as (_, sockets), selectors.DefaultSelector() as selector:
            left = dict.fromkeys(sockets, size + 92)
            for s in sockets:
                selector.register(s, selectors.EVENT_READ, s)
            while any(left.values()):
                ready = selector.select(cases.HANG_S)
                assert ready, "the gateway has stopped answering"
                for key, _events in ready:
                    data = key.data.recv(1 << 20)
                    assert data, "a healthy reader was disconnected"
                    left[key.data] -= len(data)


@case
def stuck() -> None:
    """clients that never read cannot keep another client's large read waiting"""
    with herd(70, 900000) as (g, _), wire.Client(g.address) as reader:
        assert len(reader.get("/routes")[0]) == 900000
        wait_for("an eviction", lambda: g.metrics()["disconnects_total:unread"] > 0)
        assert "other clients wait" in g.log()


@case
def bystander() -> None:
    """a small read is answered while large reads wait for the memory of stuck clients"""
    with herd(150, 900000) as (g, _), wire.Client(g.address) as reader:
        reader.create("/settings", bytes(20000))
        for _attempt in range(100):
            assert len(reader.get("/settings")[0]) == 20000
        # Reads that waited for memory would finish only after most of the herd was disconnected.
        assert g.metrics()["disconnects_total:unread"] < 75
