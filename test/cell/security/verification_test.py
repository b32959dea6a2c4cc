"""A client's certificate is verified once, and again only if its CA leaves ca.crt."""
import os
import pathlib
import shutil
import socket
import ssl
import subprocess

from lib import cases
from lib import cell as cells
from lib.cases import case

PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + bytes([0, 0, 0, 4, 0, 0, 0, 0, 0])
PING = bytes([0, 0, 8, 6, 0, 0, 0, 0, 0])
CLIENTS = 20
CA = ("basicConstraints=critical,CA:TRUE", "keyUsage=critical,keyCertSign")


def issue(c, name, issuer, *extensions, key=None):
    """Writes NAME.crt and NAME.key. Without an issuer, the certificate is self-signed."""
    subprocess.run(
        ["openssl", "req", "-x509", "-config", os.devnull, "-subj", f"/CN={key or name}",
         "-out", f"{name}.crt",
         *(["-key", f"{key}.key"] if key else
           ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
            "-keyout", f"{name}.key"]),
         *(["-CA", f"{issuer}.crt", "-CAkey", f"{issuer}.key"] if issuer else []),
         *(word for e in extensions for word in ("-addext", e))],
        cwd=c.data, check=True, capture_output=True)


def issue_chain(c):
    issue(c, "root", None, *CA)
    issue(c, "middle", "root", *CA)
    issue(c, "leaf", "middle", "subjectAltName=URI:urn:leaf", "extendedKeyUsage=clientAuth")


def joined(c, *names):
    return b"".join(pathlib.Path(c.path(f"{name}.crt")).read_bytes() for name in names)


def trust(c, *names):
    before = c.log(1).count("client-port were replaced")
    staged = pathlib.Path(c.tls_of(1), "client-port", "ca.new")
    staged.write_bytes(joined(c, "tls/authority/clients-ca", *names))
    staged.replace(staged.with_suffix(".crt"))
    c.wait_logged(1, "client-port were replaced", before + 1)


def client(c, presented, trusted=()):
    directory = pathlib.Path(c.path("client"))
    directory.mkdir(exist_ok=True)
    shutil.copy(c.path("leaf.key"), directory / "tls.key")
    (directory / "tls.crt").write_bytes(joined(c, *presented))
    (directory / "ca.crt").write_bytes(joined(c, "tls/authority/clients-ca", *trusted))
    return str(directory)


def connect(c, directory):
    context = ssl.create_default_context(cafile=f"{directory}/ca.crt")
    context.set_alpn_protocols(["h2"])
    context.load_cert_chain(f"{directory}/tls.crt", f"{directory}/tls.key")
    s = context.wrap_socket(socket.create_connection(("127.0.0.1", c.base + 1), cases.HANG_S),
                            server_hostname="127.0.0.1")
    s.sendall(PREFACE)
    return s


def is_served(s):
    payload, received = os.urandom(8), b""
    try:
        s.sendall(PING + payload)
        while payload not in received and (more := s.recv(4096)):
            received += more
    except (ssl.SSLError, ConnectionError):
        return False
    return payload in received


def repeated_verifications(c):
    """A new revision ensures that the published metrics are current."""
    c.chubby("lock", "/ls/local/job", "--", "true")
    c.settle()
    metrics = c.metrics(1)
    return metrics["tls_verifications_total"] - metrics["tls_handshakes_total"]


@case
def changes_of_authorities():
    """established connections are verified again only when their own CA is replaced or removed"""
    with cells.Cell(1, ("--tls-refuse-in-handshake", "yes"), tls=True, by_hand=True) as c:
        issue_chain(c)
        issue(c, "unused", None, *CA)
        issue(c, "renewed", None, *CA, key="root")
        trust(c, "root")
        sockets = [connect(c, client(c, ["leaf", "middle"])) for _ in range(CLIENTS)]
        assert all(map(is_served, sockets))
        for names, expected in (["unused", "root"], 0), (["root"], 0), (["renewed"], CLIENTS):
            trust(c, *names)
            assert all(map(is_served, sockets)), names
            cells.wait_for(f"{expected} repeated verifications with {names}",
                           lambda expected=expected: repeated_verifications(c) == expected)
        trust(c, "unused")
        assert not any(map(is_served, sockets)), cases.violated("a removed CA is still accepted")


@case
def intermediate_authority():
    """the C client presents an intermediate CA from tls.crt or from ca.crt"""
    with cells.Cell(1, tls=True, by_hand=True) as c:
        issue_chain(c)
        trust(c, "root")
        c.refuses(77, "CN = middle", "ls", "/ls/local", tls=client(c, ["leaf"]))
        for presented, trusted in ((["leaf", "middle"], []), (["leaf", "middle", "root"], []),
                                   (["leaf"], ["middle"]), (["leaf"], ["root", "middle"])):
            c.chubby("ls", "/ls/local", tls=client(c, presented, trusted))
        trust(c, "middle")
        c.chubby("ls", "/ls/local", tls=client(c, ["leaf"]))
