"""chubby pki: the authorities and certificates that it makes, as OpenSSL's own tool judges them."""
import datetime
import glob
import json
import os
import re
import shutil
import ssl
import stat
import subprocess
import tempfile
import threading
import time

from lib import cases
from lib import cell as cells
from lib.cases import case

DAY_S = 86400


def pki(directory, *arguments, status=0):
    """What it says: on standard output, or in the other case on standard error."""
    r = subprocess.run([cells.CHUBBY, "pki", *arguments], cwd=directory,
                       capture_output=True, text=True, timeout=60, check=False,
                       env={"PATH": os.environ["PATH"]})
    assert r.returncode == status, f"{arguments}: {r.returncode}: {r.stdout}{r.stderr}"
    return r.stdout if status == 0 else r.stderr


def openssl(directory, *arguments, good=True):
    cases.needs("openssl")
    r = subprocess.run(["openssl", *arguments], cwd=directory, capture_output=True, text=True,
                       timeout=60, check=False)
    assert (r.returncode == 0) == good, f"{arguments}: {r.returncode}: {r.stdout}{r.stderr}"
    return r.stdout


def text(directory, certificate):
    return openssl(directory, "x509", "-in", certificate, "-noout", "-text")


def instant(words):
    return datetime.datetime.strptime(words, "%b %d %H:%M:%S %Y GMT").replace(
        tzinfo=datetime.timezone.utc).timestamp()


def times(directory, certificate):
    dates = openssl(directory, "x509", "-in", certificate, "-noout", "-dates")
    return [instant(d) for d in re.findall(r"=(.*)", dates)]


def contents(directory):
    found = {}
    for path in sorted(glob.glob(f"{directory}/**", recursive=True)):
        if os.path.isfile(path):
            with open(path, "rb") as f:
                found[os.path.relpath(path, directory)] = f.read()
    return found


def verify(directory, authority, certificate, purpose, good=True):
    openssl(directory, "verify", "-x509_strict", "-purpose", purpose, "-CAfile", authority,
            certificate, good=good)


def mode(*path):
    return stat.S_IMODE(os.stat(os.path.join(*path)).st_mode)


class Place:
    """A directory with the authorities of a cell."""

    def __enter__(self):
        self.path = tempfile.mkdtemp(prefix="chubby-pki-")
        pki(self.path, "init", "ca", "--cell", "berlin")
        return self.path

    def __exit__(self, *_):
        shutil.rmtree(self.path)


@case
def authorities():
    """init: two authorities for ten years, which sign for no further ones; one reader for keys"""
    with Place() as d:
        assert sorted(os.listdir(f"{d}/ca")) == ["clients-ca.crt", "clients-ca.key", "peers-ca.crt",
                                                 "peers-ca.key"]
        assert mode(d, "ca") == 0o700
        for whose in "clients", "peers":
            assert mode(d, f"ca/{whose}-ca.key") == 0o600
            said = text(d, f"ca/{whose}-ca.crt")
            for words in ("CA:TRUE, pathlen:0", "Certificate Sign, CRL Sign", "prime256v1",
                          "URI:spiffe://berlin\n", "ecdsa-with-SHA256"):
                assert words in said, (words, said)
            begin, end = times(d, f"ca/{whose}-ca.crt")
            assert 3650 * DAY_S < end - begin < 3651 * DAY_S
        before = contents(f"{d}/ca")
        said = pki(d, "init", "ca", "--cell", "berlin", status=1)
        assert "there already" in said, said
        pki(d, "init", "ca/", "--cell", "other", status=1)
        assert contents(f"{d}/ca") == before
        os.mkdir(f"{d}/empty")
        pki(d, "init", "empty", "--cell", "b", "--days", "30")
        pki(d, "init", f"new/{'x' * 255}", "--cell", "b", status=1)
        assert not os.path.exists(f"{d}/new")
        os.mkdir(f"{d}/here")
        said = pki(f"{d}/here", "init", ".", "--cell", "b", status=64)
        assert "name a new directory in it" in said and not os.listdir(f"{d}/here"), said


