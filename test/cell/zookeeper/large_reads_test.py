"""Reads that exceed one message show a single revision, also while their nodes keep changing."""
import concurrent.futures
import contextlib
import itertools
import threading
import types

from lib import cases
from lib import zookeeper_wire as wire
from lib.cases import case
from lib.cell import Cell, wait_for
from lib.gateway import Gateway
from lib.zookeeper_wire import CREATE, DELETE, GET_DATA, SET_DATA
from twin_side import COUNT_ALL, GET_EPHEMERALS, MULTI, MULTI_READ, Acl, Parts, Side, encode

READS = cases.option("reads", 10, nightly=200)
OPEN = Acl(wire.OPEN_ACL)
MARSHALLING = -5


@cases.share
@contextlib.contextmanager
def served():
    with Cell(3) as c, Gateway(c, "--max-frame-bytes", "4194304") as gateway:
        yield types.SimpleNamespace(cell=c, gateway=gateway, address=gateway.address)


def commit(client, parts, batch=1000):
    for i in range(0, len(parts), batch):
        result = client.call(MULTI, encode(Parts(parts[i:i + batch]), 0))
        assert result.number() == parts[i][0], "the multi failed"


@contextlib.contextmanager
def changing(address, parts_of):
    """Commits parts_of(0), parts_of(1) and so on in the background."""
    stop = threading.Event()

    def write():
        with wire.Client(address) as client:
            for i in itertools.takewhile(lambda _: not stop.is_set(), itertools.count()):
                commit(client, parts_of(i))

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            yield
        finally:
            stop.set()
            writer.result()


@case
def listing(s):
    """a queue of 2 MB is listed atomically across a failover, and its watch fires afterwards"""
    size = 10000

    def path(i):
        return f"/queue/{i * 7919 % 1000:03}-{i:0200}"  # spreads the changes over all pages

    with wire.Client(s.address) as c, concurrent.futures.ThreadPoolExecutor(1) as pool:
        c.create("/queue")
        commit(c, [(CREATE, path(i), b"", OPEN, wire.EPHEMERAL) for i in range(size)])
        assert c.call(GET_EPHEMERALS, wire.text("/queue")).number() == size
        assert c.call(COUNT_ALL, wire.text("/queue")).number() == size
        with changing(s.address, lambda i: [(DELETE, path(i), -1),
                                            (CREATE, path(i + size), b"", OPEN, 0)]):
            failover, reads = pool.submit(s.cell.fail_over), 0
            while reads < READS:
                numbers = sorted(int(name[4:]) for name in c.children("/queue", watch=True))
                assert numbers == list(range(numbers[0], numbers[0] + size)), \
                    cases.violated("the listing is not atomic")
                c.events.clear()
                assert c.event() == (wire.CHILDREN_CHANGED, "/queue")
                reads += failover.done()
            failover.result()


@case
def read_only_multi(s):
    """3,000 reads with 3 MB of data never show half of a multi"""
    side = Side([s.address], [[]])
    paths = [f"/topic{i}" for i in range(3000)]
    commit(side.clients[0], [(CREATE, p, bytes(1000), OPEN, 0) for p in paths], batch=500)
    with changing(s.address, lambda i: [(SET_DATA, p, b"%01000d" % i, -1) for p in paths[::500]]):
        for _ in range(READS):
            request = MULTI_READ, Parts((GET_DATA, p, False) for p in paths)
            [(error, [parts])], _ = side.ask(0, [request])
            assert error == 0 and [len(data) for _, _, (data, _) in parts] == [1000] * len(paths)
            assert len({data for _, _, (data, _) in parts[::500]}) == 1
    side.close()


@case
def long_requests(s):
    """a read-only multi and setWatches can name 2 MB of paths"""
    side = Side([s.address], [[]])
    c, paths = side.clients[0], [f"/{i:04000}" for i in range(500)]
    c.set_watches(missing=paths)
    c.create(paths[-1])
    assert c.event() == (wire.CREATED, paths[-1])
    [(_, [parts])], _ = side.ask(0, [(MULTI_READ, Parts((GET_DATA, p, False) for p in paths))])
    assert [error for _, error, _ in parts] == [wire.NO_NODE] * 499 + [0]
    side.close()


@case
def result_limit(s):
    """a result above 24 MiB is refused and logged, and the connection stays usable"""
    side = Side([s.address], [[]])
    side.clients[0].create("/megabyte", bytes(1000000))
    answers, _ = side.ask(0, [(MULTI_READ, Parts([(GET_DATA, "/megabyte", False)] * count))
                              for count in (26, 2)])
    assert [error for error, _ in answers] == [MARSHALLING, 0]
    wait_for("the gateway logs the refusal", lambda: "/megabyte" in s.gateway.log())
    side.close()
