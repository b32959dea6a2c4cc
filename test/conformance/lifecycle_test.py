"""What every library must do where it meets its application: name resolution, shutdown, timeouts,
and exhausted resources. See driver.md.

suite.py describes the options.
"""
import contextlib
import os
import pathlib
import resource
import shutil
import signal
import socket
import tempfile
import threading
import time

from lib import cases, names_world
from lib import cell as cells
from lib.cases import bound, case
from lib.relay import Link, Relay
from scene import OUTCOMES, PATH, Scene, never
from suite import CLIENT, LONGEST_S, SHORT_S, SOURCE, TLS, USUAL_S, assert_keeps, playing, shim

FILE = "/ls/local/state"
FORMS = ((), ("ephemeral",))


@cases.share
@contextlib.contextmanager
def built():
    command = CLIENT.command(SOURCE)  # A build may need the network, which the namespace lacks.
    with contextlib.ExitStack() as stack:
        with contextlib.suppress(cases.Skipped):  # Only one case needs the namespace.
            stack.enter_context(names_world.world())
        yield command


# ---- a server moves ------------------------------------------------------------------------------

def dns_records():
    """Returns the records of a DNS server that exists only in this test's namespace."""
    if not os.environ.get(names_world.INSIDE):
        raise cases.Skipped("a private DNS server needs ip, and the permission to run unshare")
    names = names_world.names()
    # The mounts keep these files, and a forked case does not run exit handlers.
    shutil.rmtree(names.at, ignore_errors=True)
    return names.dns


@case
def mapped_port(command):
    """a holder behind a mapped port keeps its lock across a restart, although another cell answers
    at the address that its own cell advertises"""
    with Scene(1, False, USUAL_S).playing() as s, cells.Cell(1, tls=False) as other, \
            Relay(s.cell.base + 1) as mapped:
        advertised = s.relays[1]
        d = s.start_driver(command, CHUBBY_SERVERS=f"127.0.0.1:{mapped.port}")
        d.expect("-", "ready")
        token = d.lock("a")
        with s.without_master():
            s.cell.stop()
            advertised.to, before = other.base + 1, advertised.accepted
            cells.wait_for("a question to the other cell", lambda: advertised.accepted > before)
            retries = mapped.accepted + 2
            cells.wait_for("two more attempts at the mapped port",
                           lambda: mapped.accepted >= retries or d.said("a", "lost"))
            advertised.to = mapped.to  # Cell.start() asks at this address.
            s.cell.start()
        assert_keeps(s, d, token)


@case
def mapped_port_connecting(command):
    """a client whose replica stops while it connects through a mapped port does not take the lock
    in another cell that answers at the advertised address"""
    with Scene(1, False, USUAL_S).playing() as s, cells.Cell(1, tls=False) as other, \
            Relay(s.cell.base + 1) as mapped:
        s.relays[1].to = other.base + 1
        # The client learns the advertised address, but its CreateSession does not arrive.
        creation = mapped.delay(socket.gethostname().encode())
        d = s.start_driver(command, CHUBBY_SERVERS=f"127.0.0.1:{mapped.port}")
        d.expect("-", "ready")
        d.send("lock", "a", PATH)
        cells.wait_for("the request for a session", lambda: creation.server)
        real, mapped.to, retries = mapped.to, s.cell.base + 2, mapped.accepted + 4
        mapped.mend()
        cells.wait_for("more attempts at the mapped port",
                       lambda: mapped.accepted >= retries or d.said("a", *OUTCOMES))
        mapped.to = real
        token = d.granted("a")
        never(s.tokens() != [token], "the lock was granted by the other cell")


@case
def changed_address(command):
    """a holder keeps its lock when the master's name moves, whether the old address hangs or not"""
    host, records = "master.chubby.test", dns_records()
    records[host] = "127.0.0.1"
    # With TLS, the judge could not bypass the relay, because the certificate has only the name.
    with playing(command, USUAL_S, tls=False, host=host) as (s, d):
        token, first = d.lock("a"), s.relays[1]
        with Relay(first.to, first.port, host="127.0.0.3"):
            with Relay(first.to, first.port, host="127.0.0.2") as second:
                records[host] = "127.0.0.2"
                s.cut_off()
                d.lock("b", PATH + "-other")
                records[host] = "127.0.0.3"
            second.mend()  # It no longer listens, so this only breaks its connections.
            assert_keeps(s, d, token)
            d.end()
            s.wait_free()


# ---- resources run out ---------------------------------------------------------------------------

def playing_exhausted(command, variables):
    if CLIENT.dies_when_exhausted:
        raise cases.Skipped("this runtime ends the process, which then cannot claim a lock")
    return playing(command, SHORT_S, variables=variables)


def assert_recovers(s, d, rival, names):
    """The losses are reported, and the client locks again, and still watches over its lease."""
    s.mend()
    for name in names:
        d.expect(name, "lost")
        never(d.holds(name), "a lost lock counts as held")
        d.unlock(name)
    rival.end()
    assert [d.lock("again")] == s.tokens()
    s.cut_off()
    d.expect("again", "lost", bound(SHORT_S + 1))
    s.mend()


