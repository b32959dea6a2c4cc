"""openssl.cnf restricts versions and algorithms, but only ca.crt decides which CAs are trusted."""
import contextlib
import http.client
import itertools
import os
import shutil
import socket
import ssl
import subprocess
import sys
import threading
from pathlib import Path

from lib import cases
from lib import cell as cells
from lib import zookeeper_wire as zk
from lib.cases import case
from lib.gateway import Gateway
from lib.http_gateway import HttpGateway

FOR_SERVERS = ["Options = ServerPreference", "NumTickets = 0", "VerifyMode = Request"]
UNKNOWN_CA = "which is not among those"
numbers = itertools.count()


def configured(c, lines, **variables):
    """Returns the environment of a program on a machine with these lines in system_default."""
    path = Path(c.path(f"openssl-{next(numbers)}.cnf"))
    path.write_text("openssl_conf = a\n[a]\nssl_conf = b\n[b]\nsystem_default = c\n[c]\n" +
                    "".join(f"{line}\n" for line in lines), "ascii")
    return dict(c.env, OPENSSL_CONF=str(path), **variables)


def trusting(c, pki, **variables):
    """Returns an environment that names the CAs of `pki` wherever OpenSSL and gRPC accept CAs."""
    directory = Path(c.path(f"trusted-{next(numbers)}"))
    directory.mkdir()
    files = [Path(shutil.copy(c.tls_of(f"{pki}/{whose}-ca.crt"), directory))
             for whose in ("clients", "peers")]
    subprocess.run(["openssl", "rehash", directory], check=True)
    both = directory / "both"
    both.write_bytes(b"".join(file.read_bytes() for file in files))
    lines = [f"{use}CA{kind} = {place}" for use in ("Verify", "Chain", "Request", "Client")
             for kind, place in (("File", both), ("Path", directory), ("Store", both))]
    lines += [f"Certificate = {c.tls_of('stranger/tls.crt')}",
              f"PrivateKey = {c.tls_of('stranger/tls.key')}", "VerifyMode = Peer"]
    return configured(c, lines, SSL_CERT_FILE=str(both), SSL_CERT_DIR=str(directory),
                      GRPC_DEFAULT_SSL_ROOTS_FILE_PATH=str(both), **variables)


def mixed(c, shown, *trusted):
    """Returns a directory with the certificate of `shown`, and the CAs of the other directories."""
    directory = shutil.copytree(c.tls_of(shown), c.path(f"mixed-{next(numbers)}"))
    Path(directory, "ca.crt").write_bytes(
        b"".join(Path(c.tls_of(who), "ca.crt").read_bytes() for who in trusted))
    return directory


@contextlib.contextmanager
def beside_other_ca(replicas, *options):
    """Gives a cell that the case starts, and certificates from other CAs for the same cell name."""
    cases.needs("openssl")
    with cells.Cell(replicas, options, tls=True, by_hand=True, started=False) as c:
        c.pki("init", c.tls_of("other"), "--cell", "local")
        for who, *subject in (("stranger", "administrator", "dev"),
                              ("strange-replica", "replica", "3", "127.0.0.1")):
            c.pki("issue", *subject, "--pki", c.tls_of("other"), "--out", c.tls_of(who))
        yield c


def run(env, *command):
    return subprocess.run(command, env=env, capture_output=True, text=True, check=False,
                          timeout=cases.HANG_S)


def context_of(directory):
    context = ssl.create_default_context(cafile=f"{directory}/ca.crt")
    context.load_cert_chain(f"{directory}/tls.crt", f"{directory}/tls.key")
    return context


@case
def clients_trust():
    """the tool, Python and the gateways accept a cell if and only if its CA is in their ca.crt"""
    python = {"PYTHONPATH": f"{cells.TOP}/libchubby/python", "PYTHONDONTWRITEBYTECODE": "1",
              "CHUBBY_LIBRARY": f"{cells.BUILD}/libchubby/libchubby.so"}
    programs = [[cells.CHUBBY, "ls"]]
    if not cells.has_sanitizers():
        programs.append([sys.executable, "-c",
                         "import chubby; chubby.Client().exists('/ls/local')"])
    with beside_other_ca(1) as c:
        c.start()
        good = trusting(c, "other", **python)
        bad = trusting(c, "authority", CHUBBY_TLS=mixed(c, "administrator", "stranger"), **python)
        for program in programs:
            assert (r := run(good, *program)).returncode == 0, r
            assert (r := run(bad, *program)).returncode != 0 and "ca.crt" in r.stderr, r
        for kind in Gateway, HttpGateway:
            with kind(c, started=False) as g:
                g.start(env=good)
                g.stop()
                g.start(env=bad, wait=False)
                g.wait_logged(f"{bad['CHUBBY_TLS']}/ca.crt")
                g.kill()
                assert g.log().count(g.serves) == 1


