"""Runs the commands, crontabs and programs of docs/migrating.md, and checks what it says of them.
"""
import contextlib
import os
import re
import signal
import socket
import subprocess
import tempfile
import textwrap
from typing import Iterator

import world
from world import cells, ended, wait_for

from lib import cases
from lib.cases import case

with open(f"{world.ROOT}/docs/migrating.md", encoding="utf-8") as f:
    PAGE = f.read()
TOOLS = os.path.dirname(cells.CHUBBY)
JOB = "/ls/local/job"
ELECTION = "/ls/local/shop/scheduler"
# The job notes each run, and lasts until its input ends.
SCRIPT = '#!/bin/sh\necho "$CHUBBY_FENCING_TOKEN" >>runs\ncat\nexit "${STATUS:-0}"\n'

cases.share(world.running)


def blocks(language: str) -> list[str]:
    return [textwrap.dedent(b) for b in re.findall(rf"(?ms)^ *```{language}\n(.*?)^ *```", PAGE)]


def commands() -> list[str]:
    """Returns the whole commands that stand in tables and sentences."""
    return re.findall(r"`(chubby [^`]*/ls/local[^`]*)`", PAGE)


class Home:
    """A user's directory with the job in it."""

    def __init__(self, directory: str, stack: contextlib.ExitStack) -> None:
        self.directory, self.stack = directory, stack
        self.env = dict(os.environ, PATH=f"{TOOLS}:{os.environ['PATH']}")
        for name, text in ("job", SCRIPT), ("runs", ""):
            with open(f"{directory}/{name}", "w", encoding="ascii") as file:
                file.write(text)
        os.chmod(f"{directory}/job", 0o755)

    def start(self, line: str, **more: str) -> subprocess.Popen[str]:
        process = subprocess.Popen(["sh", "-c", line], cwd=self.directory, env=self.env | more,
                                   stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                   stderr=subprocess.PIPE, text=True)
        self.stack.callback(process.stdin.close)
        return process

    def run(self, line: str, status: int = 0, **more: str) -> str:
        try:
            return ended(self.start(line, **more), status)[0]
        except AssertionError as error:
            raise AssertionError(f"$ {line}: {error}") from None

    def runs(self) -> list[str]:
        """Returns the token of each run of the job."""
        with open(f"{self.directory}/runs", encoding="ascii") as file:
            return file.read().splitlines()

    def hold(self, line: str) -> subprocess.Popen[str]:
        before = len(self.runs())
        process = self.start(line)
        wait_for(f"the job of {line}", lambda: len(self.runs()) > before)
        return process


@contextlib.contextmanager
def home() -> Iterator[Home]:
    with tempfile.TemporaryDirectory() as directory, contextlib.ExitStack() as stack:
        yield Home(directory, stack)


@case
def every_command() -> None:
    """each command of the tables and sentences runs the job under a lock, and passes its status"""
    assert len(commands()) >= 20, commands()
    with home() as h:
        for line in commands():
            if "./job" not in line:
                h.run(line)
                continue
            before = len(h.runs())
            h.run(line, 42, STATUS="42")
            h.run(line)
            tokens = h.runs()[before:]
            assert len(tokens) == 2 and all(t.isdigit() for t in tokens), (line, tokens)


@case
def statuses() -> None:
    """the statuses of the page are true, and the job runs only where the page says so"""
    with home() as h, socket.socket() as deaf:
        deaf.bind(("127.0.0.1", 0))
        path = world.path()
        holder = h.hold(f"chubby lock {path} -- ./job")
        h.run(f"chubby lock --try {path} -- ./job", 75)
        h.run(f"chubby lock --timeout 0 {path} -- ./job", 75)
        h.run(f"chubby lock --try -E 1 {path} -- ./job", 69,
              CHUBBY_SERVERS=f"127.0.0.1:{deaf.getsockname()[1]}")
        h.run("chubby lock /ls/local/missing/job -- ./job", 2)
        h.run(f"chubby lock {JOB} -- chubby lock {JOB} -- ./job", 64)
        assert len(h.runs()) == 1
        world.cell.chubby("put", path, "A lock does not keep writers out.")
        world.revoke(path)
        holder.wait(world.PATIENCE_S)
        ended(holder, 76)


@case
def cron_job() -> None:
    """in cron's environment, each step of the move excludes the step before and the one after"""
    old, both, new, once = [line.split(None, 5)[5] for line in blocks("crontab")]
    with home() as h:
        settings = h.run(blocks("sh")[0]).splitlines()
        h.env = dict((s.split("=", 1) for s in settings), HOME=h.directory, SHELL="/bin/sh")
        for first, second in (old, both), (both, old), (both, new), (new, both), (new, new):
            holder = h.hold(first)
            h.run(second, 1)
            ended(holder)
        assert len(h.runs()) == 5
        holder = h.hold(old)
        h.run(new)  # The page warns of this gap.
        ended(holder)
        assert len(h.runs()) == 7
        h.run(once, 3, STATUS="3")
        world.together(3, lambda _: h.run(once))
        assert len(h.runs()) == 9


def programs() -> list[str]:
    """Returns the programs of the page that use chubby."""
    election, lock = [b for b in blocks("python") if "import chubby" in b]
    return [election, lock]


def candidates() -> int:
    return sum(len(x["holders"]) + x["waiter_count"] for x in world.cell.locks(ELECTION))


@case
def election() -> None:
    """of two candidates one leads, the other follows after Ctrl-C, and stands again after a loss"""
    # The lock-delay after the revoke would only make the test longer.
    quick = programs()[0].replace("gethostname())", "gethostname(), lock_delay=0)")
    with home() as h:
        def candidate(source: str, count: int) -> subprocess.Popen[str]:
            process = world.python(f"import signal; signal.alarm({world.PATIENCE_S})\n{source}")
            h.stack.callback(process.kill)
            wait_for("the candidate", lambda: candidates() == count)
            return process

        def token(process: subprocess.Popen[str]) -> int:
            return int(process.stdout.readline().removeprefix("leading with token"))

        first, second = candidate(programs()[0], 1), candidate(quick, 2)
        earlier = token(first)
        leader, who = [h.run(line) for line in blocks("sh")[2].splitlines()]
        assert leader.strip() == socket.gethostname(), leader
        assert str(first.pid) in who and str(second.pid) in who, who
        first.send_signal(signal.SIGINT)
        ended(first, -signal.SIGINT)
        later = token(second)
        assert later > earlier
        world.revoke(ELECTION)
        wait_for("a new term", lambda: token(second) > later)
        second.send_signal(signal.SIGINT)
        ended(second, -signal.SIGINT)
    # The test `export` runs the second block's command against ZooKeeper.
    assert len(blocks("sh")) == 3, "the page has a block of commands that no test runs"


@case
def instead_of_redis() -> None:
    """the program works if the lock is free, and does nothing if it is busy"""
    assert "working with token" in ended(world.python(programs()[1]))[0]
    with home() as h:
        holder = h.hold(f"chubby lock {JOB} -- ./job")
        assert ended(world.python(programs()[1])) == ("", "")
        ended(holder)
