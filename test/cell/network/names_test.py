"""Names that live: in /etc/hosts while DNS is silent, with addresses that change, and not to be
looked up for minutes. Clients keep their locks."""
import contextlib
import os
import signal
import socket
import subprocess
import sys
import threading
import time

from lib import cell as cells
from lib import cases, names_world, several_cells
from lib.cases import case
from lib.relay import Relay
from lib.gateway import SERVES, Gateway
from named import BEYOND_LOOPBACK, CLIENTS, PEERS, by_name, lock, three

HOLDER = os.path.join(cells.BUILD, "test", "cell", "holder")
FORKS = os.path.join(cells.BUILD, "test", "cell", "forks")
REPLICAS = (1, 2, 3)
# The test names-long has an outage of five minutes.
OUTAGE_S = cases.option("outage", 15.0)
HOLDERS = int(os.environ.get("CHUBBY_HOLDERS", "16"))
SERVERS = ",".join(by_name(i)[0] for i in REPLICAS)

cases.share(names_world.world_with_names)


def start_at(c, i, network):
    """Starts replica i at 127.0.NETWORK.i, where its name leads from now on."""
    address = names_world.names().dns[f"lock{i}.test"] = f"127.0.{network}.{i}"
    c.start(i, options=("--listen", f"{address}:{CLIENTS}", "--listen-peer", f"{address}:{PEERS}"))


@contextlib.contextmanager
def named():
    """Three replicas that know each other by name."""
    with three(by_name, *BEYOND_LOOPBACK) as c:
        for i in REPLICAS:
            start_at(c, i, 1)
        c.settle()
        yield c


class Holders:
    """Each holds a lock of its own until the end, with a history of its session."""

    def __init__(self, at):
        self.histories = [f"{at}/holder-{i}" for i in range(HOLDERS)]
        self.all = [subprocess.Popen([HOLDER, "--servers", SERVERS, "--history", h, "--path",
                                      f"/ls/local/job-{i}"])
                    for i, h in enumerate(self.histories)]
        cells.wait_for("all locks", lambda: self.count("got ") == HOLDERS)

    def count(self, words):
        total = 0
        for h in self.histories:
            if os.path.exists(h):
                with open(h) as f:
                    total += sum(words in line for line in f)
        return total

    def end(self):
        """They all still hold their locks, and never doubted it."""
        lost = [h.returncode for h in self.all if h.poll() is not None]
        for h in self.all:
            h.send_signal(signal.SIGTERM)
        for h in self.all:
            h.wait(30)
        assert not lost and self.count("freed ") == HOLDERS, f"{len(lost)} ended: {lost}"
        assert self.count("jeopardy") == 0, "a session was in jeopardy"


@case
def hosts_file():
    """hosts that are named in /etc/hosts are found while the DNS server is silent"""
    names = names_world.names()
    names.silent = True
    names.hosts({f"lock{i}.test": f"127.0.1.{i}" for i in REPLICAS})
    with named() as c:
        c.chubby("lock", "/ls/local/job", "--", "true", servers=SERVERS)


@case
def slow_search_domain():
    """replicas, the tool and a gateway wait for a slow search domain while bare names are denied"""
    def short(i):
        return f"lock{i}:{CLIENTS}", f"lock{i}:{PEERS}"

    names = names_world.names()
    names.hosts({})
    names.write("resolv.conf", "nameserver 127.0.0.1\nsearch test\n")
    names.silent, names.delay_s, names.denies_fast = False, 1.5, True
    try:
        with three(short, *BEYOND_LOOPBACK) as c:
            for i in REPLICAS:
                start_at(c, i, 1)
            lock(c, c.servers)
            with Gateway(c):
                assert "zookeeper" in c.chubby("ls", "/ls/local/zookeeper").stdout
    finally:
        names.write("resolv.conf", "nameserver 127.0.0.1\n")
        names.delay_s, names.denies_fast = 0, False


@case
def dead_first_name_server():
    """a name that was absent behind a dead name server does not slow down its later lookups"""
    names = names_world.names()
    names.hosts({})
    names.silent = False
    try:
        with named() as c, socket.socket(type=socket.SOCK_DGRAM) as dead:
            dead.bind(("127.0.0.54", 53))
            names.write("resolv.conf", "nameserver 127.0.0.54\nnameserver 127.0.0.1\n"
                                       "search a b c\noptions ndots:5\n")
            follower = c.wait_master() % 3 + 1
            c.kill(follower)
            del names.dns[f"lock{follower}.test"]
            time.sleep(25)  # The absence outlasts three lookups, each with four late denials.
            for network in 2, 3:
                began = time.monotonic()
                start_at(c, follower, network)
                c.settle()
                cases.within(12, time.monotonic() - began, "finding the new address")
                c.kill(follower)
    finally:
        names.write("resolv.conf", "nameserver 127.0.0.1\n")


@case
def one_of_several():
    """behind a name with several addresses the one is found at which a replica answers"""
    addresses = ("127.0.1.1", "127.0.1.2", "127.0.1.3")
    names_world.names().hosts({"cell.test": " ".join(addresses)})
    with cells.Cell(replicas=1) as c:
        port = int(c.servers.split(":")[1])
        for replica in addresses:
            # One says nothing, as a stopped replica; the other hangs up.
            silent, closing = (socket.create_server((a, CLIENTS))
                               for a in addresses if a != replica)
            threading.Thread(target=hang_up, args=(closing,), daemon=True).start()
            with silent, closing, Relay(port, CLIENTS, host=replica):
                c.chubby("ls", servers=f"cell.test:{CLIENTS}")
                closing.shutdown(socket.SHUT_RDWR)


