"""The log of a replica as operators read it: its form, the story of an election, what slow changes
waited for, and settings that are read again while it runs. And `chubbyd run --check`."""
import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time

from lib import cases, ports
from lib import cell as cells
from lib.cases import case

NOBODY = 65534
LINE = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z (ERROR|WARNING|INFO|DEBUG) \S")


@case
def election():
    """Each line has its time and level, and an election is told by those who saw it"""
    with cells.Cell(3) as cell:
        master = cell.wait_master()
        other, third = (i for i in (1, 2, 3) if i != master)
        cell.hold_restarts()
        cell.kill(master)
        new = cell.wait_master(other_than=master)
        cells.wait_for("the new one to tell", lambda: re.search(
            r"this replica is the master now, in epoch \d+; there was none for \d+ ms",
            cell.log(new)))
        follower = other if new == third else third
        cells.wait_for("the other one to tell", lambda: re.search(
            rf"replica {new} is the master now", cell.log(follower)))
        for line in cell.log(new).splitlines():
            assert LINE.match(line), line
        cell.kill(new)
        cells.wait_for("the last one to say whom it misses", lambda: re.search(
            r"WARNING there has been no master for \d+ s: this replica reaches 1 of 3 .*2 are "
            r"needed; not reached: \d, \d", cell.log(follower)))
        cell.allow_restarts()


