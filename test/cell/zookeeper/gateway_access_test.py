"""Who may use znodes: SASL users, address ranges, and other principals of the cell."""
import os
import pathlib
import signal

from lib import cases
from lib import zookeeper_wire as zk
from lib.cases import case
from lib.cell import Cell
from lib.gateway import Gateway

SASL, INVALID_ACL, AUTH_FAILED = 102, -114, -115


@cases.share
def cell():
    return Cell(1, tls=True)


def error_of(function, *arguments):
    try:
        function(*arguments)
    except zk.Refused as e:
        return e.error
    return 0


def logged_in(g, name, password):
    """Logs in with the library that kazoo uses, which also checks the gateway's proof."""
    try:
        from puresasl.client import SASLClient
    except ImportError:
        raise cases.Missing("python3-pure-sasl is not installed") from None
    sasl = SASLClient("zk-sasl-md5", "zookeeper", "DIGEST-MD5", username=name, password=password)
    client, token = zk.Client(g.address), b""
    for _ in range(2):
        token = sasl.process(client.call(SASL, zk.text(token)).bytes())
    assert sasl.complete
    return client


@case
def sasl_users(c):
    """a login gives an identity to one connection, and SIGHUP reloads the users"""
    users = pathlib.Path(c.path("users"))
    users.write_text("kafka = one\nadmin = two\nadm = three\n", "utf-8-sig")
    with Gateway(c, "--sasl-users", str(users), "--sasl-super-users", "x, admin") as g:
        kafka = logged_in(g, "kafka", "one")
        assert kafka.who_am_i() == [("ip", "127.0.0.1"), ("sasl", "kafka")]
        kafka.create("/named", rights=[(31, "sasl", "kafka")])
        kafka.create("/own", rights=[(31, "auth", "")])
        for client, error in ((kafka, 0), (logged_in(g, "admin", "two"), 0),
                              (logged_in(g, "adm", "three"), zk.NO_AUTH)):
            for path in "/named", "/own":
                assert error_of(client.get, path) == error_of(client.set, path, b"") == error
        assert error_of(zk.Client(g.address, resumes=kafka).get, "/own") == zk.NO_AUTH

        for text, logged in ("kafka = new\n", "and found 1"), ("broken\n", "line 1: expected"):
            users.write_text(text, "utf-8")
            os.kill(g.pid, signal.SIGHUP)
            g.wait_logged(logged)
            assert error_of(logged_in, g, "kafka", "one") == AUTH_FAILED
            logged_in(g, "kafka", "new").get("/own")
        g.wait_logged("its SASL password is wrong")
        g.stop()
        assert "line 1: expected" in g.refusal()


@case
def ranges_and_many_identities(c):
    """the gateway, which judges reads, agrees with the cell, which judges writes"""
    with Gateway(c) as g:
        client = zk.Client(g.address)
        assert error_of(client.create, "/no-users", b"", 0, [(31, "sasl", "a")]) == INVALID_ACL
        g.wait_logged("needs --sasl-users (/no-users)")
        client.create("/range", rights=[(31, "ip", "::/0"), (31, "ip", "127.0.0.4/30")])
        for host, error in (3, zk.NO_AUTH), (4, 0), (7, 0), (8, zk.NO_AUTH):
            with zk.Client(g.address, source=f"127.0.0.{host}") as other:
                assert error_of(other.get, "/range") == error_of(other.set, "/range", b"") == error
        with zk.Client(g.address) as last:
            last.auth("tenant79:password")
            last.create("/tenant", rights=[(31, "auth", "")])
        for i in range(80):
            client.auth(f"tenant{i}:password")
        client.set("/tenant", b"")
        assert error_of(lambda: [client.auth(f"more{i}:p") for i in range(20)]) == AUTH_FAILED


@case
def private_root(c):
    """--root-acl keeps other principals out of a new root, and out of one that was open"""
    own, other = c.certificate("gateway"), c.certificate("other")

    def gateway(root, tls, *flags, **more):
        return Gateway(c, "--zookeeper-root", root, "--tls", tls, *flags, **more)

    def refusal(*arguments):
        with gateway(*arguments, started=False) as g:
            return g.refusal()

    old, new, setting = "/ls/local/old", "/ls/local/new", "--root-acl=gateway"
    with gateway(old, own) as g:
        g.wait_logged(f"{old} is open")
    for root in old, new:
        assert "there is no ACL gateway" in refusal(root, own, setting)
    c.chubby("mkdir", "-p", "/ls/local/acl")
    c.chubby("put", "/ls/local/acl/gateway", "spiffe://local/client/gateway")
    for root in old, new:
        with gateway(root, own, setting) as g, zk.Client(g.address) as client:
            client.create("/a", b"private")
            assert "--root-acl" not in g.log()
        assert "may not read" in c.chubby("cat", f"{root}/a", tls=other, check=False).stderr
        assert "may not read" in refusal(root, other)

    c.chubby("put", "/ls/local/acl/all", "spiffe://local/client/*")
    c.chubby("acl", "set", old, "--read", "all")
    with gateway(old, c.tls_of("administrator"), setting):
        assert c.chubby("cat", f"{old}/a", tls=other).stdout.strip() == "private"
    c.chubby("acl", "set", old, "--write", "")
    assert f"chubby acl set {old} --read gateway" in refusal(old, own, setting)
