"""A real cell for tests: chubbyd dev on loopback in a directory of its own.

Environment: CHUBBY_BUILD, the build directory; CHUBBY_TEST_TLS=1, each cell speaks TLS, and all
that a test starts has an administrator's certificate.
"""
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time

from lib import reports
from lib.processes import state_of

BUILD = os.environ.get("CHUBBY_BUILD", "build")
CHUBBYD = os.path.join(BUILD, "daemon", "chubbyd")
CHUBBY = os.path.join(BUILD, "cli", "chubby")
WORKER = os.path.join(BUILD, "test", "cell", "worker")
DRIVER = os.path.join(BUILD, "test", "bench", "driver")
TLS = os.environ.get("CHUBBY_TEST_TLS") == "1"


# Who ignores a signal passes that on to what he starts, and the tests send signals: so they begin
# as from a terminal, also under nohup and as a job in the background.
for number in signal.valid_signals():
    if signal.getsignal(number) == signal.SIG_IGN and number != signal.SIGPIPE:
        signal.signal(number, signal.SIG_DFL)

# Bases of ports are below those that the kernel gives to connections: a replica that is started
# again would find its port taken by one. A base has nine ports after each of the offsets 0, 100
# and 200. There are many bases, because closed connections keep a port busy for a minute.
BASES = [block + i for block in range(20000, 32400, 300) for i in range(0, 100, 10)]
REPORTS = reports.Reports()
reserved = {}  # by base: a socket whose name no other test has


def reserve(base):
    """Tests that run at once look for ports at once: the same would be free for both."""
    s = socket.socket(socket.AF_UNIX)
    try:
        s.bind(f"\0chubby-test-ports-{base}")
    except OSError:
        s.close()
        return False
    reserved[base] = s
    return True


def release_base(base):
    reserved.pop(base).close()


def free_base(count):
    """A base port such that BASE+1.. with the offsets 0, 100 and 200 are free; this process alone
    uses it until it ends, or calls release_base()."""
    first = os.getpid() % len(BASES)
    for base in (*BASES[first:], *BASES[:first]):
        if not reserve(base):
            continue
        sockets = []
        try:
            for i in range(1, count + 1):
                for offset in (0, 100, 200):
                    s = socket.socket()
                    sockets.append(s)
                    s.bind(("127.0.0.1", base + offset + i))
            return base
        except OSError:
            release_base(base)
        finally:
            for s in sockets:
                s.close()
    raise RuntimeError("no free ports")


def wait_for(what, condition, seconds=30.0, interval=0.02):
    """Polls the condition until it holds; fails with `what` after the deadline."""
    end = time.monotonic() + seconds
    pause = threading.Event()
    while True:
        value = condition()
        if value:
            return value
        if time.monotonic() > end:
            raise AssertionError(f"not within {seconds} s: {what}")
        pause.wait(interval)


def is_whole(status, count):
    """Whether `chubby status --json` shows a master, and that all other replicas follow it."""
    states = sorted(r["state"] for r in status["replicas"])
    return states == ["follower"] * (count - 1) + ["master"] and \
        status["tolerates"] == (count - 1) // 2


