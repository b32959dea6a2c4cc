"""Who may do what, in a cell whose clients have certificates: by the tools, as people would."""
import json
import os
import shutil
import subprocess
import tempfile

from lib import cell as cells

FILE = "/ls/local/data/file"


class Named(cells.Cell):
    """A cell of three that speaks TLS, its administrator, and whoever else is asked for."""

    def __init__(self, *clients):
        super().__init__(replicas=3, tls=True)
        self.clients = clients
        self.audit = tempfile.mkdtemp(prefix="chubby-audit-")
        # dev gives every replica the same options, and lines are appended whole.
        self.options = ["--audit-log", f"{self.audit}/log"]

    def __enter__(self):
        super().__enter__()
        for name in self.clients:
            subprocess.run([cells.CHUBBY, "pki", "issue", "client", name, "--pki",
                            self.of("authority"), "--out", self.of(name)],
                           check=True, stdout=subprocess.DEVNULL, timeout=60)
        return self

    def __exit__(self, *why):
        super().__exit__(*why)
        shutil.rmtree(self.audit, ignore_errors=True)

    def of(self, name):
        return os.path.join(self.data, "tls", name)

    def as_(self, name, *words, status=0, says=""):
        r = subprocess.run([cells.CHUBBY, *words], env=dict(self.env, CHUBBY_TLS=self.of(name)),
                           stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60,
                           check=False)
        assert r.returncode == status, f"{name}: {words}: {r.returncode}: {r.stdout}{r.stderr}"
        assert says in r.stdout + r.stderr, f"{name}: {words}: {r.stdout}{r.stderr}"
        return r.stdout


def nodes(c):
    """a reader reads, a writer writes, and neither makes himself more than that"""
    c.as_("ann", "mkdir", "/ls/local/acl", status=77)
    c.chubby("mkdir", "/ls/local/acl")
    c.chubby("put", "/ls/local/acl/writers", "# who writes\r\nspiffe://local/client/ann\r\n")
    c.chubby("put", "/ls/local/acl/readers", "@writers\nspiffe://local/client/b*\n")
    c.chubby("mkdir", "/ls/local/data")
    c.chubby("acl", "set", "/ls/local/data", "--read", "readers", "--write", "writers",
             "--change", "administer")
    c.as_("ann", "put", FILE, "text")
    assert c.as_("bob", "cat", FILE) == "text"
    c.as_("bob", "put", FILE, "mine", status=77, says="bob is not in /ls/local/acl/writers")
    c.as_("bob", "lock", FILE, "--", "true", status=77)
    c.as_("ann", "lock", FILE, "--", "true")
    c.as_("eve", "cat", FILE, status=77)
    c.as_("eve", "who", FILE, status=77)
    c.as_("bob", "who", FILE, status=1)  # nobody holds it
    c.as_("ann", "lock", "--once-per", "1h", "/ls/local/data/nightly", "--", "true")
    c.as_("eve", "acl", "set", FILE, "--read", "", status=77)
    c.as_("eve", "put", "/ls/local/acl/readers", "*", status=77)
    c.as_("ann", "acl", "set", FILE, "--read", "raeders", status=77)
    c.chubby("put", "/ls/local/acl/readers", "*")
    assert c.as_("eve", "cat", FILE) == "text"


def rest(c):
    """acl set says what it leaves open and as it was; --recursive sets all that is below"""
    def said(*words):
        r = c.chubby("acl", "set", "/ls/local/tree", *words)
        return r.stderr, r.stdout
    c.chubby("mkdir", "-p", "/ls/local/tree/a/b")
    c.chubby("put", "/ls/local/tree/a/b/file", "")
    words, _ = said("--write", "writers")
    assert "--change administer" in words and "the 1 node in it keeps" in words, words
    _, told = said("--write", "writers", "--json")
    told = json.loads(told)
    assert told["everybody_may_change"] and told["left_below"] == 1, told
    names = ("--read", "readers", "--write", "writers", "--change", "administer")
    words, told = said(*names, "-r", "--json")
    assert words == "" and json.loads(told)["set_below"] == 3, (words, told)
    got = json.loads(c.chubby("acl", "get", "/ls/local/tree/a/b/file", "--json").stdout)
    assert [got[use] for use in ("read", "write", "change")] == [
        "readers", "writers", "administer"], got
    c.as_("ann", "acl", "set", "/ls/local/tree", *names, status=77)
    r = c.chubby("acl", "get", "/ls/local/tree", "-r", check=False)
    assert r.returncode == 64, r


