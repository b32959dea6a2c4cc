"""A cell with certificates: it serves those whom it believes, tells the others why not, and goes on
while every certificate and both authorities are replaced."""
import json
import os
import re
import shutil
import socket
import ssl
import subprocess
import time

from lib import cell as cells
from lib import cases, clock_shim
from lib.cases import case
from lib.members import wait_voters

ALL = (1, 2, 3)
DAY_S = 86400


def read(*path):
    with open(os.path.join(*path), encoding="utf-8") as f:
        return f.read()


def encrypted(**more):
    return cells.Cell(3, tls=True, name="peers", by_hand=True, **more)


def issue_all(c, out):
    """Makes other authorities in out/authority, and with them all that anybody needs."""
    os.mkdir(out)
    c.pki("init", f"{out}/authority", "--cell", "peers")
    for who, *subject in [*((i, "replica", str(i), "127.0.0.1") for i in ALL),
                          ("anna", "client", "anna"), ("administrator", "administrator", "dev")]:
        c.pki("issue", *subject, "--pki", f"{out}/authority", "--out", f"{out}/{who}")


def renew(c, who):
    c.pki("renew", c.tls_of(who), "--pki", c.tls_of("authority"))


def put(c, identity, name, text):
    """Replaces a file of an identity in use, at once."""
    path = f"{c.tls_of(identity)}/{name}"
    with open(path + ".new", "w", encoding="utf-8") as f:
        f.write(text)
    os.rename(path + ".new", path)


def wait_replaced(c, times):
    for i in ALL:
        for port in "clients", "peers":
            c.wait_logged(i, f"certificates for {port} in ", times)


def holders(c):
    return [(h["session"], h["token"]) for x in c.locks() for h in x["holders"]]


def wait_renewed(c, session):
    def lease_end():
        sessions = json.loads(c.chubby("sessions", "--json").stdout)["sessions"]
        return time.monotonic() + next(s["left_ms"] / 1000 for s in sessions
                                       if s["session"] == session)
    end = lease_end()
    cells.wait_for("the session to go on", lambda: lease_end() > end + 1)


def come_back(c, i):
    """It starts, and reaches both others."""
    before = c.log(i).count("connected to replica")
    c.start(i)
    c.wait_logged(i, "connected to replica", before + 2)


@case
def replaced():
    """while a lock is held all certificates are replaced, then both authorities; nobody notices"""
    identities = [(f"{i}/{port}-port", f"{port}s") for i in ALL for port in ("client", "peer")]
    identities += [("anna", "clients"), ("administrator", "clients")]
    with encrypted() as c:
        holder = c.hold_lock("/ls/peers/job", CHUBBY_TLS=c.certificate("anna"))
        held = holders(c)
        for who in *ALL, "anna", "administrator":
            renew(c, who)
        wait_replaced(c, 1)
        assert holders(c) == held

        # Other authorities: everybody believes both, then shows the new, then forgets the old.
        issue_all(c, c.path("next"))
        new = {kind: read(c.path("next/authority"), f"{kind}-ca.crt") for _, kind in identities}
        for identity, kind in identities:
            put(c, identity, "ca.crt", read(c.tls_of(identity), "ca.crt") + new[kind])
        wait_replaced(c, 2)
        assert holders(c) == held
        for identity, _ in identities:
            for name in "tls.crt", "tls.key":
                put(c, identity, name, read(c.path("next"), identity, name))
        wait_replaced(c, 3)
        assert holders(c) == held
        for identity, kind in identities:
            put(c, identity, "ca.crt", new[kind])
        wait_replaced(c, 4)
        master = c.wait_master()
        # The holder's connection shows the old certificate still.
        c.wait_logged(master, "refused a client at")
        wait_renewed(c, held[0][0])
        assert holders(c) == held
        c.kill(master)
        c.wait_master(other_than=master)
        assert holders(c) == held and holder.poll() is None


