"""The three forms of `chubby reap`."""
import concurrent.futures
import contextlib
import itertools
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from lib import cases, processes
from lib import cell as cells
from lib.cases import case, long_case
from lib.cell import CHUBBY, wait_for

HOLDER = os.path.join(cells.BUILD, "test", "cell", "holder")
BOOT = Path("/proc/sys/kernel/random/boot_id").read_text(encoding="ascii").strip()
UNUSED = 1 << 40  # no session has an id from here on
NONCE = "f" * 16
numbers = itertools.count()


@cases.share
@contextlib.contextmanager
def one_cell():
    with cells.Cell(1, by_hand=True) as c, tempfile.TemporaryDirectory(dir="/dev/shm") as top:
        yield c, top


class Scene:
    """A session directory and a lock, for one case."""

    def __init__(self, shared):
        self.c, top = shared
        self.dir = Path(tempfile.mkdtemp(dir=top))
        self.env = dict(self.c.env, CHUBBY_SESSION_DIR=str(self.dir), CHUBBY_CELLS="/dev/null")
        self.id = self.c.status()["cell_id"]
        self.lock = f"/ls/local/lock-{next(numbers)}"

    def start(self, *words):
        return subprocess.Popen(words, env=self.env, text=True, stdin=subprocess.PIPE,
                                stdout=subprocess.PIPE, stderr=subprocess.PIPE)

    def run(self, *words, status=0, says="", **env):
        r = subprocess.run([CHUBBY, "reap", *words], env=dict(self.env, **env), text=True,
                           capture_output=True, timeout=60, check=False)
        assert r.returncode == status and says in r.stderr, r
        return r.stdout

    def reports(self, *words, **more):
        return [json.loads(line) for line in self.run("--json", *words, **more).splitlines()]

    def follow(self):
        p = self.start(CHUBBY, "reap", "--follow", "--json")
        assert any("following" in line for line in p.stderr)
        return p

    def hold(self, *wrapper, delay_ms=0):
        """Starts a holder whose lease outlasts the case."""
        p = self.start(*wrapper, HOLDER, "--servers", self.c.servers, "--history", "/dev/null",
                       "--path", self.lock, "--lease-ms", "60000", "--lock-delay-ms", str(delay_ms))
        wait_for("the grant", self.holders)
        return p

    def holders(self):
        return [h for lock in self.c.locks() for h in lock["holders"]]

    def is_free(self):
        return self.c.chubby("lock", "--try", self.lock, "--", "true", check=False).returncode == 0

    def file(self, number, cell_id=None, boot=BOOT):
        """Writes the file of a dead session that the cell does not know."""
        path = self.dir / f"{cell_id or self.id}-{NONCE}-{UNUSED + number}"
        with path.open("x") as f:
            f.write(f"{boot} {path.stat().st_dev} {path.stat().st_ino}\n")
        return path


def kill(p):
    p.kill()
    p.wait(60)


@case
def once(shared):
    """only a dead holder is reported, and its lock-delay is skipped only on request"""
    for options in [], ["--no-lock-delay"]:
        s = Scene(shared)
        p = s.hold(delay_ms=60000)
        session = s.holders()[0]["session"]
        p.send_signal(signal.SIGSTOP)
        assert s.reports(*options) == []
        kill(p)
        began = time.monotonic()
        [report] = s.reports(*options)
        # After a second, the request is repeated, and may find the session gone.
        cases.assert_if_in_time(report.pop("ended"), time.monotonic() - began, 1, "not ended")
        assert report == {"cell_id": s.id, "session": session}
        assert not s.holders() and not os.listdir(s.dir)
        assert s.is_free() == bool(options)
        assert "died" in s.c.chubby("history", s.lock).stdout


@case
def reused_id(shared):
    """a dead process's file does not end a session with the same id and another nonce"""
    s = Scene(shared)
    p = s.hold()
    s.file(s.holders()[0]["session"] - UNUSED)
    assert [r["ended"] for r in s.reports()] == [False] and s.holders()
    kill(p)
    assert len(s.reports()) == 1 and not s.holders()


