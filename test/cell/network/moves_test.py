"""Replicas that are not where the cell expects them: all have other addresses at once, the members
were told of a move that never happened, one machine's settings were copied to all, a machine knows
its own name as loopback, or its address is so new that nobody can listen there yet."""
import json
import os
import shutil
import socket
import subprocess

from lib import cell as cells
from lib import cases, names_world
from lib.cases import case
from named import BEYOND_LOOPBACK, CLIENTS, PEERS, by_name, lock, three

REPLICAS = (1, 2, 3)

cases.share(names_world.world_with_names)


def place(network):
    return lambda i: (f"127.0.{network}.{i}:{CLIENTS}", f"127.0.{network}.{i}:{PEERS}")


def servers(where):
    return ",".join(where(i)[0] for i in REPLICAS)


def findings(c, about):
    said = json.loads(c.chubby("doctor", "--json", check=False).stdout)
    return [f for f in said["findings"] if f["about"] == about]


def wait_findings(c, count):
    def there():
        found = [f for f in findings(c, "addresses") if f["verdict"] != "ok"]
        return found if len(found) == count else None
    return cells.wait_for(f"doctor to name {count} replicas", there)


def mend(c):
    """Types what doctor says, for each replica."""
    for f in wait_findings(c, len(REPLICAS)):
        c.chubby(*f["advice"].split("chubby ")[1].split())
    # Followers hear of a change after the master has answered.
    cells.wait_for("doctor to find the addresses right",
                   lambda: [f["verdict"] for f in findings(c, "addresses")] == ["ok"])


def restart(c, options=lambda i: ()):
    c.stop()
    for i in REPLICAS:
        c.start(i, options=options(i))


@case
def all_at_once():
    """replicas that all have new addresses find each other by --join, and then without it"""
    old, new = place(1), place(2)

    def listen(i):
        return "--listen", new(i)[0], "--listen-peer", new(i)[1]
    with three(old, lease_ms=cells.SHORT_LEASE_MS) as c:
        restart(c)
        lock(c)
        restart(c, lambda i: (*listen(i), "--join", servers(new)))
        lock(c)
        c.wait_whole()
        mend(c)
        restart(c, listen)
        lock(c)
        c.wait_whole()


@case
def encrypted():
    """with certificates they find each other too: a replica shows its own one when it asks"""
    old, new = place(3), place(4)
    with three(old, tls=True) as c:
        for i in REPLICAS:
            shutil.rmtree(c.tls_of(i))
            c.certificate(i, "replica", str(i), f"127.0.4.{i}")
            c.start(i, options=("--listen", new(i)[0], "--listen-peer", new(i)[1], "--join",
                                servers(new)))
        lock(c)


@case
def no_move():
    """a cell whose members were told of a move that never happened is found where it was"""
    here, nowhere = place(1), place(9)
    with three(here, lease_ms=cells.SHORT_LEASE_MS) as c:
        restart(c)
        lock(c)
        c.wait_whole()
        for i in REPLICAS:
            c.chubby("member", "address", str(i), *nowhere(i))
        restart(c)
        lock(c)
        c.wait_whole()
        mend(c)


@case
def repeated_move():
    """repeating an address change does not change the membership again"""
    here, there = place(1), place(9)
    with three(here) as c:
        restart(c)
        c.wait_whole()
        c.stop(3)
        lock(c)
        for _ in range(3):
            c.chubby("member", "address", "3", *there(3))
        c.stop()
        assert max(c.log(i).count("the members are replicas") for i in (1, 2)) == 1, c.log(1)


