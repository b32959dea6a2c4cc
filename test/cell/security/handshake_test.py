"""The TLS handshake admits replicas, and can keep strangers away from gRPC's parser.

grpc_versions/grpc_versions_test.py repeats these cases with other versions of gRPC."""
import codecs
import json
import os
import pathlib
import re
import shutil
import socket
import ssl
import subprocess
import time

from lib import cases, clock_shim
from lib import cell as cells
from lib.cases import case

PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + bytes([0, 0, 0, 4, 0, 0, 0, 0, 0])
STRICT = ("--tls-refuse-in-handshake", "yes")
DAY_S = 86400


def encrypted(replicas=1, options=(), **more):
    return cells.Cell(replicas, options, tls=True, name="peers", by_hand=True, **more)


def foreign(c, name, *subject):
    """Issues a certificate from another authority, and returns its directory."""
    if not os.path.exists(c.path("foreign")):
        c.pki("init", c.path("foreign"), "--cell", "peers")
    c.pki("issue", *subject, "--pki", c.path("foreign"), "--out", c.path(name))
    return c.path(name)


def speaks_http2(port, directory):
    """Returns whether the server speaks HTTP/2 to a client with that certificate."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.set_alpn_protocols(["h2"])
    if directory:
        context.load_cert_chain(f"{directory}/tls.crt", f"{directory}/tls.key")
    with socket.create_connection(("127.0.0.1", port), cases.HANG_S) as s:
        try:
            with context.wrap_socket(s) as secured:
                secured.sendall(PREFACE)
                return secured.recv(9) != b""
        except (ssl.SSLError, ConnectionError):
            return False


@case
def peer_port():
    """the peer port refuses a missing or foreign certificate in the handshake, and logs why"""
    with encrypted() as c:
        port, stranger = c.base + 101, foreign(c, "stranger", "replica", "2", "127.0.0.1")
        assert speaks_http2(port, c.tls_of(1) + "/peer-port")
        for directory, words in ((None, "the peer presented no certificate"),
                                 (stranger + "/peer-port", "replica/2 comes from the authority"),
                                 (c.certificate("anna"), "anna comes from the authority")):
            def is_logged(directory=directory, words=words):
                assert not speaks_http2(port, directory)
                return re.search(r"127\.0\.0\.1:\d+ to the port for peers: .*" + words, c.log(1))
            cells.wait_for(words, is_logged)


@case
def refused_replica():
    """a replica whose certificate the others refuse is told where the reason is"""
    with encrypted(3) as c:
        c.stop(3)
        stranger = foreign(c, "stranger", "replica", "3", "127.0.0.1")
        own = c.tls_of(3) + "/peer-port"
        shutil.copytree(own, c.path("saved"))
        for name in "tls.crt", "tls.key":
            shutil.copy(f"{stranger}/peer-port/{name}", own)
        c.start(3)
        c.wait_logged(3, "it probably refuses this replica's certificate")
        c.wait_logged(1, "to the port for peers: the certificate of spiffe://peers/replica/3 comes")
        shutil.copytree(c.path("saved"), own, dirs_exist_ok=True)
        c.settle()


@case
def saved_by_an_editor():
    """replicas connect when each peer file begins with a byte order mark and has CRLF line ends"""
    with encrypted(3, started=False) as c:
        for path in pathlib.Path(c.path("tls")).glob("*/peer-port/*"):
            path.write_bytes(codecs.BOM_UTF8 + path.read_bytes().replace(b"\n", b"\r\n"))
        c.start()


@case
def plaintext_replica():
    """the log names a peer that does not speak TLS"""
    with encrypted(3, started=False) as c:
        c.start(1)
        c.tls = False
        c.start(2)
        c.wait_logged(1, f"cannot reach replica 2 at {c.peers_at(2)}: it does not speak TLS")


@case
def client_port():
    """with tls-refuse-in-handshake, only clients with an accepted certificate reach gRPC"""
    with encrypted() as c:
        anna, stranger = c.certificate("anna"), foreign(c, "stranger", "client", "ben")
        shutil.copy(f"{anna}/ca.crt", stranger)
        with clock_shim.environment(clock_shim.shim(WALL_S=int(time.time()) - 2 * DAY_S)):
            expired = c.certificate("old", "client", "old", "--days", "1")
        assert all(speaks_http2(c.base + 1, who) for who in (None, stranger, expired, anna))
        c.stop(1)
        c.start(1, options=STRICT)
        c.settle()
        assert speaks_http2(c.base + 1, anna)
        said = c.chubby("acl", "check", "/ls/peers", "--json", tls=anna).stdout
        assert json.loads(said)["principal"] == "spiffe://peers/client/anna"
        for who, words in ((None, "it presented no certificate"),
                           (stranger, "the certificate of spiffe://peers/client/ben comes from"),
                           (expired, "the certificate of spiffe://peers/client/old expired on")):
            assert not speaks_http2(c.base + 1, who)
            c.wait_logged(1, "to the port for clients: " + words)
        for way in ("ls", "/ls/peers"), ("lock", "/ls/peers/job", "--", "true"), ("locks",):
            c.refuses(77, "refuses the certificate in tls.crt", *way, tls=stranger)


@case
def expires_while_connected():
    """with tls-refuse-in-handshake, a holder whose certificate expires uses the renewed one"""
    with encrypted(options=STRICT) as c:
        with clock_shim.environment(clock_shim.shim(WALL_S=int(time.time()) - DAY_S + 6)):
            short = c.certificate("short", "client", "short", "--days", "1")
        holder = c.hold_lock("/ls/peers/job", CHUBBY_TLS=short)
        held = c.locks()[0]["holders"][0]["token"]
        c.pki("renew", short, "--pki", c.tls_of("authority"))
        c.wait_logged(1, "to the port for clients: the certificate of spiffe://peers/client/short")

        def lease_end():
            sessions = json.loads(c.chubby("sessions", "--json").stdout)["sessions"]
            return time.monotonic() + next(s["left_ms"] / 1000 for s in sessions
                                           if s["principal"].endswith("/short"))
        end = lease_end()
        cells.wait_for("a renewal", lambda: lease_end() > end + 1)
        assert c.locks()[0]["holders"][0]["token"] == held and holder.poll() is None


@case
def needs_tls():
    """tls-refuse-in-handshake is a usage error without TLS"""
    refusal = subprocess.run([cells.CHUBBYD, "run", "--data", "/nonexistent", *STRICT], text=True,
                             capture_output=True, check=False)
    assert refusal.returncode == 64 and "no effect without TLS" in refusal.stderr, refusal