@case
def refused():
    """who is not believed is told why, by the tool and in the log, and others are served"""
    cases.needs("openssl")
    with encrypted(started=False) as c:
        for i in ALL:
            c.start(i, options=("--listen-unix", c.path(f"{i}.socket")))
        c.settle()
        anna, stranger = c.certificate("anna"), c.path("strangers", "anna")
        issue_all(c, c.path("strangers"))
        shutil.copy(f"{anna}/ca.crt", stranger)  # who believes the cell, which does not believe him
        said = c.refuses(77, "spiffe://peers/client/anna", "ls", "/ls/peers", tls=stranger)
        assert "ca.crt" in said, said
        with socket.create_connection(("127.0.0.1", c.base + 1)) as s:
            s.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
            s.recv(1)
        c.wait_logged(1, "to the port for clients: it does not speak TLS")
        old = subprocess.run(["openssl", "s_client", "-connect", c.loopback(1), "-tls1_1",
                              "-cipher", "ALL@SECLEVEL=0"], text=True, check=False,
                             stdin=subprocess.DEVNULL, capture_output=True, timeout=60)
        assert "alert protocol version" in old.stderr, old
        c.wait_logged(1, "its TLS version is too old")
        assert c.chubby("ls", "/ls/peers", tls=anna).stdout == ""
        beside = f"unix:{c.data}/{c.wait_master()}.socket"
        assert c.chubby("ls", "/ls/peers", tls="", servers=beside).stdout == ""


@case
def newcomer():
    """a replica joins a cell with certificates, loses its disk, and comes back by itself"""
    with encrypted(joining=True) as c:
        c.certify_replica(4)
        said = c.chubby("member", "add", c.clients_at(4), c.peers_at(4), "--json").stdout
        subprocess.run([cells.CHUBBYD, "join", "--data", c.directory(4), "--from", c.servers,
                        "--token", json.loads(said)["token"], *c.tls_options(4)[:2]], check=True,
                       stdout=subprocess.DEVNULL)
        c.start(4)
        wait_voters(c, 1, 2, 3, 4)
        c.lose_disk(4)
        c.start(4)
        c.wait_logged(4, "admitted as replica 4 with a new disk", seconds=60)


@case
def ended():
    """a client's certificate ends while it holds a lock; with the next one in place it goes on"""
    with encrypted() as c:
        with clock_shim.environment(clock_shim.shim(WALL_S=int(time.time()) - DAY_S + 6)):
            short = c.certificate("short", "client", "short", "--days", "1")
        holder = c.hold_lock("/ls/peers/job", CHUBBY_TLS=short)
        held = holders(c)
        renew(c, "short")
        c.wait_logged(c.wait_master(), "the certificate of spiffe://peers/client/short expired on")
        wait_renewed(c, held[0][0])
        assert holders(c) == held and holder.poll() is None


@case
def old():
    """a certificate that ends soon is told of in the log, by `chubby status` and as a metric"""
    with encrypted() as c:
        c.stop(3)
        with clock_shim.environment(clock_shim.shim(WALL_S=int(time.time()) + 85 * DAY_S)):
            come_back(c, 3)
        c.wait_logged(3, "the certificate for clients expires on")
        c.wait_logged(3, "the certificate for peers expires on")
        cells.wait_for("the notice", lambda: any("expires on" in x.get("trouble", "")
                                                 for x in c.status()["replicas"]))
        said = c.page(3, "/metrics")
        for port in "clients", "peers":
            left = re.search(rf'expires_seconds{{port="{port}"}} (\d+)', said)
            assert 4 * DAY_S < int(left[1]) <= 5 * DAY_S, said


@case
def exchanged():
    """a replica with the certificates of another one says so itself, and the others do"""
    with encrypted() as c:
        def restart(*options):
            c.stop(3)
            c.start(3, options=options)

        restart(*c.tls_options(2))
        c.wait_logged(3, "other replicas will refuse this one by its certificate")
        c.wait_logged(1, "is that of spiffe://peers/replica/2, not of replica 3")
        restart("--advertise", f"lock3.example:{c.base + 3}")
        c.wait_logged(3, "does not name lock3.example")
        clients, peers = c.tls_options(3)[1::2]
        restart("--tls", peers, "--tls-peer", clients)
        c.wait_logged(3, "the directories of tls and tls-peer are swapped")
        c.pki("init", c.path("paris"), "--cell", "paris")
        c.pki("issue", "replica", "3", "127.0.0.1", "--pki", c.path("paris"), "--out",
              c.tls_of("paris"))
        restart(*c.tls_options("paris")[:2])
        c.wait_logged(3, "were made for the cell paris, and this is peers")


