"""The production profile has every property that it claims, so that the tests which run under it
cannot silently return to a kinder world."""
from __future__ import annotations

import contextlib
import errno
import json
import os
import pathlib
import re
import socket
import ssl
import subprocess
import sys
import urllib.error
from typing import Iterator

from lib import cases, names_world, processes, production
from lib import cell as cells
from lib.cases import case

production.select()
MACHINES = 1, 2, 3, 4, 5


@cases.share
@contextlib.contextmanager
def ordinary_cell() -> Iterator[cells.Cell]:
    with cells.Cell(3) as c:
        yield c


def status_of(pid: int | str) -> dict[str, str]:
    return dict(re.findall(r"(?m)^(\w+):\t(.*)$", processes.proc(pid, "status")))


def read_with_tls(address: str, certificate: str | None = None) -> None:
    """With TLS 1.3, a client learns of its rejection only when it reads."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.set_alpn_protocols(["h2"])
    if certificate:
        context.load_cert_chain(f"{certificate}/tls.crt", f"{certificate}/tls.key")
    host, port = address.split(":")
    with socket.create_connection((host, int(port)), cases.HANG_S) as plain, \
            context.wrap_socket(plain) as connection:
        connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
        if not connection.recv(1):
            raise ConnectionResetError


def admits(address: str, certificate: str | None = None) -> bool:
    try:
        read_with_tls(address, certificate)
    except (ssl.SSLError, ConnectionResetError, BrokenPipeError):
        return False
    return True


@case
def users(c: cells.Cell) -> None:
    """five replicas run without privileges, and each can read only its own key"""
    assert [r["id"] for r in c.status()["replicas"]] == list(MACHINES)
    for i in MACHINES:
        status = status_of(c.pid(i))
        assert status["Name"] == "chubbyd" and production.user_of(i) != 0, status
        assert set(f"{status['Uid']} {status['Gid']}".split()) == {str(production.user_of(i))}
        assert not status["Groups"].strip() and int(status["CapPrm"], 16) == 0, status
    keys = [str(key) for key in pathlib.Path(c.path("tls")).rglob("*.key")]
    readable = [key for key in keys if subprocess.run(
        [*production.as_user_of(1), "test", "-r", key], check=False).returncode == 0]
    assert sorted(readable) == [f"{c.tls_of(1)}/{port}-port/tls.key" for port in ("client", "peer")]


@case
def mutual_tls(c: cells.Cell) -> None:
    """the client and peer ports admit only the certificates of their own CAs"""
    client, peer = c.env["CHUBBY_TLS"], f"{c.tls_of(1)}/peer-port"
    for i in MACHINES:
        for address, own, foreign in (c.clients_at(i), client, peer), (c.peers_at(i), peer, client):
            assert admits(address, own), address
            assert not admits(address) and not admits(address, foreign), address


@case
def acls(c: cells.Cell) -> None:
    """clients are an application without a role, and the ACLs refuse other applications"""
    application, stranger = c.env["CHUBBY_TLS"], c.certificate("stranger")
    path = "/ls/local/protected"
    holder = c.hold_lock(path)
    assert "spiffe://local/client/application" in c.chubby("who", path).stdout
    for words in ("lock", "--try", path), ("cat", path), ("mkdir", "/ls/local/new"):
        c.refuses(77, "stranger is not in /ls/local/acl/application", *words, tls=stranger)
    c.refuses(77, "role look", "sessions", tls=application)
    c.refuses(77, "role operate", "revoke", "--yes", path, tls=c.tls_of("observer"))
    c.refuses(77, "permission denied", "put", "/ls/local/acl/look", "*", tls=application)
    c.refuses(77, "permission denied", "acl", "set", path, "--read", "", tls=application)
    try:
        c.web_client(production.APPLICATION).open(f"https://{c.web_at(1)}/metrics",
                                                  timeout=cases.HANG_S)
        raise AssertionError("the application can read the metrics")
    except urllib.error.HTTPError as refusal:
        assert refusal.code == 403, refusal
    holder.terminate()
    holder.wait(cases.HANG_S)


@case
def names(c: cells.Cell) -> None:
    """clients and replicas resolve names with DNS, and each replica has its own address"""
    dns = names_world.names()
    assert production.DOMAIN not in pathlib.Path("/etc/hosts").read_text("ascii")
    for member in c.members():
        for address in member["address"], member["peer_address"]:
            assert address.startswith(f"lock{member['replica']}.cell.test:"), member
    before = dns.asked
    c.chubby("ls")
    assert dns.asked > before

    # The peers can find a replica that has moved only if they ask for its name.
    moved = c.wait_master() % 5 + 1
    dns.dns[production.name_of(moved)] = "192.0.2.50"
    c.kill(moved)
    addresses = {i: dns.dns[production.name_of(i)] for i in MACHINES}

    def peers_connect() -> bool:
        found = names_world.run("ss", "-Htn", "state", "established")
        return all(re.search(rf"{production.address_of(i)}\]?:\d+ +\S*{addresses[j]}\]?:"
                             rf"{c.base + 100 + j}\b", found)
                   for i in MACHINES for j in MACHINES if i != j)
    cells.wait_for("connections between all replicas, from their own addresses", peers_connect)
    c.wait_whole()


@case
def leases(c: cells.Cell) -> None:
    """the master's lease and a session's lease have their shipped lengths"""
    holder = c.hold_lock("/ls/local/leased")
    sessions = json.loads(c.chubby("sessions", "--json").stdout)["sessions"]
    assert [s["lease_ms"] for s in sessions if s["pid"] == holder.pid] == [12000], sessions
    for i in MACHINES:
        assert not re.search("--(lease|heartbeat)", processes.words_of(c.pid(i)))
    # On a busy machine, the lease grows for a while.
    cells.wait_for("a lease of 400 ms", lambda: (c.status()["master"] or {}).get("lease_ms") == 400)
    holder.terminate()
    holder.wait(cases.HANG_S)


@case
def older_kernel(c: cells.Cell) -> None:
    """TCP_RTO_MAX_MS fails in a child of the test, other options work, and replicas are filtered"""
    program = ("import socket; s = socket.socket(); s.setsockopt(6, socket.TCP_NODELAY, 1); "
               "print('set'); s.setsockopt(6, 44, 1000)")
    r = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=False)
    assert r.stdout == "set\n" and f"Errno {errno.ENOPROTOOPT}" in r.stderr, r
    # A filter cannot be removed, so a descendant with a filter has this one.
    for i in MACHINES:
        assert c.pid(i) in processes.descendants(os.getpid())
        assert status_of(c.pid(i))["Seccomp"] == "2"


@case
def failover(c: cells.Cell) -> None:
    """`chubby lock` keeps its lock through a failover, and then passes it to a waiter"""
    path = "/ls/local/kept"
    holder = c.hold_lock(path)
    before, = c.locks(path)[0]["holders"]
    waiter = subprocess.Popen([cells.CHUBBY, "lock", path, "--", "printenv",
                               "CHUBBY_FENCING_TOKEN"], env=c.env, stdout=subprocess.PIPE)
    cells.wait_for("the waiter", lambda: c.locks(path)[0]["waiter_count"] == 1)
    c.fail_over()
    assert holder.poll() is None, holder.communicate()
    assert waiter.poll() is None, cases.violated("the waiter ran while the lock was held")
    after, = json.loads(c.chubby("who", "--json", path).stdout)["holders"]
    assert after["session"] == before["session"], (before, after)
    holder.terminate()
    token = int(waiter.communicate(timeout=cases.HANG_S)[0])
    assert token > before["token"], cases.violated("the token did not grow")
