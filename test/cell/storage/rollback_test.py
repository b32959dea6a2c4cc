"""All disks are rolled back under running clients, and wall clocks jump.

The conformance suite has a rollback for the library of each language.
"""
import contextlib
import os
import signal
import struct
import subprocess

from lib import cases, clock_shim, raw, zookeeper_wire
from lib import cell as cells
from lib.cases import case
from lib.doctor import doctor, found
from lib.gateway import SERVES, Gateway
from lib.raw import pb
from lib.rollback import roll_back, take_snapshot

FILE = "/ls/local/primary"
DAY_S = 86400

cases.side_by_side(3)


def new_cell(**more):
    return cells.Cell(3, by_hand=True, lease_ms=1000, **more)


def elect(c, times):
    for _ in range(times):
        c.fail_over()


def token(c):
    return int(c.chubby("lock", "/ls/local/job", "--", "sh", "-c",
                        "echo $CHUBBY_FENCING_TOKEN").stdout)


# ---- clients -----------------------------------------------------------------------------------

def ask(reader, command):
    reader.stdin.write(command + "\n")
    code, _, _, text = reader.stdout.readline().rstrip("\n").split(" ", 3)
    assert code == "OK", (code, text)
    return text


def check_reader(lost_elections, later_elections):
    with new_cell() as c:
        c.chubby("put", FILE, "kept")
        reader = subprocess.Popen([os.path.join(cells.BUILD, "test", "cell", "cacher"), "60000"],
                                  env=c.env, text=True, bufsize=1, stdin=subprocess.PIPE,
                                  stdout=subprocess.PIPE)
        assert ask(reader, f"warm {FILE}") == "kept"
        session = ask(reader, "session")
        take_snapshot(c)
        elect(c, lost_elections)
        c.chubby("put", FILE, "lost")
        assert ask(reader, f"warm {FILE}") == "lost"
        assert ask(reader, "session") == session, "a failover has ended the session"
        holder = c.hold_lock("/ls/local/held", "--lease", "60s")
        reader.send_signal(signal.SIGSTOP)
        roll_back(c)
        c.start()
        elect(c, later_elections)
        c.chubby("put", FILE, "new")
        reader.send_signal(signal.SIGCONT)
        assert ask(reader, f"read {FILE}") == "new", cases.violated("a stale read")
        assert ask(reader, f"warm {FILE}") == "new", cases.violated("a stale read")
        assert ask(reader, "session") != session
        assert holder.wait(cases.HANG_S) == 76
        assert "rolled back" in holder.stderr.read()


@case
def equal_epoch():
    """a reader and a holder find out although the new epoch has the number that they know"""
    check_reader(1, 0)


@case
def lower_epoch():
    """they find a master whose epoch is lower than the one that they know"""
    check_reader(2, 0)


@case
def higher_epoch():
    """a reader finds out although it was away during several later elections"""
    check_reader(0, 2)


@case
def without_bookmarks():
    """clients of older versions are judged by their epoch, their cache and their locks"""
    with cells.Cell(1, by_hand=True, lease_ms=1000) as c:
        before = raw.Raw(c.servers)
        user = raw.User(before)
        before.close()
        c.kill(1)
        c.start()
        server = raw.Raw(c.servers)
        master = server.good("FindMaster", pb.FindMasterRequest())

        def attach(epoch, **more):
            return server.call("KeepAlive", pb.KeepAliveRequest(
                header=pb.Header(session_id=user.id, epoch=epoch), immediate=True,
                cell_id=master.cell_id, **more))
        ahead = master.epoch + 5
        assert server.good("FindMaster", pb.FindMasterRequest(lost_epoch=ahead)).epoch == ahead
        assert attach(ahead).code == "SESSION_EXPIRED"
        assert attach(master.epoch, cache_hits=1).code == "SESSION_EXPIRED"
        assert attach(user.epoch, held=[pb.HeldLock(revision=2 ** 53 - 1)]).code == \
            "SESSION_EXPIRED"
        # This client may have its epoch from FindMaster. It keeps its session, but no copy.
        drop, = attach(master.epoch, reads_cache=True).reply.invalidations
        assert drop.everything
        assert not attach(master.epoch, reads_cache=True, cache_hits=1,
                          acked_invalidations=[drop.number]).reply.invalidations
        assert attach(master.epoch + 1).code == "OK", "a follower may have guessed this epoch"


@case
def gateway():
    """a gateway begins a new session, and ZooKeeper clients that saw lost changes have expired"""
    with new_cell() as c, Gateway(c) as g, zookeeper_wire.Client(g.address) as idle, \
            zookeeper_wire.Client(g.address) as leader:
        idle.create("/kept")
        take_snapshot(c)
        leader.create("/leader", flags=1)
        roll_back(c)
        c.start()
        g.wait_logged(SERVES, 2)
        with zookeeper_wire.Client(g.address, resumes=leader) as again:
            assert again.timeout_ms == 0
        with zookeeper_wire.Client(g.address, resumes=idle) as again:
            assert again.session == idle.session
            assert again.exists("/kept") and not again.exists("/leader")


# ---- clocks ------------------------------------------------------------------------------------

def set_clocks(c, ahead_s):
    with open(os.open(c.path("ahead"), os.O_WRONLY | os.O_CREAT), "wb") as f:
        f.write(struct.pack("i", ahead_s))


@contextlib.contextmanager
def cell_with_clocks():
    cells.needs_plain_build("cannot be loaded after a shim")
    with new_cell(started=False) as c:
        settings = clock_shim.shim(AHEAD_FILE=c.path("ahead"))
        c.inside = lambda i: ["env", *(f"{name}={value}" for name, value in settings.items())]
        set_clocks(c, 0)
        c.start()
        yield c


@case
def clocks_jump_ahead():
    """elections ignore clocks that jumped, so a restored cell issues larger tokens"""
    with cell_with_clocks() as c:
        c.chubby("backup", c.path("backup"))
        set_clocks(c, DAY_S)
        for i in c.first_machines():
            c.wait_logged(i, "the wall clock has jumped ahead")
        for i in c.first_machines():
            c.kill(i)
            c.start(i)
            c.wait_logged(i, "the wall clock has jumped ahead", 2)
            c.wait_whole()
        elect(c, 1)
        set_clocks(c, 0)
        old = token(c)
        assert not found(doctor(c)[2], "tokens", "note")
        c.restore(c.path("backup"))
        assert token(c) > old, cases.violated("the token did not grow")


@case
def clocks_corrected():
    """an election follows clocks that were corrected after a rollback"""
    with cell_with_clocks() as c:
        take_snapshot(c)
        elect(c, 1)
        lost = token(c)
        roll_back(c)
        set_clocks(c, -40)
        c.start()
        set_clocks(c, 0)
        elect(c, 1)
        assert token(c) > lost


@case
def tokens_ahead():
    """doctor warns if all replicas have started with clocks that were ahead"""
    with cell_with_clocks() as c:
        c.stop()
        set_clocks(c, DAY_S)
        c.start()
        set_clocks(c, 0)
        finding, = found(doctor(c)[2], "tokens", "note")
        assert "--above" in finding["advice"], finding