@case
def exhausted_threads(command):
    """locks that are lost while no thread can start are not held, and the client recovers"""
    def preloaded(cell):
        return {"LD_PRELOAD": shim(cell, "threads_shim"), "THREADS_SHIM_FILE": cell.path("limit")}

    with playing_exhausted(command, preloaded) as (s, d):
        # There are more losses to report than a pool has idle threads.
        paths = {"a": PATH, **{f"n{n}": f"{PATH}-{n}" for n in range(20)}}
        for name, path in paths.items():
            d.lock(name, path)
        rival = s.rival(place=1)
        limit = pathlib.Path(s.cell.path("limit"))
        limit.touch()
        s.tool("revoke", "--yes", paths["n0"])
        cells.wait_for("the revoked lock to count as lost", lambda: not d.holds("n0"))
        s.cut_off()
        rival.granted("r")
        never(any(map(d.holds, paths)), "a lock of an expired session counts as held")
        limit.unlink()
        # The library must report the loss by itself, since the cell is still unreachable.
        cells.wait_for("the news of the loss", lambda: d.said("a", "lost"))
        assert_recovers(s, d, rival, paths)


@case
def exhausted_memory(command):
    """a lock that is lost while memory is exhausted is not held, and the client recovers"""
    with playing_exhausted(command, lambda cell: CLIENT.small_heap or {}) as (s, d):
        d.lock("a")
        rival = s.rival(place=1)
        usual = resource.prlimit(d.process.pid, resource.RLIMIT_AS)
        if CLIENT.small_heap:
            d.send("fill", "a")
            d.expect("a", "full")
        else:
            resource.prlimit(d.process.pid, resource.RLIMIT_AS, (0, usual[1]))
        s.cut_off()
        rival.granted("r")
        d.send(*() if CLIENT.small_heap else ("held", "a"))
        never(d.expect("a", "held") != "false", "two hold the lock")
        resource.prlimit(d.process.pid, resource.RLIMIT_AS, usual)
        assert_recovers(s, d, rival, ["a"])


# ---- a caller gives up ---------------------------------------------------------------------------

def answered(d, command, name, *words):
    """Returns the outcome of a call to a healthy cell. A busy machine can make it time out."""
    began = time.monotonic()
    d.send(command, name, *words)
    _, what, rest = d.take(name, *OUTCOMES)
    cases.assert_if_in_time(what != "failed", time.monotonic() - began, 1, f"{name} failed: {rest}")
    return what, rest


@case
def try_silent_cell(command):
    """a try fails if the cell is silent, within the lease and after it, and never says 'busy'"""
    def assert_tries_fail(prefix):
        tries = {f"{prefix}{ms}{''.join(form)}": (ms, *form)
                 for ms in (0, 1, 1000) for form in FORMS}
        for name, words in tries.items():
            d.send("try", name, f"{PATH}-{name}", *words)
        for name in tries:
            what = d.take(name, *OUTCOMES, seconds=bound(10))[1]
            never(what != "failed", f"the try {name} of a free lock in a silent cell says: {what}")

    with playing(command, SHORT_S, variables=lambda cell: {"CALL_MS": "3000"}) as (s, d):
        answered(d, "lock", "a", PATH)
        s.cut_off()
        assert_tries_fail("early")
        d.expect("a", "lost")
        assert_tries_fail("late")
        s.mend()
        d.unlock("a")
        answered(d, "lock", "b", PATH)
        cells.wait_for("the failed tries to hold nothing",
                       lambda: [lock["path"] for lock in s.cell.locks()] == [PATH])


@case
def short_try(command):
    """a try that is shorter than a round trip gets a free lock, and a taken lock is 'busy'"""
    with playing(command, LONGEST_S, variables=lambda cell: {"CALL_MS": "30000"}) as (s, d):
        d.lock("a", PATH + "-other")
        s.rival()
        for link in s.relays[1].links(None):
            link.delay_s = 0.01
        for n, form in enumerate(FORMS):
            for ms in 0, 1:
                path = f"{PATH}-{n}-{ms}"
                what, rest = answered(d, "try", f"free{n}{ms}", path, ms, *form)
                never(what == "busy", f"a try of {ms} ms {form} reports a free lock as taken")
                assert what == "granted" and [int(rest)] == s.tokens(path), (what, rest)
        for ms in 0, 1:
            what, rest = answered(d, "try", f"taken{ms}", PATH, ms)
            assert what == "busy", (ms, what, rest)
        s.wait_waiters(0)