class Cell:
    def __init__(self, replicas=5, options=(), tls=TLS, name=None):
        self.name = name
        self.replicas = replicas
        self.tls = tls
        self.options = list(options)
        self.data = tempfile.mkdtemp(prefix="chubby-cell-")
        self.base = free_base(replicas)
        self.servers = ",".join(f"127.0.0.1:{self.base + i}" for i in range(1, replicas + 1))
        self.env = dict(os.environ, CHUBBY_SERVERS=self.servers, CHUBBY_CELL="local")
        if tls:
            self.env["CHUBBY_TLS"] = os.path.join(self.data, "tls", "administrator")
        if TLS:  # for programs that get no environment of their own
            os.environ["CHUBBY_TLS"] = self.env["CHUBBY_TLS"]
        self.process = None
        self.stopped = set()

    def __enter__(self):
        try:
            self.start()
            self.wait_whole()
        except BaseException:  # with what the replicas said
            self.__exit__(*sys.exc_info())
            raise
        return self

    def __exit__(self, kind, value, trace):
        self.stop()
        release_base(self.base)
        if kind is None:
            shutil.rmtree(self.data, ignore_errors=True)
        else:
            print(f"the cell's directory is kept: {self.data}", file=sys.stderr)
            for i in range(1, self.replicas + 1):
                path = os.path.join(self.data, str(i), "log")
                if os.path.exists(path):
                    with open(path, errors="replace") as f:
                        print(f"-- replica {i}\n" + "".join(f.readlines()[-15:]),
                              file=sys.stderr)

    def start(self):
        self.process = subprocess.Popen(
            [CHUBBYD, "dev", "--data", self.data, "--replicas", str(self.replicas), "--port",
             str(self.base)] + (["--tls"] if self.tls else []) +
            (["--cell", self.name] if self.name else []) +
            (["--"] + self.options if self.options else []),
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        try:
            self.wait_master()
        except BaseException:  # nobody would stop it: __exit__ is for what was entered
            self.stop()
            raise

    def stop(self):
        if self.process is None:
            return
        for i in list(self.stopped):
            self.resume(i)
        self.process.send_signal(signal.SIGCONT)
        self.process.terminate()
        try:
            self.process.wait(30)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()
            raise AssertionError("chubbyd dev did not stop within 30 s")
        finally:
            self.process = None

    # -- the tools ---------------------------------------------------------------------------

    def chubby(self, *arguments, check=True, timeout=60, stdin=None):
        r = subprocess.run([CHUBBY, *arguments], env=self.env, capture_output=True, text=True,
                           timeout=timeout, input=stdin)
        if check and r.returncode != 0:
            raise AssertionError(f"chubby {' '.join(arguments)}: status {r.returncode}: "
                                 f"{r.stdout}{r.stderr}")
        return r

    def status(self):
        r = self.chubby("status", "--json", check=False)
        try:
            return json.loads(r.stdout)
        except ValueError:
            return {"master": None, "replicas": [], "error": r.stderr}

    def master(self):
        m = self.status().get("master")
        return m["id"] if m else None

    def wait_master(self, seconds=30.0, other_than=None):
        def there():
            m = self.master()
            return m if m and m != other_than else None
        return wait_for("a master", there, seconds)

    def wait_whole(self):
        """Until all replicas take part. A majority has a master while the others still start."""
        wait_for("all replicas to take part", lambda: is_whole(self.status(), self.replicas))

    def wait_alike(self, seconds=60.0):
        """Until all replicas take part, and are at one revision with one digest. A replica that
        has just started may have the right state before it takes part."""
        def alike():
            status = self.status()
            replicas = status["replicas"]
            if not is_whole(status, self.replicas) or any(not r.get("digest") for r in replicas):
                return None
            same = len({(r["revision"], r["digest"]) for r in replicas}) == 1
            return replicas if same else None
        return wait_for("equal revisions and digests", alike, seconds, 0.1)

    def members(self):
        """As `chubby member --json` says."""
        return json.loads(self.chubby("member", "--json").stdout)

    def locks(self, path=None):
        """What is held or awaited, as `chubby locks --json` says."""
        r = json.loads(self.chubby("locks", "--json").stdout)
        return [x for x in r["locks"] if path is None or x["path"] == path]

    def hold_lock(self, path):
        """A process that holds the lock until it is terminated."""
        p = subprocess.Popen([CHUBBY, "lock", path, "--", "sh", "-c", "sleep 600"], env=self.env,
                             stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
        wait_for("the lock to be held", lambda: any(x["holders"] for x in self.locks(path)))
        return p

    def reader(self, server):
        """Reads /ls/local/a, knowing of one server only."""
        return subprocess.Popen([CHUBBY, "cat", "/ls/local/a", "--servers", server,
                                 "--timeout", "40"], env=self.env, stdout=subprocess.PIPE,
                                stderr=subprocess.DEVNULL, text=True)

    # -- faults ------------------------------------------------------------------------------

    def pid(self, replica):
        with open(os.path.join(self.data, str(replica), "pid")) as f:
            return int(f.read())

    def kill(self, replica):
        os.kill(self.pid(replica), signal.SIGKILL)

    def pause(self, replica):
        pid = self.pid(replica)
        os.kill(pid, signal.SIGSTOP)
        self.stopped.add(replica)
        wait_for("the replica to stand still", lambda: state_of(pid) == "T", interval=0.001)

    def resume(self, replica):
        self.stopped.discard(replica)
        os.kill(self.pid(replica), signal.SIGCONT)

    def hold_restarts(self):
        """Replicas that die stay dead until allow_restarts()."""
        self.process.send_signal(signal.SIGSTOP)

    def allow_restarts(self):
        self.process.send_signal(signal.SIGCONT)

    def worker(self, number, seconds, mode="both", *more):
        return subprocess.Popen(
            [WORKER, "--servers", self.servers, "--id", str(number), "--seconds", str(seconds),
             "--mode", mode, *more], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)


def finish(workers, timeout=120):
    """Waits for workers; returns what each counted, and fails with what they complained of."""
    results, complaints = [], []
    for w in workers:
        out, err = w.communicate(timeout=timeout)
        if w.returncode != 0:
            complaints.append(f"status {w.returncode}: {err}")
        if out.strip():
            results.append(json.loads(out.strip().splitlines()[-1]))
    if complaints:
        raise AssertionError("workers failed:\n" + "\n".join(complaints))
    return results


def chosen(tests, names):
    """The tests with these names, or all if there are none."""
    there = [test.__name__ for test in tests]
    unknown = [name for name in names if name not in there]
    if unknown:
        sys.exit(f"no such test: {' '.join(unknown)}; there are: {' '.join(there)}")
    return [test for test in tests if not names or test.__name__ in names]


def story(*tests):
    """Of tests that need what those before them did, all up to the last one that the command line
    names."""
    return tests[:tests.index(chosen(tests, sys.argv[1:])[-1]) + 1]


def run(*tests, only=None):
    """Runs test functions one after the other: all, or those that the command line names. Where it
    has options too, `only` are the names in it. The property is in each test's first line."""
    failed = 0
    for test in chosen(tests, sys.argv[1:] if only is None else only):
        began = time.monotonic()
        said = test.__doc__.strip().splitlines()[0]
        trouble = None
        try:
            test()
        except Exception as e:  # a test must not hide the others
            trouble = e
        complaints = REPORTS.take()
        if trouble is None and not complaints:
            print(f"ok   {said} ({time.monotonic() - began:.1f} s)", flush=True)
        else:
            failed += 1
            print(f"FAIL {said}: {trouble or 'a sanitizer complained'}", flush=True)
            print(complaints, end="", flush=True)
    sys.exit(1 if failed else 0)
