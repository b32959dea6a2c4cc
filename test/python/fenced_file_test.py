"""A FencedFile refuses old tokens, alone and together with `chubby fence`."""
import contextlib
import datetime
import errno
import fcntl
import itertools
import os
import pathlib
import random
import re
import signal
import subprocess
import sys
import tempfile
import threading
import types
from unittest import mock

import world
from world import raises

import chubby

from lib import cases
from lib.cases import case

# This program adds 1 to a number under a lock, and waits for a line before it writes.
WORKER = """
import sys, chubby
count = chubby.FencedFile(sys.argv[2])
with chubby.Client(lease=3) as client, client.lock(sys.argv[1], lock_delay=0) as lock:
    token = lock.token
    number = int(count.read(token))
    print("has read")
    input()
    try:
        count.write(token, b"%d" % (number + 1))
    except chubby.StaleToken:
        print("refused")
        sys.exit(3)
"""
# The limit cuts the only write short, or the last of several, or one in the middle.
CRAMPED = """
import ctypes, errno, resource, subprocess, sys, chubby
from chubby._native import lib, size, u64
path, tool = sys.argv[1:]
def in_python(data):
    try:
        chubby.FencedFile(path).write(1, data)
    except OSError as error:
        return error.errno == errno.EFBIG
def in_c(data):
    return lib.chubby_file_write(path.encode(), b"/ls/a/b", u64(1), data, size(len(data)),
                                 ctypes.c_int64(0), None) != 0
def in_tool(data, *command):
    r = subprocess.run([tool, "fence", "write", "--token=1", path, *command], input=data,
                       capture_output=True, restore_signals=False)
    return r.returncode == 1 and b"cannot write" in r.stderr
for limit, length in (1000, 1001), (70_000, 70_001), (70_000, 300_000):
    resource.setrlimit(resource.RLIMIT_FSIZE, (limit, resource.getrlimit(resource.RLIMIT_FSIZE)[1]))
    for write in in_python, in_c, in_tool, lambda data: in_tool(data, "--", "cat"):
        assert write(bytes(length)) and open(path).read() == "old", (write, limit, length)
assert not in_c(b"fits") and open(path).read() == "fits"
"""
TALKER = """
import contextlib, os, sys, threading, chubby
def talk():
    for _ in range(300000):
        with contextlib.suppress(OSError):
            os.write(2, b"a warning")
file = chubby.FencedFile(sys.argv[1])
os.close(2)
threading.Thread(target=talk, daemon=True).start()
for token in range(1, 51):
    file.write(token, b"x")
"""

cases.share(world.running)


@contextlib.contextmanager
def new_file(**options):
    with tempfile.TemporaryDirectory(prefix="chubby-fenced-") as room:
        yield chubby.FencedFile(pathlib.Path(room, "count"), **options)


def tool(verb, file, token, *options):
    return subprocess.run([world.cells.CHUBBY, "fence", verb, file.path, "--token", str(token),
                           *options], input=b"of the tool", capture_output=True,
                          timeout=world.PATIENCE_S, check=False)


def hold(name, token):
    return types.SimpleNamespace(fence_name=name, token=token)


def names(file):
    return sorted(os.listdir(os.path.dirname(file.path)))


@case
def refusals():
    """a read raises the fence, even that of a missing file; a refused write leaves nothing"""
    with new_file() as file:
        with raises(FileNotFoundError):
            file.read(5)
        with raises(chubby.StaleToken, "4 is too old"):
            file.write(4, b"late")
        assert names(file) == ["count.fence"]
        file.write(5, b"five")
        assert file.read(2**63 - 1) == b"five"
        with raises(chubby.LockLost):
            file.read(5)
        assert names(file) == ["count", "count.fence"]


@case
def with_the_tool():
    """the package and the tool read each other's tokens"""
    with new_file() as file:
        file.write(7, b"seven")
        assert tool("write", file, 6).returncode == 3
        assert tool("read", file, 8).stdout == b"seven"
        with raises(chubby.StaleToken, "has seen 8"):
            file.write(7, b"late")


