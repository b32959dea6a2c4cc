"""A client that breaks a rule or a limit of the gateway loses its connection, and nobody else does.
Clients that are merely many cost little."""
import contextlib
import re
import resource
import time

from lib import cases, processes
from lib import zookeeper_wire as zk
from lib.cases import case
from lib.cell import Cell, has_sanitizers, needs_plain_build, wait_for
from lib.gateway import Gateway

CLIENTS = cases.option("clients", 1000)
WATCHES = 10  # of each


@cases.share
@contextlib.contextmanager
def cell():
    with Cell(1) as c:
        yield c


@contextlib.contextmanager
def beside_a_bystander(c, *flags):
    """Yields a gateway, at which another client keeps its connection and its watch meanwhile."""
    with Gateway(c, *flags) as g, zk.Client(g.address, source="127.0.0.2") as bystander:
        path = bystander.create("/bystander-", flags=zk.EPHEMERAL | zk.NUMBERED)
        bystander.get(path, watch=True)
        yield g, bystander
        bystander.set(path, b"still here")
        assert bystander.event() == (zk.WRITTEN, path)
        bystander.close()


def client_or_none(g, **how):
    with contextlib.suppress(zk.Closed):
        return zk.Client(g.address, **how)
    return None


def megabytes(pid, field):
    return int(re.search(field + r":\s*(\d+) kB", processes.proc(pid, "status"))[1]) * 1024 / 1e6


def peak_megabytes(pid):
    return megabytes(pid, "VmHWM")


@case
def frames(c):
    """a malformed or too large frame ends its connection, but not the session; the log is short"""
    with beside_a_bystander(c) as (g, _):
        firsts = [b"GET / HTTP/1.1\r\n\r\n", b"\x16\x03\x01\x02\x00\x01", zk.number(-1),
                  zk.text(bytes(9)), zk.number(2000)]
        for first in firsts * 10:
            with zk.dial(g.address) as s:
                s.sendall(first)
                assert zk.rest_of(s) == b"", first
        laters = [zk.number(1 << 20), zk.number(-2), zk.number(0), zk.text(b"abc")]
        client = zk.Client(g.address)
        client.create("/frames", flags=zk.EPHEMERAL)
        for later in laters:
            client.send(later)
            assert zk.rest_of(client.socket) == b"", later
            client = zk.Client(g.address, resumes=client)
        assert client.exists("/frames")
        g.wait_metric("disconnects_total:malformed", 10 * len(firsts) + len(laters))
        assert 1 <= g.log().count("(malformed): ") <= 2, g.log()


@case
def never_reads(c):
    """a client that asks for a gigabyte and reads nothing takes little memory, and is put out"""
    with beside_a_bystander(c) as (g, bystander):
        bystander.create("/large", bytes(1000000))
        deaf = zk.Client(g.address, 4000)
        deaf.send(b"".join(deaf.request(zk.GET_DATA, zk.text("/large") + b"\0")
                           for _ in range(1000)))
        wait_for("its end", lambda: bystander.exists("/large") and "disconnected" in g.log())
        if "(silent): " in g.log():
            raise cases.Late("the machine was too slow for the client's timeout")
        assert "(unread): " in g.log(), g.log()
        assert len(zk.rest_of(deaf.socket)) < 50000000
        wait_for("its memory", lambda: g.metrics()["buffered_bytes"] < 100000)
        assert has_sanitizers() or peak_megabytes(g.pid) < 150, peak_megabytes(g.pid)


@case
def many_never_read(c):
    """clients that together leave more unread than the gateway's memory do not exhaust it"""
    needs_plain_build("reserve more memory than the limit")

    class SmallGateway(Gateway):
        def command(self):
            return ["prlimit", f"--data={256 << 20}", *super().command()]
    with SmallGateway(c) as g, zk.Client(g.address) as bystander, contextlib.ExitStack() as stack:
        path = bystander.create("/unread-", bytes(250000), zk.EPHEMERAL | zk.NUMBERED)
        for deaf in [stack.enter_context(zk.Client(g.address)) for _ in range(70)]:
            deaf.send(b"".join(deaf.request(zk.GET_DATA, zk.text(path) + b"\0") for _ in range(60)))
        wait_for("most of them to be disconnected", lambda: bystander.get(path) and
                 g.metrics()["disconnects_total:unread"] >= 40, 3 * cases.HANG_S)
        bystander.close()


@cases.nightly_case
def memory_returns(c):
    """the memory of departed clients returns to the system, although other clients remain"""
    needs_plain_build("keep freed memory")
    with Gateway(c) as g, contextlib.ExitStack() as staying:
        idle = megabytes(g.pid, "VmRSS")
        with contextlib.ExitStack() as leaving:
            for _ in range(400):
                leaving.enter_context(zk.Client(g.address)).send(zk.text(bytes(60000))[:-1])
                staying.enter_context(zk.Client(g.address))
            assert megabytes(g.pid, "VmRSS") > idle + 20
        wait_for("its memory", lambda: megabytes(g.pid, "VmRSS") < idle + 10, 90)


