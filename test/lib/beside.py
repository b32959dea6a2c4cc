"""A command, and the same command under `chubby lock`: told.c, started alike, told alike."""
import os
import signal
import subprocess
import tempfile

from lib import cell as cells
from lib.processes import children, descendants, words_of

TOLD = os.path.join(cells.BUILD, "test", "cell", "told")
LOCK = [cells.CHUBBY, "lock", "--lock-delay", "0", "/ls/local/beside", "--"]


def name(number):
    try:
        return signal.Signals(number).name
    except ValueError:
        return f"SIGRTMIN+{number - signal.SIGRTMIN}"


def await_below(pid, words):
    """The process below this one that has this command line, once there is one."""
    return cells.wait_for(words, lambda: next(
        (found for found in descendants(pid) if words_of(found) == words), None))


class Log:
    """What told.c writes into a directory."""

    def __init__(self, directory):
        self.path = os.path.join(directory, "log")

    def lines(self):
        try:
            with open(self.path) as f:
                return f.read().splitlines(keepends=True)
        except FileNotFoundError:
            return []

    def first(self):
        """Which signals it found ignored and blocked."""
        lines = self.lines()
        return lines and lines[0].endswith("\n") and [lines[0].split()[2:]]

    def told(self):
        return [name(int(line)) for line in self.lines()[1:]]

    def wait_told(self, count):
        cells.wait_for(f"{count} signals; there were {self.told()}",
                       lambda: len(self.told()) >= count)


class Subject:
    """told.c, with `chubby lock` before it if `wrapped`; `before` stands before both, `inside`
    between them. `last`: a signal that reaches it through all of these."""

    def __init__(self, c, wrapped, before=(), below=0, inside=(), last=signal.SIGRTMAX,
                 **options):
        self.wrapped = wrapped
        self.last = last
        self.directory = tempfile.TemporaryDirectory()
        self.log = Log(self.directory.name)
        self.process = subprocess.Popen(
            [*before, *(LOCK if wrapped else []), *inside, TOLD, self.log.path], env=c.env,
            stdin=subprocess.PIPE, stderr=subprocess.PIPE, text=True, **options)
        self.found = cells.wait_for("the command to run", self.log.first)
        # Whom a shell, a supervisor or a person knows: the one that `before` started.
        self.pid = self.process.pid
        for _ in range(below):
            self.pid = children(self.pid)[0]

    def wait_told(self, count):
        self.log.wait_told(count)

    def finish(self):
        """What it was told in all, its exit status, and what was said."""
        # Signals to one process are passed on in their order: after this one nothing is on its way.
        os.kill(self.pid, self.last)
        try:
            cells.wait_for("the last signal", lambda: self.log.told()[-1:] == [name(self.last)])
        except AssertionError as e:
            raise type(e)(f"{e}; wrapped {self.wrapped}, told {self.log.told()}") from e
        _, err = self.process.communicate(timeout=30)
        told = self.log.told()[:-1]
        self.directory.cleanup()
        return told, self.process.returncode, err


def outcome(s, scenario, *arguments):
    """What becomes of the subject in the scenario."""
    try:
        scenario(s, *arguments)
        return (s.found, *s.finish())
    finally:
        if s.process.poll() is None:
            s.process.kill()
            s.process.wait()


def alike(c, scenario, *arguments, **options):
    """Lets the scenario happen to both, and fails if they differ. Returns what both were told."""
    alone, under = (outcome(Subject(c, wrapped, **options), scenario, *arguments)
                    for wrapped in (False, True))
    assert alone == under, f"alone {alone}\nunder chubby lock {under}"
    return alone[1]