@case
def servers_trust():
    """the client, web, peer and gateway ports accept a certificate if and only if ca.crt does"""
    def web_status(directory):
        with contextlib.closing(http.client.HTTPSConnection(
                c.web_at(1), context=context_of(directory), timeout=cases.HANG_S)) as connection:
            connection.request("GET", "/metrics")
            return connection.getresponse().status

    with beside_other_ca(3, "--tls-web", "yes") as c:
        env = trusting(c, "other")
        own, strange = c.tls_of("administrator"), mixed(c, "stranger", "administrator")
        c.start(1, 2, env=env)
        c.chubby("put", "/ls/local/file", "text")
        c.refuses(77, UNKNOWN_CA, "ls", tls=strange)
        assert (web_status(own), web_status(strange)) == (200, 403)

        with Gateway(c, "--zookeeper-tls", c.tls_of("1/client-port"), started=False) as g:
            g.start(env=env)
            assert zk.word(g.address, "ruok", context_of(own)) == "imok"
            with contextlib.suppress(OSError, zk.Closed):
                raise AssertionError(zk.Client(g.address, tls=context_of(strange)))
            g.wait_logged(UNKNOWN_CA)

        # The third replica trusts the other two, so only they can refuse a connection.
        peer = mixed(c, "strange-replica/peer-port", "strange-replica/peer-port", "3/peer-port")
        shutil.rmtree(c.tls_of("3/peer-port"))
        os.rename(peer, c.tls_of("3/peer-port"))
        c.start(3)

        def has_refused_both_ways():
            lines = [x for x in c.log(1).splitlines() if UNKNOWN_CA in x and "peer-port" in x]
            return len({c.peers_at(3) in line for line in lines}) == 2
        cells.wait_for("a refusal as a server and as a client", has_refused_both_ways)


@contextlib.contextmanager
def serving(context):
    """Gives the address of a TLS server, and the list of what its clients have sent."""
    def serve():
        while True:
            try:
                plain = listener.accept()[0]
            except OSError:
                return
            with contextlib.suppress(OSError), context.wrap_socket(plain, server_side=True) as s:
                received.append(s.recv(100))

    received = []
    context.set_alpn_protocols(["h2"])
    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=serve, daemon=True).start()
        yield f"127.0.0.1:{listener.getsockname()[1]}", received
        listener.shutdown(socket.SHUT_RDWR)


def import_from(c, env, address):
    return run(env, cells.CHUBBYD, "import-zookeeper", "--source-ca",
               c.tls_of("administrator/ca.crt"), address)


@case
def anonymous_ciphers():
    """a server without a certificate is refused, even if CipherString allows anonymous ciphers"""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    context.set_ciphers("aNULL:@SECLEVEL=0")
    with cells.Cell(1, tls=True) as c, serving(context) as (address, received):
        env = configured(c, ["CipherString = ALL:@SECLEVEL=0"])
        for r in (run(env, cells.CHUBBY, "ls", "--timeout", "5s", "--servers", address),
                  import_from(c, env, address)):
            assert not any(received), received
            assert r.returncode == 77 and "presented no certificate" in r.stderr, r


@case
def policy_among_other_lines():
    """versions, groups and ciphers apply in any order and letter case, beside lines for servers"""
    def connects(*options):
        return [subprocess.run(["openssl", "s_client", "-brief", "-connect", address, *options],
                               input=b"", capture_output=True, check=False).stderr.count(
                                   b"Ciphersuite:") for address in (c.clients_at(1), c.web_at(1))]

    with beside_other_ca(1, "--tls-web", "yes") as c:
        c.start(1, env=configured(c, [
            *FOR_SERVERS, "VerifyCAFile = /nowhere", "groups = P-256", "MINPROTOCOL = TLSv1.3",
            "cipherSuites = TLS_AES_256_GCM_SHA384"]))
        c.wait_master()
        assert connects() == [1, 1]
        assert connects("-groups", "X25519") == connects("-tls1_2") == [0, 0]
        assert connects("-ciphersuites", "TLS_AES_128_GCM_SHA256") == [0, 0]
        for others in (FOR_SERVERS, ["VerifyCAFile = /nowhere"], ["minprotocol = TLSv1.3"],
                       ["CipherString = AES256-SHA"]):
            for lines, status in (([*others, "Groups = P-384:P-256"], 0),
                                  ([*others, "GROUPS = X25519:P-384"], 69),
                                  (["groups = X25519:P-384", *others], 69)):
                r = run(configured(c, lines), cells.CHUBBY, "status")
                assert r.returncode == status, (lines, r)

        old = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        old.maximum_version = ssl.TLSVersion.TLSv1_2
        old.load_cert_chain(c.tls_of("1/client-port/tls.crt"), c.tls_of("1/client-port/tls.key"))
        with serving(old) as (address, received):
            env = configured(c, [*FOR_SERVERS, "MinProtocol = TLSv1.3"])
            assert run(env, cells.CHUBBY, "status", "--servers", address).returncode == 69
            assert "protocol version" in import_from(c, env, address).stderr
            assert not received
