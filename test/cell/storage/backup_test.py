"""Backups of real cells, and the cells that are made of them."""
import contextlib
import json
import os
import re
import resource
import signal
import stat
import subprocess
import threading
import time

from lib import cell as cells
from lib import cases, processes, relay
from lib.cases import case

SHIM = os.path.join(cells.BUILD, "test", "cell", "libshelf_shim.so")
FILES = cases.option("files", 40, nightly=100)


def chubbyd(*arguments, check=True):
    r = subprocess.run([cells.CHUBBYD, *arguments], capture_output=True, text=True, timeout=120,
                       check=False)
    if check and r.returncode != 0:
        raise AssertionError(f"chubbyd {' '.join(arguments)}: {r.returncode}: {r.stderr}")
    return r


def verify(path):
    return json.loads(chubbyd("verify", "--json", path).stdout)


def token(c, path="/ls/local/lock"):
    """The fencing token of a lock that is taken now."""
    return int(c.chubby("lock", path, "--", "sh", "-c", "echo $CHUBBY_FENCING_TOKEN").stdout)


def contents(c, name):
    return c.chubby("cat", f"/ls/local/{name}").stdout


class Pairs:
    """Writes the same number into two files in one instant, again and again."""

    def __init__(self, c):
        self.c, self.last, self.over = c, 0, threading.Event()
        c.chubby("multi", "create", "/ls/local/a", "0", "create", "/ls/local/b", "0")
        self.thread = threading.Thread(target=self.write)

    def write(self):
        while not self.over.is_set():
            n = str(self.last + 1)
            r = self.c.chubby("multi", "write", "/ls/local/a", n, "write", "/ls/local/b", n,
                              check=False)
            if r.returncode != 0:
                return  # the cell is gone
            self.last += 1

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.over.set()
        self.thread.join()


@cases.nightly_case
def one_revision():
    """a backup under load is of one revision, with all that was written before; a new cell has its
    contents, and none of the old one's sessions, locks and tokens"""
    with cells.Cell(replicas=3) as c:
        path, out = c.path("cell.backup"), c.path("restored")
        holder = c.hold_lock("/ls/local/held", "--lock-delay", "1s")
        load = c.worker(1, 600)
        cells.wait_for("the worker's session", lambda: c.chubby(
            "stat", "/ls/local/own-1", check=False).returncode == 0)
        with Pairs(c) as pairs:
            cells.wait_for("some pairs", lambda: pairs.last > 5)
            before = pairs.last
            told = json.loads(c.chubby("backup", path, "--json").stdout)
            cells.wait_for("some pairs", lambda: pairs.last > before + 5)
        load.terminate()
        cells.finish([load])
        after = token(c)
        found = verify(path)
        assert found["revision"] == told["revision"] < after, (found, told, after)
        assert found["cell"] == told["cell"] == "local" and found["bytes"] == told["bytes"]
        assert re.fullmatch("[0-9a-f]{16}", told["digest"]) and found["digest"] == told["digest"]
        assert found["sessions"] >= 2 and found["held_locks"] >= 1, found
        assert stat.S_IMODE(os.stat(path).st_mode) == 0o600
        holder.terminate()
        holder.wait()
        former_epoch = c.status()["master"]["epoch"]

        said = c.restore(path)
        floor = int(re.search(r"above (\d+)", said)[1])
        assert after < floor < 2**53, said
        assert contents(c, "a") == contents(c, "b"), cases.violated("half a transaction")
        assert before <= int(contents(c, "a")) <= pairs.last, cases.violated("a write was lost")
        assert token(c) > floor, cases.violated("the token did not grow")
        held = json.loads(c.chubby("locks", "--json").stdout)["locks"]
        assert not any(x["holders"] or x["waiters"] for x in held), held
        assert c.status()["master"]["epoch"] > former_epoch
        # Free when its lock-delay is over, as after any holder that failed.
        assert token(c, "/ls/local/held") > floor
        c.settle()
        # A backup of the restored cell can be restored too.
        c.chubby("backup", path + "2")
        said = chubbyd("restore", path + "2", *c.replica_options(), "--out", out).stdout
        again = int(re.search(r"above (\d+)", said)[1])
        assert again > floor
        # Not ahead of the clock, by which a later restore of the first backup begins.
        assert again < (time.time() + 5) * 2**20, (again, time.time())