@case
def own_lock():
    """an earlier fence keeps its token and learns its lock; then other locks are refused"""
    job, disk = "/ls/berlin/jöb", "/ls/berlin/disk"
    with new_file() as file:
        fence, name = pathlib.Path(file.path + ".fence"), pathlib.Path(file.path + ".fence-name")
        fence.write_bytes(b"%020d\n" % 50)
        with raises(chubby.StaleToken):
            file.write(hold(disk, 49), b"late")
        file.write(hold(job, 50), b"fifty")
        for other in disk, "/ls/paris/jöb":
            with raises(ValueError, "guarded by the lock " + job):
                file.write(hold(other, 60), b"other")
            with raises(ValueError, "guarded by the lock " + job):
                chubby.FencedFile(file.path, lock=other).read(60)
        with raises(ValueError, "guarded by the lock " + disk):
            chubby.FencedFile(file.path, lock=disk).read(hold(job, 60))
        with mock.patch.dict(os.environ, CHUBBY_FENCE_NAME=disk, CHUBBY_FENCING_TOKEN="60"):
            with raises(ValueError, "guarded by the lock " + job):
                file.read(60)
            assert file.read(50) == b"fifty"
        with raises(chubby.StaleToken):
            file.read(49)
        assert fence.read_bytes() == b"%020d\n" % 50
        assert chubby.FencedFile(file.path, lock="/ls/local/jöb").read(51) == b"fifty"
        assert tool("read", file, 60, "--lock", disk).returncode == 64
        fence.unlink()
        assert tool("read", file, 1, "--lock", disk).returncode == 0
        with raises(ValueError, "guarded by the lock " + disk):
            file.read(hold(job, 60))
        name.write_bytes(b"job\n")
        with raises(OSError, "holds no name"):
            file.read(hold(job, 60))
        name.write_bytes(b"/ls/berlin/di")  # its writer was killed
        file.read(hold(job, 60))
        assert name.read_bytes() == job.encode() + b"\n"
        fence.unlink()
        assert file.read(hold(disk, 1)) == b"fifty"
        for bad in "job", "/ls/local/a/", "/ls/local/..", "/ls/local/a\n", "/ls/local/" + "x" * 256:
            with raises(ValueError, "full path"):
                chubby.FencedFile(file.path, lock=bad)


@case
def bad_input():
    """bad tokens, links, and a fence that holds no token change nothing"""
    with new_file() as file:
        for token, kind in (0, ValueError), (2**63, ValueError), (None, TypeError), \
                ("5", TypeError), (5.0, TypeError):
            with raises(kind, "fencing token"):
                file.write(token, b"")
        with raises(TypeError, "encode"):
            file.write(1, "text")
        assert not names(file)
        os.symlink("elsewhere", file.path)
        with raises(OSError, "is a link"):
            file.write(1, b"")
        os.unlink(file.path)
        for stored in b"5\n", b"0" * 20 + b"\r\n", b"-" + b"1" * 19 + b"\n":
            pathlib.Path(file.path + ".fence").write_bytes(stored)
            with raises(OSError, "holds no token"):
                file.write(9, b"")
            assert names(file) == ["count.fence"]


@case
def missing_directory():
    """a read that could not keep its token does not look like the read of a missing file"""
    with new_file() as file, raises(OSError, "create its directory"):
        chubby.FencedFile(file.path + "/below").read(6)


