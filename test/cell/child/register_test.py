"""`chubby register` lists a server only while it can serve."""
import contextlib
import os
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from lib import cell as cells
from lib.cases import HANG_S, case, share
from lib.cell import wait_for

# Prints the name of each signal, and exits after SIGUSR1.
SERVER = """
from signal import *
wanted = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1}
pthread_sigmask(SIG_BLOCK, wanted)
print("started", flush=True)
while (number := sigwait(wanted)) != SIGUSR1:
    print(number.name, flush=True)
"""


@share
@contextlib.contextmanager
def cell():
    with cells.Cell(replicas=1) as c:
        yield c


def default_signals():
    for number in signal.SIGHUP, signal.SIGINT, signal.SIGQUIT:
        signal.signal(number, signal.SIG_DFL)


class Member:
    def __init__(self, c, *options, command=("--", sys.executable, "-c", SERVER)):
        self.c, self.directory = c, Path(tempfile.mkdtemp(dir=c.data))
        self.path = f"/ls/local/{self.directory.name}"
        with open(self.directory / "out", "wb") as out, open(self.directory / "err", "wb") as err:
            self.process = subprocess.Popen(
                [cells.CHUBBY, "register", "--lease", "60", *options, self.path, "a:1", *command],
                env=c.env, cwd=self.directory, stdout=out, stderr=err, start_new_session=True,
                preexec_fn=default_signals)
        self.send = self.process.send_signal
        if command:
            self.wait_signals()

    def read(self, name):
        file = self.directory / name
        return file.read_text() if file.exists() else ""

    def wait_signals(self, *names):
        wait_for(f"the signals {names}", lambda: self.read("out").split() == ["started", *names])

    def is_listed(self):
        return self.c.chubby("members", self.path).stdout != ""

    def wait_listed(self, wanted):
        wait_for(f"listed: {wanted}", lambda: self.is_listed() == wanted)

    def end(self, number=signal.SIGUSR1):
        self.send(number)
        assert self.process.wait(HANG_S) == 0, self.read("err")


@case
def withdraws(c):
    """a stop signal withdraws the entry while the server still runs, but SIGHUP does not"""
    for number, drain in (signal.SIGTERM, "0"), (signal.SIGINT, "0"), (signal.SIGQUIT, "200ms"):
        m = Member(c, "--drain", drain)
        m.send(signal.SIGHUP)
        m.wait_signals("SIGHUP")
        assert m.is_listed()
        m.send(number)
        m.wait_signals("SIGHUP", number.name)
        m.wait_listed(False)
        m.end()


@case
def drain(c):
    """the drain delays only the stop signal, and a second one skips it"""
    m = Member(c, "--drain", "1h")
    m.send(signal.SIGTERM)
    m.wait_listed(False)
    m.send(signal.SIGHUP)
    m.wait_signals("SIGHUP")
    m.send(signal.SIGTERM)
    m.wait_signals("SIGHUP", "SIGTERM")
    m.end()


@case
def group_signal(c):
    """Ctrl-C withdraws the entry, and the drain does not outlast the server"""
    m = Member(c, "--drain", "1h")
    os.killpg(m.process.pid, signal.SIGINT)
    m.wait_signals("SIGINT")
    m.wait_listed(False)
    m.end()


@case
def health(c):
    """the entry follows the check, and a hung check is killed with its children"""
    m = Member(c, "--check-every", "1s", "--check",
               "if [ -e hung ]; then sleep 600 & echo $! >>pids; wait; fi; test -e ready")
    wait_for("failed checks", lambda: "unlisted" in m.read("err"))
    assert not m.is_listed()
    (m.directory / "ready").touch()
    m.wait_listed(True)
    (m.directory / "hung").touch()
    child = wait_for("a hung check", lambda: m.read("pids").split())[0]
    m.wait_listed(False)
    wait_for("the end of its child", lambda: not os.path.exists(f"/proc/{child}"))
    (m.directory / "hung").unlink()
    m.wait_listed(True)
    m.end()


@case
def one_failure(c):
    """one failed check withdraws nothing; checks and the drain also work without a command"""
    m = Member(c, "--drain", "1h", "--check-every", "4s", "--check",
               "echo >>runs; test $(wc -l <runs) != 2", command=())
    wait_for("three checks", lambda: len(m.read("runs")) >= 3)
    m.wait_listed(True)
    assert "unlisted" not in m.read("err")
    m.send(signal.SIGTERM)
    m.wait_listed(False)
    assert m.process.poll() is None
    m.end(signal.SIGTERM)


@case
def outage(c):
    """neither an outage nor a running check blocks signals, and --start-anyway publishes later"""
    members = [Member(c), Member(c, "--check", "sleep 600", "--check-every", "1h")]
    c.pause(1)
    try:
        late = Member(c, "--start-anyway")
        members.append(Member(c, "--start-anyway", "--timeout", "600"))
        refused = Member(c, "--check", "true", "--timeout", "1", command=())
        assert refused.process.wait(HANG_S) == 69
        for m in members:
            m.send(signal.SIGTERM)
        for m in members:
            m.wait_signals("SIGTERM")
            m.end()
    finally:
        c.resume(1)
    late.wait_listed(True)
    late.end()