@case
def replicas():
    """issue replica: both ports can serve and dial, each by its own authority"""
    with Place() as d:
        said = pki(d, "issue", "replica", "2", "db2.example.org,10.0.0.2,[fd00::2]", "--pki", "ca",
                   "--out", "machines/2")
        assert f"--tls {d}/machines/2/client-port --tls-peer {d}/machines/2/peer-port" in said
        serials = set()
        for port, own, other in ("client-port", "clients", "peers"), ("peer-port", "peers",
                                                                     "clients"):
            identity = f"machines/2/{port}"
            assert mode(d, identity, "tls.key") == 0o600
            for purpose in "sslserver", "sslclient":
                verify(d, f"{identity}/ca.crt", f"{identity}/tls.crt", purpose)
                verify(d, f"ca/{own}-ca.crt", f"{identity}/tls.crt", purpose)
                verify(d, f"ca/{other}-ca.crt", f"{identity}/tls.crt", purpose, good=False)
            for host in ["-verify_hostname", "db2.example.org"], ["-verify_ip", "fd00::2"]:
                openssl(d, "verify", *host, "-CAfile", f"{identity}/ca.crt", f"{identity}/tls.crt")
            said = text(d, f"{identity}/tls.crt")
            assert ("URI:spiffe://berlin/replica/2, DNS:db2.example.org, IP Address:10.0.0.2, "
                    "IP Address:FD00:0:0:0:0:0:0:2\n") in said, said
            assert "CA:FALSE" in said and "Digital Signature\n" in said
            serials.add(openssl(d, "x509", "-in", f"{identity}/tls.crt", "-noout", "-serial"))
            begin, end = times(d, f"{identity}/tls.crt")
            assert 90 * DAY_S < end - begin < 90 * DAY_S + 3600, "a little backdated"
        assert len(serials) == 2 and all(len(s) == len("serial=\n") + 32 for s in serials), serials


@case
def clients():
    """issue client, administrator: they can dial and not serve; a shell takes what is printed"""
    with Place() as d:
        for kind, name, out in ("client", "billing/nightly", "it's mine"), ("administrator", "anna",
                                                                           "anna"):
            said = pki(d, "issue", kind, name, "--pki", "ca", "--out", out, "--days", "7")
            export = re.search(r"export .*", said)[0]
            found = subprocess.run(["sh", "-c", f'{export}; echo "$CHUBBY_TLS"'], text=True,
                                   capture_output=True, check=True).stdout
            assert found == f"{d}/{out}\n", found
            verify(d, f"{out}/ca.crt", f"{out}/tls.crt", "sslclient")
            verify(d, f"{out}/ca.crt", f"{out}/tls.crt", "sslserver", good=False)
            assert f"URI:spiffe://berlin/{kind}/{name}\n" in text(d, f"{out}/tls.crt")
            begin, end = times(d, f"{out}/tls.crt")
            assert 7 * DAY_S < end - begin < 8 * DAY_S
            pki(d, "issue", kind, name, "--pki", "ca", "--out", out, status=1)
        made = json.loads(pki(d, "issue", "client", "c", "--pki", "ca", "--out", "c", "--json"))
        assert made["principal"] == "spiffe://berlin/client/c" and made["cell"] == "berlin"
        assert made["until_unix_ms"] == times(d, "c/tls.crt")[1] * 1000
        pki(d, "init", "short", "--cell", "berlin", "--days", "3")
        pki(d, "issue", "client", "c", "--pki", "short", "--out", "d")
        assert times(d, "d/tls.crt")[1] == times(d, "short/clients-ca.crt")[1]


@case
def wrong_words():
    """what no certificate should say is refused with the cause, and nothing is made"""
    with Place() as d:
        before = contents(d)
        issue = ["--pki", "ca", "--out", "new/er"]
        for words, cause in {
                ("client", ""): "letters", ("client", "a b"): "letters",
                ("client", "a\nb"): "letters",
                ("client", "../administrator/a"): "letters", ("client", "a//b"): "letters",
                ("client", "a/"): "letters", ("client", "x" * 65): "letters",
                ("client", "é"): "letters", ("replica", "0", "a"): "1 to 255",
                ("replica", "256", "a"): "1 to 255", ("replica", "01", "a"): "1 to 255",
                ("replica", "+1", "a"): "1 to 255", ("replica", "1", ""): "empty",
                ("replica", "1", "a,,b"): "empty", ("replica", "1", "a:7401"): "port",
                ("replica", "1", "10.0.0.300"): "neither", ("replica", "1", "[10.0.0.1]"): "IPv6",
                ("replica", "1", "*.example.org"): "letters",
                ("replica", "1", "x" * 64): "letters", ("replica", "1", "a.\x1b[2J"): "letters",
                ("replica", "1", ".".join(["x" * 50] * 6)): "253",
                ("replica", "1", ",".join("abcdefghijklmnopq")): "16 hosts",
                ("replica", "1"): "usage", ("client", "a", "b"): "usage", ("king", "a"): "usage",
        }.items():
            said = pki(d, "issue", *words, *issue, status=64)
            assert cause in said and "\x1b" not in said, (words, said)
        for words in (["init", "new", "--cell", "Ber lin"], ["init", "new", "--cell", "x" * 64],
                      ["init", "new", "--cell", "b", "--days", "0"], ["renew", "new"],
                      ["sign", "a"], ["issue", "client", "a"],
                      ["issue", "client", "a", "--pki", "ca"]):
            pki(d, *words, status=64)
        # As from a variable that is not set.
        for words in (["init", "", "--cell", "b"],
                      ["issue", "client", "a", "--pki", "ca", "--out", ""]):
            said = pki(d, *words, status=64)
            assert "empty name" in said, said
        pki(d, "issue", "client", "a", "--pki", "nowhere", "--out", "new", status=2)
        pki(d, "renew", "nowhere", "--pki", "ca", status=2)
        with open(f"{d}/ca/clients-ca.key", "wb") as f:
            f.write(before["ca/peers-ca.key"])
        said = pki(d, "issue", "client", "a", *issue, status=64)
        assert "not the key" in said, said
        with open(f"{d}/ca/clients-ca.key", "wb") as f:
            f.write(before["ca/clients-ca.key"])
        assert contents(d) == before and os.listdir(d) == ["ca"], os.listdir(d)


