"""With tls-web, pages and metrics require the role `look`, and health checks require nothing."""
import contextlib
import datetime
import http.client
import json
import os
import re
import signal
import socket
import ssl
import subprocess
import time
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from lib import cases
from lib import cell as cells
from lib.browser import Browser
from lib.cases import case
from lib.cell import CHUBBYD, DIRECT, TOP, wait_for

PROBES = ("/healthz", "/readyz", "/livez")
MASTER_ANSWERS = (200, "ok\n"), (503, "this replica is not the master\n")
LOCK = "/ls/local/ledger"


class Cell(cells.Cell):
    def __init__(self, replicas=1, **more):
        super().__init__(replicas, ["--tls-web", "yes"], tls=True, by_hand=True, **more)

    def connect(self, who, replica=1):
        """Returns a connection that reconnects only after a response that announces its end. `who`
        is None for no certificate."""
        context = ssl.create_default_context(cafile=self.tls_of("administrator/ca.crt"))
        if who:
            context.load_cert_chain(self.tls_of(f"{who}/tls.crt"), self.tls_of(f"{who}/tls.key"))
        connection = http.client.HTTPSConnection(self.loopback(200 + replica), context=context,
                                                 timeout=cases.HANG_S)
        connection.connect()
        return connection

    def ask(self, who, path, replica=1):
        with contextlib.closing(self.connect(who, replica)) as connection:
            return get(connection, path)

    def page(self, i, path):
        return self.ask("administrator", path, i)[1]

    def set_viewer(self, name):
        self.chubby("put", "/ls/local/acl/look", f"spiffe://local/client/{name}\n")

    def populate(self):
        """Creates an operator, a team, and a protected lock that the team has held."""
        self.certificate("operator")
        self.chubby("mkdir", "/ls/local/acl")
        self.set_viewer("operator")
        self.chubby("put", "/ls/local/acl/team", "spiffe://local/client/team\n")
        self.chubby("put", LOCK, "")
        self.chubby("acl", "set", LOCK, "--read", "team", "--write", "team")
        self.chubby("lock", "--owner", "invoice run", LOCK, "--", "true",
                    tls=self.certificate("team"))
        self.settle()

    def issue_foreign(self):
        """Issues a certificate with the operator's name from another CA."""
        self.pki("init", self.tls_of("other"), "--cell", "local")
        self.pki("issue", "client", "operator", "--pki", self.tls_of("other"), "--out",
                 self.tls_of("foreign"))


def get(connection, path):
    def final_response():
        connection.request("GET", path)
        response = connection.getresponse()
        body = response.read().decode()
        return response.status not in (202, 429) and (response.status, body)
    return wait_for(path, final_response)


def wait_status(connection, status):
    wait_for(f"status {status}", lambda: get(connection, "/metrics")[0] == status)


def manual(words):
    """Returns the manual's code block that contains the words."""
    blocks = re.findall(r"(?s)```\w+\n(.*?)```", Path(TOP, "docs/web-tls.md").read_text("utf-8"))
    return next(block for block in blocks if words in block)


def all_routes():
    """Reads the routes from the source, so that a new one cannot be missed."""
    web = Path(TOP, "daemon/web")
    found = set(re.findall(r'"(/[\w.]*)"', (web / "web.c").read_text("utf-8")))
    found |= {f"/{file.name}" for file in (web / "page").iterdir()} - {"/index.html"}
    assert found >= {"/", "/metrics", "/history.json", "/space", "/page.js", *PROBES}, found
    return sorted(found)


@case
def routes():
    """every route answers four kinds of caller correctly, on the master and on followers"""
    refusals = {None: "presented no certificate", "foreign": "Present a client certificate",
                "team": "add it to /ls/local/acl/look", "operator": None}
    with Cell(3) as c:
        c.populate()
        c.issue_foreign()
        for i in c.first_machines():
            for who, refusal in refusals.items():
                connection = c.connect(who, i)
                get(connection, "/status.json")  # An open page makes lookups fast.
                for route in all_routes():
                    status, body = get(connection, f"{route}?path={LOCK}&id=1")
                    about = (i, who, route, status, body[:300])
                    if route in PROBES:
                        wait_for(about, lambda ask=(connection, route): get(*ask) == (200, "ok\n"))
                    elif route == "/master":
                        assert (status, body) in MASTER_ANSWERS, about
                    elif refusal:
                        assert status == 403 and refusal in body and "ledger" not in body, about
                    else:
                        assert status == 200, about
            assert "invoice run" in c.ask("operator", f"/history.json?path={LOCK}", i)[1]

        # Roles do not need a quorum, even after a restart.
        c.stop()
        c.start(1)
        wait_for("metrics", lambda: try_status(c, "operator", "/metrics") == 200)
        assert c.ask("team", "/metrics")[0] == 403
        assert c.ask(None, "/readyz")[0] == 503


