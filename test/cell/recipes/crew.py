"""Participants of a recipe: commands of the tool that are restarted whenever they exit."""
import contextlib
import pathlib
import signal
import subprocess
import threading

from lib import processes


class Participant:
    """Runs the command repeatedly in the cell's directory, until the end of the `with` block.

    `wait` receives each process, and returns when that process has ended.
    """

    def __init__(self, c, command, wait=subprocess.Popen.wait, restarts=True):
        self.cell, self.command, self.wait, self.restarts = c, command, wait, restarts
        self.statuses = []
        self.mutex = threading.Lock()
        self.process = self.start()
        self.thread = threading.Thread(target=self.supervise, daemon=True)
        self.thread.start()

    def start(self):
        with open(self.cell.path("participants.log"), "ab") as log:
            return subprocess.Popen(self.command, env=self.cell.env, cwd=self.cell.data,
                                    stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def supervise(self):
        while True:
            self.wait(self.process)
            self.statuses.append(self.process.returncode)
            with self.mutex:
                if not self.restarts:
                    return
                self.process = self.start()

    def end(self, how):
        with self.mutex:
            self.restarts = False
        self.process.send_signal(how)
        self.thread.join()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.end(signal.SIGKILL)


def lines(c, name):
    with contextlib.suppress(FileNotFoundError):
        return pathlib.Path(c.path(name)).read_text(encoding="utf-8").splitlines()
    return []


def running_shards(c, name):
    """Returns the shards whose work runs now. The work appends "SHARD PID" to the file."""
    return {shard for shard, pid in map(str.split, lines(c, name))
            if not processes.has_ended(int(pid))}