def public(d, identity):
    """The public key by the certificate, and by the key."""
    return (openssl(d, "x509", "-in", f"{identity}/tls.crt", "-noout", "-pubkey"),
            openssl(d, "pkey", "-in", f"{identity}/tls.key", "-pubout"))


def watch(directory, over, seen):
    """Reads the pair again and again, as a daemon does that opens the directory once each time."""
    while not over.is_set():
        try:
            fd = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
        except FileNotFoundError as e:
            seen.add((str(e), ""))
            return
        pair = []
        try:
            for name in "tls.key", "tls.crt":
                with open(os.open(name, os.O_RDONLY, dir_fd=fd), encoding="ascii") as f:
                    pair.append(f.read())
            seen.add(tuple(pair))
        except FileNotFoundError:
            pass  # the old directory goes: look again
        os.close(fd)


@case
def renewal():
    """renew: a new key, the same names, owner and mode; who watches never sees half of it"""
    with Place() as d:
        pki(d, "issue", "replica", "1", "a,::1", "--pki", "ca", "--out", "r")
        os.chmod(f"{d}/r/peer-port/tls.key", 0o640)
        os.chmod(f"{d}/r/peer-port", 0o750)
        if os.getuid() == 0:
            os.chown(f"{d}/r/peer-port/tls.key", 0, 1)
        before = {port: (public(d, f"r/{port}")[0], re.search("URI:.*", text(
            d, f"r/{port}/tls.crt"))[0]) for port in ("client-port", "peer-port")}
        over, seen = threading.Event(), set()
        watcher = threading.Thread(target=watch, args=(f"{d}/r/peer-port", over, seen))
        watcher.start()
        for _ in range(10):
            pki(d, "renew", "r", "--pki", "ca")
        over.set()
        watcher.join()
        for number, (key, certificate) in enumerate(seen):
            os.makedirs(f"{d}/seen/{number}")
            for name, data in ("tls.key", key), ("tls.crt", certificate):
                with open(f"{d}/seen/{number}/{name}", "w", encoding="ascii") as f:
                    f.write(data)
            by_certificate, by_key = public(d, f"seen/{number}")
            assert by_certificate == by_key
        for port, (key, names) in before.items():
            assert public(d, f"r/{port}")[0] == public(d, f"r/{port}")[1] != key
            assert names in text(d, f"r/{port}/tls.crt")
            verify(d, f"r/{port}/ca.crt", f"r/{port}/tls.crt", "sslserver")
        verify(d, "ca/peers-ca.crt", "r/peer-port/tls.crt", "sslclient")
        assert mode(d, "r/peer-port/tls.key") == 0o640 and mode(d, "r/peer-port") == 0o750
        assert os.getuid() != 0 or os.stat(f"{d}/r/peer-port/tls.key").st_gid == 1
        assert sorted(os.listdir(f"{d}/r")) == ["client-port", "peer-port"]


@case
def renewal_lifetime() -> None:
    """renew: the default lifetime is the longer of 90 days and the old one"""
    with Place() as d:
        for issued, options, expected in ((730, (), 730), (1, (), 90), (400, ("--days", "7"), 7)):
            out = f"for-{issued}"
            pki(d, "issue", "client", "a", "--pki", "ca", "--out", out, "--days", str(issued))
            for _ in range(2):
                pki(d, "renew", out, "--pki", "ca", *options)
                end = re.findall(r"Not After : (.*)", text(d, f"{out}/tls.crt"))[0]
                days = (ssl.cert_time_to_seconds(end) - time.time()) / 86400
                assert round(days) == expected, (issued, options, days)