@case
def one_place():
    """each spelling of a path leads to the same file, token and lock, also after a chdir()"""
    job, start = "/ls/local/job", os.getcwd()
    with new_file() as file, tempfile.TemporaryDirectory() as elsewhere:
        room = os.path.dirname(file.path)
        os.mkdir(f"{room}/below")
        os.symlink(f"{room}/below", f"{elsewhere}/link")
        spellings = ("count", "./count", pathlib.Path("count"), "below/../count",
                     f"{elsewhere}/link/../count",
                     f"../{os.path.basename(elsewhere)}/link/../count")
        try:
            for token, spelling in zip(itertools.count(2, 2), spellings):
                os.chdir(room)
                same = chubby.FencedFile(spelling)
                os.chdir(elsewhere)
                file.write(hold(job, token), b"new")
                with raises(chubby.StaleToken):
                    same.write(token - 1, b"late")
                with raises(ValueError, "guarded by the lock " + job):
                    same.read(hold("/ls/local/other", token))
                assert same.read(token) == b"new"
                same.write(token + 1, b"newer")
                with raises(chubby.StaleToken):
                    file.read(token)
                assert file.read(token + 1) == b"newer" and os.listdir() == ["link"], spelling
        finally:
            os.chdir(start)


def fails_at(step, number, code, is_write):
    """Makes one use of a system call fail. Returns False if the call is not used that often."""
    def faulty(*arguments):
        if next(uses) == number:
            contents.append(path.read_bytes())
            raise OSError(code, "injected")
        return real(*arguments)

    module = fcntl if step == "flock" else os
    real, uses, contents = getattr(module, step), itertools.count(), []
    with new_file(lock="/ls/local/job") as file:
        path = pathlib.Path(file.path)
        file.write(5, b"old")
        try:
            with mock.patch.object(module, step, faulty):
                _ = file.write(6, b"new") if is_write else file.read(6)
        except OSError as error:
            assert error.errno == code and contents == [path.read_bytes()], (step, number, error)
            return True
    assert not contents, f"use {number} of {step}() failed with {errno.errorcode[code]}, unnoticed"
    return False


@case
def failed_steps():
    """a call stops at any system call that fails, and never goes on without the file lock"""
    faults = [(step, errno.EIO) for step in
              ("open", "flock", "read", "pread", "pwrite", "fsync", "fdatasync", "rename")]
    faults += [("flock", code) for code in
               (errno.ENOLCK, errno.EOPNOTSUPP, errno.ENOSYS, errno.EINVAL, errno.EBADF)]
    for (step, code), is_write in itertools.product(faults, (False, True)):
        number = 0
        while fails_at(step, number, code, is_write):
            number += 1
        assert number > 0 or not is_write, f"a write does not use {step}()"


@case
def full_disk():
    """contents that fit only in part never replace the file, in Python, in C and in the tool"""
    with new_file() as file:
        file.write(hold("/ls/a/b", 1), b"old")
        before = names(file)
        world.ended(world.python(CRAMPED, str(file.path), world.cells.CHUBBY))
        assert names(file) == before


@case
def closed_stderr():
    """a thread that writes to a closed standard error reaches neither the fence nor the file"""
    with new_file() as file:
        world.ended(world.python(TALKER, file.path))
        assert pathlib.Path(file.path + ".fence").read_bytes() == b"%020d\n" % 50
        assert file.read(50) == b"x"


@case
def interrupts():
    """the fence is free as soon as KeyboardInterrupt has left a call"""
    draws = random.Random(1)
    before = signal.signal(signal.SIGALRM, signal.default_int_handler)
    with new_file(timeout=0) as file, mock.patch("os.fdatasync", lambda _: None):
        file.write(1, b"x")
        for _ in range(2000):
            try:
                signal.setitimer(signal.ITIMER_REAL, draws.uniform(1e-4, 4e-4))
                for _ in range(10000):
                    file.read(1)
            except KeyboardInterrupt:
                assert file.read(1) == b"x"
    signal.signal(signal.SIGALRM, before)


@case
def unsynced_token():
    """a read syncs its token, even if an earlier one has written it and failed"""
    with new_file() as file:
        file.write(5, b"x")
        with mock.patch("os.fdatasync", side_effect=OSError), raises(OSError):
            file.read(6)
        with mock.patch("os.fdatasync") as sync:
            file.read(6)
        assert sync.called


