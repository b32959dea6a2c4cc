"""What a client says when it and a cell with certificates do not believe each other, by whichever
way it asks; and clients that come by a UNIX socket."""
import json
import os
import shutil
import subprocess

from lib import cases
from lib import cell as cells
from lib.cases import case
from lib.relay import Relay

# A session, a question to the master without one, and questions to each server.
WAYS = ("ls", "/ls/peers"), ("locks",), ("status",)
FORKS = os.path.join(cells.BUILD, "test", "cell", "forks")


def encrypted():
    """Its user is an administrator, who may ask in each way."""
    return cells.Cell(3, tls=True, name="peers", by_hand=True)


def holders(c):
    return [(h["session"], h["token"]) for x in c.locks() for h in x["holders"]]


@case
def causes():
    """each way out of the client names what is wrong, at once where waiting does not mend it"""
    with encrypted() as c:
        c.pki("init", c.path("other"), "--cell", "peers")
        shutil.copytree(c.tls_of("administrator"), c.path("deceived"))
        shutil.copy(c.path("other", "clients-ca.crt"), c.path("deceived", "ca.crt"))
        by_name = c.servers.replace("127.0.0.1", "localhost")

        def tells(way, words, timeout, **options):
            p = c.chubby(*way, "--timeout", timeout, check=False, **options)
            assert p.returncode in (69, 77), (way, p)
            return words in p.stdout + p.stderr

        for way in WAYS:
            # A tool that waited for this timeout would hang the test.
            assert tells(way, "deceived/ca.crt: clients of peers (20", "1h", tls=c.path("deceived"))
            assert tells(way, "not for localhost but for 127.0.0.1", "1h", servers=by_name)
            cells.wait_for("the cause", lambda: tells(way, "requires TLS, use --tls", "1", tls=""))
        for command in "status", "doctor":
            assert tells([command], "check that --tls has this cell's ca.crt", "1h",
                         tls=c.path("deceived"))


@case
def last_attempt():
    """an attempt that the timeout cuts short does not hide what the earlier ones have found"""
    with encrypted() as c, Relay(c.base + 1) as relay:
        p = subprocess.Popen([cells.CHUBBY, "locks", "--timeout", "1", "--servers",
                              f"127.0.0.1:{relay.port}"], stderr=subprocess.PIPE,
                             env=dict(c.env, CHUBBY_TLS=""), text=True)
        cells.wait_for("a second attempt", lambda: relay.accepted > 1 or p.poll() is not None)
        relay.open.clear()
        if relay.accepted < 2 or p.poll() is not None:
            raise cases.Late("the timeout came before the second attempt")
        said = p.communicate(timeout=30)[1]
        assert "if it requires TLS" in said, said


@case
def files():
    """files that cannot be used are named before anybody is asked, with what is wrong"""
    with encrypted() as c:
        shutil.copytree(c.tls_of("administrator"), c.path("mixed"))
        shutil.copy(f"{c.tls_of(1)}/client-port/tls.key", c.path("mixed", "tls.key"))
        for tls, words in (("nowhere", "nowhere/tls.crt: No such file"),
                           ("mixed", "tls.key is not the key of the certificate in tls.crt")):
            for way in WAYS:
                c.refuses(64, words, *way, tls=c.path(tls))


@case
def sockets():
    """by a UNIX socket the master needs no certificate; other replicas send on to one that does"""
    administrator = "spiffe://peers/administrator/dev"
    with cells.Cell(3, tls=True, name="peers", by_hand=True, started=False) as c:
        for i in 1, 2, 3:
            c.start(i, options=("--listen-unix", c.path(f"{i}.socket")))
        c.settle()
        master = c.wait_master()
        there, other = (f"unix:{c.data}/{i}.socket" for i in (master, master % 3 + 1))
        for way in WAYS:
            c.chubby(*way, servers=there, tls="")
            c.chubby(*way, servers=other)
        cells.wait_for("the cause", lambda: "if it requires TLS" in c.refuses(
            69, "", "ls", "/ls/peers", "--timeout", "1", servers=other, tls=""))
        # Without a session one is known by the same name as with one.
        for servers, name in (there, f"uid:{os.getuid()}"), (f"{there},{c.servers}", administrator):
            said = c.chubby("acl", "check", "/ls/peers", "--json", servers=servers).stdout
            assert json.loads(said)["principal"] == name, said
        # Replicas that want a certificate are there.
        said = c.chubby("status", servers=there, tls="").stdout
        assert "available, tolerates 1" in said, said
        assert said.count("  requires a certificate") == 2 and "unreachable" not in said, said
        c.refuses(77, "the master, requires a certificate", "status", servers=other, tls="")
        holder = c.hold_lock("/ls/peers/a", CHUBBY_SERVERS=f"{there},{c.servers}")
        held = holders(c)
        # By the socket it would be another user, and have to end with this master.
        sessions = json.loads(c.chubby("sessions", "--json").stdout)["sessions"]
        assert [s["principal"] for s in sessions if s["session"] == held[0][0]] == [administrator]
        c.kill(master)
        c.wait_master(other_than=master)
        assert holders(c) == held and holder.poll() is None
        c.refuses(69, "nowhere: No such file", "ls", "/ls/peers", "--timeout", "1",
                  servers=f"unix:{c.data}/nowhere")


@case
def forks():
    """children of a process that speaks TLS connect anew, and their parent keeps its lock"""
    with encrypted() as c:
        for what in "connected", "busy":
            p = subprocess.run([FORKS, what, "40"], env=c.env, capture_output=True, text=True,
                               timeout=120, check=False)
            assert p.returncode == 0, p.stderr