@case
def slow():
    """A change that takes long is logged with what it waited for, once in a while"""
    # No other change must be slow, also on a busy machine, and the master must outlast this one.
    with cells.Cell(3, ["--slow-ms", "1500"], lease_ms=6000) as cell:
        master = cell.wait_master()
        others = [i for i in (1, 2, 3) if i != master]
        with subprocess.Popen([cells.CHUBBY, "lock", "/ls/local/a b", "--", "sh", "-c",
                               "echo; exec cat"], env=cell.env, stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as holder:
            assert holder.stdout.readline() == b"\n", "the lock was not granted"
            for i in others:
                cell.pause(i)
            holder.stdin.close()
            try:
                cells.wait_for("the release to reach the master",
                               lambda: cell.metrics(master)["pending_calls"])
                slow_at = time.monotonic() + 2
                cells.wait_for("the release to be slow", lambda: time.monotonic() > slow_at)
            finally:
                for i in others:
                    cell.resume(i)
        said = cells.wait_for("the log to tell", lambda: [
            x for x in cell.log(master).splitlines() if " slow: " in x])
        assert "waited for the answers of the other replicas" in said[0], said
        assert len(said) == 1, said


@case
def forms():
    """The journal gets priorities and no time; JSON is JSON whatever a line holds"""
    with tempfile.TemporaryDirectory() as at:
        path = os.path.join(at, "quote\"back\\slash")
        command = [cells.CHUBBYD, "run", "--data", path]
        with open(os.path.join(at, "out"), "w+", encoding="utf-8") as out:
            s = os.fstat(out.fileno())
            env = dict(os.environ, JOURNAL_STREAM=f"{s.st_dev}:{s.st_ino}")
            subprocess.run(command, env=env, stderr=out, timeout=30, check=False)
            out.seek(0)
            assert out.read().startswith(f"<3>{path} holds no replica"), "for the journal"
        env["JOURNAL_STREAM"] = "1:1"  # of somebody who redirected standard error since
        r = subprocess.run(command, env=env, capture_output=True, text=True, timeout=30,
                           check=False)
        assert LINE.match(r.stderr), r.stderr
        r = subprocess.run([*command, "--log-format", "json"], capture_output=True, text=True,
                           timeout=30, check=False)
        line = json.loads(r.stderr)
        assert line["level"] == "error" and line["message"].startswith(path), line


def made(at, base):
    """The directory of a cell of one replica."""
    subprocess.run([cells.CHUBBYD, "init", "--cell", "local", "--replica",
                    f"1=127.0.0.1:{base + 1},127.0.0.1:{base + 101},127.0.0.1:{base + 201}",
                    "--out", at], check=True, stdout=subprocess.DEVNULL)
    return os.path.join(at, "1")


def check(*options):
    r = subprocess.run([cells.CHUBBYD, "run", "--check", *options], capture_output=True, text=True,
                       timeout=30, check=False)
    return r.returncode, r.stdout + r.stderr


def files(directory):
    found = {}
    for name in os.listdir(directory):
        s = os.stat(os.path.join(directory, name))
        found[name] = (s.st_ino, s.st_size, s.st_mtime_ns)
    return found


@case
def checked():
    """--check says whether a replica would start, also beside one that runs, and changes nothing"""
    base = ports.free_base(1)
    with tempfile.TemporaryDirectory() as at:
        data = made(os.path.join(at, "c"), base)
        before = files(data)
        status, said = check("--data", data)
        assert status == 0 and "it would start" in said and "replica 1 of cell local" in said, said
        assert files(data) == before, "something was changed"
        with subprocess.Popen([cells.CHUBBYD, "run", "--data", data],
                              stderr=subprocess.DEVNULL) as p:
            cells.wait_for("it to run", lambda: "it runs now" in check("--data", data)[1])
            cells.wait_for("its ports", lambda: check("--data", data)[1].count("in use") == 3)
            assert check("--data", data)[0] == 0
            # Another directory for the same ports would not start.
            other = made(os.path.join(at, "d"), base)
            status, said = check("--data", other)
            assert status == 1 and "stop the other process" in said, said
            p.terminate()
        for options, word in {
                ("--data", at): "holds no replica",
                ("--data", data, "--tls", at, "--tls-peer", at): "tls.crt"}.items():
            status, said = check(*options)
            assert status == 1 and word in said and "would not start" in said, (options, said)
        assert check("--data", data, "--lease-ms", "1")[0] == 64
        # What a replica does besides keeps it from nothing.
        status, said = check("--data", data, "--audit-log", "/nowhere/log", "--backup-directory",
                             "/nowhere")
        assert status == 0 and said.count("there would be none, since /nowhere") == 2, said


LOCKS_COME_AND_GO = """
import fcntl, tempfile
files = [tempfile.TemporaryFile() for _ in range(60)]
while True:
    for how in fcntl.LOCK_EX, fcntl.LOCK_UN:
        for f in files:
            fcntl.lockf(f, how)
"""


@case
def checked_among_locks():
    """--check finds the running replica while other programs lock and unlock their own files"""
    with cells.Cell(1) as c, subprocess.Popen([sys.executable, "-c", LOCKS_COME_AND_GO]) as other:
        try:
            for _ in range(200):
                said = check("--data", os.path.join(c.data, "1"))[1]
                assert "it runs now" in said, said
        finally:
            other.kill()


@case
def for_whom():
    """--check by root judges for the user who owns the data, as the service would start"""
    cases.needs_root("judge for another user")
    base = ports.free_base(1)
    with tempfile.TemporaryDirectory() as at:
        os.chmod(at, 0o755)
        data, settings = made(os.path.join(at, "c"), base), os.path.join(at, "conf")
        with open(settings, "w", encoding="utf-8") as f:
            f.write(f"[chubbyd]\ndata = {data}\n")
        os.chmod(settings, 0o600)
        assert check("--config", settings)[0] == 0
        os.chmod(os.path.dirname(data), 0o755)
        shutil.chown(data, NOBODY)
        status, said = check("--config", settings)
        assert status == 1 and f"{settings} cannot be read: Permission denied" in said, said
        assert "The files belong to user root" in said and f"chown -R nobody {data}" in said, said
        for name in os.listdir(data):
            shutil.chown(os.path.join(data, name), NOBODY)
        os.chmod(settings, 0o644)
        status, said = check("--config", settings)
        assert status == 0 and "judged for nobody" in said, said


@case
def reload():
    """SIGHUP applies what a running replica can, and names what needs a restart"""
    base = ports.free_base(1)
    with tempfile.TemporaryDirectory() as at:
        data = made(os.path.join(at, "c"), base)
        shelf, settings = os.path.join(at, "shelf"), os.path.join(at, "conf")
        os.mkdir(shelf)

        def write(*lines):
            with open(settings, "w", encoding="utf-8") as f:
                f.write("\n".join(["[chubbyd]", f"data = {data}", *lines]) + "\n")
        write()
        path = os.path.join(at, "log")
        with open(path, "w", encoding="utf-8") as out:
            p = subprocess.Popen([cells.CHUBBYD, "run", "--config", settings], stderr=out)

        def said(words):
            with open(path, encoding="utf-8") as f:
                return words in f.read()
        try:
            cells.wait_for("it to serve", lambda: said("is the master now"))
            write("lease-ms = 900", "log-level = debug", f"backup-directory = {shelf}",
                  "backup-every = 1s", "backup-keep = 1")
            p.send_signal(signal.SIGHUP)
            cells.wait_for("what was applied", lambda: said(
                "read the settings again: applied backup-directory, backup-every, backup-keep, "
                "log-level"))
            cells.wait_for("what was not applied", lambda: said(
                "WARNING settings that need a restart: lease-ms"))
            again = subprocess.run([cells.CHUBBYD, "reload", str(p.pid)], capture_output=True,
                                   text=True, timeout=60, check=False)
            assert again.returncode == 0 and "it would start" in again.stdout, again
            # The replica must have read the file before it is written again.
            cells.wait_for("the second time", lambda: said("read the settings again: nothing new"))
            cells.wait_for("a backup", lambda: os.listdir(shelf))
            write("leash = 1")
            # Who reloads is told what the next start would not survive.
            again = subprocess.run([cells.CHUBBYD, "reload", str(p.pid)], capture_output=True,
                                   text=True, timeout=60, check=False)
            assert again.returncode == 64 and "leash" in again.stderr, again
            cells.wait_for("the refusal", lambda: said("ERROR the settings stay as they are: "))
            write()
            p.send_signal(signal.SIGHUP)
            cells.wait_for("the third time", lambda: open(path, encoding="utf-8").read().count(
                "read the settings again") == 3)
            assert p.poll() is None
        finally:
            p.terminate()
            assert p.wait(30) == 0


@case
def under_nohup():
    """Under nohup, which leaves it ignored, SIGHUP has the settings read again as well"""
    with cells.Cell(1, inside=lambda _: ["nohup"], started=False) as c:
        c.start(1, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)
        c.wait_logged(1, "is the master now")
        p = c.running[1]
        for times in (1, 2):
            p.send_signal(signal.SIGHUP)
            c.wait_logged(1, "read the settings again", times)
        p.terminate()
        assert p.wait(30) == 0


@case
def another_signal():
    """SIGUSR1, by which other programs are told to open their logs anew, changes nothing"""
    with cells.Cell(1, by_hand=True) as c:
        p = c.running[1]
        p.send_signal(signal.SIGUSR1)
        p.terminate()
        assert p.wait(30) == 0


@case
def without_a_disk():
    """Who waits to be admitted with a new disk ends when he is told to, also as a replica that
    found its disk empty when it began anew, and had blocked the signals before"""
    def block():
        signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGTERM, signal.SIGINT})
    with tempfile.TemporaryDirectory() as at, socket.socket() as nobody:
        nobody.bind(("127.0.0.1", 0))
        path, address = os.path.join(at, "log"), f"127.0.0.1:{nobody.getsockname()[1]}"
        with open(path, "w", encoding="utf-8") as out, subprocess.Popen(
                [cells.CHUBBYD, "run", "--data", os.path.join(at, "c"), "--join", address,
                 "--advertise-peer", address], stderr=out, preexec_fn=block) as p:
            try:
                cells.wait_for("it to ask", lambda: "asking to be admitted" in open(
                    path, encoding="utf-8").read())
                p.terminate()
                assert p.wait(30) == -signal.SIGTERM
            finally:
                p.kill()


@case
def out_of_memory_in_any_thread():
    """the network threads can run the SIGSEGV handler that logs a failed allocation in gRPC"""
    def masks():
        found = []
        for thread in pathlib.Path(f"/proc/{c.pid(1)}/task").iterdir():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                found += re.findall(r"(?s)^Name:\t(?:default-executo|event_engine).*SigBlk:\t(\w+)",
                                    (thread / "status").read_text())
        return [int(mask, 16) for mask in found]

    with cells.Cell(1) as c:
        for mask in cells.wait_for("a thread of gRPC", masks):
            assert mask & 1 << signal.SIGTERM - 1, hex(mask)
            assert not mask & 1 << signal.SIGSEGV - 1, hex(mask)
