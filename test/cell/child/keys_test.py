"""`chubby lock CMD` beside CMD at a terminal: its keys, its size, job control, and its end."""
import fcntl
import json
import os
import pty
import select
import shlex
import signal
import struct
import sys
import tempfile
import termios

from lib import beside, cases
from lib import cell as cells
from lib.cases import case

CELL = cells.Cell(replicas=1)
cases.share(lambda: CELL)
KEYS = {"SIGINT": b"\x03", "SIGQUIT": b"\x1c", "SIGTSTP": b"\x1a"}


class Terminal:
    """A terminal that runs a command as the foreground job of a shell, or, as `ssh -t` does, as
    its first process (`leader`). The command's standard input is a pipe: it outlives the terminal.
    """

    def __init__(self, command, leader=False):
        events, told = os.pipe()
        stdin, self.stdin = os.pipe()
        self.first, self.terminal = pty.fork()
        if self.first == 0:
            os.dup2(stdin, 0)
            os.close(self.stdin)
            os.environ.update(CELL.env)
            if leader:
                os.execvp(command[0], command)
            shell(command, told)
        os.close(told)
        os.close(stdin)
        self.events = os.fdopen(events)
        self.said = b""

    def event(self):
        """What the shell learnt of its job."""
        return json.loads(self.events.readline())

    def press(self, key):
        os.write(self.terminal, KEYS[key])

    def read(self, until=None):
        """All that was printed, up to a word or to the end."""
        while until is None or until not in self.said:
            ready = select.select([self.terminal], [], [], 30)[0]
            assert ready, f"nothing more after {self.said}"
            try:
                more = os.read(self.terminal, 4096)
            except OSError:  # nobody has the terminal any more
                more = b""
            if not more:
                break
            self.said += more
        return self.said

    def end(self):
        """Ends the command through its standard input."""
        os.close(self.stdin)
        os.waitpid(self.first, 0)
        self.events.close()


def shell(command, events):
    """Continues its job whenever that was stopped, and ends with it."""
    signal.signal(signal.SIGTTOU, signal.SIG_IGN)
    job = os.fork()
    if job == 0:
        os.setpgid(0, 0)
        os.tcsetpgrp(1, os.getpgrp())
        signal.signal(signal.SIGTTOU, signal.SIG_DFL)
        os.execvp(command[0], command)
    while True:
        _, status = os.waitpid(job, os.WUNTRACED)
        stopped = os.WIFSTOPPED(status)
        event = ["stopped", os.WSTOPSIG(status)] if stopped else \
            ["ended", os.waitstatus_to_exitcode(status)]
        os.write(events, (json.dumps(event) + "\n").encode())
        if not stopped:
            os._exit(0)
        os.killpg(job, signal.SIGCONT)
        os.write(events, b'["continued", 0]\n')


def both(happens, **options):
    """Lets it happen to told.c alone and under `chubby lock`; returns what they were told."""
    outcomes = []
    for wrapper in [], beside.LOCK:
        with tempfile.TemporaryDirectory() as directory:
            log = beside.Log(directory)
            t = Terminal([*wrapper, beside.TOLD, log.path], **options)
            cells.wait_for("the command to run", log.first)
            happens(t, log)
            t.end()
            outcomes.append(log.told())
    return outcomes


@case
def keys():
    """each key that sends a signal, and a new size, are told to the command once"""
    def happen(t, log):
        for i, key in enumerate(KEYS, 1):
            t.press(key)
            log.wait_told(i)
        fcntl.ioctl(t.terminal, termios.TIOCSWINSZ, struct.pack("HHHH", 30, 90, 0, 0))
        log.wait_told(4)

    for leader in False, True:
        alone, under = both(happen, leader=leader)
        assert alone == under == [*KEYS, "SIGWINCH"], (alone, under)


@case
def closed():
    """the command hears of the end of its terminal once, in a shell's job and without a shell"""
    def happen(t, log):
        os.close(t.terminal)
        log.wait_told(2)

    for leader in False, True:
        alone, under = both(happen, leader=leader)
        assert sorted(alone) == sorted(under) == ["SIGCONT", "SIGHUP"], (alone, under)


@case
def job_control():
    """a key stops the command and `chubby lock`, the shell continues both, a key ends both"""
    for wrapper in [], beside.LOCK:
        t = Terminal([*wrapper, "sh", "-c", "echo ready; exec sleep 60"])
        t.read(b"ready")
        for _ in range(3):
            t.press("SIGTSTP")
            events = t.event(), t.event()
            assert events == (["stopped", signal.SIGTSTP], ["continued", 0]), events
        t.press("SIGINT")
        event = t.event()
        assert event == ["ended", -signal.SIGINT], event
        t.end()


# The time between the signal and the stop is what is tested: the command waits for nothing in it.
SLOW_TO_STOP = """
import signal, time
signal.signal(signal.SIGINT, signal.SIG_DFL)
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTSTP])
print("ready", flush=True)
signal.sigwait([signal.SIGTSTP])
time.sleep(0.1)
signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGTSTP])
signal.raise_signal(signal.SIGTSTP)
signal.pause()
"""


@case
def slow_to_stop():
    """the shell gets its prompt back from a command that tidies up before it stops, as pagers do"""
    for wrapper in [], beside.LOCK:
        t = Terminal([*wrapper, sys.executable, "-c", SLOW_TO_STOP])
        t.read(b"ready")
        t.press("SIGTSTP")
        stopped = select.select([t.events], [], [], 30)[0]
        assert stopped and t.event() == ["stopped", signal.SIGTSTP], wrapper
        assert t.event() == ["continued", 0]
        t.press("SIGINT")
        t.end()


@case
def left_behind():
    """while `chubby lock` waits for what its command left behind, the shell can stop and continue
    it"""
    t = Terminal([*beside.LOCK, "sh", "-c",
                  "exec 3<&0; { echo ready; read x <&3; } & exec sleep 60"])
    t.read(b"ready")
    t.press("SIGINT")  # which processes in the background of a script ignore
    t.read(b"still runs")
    for _ in range(2):
        t.press("SIGTSTP")
        events = t.event(), t.event()
        assert events == (["stopped", signal.SIGTSTP], ["continued", 0]), events
    os.close(t.stdin)
    event = t.event()
    assert event == ["ended", -signal.SIGINT], event
    os.waitpid(t.first, 0)
    t.events.close()


@case
def loop():
    """Ctrl-C ends a loop of the shell, not only the command of the moment"""
    for wrapper in [], beside.LOCK:
        command = shlex.join([*wrapper, "sh", "-c", "echo ready; exec sleep 60"])
        t = Terminal(["bash", "-c", f"for i in 1 2; do {command}; echo went on; done"], leader=True)
        t.read(b"ready")
        t.press("SIGINT")
        assert b"went on" not in t.read(), t.said
        t.end()
