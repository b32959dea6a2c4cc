"""The session files of libchubby and the tool stay open exactly as long as their holder lives."""
import contextlib
import fcntl
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import textwrap

from lib import cases, processes
from lib import cell as cells
from lib.cases import case
from lib.doctor import doctor, found, has_advice

PRELUDE = """
import ctypes, gc, os, signal, sys, threading, chubby
PATH, DIRECTORY = sys.argv[1], os.environ["CHUBBY_SESSION_DIR"]
def step():
    os.write(1, b"%d\\n" % os.getpid())
    os.read(0, 1)
"""
HOLD = "client = chubby.Client(); hold = client.lock(PATH).acquire()\n"
CONNECT = """
library, cell = ctypes.CDLL(os.environ["CHUBBY_LIBRARY"]), ctypes.c_void_p()
assert library.chubby_connect(None, ctypes.byref(cell), None) == 0
assert os.listdir(DIRECTORY)
"""

cases.side_by_side(3)


@cases.share
def one_cell():
    cells.needs_plain_build("Python cannot load")
    return cells.Cell(1)


def has_writer(path):
    with open(path, "rb") as file:
        try:
            fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_RDLCK)
        except BlockingIOError:
            return True
    return False


class Holder(contextlib.ExitStack):
    """A process with its own directory. At each step it prints a line and waits for a byte."""

    def __init__(self, c):
        super().__init__()
        self.room = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(dir="/dev/shm")))
        self.directory = self.room / "sessions"
        self.directory.mkdir()
        self.path = f"/ls/local/{self.room.name}"
        self.env = dict(c.env, CHUBBY_SESSION_DIR=str(self.directory),
                        PYTHONPATH=f"{cells.TOP}/libchubby/python",
                        CHUBBY_LIBRARY=f"{cells.BUILD}/libchubby/libchubby.so")
        self.process = None

    def start(self, *command):
        self.process = self.enter_context(subprocess.Popen(
            command, env=self.env, cwd=self.room, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            bufsize=0))
        self.callback(self.process.kill)
        return self.line()

    def python(self, *parts):
        script = PRELUDE + "".join(map(textwrap.dedent, parts))
        return int(self.start(sys.executable, "-c", script, self.path))

    def line(self):
        line = self.process.stdout.readline()
        assert line, "the holder has ended"
        return line

    def step(self):
        self.process.stdin.write(b"\n")
        return self.line()

    def files(self):
        return list(self.directory.iterdir())

    def open_file(self):
        (file,) = self.files()
        assert file.read_text() and has_writer(file)
        return file

    def await_death(self):
        (file,) = self.files()
        cells.wait_for("the last writer to end", lambda: not has_writer(file))
        assert file.read_text()


@case
def hung_disk(c):
    """a hung disk blocks neither locking nor closing, and a late file never gets contents"""
    for is_late in True, False:
        with Holder(c) as h:
            hung = h.room / "hung"
            h.env.update(cells.preloading(f"{cells.BUILD}/test/cell/libhung_disk_shim.so"),
                         HUNG_DISK=str(hung))
            if is_late:
                hung.touch()
            h.python("import time; began = time.monotonic()\n", HOLD,
                     f"assert not {is_late} or time.monotonic() - began > 1.5\n",
                     "step(); client.close(); step()")
            if not is_late:
                hung.touch()
                h.step()
                h.open_file()
            hung.unlink()
            cells.wait_for("the removal", lambda: not h.files())


@case
def contents(c):
    """the file names the cell, the session, the boot and itself; closing empties and removes it"""
    with Holder(c) as h:
        h.env["CHUBBY_SESSION_DIR"] = "sessions"
        h.python("os.umask(0o777)\n", HOLD, "os.chdir('/'); step(); client.close(); step()")
        file = h.open_file()
        session = c.locks(h.path)[0]["holders"][0]["session"]
        assert file.match(f"{c.status()['cell_id']}-{'[0-9a-f]' * 16}-{session}"), file
        boot = pathlib.Path("/proc/sys/kernel/random/boot_id").read_text("ascii").strip()
        about = file.stat()
        assert file.read_text() == f"{boot} {about.st_dev} {about.st_ino}\n"
        assert about.st_mode & 0o777 == 0o600
        os.link(file, h.room / "link")
        h.step()
        assert not h.files() and not (h.room / "link").read_text()
        assert not has_writer(h.room / "link")


@case
def next_session(c):
    """a session that the cell ends loses its file, and the next session gets another"""
    for first in "client = chubby.Client(); client.exists(PATH)\n", HOLD:
        with Holder(c) as h:
            h.python(first, """
                step()
                try:
                    client.exists(PATH)
                except chubby.SessionExpired:
                    pass  # Python may learn about the end later than the C library.
                client.lock(PATH + "-2").acquire(); step()
                """)
            old = h.open_file()
            c.chubby("session", "end", old.name.split("-")[2])
            cells.wait_for("the removal", lambda: not h.files())
            h.step()
            assert h.open_file() != old


