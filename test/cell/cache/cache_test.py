"""The clients' caches in real cells: no read is old, and readers delay writers only so long.

The master's counts say which changes have waited. With CHUBBY_TEST_LONG=1 it has 1,000 sessions,
and CHUBBY_TEST_TIMED=1 holds the times to what docs/cache.md promises.
"""
import collections
import contextlib
import json
import os
import resource
import select
import signal
import statistics
import subprocess
import sys
import threading
import time

from lib import cache_storm, cases, processes, replica
from lib import cell as cells
from lib.cases import case

LONG = cases.LONG
CACHER = os.path.join(cells.BUILD, "test", "cell", "cacher")
LIBRARY = os.path.join(cells.BUILD, "libchubby", "libchubby.so")
SESSIONS, DEAD = (1000, 10) if LONG else (40, 2)
REPLICAS = 3 if LONG else 1     # where the master stays; one replica is there sooner
# The generous bound is still well below a session's lease, which a wrong master would wait for.
DELAY_MAX_S = 2.2 if LONG else 6.0
# A reader has at least 0.8 s of its cache lease left. Steps that need the lease must be quicker.
LEASE_LEFT_S = 0.7
A, B = "/ls/local/a", "/ls/local/b"

Answer = collections.namedtuple("Answer", "code seconds hits text")
# Each session of the crowd has a connection and some descriptors of its own.
resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)


class Client:
    """A process of cacher.c."""

    def __init__(self, env, *arguments):
        self.process = subprocess.Popen([CACHER, *arguments], env=env, text=True, bufsize=1,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.command = None

    def send(self, *words):
        self.command = " ".join(map(str, words))
        self.process.stdin.write(self.command + "\n")

    def has_answered(self, seconds=0):
        return bool(select.select([self.process.stdout], [], [], seconds)[0])

    def answer(self, codes=("OK",)):
        assert self.has_answered(90), f"no answer to: {self.command}"
        code, seconds, hits, text = self.process.stdout.readline().rstrip("\n").split(" ", 3)
        assert code in codes, f"{self.command}: {code} {text}"
        return Answer(code, float(seconds), int(hits), text)

    def __call__(self, *words, codes=("OK",)):
        self.send(*words)
        return self.answer(codes)

    def stop(self):
        self.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.process.pid, os.WSTOPPED)

    def resume(self):
        self.process.send_signal(signal.SIGCONT)

    def exit(self, *words):
        self.send(*words or ["return"])
        assert self.process.wait(30) == 0

    def kill(self):
        self.process.kill()
        self.process.wait()


@contextlib.contextmanager
def with_clients(cell):
    """Gives the cell, and a function that starts a client of it."""
    started = []  # A client that is collected would find its input closed.

    def client(*arguments, **env):
        started.append(Client(dict(cell.env, **env), *arguments))
        started[-1]("session")
        return started[-1]
    with cell:
        yield cell, client


def changes_waited(c):
    """A replica publishes its figures now and then. These are newer than the call."""
    master = c.wait_master()
    revision = replica.replica_status(c, master)["revision"]

    def newer():
        figures = c.metrics(master)
        return figures if figures["revision"] >= revision else None
    return cells.wait_for("new figures", newer)["changes_waited_total"]


def tell(text):
    print(f"     {text}", flush=True)


@case
def warm_caches():
    """of two clients with warm caches, neither reads an old value after an acknowledged write"""
    paths = [f"/ls/local/file-{i}" for i in range(100 if LONG else 30)]
    with with_clients(cells.Cell(REPLICAS)) as (c, client):
        both = [client(), client()]
        for path in paths:
            both[0]("put", path, 0)
        times, slowest_s = [], 0
        for value in range(1, 21 if LONG else 3):
            for path in paths:
                began = time.monotonic()
                assert [each("warm", path).text for each in both] == [str(value - 1)] * 2
                times.append(both[value % 2]("put", path, value).seconds)
                slowest_s = max(slowest_s, time.monotonic() - began)
                assert [each("read", path).text for each in both] == [str(value)] * 2, path
        cases.assert_if_in_time(changes_waited(c) == len(times), slowest_s, LEASE_LEFT_S,
                                "not every write has waited")
        times.sort()
        tell(f"{len(times)} writes with two readers: median {times[len(times) // 2] * 1e3:.1f} ms, "
             f"longest {times[-1] * 1e3:.1f} ms")


@cases.long_case
def busy_caches():
    """clients read all the time while they write and are stopped; the history is linearizable"""
    with cells.Cell(REPLICAS) as c:
        clients = cache_storm.CacheStorm(c, 3, cases.seed())
        try:
            clients.begin_pauses()
            cells.wait_for("the pauses", lambda: clients.pauses >= (9 if LONG else 1), 120)
        finally:
            clients.stop()
        complaints = clients.judge()
        assert not complaints, "\n".join(complaints)
        tell(clients.tell())


def reader_and_writer(client, *arguments):
    writer, reader = client(), client(*arguments)
    for path in A, B:
        writer("put", path, "old")
        reader("follow", path)
    return reader, writer


