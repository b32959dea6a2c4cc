"""A wrong renewal is reported while the cell still works, and a correct one raises no alarm.

The certificates come from python3-cryptography, which stands for a company's own issuer.
"""
import collections
import datetime
import http.client
import ipaddress
import itertools
import os
import pathlib
import ssl
import subprocess
import time

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID as Usage

from lib import cases, clock_shim, doctor, prometheus
from lib import cell as cells
from lib.cases import case, nightly_case

DAY_S = 86400
PORTS = "client-port", "peer-port"
BOTH_USAGES = Usage.SERVER_AUTH, Usage.CLIENT_AUTH
Pair = collections.namedtuple("Pair", "certificate key")
versions = itertools.count()

cases.side_by_side(4)


def issue(name, by, extensions, begins_s, ends_s, key=None):
    key = key or ec.generate_private_key(ec.SECP256R1())
    now = datetime.datetime.now(datetime.timezone.utc)
    subject = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, name)])
    signer = by.key if by else key
    builder = (x509.CertificateBuilder().subject_name(subject).public_key(key.public_key())
               .issuer_name(by.certificate.subject if by else subject)
               .serial_number(x509.random_serial_number())
               .not_valid_before(now + datetime.timedelta(seconds=begins_s))
               .not_valid_after(now + datetime.timedelta(seconds=ends_s)))
    for extension in (*extensions, x509.SubjectKeyIdentifier.from_public_key(key.public_key()),
                      x509.AuthorityKeyIdentifier.from_issuer_public_key(signer.public_key())):
        builder = builder.add_extension(extension, isinstance(extension, x509.BasicConstraints))
    return Pair(builder.sign(signer, hashes.SHA256()), key)


def authority(name, by=None, ends_s=3650 * DAY_S, key=None):
    return issue(name, by, [x509.BasicConstraints(True, None)], -365 * DAY_S, ends_s, key)


def leaf(who, by, host="127.0.0.1", usages=BOTH_USAGES, begins_s=-5, ends_s=90 * DAY_S):
    names = [x509.UniformResourceIdentifier(f"spiffe://local/{who}"),
             x509.IPAddress(ipaddress.ip_address(host))]
    return issue(who, by, [x509.SubjectAlternativeName(names), x509.ExtendedKeyUsage(usages)],
                 begins_s, ends_s)


def install(directory, chain, trusted, key=None):
    """Replaces the three files at once, as Kubernetes does."""
    version = pathlib.Path(f"{directory}.{next(versions)}")
    version.mkdir(parents=True)
    for name, pairs in ("tls.crt", chain), ("ca.crt", trusted):
        (version / name).write_bytes(b"".join(
            p.certificate.public_bytes(serialization.Encoding.PEM) for p in pairs))
    (version / "tls.key").write_bytes((key or chain[0]).key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8,
        serialization.NoEncryption()))
    os.symlink(version, f"{directory}.link")
    os.replace(f"{directory}.link", directory)


class Cell(cells.Cell):
    """Each port has its own root, with an intermediate CA that issues the certificates."""

    def __init__(self, replicas=3, options=(), **life):
        super().__init__(replicas, ["--tls-web", "yes", *options], tls=True, by_hand=True)
        self.life = life
        self.roots = {port: authority(f"root of {port}") for port in PORTS}
        self.issuers = {port: authority(f"issuer of {port}", self.roots[port]) for port in PORTS}
        self.trusted = {port: [self.roots[port]] for port in PORTS}

    def pki(self, *_):
        pass

    def certificate(self, who, *_, **life):
        issuer = self.issuers["client-port"]
        install(self.tls_of(who), [leaf("administrator/dev", issuer, **life or self.life), issuer],
                self.trusted["client-port"])
        return self.tls_of(who)

    def certify_replica(self, i):
        for port in PORTS:
            self.renew(i, port)

    def renew(self, i, port, chain=None, trusted=None, key=None):
        issuer = self.issuers[port]
        install(self.tls_of(f"{i}/{port}"),
                chain or [leaf(f"replica/{i}", issuer, **self.life), issuer],
                trusted or self.trusted[port], key)

    def renew_all(self):
        before = {i: self.log(i).count("were replaced") for i in self.running}
        self.certificate("administrator")
        for i in before:
            self.certify_replica(i)
        for i, count in before.items():
            self.wait_logged(i, "were replaced", count + len(PORTS))

    def page(self, i, path):
        """This client accepts the server's wrong certificates."""
        connection = self.connect(i, "administrator")
        connection.request("GET", path)
        with connection.getresponse() as answer:
            text = answer.read().decode()
        connection.close()
        if answer.status != 200:
            raise OSError(text)
        return text

    def connect(self, i, who):
        context = ssl._create_unverified_context()
        context.load_cert_chain(f"{self.tls_of(who)}/tls.crt", f"{self.tls_of(who)}/tls.key")
        return http.client.HTTPSConnection(self.web_at(i), context=context, timeout=cases.HANG_S)

    def complaints(self):
        return [f["finding"] for f in doctor.doctor(self)[2] if f["verdict"] != "ok" and
                f["about"] in ("certificates", "trouble", "replicas", "clients", "expiry")]

    def wait_complaint(self, *words):
        try:
            cells.wait_for(words, lambda: any(
                all(word in text for word in words) for text in self.complaints()), interval=0.3)
        except cases.Late as e:
            raise cases.Late(f"{e}; doctor says {self.complaints()}") from None

    def wait_content(self):
        cells.wait_for("doctor to be content", lambda: not self.complaints(), interval=0.3)

    def can_stop(self, i):
        return self.chubby("member", "can-stop", str(i), check=False)


