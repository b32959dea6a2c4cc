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
import urllib.request

from lib import cell as cells
from lib.encrypted import ALL, Encrypted, ROOT
from lib import clock_shim
from lib.replica import STEADY

DAY_S = 86400


def read(*path):
    with open(os.path.join(*path), encoding="utf-8") as f:
        return f.read()


def replaced():
    """while a lock is held all certificates are replaced, then both authorities; nobody notices"""
    with Encrypted(*STEADY) as r:
        holder = subprocess.Popen([cells.CHUBBY, "lock", "/ls/peers/job", "--", "sleep", "600"],
                                  env=r.environment(), stderr=subprocess.PIPE)
        try:
            r.wait_master()
            held = cells.wait_for("the lock to be held", r.holders)
            for i in ALL:
                r.pki("renew", f"{r.at}/now/{i}", "--pki", f"{r.at}/ca")
            for name in "anna", "root":
                r.pki("renew", f"{r.at}/now/{name}", "--pki", f"{r.at}/ca")
            r.wait_replaced(1)
            assert r.holders() == held

            # Other authorities: everybody believes both, then shows the new, then forgets the old.
            r.authorities("next-ca")
            r.issue("next-ca", "next")
            new = {kind: read(r.at, "next-ca", f"{kind}-ca.crt") for kind in ("clients", "peers")}
            for identity, kind in r.identities():
                r.put(identity, "ca.crt", read(r.at, "now", identity, "ca.crt") + new[kind])
            r.wait_replaced(2)
            assert r.holders() == held
            for identity, _ in r.identities():
                for name in "tls.crt", "tls.key":
                    r.put(identity, name, read(r.at, "next", identity, name))
            r.wait_replaced(3)
            assert r.holders() == held
            for identity, kind in r.identities():
                r.put(identity, "ca.crt", new[kind])
            r.wait_replaced(4)
            master = r.wait_master()
            # The holder's connection shows the old certificate still.
            r.says(master, "refused a client at")
            end = r.lease_end(held[0][0])
            cells.wait_for("the session to go on", lambda: r.lease_end(held[0][0]) > end + 1)
            assert r.holders() == held
            r.running[master].kill()
            r.running.pop(master).wait()
            r.wait_master(other_than=master)
            assert r.holders() == held and holder.poll() is None
        finally:
            holder.terminate()
            holder.wait(20)


def refused():
    """who is not believed is told why, by the tool and in the log, and others are served"""
    with Encrypted(*STEADY) as r:
        r.wait_master()
        r.authorities("other")
        r.issue("other", "strangers")
        for name in "tls.crt", "tls.key":  # who believes the cell, which does not believe him
            shutil.copy(f"{r.at}/strangers/anna/{name}", f"{r.at}/other/{name}")
        shutil.copy(f"{r.at}/now/anna/ca.crt", f"{r.at}/other/ca.crt")
        said = r.chubby("ls", "/ls/peers", tls="other", status=77)
        assert "spiffe://peers/client/anna" in said and "ca.crt" in said, said
        with socket.create_connection(("127.0.0.1", r.base + 1)) as s:
            s.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
            s.recv(1)
        r.says(1, "to the port for clients: it does not speak TLS")
        old = subprocess.run(["openssl", "s_client", "-connect", f"127.0.0.1:{r.base + 1}",
                              "-tls1_1", "-cipher", "ALL@SECLEVEL=0"], text=True, check=False,
                             stdin=subprocess.DEVNULL, capture_output=True, timeout=60)
        assert "alert protocol version" in old.stderr, old
        r.says(1, "it speaks only a TLS that is too old here")
        assert r.chubby("ls", "/ls/peers") == ""
        beside = f"unix:{r.at}/{r.master()}.socket"
        assert r.chubby("ls", "/ls/peers", tls=None, servers=beside) == ""


