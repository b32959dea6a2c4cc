"""What the tests of the Python package share: the package of this tree, and one real cell.

With CHUBBY_TEST_LONG=1 the tests repeat more, and kill more masters.
"""
import contextlib
import itertools
import logging
import os
import queue
import subprocess
import sys
import threading

from lib import cases
from lib import cell as cells

ROOT = cells.TOP
PACKAGE = os.path.join(ROOT, "libchubby", "python")
sys.path.insert(0, PACKAGE)
os.environ.update(PYTHONPATH=PACKAGE,
                  CHUBBY_LIBRARY=os.path.join(cells.BUILD, "libchubby", "libchubby.so"))

LONG = cases.LONG
PATIENCE_S = 60
wait_for = cells.wait_for
cell = None
_numbers = itertools.count(1)


def path():
    """Returns a path that no other test has used."""
    return f"/ls/local/p{next(_numbers)}"


def revoke(lock_path):
    cell.chubby("revoke", "--yes", "--reason", "a test", lock_path)


@contextlib.contextmanager
def silence():
    for replica in cell.first_machines():
        cell.pause(replica)
    try:
        yield
    finally:
        for replica in cell.first_machines():
            cell.resume(replica)


@contextlib.contextmanager
def logged():
    """Gives a queue of what the package logs."""
    lines, log = queue.Queue(), logging.getLogger("chubby")
    handler = logging.Handler()
    handler.emit = lambda record: lines.put(handler.format(record))
    log.addHandler(handler)
    try:
        yield lines
    finally:
        log.removeHandler(handler)


def command(*arguments):
    return subprocess.Popen([cells.CHUBBY, *arguments], stdin=subprocess.PIPE,
                            stdout=subprocess.PIPE, text=True)


def python(source, *arguments):
    return subprocess.Popen([sys.executable, "-u", "-c", source, *arguments], text=True,
                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)


def ended(process, status=0):
    """Closes the input of the process, waits for its end, and returns its output and errors."""
    try:
        out, errors = process.communicate(timeout=PATIENCE_S)
    finally:
        process.kill()
    assert process.returncode == status, f"status {process.returncode}: {out} {errors}"
    return out, errors


class raises:
    """Demands an exception of this kind, whose text has these words."""

    def __init__(self, kind, words=""):
        self.kind, self.words = kind, words

    def __enter__(self):
        pass

    def __exit__(self, kind, error, _trace):
        assert kind and issubclass(kind, self.kind) and self.words in str(error), (
            f"want {self.kind.__name__} with {self.words!r}, got {error!r}")
        return True


class Behind(threading.Thread):
    """Calls a function on another thread."""

    def __init__(self, function, *arguments):
        super().__init__(daemon=True)
        self.work, self.value, self.error = lambda: function(*arguments), None, None
        self.start()

    def run(self):
        try:
            self.value = self.work()
        except Exception as error:
            self.error = error

    def result(self):
        self.join(PATIENCE_S)
        cases.assert_timely(not self.is_alive(), "a thread does not end")
        if self.error is not None:
            raise self.error
        return self.value


def together(count, function):
    return [thread.result() for thread in [Behind(function, i) for i in range(count)]]


@contextlib.contextmanager
def running(lease_ms=cells.LEASE_MS, replicas=3):
    """For cases.share()."""
    global cell
    with cells.Cell(replicas=replicas, lease_ms=lease_ms) as cell:
        os.environ.update(cell.env)
        yield