def mistakes(c, i, port):
    """Yields a name, the arguments of renew(), what doctor must say, and if connections fail."""
    root, issuer, own = c.roots[port], c.issuers[port], f"replica/{i}"
    is_peer, soon = port == "peer-port", {"begins_s": -90 * DAY_S, "ends_s": 3 * DAY_S}
    brief_issuer = authority("brief issuer", root, soon["ends_s"])
    brief_root = authority("brief root", None, soon["ends_s"])
    yield "missing intermediate", [[leaf(own, issuer)]], ["tls.crt", "intermediate"], True
    yield ("wrong name", [[leaf("replica/7", issuer, "192.0.2.1"), issuer]],
           ["tls.crt", f"not of replica {i}" if is_peer else "does not name 127.0.0.1"], True)
    yield ("wrong key", [[leaf(own, issuer), issuer], None, leaf(own, issuer)],
           ["tls.key does not belong"], True)
    yield ("wrong key usage", [[leaf(own, issuer, usages=[Usage.CLIENT_AUTH]), issuer]],
           ["tls.crt", "serverAuth"], True)
    yield ("not yet valid", [[leaf(own, issuer, begins_s=DAY_S), issuer]],
           ["tls.crt", "not valid before"], True)
    yield "expiring leaf", [[leaf(own, issuer, **soon), issuer]], ["expires", "(tls.crt)"], False
    yield ("expiring intermediate", [[leaf(own, brief_issuer), brief_issuer]],
           ["expires", 'brief issuer" in tls.crt'], False)
    c.trusted[port].append(brief_root)
    c.renew_all()
    yield "expiring root", [[leaf(own, brief_root)]], ["expires", 'brief root" in ca.crt'], False


def assert_reports_mistakes(port):
    label = f'{{port="{port.replace("-port", "s")}"}}'
    with Cell() as c:
        i = c.wait_master() % 3 + 1
        other = i % 3 + 1
        assert not c.complaints()
        for name, files, words, fails in mistakes(c, i, port):
            print(name, flush=True)
            c.renew(i, port, *files)
            c.wait_complaint(c.tls_of(f"{i}/{port}"), *words)
            c.wait_logged(i, words[-1])
            cells.wait_for("the metric", lambda: f"chubby_certificate_unusable{label} {int(fails)}"
                           in c.page(i, "/metrics"))
            left_s = int(c.page(i, "/metrics").split(f"expires_seconds{label} ")[1].split()[0])
            assert (left_s <= 3 * DAY_S) == (not fails), left_s
            if fails and port == "peer-port":
                for r in c.can_stop(i), c.can_stop(other):
                    assert r.returncode == 75 and words[-1] in r.stdout, r
                assert words[-1] in c.chubby("status").stdout
            else:
                cells.wait_for("can-stop to agree", lambda: c.can_stop(i).returncode == 0)
            assert c.page(i, "/readyz") == "ok\n"
            c.renew(i, port)
            c.wait_content()
        cells.wait_for("can-stop to agree", lambda: c.can_stop(i).returncode == 0)


