"""Curator's locks keep working when a quota or the cell is full."""
import itertools

from lib import zookeeper_wire as wire
from lib.cases import case
from lib.cell import Cell
from lib.gateway import Gateway

CREATE_CONTAINER, CONTAINER, EPHEMERAL_SEQUENTIAL, BAD_ARGUMENTS = 19, 4, 3, -8


def container(client: wire.Client, path: str, data: bytes = b"") -> bool:
    try:
        client.call(CREATE_CONTAINER, wire.text(path) + wire.text(data) + wire.acl(wire.OPEN_ACL)
                    + wire.number(CONTAINER))
    except wire.Refused as e:
        assert e.error == BAD_ARGUMENTS
        return False
    return True


def locks_survive(*limit: str) -> None:
    with Cell(1) as c, Gateway(c) as g, wire.Client(g.address) as job, \
            wire.Client(g.address) as other:
        job.create("/locks")
        for i in range(40):
            job.create(f"/locks/{i}")
        c.chubby(*limit)
        names = (f"/data-{i}" for i in itertools.count())
        for size in 500000, 20000, 1000, 1:
            while container(other, next(names), bytes(size)):
                pass
        # These rounds exceed a session's allowance, which another's deletion does not restore.
        for _ in range(50):
            assert container(job, "/locks/report")
            job.delete(job.create("/locks/report/lock-", b"10.0.0.7", EPHEMERAL_SEQUENTIAL))
            other.delete("/locks/report")
        assert container(job, "/locks/report")
        assert not all(container(other, f"/{i:04000}") for i in range(2000))
        job.create("/locks/report/lock-", b"10.0.0.7", EPHEMERAL_SEQUENTIAL)


@case
def quota() -> None:
    """a lock's container is created again and again at a full quota, and a flood is stopped"""
    locks_survive("quota", "/ls/local/zookeeper", "--size", "1M")


@case
def capacity() -> None:
    """the same holds in a full cell"""
    locks_survive("capacity", "--size", "4M")
