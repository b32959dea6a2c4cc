"""A group of workers of shards, of any kinds, and what they report.

KINDS has a row for each kind. It returns the words that start a worker, from these five texts: the
group's PATH, N, the worker's NAME, its lease and its lock-delay, both in seconds. The worker finds
the cell in its environment, and runs in the group's directory. Its address is its name. On SIGTERM
it leaves, and exits with 0. If it is refused, it prints the message on standard error, and exits
with another status.

Its work on shard K appends lines to the file `log`, each in one write():

    begin K TOKEN NAME SEQUENCER    first
    wrote K TOKEN NAME VALUE        after the fence has accepted a write
    told K TOKEN NAME WHY           when it must stop: lost, hand-over, or - if it cannot know
    end K TOKEN NAME -              last

Files of the test steer that work:

    count-K     until it is told to stop, it reads a number from this file, waits 0.1 to 0.5 s, and
                writes the next one, both through the file's fence. It goes on if the fence refuses.
                Without this file it only waits
    quit-K      it ends by itself, right after it has begun
    fail-NAME   on this worker it ends with an error, before it reports anything
    linger-K    it does not end while this file is there
"""
import collections
import itertools
import json
import os
import signal
import subprocess
import sys

from lib import cell as cells
from lib import go, java
from lib.cases import HANG_S

PROGRAMS = os.path.join(cells.BUILD, "test", "cell")
HERE = os.path.dirname(os.path.abspath(__file__))
PYTHON_WORKER = ["env", f"PYTHONPATH={cells.TOP}/libchubby/python",
                 f"CHUBBY_LIBRARY={cells.BUILD}/libchubby/libchubby.so", sys.executable,
                 os.path.join(HERE, "shard_worker.py")]

KINDS = {
    "c": lambda *five: [os.path.join(PROGRAMS, "shard_worker"), *five],
    "shell": lambda path, count, name, lease, lock_delay: [
        cells.CHUBBY, "shards", "--name", name, "--lease", lease, "--lock-delay", lock_delay,
        "--kill-after", "100", path, count, "--", "sh", os.path.join(HERE, "shard_work.sh"),
        cells.CHUBBY, name],
    "threads": lambda *five: [*PYTHON_WORKER, "threads", *five],
    "asyncio": lambda *five: [*PYTHON_WORKER, "asyncio", *five],
}
# These need a compiler, and take part only if CHUBBY_TEST_KINDS names them, with blanks between.
COMPILED = {
    "go": lambda *five: [*go.driver(), *five],
    "java": lambda *five: [*java.command("chubby.programs.ShardWorker"), cells.CHUBBY, *five],
}
KINDS.update({kind: COMPILED[kind] for kind in os.environ.get("CHUBBY_TEST_KINDS", "").split()})

Line = collections.namedtuple("Line", "what shard token name more")
numbers = itertools.count()


class Group:
    def __init__(self, c, count, lease=30, lock_delay=0.2):
        self.c, self.count, self.lease, self.lock_delay = c, count, lease, lock_delay
        number = next(numbers)
        self.path, self.directory = f"/ls/local/group-{number}", c.path(f"group-{number}")
        os.mkdir(self.directory)
        self.workers = {}  # by their names: those that should be members
        self.lines = []
        self.working = {}  # by shard and token: the lines "begin" that have no "end" yet
        self.put("log")
        self.read_bytes = 0

    def file(self, name):
        return os.path.join(self.directory, name)

    def put(self, name, text=""):
        with open(self.file(name), "w", encoding="utf-8") as f:
            f.write(text)

    def get(self, name):
        with open(self.file(name), encoding="utf-8") as f:
            return f.read()

    # -- workers -----------------------------------------------------------------------------

    def spawn(self, name, words):
        with open(self.file(f"{name}.said"), "ab") as said:
            return subprocess.Popen(words, env=self.c.env, cwd=self.directory, stderr=said,
                                    stdin=subprocess.DEVNULL, stdout=said, start_new_session=True)

    def start(self, kind, name, count=None, lease=None):
        self.workers[name] = self.spawn(name, KINDS[kind](
            self.path, str(count or self.count), name, str(lease or self.lease),
            str(self.lock_delay)))
        return self.workers[name]

    def said(self, name):
        return self.get(f"{name}.said")

    def wait_said(self, name, words):
        cells.wait_for(f"{name} to say: {words}", lambda: words in self.said(name))

    def refused(self, name, words):
        """Returns the exit status of a worker that must end with these words."""
        status = self.workers.pop(name).wait(HANG_S)
        assert status != 0 and words in self.said(name), (status, self.said(name))
        return status

    def leave(self, *names):
        leaving = {name: self.workers.pop(name) for name in names or list(self.workers)}
        for worker in leaving.values():
            worker.send_signal(signal.SIGTERM)
        for name, worker in leaving.items():
            assert worker.wait(2 * HANG_S) == 0, (worker.returncode, self.said(name))

    def forget(self, name):
        """Notes that a dead worker will report nothing more."""
        self.read()
        self.working = {key: line for key, line in self.working.items() if line.name != name}

    # -- what they report --------------------------------------------------------------------

    def read(self):
        """Returns all lines so far."""
        with open(self.file("log"), "rb") as f:
            f.seek(self.read_bytes)
            data = f.read()
        data = data[:data.rfind(b"\n") + 1]
        self.read_bytes += len(data)
        for text in data.decode().splitlines():
            what, shard, token, name, more = text.split(" ", 4)
            line = Line(what, int(shard), int(token), name, more)
            self.lines.append(line)
            if what == "begin":
                self.working[line.shard, line.token] = line
            elif what == "end":
                self.working.pop((line.shard, line.token), None)
        return self.lines

    def reported(self, what, since=0):
        return [line for line in self.read()[since:] if line.what == what]

    def view(self):
        r = self.c.chubby("shards", "--json", self.path, check=False)
        return json.loads(r.stdout) if r.returncode in (0, 1) and r.stdout else None

    def holders(self):
        """Returns the line "begin" of each shard if the group is at rest: all workers are members,
        each shard is held by the one that should have it, and only that one works on it."""
        self.read()
        working = {line.shard: line for line in self.working.values()}
        if not len(working) == len(self.working) == self.count:
            return None
        view = self.view()
        if view and set(view["workers"]) == set(self.workers) and all(
                (s["state"], s["address"], s["assigned"], s["token"]) ==
                ("held", working[k].name, working[k].name, working[k].token)
                for k, s in enumerate(view["shards"])):
            return [working[k] for k in range(self.count)]
        return None

    def settle(self, seconds=HANG_S):
        """Waits until the group is at rest. Then the loads must differ by one at most."""
        try:
            holders = cells.wait_for("the group to come to rest", self.holders, seconds)
        except AssertionError:
            print(self.c.chubby("shards", self.path, check=False).stdout[:10000])
            print(len(self.working), "work", *(f"{n}: {self.said(n)[-600:]}" for n in self.workers),
                  sep="\n")
            raise
        loads = collections.Counter(line.name for line in holders)
        assert max(loads.values()) - min(loads[name] for name in self.workers) <= 1, loads
        return holders