@case
def peer_port():
    """doctor names the file and the cause of each mistake, and can-stop refuses until the repair"""
    assert_reports_mistakes("peer-port")


@case
def client_and_web_port():
    """the same mistakes at the other two ports are reported, but do not block a restart"""
    assert_reports_mistakes("client-port")


@case
def whole_chain():
    """a short-lived leaf does not hide its expiring CA, and a CA's predecessor is ignored"""
    with Cell(1, ends_s=DAY_S) as c:
        root = c.roots["peer-port"]
        brief = authority("brief issuer", root, 2 * DAY_S)
        c.renew(1, "peer-port", [leaf("replica/1", brief, ends_s=DAY_S), brief])
        c.wait_complaint("expires", 'brief issuer" in tls.crt')
        expired = authority("root of peer-port", None, -30 * DAY_S, root.key)
        c.renew(1, "peer-port", trusted=[expired, root])
        c.wait_content()
    # The tool cannot ask a replica whose client port lacks the intermediate CA too.
    with Cell() as c:
        i = c.wait_master() % 3 + 1
        for port in PORTS:
            c.renew(i, port, [leaf(f"replica/{i}", c.issuers[port])])
        c.wait_complaint("this process rejects it", "other replicas will refuse")
        assert c.can_stop(i).returncode == 75


@case
def skipped_round():
    """a new CA that only one replica trusts is reported, and so is a root above the clients' CA"""
    with Cell() as c:
        new = authority("root of peer-port")
        c.renew(1, "peer-port", [leaf("replica/1", new)], [new, c.roots["peer-port"]])
        c.wait_complaint("will refuse the peer certificate of replica 1")
        assert c.can_stop(2).returncode == 75
        c.renew(1, "peer-port")
        c.wait_content()
        company = c.roots["peer-port"]
        c.renew(2, "client-port", None, [c.roots["client-port"], authority("shop", company)])
        c.wait_complaint(c.tls_of("2/peer-port/ca.crt"), "shop", "impersonate a replica")
        c.wait_logged(2, "impersonate a replica")
        cells.wait_for("can-stop to agree", lambda: c.can_stop(2).returncode == 0)
        c.stop(2)
        c.start(2)
        c.wait_whole()


@case
def outage_after_bad_renewal():
    """without a master, status blames the certificates, and their repair brings the cell back"""
    with Cell() as c:
        c.stop()
        for i in c.first_machines():
            c.renew(i, "peer-port", [leaf(f"replica/{i}", c.issuers["peer-port"])])
            c.start(i)
        cells.wait_for("the cause",
                       lambda: "append that CA" in c.chubby("status", check=False).stderr)
        assert c.chubby("status", check=False).returncode == 69
        c.renew_all()
        c.wait_whole()


def assert_never_alerted(c, p):
    p.wait_for_value("count(up == 1)", c.replicas)
    cases.assert_timely(not (fired := p.alarms(ever=True)), f"these alerts have fired: {fired}")
    c.wait_content()


def assert_renews_quietly(life_s, rounds):
    cases.needs("prometheus")
    issued = time.monotonic()
    with Cell(ends_s=life_s) as c, prometheus.Prometheus(c, 10) as p:
        holder = c.hold_lock("/ls/local/job")
        for _ in range(rounds):
            time.sleep(life_s / 3)
            complaints = c.complaints()
            cases.assert_timely(not complaints or time.monotonic() - issued < life_s * 0.8,
                                "the test itself was late with a renewal")
            assert not complaints, complaints
            issued = time.monotonic()
            c.renew_all()
        assert_never_alerted(c, p)
        assert holder.poll() is None
        assert p.value("max(chubby_web_certificates_rejected_total)") == 0
        # A scrape has one second, including its handshake.
        cases.assert_timely(p.value("min(min_over_time(up[1h]))") == 1, "a scrape has failed")


@case
def short_lives():
    """certificates of a minute, renewed in time, raise no alert, and no scrape fails"""
    assert_renews_quietly(60, 4)


@nightly_case
def lives_of_minutes():
    """the same holds for certificates of three minutes"""
    assert_renews_quietly(180, 4)