@case
def sync_order():
    """the package and the tool sync the contents and the token, rename, and sync the directory"""
    def steps(*words):
        r = subprocess.run(["strace", "-fy", "-e", "trace=fsync,fdatasync,/^rename", *words],
                           input="new", capture_output=True, text=True, timeout=world.PATIENCE_S,
                           check=True)
        names = {os.path.basename(os.path.dirname(file.path)): "directory",
                 "count.part": "contents", "count.fence": "token"}
        return [names[synced] if synced else "rename" for synced in re.findall(
            r"sync\(\d+<.*/(count\.part|[^/>]*)[^/>]*>|rename\w*\(.*count\.part", r.stderr)]

    cases.needs("strace")
    program = "import sys, chubby; chubby.FencedFile(sys.argv[1]).write(5, b'new')"
    for words in ([sys.executable, "-c", program],
                  [world.cells.CHUBBY, "fence", "write", "--token", "5"]):
        with new_file() as file:
            taken = steps(*words, file.path)
            assert taken == ["contents", "directory", "token", "rename", "directory"], (
                words, taken)


@case
def rights():
    """a new file follows the umask, and a replaced one keeps its mode"""
    with new_file() as file:
        before = os.umask(0o027)
        try:
            file.write(1, b"new")
        finally:
            os.umask(before)
        assert os.stat(file.path).st_mode & 0o777 == 0o640
        os.chmod(file.path, 0o604)
        file.write(1, b"again")
        assert os.stat(file.path).st_mode & 0o777 == 0o604


@case
def busy():
    """a process that stands inside the fence keeps others out"""
    brief = datetime.timedelta(milliseconds=50)
    with new_file(timeout=brief) as file, open(file.path + ".fence", "wb") as fence:
        fcntl.flock(fence, fcntl.LOCK_EX)
        with raises(TimeoutError, "still locked"):
            file.write(1, b"")
        assert names(file) == ["count.fence"]


@case
def one_step():
    """no newer holder passes between the check of a token and the replacement of the file"""
    def late_rename(*paths):
        with raises(TimeoutError):
            file.read(6)
        rename(*paths)

    rename = os.rename
    with new_file(timeout=0) as file:
        with mock.patch("os.rename", side_effect=late_rename) as renamed:
            file.write(5, b"five")
        assert renamed.call_count == 1 and file.read(6) == b"five"


@case
def rivals():
    """while an old holder writes without a pause, no write follows the read of a new one"""
    def write_until_refused(token, began):
        with contextlib.suppress(chubby.StaleToken):
            for number in range(100000):
                file.write(token, b"%d" % number)
                began.set()

    with new_file(timeout=world.PATIENCE_S) as file:
        for token in range(1, 101):
            began = threading.Event()
            old = threading.Thread(target=write_until_refused, args=(token, began))
            old.start()
            assert began.wait(world.PATIENCE_S)
            seen = file.read(token + 1) if token % 4 else tool("read", file, token + 1).stdout
            old.join()
            assert pathlib.Path(file.path).read_bytes() == seen, cases.violated("a stale write")


@case
def paused():
    """a holder that is paused beyond its lease cannot write"""
    path = world.path()
    with new_file() as file, chubby.Client() as client:
        pathlib.Path(file.path).write_bytes(b"100")
        worker = world.python(WORKER, path, file.path)
        try:
            assert worker.stdout.readline() == "has read\n"
            worker.send_signal(signal.SIGSTOP)
            with client.lock(path) as lock:
                file.write(lock.token, b"%d" % (int(file.read(lock.token)) + 10))
        finally:
            worker.send_signal(signal.SIGCONT)
        worker.stdin.write("\n")
        assert world.ended(worker, 3)[0] == "refused\n"
        assert pathlib.Path(file.path).read_bytes() == b"110", cases.violated("a stale write")