@case
def unfit():
    """a start with certificates that would protect nothing is refused with the reason"""
    with encrypted(started=False) as c:
        own = c.tls_of(1)
        for options, words in (
                (("--tls", f"{own}/client-port"), ["--tls-peer is not", "docs/security.md"]),
                (("--tls", f"{own}/client-port", "--tls-peer", f"{own}/client-port"),
                 ["share the authority"]),
                (("--tls", c.certificate("anna"), "--tls-peer", f"{own}/peer-port"),
                 ["not valid for a server"]),
                (("--tls", "/nowhere", "--tls-peer", f"{own}/peer-port"),
                 ["/nowhere/tls.crt", "No such file"])):
            p = subprocess.run([cells.CHUBBYD, "run", "--data", c.directory(1), *options],
                               timeout=30, capture_output=True, text=True, check=False)
            assert p.returncode != 0 and all(w in p.stderr for w in words), p.stderr


def certify(c, port, usage, *key):
    """Another certificate for a port of replica 3, as other authorities may make it."""
    own, authority = f"{c.tls_of(3)}/{port}-port", f"{c.tls_of('authority')}/{port}s-ca"
    with open(c.path("names"), "w", encoding="utf-8") as f:
        f.write("subjectAltName=URI:spiffe://peers/replica/3,IP:127.0.0.1\n"
                f"extendedKeyUsage={usage}\n")
    for words in (("req", "-newkey", *key, "-nodes", "-subj", "/CN=replica", "-keyout",
                   f"{own}/tls.key", "-out", c.path("request")),
                  ("x509", "-req", "-in", c.path("request"), "-CA", f"{authority}.crt", "-CAkey",
                   f"{authority}.key", "-set_serial", "3", "-days", "90", "-extfile",
                   c.path("names"), "-out", f"{own}/tls.crt")):
        subprocess.run(["openssl", *words], check=True, capture_output=True)


@case
def of_others():
    """certificates that nobody could use, or that are for servers alone, are told of beforehand"""
    cases.needs("openssl")
    with encrypted() as c:
        c.stop(3)
        run = [cells.CHUBBYD, "run", "--data", c.directory(3), *c.tls_options(3)]
        for port in "client", "peer":
            certify(c, port, "serverAuth,clientAuth", "rsa:1024")
            for words in run, [*run, "--check"]:
                p = subprocess.run(words, timeout=30, capture_output=True, text=True, check=False)
                said = p.stdout + p.stderr
                assert p.returncode == 1, said
                assert f"{port}-port: nobody could connect" in said and "2048 bits" in said, said
            certify(c, port, "serverAuth,clientAuth", "rsa:2048")
        certify(c, "client", "serverAuth", "rsa:2048")
        p = subprocess.run([*run, "--check"], timeout=30, capture_output=True, text=True,
                           check=False)
        assert p.returncode == 0 and "valid only for a server" in p.stdout, p.stdout
        come_back(c, 3)
        c.wait_logged(3, "valid only for a server")


def speaks(port, version):
    """Whether a server speaks TLS of that version."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.set_alpn_protocols(["h2"])
    context.minimum_version = context.maximum_version = version
    with socket.create_connection(("127.0.0.1", port), 10) as s:
        try:
            context.wrap_socket(s).close()
        except (ssl.SSLError, ConnectionError):
            return False
    return True


@case
def system_wide():
    """where this machine's OpenSSL is to speak TLS 1.3 alone, both ports do"""
    with encrypted() as c:
        c.stop(3)
        with open(c.path("openssl.cnf"), "w", encoding="utf-8") as f:
            f.write("openssl_conf = all\n[all]\nssl_conf = ssl\n[ssl]\nsystem_default = wanted\n"
                    "[wanted]\nMinProtocol = TLSv1.3\n")
        with clock_shim.environment({"OPENSSL_CONF": c.path("openssl.cnf")}):
            come_back(c, 3)
        for at, old_too in (2, True), (3, False):
            for port in c.base + at, c.base + 100 + at:
                spoken = [speaks(port, v) for v in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3)]
                assert spoken == [old_too, True], (port, spoken)