@case
def floods(c):
    """the gateway does not read a client whose requests wait, and later serves all of them"""
    with beside_a_bystander(c) as (g, _), zk.Client(g.address) as client:
        frame, sent = client.request(zk.SYNC, zk.text("/" + "x" * 250)), 0
        c.pause(1)
        client.socket.setblocking(False)

        def is_full():
            nonlocal sent
            with contextlib.suppress(BlockingIOError):
                while sent < 100000000:
                    sent += client.socket.send((frame * 200)[sent % len(frame):])
            return g.metrics()["open_requests"] >= 1024
        try:
            wait_for("the gateway to have enough", is_full)
            assert sent < 100000000 and g.metrics()["open_requests"] < 1024 + 65536 / len(frame) + 1
        finally:
            c.resume(1)
        client.socket.settimeout(cases.HANG_S)
        for _ in range(min(sent // len(frame), 3000)):
            client.answer()


@case
def watches(c):
    """a client may have as many watches as the setting says, and is put out for one more"""
    with beside_a_bystander(c, "--max-watches", "50") as (g, _), zk.Client(g.address) as client:
        for i in range(50):
            client.exists(f"/missing-{i}", watch=True)
        client.ping()
        client.send(client.request(zk.EXISTS, zk.text("/one-more") + b"\1"))
        zk.rest_of(client.socket)
        g.wait_logged("(watches): ")
        g.wait_metric("watches", 1)


@case
def connections(c):
    """connections beyond the limit for an address, or for all, are closed until others have left"""
    flags = "--max-connections", "6", "--max-connections-per-address", "3"
    with beside_a_bystander(c, *flags) as (g, _):
        first = [zk.Client(g.address) for _ in range(3)]
        assert not client_or_none(g)
        g.wait_logged("127.0.0.1: it has as many as --max-connections-per-address allows")
        second = [zk.Client(g.address, source="127.0.0.3") for _ in range(2)]
        assert not client_or_none(g, source="127.0.0.4")
        g.wait_logged("127.0.0.4: the gateway has as many as --max-connections allows")
        g.wait_metric("refused_connections_total:limit", 1)
        assert g.metrics()["refused_connections_total:address_limit"] == 1
        for client in first[0], second[0]:
            client.close()
        g.wait_metric("connections", 4)
        assert client_or_none(g) and client_or_none(g, source="127.0.0.4")


@case
def sessions(c):
    """an address that leaves its sessions open gets no new one, but may resume them"""
    with beside_a_bystander(c, "--max-connections-per-address", "3") as (g, _):
        for _ in range(3):
            with zk.Client(g.address) as left:
                pass
        g.wait_metric("disconnects_total:gone", 3)
        assert not client_or_none(g)
        g.wait_logged("(sessions): its address has as many open sessions as --max-connections-per")
        g.wait_metric("refused_connections_total:address_limit", 1)
        zk.Client(g.address, resumes=left).close()
        for _ in range(5):
            zk.Client(g.address, source="127.0.0.3").close()


@case
def open_files(c):
    """the gateway raises its limit of open files, keeps some for itself, and outlives their lack"""
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (200, hard))
    with beside_a_bystander(c) as (g, bystander):
        assert resource.prlimit(g.pid, resource.RLIMIT_NOFILE) == (hard, hard)
        resource.prlimit(g.pid, resource.RLIMIT_NOFILE, (60, hard))
        g.wait_metric("connections_limit", 30)
        clients = [client_or_none(g) for _ in range(31)]
        assert all(clients[:29]) and not any(clients[29:])
        g.wait_logged("the limit of open files allows no more")
        resource.prlimit(g.pid, resource.RLIMIT_NOFILE, (8, hard))
        with zk.dial(g.address):
            g.wait_logged("cannot accept connections for now")
        bystander.ping()
        resource.prlimit(g.pid, resource.RLIMIT_NOFILE, (hard, hard))
        wait_for("a new client", lambda: client_or_none(g)).ping()


@case
def idle_clients(_):
    """10,000 idle clients with 100,000 watches take less than 200 MB, and their pings write nothing
    into the cell's log; by default a tenth of both"""
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if hard < CLIENTS + 1000:
        raise cases.Skipped(f"a process may open only {hard} files")
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    # Sessions of the earlier cases would expire in the shared cell, which writes into its log.
    with Cell(1) as c, Gateway(c, "--max-session-timeout", "2m") as g:
        empty_mb, clients = peak_megabytes(g.pid), []
        while len(clients) < CLIENTS:
            batch = [zk.Client(g.address, 120000, greets=False)
                     for _ in range(min(250, CLIENTS - len(clients)))]
            for client in batch:
                client.greet()
            for client in batch:
                client.greeted()
                client.send(b"".join(client.request(
                    zk.EXISTS, zk.text(f"/services/some-service/{client.session}-{i}") + b"\1")
                    for i in range(WATCHES)))
            for client in batch:
                assert [client.take_frame()[0] for _ in range(WATCHES)] == [zk.NO_NODE] * WATCHES
            clients += batch
        g.wait_metric("watches", CLIENTS * WATCHES)
        revision, renewals = c.settle()[0]["revision"], g.metrics()["renewals_total"]
        rounds, began = 0, time.monotonic()
        # A client is renewed at most four times a second, so quick rounds count for little.
        while rounds < 3 or time.monotonic() < began + 2:
            for client in clients:
                client.send(client.request(zk.PING))
            for client in clients:
                client.answer()
            rounds += 1
        g.wait_metric("pings_total", rounds * CLIENTS)
        renewals, used_mb = g.metrics()["renewals_total"] - renewals, peak_megabytes(g.pid)
        print(f"{CLIENTS} clients, {CLIENTS * WATCHES} watches: {used_mb:.0f} MB, "
              f"{empty_mb:.0f} MB without them; {rounds * CLIENTS} pings, {renewals} renewals")
        assert renewals >= 2 and c.settle()[0]["revision"] == revision
        assert g.metrics()["connections"] == CLIENTS
        assert has_sanitizers() or empty_mb + (used_mb - empty_mb) * 10000 / CLIENTS < 200