@case
def abandoned_write(command):
    """a write that is abandoned in a failover is not sent afterwards, and delays no later write"""
    def blocks(size):
        """Only the write is this large, so calls that prepare it pass."""
        if is_blocked := Link.blocks(link, size):
            swallowed.set()
        return is_blocked

    with playing(command, LONGEST_S, replicas=3) as (s, d):
        for path in FILE, FILE + "-other":
            s.tool("put", path, "first")
        token, master, swallowed = d.lock("a"), s.cell.wait_master(), threading.Event()
        link = s.relays[master].links(None)[0]
        link.mtu, link.blocks = 2000, blocks
        d.send("write", "sent", FILE, "x" * 4000)
        cells.wait_for("the write", lambda: swallowed.is_set() or d.said("sent", *OUTCOMES))
        with s.without_master():
            s.cut_off()
            s.cell.kill(master)
            s.relays[master].mend()
            d.send("write", "unsent", FILE, "unsent")
        if s.tool("cat", FILE).stdout != "first":
            raise cases.Late("an unplanned failover let the write through")
        for name in "sent", "unsent":
            d.send("cancel", name)
            d.expect(name, "failed", bound(4))
        s.tool("put", FILE, "successor")
        s.mend()
        for n in range(70):  # These are more than the window of request numbers.
            d.send("write", f"w{n}", FILE + "-other", n)
            d.expect(f"w{n}", "written")
        found = s.tool("cat", FILE).stdout
        never(found != "successor", f"an abandoned write took effect: {found[:10]}")
        assert d.holds("a") and s.tokens() == [token]


# ---- the process is told to stop -----------------------------------------------------------------

def assert_stops_in_order(command, recipe, lock):
    with Scene(1, TLS, LONGEST_S).playing() as s:
        s.tool("put", FILE, "first")
        d = s.start_driver([*command, recipe, PATH, FILE])
        d.expect("-", "ready")
        token = d.granted("work")
        overdue = threading.Timer(8, setattr, (s, "excuse", "the work ran into a stop timeout"))
        overdue.daemon = True
        overdue.start()
        d.process.terminate()
        d.expect("work", "stopping")
        time.sleep(1)  # This is the work's last step, which nothing can interrupt.
        never(s.tokens(lock) != [token], "the lock was released while its work was running")
        d.send("checkpoint")
        d.expect("work", "written")
        cells.wait_for("the driver to exit", lambda: d.process.poll() is not None, bound(3))
        assert d.process.returncode in (0, 128 + signal.SIGTERM), d.process.returncode
        assert s.tokens(lock) == [], "the process has exited without releasing its lock"
        assert s.tool("cat", FILE).stdout == "checkpoint"


@case
def sigterm_leader(command):
    """after SIGTERM a leader keeps its lock for a checkpoint, and resigns before it exits"""
    assert_stops_in_order(command, "lead", PATH)


@case
def sigterm_shard(command):
    """after SIGTERM a worker keeps its shard for a checkpoint, and releases it before it exits"""
    assert_stops_in_order(command, "shards", f"{PATH}/shard-0")


# ---- certificates --------------------------------------------------------------------------------

@case
def rotated_authority(command):
    """a running client rereads its certificate and its trust file, so it keeps its lock and its
    place in a queue while the CA is replaced"""
    def mount(directory, identity, trusted):
        """Replaces all files at once through a symbolic link, as Kubernetes does."""
        version = pathlib.Path(tempfile.mkdtemp(dir=directory))
        for name in "tls.crt", "tls.key":
            shutil.copy(f"{identity}/{name}", version)
        (version / "ca.crt").write_bytes(b"".join(
            pathlib.Path(authority, "clients-ca.crt").read_bytes() for authority in trusted))
        links = {"..data": version, **{name: f"..data/{name}" for name in os.listdir(version)}}
        for name, target in links.items():
            os.symlink(target, f"{directory}/link")
            os.rename(f"{directory}/link", f"{directory}/{name}")

    def mounted(cell):
        mount(cell.certificate("app"), cell.tls_of("app"), [cell.tls_of("authority")])
        return {"CHUBBY_TLS": cell.tls_of("app")}

    with playing(command, LONGEST_S, tls=True, variables=mounted) as (s, d):
        c, held = s.cell, f"{PATH}-held"
        token, rival = d.lock("a", held), s.rival()
        d.send("lock", "waiter", PATH)
        s.wait_waiters(1)
        old, new = c.tls_of("authority"), c.path("next")
        c.pki("init", new, "--cell", "local")
        for who, *subject in (("app", "client", "app"), ("administrator", "administrator", "dev"),
                              ("1", "replica", "1", "127.0.0.1")):
            c.pki("issue", *subject, "--pki", new, "--out", f"{new}/{who}")
        for step, (source, trusted) in enumerate(
                [(c.path("tls"), [old, new]), (new, [old, new]), (new, [new])], 1):
            for who in "app", "administrator", "1/client-port":
                mount(c.tls_of(who), f"{source}/{who}", trusted)
            c.wait_logged(1, "certificates for clients in ", step)
            # The last step invalidates the connection, which still uses the first certificate.
            d.lock(f"step-{step}", f"{PATH}-{step}")
        c.wait_logged(1, "refused a client at")
        rival.end()
        d.granted("waiter")
        assert not d.said(None, "lost") and d.holds("a") and s.tokens(held) == [token]
