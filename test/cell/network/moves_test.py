"""Replicas that are not where the cell expects them: all have other addresses at once, the members
were told of a move that never happened, one machine's settings were copied to all, a machine knows
its own name as loopback, or its address is so new that nobody can listen there yet."""
import json
import os
import socket
import subprocess

from lib import cell as cells
from lib import names_world
from lib.peers import CLIENTS, PEERS, Replicas, chubby, lock

REPLICAS = (1, 2, 3)


def place(network):
    return lambda i: (f"127.0.{network}.{i}:{CLIENTS}", f"127.0.{network}.{i}:{PEERS}")


def servers(where):
    return ",".join(where(i)[0] for i in REPLICAS)


def status(at):
    said = chubby(at, "status", "--json").stdout
    return json.loads(said) if said else {}


def wait_whole(at):
    cells.wait_for("all replicas to take part", lambda: status(at).get("tolerates") == 1)


def findings(at, about):
    said = json.loads(chubby(at, "doctor", "--json").stdout)
    return [f for f in said["findings"] if f["about"] == about]


def wait_findings(at, count):
    def there():
        found = [f for f in findings(at, "addresses") if f["verdict"] != "ok"]
        return found if len(found) == count else None
    return cells.wait_for(f"doctor to name {count} replicas", there)


def mend(at):
    """Types what doctor says, for each replica."""
    for f in wait_findings(at, len(REPLICAS)):
        r = chubby(at, *f["advice"].split("chubby ")[1].split())
        assert r.returncode == 0, (f, r)
    # Followers hear of a change after the master has answered.
    cells.wait_for("doctor to find the addresses right",
                   lambda: [f["verdict"] for f in findings(at, "addresses")] == ["ok"])


def restart(r, options=lambda i: ()):
    for i in list(r.running):
        r.stop(i)
    for i in REPLICAS:
        r.start(i, *options(i))


def all_at_once():
    """replicas that all have new addresses find each other by --join, and then without it"""
    old, new = place(1), place(2)

    def listen(i):
        return "--listen", new(i)[0], "--listen-peer", new(i)[1]
    with Replicas(old) as r:
        restart(r)
        lock(servers(old))
        restart(r, lambda i: (*listen(i), "--join", servers(new)))
        lock(servers(new))
        wait_whole(servers(new))
        mend(servers(new))
        restart(r, listen)
        lock(servers(new))
        wait_whole(servers(new))


def encrypted():
    """with certificates they find each other too: a replica shows its own one when it asks"""
    old, new = place(3), place(4)
    with Replicas(old) as r:
        def pki(*arguments):
            subprocess.run([cells.CHUBBY, "pki", *arguments], cwd=r.at, check=True,
                           capture_output=True)
        pki("init", "ca", "--cell", "peers")
        pki("issue", "administrator", "anna", "--pki", "ca", "--out", "anna")
        for i in REPLICAS:
            pki("issue", "replica", str(i), f"127.0.4.{i}", "--pki", "ca", "--out", f"tls{i}")
            r.start(i, "--listen", new(i)[0], "--listen-peer", new(i)[1], "--join", servers(new),
                    "--tls", f"{r.at}/tls{i}/client-port", "--tls-peer",
                    f"{r.at}/tls{i}/peer-port")
        said = chubby(servers(new), "lock", "--tls", f"{r.at}/anna", "--timeout", "40s",
                      "/ls/peers/job", "--", "true")
        assert said.returncode == 0, said.stderr


def no_move():
    """a cell whose members were told of a move that never happened is found where it was"""
    here, nowhere = place(1), place(9)
    with Replicas(here) as r:
        restart(r)
        lock(servers(here))
        wait_whole(servers(here))
        for i in REPLICAS:
            assert chubby(servers(here), "member", "address", str(i), *nowhere(i)).returncode == 0
        restart(r)
        lock(servers(here))
        wait_whole(servers(here))
        mend(servers(here))


