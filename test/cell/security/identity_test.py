"""Every call has the identity of its own connection.

grpc_versions/grpc_versions_test.py repeats these cases with other versions of gRPC."""
import concurrent.futures
import json
import os
import socket
import threading

from lib import cases
from lib import cell as cells
from lib.cases import case

SHIM = os.path.join(cells.BUILD, "test", "cell", "libpeer_name_shim.so")


def encrypted(**more):
    return cells.Cell(1, tls=True, name="peers", by_hand=True, **more)


def principal(c, **how):
    return json.loads(c.chubby("acl", "check", "/ls/peers", "--json", **how).stdout)["principal"]


def forward_from(address, listener, target):
    """Forwards one connection to a UNIX socket, from a socket that is bound to the address."""
    def copy(source, sink):
        try:
            while data := source.recv(65536):
                sink.sendall(data)
        except OSError:
            pass
        sink.close()
    near, far = listener.accept()[0], socket.socket(socket.AF_UNIX)
    far.bind(address)
    far.connect(target)
    threading.Thread(target=copy, args=(near, far), daemon=True).start()
    copy(far, near)


@case
def own_identity():
    """concurrent TLS and UNIX socket clients are each known by their own name"""
    with encrypted(started=False) as c:
        c.start(1, options=("--listen-unix", c.path("socket")))
        c.settle()
        ways = {f"spiffe://peers/client/{name}": {"tls": c.certificate(name)}
                for name in ("anna", "ben", "carla")}
        local = ways[f"uid:{os.getuid()}"] = {"tls": "", "servers": "unix:" + c.path("socket")}
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            names = [*ways] * 8
            assert list(pool.map(lambda name: principal(c, **ways[name]), names)) == names
        text = "x" * 250000
        c.chubby("put", "/ls/peers/large", stdin=text, **local)
        assert c.chubby("cat", "/ls/peers/large", **local).stdout == text


@case
def bound_client():
    """a local client that has bound its socket to an address of its choice keeps its user ID"""
    with encrypted(started=False) as c, socket.socket(socket.AF_UNIX) as listener:
        c.start(1, options=("--listen-unix", c.path("socket")))
        c.settle()
        listener.bind(c.path("front"))
        listener.listen()
        for address in c.path("bound"), f"\0chubbyd{c.base:032x}":
            threading.Thread(target=forward_from, args=(address, listener, c.path("socket")),
                             daemon=True).start()
            assert principal(c, tls="", servers="unix:" + c.path("front")) == f"uid:{os.getuid()}"


@case
def beside_plaintext():
    """on a replica without TLS, TCP clients are anonymous and local clients are not"""
    with cells.Cell(1, name="peers", by_hand=True, started=False) as c:
        c.start(1, options=("--listen-unix", c.path("socket")))
        c.settle()
        assert principal(c, servers="unix:" + c.path("socket")) == f"uid:{os.getuid()}"
        assert not principal(c).startswith("uid:")


@case
def unknown_naming():
    """with a gRPC that cannot tell connections apart, only an anonymous replica starts"""
    cells.needs_plain_build("must be loaded before the shim")
    environment = {**os.environ, **cells.preloading(SHIM)}
    with encrypted(started=False) as c:
        c.start(1, env=environment)
        assert c.running[1].wait(cases.HANG_S) != 0
        assert "cannot identify TLS or UNIX socket clients" in c.log(1), c.log(1)
    with cells.Cell(1, name="peers", by_hand=True, started=False) as c:
        c.start(1, options=("--listen-unix", c.path("socket")), env=environment)
        assert c.running[1].wait(cases.HANG_S) != 0
        c.start(1, env=environment)
        c.settle()


@case
def unknown_connection():
    """a call whose connection is not found is refused, and does not become anonymous"""
    cells.needs_plain_build("must be loaded before the shim")
    with cells.Cell(1, name="peers", by_hand=True, started=False) as c:
        c.start(1, options=("--listen-unix", c.path("socket")),
                env={**os.environ, **cells.preloading(SHIM), "PEER_NAME_AFTER": "12"})
        cells.wait_for("the refusal", lambda: "the connection is over" in c.chubby(
            "ls", "/ls/peers", "--timeout", "2", servers="unix:" + c.path("socket"),
            check=False).stderr)