@long_case
def rollback(shared):
    """a file from before a rollback does not end the living session that has the same id"""
    with cells.Cell(1, by_hand=True) as c:
        stale, living = Scene((c, shared[1])), Scene((c, shared[1]))
        c.stop()
        shutil.copytree(c.directory(1), c.path("snapshot"))
        sessions = []
        for s in stale, living:
            shutil.rmtree(c.directory(1))
            shutil.copytree(c.path("snapshot"), c.directory(1))
            c.start()
            c.wait_master()
            p = s.hold()
            sessions.append(s.holders()[0]["session"])
            if s is stale:
                kill(p)
            c.stop()
        # A busy machine can add log entries, and so prevent the repetition of the id.
        [file] = stale.dir.iterdir()
        file.rename(file.with_name(f"{file.name.rpartition('-')[0]}-{sessions[1]}"))
        c.start()
        c.wait_master()
        assert [r["ended"] for r in stale.reports()] == [False] and living.holders(), sessions
        kill(p)
        assert len(living.reports()) == 1 and not living.holders()


@case
def usage(shared):
    """mistakes are explained, and completion hands over to the command"""
    s = Scene(shared)
    s.run(status=64, says="set CHUBBY_SESSION_DIR", CHUBBY_SESSION_DIR="")
    s.run(status=1, says="No such file", CHUBBY_SESSION_DIR=str(s.dir / "missing"))
    s.run("--", status=64, says="no command")
    s.run("--follow", "--", "true", status=64, says="cannot be combined")
    s.run("--follow", str(s.dir), status=64, says="not from an argument")
    s.run(str(s.dir), status=126, says="not from an argument")
    s.run(s.lock, status=127, says="not a lock")
    s.run("--kill-after", "1s", status=64, says="requires a command")
    s.file(0, cell_id="ab" * 16)
    assert "no configured cell" in s.reports(status=64)[0]["error"]
    assert (s.c.chubby(".complete", "reap", "--json", "--", "sl").stdout ==
            s.c.chubby(".complete", "lock", s.lock, "--", "sl").stdout)


@case
def litter(shared):
    """files that prove nothing are never reported, and only old session files are removed"""
    s = Scene(shared)
    empty, foreign, copy, longer = s.file(0), s.file(1, boot="0" * 36), s.file(2), s.file(3)
    living, linked = s.file(4), s.file(5)
    empty.write_text("")
    shutil.copyfile(living, copy)
    longer.write_text(longer.read_text() + "\0")
    os.link(linked, s.dir / "link")
    os.mkfifo(s.dir / f"{s.id}-{NONCE}-1")
    os.symlink("link", s.dir / f"{s.id}-{NONCE}-2")
    for suffix in "", "-", "-0", "-07", "-+7", "- 7", "-7.bak", "0-7", "-" + "9" * 30:
        s.file(6).rename(s.dir / f"{s.id}-{NONCE}{suffix}")
    for suffix in "", "-", "-7", "--7", "-f-7", f"-{0:016}-7", f"0-{NONCE}-7":
        s.file(6).rename(s.dir / (s.id + suffix))
    if os.geteuid() == 0:
        os.chown(s.file(7), 65534, 65534)
    before = set(s.dir.iterdir())
    with living.open("a"):
        assert s.reports() == [] and set(s.dir.iterdir()) == before
        for path in before:
            os.utime(path, (0, 0), follow_symlinks=False)
        assert s.reports() == []
    assert before - set(s.dir.iterdir()) == {empty, foreign, copy, longer, linked}
    assert s.run() == f"session {UNUSED + 4} of cell {s.id}: already gone\n"


@case
def many_files(shared):
    """two reapers report each file of a large directory exactly once"""
    s = Scene(shared)
    count = 20000 if cases.NIGHTLY or cases.LONG else 300
    for i in range(count):
        s.file(i)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        both = [pool.submit(s.reports) for _ in range(2)]
    assert sorted(r["session"] - UNUSED for f in both for r in f.result()) == list(range(count))