def newcomer():
    """a replica joins a cell with certificates, loses its disk, and comes back by itself"""
    with Encrypted() as r:
        r.wait_master()
        clients, peers = r.where(4)
        r.pki("issue", "replica", "4", "127.0.0.1", "--pki", f"{r.at}/ca", "--out", f"{r.at}/now/4")
        said = json.loads(r.chubby("member", "add", clients, peers, "--json", tls=ROOT))
        own, data = f"{r.at}/now/4", f"{r.at}/cell/4"
        subprocess.run([cells.CHUBBYD, "join", "--data", data, "--from", r.servers, "--token",
                        said["token"], "--tls", f"{own}/client-port"], check=True,
                       stdout=subprocess.DEVNULL)
        options = ("--tls", f"{own}/client-port", "--tls-peer", f"{own}/peer-port", "--join",
                   r.servers, "--advertise-peer", peers)
        r.start(4, *options)

        def votes():
            members = json.loads(r.chubby("member", "--json", tls=ROOT))
            return any(m["replica"] == 4 and m["voting"] for m in members)
        cells.wait_for("the new replica's vote", votes, 60, 0.2)
        r.running[4].kill()
        r.running.pop(4).wait()
        shutil.rmtree(data)
        r.start(4, *options)
        cells.wait_for("the lost disk to be replaced",
                       lambda: "admitted as replica 4 with a new disk" in r.log(4), 60, 0.2)


def ended():
    """a client's certificate ends while it holds a lock; with the next one in place it goes on"""
    with Encrypted(*STEADY) as r:
        master = r.wait_master()
        now = int(time.time())
        with clock_shim.environment(clock_shim.shim(WALL_S=now - DAY_S + 6)):
            r.pki("issue", "client", "short", "--days", "1", "--pki", f"{r.at}/ca", "--out",
                  f"{r.at}/now/short")
        holder = subprocess.Popen([cells.CHUBBY, "lock", "/ls/peers/job", "--", "sleep", "600"],
                                  env=r.environment(tls="now/short"), stderr=subprocess.PIPE)
        try:
            held = cells.wait_for("the lock to be held", r.holders)
            r.pki("renew", f"{r.at}/now/short", "--pki", f"{r.at}/ca")
            r.says(master, "the certificate of spiffe://peers/client/short expired on")
            end = r.lease_end(held[0][0])
            cells.wait_for("the session to go on", lambda: r.lease_end(held[0][0]) > end + 1)
            assert r.holders() == held and holder.poll() is None
        finally:
            holder.terminate()
            holder.wait(20)


def old():
    """a certificate that ends soon is told of in the log, by `chubby status` and as a metric"""
    with Encrypted() as r:
        r.wait_master()
        r.says(3, "connected to replica", 2)
        r.stop(3)
        with clock_shim.environment(clock_shim.shim(WALL_S=int(time.time()) + 85 * DAY_S)):
            r.start(3, *r.options_of(3), "--listen-web", f"127.0.0.1:{r.base + 203}")
        r.says(3, "the certificate for clients expires on")
        r.says(3, "the certificate for peers expires on")
        r.says(3, "connected to replica", 4)

        def told():
            said = json.loads(r.ask("status", "--json", tls=ROOT).stdout)
            return any("expires on" in x.get("trouble", "") for x in said["replicas"])
        cells.wait_for("the notice", told)
        with urllib.request.urlopen(f"http://127.0.0.1:{r.base + 203}/metrics", timeout=5) as page:
            said = page.read().decode()
        for port in "clients", "peers":
            left = re.search(rf'expires_seconds{{port="{port}"}} (\d+)', said)
            assert 4 * DAY_S < int(left[1]) <= 5 * DAY_S, said