@case
def above():
    """the tokens of a restored cell exceed --above, even if that is far ahead of the clock"""
    with cells.Cell(1, by_hand=True) as c:
        path, out, floor = c.path("cell.backup"), c.path("restored"), 2 * token(c)
        c.chubby("backup", path)
        c.stop()
        chubbyd("restore", path, *c.replica_options(), "--out", out, "--lock-wait", "0",
                "--above", str(floor))
        c.take_directories(out)
        c.start()
        assert token(c) > floor, cases.violated("the token did not grow")


@case
def overwriting():
    """a file that is there stays, unless --force replaces it; nothing half is left behind"""
    with cells.Cell(replicas=1) as c:
        directory = f"{c.data}/backups"
        path = f"{directory}/cell.backup"
        os.mkdir(directory)
        c.chubby("backup", path)
        first = os.stat(path)
        r = c.chubby("backup", path, check=False)
        assert r.returncode == 1 and "--force" in r.stderr, r
        assert os.stat(path).st_ino == first.st_ino
        c.chubby("backup", "--force", path)
        assert os.stat(path).st_ino != first.st_ino
        # What is no ordinary file is never replaced: root would take /dev/null from all programs.
        os.mkfifo(f"{directory}/pipe")
        os.symlink("/proc/self/fd/1", f"{directory}/stdout")
        for name in "pipe", "stdout":
            before = os.lstat(f"{directory}/{name}")
            for options in (), ("--force",):
                r = c.chubby("backup", *options, f"{directory}/{name}", check=False)
                assert r.returncode == 1 and "no ordinary file" in r.stderr, r
            assert os.path.samestat(os.lstat(f"{directory}/{name}"), before)
            os.remove(f"{directory}/{name}")
        r = c.chubby("backup", f"{directory}/none/x", check=False)
        assert r.returncode == 1 and "none/x: cannot write: No such file" in r.stderr, r

        def small_disk():
            signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
            resource.setrlimit(resource.RLIMIT_FSIZE, (8192, 8192))
        r = subprocess.run([cells.CHUBBY, "backup", f"{directory}/small"], env=c.env,
                           capture_output=True, text=True, preexec_fn=small_disk, timeout=60,
                           check=False)
        assert r.returncode == 1 and "cannot write: File too large" in r.stderr, r
        assert os.listdir(directory) == ["cell.backup"]
        r = c.chubby("backup", f"{directory}/other", "--cell", "nope", check=False)
        assert r.returncode == 64 and "this is cell local" in r.stderr, r
        r = c.chubby("backup", "-", "--json", check=False)
        assert r.returncode == 64 and not os.path.exists("-"), r
        c.stop()
        r = c.chubby("backup", f"{directory}/dead", "--timeout", "1", check=False)
        assert r.returncode == 69, r
        assert os.listdir(directory) == ["cell.backup"]


def fill(c):
    """Megabytes of state."""
    for i in range(FILES):
        c.chubby("put", f"/ls/local/big-{i}", "-", stdin=str(i % 10) * 250000)
    c.settle()