def reasons(c):
    """acl check says who may do what, and why; about others only to those who may look"""
    said = json.loads(c.as_("ann", "acl", "check", FILE, "--json"))
    assert said["principal"] == "spiffe://local/client/ann" and said["role"] == "none", said
    assert [said[use]["allowed"] for use in ("read", "write", "change")] == [True, True, False]
    assert "line 2 of /ls/local/acl/writers" in said["write"]["why"], said
    c.as_("ann", "acl", "check", FILE, "spiffe://local/client/eve", status=77, says="look")
    said = c.chubby("acl", "check", FILE, "spiffe://local/client/eve").stdout
    assert "eve is not in /ls/local/acl/writers" in said, said
    said = c.chubby("acl", "check", FILE, "eve", check=False)
    assert said.returncode == 64 and "mean spiffe://local/client/eve?" in said.stderr, said


def roles(c):
    """who may look, operate, and administer"""
    c.as_("bob", "status", status=77, says="look")
    c.as_("bob", "locks", status=77, says="look")
    assert c.as_("bob", "sessions", status=77, says="look") == ""
    c.chubby("put", "/ls/local/acl/look", "spiffe://local/client/bob")
    c.as_("bob", "status")
    c.as_("bob", "sessions")
    holder = subprocess.Popen([cells.CHUBBY, "lock", FILE, "--", "sh", "-c", "echo; exec sleep 60"],
                              env=dict(c.env, CHUBBY_TLS=c.of("ann")), stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
    assert holder.stdout.readline() == b"\n", "ann did not get the lock"
    party = json.loads(c.as_("bob", "who", FILE, "--json"))["holders"][0]
    assert party["principal"] == "spiffe://local/client/ann", party
    c.as_("bob", "session", "end", str(party["session"]), status=77, says="operate")
    c.chubby("put", "/ls/local/acl/operate", "spiffe://local/client/bob")
    c.as_("bob", "session", "end", str(party["session"]))
    assert holder.wait(30) == 76
    c.as_("bob", "backup", f"{c.audit}/stolen", status=77,
          says="needs the role administer, and you have only the role operate")
    assert not os.path.exists(f"{c.audit}/stolen")
    c.chubby("backup", f"{c.audit}/whole")


def failover(c):
    """a new master knows whose session it is, and what its handles may still do"""
    c.as_("ann", "put", "/ls/local/data/held", "")
    holder = subprocess.Popen([cells.CHUBBY, "lock", "/ls/local/data/held", "--", "sleep", "60"],
                              env=dict(c.env, CHUBBY_TLS=c.of("ann")), stdin=subprocess.DEVNULL,
                              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    cells.wait_for("ann to hold the lock", lambda: c.chubby(
        "who", "/ls/local/data/held", check=False).returncode == 0)
    before = json.loads(c.chubby("who", "/ls/local/data/held", "--json").stdout)["holders"]
    c.chubby("put", "/ls/local/acl/writers", "# nobody")
    old = c.wait_master()
    c.hold_restarts()  # else it might be back in time to be elected again
    c.kill(old)
    c.wait_master(other_than=old)
    c.allow_restarts()
    assert json.loads(c.chubby("who", "/ls/local/data/held", "--json").stdout)["holders"][0][
        "session"] == before[0]["session"]
    holder.terminate()
    holder.wait(30)
    cells.wait_for("the lock to be free, without a lock-delay", lambda: c.chubby(
        "who", "/ls/local/data/held", check=False).returncode == 1, 8)
    c.as_("ann", "lock", "/ls/local/data/held", "--", "true", status=77)


def audit(c):
    """the audit log has who did what, from where, and what was refused"""
    with open(f"{c.audit}/log", encoding="utf-8") as f:
        deeds = [json.loads(line) for line in f]

    def told(**wanted):
        return [d for d in deeds if all(d.get(key) == value for key, value in wanted.items())]

    ann = "spiffe://local/client/ann"
    assert told(principal=ann, action="Create", path=FILE, result="OK")
    assert told(principal=ann, action="Acquire", path=FILE, detail="exclusive", result="OK")
    assert told(principal="spiffe://local/client/eve", action="Open", path=FILE,
                result="PERMISSION_DENIED")
    assert told(principal="spiffe://local/client/bob", action="EndSessionOf", result="OK")
    assert told(principal="spiffe://local/client/bob", action="Backup", result="PERMISSION_DENIED")
    assert told(principal="spiffe://local/administrator/dev", action="Backup", result="OK")
    assert all(d["from"].startswith("127.0.0.1:") for d in deeds if "from" in d)
    assert os.stat(f"{c.audit}/log").st_mode & 0o777 == 0o600


def main():
    tests = cells.story(nodes, rest, reasons, roles, failover, audit)
    with Named("ann", "bob", "eve") as c:
        for test in tests:
            test(c)
            print(f"ok: {test.__doc__}", flush=True)


if __name__ == "__main__":
    main()