def try_status(c, who, path):
    with contextlib.suppress(OSError):
        return c.ask(who, path)[0]
    return None


def expire_in(c, who, seconds):
    """Shortens the life of a certificate, and returns its end."""
    path = Path(c.tls_of(who), "tls.crt")
    old = x509.load_pem_x509_certificate(path.read_bytes())
    ca = next(p for p in Path(c.tls_of("authority")).rglob("*.crt")
              if x509.load_pem_x509_certificate(p.read_bytes()).subject == old.issuer)
    key = serialization.load_pem_private_key(ca.with_suffix(".key").read_bytes(), None)
    end = int(time.time()) + seconds
    builder = x509.CertificateBuilder(old.issuer, old.subject, old.public_key(), old.serial_number,
                                      old.not_valid_before, extensions=list(old.extensions))
    builder = builder.not_valid_after(datetime.datetime.fromtimestamp(end, datetime.timezone.utc))
    path.write_bytes(builder.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM))
    return end


@case
def open_connections():
    """a role change, an expiry and a new ca.crt apply to open connections; tls.crt is reloaded"""
    with Cell() as c:
        c.populate()
        c.issue_foreign()
        operator, team, foreign = map(c.connect, ("operator", "team", "foreign"))
        assert [get(x, "/metrics")[0] for x in (operator, team, foreign)] == [200, 403, 403]
        c.set_viewer("team")
        kept = operator.sock, team.sock
        wait_status(operator, 403)
        wait_status(team, 200)
        assert kept == (operator.sock, team.sock)
        c.set_viewer("operator")
        wait_status(operator, 200)

        for seconds in (2, 8, 32):  # A slow machine may miss a short life.
            end = expire_in(c, "operator", seconds)
            brief = c.connect("operator")
            if get(brief, "/metrics")[0] == 200:
                break
            assert time.time() >= end and seconds < 32
        wait_status(brief, 403)
        assert "expired" in get(brief, "/metrics")[1]

        before = operator.sock.getpeercert()
        c.pki("renew", c.tls_of(1), "--pki", c.tls_of("authority"))
        wait_for("the new certificate", lambda: c.connect(None).sock.getpeercert() != before)
        assert get(operator, "/metrics")[0] == 200 and operator.sock is kept[0]
        Path(c.tls_of("1/client-port/ca.crt")).write_bytes(
            Path(c.tls_of("foreign/ca.crt")).read_bytes())
        wait_status(operator, 403)
        wait_status(foreign, 200)


@case
def idle_and_plaintext():
    """idle anonymous connections yield to probes and scrapes, and plain HTTP gets advice"""
    with Cell() as c, contextlib.ExitStack() as stack:
        status, body = get(http.client.HTTPConnection(c.loopback(201)), "/healthz")
        assert status == 400 and "https://" in body, body
        scraper = c.connect("administrator")
        wait_status(scraper, 200)
        for _ in range(300):
            stack.enter_context(socket.create_connection(("127.0.0.1", c.base + 201)))
        wait_for("a probe", lambda: try_status(c, None, "/livez") == 200)
        assert get(scraper, "/metrics")[0] == 200


