"""Bulk writes, from a process of their own so that they do not delay the threads of the relays."""
import os
import subprocess
import sys

from lib import cell as cells

PROGRAM = """
import concurrent.futures, os, sys
import chubby
count, size, files = map(int, sys.argv[1:4])
paths = [f"/ls/local/{sys.argv[4]}-{i}" for i in range(files)]
with chubby.Client() as client, concurrent.futures.ThreadPoolExecutor(files) as pool:
    for path in paths:
        client.create(path, b"")
    print(flush=True)
    sys.stdin.read()
    list(pool.map(lambda i: client.set(paths[i % files], os.urandom(size)), range(count)))
"""


class Writer:
    """Creates `at_once` files. After begin() it writes `size` bytes `count` times in all."""

    def __init__(self, c, count, size, at_once=1, name="file"):
        self.payload = count * size
        self.process = subprocess.Popen(
            [sys.executable, "-B", "-c", PROGRAM, str(count), str(size), str(at_once), name],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            env=dict(c.env, PYTHONPATH=os.path.join(cells.TOP, "libchubby", "python"),
                     CHUBBY_LIBRARY=os.path.join(cells.BUILD, "libchubby", "libchubby.so")))
        assert self.process.stdout.readline(), "the writer did not start"

    def begin(self):
        self.process.stdin.close()

    def run(self):
        """Begins, if it has not, and waits until all writes are acknowledged."""
        self.begin()
        cells.wait_for("the writes", lambda: self.process.poll() is not None, 60)
        assert self.process.returncode == 0, "a write failed"