@case
def follow(shared):
    """a follower reports each death, even in a replaced directory and when it is stopped"""
    s = Scene(shared)
    s.dir.rmdir()
    p = s.follow()
    for _ in range(2):
        p.send_signal(signal.SIGIO)
        kill(s.hold())
        assert "error" not in json.loads(p.stdout.readline()) and s.is_free()
        s.dir.rmdir()
        s.dir.mkdir()
    s.file(0)
    p.terminate()
    assert json.loads(p.stdout.readline())["session"] == UNUSED and p.wait(60) == 0


@case
def wrapper_is_transparent(shared):
    """the command keeps its output, status, signals and socket activation"""
    s = Scene(shared)
    s.file(0)
    assert s.run("--json", "sh", "-c", "echo x; exit 7", status=7, says=str(UNUSED)) == "x\n"
    s.run("--", "sh", "-c", "kill -IO $$", status=-signal.SIGIO)
    s.run("--", "no-such-program", status=127, says="No such file")
    masks = "grep", "^Sig[BI]", "/proc/self/status"
    assert s.run("--", *masks) == s.start(*masks).communicate()[0]
    assert s.start("sh", "-c", 'LISTEN_PID=$$ exec "$@"', "-", CHUBBY, "reap", "--",
                   "sh", "-c", "test $LISTEN_PID = $$").wait(60) == 0
    for given in "", "/dev/null/unusable":
        used = s.run("--", "sh", "-ec", 'cd "$CHUBBY_SESSION_DIR"; touch litter; pwd',
                     CHUBBY_SESSION_DIR=given, TMPDIR=str(s.dir))
        assert Path(used).parent == s.dir and not os.listdir(s.dir), used
    p = s.start(CHUBBY, "reap", "--", "sh", "-c", "trap 'exit 9' TERM; sleep 600 & echo; wait")
    p.stdout.readline()
    p.terminate()
    assert p.wait(60) == 9


# This becomes the holder after starting a daemon, which does not have the session file open. The
# daemon survives SIGTERM, and exits at the end of its input.
WITH_DAEMON = sys.executable, "-c", """
import os, signal, sys
if os.fork() != 0:
    os.execv(sys.argv[1], sys.argv[1:])
os.setsid()
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
print(os.getppid(), os.getpid(), flush=True)
signal.sigwait([signal.SIGTERM])
print("terminated", flush=True)
sys.stdin.read()
"""


@case
def wrapper_waits_for_descendants(shared):
    """no wrapper reports a holder until everything that the holder started has ended"""
    s = Scene(shared)
    for kill_after in "10m", "50ms":
        p = s.hold(CHUBBY, "reap", "--kill-after", kill_after, "--", *WITH_DAEMON)
        holder, daemon = map(int, p.stdout.readline().split())
        os.kill(holder, signal.SIGKILL)
        if kill_after == "10m":
            assert p.stdout.readline() == "terminated\n"
            p.terminate()
            s.run("--", "true")
            assert not s.is_free() and len(os.listdir(s.dir)) == 1
            p.stdin.close()
        wait_for("the report", s.is_free)
        assert processes.has_ended(daemon) and p.wait(60) == -signal.SIGKILL


@case
def other_reapers_defer_to_wrapper(shared):
    """no other form of reap reports a holder whose wrapper still waits for its descendants"""
    s = Scene(shared)
    p = s.hold(CHUBBY, "reap", "--kill-after", "10m", "--", *WITH_DAEMON)
    os.kill(int(p.stdout.readline().split()[0]), signal.SIGKILL)
    assert p.stdout.readline() == "terminated\n"
    assert s.reports(says="is using the directory") == []
    follower = s.follow()
    assert not s.is_free() and len(os.listdir(s.dir)) == 1
    kill(p)
    p.stdin.close()
    assert "error" not in json.loads(follower.stdout.readline()) and s.is_free()
    kill(follower)


@case
def wrapper_with_replaced_directory(shared):
    """a wrapper reports a holder that recreated the directory and changed its working directory"""
    s = Scene(shared)
    s.env["CHUBBY_SESSION_DIR"] = os.path.relpath(s.dir)
    script = 'cd /proc/self; rmdir "$CHUBBY_SESSION_DIR"; mkdir "$CHUBBY_SESSION_DIR"; echo $$'
    p = s.hold(CHUBBY, "reap", "--", "sh", "-ec", script + '; exec "$@"', "-")
    os.kill(int(p.stdout.readline()), signal.SIGKILL)
    assert p.wait(60) == -signal.SIGKILL and s.is_free()