@case
def rotation():
    """no round of a rotation of both CAs raises an alert or a complaint"""
    cases.needs("prometheus")
    with Cell() as c, prometheus.Prometheus(c, 10, ignored=prometheus.OF_MACHINE) as p:
        holder = c.hold_lock("/ls/local/job")
        roots = {port: authority(f"root of {port}") for port in PORTS}
        p.wait_for_value("count(up == 1)", c.replicas)
        for changes in ({"trusted": {port: [c.roots[port], roots[port]] for port in PORTS}},
                        {"issuers": {port: authority("next", roots[port]) for port in PORTS}},
                        {"trusted": {port: [roots[port]] for port in PORTS}}):
            vars(c).update(changes)
            c.renew_all()
            c.wait_content()
        assert_never_alerted(c, p)
        assert not p.value("max(max_over_time(chubby_certificate_unusable[1h]))")
        cases.assert_timely(holder.poll() is None, "the holder has lost its lock")


@case
def expiry_on_open_connections():
    """the web port closes, logs and counts; a waiting command continues with its renewed files"""
    with Cell() as c:
        down, asked = sorted(set(c.first_machines()) - {master := c.wait_master()})
        c.stop(down)
        ends = time.time() + 12
        env = dict(c.env, CHUBBY_TLS=c.certificate("brief", ends_s=12))
        scraper = c.connect(master, "brief")
        scraper.connect()
        waiter = subprocess.Popen([cells.CHUBBY, "member", "can-stop", str(asked), "--wait"],
                                  env=env, stderr=subprocess.PIPE, text=True)
        assert "waiting" in waiter.stderr.readline()
        cases.assert_timely(time.time() < ends, "the certificate has expired too soon")
        c.certificate("brief")
        time.sleep(ends + 2 - time.time())
        scraper.request("GET", "/metrics")
        answer = scraper.getresponse()
        assert answer.status == 403 and answer.will_close and b"expired" in answer.read()
        c.wait_logged(master, "web: closing the connection from 127.0.0.1")
        assert c.metrics(master)["web_certificates_rejected_total"] == 1
        c.start(down)
        assert waiter.wait(2 * cases.HANG_S) == 0, waiter.stderr.read()


@case
def system_policy():
    """the ports and the tool use only what openssl.cnf allows too, unless that is nothing"""
    def policy(groups, ciphers):
        path = pathlib.Path(c.path(f"openssl-{next(versions)}.cnf"))
        path.write_text("openssl_conf = a\n[a]\nssl_conf = b\n[b]\nsystem_default = c\n[c]\n"
                        f"Groups = {groups}\nCipherString = {ciphers}\n", "ascii")
        return clock_shim.environment({"OPENSSL_CONF": str(path)})

    def accepted(address):
        return [option for option in ("-groups X25519", "-groups P-256", "-groups P-521",
                                      "-tls1_2 -cipher ECDHE-ECDSA-AES256-GCM-SHA384",
                                      "-tls1_2 -cipher ECDHE-ECDSA-CHACHA20-POLY1305",
                                      "-tls1_2 -cipher ECDHE-ECDSA-AES256-SHA")
                if "Ciphersuite:" in subprocess.run(
                    ["openssl", "s_client", "-brief", "-connect", address, *option.split()],
                    input="", capture_output=True, text=True, errors="replace", check=False).stderr]

    def restart(*lists):
        c.stop(1)
        with policy(*lists):
            c.start(1)
        c.wait_master()

    cases.needs("openssl")
    with Cell(1) as c:
        usual = accepted(c.clients_at(1))
        assert len(usual) == 4, usual
        restart("P-256:P-521", "ECDHE-ECDSA-AES256-GCM-SHA384:ECDHE-ECDSA-AES256-SHA")
        assert accepted(c.clients_at(1)) == accepted(c.web_at(1)) == usual[1:3]
        assert "openssl.cnf" not in c.log(1)
        for groups, status in ("P-256", 0), ("X25519:P-384", 69):
            with policy(groups, "DEFAULT"):
                env = dict(c.env, OPENSSL_CONF=os.environ["OPENSSL_CONF"])
            assert subprocess.run([cells.CHUBBY, "status"], env=env, capture_output=True,
                                  check=False).returncode == status
        restart("P-521", "ECDHE-ECDSA-AES256-SHA")
        assert accepted(c.clients_at(1)) == usual
        assert "none of the groups" in c.log(1) and "none of the TLS 1.2 ciphers" in c.log(1)
