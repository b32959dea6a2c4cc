"""A gateway's port with TLS: who is let in, as whom, and for how long."""
import contextlib
import os
import shutil
import ssl
import subprocess
import tempfile

from lib import cases, ports
from lib import zookeeper_wire as zk
from lib.cases import case, long_case
from lib.cell import CHUBBYD, Cell, wait_for
from lib.gateway import Gateway


def context(trusted, shown=None):
    """Both are directories of certificates."""
    tls = ssl.create_default_context(cafile=f"{trusted}/ca.crt")
    if shown:
        tls.load_cert_chain(f"{shown}/tls.crt", f"{shown}/tls.key")
    return tls


def self_signed(directory, subject):
    os.mkdir(directory)
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                    "ec_paramgen_curve:P-256", "-nodes", "-utf8", "-multivalue-rdn", "-subj",
                    subject, "-keyout", f"{directory}/tls.key", "-out", f"{directory}/tls.crt"],
                   check=True, capture_output=True)
    return directory


def trust(directory, *certificates):
    with open(f"{directory}/ca.new", "wb") as out:
        for path in certificates:
            with open(path, "rb") as f:
                out.write(f.read())
    os.rename(f"{directory}/ca.new", f"{directory}/ca.crt")


def client_or_none(address, tls):
    with contextlib.suppress(OSError, zk.Closed):
        return zk.Client(address, tls=tls)
    return None


@cases.share
@contextlib.contextmanager
def cell():
    with Cell(1, tls=True) as c:
        yield c


def server_files(c, name):
    return shutil.copytree(c.tls_of("1/client-port"), c.path(name))


@case
def identities(c):
    """a certificate gives its subject as Java writes it, and an ACL can name that"""
    cases.needs("openssl")
    own, good = server_files(c, "identities"), c.tls_of("administrator")
    subjects = {
        "/C=DE/O=Example, Inc./OU=a=b/CN=Zoë #1 ": "CN=Zoë \\#1\\ ,OU=a\\=b,O=Example\\, Inc.,C=DE",
        "/DC=org/CN=b+UID=7/street=x/emailAddress=a@b":
            "1.2.840.113549.1.9.1=#1603614062,STREET=x,CN=b+UID=7,DC=org"}
    shown = [self_signed(c.path(f"subject-{i}"), s) for i, s in enumerate(subjects)]
    too_long = self_signed(c.path("long"), f"/OU={'x' * 60}" * 4)
    trust(own, *(f"{d}/tls.crt" for d in (*shown, too_long)))
    with Gateway(c, "--zookeeper-tls", own) as g:
        one, other = (zk.Client(g.address, tls=context(good, d)) for d in shown)
        for client, subject in zip((one, other), subjects.values()):
            assert client.who_am_i() == [("ip", "127.0.0.1"), ("x509", subject)], client.who_am_i()
        one.create("/own", b"text", rights=[(31, "x509", one.who_am_i()[1][1])])
        assert one.get("/own")[0] == b"text"
        try:
            raise AssertionError(other.get("/own"))
        except zk.Refused as e:
            assert e.error == zk.NO_AUTH
        assert not client_or_none(g.address, context(good, too_long))
        g.wait_logged("is longer than 250 bytes")


@case
def refusals(c):
    """plaintext, a stranger's certificate and none at all are refused, and the log says so"""
    cases.needs("openssl")
    good = c.tls_of("administrator")
    stranger = context(good, self_signed(c.path("stranger"), "/CN=two\nlines"))
    flags = "--zookeeper-tls", c.tls_of("1/client-port")
    with Gateway(c, *flags) as g, Gateway(c, *flags, "--client-certificates", "optional") as lax, \
            zk.dial(g.address) as stalled:
        stalled.sendall(b"\x16\x03\x01")
        for tls, words in [(None, "it does not speak TLS"), (stranger, "which is not among those"),
                           (context(good), "it presented no certificate")]:
            assert not client_or_none(g.address, tls)
            g.wait_logged(words)
        assert "\nlines" not in g.log()
        g.wait_metric("refused_connections_total:tls", 3)
        assert zk.word(g.address, "ruok", context(good, good)) == "imok"
        assert zk.Client(lax.address, tls=context(good)).who_am_i() == [("ip", "127.0.0.1")]
        assert not client_or_none(lax.address, stranger)


@case
def large_answers(c):
    """answers that the socket takes only in parts arrive whole and in order, by TLS 1.2 and 1.3"""
    good = c.tls_of("administrator")
    with Gateway(c, "--zookeeper-tls", c.tls_of("1/client-port")) as g:
        for version in ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3:
            tls = context(good, good)
            tls.maximum_version = version
            data = os.urandom(1000000)
            with zk.Client(g.address, tls=tls) as client:
                path = client.create("/large-", data, zk.NUMBERED)
                client.send(b"".join(client.request(zk.GET_DATA, zk.text(path) + b"\0")
                                     for _ in range(16)))
                wait_for("a full socket", lambda: g.metrics()["buffered_bytes"] > 4000000)
                assert all(client.answer().bytes() == data for _ in range(16))
                client.close()


@case
def new_files(c):
    """new files count without a restart, and clients of an authority that is gone are put out"""
    cases.needs("openssl")
    own, good = server_files(c, "renewed"), c.tls_of("administrator")
    guest = self_signed(c.path("guest"), "/CN=guest")
    trust(own, f"{good}/ca.crt", f"{guest}/tls.crt")
    with Gateway(c, "--zookeeper-tls", own) as g:
        stays, goes = (zk.Client(g.address, tls=context(good, d)) for d in (good, guest))
        assert g.metrics()["certificate_expires_seconds"] > 10 * 86400
        renewed = c.certificate("short", "replica", "1", "127.0.0.1", "--days", "2")
        for name in "tls.key", "tls.crt", "ca.crt":
            os.rename(f"{renewed}/client-port/{name}", f"{own}/{name}")
        wait_for("the new authorities", lambda: not client_or_none(g.address, context(good, guest)))
        wait_for("the new end", lambda: g.metrics()["certificate_expires_seconds"] <= 2 * 86400)
        shown = zk.Client(g.address, tls=context(good, good)).socket.getpeercert(True)
        assert shown != stays.socket.getpeercert(True)
        stays.ping()
        with contextlib.suppress(zk.Closed):
            goes.ping()
            raise AssertionError("a client of the former authority is served")


@case
def dev(_):
    """`chubbyd dev --tls --zookeeper` serves clients with the certificate that `env` names"""
    base = ports.free_base(2)
    with tempfile.TemporaryDirectory() as data, subprocess.Popen(
            [CHUBBYD, "dev", "--data", data, "--replicas", "1", "--port", str(base), "--tls",
             f"--zookeeper={base + 2}"], stderr=subprocess.DEVNULL) as p:
        try:
            wait_for("the env", lambda: os.path.exists(f"{data}/env"))
            address, good = subprocess.check_output(
                ["sh", "-c", '. ./env && echo "$CHUBBY_ZOOKEEPER $CHUBBY_TLS"'], cwd=data,
                text=True).split()
            client = wait_for("the gateway", lambda: client_or_none(address, context(good, good)))
            client.create("/a")
            assert not client_or_none(address, None)
        finally:
            p.terminate()


@long_case
def slow_handshake(c):
    """a handshake that does not end costs its connection after 20 seconds"""
    with Gateway(c, "--zookeeper-tls", c.tls_of("1/client-port")) as g, zk.dial(g.address) as s:
        s.sendall(b"\x16\x03\x01")
        assert zk.rest_of(s) == b""
        g.wait_logged("its handshake took too long")