def exchanged():
    """a replica with the certificates of another one says so itself, and the others do"""
    with Encrypted() as r:
        r.wait_master()
        r.stop(3)
        r.start(3, *r.options_of(2)[:4])
        r.says(3, "other replicas will refuse this one by its certificate")
        r.says(1, "is that of spiffe://peers/replica/2, not of replica 3")
        r.stop(3)
        r.start(3, *r.options_of(3), "--advertise", f"lock3.example:{r.base + 3}")
        r.says(3, "does not name lock3.example")
        r.stop(3)
        clients, peers = r.options_of(3)[1], r.options_of(3)[3]
        r.start(3, "--tls", peers, "--tls-peer", clients)
        r.says(3, "the directories of tls and tls-peer are exchanged")
        r.stop(3)
        r.pki("init", f"{r.at}/paris", "--cell", "paris")
        r.pki("issue", "replica", "3", "127.0.0.1", "--pki", f"{r.at}/paris", "--out",
              f"{r.at}/now/paris")
        r.start(3, "--tls", f"{r.at}/now/paris/client-port", "--tls-peer", peers)
        r.says(3, "were made for the cell paris, and this is peers")


def unfit():
    """a start with certificates that would protect nothing is refused with the reason"""
    with Encrypted() as r:
        own, data = f"{r.at}/now/1", f"{r.at}/cell/1"
        r.stop(1)
        for options, words in (
                (("--tls", f"{own}/client-port"), ["--tls-peer is not", "docs/security.md"]),
                (("--tls", f"{own}/client-port", "--tls-peer", f"{own}/client-port"),
                 ["share the authority"]),
                (("--tls", f"{r.at}/now/anna", "--tls-peer", f"{own}/peer-port"),
                 ["not made for a server"]),
                (("--tls", "/nowhere", "--tls-peer", f"{own}/peer-port"),
                 ["/nowhere/tls.crt", "No such file"])):
            p = subprocess.run([cells.CHUBBYD, "run", "--data", data, *options], timeout=20,
                               capture_output=True, text=True, check=False)
            assert p.returncode != 0 and all(w in p.stderr for w in words), p.stderr


def of_others():
    """certificates that nobody could use, or that are for servers alone, are told of beforehand"""
    with Encrypted() as r:
        r.wait_master()
        r.stop(3)
        run = [cells.CHUBBYD, "run", "--data", f"{r.at}/cell/3", *r.options_of(3)]
        for port in "client", "peer":
            r.certify(port, "serverAuth,clientAuth", "rsa:1024")
            for words in run, [*run, "--check"]:
                p = subprocess.run(words, timeout=20, capture_output=True, text=True, check=False)
                said = p.stdout + p.stderr
                assert p.returncode == 1, said
                assert f"{port}-port: nobody could connect" in said and "2048 bits" in said, said
            r.certify(port, "serverAuth,clientAuth", "rsa:2048")
        r.certify("client", "serverAuth", "rsa:2048")
        p = subprocess.run([*run, "--check"], timeout=20, capture_output=True, text=True,
                           check=False)
        assert p.returncode == 0 and "made for a server alone" in p.stdout, p.stdout
        r.come_back(3)
        r.says(3, "made for a server alone")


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


def system_wide():
    """where this machine's OpenSSL is to speak TLS 1.3 alone, both ports do"""
    with Encrypted() as r:
        r.wait_master()
        r.stop(3)
        with open(f"{r.at}/openssl.cnf", "w", encoding="utf-8") as f:
            f.write("openssl_conf = all\n[all]\nssl_conf = ssl\n[ssl]\nsystem_default = wanted\n"
                    "[wanted]\nMinProtocol = TLSv1.3\n")
        with clock_shim.environment({"OPENSSL_CONF": f"{r.at}/openssl.cnf"}):
            r.come_back(3)
        for at, old_too in (2, True), (3, False):
            for port in r.base + at, r.base + 100 + at:
                spoken = [speaks(port, v) for v in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3)]
                assert spoken == [old_too, True], (port, spoken)


if __name__ == "__main__":
    cells.run(replaced, refused, newcomer, ended, old, exchanged, unfit, of_others, system_wide)