@case
def without_data():
    """a blank or starting replica answers probes, and hides its details from other callers"""
    with Cell(started=False) as c:
        c.certificate("team")
        os.rename(c.directory(1), c.path("unused"))
        os.mkdir(c.directory(1))
        addresses = ["--listen", c.loopback(1), "--listen-peer", c.loopback(101)]
        c.start(1, options=[*addresses, "--new-cell", "local"])
        wait_for("a blank replica", lambda: try_status(c, None, "/livez") == 200)
        for who, allowed in ((None, False), ("team", False), ("administrator", True)):
            status, body = c.ask(who, "/readyz")
            assert status == 503 and ("cell init" in body) == allowed, body
            assert c.ask(who, "/master") == MASTER_ANSWERS[1]
            assert c.ask(who, "/metrics")[0] == (200 if allowed else 403)
        c.stop()
        c.start(1, options=[*addresses, "--join", c.loopback(2)])
        wait_for("a starting replica", lambda: try_status(c, None, "/livez") == 200)
        for who in (None, "administrator"):
            status, body = c.ask(who, "/metrics")
            assert status == 503 and "starting" in body, body
        c.stop(1, how=signal.SIGKILL)


@case
def settings():
    """tls-web requires tls, allows any address, and keeps the meaning of web-pages"""
    with Cell(started=False) as c:
        anywhere = ["--listen-web", f"0.0.0.0:{c.base + 201}"]
        for options, error in ((c.options, "set tls and"), (c.tls_options(1), "needs --tls-web"),
                               (c.options + c.tls_options(1), "")):
            r = subprocess.run([CHUBBYD, "run", "--check", "--data", c.directory(1), *anywhere,
                                *options], capture_output=True, text=True, check=False)
            assert (r.returncode != 0) == bool(error) and error in r.stdout + r.stderr, r
        for pages, status in (("all", 200), ("local", 200), ("metrics", 404)):
            c.start(options=[*anywhere, "--web-pages", pages])
            assert (c.ask("administrator", "/")[0], c.ask(None, "/")[0]) == (status, 403)
            if pages == "all":
                assert "web-pages" not in c.chubby("doctor", check=False).stdout
            c.stop()


@case
def prometheus():
    """Prometheus scrapes the port with the manual's configuration"""
    cases.needs("prometheus")
    with Cell() as c:
        c.populate()
        job = manual("scrape_configs").replace("/etc/prometheus/chubby", c.tls_of("operator"))
        job = re.sub(r"targets: .*", f'targets: ["{c.loopback(201)}"]', job)
        Path(c.path("job.yml")).write_text("global: {scrape_interval: 2s}\n" + job, "utf-8")
        server = subprocess.Popen(["prometheus", "--config.file", c.path("job.yml"),
                                   "--storage.tsdb.path", c.path("tsdb"), "--log.level", "error",
                                   "--web.listen-address", c.loopback(202)])

        def samples():
            assert server.poll() is None
            url = f"http://{c.loopback(202)}/api/v1/query?query=chubby_healthy"
            with contextlib.suppress(OSError), DIRECT.open(url, timeout=cases.HANG_S) as response:
                return [row["value"][1] for row in json.load(response)["data"]["result"]]
            return []
        wait_for("a scrape", lambda: samples() == ["1"])


@case
def clean_exit():
    """OpenSSL keeps its state until the process has ended, although the web port uses it first"""
    cells.needs_plain_build("must be loaded before the shim")
    with Cell() as c:
        c.stop(1)
        shim = cells.preloading(f"{cells.BUILD}/test/cell/libcleanup_shim.so")
        # Without this option, only root could read the memory map.
        c.start(1, options=["--core-files", "yes"], env={**os.environ, **shim})
        c.wait_master()
        replica = c.running[1]
        assert "cleanup_shim" in Path(f"/proc/{replica.pid}/maps").read_text(encoding="utf-8")
        c.stop(1)
        assert replica.returncode == 0, replica.returncode


@case
def browser():
    """Chromium, set up as in the manual, shows a protected lock's history, and then a refusal"""
    cases.needs("chromium")
    cases.needs("pk12util")
    with Cell() as c:
        c.populate()
        home = c.tls_of("operator")
        script = (f"{manual('openssl pkcs12').strip()} -passout pass:secret\n"
                  f"{manual('pk12util').strip()} -W secret")
        subprocess.run(["sh", "-ec", script], cwd=home, env=dict(os.environ, HOME=home),
                       stdin=subprocess.DEVNULL, timeout=cases.HANG_S, check=True)
        with Browser(c, 1, tls_home=home) as b:
            b.go(f"lock?path={LOCK}")
            b.wait_text("#holds tr", "invoice run")
            c.set_viewer("team")
            b.wait_text("#verdict", "does not have the role look")
