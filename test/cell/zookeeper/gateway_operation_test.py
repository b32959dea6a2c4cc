"""Monitoring gateways, diagnosing their roots, and removing a root."""
import re
import socket

from lib import cases
from lib import zookeeper_wire as zk
from lib.cases import case
from lib.cell import Cell, wait_for
from lib.gateway import Gateway

SEQUENTIAL = 2


@cases.share
def cell():
    return Cell(1, tls=True)


def gateway(c, root, *flags, **more):
    return Gateway(c, "--zookeeper-root", f"/ls/local/{root}", *flags, **more)


def wait_monitored(g, **wanted):
    lines = {f"zk_{name}\t{value}" for name, value in wanted.items()}
    wait_for(str(wanted), lambda: lines <= set(zk.word(g.address, "mntr").splitlines()))


@case
def ensemble(c):
    """the gateways of one root have one leader, also after it is killed"""
    with gateway(c, "a") as first, gateway(c, "a") as second, gateway(c, "b") as other, \
            gateway(c, "a", "--report-standalone=yes") as third:
        client = zk.Client(second.address)
        client.create("/mine", flags=zk.EPHEMERAL)
        wait_monitored(first, server_state="leader", synced_followers=2, ephemerals_count=1)
        wait_monitored(second, server_state="follower", znode_count=5, global_sessions=1)
        wait_monitored(third, server_state="standalone", znode_count=5)
        wait_monitored(other, server_state="standalone", znode_count=4, ephemerals_count=0)
        for word in "cons", "dump", "wchs":
            assert "not in the whitelist" in zk.word(other.address, word)
        first.kill()
        client.close()
        wait_monitored(second, server_state="leader", synced_followers=1, ephemerals_count=0)


@case
def words(c):
    """allowed words show sessions, and a long answer reaches a client that has stopped writing"""
    with gateway(c, "words", "--four-letter-words=cons, dump,wchs") as g:
        client = zk.Client(g.address)
        client.create("/mine", flags=zk.EPHEMERAL)
        client.get("/mine", watch=True)
        assert "not in the whitelist" in zk.word(g.address, "mntr")
        assert zk.word(g.address, "wchs") == "1 connections watching 1 paths\nTotal watches:1\n"
        (address, session), = re.findall(r" (/[\d.:]+)\[.*sid=(\w+),to=40000",
                                         zk.word(g.address, "cons"))
        connections = f"Connections dump:\n\tip: {address} sessionId: {session}\n"
        assert zk.word(g.address, "dump").endswith(
            f"Ephemerals (1):\n{session}:\n\t/mine\n{connections}")
        for i in range(34):
            client.create(f"/{i:08000}", flags=zk.EPHEMERAL)
        with zk.dial(g.address) as s:
            s.sendall(b"dump\n")
            s.shutdown(socket.SHUT_WR)
            assert zk.rest_of(s).endswith(b"031\n\t(truncated)\n" + connections.encode())
        client.close()
    with gateway(c, "words", "--four-letter-words=kill", started=False) as g:
        assert "some of ruok" in g.refusal()


@case
def limits(c):
    """the log names the limit and the path, and does not repeat itself"""
    def refuse(*arguments):
        try:
            client.create(*arguments)
        except zk.Refused:
            return
        raise AssertionError("the request was accepted")

    with gateway(c, "limits") as g, zk.Client(g.address) as client:
        for i in range(20):
            refuse(f"/long{i:09000}")
        refuse("/numbered".ljust(8190, "x"), b"", SEQUENTIAL)
        refuse("/acl", b"", 0, [(31, "ip", f"10.0.0.{i}") for i in range(100)])
        client.send(zk.number(2 << 20) + zk.number(9) + zk.number(1) + zk.text("/huge"))
        g.wait_logged("1048575 bytes in a request, set by --max-frame-bytes (/huge)")
        for text in "8192 bytes in a path (/long", "in a path (/numbered", "one entry (/acl)":
            assert g.log().count(text) == 1, g.log()


@case
def elections(c):
    """two leaders that are each other's standby are not deadlocked"""
    with gateway(c, "elections") as g:
        a, b = zk.Client(g.address), zk.Client(g.address)
        for name, status in ("latch", 0), ("lock", 1):
            for i, order in enumerate([(a, b), (b, a)]):
                a.create(f"/{name}{i}")
                for client in order:
                    client.create(f"/{name}{i}/{name}-", flags=zk.EPHEMERAL | SEQUENTIAL)
            assert c.chubby("deadlocks", check=False).returncode == status
        a.close()
        b.close()


@case
def doctor_and_removal(c):
    """doctor judges each root, and only an administrator removes one, once it is unused"""
    def doctor():
        return c.chubby("doctor", check=False).stdout

    team = "/ls/local/team"
    c.chubby("mkdir", "-p", "/ls/local/acl")
    c.chubby("mkdir", team)
    with gateway(c, "healthy"), gateway(c, "team/zk", "--max-session-timeout=2m") as g:
        client = zk.Client(g.address, 120000)
        for depth in range(1, 20):
            client.create(f"/{0:0400}" * depth)
        c.refuses(1, "zk stays: stop the gateways", "rm", "-r", team)
        g.kill()
        wait_for("doctor", lambda: f"serves the 1 client of ZooKeeper in {team}/zk" in doctor())
        c.refuses(1, "sessions of this root have expired", "rm", "-r", team)
        c.chubby("session", "end", str(client.session))

        c.chubby("put", "/ls/local/acl/gateway", "spiffe://local/client/gateway")
        c.chubby(*re.search(f"`chubby (acl set {team}/zk .*)`", doctor())[1].split())
        assert f"{team}/zk is open" not in doctor()

        c.chubby("put", "/ls/local/acl/operate", "spiffe://local/client/gateway")
        refused = c.chubby("rm", "-r", team, tls=c.certificate("gateway"), check=False)
        assert "needs the role administer" in refused.stderr, refused.stderr
        assert re.search(r'"removed": ?24\b', c.chubby("rm", "-r", "--json", team).stdout)
        assert team not in doctor()