@case
def threads_and_tasks(c):
    """sessions that threads and asyncio open concurrently each have a file while they hold"""
    with Holder(c) as h:
        h.python("""
            import asyncio, chubby.aio, concurrent.futures
            clients = [chubby.Client() for _ in range(8)]
            with concurrent.futures.ThreadPoolExecutor(8) as pool:
                list(pool.map(lambda c: c.lock(f"{PATH}-{id(c)}").acquire(), clients))
            async def main():
                async with chubby.aio.Client() as client, client.lock(PATH):
                    step()
            asyncio.run(main())
            """)
        assert [has_writer(file) for file in h.files()] == [True] * 9
        h.process.communicate()
        assert not h.files()


@case
def living_holders(c):
    """garbage collection, unloading, and children that connect and exit leave the file open"""
    for script in (HOLD + "del client, hold; gc.collect()",
                   CONNECT + "import _ctypes; _ctypes.dlclose(library._handle)",
                   CONNECT + "if not os.fork(): library.chubby_disconnect(cell); sys.exit()\n"
                   "os.wait()",
                   HOLD + textwrap.dedent("""
                       import multiprocessing
                       def work():
                           client.lock(PATH + "-child").acquire()
                           assert len(os.listdir(DIRECTORY)) == 2
                       child = multiprocessing.get_context("fork").Process(target=work)
                       child.start(); child.join()
                       assert child.exitcode == 0""")):
        with Holder(c) as h:
            h.python(script, "\nstep()")
            h.open_file()
            h.process.kill()
            h.await_death()


@case
def daemonizing(c):
    """a fork keeps the file open after its parent's exit, even if it closes all descriptors"""
    with Holder(c) as h:
        pid = h.python(CONNECT, """
            if os.fork():
                sys.exit()
            os.setsid(); os.closerange(3, 1024); step()
            """)
        assert h.process.wait() == 0
        h.open_file()
        os.kill(pid, signal.SIGKILL)
        h.await_death()


@case
def exec_is_an_exit(c):
    """a program that replaces the holder does not inherit the file"""
    with Holder(c) as h:
        h.python(HOLD, "os.execlp('sh', 'sh', '-c', 'echo $$; read line')")
        h.await_death()


@case
def abandoned(c):
    """a session that is left to expire has no file, also after an exit with a busy thread"""
    with Holder(c) as h:
        h.python(CONNECT, "library.chubby_abandon(cell); step()")
        assert not h.files()
    with Holder(c) as h:
        h.python(f"""
            def work():
                {HOLD}
                ready.set(); threading.Event().wait()
            ready = threading.Event()
            threading.Thread(target=work, daemon=True).start()
            ready.wait(); step()
            """)
        h.open_file()
        h.process.communicate()
        assert not h.files()


@case
def reused_descriptor(c):
    """closing does not truncate or close a file that has taken over the descriptor's number"""
    with Holder(c) as h:
        (h.room / "data").write_text("precious")
        h.python(HOLD, """
            (fd,) = [n for n in range(100) if DIRECTORY in os.path.realpath(f"/proc/self/fd/{n}")]
            os.dup2(os.open("data", os.O_RDWR), fd)
            client.close()
            assert os.read(fd, 100) == b"precious"
            step()
            """)
        assert not h.files()


@case
def commands(c):
    """commands under a lock inherit the file, and other uses of the tool create none"""
    script = "exec 3>&- 4>&- 5>&- 6>&- 7>&- 8>&- 9>&-; sleep 600 & echo $!; wait"
    for words in ("lock {}", "lock --slots 2 {}", "elect --address a:1 {}", "queue take {}",
                  "queue work {}", "shards {} 1"):
        with Holder(c) as h:
            if "queue" in words:
                c.chubby("queue", "put", h.path, "job")
            pid = int(h.start(cells.CHUBBY, *words.format(h.path).split(), "--", "sh", "-c",
                              script))
            cells.wait_for("the exec", lambda: processes.name_of(pid) == "sleep")
            assert str(h.open_file()) in [os.path.realpath(f"/proc/{pid}/fd/{n}")
                                          for n in range(40, 64)], words
            h.process.kill()
            h.process.wait()
            if not words.startswith(("queue work", "shards")):  # Their supervisors kill the rest.
                h.open_file()
                os.kill(pid, signal.SIGKILL)
            h.await_death()
    with Holder(c) as h:
        h.start(cells.CHUBBY, "lock", h.path)
        assert c.locks(h.path)[0]["holders"] and not h.files()


@case
def unusable_directory(c):
    """locks work without a usable directory, and `chubby doctor` names the cause"""
    assert all(finding["about"] != "session dir" for finding in doctor(c)[2])
    with Holder(c) as h:
        h.callback(c.env.pop, "CHUBBY_SESSION_DIR")
        (h.room / "file").touch()
        for name, cause in ("missing", "No such"), ("file", "Not a dir"), ("x" * 5000, "too long"):
            c.env["CHUBBY_SESSION_DIR"] = f"{h.room}/{name}"
            c.chubby("lock", h.path, "--", "true")
            status, _, findings = doctor(c)
            has_advice(findings)
            assert status == 1 and cause in found(findings, "session dir", "wrong")[0]["finding"]
        c.env["CHUBBY_SESSION_DIR"] = str(h.directory)
        assert found(doctor(c)[2], "session dir", "ok") and not h.files()