def later_writes(writer):
    """Returns how long the slowest one took."""
    return max(writer("put", path, "new").seconds for path in (A, B, A, B))


def read_on_waking(c, reader, path):
    """The master stands still at first, so only the end of its lease keeps the reader from its
    copy."""
    master = c.wait_master()
    c.pause(master)
    reader.send("read", path)
    reader.resume()
    reader.has_answered(0.2)
    c.resume(master)
    return reader.answer().text


def silent_reader(silence):
    with with_clients(cells.Cell(REPLICAS)) as (c, client):
        locker = client()
        reader, writer = reader_and_writer(client)
        began = time.monotonic()
        reader("warm", A)
        silence(reader)
        writer.send("put", A, "new")
        locks_s = max(locker("lock", path).seconds for path in (A, B, "/ls/local/new-name"))
        cases.assert_if_in_time(not writer.has_answered(), time.monotonic() - began, LEASE_LEFT_S,
                                "the write did not wait, or the locks waited with it")
        first_s, later_s = writer.answer().seconds, later_writes(writer)
        tell(f"the first write took {first_s:.3f} s, locks meanwhile {locks_s:.3f} s, later writes "
             f"{later_s:.3f} s")
        cases.within(DELAY_MAX_S, first_s, "the first write")
        assert changes_waited(c) == 1
        if reader.process.poll() is None:
            assert (read_on_waking(c, reader, B), reader("read", A).text) == ("new", "new"), \
                cases.violated("a stale read")


@case
def stopped_reader():
    """a stopped reader delays one write, and neither later writes nor locks"""
    silent_reader(Client.stop)


@cases.long_case
def killed_reader():
    """a killed reader does the same"""
    silent_reader(Client.kill)


def gone_reader(arguments, end):
    with with_clients(cells.Cell(REPLICAS)) as (c, client):
        reader, writer = reader_and_writer(client, *arguments)
        session = reader("session").text
        reader.stop()
        end(c, session)
        tell(f"writes took {later_writes(writer):.3f} s")
        assert changes_waited(c) == 0
        # The reader has no handle, so its connection goes on with a new session.
        assert read_on_waking(c, reader, A) == "new", cases.violated("a stale read")
        assert reader("session").text != session


@case
def ended_reader():
    """a reader that an operator has ended delays no write, and reads no copy any more"""
    gone_reader((), lambda c, session: c.chubby("session", "end", session))


@cases.long_case
def expired_reader():
    """a reader whose session has expired delays no write, and reads no copy any more"""
    def expire(c, session):
        def sessions():
            said = json.loads(c.chubby("sessions", "--json").stdout)
            return [str(s["session"]) for s in said["sessions"]]
        assert session in sessions()
        cells.wait_for("the session to expire", lambda: session not in sessions())
    gone_reader(("2000",), expire)


@case
def exited_reader():
    """a reader that returns from main() delays no write, and keeps its lock like a dead process"""
    with with_clients(cells.Cell(REPLICAS)) as (c, client):
        reader, writer = reader_and_writer(client)
        reader("crowd", B, 10)
        reader("hold", "/ls/local/job")
        reader.exit()
        first_s = writer("put", A, "new").seconds
        usual_s = statistics.median(writer("put", path, "new").seconds for path in (B, A) * 5)
        tell(f"the next write took {first_s * 1e3:.1f} ms, later ones {usual_s * 1e3:.1f} ms")
        assert changes_waited(c) == 0
        assert c.locks("/ls/local/job")[0]["holders"]


SCRIPT = """
import ctypes, sys
lib, cell, contents = ctypes.CDLL(sys.argv[1]), ctypes.c_void_p(), (ctypes.c_void_p * 2)()
assert lib.chubby_connect(None, ctypes.byref(cell), None) == 0
while lib.chubby_cache_statistic(cell, 1) == 0:
    assert lib.chubby_read(cell, sys.argv[2].encode(), contents, None, None) == 0
"""


@case
def exited_script():
    """a Python script that has read from the cache, and simply ends, delays no write"""
    with with_clients(cells.Cell(REPLICAS)) as (c, client):
        writer = client()
        writer("put", A, "old")
        subprocess.run([sys.executable, "-c", SCRIPT, LIBRARY, A], env=c.env, check=True,
                       timeout=60)
        tell(f"the next write took {writer('put', A, 'new').seconds * 1e3:.1f} ms")
        assert changes_waited(c) == 0


@case
def exited_child():
    """the exit of a forked child leaves its parent the cache"""
    with with_clients(cells.Cell(REPLICAS)) as (c, client):
        reader, writer = reader_and_writer(client)
        began = time.monotonic()
        reader("fork")
        writer("put", A, "new")
        took_s = time.monotonic() - began
        cases.assert_if_in_time(changes_waited(c) == 1, took_s, LEASE_LEFT_S, "no write has waited")
        assert reader("warm", A).text == "new"