@case
def copied_settings():
    """replicas that all name the address of one of them take part all the same, and are told"""
    where = place(1)
    options = "--join", servers(where), "--advertise-peer", where(2)[1]
    with three(where, *options, lease_ms=cells.SHORT_LEASE_MS) as c:
        restart(c)
        # Whether replica 3 calls first, with the wrong address, or is called, is for chance to say.
        for _ in range(8):
            c.wait_whole()
            c.stop(3)
            c.start(3)
        c.wait_whole()
        for i in (1, 3):
            c.wait_logged(i, f"is the address of replica 2, and this is replica {i}")
            said = subprocess.run([cells.CHUBBYD, "run", "--check", "--data", c.directory(i),
                                   *options], capture_output=True, text=True, check=False).stdout
            assert "is the address of replica 2" in said, said
        assert "is the address of" not in c.log(2), c.log(2)
        c.stop(3)
        c.start(3, options=("--advertise-peer", where(3)[1], "--advertise", where(1)[0]))
        c.wait_logged(3, f"advertise = {where(1)[0]} is the address of replica 1, and this is "
                         "replica 3")


@case
def own_name():
    """a name that its machine takes for loopback is told, with what to do"""
    hosts = {f"lock{i}.test": f"10.9.9.{i}" for i in REPLICAS}
    names_world.names().hosts({**hosts, "lock1.test": "127.0.1.1"})
    trouble = f"lock1.test:{PEERS} is 127.0.1.1:{PEERS} on this machine"
    with three(by_name, *BEYOND_LOOPBACK) as c:
        def check(*more):
            return subprocess.run(
                [cells.CHUBBYD, "run", "--check", "--data", c.directory(1), *BEYOND_LOOPBACK,
                 *more],
                capture_output=True, text=True, check=False).stdout
        assert trouble in check(), check()
        assert f"listen = 0.0.0.0:{CLIENTS} and listen-peer = 0.0.0.0:{PEERS}" in check(), check()
        everywhere = "--listen", f"0.0.0.0:{CLIENTS}", "--listen-peer", f"0.0.0.0:{PEERS}"
        assert trouble not in check(*everywhere), check(*everywhere)
        c.start(1)
        c.wait_logged(1, trouble)
        cells.wait_for("status to tell it", lambda: trouble in c.chubby(
            "status", check=False, servers=f"127.0.1.1:{CLIENTS}").stdout)
        # Where all are on one machine, nothing is wrong.
        names_world.names().hosts({f"lock{i}.test": f"127.0.1.{i}" for i in REPLICAS})
        assert trouble not in check(), check()


def ip(*arguments):
    subprocess.run(["ip", *arguments], check=True)


@case
def new_address():
    """an IPv6 address that the kernel still checks is listened on, beside another one"""
    if not os.path.exists("/proc/net/if_inet6"):
        raise cases.Skipped("this machine has no IPv6")
    ip("link", "add", "moves0", "type", "veth", "peer", "name", "moves1")
    # Three seconds of questions, so that the replica surely begins before their end.
    with open("/proc/sys/net/ipv6/conf/moves0/dad_transmits", "w", encoding="ascii") as f:
        f.write("3")
    ip("link", "set", "moves1", "up")
    ip("link", "set", "moves0", "up")
    names_world.names().write("hosts", "".join(
        f"{address} lock1.test\n" for address in ("127.0.1.1", "fd00:9::1", "10.9.9.1")))
    with three(by_name, *BEYOND_LOOPBACK) as c:
        ip("address", "add", "fd00:9::1/64", "dev", "moves0")
        shown = subprocess.run(["ip", "-6", "address", "show", "dev", "moves0", "tentative"],
                               capture_output=True, text=True, check=True).stdout
        assert "fd00:9::1" in shown, "the address is not checked"
        c.start(1)
        c.wait_logged(1, "clients on lock1.test")
        c.wait_logged(1, f"10.9.9.1:{PEERS} as well, which this machine does not have now")
        assert "fd00" not in c.log(1), c.log(1)
        for address, port in (("127.0.1.1", CLIENTS), ("fd00:9::1", CLIENTS), ("fd00:9::1", PEERS)):
            socket.create_connection((address, port), timeout=30).close()