@case
def killed_nested_wrappers(shared):
    """a holder below several killed wrappers is reported, and old subdirectories are removed"""
    s = Scene(shared)
    p = s.hold(*(CHUBBY, "reap", "--") * 3)
    below = processes.descendants(p.pid)
    kill(p)
    wait_for("the holder's death", lambda: all(map(processes.has_ended, below)))
    assert len(s.reports()) == 1 and s.is_free()
    for path in s.dir.rglob("*"):
        os.utime(path, (0, 0))
    assert s.reports() == [] and not os.listdir(s.dir)


@case
def killed_wrapper(shared):
    """a wrapper reaps its predecessor, even one that had to use a subdirectory"""
    s = Scene(shared)
    successors = []
    for _ in range(2):
        p = s.hold(CHUBBY, "reap", "--")
        below = processes.descendants(p.pid)
        kill(p)
        wait_for("the holder's death", lambda pids=below: all(map(processes.has_ended, pids)))
        assert not s.is_free()
        successors.append(s.start(CHUBBY, "reap", "--", "cat"))
        wait_for("the report", s.is_free)
    for p in successors:
        p.communicate(timeout=60)
    assert [os.listdir(path) for path in s.dir.iterdir()] == [[]]


@case
def process_one(shared):
    """the wrapper works as the entry point of a container"""
    first = "unshare", "--pid", "--fork", "--mount-proc", "--kill-child"
    cases.needs_permission(*first)
    s = Scene(shared)
    del s.env["CHUBBY_SESSION_DIR"]
    p = s.hold(*first, CHUBBY, "reap", "--", "sh", "-c", 'sleep 600 & exec "$@"', "-")
    [holder] = [pid for pid in processes.descendants(p.pid) if processes.name_of(pid) == "holder"]
    os.kill(holder, signal.SIGKILL)
    assert p.wait(60) == 137 and s.is_free()


@case
def several_cells(shared):
    """each report finds its cell, and a silent cell delays neither other reports nor a command"""
    s = Scene(shared)
    with cells.Cell(1, name="tokyo", tls=True, by_hand=True, lease_ms=cells.SHORT_LEASE_MS) as c, \
            socket.create_server(("127.0.0.1", 0)) as silent:
        table = Path(c.path("cells.conf"))
        table.write_text(f"[silent]\nservers = 127.0.0.1:{silent.getsockname()[1]}\n"
                         f"[tokyo]\nservers = {c.servers}\ntls = {c.env['CHUBBY_TLS']}\n"
                         f"[alias]\nservers = {s.c.servers}\nid = {s.id}\n", encoding="utf-8")
        s.env["CHUBBY_CELLS"] = str(table)
        ids = s.id, c.status()["cell_id"]
        s.file(0, cell_id="ab" * 16)
        p = s.follow()
        for cell_id in ids:
            s.file(1, cell_id=cell_id)
            assert json.loads(p.stdout.readline()) == {"cell_id": cell_id, "session": UNUSED + 1,
                                                       "ended": False}
        kill(p)
        s.file(2, cell_id="ab" * 16)
        s.run("--timeout", "100ms", status=69, says="so it will expire")
        s.file(3, cell_id="ab" * 16)
        p = s.start(CHUBBY, "reap", "--", "sh", "-c", "trap '' TERM; echo started >&2; exit 3")
        assert p.stderr.readline() == "started\n"
        wait_for("the interrupted wrapper to exit", lambda: p.terminate() or p.poll() is not None)
        assert p.returncode == 3 and "interrupted" in p.stderr.read()


@case
def dead_master(shared):
    """a report reaches the next master"""
    with cells.Cell(3, by_hand=True, lease_ms=cells.SHORT_LEASE_MS) as c:
        s = Scene((c, shared[1]))
        kill(s.hold())
        c.kill(c.wait_master())
        assert len(s.reports()) == 1 and not s.holders()