@case
def gone_in_the_middle():
    """when a replica dies while it is read, the backup comes from another one; who interrupts the
    tool leaves nothing behind"""
    with cells.Cell(3) as c:
        fill(c)
        directory = f"{c.data}/backups"
        os.mkdir(directory)
        victim = c.master() % 3 + 1

        def size():
            return max([os.stat(f"{directory}/{n}").st_size for n in os.listdir(directory)],
                       default=0)

        def begin(through):
            p = subprocess.Popen([cells.CHUBBY, "backup", f"{directory}/x", "--json", "--servers",
                                  f"127.0.0.1:{through.port}"], env=c.env, text=True,
                                 stdout=subprocess.PIPE, stderr=subprocess.PIPE)
            cells.wait_for("some pieces", lambda: size() > 1 << 20)
            return p

        with relay.Relay(c.base + victim, rate=4 << 20) as slow:
            p = begin(slow)
            p.send_signal(signal.SIGINT)
            p.communicate(timeout=30)
            assert p.returncode == -signal.SIGINT and os.listdir(directory) == []
            p = begin(slow)
            c.hold_restarts()
            c.kill(victim)
            out, said = p.communicate(timeout=60)
            assert p.returncode == 0 and f"replica {victim} at" in said, (p.returncode, said)
            assert json.loads(out)["replica"] != victim
            c.allow_restarts()
        assert os.listdir(directory) == ["x"]
        assert verify(f"{directory}/x")["nodes"] == FILES + 1


@case
def cut_in_the_middle():
    """a way to a replica that is cut goes on where it was: nothing begins anew"""
    with cells.Cell(replicas=1) as c:
        fill(c)
        with relay.Relay(c.base + 1, cut=1 << 20) as way:
            r = c.chubby("backup", f"{c.data}/x", "--servers", f"127.0.0.1:{way.port}")
            assert way.cut == 0 and r.stderr == "", (way.cut, r)
        assert verify(f"{c.data}/x")["nodes"] == FILES + 1


@case
def without_master():
    """a replica gives its state also when no majority is left"""
    with cells.Cell(replicas=3) as c:
        c.chubby("put", "/ls/local/a", "1")
        c.settle()
        c.hold_restarts()
        for i in 1, 2:
            c.kill(i)
        cells.wait_for("the master to go", lambda: c.status()["master"] is None)
        r = c.chubby("backup", f"{c.data}/x")
        assert "no master answers" in r.stderr and "from replica 3" in r.stdout, r
        assert verify(f"{c.data}/x")["nodes"] == 2
        c.allow_restarts()


@case
def last_survivor():
    """what was acknowledged is with a majority, also when each replica is the only one left"""
    with cells.Cell(replicas=3, by_hand=True, lease_ms=cells.SHORT_LEASE_MS) as c:
        r = chubbyd("restore", "--from-replica", f"{c.data}/1", *c.replica_options(), "--out",
                    f"{c.data}/none", check=False)
        assert r.returncode == 64 and "--others-are-gone" in r.stderr, r
        pairs = Pairs(c)
        # One that joined late may lack the first slots for a while, and with them all others.
        c.settle()
        # A replica saves its state when it ends: --without-log finds the two files there.
        c.stop()
        c.start()
        with pairs:
            cells.wait_for("some pairs", lambda: pairs.last > 30)
            r = chubbyd("restore", "--from-replica", f"{c.data}/1", "--others-are-gone",
                        *c.replica_options(), "--out", f"{c.data}/none", check=False)
            assert r.returncode == 1 and "another daemon uses" in r.stderr, r
            c.kill(1, 2, 3)
            cells.wait_for("the writer to notice", lambda: not pairs.thread.is_alive(), 60)
        written = pairs.last
        have = 0
        for i in range(1, 4):
            with cells.Cell(3, by_hand=True, started=False) as new:
                chubbyd("restore", "--from-replica", c.directory(i), "--others-are-gone",
                        *new.replica_options(), "--out", new.path("restored"))
                new.take_directories(new.path("restored"))
                new.start()
                n = int(contents(new, "a"))
                assert contents(new, "b") == str(n), cases.violated("half a transaction")
                assert n <= written + 1, cases.violated((n, written))
                have += n >= written
                new.settle()
        assert have >= 2, cases.violated(f"only {have} replicas have the last acknowledged write")

        os.remove(f"{c.data}/1/promise")  # which the log is not believed without
        command = ["restore", "--from-replica", f"{c.data}/1", "--others-are-gone",
                   *c.replica_options(), "--out", f"{c.data}/without"]
        r = chubbyd(*command, check=False)
        assert r.returncode == 1 and "--without-log" in r.stderr, r
        assert "with 3 nodes" in chubbyd(*command, "--without-log").stdout


