"""Replicas that find each other: by names that are late, wrong for a while, or lead elsewhere
tomorrow, and over a distance; and what the log says of one that is not reached."""
import json
import socket

from lib import cell as cells
from lib import names_world
from lib.relay import Relay
from lib.peers import CLIENTS, PEERS, Replicas, chubby, lock

ONE_WAY_S = 0.25
DNS_TAKES_S = 1.2   # longer than the first lookups wait


def far():
    """three replicas with round trips of half a second and leases of 3 s have a master and serve"""
    def where(i):
        return f"127.0.0.1:{CLIENTS + i}", f"127.0.0.1:{PEERS + i}"
    with Replicas(where, "--lease-ms", "3000", "--heartbeat-ms", "500") as r:
        for i in (1, 2, 3):
            Relay(PEERS + 100 + i, PEERS + i, ONE_WAY_S, greets=True)
            r.start(i, "--listen-peer", f"127.0.0.1:{PEERS + 100 + i}")
        lock(",".join(where(i)[0] for i in (1, 2, 3)))


def advertised():
    """clients are sent to the addresses that replicas advertise, by every replica, also later"""
    def where(i):  # nobody is there
        return f"127.9.9.{i}:{CLIENTS}", f"127.0.0.1:{PEERS + 60 + i}"
    with Replicas(where) as r:
        relays = {i: Relay(CLIENTS + 60 + i) for i in (1, 2, 3)}

        def start(i):
            r.start(i, "--listen", f"127.0.0.1:{CLIENTS + 60 + i}", "--advertise",
                    f"127.0.0.1:{relays[i].port}")

        def addresses(i):
            """As replica i tells them."""
            said = chubby(f"127.0.0.1:{CLIENTS + 60 + i}", "status", "--json").stdout
            return [x["address"] for x in json.loads(said)["replicas"]] if said else []

        def all_told():
            return all(addresses(i) == [f"127.0.0.1:{relays[j].port}" for j in (1, 2, 3)]
                       for i in (1, 2, 3))
        for i in (1, 2, 3):
            start(i)
        cells.wait_for("all addresses to be told by all", all_told)
        for i in (1, 2, 3):  # whichever is the master
            lock(f"127.0.0.1:{relays[i].port}")
        r.stop(2)
        relays[2] = Relay(CLIENTS + 62)
        start(2)
        cells.wait_for("the new address to be told by all", all_told)


def named():
    """slow DNS and a peer that moves are borne, and the log says who is not reached, and why"""
    names = names_world.names()
    hosts = {f"lock{i}.test": f"127.0.1.{i}" for i in (1, 2)}
    names.hosts(hosts)
    names.silent, names.delay_s = True, DNS_TAKES_S
    with Replicas(lambda i: (f"lock{i}.test:{CLIENTS}", f"lock{i}.test:{PEERS}"),
                  "--insecure-plaintext-beyond-loopback", "yes") as r:
        r.start(1)
        r.says(1, f"cannot reach replica 2 at lock2.test:{PEERS}: connection refused "
                  f"(127.0.1.2:{PEERS})")
        r.start(2)
        lock(f"127.0.1.1:{CLIENTS},127.0.1.2:{CLIENTS}")
        r.says(1, f"cannot reach replica 3 at lock3.test:{PEERS}: its name cannot be")
        names.silent = False
        for times, address in enumerate(("127.0.1.3", "127.0.1.4"), 1):
            names.dns["lock3.test"] = address
            r.start(3)
            r.says(1, "connected to replica 3", times)
            r.stop(3)
        # Several attempts a second are no reason for as many lines.
        assert r.log(1).count("cannot reach replica") < 9, r.log(1)


def two_addresses():
    """a name with two addresses, one of them taken: clients would meet a stranger there"""
    names = names_world.names()
    names.write("hosts", "".join(f"127.0.1.{i} lock1.test\n" for i in (1, 9)))
    with Replicas(lambda i: (f"lock1.test:{CLIENTS}", f"127.0.0.1:{PEERS + 50 + i}")) as r:
        with socket.create_server(("127.0.1.9", CLIENTS)):
            r.start(1)
            assert r.running[1].wait(20) == 1
        r.says(1, f"cannot listen for clients on lock1.test:{CLIENTS}, which is 127.0.1.9:")
        r.start(1)
        for i in (1, 9):
            cells.wait_for(f"127.0.1.{i} to listen",
                           lambda i=i: socket.socket().connect_ex((f"127.0.1.{i}", CLIENTS)) == 0)


if __name__ == "__main__":
    names_world.enter_or_skip()
    names_world.names()
    cells.run(far, advertised, named, two_addresses)