def copied_settings():
    """replicas that all name the address of one of them take part all the same, and are told"""
    where = place(1)
    options = "--join", servers(where), "--advertise-peer", where(2)[1]
    with Replicas(where, *options) as r:
        restart(r)
        # Whether replica 3 calls first, with the wrong address, or is called, is for chance to say.
        for _ in range(8):
            wait_whole(servers(where))
            r.stop(3)
            r.start(3)
        wait_whole(servers(where))
        for i in (1, 3):
            r.says(i, f"is the address of replica 2, and this is replica {i}")
            said = subprocess.run([cells.CHUBBYD, "run", "--check", "--data", f"{r.at}/cell/{i}",
                                   *options], capture_output=True, text=True, check=False).stdout
            assert "is the address of replica 2" in said, said
        assert "is the address of" not in r.log(2), r.log(2)
        r.stop(3)
        r.start(3, "--advertise-peer", where(3)[1], "--advertise", where(1)[0])
        r.says(3, f"advertise = {where(1)[0]} is the address of replica 1, and this is replica 3")


def own_name():
    """a name that its machine takes for loopback is told, with what to do"""
    hosts = {f"lock{i}.test": f"10.9.9.{i}" for i in REPLICAS}
    names_world.names().hosts({**hosts, "lock1.test": "127.0.1.1"})
    options = "--insecure-plaintext-beyond-loopback", "yes"
    trouble = f"lock1.test:{PEERS} is 127.0.1.1:{PEERS} on this machine"
    with Replicas(lambda i: (f"lock{i}.test:{CLIENTS}", f"lock{i}.test:{PEERS}"), *options) as r:
        def check(*more):
            return subprocess.run(
                [cells.CHUBBYD, "run", "--check", "--data", f"{r.at}/cell/1", *options, *more],
                capture_output=True, text=True, check=False).stdout
        assert trouble in check(), check()
        assert f"listen = 0.0.0.0:{CLIENTS} and listen-peer = 0.0.0.0:{PEERS}" in check(), check()
        everywhere = "--listen", f"0.0.0.0:{CLIENTS}", "--listen-peer", f"0.0.0.0:{PEERS}"
        assert trouble not in check(*everywhere), check(*everywhere)
        r.start(1)
        r.says(1, trouble)
        cells.wait_for("status to tell it", lambda: trouble in chubby(
            f"127.0.1.1:{CLIENTS}", "status").stdout)
        # Where all are on one machine, nothing is wrong.
        names_world.names().hosts({f"lock{i}.test": f"127.0.1.{i}" for i in REPLICAS})
        assert trouble not in check(), check()


def ip(*arguments):
    subprocess.run(["ip", *arguments], check=True)


def new_address():
    """an IPv6 address that the kernel still checks is listened on, beside another one"""
    if not os.path.exists("/proc/net/if_inet6"):
        return
    ip("link", "add", "moves0", "type", "veth", "peer", "name", "moves1")
    # Three seconds of questions, so that the replica surely begins before their end.
    with open("/proc/sys/net/ipv6/conf/moves0/dad_transmits", "w", encoding="ascii") as f:
        f.write("3")
    ip("link", "set", "moves1", "up")
    ip("link", "set", "moves0", "up")
    names_world.names().write("hosts", "".join(
        f"{address} lock1.test\n" for address in ("127.0.1.1", "fd00:9::1", "10.9.9.1")))
    with Replicas(lambda i: (f"lock{i}.test:{CLIENTS}", f"lock{i}.test:{PEERS}"),
                  "--insecure-plaintext-beyond-loopback", "yes") as r:
        ip("address", "add", "fd00:9::1/64", "dev", "moves0")
        shown = subprocess.run(["ip", "-6", "address", "show", "dev", "moves0", "tentative"],
                               capture_output=True, text=True, check=True).stdout
        assert "fd00:9::1" in shown, "the address is not checked"
        r.start(1)
        r.says(1, "clients on lock1.test")
        r.says(1, f"10.9.9.1:{PEERS} as well, which this machine does not have now")
        assert "fd00" not in r.log(1), r.log(1)
        for address, port in (("127.0.1.1", CLIENTS), ("fd00:9::1", CLIENTS), ("fd00:9::1", PEERS)):
            socket.create_connection((address, port), timeout=5).close()


if __name__ == "__main__":
    names_world.enter_or_skip()
    names_world.names()
    cells.run(all_at_once, encrypted, no_move, copied_settings, own_name, new_address)