@case
def by_the_clock():
    """a replica makes backups by itself, keeps the newest, and tells of them"""
    with cells.Cell(replicas=1) as c:
        directory = f"{c.data}/backups"
        os.mkdir(directory)
        with open(f"{directory}/local-1-mine.backup", "w") as f:
            f.write("not yours")
        # Made while the clock was wrong: it neither counts as the newest nor outlives the others.
        wrong = "local-1-29990101T000000Z.backup"
        open(f"{directory}/{wrong}", "w").close()
        c.stop()
        c.options = ["--backup-directory", directory, "--backup-every", "1s", "--backup-keep", "2"]
        c.start()
        c.chubby("put", "/ls/local/a", "1")

        def made():
            return sorted(n for n in os.listdir(directory) if re.fullmatch(
                r"local-1-\d{8}T\d{6}Z\.backup", n) and n != wrong)
        first = cells.wait_for("a backup", made)[0]
        cells.wait_for("the first to go", lambda: first not in made() and len(made()) == 2)
        assert not os.path.exists(f"{directory}/{wrong}")
        assert "backup of revision" in c.log(1)
        told = cells.wait_for("its metrics", lambda: (
            m if (m := c.metrics(1))["backup_last_size_bytes"] else None))
        assert told["backup_last_success_timestamp_seconds"] > 1700000000
        assert told["backup_last_size_bytes"] > 4096
        c.stop()
        assert verify(f"{directory}/{made()[-1]}")["nodes"] == 2
        assert os.path.exists(f"{directory}/local-1-mine.backup")


@case
def scheduled_after_absence() -> None:
    """a returning replica catches up before it makes the backup that is due"""
    with cells.Cell(3, by_hand=True) as c:
        directory = c.path("backups")
        os.mkdir(directory)
        c.stop(3)
        for n in range(FILES):
            c.chubby("put", f"/ls/local/file-{n}", "-", stdin="x" * 200000)
        c.start(3, options=["--backup-directory", directory])
        c.wait_logged(3, "backup of revision")
        (name,) = os.listdir(directory)
        assert verify(f"{directory}/{name}")["nodes"] > FILES, cases.violated("a stale backup")


@case
def other_cells_backups_stay():
    """a restored cell neither deletes the backups of its predecessor nor counts them as its own"""
    with cells.Cell(1, by_hand=True) as c:
        directory = c.path("backups")
        os.mkdir(directory)
        now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(time.time() - 60))
        old = [f"local-1-{at}.backup" for at in (now, "20200101T000000Z", "29990101T000000Z")]
        for name in old:
            c.chubby("backup", f"{directory}/{name}")
        os.truncate(f"{directory}/{old[1]}", 8192)
        c.restore(f"{directory}/{old[0]}")
        c.stop()

        def own():
            return {n for n in os.listdir(directory) if n.endswith(".backup")} - set(old)
        schedule = ["--backup-directory", directory, "--backup-keep", "1", "--backup-every"]
        c.start(options=[*schedule, "1h"])
        cells.wait_for("an attempt without delay",
                       lambda: re.search("backup of revision|no backup was made", c.log(1)))
        assert "of another cell or unreadable: 3;" in c.log(1)
        c.stop()
        c.start(options=[*schedule, "1s"])
        first = cells.wait_for("a backup", own)
        cells.wait_for("its rotation", lambda: not first & own())
        c.stop()
        assert set(old) < set(os.listdir(directory))