@case
def one_name_for_several_cells():
    """behind a name with several addresses no lock is granted by more than one cell"""
    addresses = ("127.0.1.1", "127.0.1.2", "127.0.1.3")
    names_world.names().hosts({"cell.test": " ".join(addresses)})
    lock, name = ("lock", "--try", "/ls/local/job", "--", "true"), f"cell.test:{CLIENTS}"
    with contextlib.ExitStack() as stack:
        c, *others = [stack.enter_context(cells.Cell(1, addresses=lambda _, a=address: (
            f"{a}:{CLIENTS}", f"{a}:{PEERS}"))) for address in addresses]
        for _ in range(4):
            c.refuses(69, "different cells", *lock, servers=name)
        # All addresses lead to one cell, or to nobody.
        for other in others:
            other.stop()
        c.chubby(*lock, servers=name)


@case
def forks_meanwhile():
    """children find their servers by name, whatever the threads of their parent were at"""
    names_world.names().hosts({"cell.test": "127.0.0.1 127.0.0.9 ::1"})
    with cells.Cell(replicas=1) as c:
        env = dict(c.env, CHUBBY_SERVERS=c.servers.replace("127.0.0.1", "cell.test"))
        r = subprocess.run([FORKS, "busy", "800"], env=env, capture_output=True, text=True,
                           timeout=280)
        assert r.returncode == 0, r.stderr[-2000:]


IN_A_LOOP = """
import asyncio, chubby, chubby.aio
async def main():
    async with chubby.aio.Client() as client:
        far = asyncio.ensure_future(client.exists("/ls/tokyo"))
        await asyncio.sleep(0)
        assert not far.done() and await client.exists("/ls/berlin")
        print(*await asyncio.gather(far, return_exceptions=True) if {waits} else [far.cancel()])
asyncio.run(main())
"""


@case
def cells_in_dns():
    """SRV records name the servers of a cell, and no other cell waits for a silent DNS server"""
    names = names_world.names()
    names.silent = False
    names.hosts({})
    with several_cells.pair(tokyo_tls=False) as p:
        python = {"program": sys.executable,
                  "PYTHONPATH": os.path.join(cells.TOP, "libchubby", "python"),
                  "CHUBBY_LIBRARY": os.path.join(cells.BUILD, "libchubby", "libchubby.so")}
        names.dns["t.test"] = "127.0.0.1"
        port = int(p.tokyo.servers.split(":")[1])
        names.services["_chubby._tcp.tokyo.cells.test"] = [("gone.test", port), ("t.test", port)]
        asked = names.asked
        p.run("ls", "/ls/paris", status=64)
        assert names.asked == asked, "DNS was asked without a domain"
        p.list("domain = cells.test\n" + p.entry(p.berlin) + p.entry(p.tokyo, servers=""))
        p.run("lock", "/ls/tokyo/job", "--", "true")
        assert "Stat(" in p.run("-c", IN_A_LOOP.format(waits=True), **python)
        p.run("ls", "/ls/paris", status=64, says="no SRV record _chubby._tcp.paris.cells.test")
        p.run("-c", "import chubby; chubby.Client().get('/ls/paris/a')", status=1,
              says="no SRV record", **python)
        names.silent = True
        p.run("ls", "/ls/tokyo", "--timeout", "100ms", status=69, says="DNS gave no answer",
              CHUBBY_SERVERS=p.tokyo.servers)
        p.run("-c", "import chubby; chubby.Client(connect_timeout=0.1).get('/ls/tokyo/a')",
              status=1, says="Unavailable: read /ls/tokyo/a: DNS gave no answer", **python)
        p.run("-c", IN_A_LOOP.format(waits=False), **python)


@case
def gateway_by_dns():
    """a gateway finds the cell that its root names, and waits until DNS knows that cell"""
    names = names_world.names()
    names.silent = False
    names.hosts({"o.test": "127.0.0.1"})
    with cells.Cell(1, name="oslo", tls=False) as c, \
            Gateway(c, "--zookeeper-root", "/ls/oslo/zk", started=False) as g:
        with open(c.path("cells"), "w", encoding="ascii") as f:
            f.write("domain = cells.test\n")
        g.start(wait=False, env={"CHUBBY_CELLS": c.path("cells")})
        g.wait_logged("DNS has no SRV record _chubby._tcp.oslo.cells.test")
        g.stop()
        g.start(wait=False, env={"CHUBBY_CELLS": c.path("cells")})
        g.wait_logged("DNS has no SRV record", 2)
        names.services["_chubby._tcp.oslo.cells.test"] = [("o.test", c.base + 1)]
        g.wait_logged(SERVES)
        assert "zookeeper" in c.chubby("ls", "/ls/local/zk").stdout


def hang_up(listener):
    try:
        while True:
            listener.accept()[0].close()
    except OSError:
        return


@case
def moving_and_silence():
    """16 holders live through replicas that move, forgotten connections, and silence about names"""
    cases.needs("ss", "iptables")
    names = names_world.names()
    names.silent = False
    names.hosts({})
    with named() as c:
        holders = Holders(c.data)
        for i in REPLICAS:
            c.stop(i)
            start_at(c, i, 2)
            c.wait_whole()
        names.silent = True
        began = time.monotonic()
        asked = names.asked
        assert names_world.forget_connections({CLIENTS}) >= 1
        # Locks are had anew, and leases renewed, all the while.
        while time.monotonic() - began < OUTAGE_S:
            before = holders.count("lease ")
            cells.wait_for("leases", lambda n=before: holders.count("lease ") >= n + HOLDERS, 60)
        assert names.asked > asked, "nobody asked the silent server"
        names.silent = False
        holders.end()