@case
def exit_does_not_hang():
    """a reader exits from a signal handler within the library, and while the master is stopped"""
    with with_clients(cells.Cell(1)) as (c, client):
        c.chubby("put", A, "old")
        readers = [client() for _ in range(8)]
        for reader in readers:
            reader("follow", A)
        for reader in readers[1:]:
            reader.exit("interrupt", A)
        c.pause(1)
        readers[0].exit()


@case
def killed_master_after_an_exit():
    """after a failover nothing waits for a reader that has exited"""
    with with_clients(cells.Cell(3)) as (c, client):
        reader, writer = reader_and_writer(client)
        reader.exit()
        # The end of the cache is in the log before this entry.
        writer("put", "/ls/local/other", "new")
        c.hold_restarts()
        c.kill(c.wait_master())
        tell(f"the write took {writer('put', A, 'new').seconds:.2f} s from the kill")
        assert changes_waited(c) == 0


def failover(c, client, followed, before_the_kill):
    """Kills the master of many sessions, some of them dead. Returns when each call was answered."""
    c.chubby("mkdir", "/ls/local/locks")
    c.chubby("mkdir", "/ls/local/listed")
    calls = {"lock": ("lock", A), "new name": ("lock", "/ls/local/locks/new"),
             "read": ("read", B), "write": ("put", B, "new")}
    callers = {name: client() for name in calls}
    for path in A, B:
        callers["write"]("put", path, "old")
    living, dead, lister = client(), client(), client()
    living("crowd", followed, SESSIONS - DEAD)
    dead("crowd", followed, DEAD)
    if followed != "-":
        lister("list", "/ls/local/listed")
    before_the_kill(living, dead, lister)
    master = c.wait_master()
    dead.kill()
    c.hold_restarts()
    c.kill(master)
    for name, call in calls.items():
        callers[name].send(*call)
    seconds = {name: caller.answer().seconds for name, caller in callers.items()}
    tell(f"{SESSIONS} sessions, {DEAD} dead; seconds from the kill: " +
         ", ".join(f"{name} {s:.2f}" for name, s in seconds.items()))
    return seconds


@case
def killed_master():
    """after a failover only changes of data wait for dead readers, and for one cache lease"""
    with with_clients(cells.Cell(3)) as (c, client):
        seconds = failover(c, client, A, lambda *readers: None)
        write_s = seconds.pop("write")
        cases.within(DELAY_MAX_S, write_s - min(seconds.values()), "the wait of the write")
        cases.assert_if_in_time(max(seconds.values()) < write_s and changes_waited(c) == 1,
                                max(seconds.values()) - cells.LEASE_MS / 1000, LEASE_LEFT_S,
                                "the write did not wait, or others waited with it")


@case
def killed_master_without_readers():
    """after a failover nothing waits if nobody reads from a cache"""
    def rest(*readers):
        for reader in readers:
            reader("rest")
        # Sessions ask for leases for 2 s more, these last 2 s, and the master tells the log in one
        # of its next two reviews, which are 3 s apart. No figure shows that entry.
        threading.Event().wait(14 if LONG else 0)

    with with_clients(cells.Cell(3)) as (c, client):
        # In the long run the sessions have read from their caches before.
        failover(c, client, A if LONG else "-", rest)
        assert changes_waited(c) == 0


@case
def handover():
    """writers do not wait when the master is stopped in the ordinary way, even for dead readers"""
    with with_clients(cells.Cell(3)) as (c, client):
        writer, living, dead = client(), client(), client()
        for path in A, B:
            writer("put", path, "old")
        living("follow", A)
        dead("follow", A)
        master, times = c.wait_master(), []
        dead.kill()
        c.hold_restarts()
        process = c.pid(master)
        os.kill(process, signal.SIGTERM)

        def write_until_it_has_ended():
            times.append(writer("put", B, len(times)).seconds)
            return processes.has_ended(process)
        cells.wait_for("the master to end", write_until_it_has_ended, interval=0)
        times.append(writer("put", B, "new").seconds)
        tell(f"{len(times)} writes, the longest took {max(times):.3f} s")
        assert changes_waited(c) == 0
        if LONG:
            cases.within(0.5, max(times), "a write")
        writer("put", A, "new")
        assert living("read", A).text == "new", cases.violated("a stale read")


@case
def acl():
    """a client that loses its right to read a file loses its copy too"""
    with with_clients(cells.Cell(REPLICAS, tls=True)) as (c, client):
        bob = c.certificate("bob")
        c.chubby("mkdir", "/ls/local/acl")
        c.chubby("put", "/ls/local/acl/readers", "spiffe://local/client/bob")
        c.chubby("put", "/ls/local/acl/others", "spiffe://local/client/ann")
        for path in A, B:
            c.chubby("put", path, "secret")
            c.chubby("acl", "set", path, "--read", "readers")
        reader = client(CHUBBY_TLS=bob)
        assert reader("follow", A).text == "secret"
        c.chubby("acl", "set", A, "--read", "others")
        reader("read", A, codes=("PERMISSION_DENIED",))
        reader("rest")
        assert reader("follow", B).text == "secret"
        c.chubby("put", "/ls/local/acl/readers", "spiffe://local/client/ann")
        reader("read", B, codes=("PERMISSION_DENIED",))
