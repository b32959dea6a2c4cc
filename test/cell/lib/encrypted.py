"""A cell that speaks TLS, whose certificates a test replaces."""
import json
import os
import subprocess
import sys
import time

from lib import cell as cells
from lib.peers import Replicas

ALL = (1, 2, 3)
ROOT = "now/root"


class Encrypted(Replicas):
    """Three replicas on loopback with certificates by `chubby pki`; those of a client, anna, and of
    an administrator, root."""

    def __init__(self, *options):
        self.base = cells.free_base(4)
        super().__init__(self.where, *options)
        self.servers = ",".join(f"127.0.0.1:{self.base + i}" for i in ALL)
        self.authorities("ca")
        self.issue("ca", "now")
        for i in ALL:
            self.start(i, *self.options_of(i))

    def __enter__(self):
        """Waits for all replicas: a majority has a master while the third one still starts."""
        try:
            cells.wait_for("all replicas to take part", lambda: cells.is_whole(
                json.loads(self.ask("status", "--json", tls=ROOT).stdout), len(ALL)))
        except BaseException:
            self.__exit__(*sys.exc_info())
            raise
        return self

    def __exit__(self, *how):
        super().__exit__(*how)
        cells.release_base(self.base)

    def where(self, i):
        return f"127.0.0.1:{self.base + i}", f"127.0.0.1:{self.base + 100 + i}"

    def options_of(self, i):
        return ("--tls", f"{self.at}/now/{i}/client-port", "--tls-peer",
                f"{self.at}/now/{i}/peer-port", "--listen-unix", f"{self.at}/{i}.socket")

    def come_back(self, i):
        """It starts, and reaches both others."""
        before = self.log(i).count("connected to replica")
        self.start(i, *self.options_of(i))
        self.says(i, "connected to replica", before + 2)

    def pki(self, *arguments):
        subprocess.run([cells.CHUBBY, "pki", *arguments], check=True, stdout=subprocess.DEVNULL)

    def authorities(self, name):
        self.pki("init", f"{self.at}/{name}", "--cell", "peers")

    def issue(self, authorities, out):
        """All that anybody needs: out/1/client-port, …, out/anna, out/root."""
        os.mkdir(f"{self.at}/{out}")
        for i in ALL:
            self.pki("issue", "replica", str(i), "127.0.0.1", "--pki", f"{self.at}/{authorities}",
                     "--out", f"{self.at}/{out}/{i}")
        for role, name in ("client", "anna"), ("administrator", "root"):
            self.pki("issue", role, name, "--pki", f"{self.at}/{authorities}", "--out",
                     f"{self.at}/{out}/{name}")

    def identities(self):
        """Their directories, with the kind of their authority."""
        return [(f"{i}/{port}-port", f"{port}s") for i in ALL for port in ("client", "peer")] + [
            ("anna", "clients"), ("root", "clients")]

    def certify(self, port, usage, *key):
        """Another certificate for a port of replica 3, as other authorities may make it."""
        own, authority = f"{self.at}/now/3/{port}-port", f"{self.at}/ca/{port}s-ca"
        with open(f"{self.at}/names", "w", encoding="utf-8") as f:
            f.write("subjectAltName=URI:spiffe://peers/replica/3,IP:127.0.0.1\n"
                    f"extendedKeyUsage={usage}\n")
        for words in (("req", "-newkey", *key, "-nodes", "-subj", "/CN=replica", "-keyout",
                       f"{own}/tls.key", "-out", f"{self.at}/wish"),
                      ("x509", "-req", "-in", f"{self.at}/wish", "-CA", f"{authority}.crt",
                       "-CAkey", f"{authority}.key", "-set_serial", "3", "-days", "90",
                       "-extfile", f"{self.at}/names", "-out", f"{own}/tls.crt")):
            subprocess.run(["openssl", *words], check=True, capture_output=True)

    def put(self, identity, name, text):
        """Replaces a file of an identity in use, at once."""
        path = f"{self.at}/now/{identity}/{name}"
        with open(path + ".new", "w", encoding="utf-8") as f:
            f.write(text)
        os.rename(path + ".new", path)

    def wait_replaced(self, times):
        for i in ALL:
            for port in ("clients", "peers"):
                cells.wait_for(f"replica {i} to take what is new for {port}", lambda at=i, p=port:
                               self.log(at).count(f"certificates for {p} in ") >= times)

    def environment(self, tls="now/anna", servers=None):
        env = {k: v for k, v in os.environ.items() if not k.startswith("CHUBBY_")}
        env.update(CHUBBY_SERVERS=servers or self.servers, CHUBBY_CELL="peers")
        if tls:
            env["CHUBBY_TLS"] = f"{self.at}/{tls}"
        return env

    def ask(self, *arguments, **more):
        return subprocess.run([cells.CHUBBY, *arguments], env=self.environment(**more), text=True,
                              capture_output=True, timeout=60, check=False)

    def chubby(self, *arguments, status=0, **more):
        r = self.ask(*arguments, **more)
        assert r.returncode == status, f"{arguments}: {r.returncode}: {r.stdout}{r.stderr}"
        return r.stdout if status == 0 else r.stderr

    def holders(self):
        held = json.loads(self.chubby("locks", "--json", tls=ROOT))["locks"]
        return [(h["session"], h["token"]) for x in held for h in x["holders"]]

    def lease_end(self, session):
        all_of_them = json.loads(self.chubby("sessions", "--json", tls=ROOT))
        return time.monotonic() + next(s["left_ms"] / 1000 for s in all_of_them["sessions"]
                                       if s["session"] == session)

    def master(self):
        said = json.loads(self.ask("status", "--json", tls=ROOT).stdout)
        return said["master"]["id"] if said.get("master") else None

    def wait_master(self, other_than=None):
        def there():
            master = self.master()
            return master if master != other_than else None
        return cells.wait_for("a master", there)