@case
def to_standard_output():
    """`backup -` writes only the backup, and fails rather than mixing the files of two replicas"""
    with cells.Cell(3, by_hand=True) as c:
        def run(output):
            return subprocess.run([cells.CHUBBY, "backup", "-"], env=c.env, stdout=output,
                                  stderr=subprocess.PIPE, text=True, timeout=120, check=False)
        for i in range(8):
            c.chubby("put", f"/ls/local/big-{i}", "-", stdin="x" * 250000)
        with open(c.path("streamed"), "wb") as file:
            r = run(file)
        assert r.returncode == 0 and verify(c.path("streamed"))["digest"] in r.stderr, r
        with open("/dev/full", "wb") as file:
            r = run(file)
        assert r.returncode == 1 and "standard output: cannot write" in r.stderr, r
        terminal = os.openpty()
        r = run(terminal[1])
        assert r.returncode == 64 and "terminal" in r.stderr, r
        for fd in terminal:
            os.close(fd)
        with subprocess.Popen([cells.CHUBBY, "backup", "-"], env=c.env, bufsize=0,
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE) as p:
            assert p.stdout.read(6) == b"SQLite"  # The full pipe now blocks the command.
            c.stop()
            c.start()
            rest, said = p.communicate(timeout=120)
        assert p.returncode == 69 and b"the output is incomplete" in said, said
        assert b"SQLite format 3" not in rest


@contextlib.contextmanager
def with_shelf():
    """Gives a cell that is not started, and a directory for its backups (shelf_shim.c)."""
    with cells.Cell(1, by_hand=True, started=False, lease_ms=cells.SHORT_LEASE_MS) as c:
        os.mkdir(c.path("backups"))
        yield c, c.path("backups")


def start_with_shelf(c, *options):
    c.start(1, options=("--backup-directory", c.path("backups"), *options),
            env=dict(os.environ, **cells.preloading(SHIM), SHELF_SHIM=c.path("backups")))
    return c.running[1]


@case
def hung_shelf():
    """a replica starts, serves and ends while the disk for its backups does not answer"""
    with with_shelf() as (c, directory):
        for i, hangs in enumerate(("no-list", "no-sync")):
            open(f"{directory}/{hangs}", "w").close()
            p = start_with_shelf(c)
            c.wait_master()
            if hangs == "no-sync":
                cells.wait_for("a backup that hangs", lambda: os.path.exists(
                    f"{directory}/local-1-unfinished"))
            c.chubby("put", f"/ls/local/{hangs}", "1")
            c.chubby("backup", f"{c.data}/{hangs}")
            assert verify(f"{c.data}/{hangs}")["nodes"] == 2 + i
            c.stop()
            assert p.returncode == 0, p.returncode
            os.remove(f"{directory}/{hangs}")
        assert not [n for n in os.listdir(directory) if n.endswith(".backup")]


def on_their_way(pid):
    """Threads that write a backup, or look for the last one"""
    return sum(processes.proc(pid, f"task/{task}/comm") == "backup-copy\n"
               for task in os.listdir(f"/proc/{pid}/task"))


@case
def reloaded_in_the_middle():
    """settings that are read again while a backup is written do it no harm"""
    with with_shelf() as (c, directory):
        open(f"{directory}/no-sync", "w").close()
        p = start_with_shelf(c)
        half = f"{directory}/local-1-unfinished"
        cells.wait_for("a backup that hangs", lambda: os.path.exists(half))
        # Whoever looked for the last backup, to begin another one, would hang here.
        open(f"{directory}/no-list", "w").close()
        for i in range(1, 3):
            p.send_signal(signal.SIGHUP)
            c.wait_logged(1, "read the settings again", i)
            assert on_their_way(p.pid) == 1, "another backup is on its way"
        os.remove(f"{directory}/no-list")
        os.remove(f"{directory}/no-sync")
        c.wait_logged(1, "backup of revision")
        c.stop()
        assert "no backup was made" not in c.log(1)
        made = os.listdir(directory)
        assert len(made) == 1 and verify(f"{directory}/{made[0]}")["nodes"] == 1, made


@case
def names_not_synced():
    """where the directory of the backups cannot be synced, they do not fill its disk"""
    with with_shelf() as (c, directory):
        open(f"{directory}/no-names", "w").close()
        start_with_shelf(c, "--backup-every", "1s", "--backup-keep", "1")
        c.wait_logged(1, "no backup was made: cannot sync", 3)
        c.stop()
        made = [n for n in os.listdir(directory) if n.endswith(".backup")]
        assert len(made) <= 1, made
