"""Multis and nodes that exceed one message of the cell are applied once, and all or nothing."""
import contextlib
import os

from lib import cases
from lib import zookeeper_wire as zk
from lib.cases import case
from lib.cell import Cell
from lib.gateway import Gateway

MULTI, BAD_ARGUMENTS = 14, -8
FRAME_BYTES = 4 << 20


@cases.share
@contextlib.contextmanager
def cell():
    with Cell(3) as c:
        yield c


def creation(path, data=b"", flags=0):
    return zk.text(path) + zk.text(data) + zk.acl(zk.OPEN_ACL) + zk.number(flags)


def multi(opcode, bodies):
    head = zk.number(opcode) + b"\0" + zk.number(-1)
    return b"".join(head + body for body in bodies) + zk.number(-1) + b"\1" + zk.number(-1)


def results(answer):
    """Returns the error, the path or the stat of each operation."""
    read = {-1: answer.number, zk.CREATE: answer.text, zk.SET_DATA: answer.stat}
    found = []
    while not (head := answer.take("i?i"))[1]:
        found.append(read[head[0]]())
    return found


@case
def most_operations(c):
    """a multi has up to 10,000 operations, and as many ephemeral nodes disappear at once"""
    with Gateway(c) as g, zk.Client(g.address) as client, zk.Client(g.address) as reader:
        client.create("/many")
        paths = [f"/many/{i:050}" for i in range(10000)]
        creations = [creation(path, flags=zk.EPHEMERAL) for path in paths]
        for bodies, error in ((creations + [creation("/more")], BAD_ARGUMENTS),
                              (creations[:-1] + [creation("/many")], zk.NODE_EXISTS),
                              (creations[:-1] + [creation("relative")], BAD_ARGUMENTS)):
            got = results(client.call(MULTI, multi(zk.CREATE, bodies)))
            assert got == [0] * (len(bodies) - 1) + [error], got[-2:]
        assert results(client.call(MULTI, multi(zk.CREATE, creations))) == paths
        writes = multi(zk.SET_DATA, [zk.text(path) + zk.text("x") + zk.number(0) for path in paths])
        assert [stat.version for stat in results(client.call(MULTI, writes))] == [1] * len(paths)
        client.send(client.request(zk.CLOSE))
        while left := reader.exists("/many").children:
            assert left == len(paths)
        client.answer()


@case
def largest_frame(c):
    """max-frame-bytes admits a node of 4 MiB, which survives a failover and a restart"""
    data = os.urandom(FRAME_BYTES - 8 - len(creation("/large")))
    with Gateway(c, "--max-frame-bytes", str(FRAME_BYTES)) as g, zk.Client(g.address) as client:
        client.create("/large", data[::-1])
        client.send(b"".join(client.request(zk.SET_DATA, zk.text("/large") + zk.text(value) +
                                            zk.number(version))
                             for version, value in enumerate([b"before", data, b"after"])))
        c.fail_over()
        assert [client.answer().stat().size for _ in range(3)] == [6, len(data), 5]
        client.set("/large", data, 3)
        client.send(zk.number(FRAME_BYTES + 1))
        assert zk.rest_of(client.socket) == b""
        g.wait_logged("max-frame-bytes")
    c.stop()
    c.start()
    c.wait_whole()
    refused = c.chubby("cat", "/ls/local/zookeeper/large", check=False)
    assert "read it through a gateway" in refused.stderr, refused.stderr
    with Gateway(c) as g, zk.Client(g.address) as client:
        assert client.get("/large")[0] == data, cases.violated("a write was lost")
