"""Replicas that find each other: by names that are late, wrong for a while, or lead elsewhere
tomorrow, and over a distance; and what the log says of one that is not reached."""
import json
import socket

from lib import cell as cells
from lib import cases, names_world
from lib.cases import case
from lib.relay import Relay
from named import BEYOND_LOOPBACK, CLIENTS, PEERS, by_name, lock, three

ONE_WAY_S = 0.25
DNS_TAKES_S = 1.2   # longer than the first lookups wait

cases.share(names_world.world_with_names)


@case
def far():
    """three replicas with round trips of half a second and leases of 3 s have a master and serve"""
    with three(lambda i: (None, f"127.0.0.1:{PEERS + i}"), "--heartbeat-ms", "500",
               forwarded=True) as c:
        for i in (1, 2, 3):
            Relay(c.base + 100 + i, PEERS + i, ONE_WAY_S, greets=True)
            c.start(i)
        lock(c)


@case
def advertised():
    """clients are sent to the addresses that replicas advertise, by every replica, also later"""
    with three(lambda i: (f"127.9.9.{i}:{CLIENTS}", None), forwarded=True) as c:  # nobody is there
        relays = {i: Relay(c.base + i) for i in (1, 2, 3)}

        def start(i):
            c.start(i, options=("--advertise", f"127.0.0.1:{relays[i].port}"))

        def addresses(i):
            """As replica i tells them."""
            said = c.chubby("status", "--json", check=False, servers=c.loopback(i)).stdout
            return [x["address"] for x in json.loads(said)["replicas"]] if said else []

        def all_told():
            return all(addresses(i) == [f"127.0.0.1:{relays[j].port}" for j in (1, 2, 3)]
                       for i in (1, 2, 3))
        for i in (1, 2, 3):
            start(i)
        cells.wait_for("all addresses to be told by all", all_told)
        for i in (1, 2, 3):  # whichever is the master
            lock(c, f"127.0.0.1:{relays[i].port}")
        c.stop(2)
        relays[2] = Relay(c.base + 2)
        start(2)
        cells.wait_for("the new address to be told by all", all_told)


@case
def named():
    """slow DNS and a peer that moves are borne, and the log says who is not reached, and why"""
    names = names_world.names()
    hosts = {f"lock{i}.test": f"127.0.1.{i}" for i in (1, 2)}
    names.hosts(hosts)
    names.silent, names.delay_s = True, DNS_TAKES_S
    with three(by_name, *BEYOND_LOOPBACK, lease_ms=cells.SHORT_LEASE_MS) as c:
        c.start(1)
        c.wait_logged(1, f"cannot reach replica 2 at lock2.test:{PEERS}: connection refused "
                         f"(127.0.1.2:{PEERS})")
        c.start(2)
        lock(c, f"127.0.1.1:{CLIENTS},127.0.1.2:{CLIENTS}")
        c.wait_logged(1, f"cannot reach replica 3 at lock3.test:{PEERS}: its name cannot be")
        names.silent = False
        for times, address in enumerate(("127.0.1.3", "127.0.1.4"), 1):
            names.dns["lock3.test"] = address
            c.start(3)
            c.wait_logged(1, "connected to replica 3", times)
            c.stop(3)
        # Several attempts a second are no reason for as many lines.
        assert c.log(1).count("cannot reach replica") < 9, c.log(1)


@case
def two_addresses():
    """a name with two addresses, one of them taken: clients would meet a stranger there"""
    names = names_world.names()
    names.write("hosts", "".join(f"127.0.1.{i} lock1.test\n" for i in (1, 9)))
    with three(lambda i: (f"lock1.test:{CLIENTS}", None)) as c:
        with socket.create_server(("127.0.1.9", CLIENTS)):
            c.start(1)
            assert c.running[1].wait(30) == 1
        c.wait_logged(1, f"cannot listen for clients on lock1.test:{CLIENTS}, which is 127.0.1.9:")
        c.start(1)
        for i in (1, 9):
            cells.wait_for(f"127.0.1.{i} to listen",
                           lambda i=i: socket.socket().connect_ex((f"127.0.1.{i}", CLIENTS)) == 0)
