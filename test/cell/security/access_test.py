"""Who may do what, in a cell whose clients have certificates: by the tools, as people would."""
import contextlib
import json
import os

from lib import cases
from lib import cell as cells
from lib.cases import case

FILE = "/ls/local/data/file"


@cases.story
@contextlib.contextmanager
def cell_with_clients():
    """A cell of three that speaks TLS, its administrator, and three clients."""
    c = cells.Cell(replicas=3, tls=True)
    # Every replica gets the same options, and lines are appended whole.
    c.options = ["--audit-log", c.path("audit")]
    with c:
        for name in "ann", "bob", "eve":
            c.certificate(name)
        yield c


def as_(c, name, *words, status=0, says=""):
    r = c.chubby(*words, check=False, stdin="", tls=c.tls_of(name))
    assert r.returncode == status, f"{name}: {words}: {r.returncode}: {r.stdout}{r.stderr}"
    assert says in r.stdout + r.stderr, f"{name}: {words}: {r.stdout}{r.stderr}"
    return r.stdout


@case
def nodes(c):
    """a reader reads, a writer writes, and neither makes himself more than that"""
    as_(c, "ann", "mkdir", "/ls/local/acl", status=77)
    c.chubby("mkdir", "/ls/local/acl")
    c.chubby("put", "/ls/local/acl/writers", "# who writes\r\nspiffe://local/client/ann\r\n")
    c.chubby("put", "/ls/local/acl/readers", "@writers\nspiffe://local/client/b*\n")
    c.chubby("mkdir", "/ls/local/data")
    c.chubby("acl", "set", "/ls/local/data", "--read", "readers", "--write", "writers",
             "--change", "administer")
    as_(c, "ann", "put", FILE, "text")
    assert as_(c, "bob", "cat", FILE) == "text"
    as_(c, "bob", "put", FILE, "mine", status=77, says="bob is not in /ls/local/acl/writers")
    as_(c, "bob", "lock", FILE, "--", "true", status=77)
    as_(c, "ann", "lock", FILE, "--", "true")
    as_(c, "eve", "cat", FILE, status=77)
    as_(c, "eve", "who", FILE, status=77)
    as_(c, "bob", "who", FILE, status=1)  # nobody holds it
    as_(c, "ann", "lock", "--once-per", "1h", "/ls/local/data/nightly", "--", "true")
    as_(c, "eve", "acl", "set", FILE, "--read", "", status=77)
    as_(c, "eve", "put", "/ls/local/acl/readers", "*", status=77)
    as_(c, "ann", "acl", "set", FILE, "--read", "raeders", status=77)
    c.chubby("put", "/ls/local/acl/readers", "*")
    assert as_(c, "eve", "cat", FILE) == "text"


@case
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
    as_(c, "ann", "acl", "set", "/ls/local/tree", *names, status=77)
    r = c.chubby("acl", "get", "/ls/local/tree", "-r", check=False)
    assert r.returncode == 64, r


@case
def reasons(c):
    """acl check says who may do what, and why; about others only to those who may look"""
    said = json.loads(as_(c, "ann", "acl", "check", FILE, "--json"))
    assert said["principal"] == "spiffe://local/client/ann" and said["role"] == "none", said
    assert [said[use]["allowed"] for use in ("read", "write", "change")] == [True, True, False]
    assert "line 2 of /ls/local/acl/writers" in said["write"]["why"], said
    as_(c, "ann", "acl", "check", FILE, "spiffe://local/client/eve", status=77, says="look")
    said = c.chubby("acl", "check", FILE, "spiffe://local/client/eve").stdout
    assert "eve is not in /ls/local/acl/writers" in said, said
    said = c.chubby("acl", "check", FILE, "eve", check=False)
    assert said.returncode == 64 and "mean spiffe://local/client/eve?" in said.stderr, said


@case
def roles(c):
    """who may look, operate, and administer"""
    as_(c, "bob", "status", status=77, says="look")
    as_(c, "bob", "locks", status=77, says="role look, but `chubby locks DIR` lists")
    assert as_(c, "bob", "sessions", status=77, says="look") == ""
    c.chubby("put", "/ls/local/acl/look", "spiffe://local/client/bob")
    as_(c, "bob", "status")
    as_(c, "bob", "sessions")
    holder = c.hold_lock(FILE, CHUBBY_TLS=c.tls_of("ann"))
    party = json.loads(as_(c, "bob", "who", FILE, "--json"))["holders"][0]
    assert party["principal"] == "spiffe://local/client/ann", party
    as_(c, "bob", "session", "end", str(party["session"]), status=77, says="operate")
    c.chubby("put", "/ls/local/acl/operate", "spiffe://local/client/bob")
    as_(c, "bob", "session", "end", str(party["session"]))
    assert holder.wait(30) == 76
    as_(c, "bob", "backup", c.path("stolen"), status=77,
          says="needs the role administer, and you have only the role operate")
    assert not os.path.exists(c.path("stolen"))
    c.chubby("backup", c.path("whole"))


@case
def failover(c):
    """a new master knows whose session it is, and what its handles may still do"""
    as_(c, "ann", "put", "/ls/local/data/held", "")
    holder = c.hold_lock("/ls/local/data/held", "--lock-delay", "60s", CHUBBY_TLS=c.tls_of("ann"))
    before = json.loads(c.chubby("who", "/ls/local/data/held", "--json").stdout)["holders"]
    c.chubby("put", "/ls/local/acl/writers", "# nobody")
    c.fail_over()
    assert json.loads(c.chubby("who", "/ls/local/data/held", "--json").stdout)["holders"][0][
        "session"] == before[0]["session"]
    holder.terminate()
    holder.wait(30)
    cells.wait_for("the lock to be free, without a lock-delay", lambda: c.chubby(
        "who", "/ls/local/data/held", check=False).returncode == 1)
    as_(c, "ann", "lock", "/ls/local/data/held", "--", "true", status=77)


@case
def audit(c):
    """the audit log has who did what, from where, and what was refused"""
    def deeds():
        with open(c.path("audit"), encoding="utf-8") as f:
            return [json.loads(line) for line in f if line.endswith("\n")]

    def told(**wanted):
        """A thread of its own writes the log."""
        return cells.wait_for(wanted, lambda: any(wanted.items() <= d.items() for d in deeds()))

    ann = "spiffe://local/client/ann"
    assert told(principal=ann, action="Create", path=FILE, result="OK")
    assert told(principal=ann, action="Acquire", path=FILE, detail="exclusive", result="OK")
    assert told(principal="spiffe://local/client/eve", action="Open", path=FILE,
                result="PERMISSION_DENIED")
    assert told(principal="spiffe://local/client/bob", action="EndSessionOf", result="OK")
    assert told(principal="spiffe://local/client/bob", action="Backup", result="PERMISSION_DENIED")
    assert told(principal="spiffe://local/administrator/dev", action="Backup", result="OK")
    assert all(d["from"].startswith("127.0.0.1:") for d in deeds() if "from" in d)
    assert os.stat(c.path("audit")).st_mode & 0o777 == 0o600