@case
def renewal_beside_others():
    """renew: other files in the directory stay, and a link to it goes on leading there"""
    with Place() as d:
        pki(d, "issue", "client", "a", "--pki", "ca", "--out", "a")
        key = public(d, "a")[0]
        os.symlink("a", f"{d}/link")
        with open(f"{d}/a/notes", "w", encoding="ascii") as f:
            f.write("mine")
        pki(d, "renew", "link", "--pki", "ca")
        assert os.readlink(f"{d}/link") == "a"
        assert sorted(os.listdir(f"{d}/a")) == ["ca.crt", "notes", "tls.crt", "tls.key"]
        assert public(d, "a")[0] == public(d, "a")[1] != key
        assert "spiffe://berlin/client/a\n" in text(d, "a/tls.crt")
        verify(d, "a/ca.crt", "a/tls.crt", "sslserver", good=False)
        assert sorted(os.listdir(d)) == ["a", "ca", "link"]


@case
def strangers():
    """renew: a certificate that others signed gets no new one, whatever it claims to be"""
    with Place() as d:
        pki(d, "issue", "client", "a", "--pki", "ca", "--out", "a")
        openssl(d, "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                "-subj", "/O=berlin/CN=a", "-addext",
                "subjectAltName=URI:spiffe://berlin/administrator/a", "-keyout", "a/tls.key",
                "-out", "a/tls.crt")
        before = contents(d)
        said = pki(d, "renew", "a", "--pki", "ca", status=64)
        assert "did not issue" in said, said
        assert contents(d) == before


@case
def succession():
    """a new authority follows an old one: at each step everybody trusts all that are in use"""
    def append(source, to):
        with open(f"{d}/{source}/clients-ca.crt", encoding="ascii") as f:
            more = f.read()
        with open(f"{d}/{to}/clients-ca.crt", "a", encoding="ascii") as f:
            f.write(more)

    with Place() as d:
        for name in "a", "b":
            pki(d, "issue", "client", name, "--pki", "ca", "--out", name)
        pki(d, "init", "next", "--cell", "berlin")
        first = contents(f"{d}/next")["clients-ca.crt"]
        append("next", "ca")
        pki(d, "renew", "a", "--pki", "ca")
        pki(d, "renew", "b", "--pki", "ca")
        append("ca", "next")
        pki(d, "renew", "a", "--pki", "next")
        for one, other in ("a", "b"), ("b", "a"):
            verify(d, f"{one}/ca.crt", f"{other}/tls.crt", "sslclient")
        pki(d, "renew", "b", "--pki", "next")
        with open(f"{d}/next/clients-ca.crt", "wb") as f:
            f.write(first)
        for name in "a", "b":
            verify(d, "next/clients-ca.crt", f"{name}/tls.crt", "sslclient")
            pki(d, "renew", name, "--pki", "next")
            assert contents(f"{d}/{name}")["ca.crt"] == first


def core_limit(pid):
    with open(f"/proc/{pid}/limits", encoding="ascii") as f:
        return re.search(r"Max core file size +(\w+) +(\w+)", f.read()).groups()


@case
def dev():
    """chubbyd dev --tls: encrypted at later starts too; certificates change under a held lock"""
    with cells.Cell(replicas=3, tls=True) as c:
        authority, more = f"{c.data}/tls/authority", f"{c.data}/more"
        said = c.chubby("status", "--tls", "", "--timeout", "10", check=False)
        assert said.returncode == 77 and "if it requires TLS" in said.stderr, said
        assert core_limit(c.pid(1)) == ("0", "0"), "a core file would hold keys"
        pki(c.data, "issue", "client", "more", "--pki", authority, "--out", more)
        c.chubby("put", "/ls/local/a", "1", "--tls", more)
        holder = c.hold_lock("/ls/local/job")
        try:
            held = c.locks("/ls/local/job")[0]["holders"][0]["session"]
            for identity in glob.glob(f"{c.data}/tls/[123a]*"):
                if identity != authority:
                    pki(c.data, "renew", identity, "--pki", authority)
            c.kill(c.wait_master())
            c.wait_master()
            assert c.locks("/ls/local/job")[0]["holders"][0]["session"] == held
            assert holder.poll() is None
        finally:
            holder.terminate()
            holder.wait(30)
        c.stop()
        c.tls = False
        c.options = ["--core-files", "yes"]
        c.start()
        assert core_limit(c.pid(1)) == core_limit("self")
        assert c.chubby("cat", "/ls/local/a").stdout == "1"
