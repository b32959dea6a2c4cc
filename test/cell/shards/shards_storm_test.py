"""Eight workers of all kinds divide 64 shards, while they and the masters fail.

Each shard counts behind the fence of a file. An update is lost if two accepted writes have the same
value, or if the file ends below one of them. A worker that was paused or killed may not have
reported the end of its work when the next one begins. Then the cell must not know its sequencer.
"""
import collections
import itertools
import os
import random
import signal
import time

from group import KINDS, Group
from lib import cases
from lib import cell as cells
from lib.cases import case, option

SECONDS = option("seconds", 0.0, nightly=300.0)
SHARDS, WORKERS = option("shards", 16, nightly=64), 8
LEASE_S = 2
FAULTS = ["join", "leave", "kill", "stop", "master"]


class Storm:
    def __init__(self, c):
        self.c, self.g = c, Group(c, SHARDS, lease=LEASE_S, lock_delay=0.3)
        self.random = random.Random(cases.seed())
        self.kinds, self.numbers = itertools.cycle(KINDS), itertools.count()
        self.stopped = {}  # the processes or groups, and when they continue
        self.leaving, self.dead = {}, []
        self.judged = 0
        self.begun = collections.defaultdict(dict)  # by shard and token: may still be valid
        self.counts = collections.Counter()
        for k in range(SHARDS):
            self.g.put(f"count-{k}", "0\n")

    # -- faults ------------------------------------------------------------------------------

    def victim(self):
        """Chooses a worker that runs, and has begun so far that it takes signals."""
        working = {line.name for line in self.g.working.values()}
        names = [name for name, w in sorted(self.g.workers.items())
                 if name in working and not {w.pid, -w.pid} & set(self.stopped)]
        return self.random.choice(names) if names else None

    def join(self):
        kind = next(self.kinds)
        self.g.start(kind, f"{kind}-{next(self.numbers)}")

    def fault(self, what):
        name = self.victim()
        if what == "master":
            self.c.stop(self.c.wait_whole(), how=signal.SIGKILL)
            self.c.allow_restarts()
        elif what == "join" or name is None:
            what = "join"
            self.join()
        elif what == "stop":
            # Without its process group the tool stops alone, and its commands go on.
            pid = self.g.workers[name].pid * self.random.choice([1, -1])
            os.kill(pid, signal.SIGSTOP)
            self.stopped[pid] = time.monotonic() + self.random.uniform(0.5, 2.5) * LEASE_S
        elif what == "leave":
            self.leaving[name] = self.g.workers.pop(name)
            self.leaving[name].terminate()
        else:
            self.g.workers.pop(name).kill()
            self.dead.append(name)
        self.counts[what] += 1

    def next_fault(self):
        """Each kind comes once; then they come at random, and keep the group near its size."""
        size = len(self.g.workers)
        return next((what for what in FAULTS if not self.counts[what]), None) or (
            "join" if size < WORKERS - 1 else
            self.random.choice(FAULTS[1:] if size > WORKERS else FAULTS))

    def continue_due(self, now):
        for pid in [pid for pid, until in self.stopped.items() if until <= now]:
            os.kill(pid, signal.SIGCONT)
            del self.stopped[pid]

    # -- the judge ---------------------------------------------------------------------------

    def assert_invalid(self, line, newer):
        status = cells.wait_for("an answer about a sequencer", lambda: (
            [s] if (s := self.c.chubby("check", line.more, check=False).returncode) in (0, 3)
            else None), 120)[0]
        assert status == 3, cases.violated(f"two workers have valid tokens: {line}, {newer}")
        self.counts["overlap"] += 1

    def judge(self):
        lines = self.g.read()
        for line in lines[self.judged:]:
            begun = self.begun[line.shard]
            if line.what == "end":
                begun.pop(line.token, None)
            elif line.what == "begin":
                assert line.token not in begun, \
                    cases.violated(f"two workers have one token: {line}")
                begun[line.token] = line
                for token in sorted(begun)[:-1]:
                    self.assert_invalid(begun.pop(token), line)
        self.judged = len(lines)
        for name, worker in self.g.workers.items():
            assert worker.poll() is None, f"{name} has exited: {self.g.said(name)}"

    def judge_counters(self):
        writes = collections.defaultdict(list)
        for line in self.g.reported("wrote"):
            writes[line.shard].append((int(line.more), line.token))
        for k in range(SHARDS):
            values, tokens = zip(*sorted(writes[k]))
            assert len(set(values)) == len(values), \
                cases.violated(f"shard {k} lost an update: {writes[k]}")
            assert list(tokens) == sorted(tokens), \
                cases.violated(f"an old token wrote shard {k}: {writes[k]}")
            assert int(self.g.get(f"count-{k}")) >= values[-1], \
                cases.violated(f"shard {k} lost a write")

    # -- the course --------------------------------------------------------------------------

    def wait(self, seconds):
        until = time.monotonic() + seconds
        while (now := time.monotonic()) < until:
            self.continue_due(now)
            self.judge()
            time.sleep(0.05)

    def come_to_rest(self):
        while self.stopped:
            self.wait(0.1)
        for name, worker in self.leaving.items():
            assert worker.wait(cases.HANG_S) == 0, self.g.said(name)

        def all_count():
            for name in self.dead:
                self.g.forget(name)
            wrote = {(line.shard, line.token) for line in self.g.reported("wrote")}
            return self.g.holders() and wrote >= set(self.g.working)
        cells.wait_for("every shard to count under its holder", all_count, 2 * cases.HANG_S)
        self.g.settle()
        self.judge()

    def run(self):
        for _ in range(WORKERS):
            self.join()
        self.come_to_rest()
        end = time.monotonic() + SECONDS
        while time.monotonic() < end or not all(self.counts[what] for what in FAULTS):
            self.fault(self.next_fault())
            self.wait(self.random.uniform(0.1, 2.0 if SECONDS else 0.4))
        self.come_to_rest()
        self.g.leave()
        self.judge()
        self.judge_counters()
        print(dict(self.counts), dict(collections.Counter(line.what for line in self.g.lines)))


@case
def storm():
    """no update is lost, no shard has two valid tokens, and at rest the loads differ by one"""
    with cells.Cell(replicas=3, lease_ms=cells.SHORT_LEASE_MS) as c:
        Storm(c).run()
