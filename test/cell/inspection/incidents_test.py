"""The commands of docs/inspection.md explain staged incidents on a terminal of 80 columns."""
import contextlib
import fcntl
import os
import pty
import re
import shlex
import signal
import struct
import subprocess
import termios
import threading

from lib import cases
from lib import cell as cells
from lib.cases import case

TEAM = "/ls/local/billing"
LOCK = f"{TEAM}/invoices"

cases.side_by_side(3)


def commands(heading):
    with open(os.path.join(cells.TOP, "docs", "inspection.md"), encoding="utf-8") as f:
        section = f.read().split(f"\n## {heading}")[1].split("\n## ")[0]
    return [shlex.split(line) for line in re.findall(r"(?m)^\$ chubby (.*)", section)]


def on_terminal(c, words, *wanted):
    """Runs the tool until its output has all these texts."""
    ours, theirs = pty.openpty()
    fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack("4H", 40, 80, 0, 0))
    p = subprocess.Popen([cells.CHUBBY, *words], env=dict(c.env_for(*words), TERM="xterm"),
                         stdin=theirs, stdout=theirs, stderr=theirs)
    os.close(theirs)
    watchdog = threading.Timer(cases.HANG_S, p.kill)
    watchdog.start()
    said = ""

    def missing():
        flat = " ".join(said.replace("chubby: ", "").split())
        return [text for text in wanted if text not in flat]

    with contextlib.suppress(OSError):  # The tool has exited.
        while missing():
            said += os.read(ours, 65536).decode(errors="replace")
    watchdog.cancel()
    p.terminate()
    p.wait()
    os.close(ours)
    said = re.sub(r"\x1b\[[\d;?]*\w", "", said)
    print(said)
    assert not missing() and max(map(len, said.splitlines())) <= 80, (words, missing())


@contextlib.contextmanager
def staged(*options):
    """Yields a cell, and the holder of a lock that has one waiter."""
    with cells.Cell(replicas=1) as c:
        c.chubby("mkdir", TEAM)
        jobs = []
        for owner in "nightly-run", "second-run":
            jobs.append(subprocess.Popen([cells.CHUBBY, "lock", "--owner", owner, *options, LOCK],
                                         env=c.env, stdout=subprocess.DEVNULL))
            cells.wait_for(owner, lambda: owner in c.chubby("who", LOCK, check=False).stdout)
        try:
            yield c, jobs[0]
        finally:
            for job in jobs:
                job.kill()
                job.wait()


@case
def stuck_job():
    """a wait on a terminal, and a busy or timed-out command, name the holder"""
    claim = "claim", LOCK, "--id", "a", "--for", "1m"
    with staged() as (c, holder):
        for words in *commands("Why is my job stuck?"), claim:
            on_terminal(c, words, f"pid {holder.pid}", "nightly-run", "1 ahead")
        for words in ("lock", LOCK), ("lock", "--ephemeral", LOCK), claim:
            for limit in ["--try"], ["--timeout", "1500ms"]:
                r = c.chubby(*words, *limit, check=False)
                assert r.returncode == 75 and r.stderr.count("nightly-run") == 1, r
        assert c.chubby("lock", "--try", "--quiet", LOCK, check=False).stderr == ""
    with staged("--slots", "1") as (c, holder):
        on_terminal(c, ["lock", "--slots", "1", LOCK], f"pid {holder.pid}", "1 ahead")


@case
def silent_holder():
    """a paused holder is shown as overdue"""
    with staged("--lease", "20s") as (c, holder):
        holder.send_signal(signal.SIGSTOP)
        cells.wait_for("the delay", lambda: "overdue" in c.chubby("who", LOCK).stdout, 60, 0.2)
        for words in commands("What is the holder doing?"):
            on_terminal(c, words, str(holder.pid), "overdue")


@case
def directory():
    """a directory leads to its hot lock, a process's locks, and a revoked hold"""
    with staged() as (c, holder):
        top, = commands("Which locks are hot?")
        on_terminal(c, top, "invoices")
        sessions, show = commands("What does this process hold?")
        on_terminal(c, sessions, str(holder.pid))
        on_terminal(c, [*show[:-1], str(c.locks()[0]["holders"][0]["session"])], LOCK)
        c.chubby("revoke", "--yes", "--reason", "it hangs", LOCK)
        history, = commands("What happened last night?")
        on_terminal(c, history, LOCK, "it hangs")
        c.refuses(75, "lock-delay", "lock", "--try", LOCK)


@case
def mistakes():
    """typical mistakes get a suggestion, or are accepted"""
    with staged() as (c, _):
        c.refuses(64, "chubby revoke", "unlock", LOCK)
        c.refuses(64, f"did you mean {LOCK}?", "who", "billing/invoices")
        for command in "who", "history", "top", "locks":
            c.chubby(command, f"{LOCK}/")
        assert "`chubby members`" in c.chubby("help", "member").stdout
        assert "`chubby member`" in c.chubby("help", "members").stdout
