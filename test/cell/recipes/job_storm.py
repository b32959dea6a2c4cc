"""Workers take slots and jobs, while they and the masters are killed; a judge sees every job.

A worker is `chubby lock --slots` around `chubby queue take`. Its command reports that it is inside,
and stays there until the judge tells it how to end. So the judge knows who is inside without a
clock. A worker may be inside for a moment after it has lost its lock: before the judge complains of
one too many, it asks the cell whose sequencers are still valid.
"""
import collections
import json
import os
import random
import select
import signal
import socket
import subprocess
import time

from lib import cases
from lib import cell as cells

JOBS, WORKERS, SLOTS = 30, 20, 5
QUEUE, SEMAPHORE = "/ls/local/storm-jobs", "/ls/local/storm-slots"
TIMES = ["--lease", "2", "--lock-delay", "300ms"]
# Standard output is a socket to the judge.
JOB = ('echo "$(cat) $CHUBBY_FENCING_TOKEN $CHUBBY_SEQUENCER $CHUBBY_OUTER_SEQUENCERS"; '
       'read -r status <&1; exit "${status:-1}"')
DRAIN_S = 240


class Worker:
    def __init__(self, c):
        self.line, theirs = socket.socketpair()
        self.process = subprocess.Popen(
            [cells.CHUBBY, "lock", "--slots", str(SLOTS), *TIMES, SEMAPHORE, "--",
             cells.CHUBBY, "queue", "take", *TIMES, QUEUE, "--", "sh", "-c", JOB],
            env=c.env, stdin=subprocess.DEVNULL, stdout=theirs, stderr=subprocess.DEVNULL,
            start_new_session=True)
        theirs.close()
        self.job = self.token = self.job_sequencer = self.slot_sequencer = None
        self.leaves_at = None  # it is inside while this is set
        self.was_killed = self.was_finished = self.has_lost = False

    def kill(self):
        self.was_killed = True
        self.leaves_at = None
        os.killpg(self.process.pid, signal.SIGKILL)


class Storm:
    def __init__(self, c, seed):
        self.c = c
        self.random = random.Random(seed)
        self.workers = []
        self.tokens = collections.defaultdict(set)
        self.finished = set()  # jobs whose command was told to succeed
        self.consumed = {}     # job: the token of the worker that ended with 0
        self.counts = collections.Counter()

    def still_valid(self, workers, sequencer):
        """Those of the workers that have their lock. The others must not end with 0."""
        for w in workers:
            status = cells.wait_for("an answer about a sequencer", lambda: (
                [s] if (s := self.c.chubby("check", getattr(w, sequencer), check=False).returncode)
                in (0, 3) else None), 120)[0]
            w.has_lost |= status == 3
        return [w for w in workers if not w.has_lost]

    def entered(self, w, report):
        job, token, w.job_sequencer, w.slot_sequencer = report.split()[:4]
        w.job, w.token = int(job), int(token)
        w.leaves_at = time.monotonic() + self.random.uniform(0.1, 1.0)
        assert w.token not in self.tokens[w.job], \
            cases.violated(f"job {job} was begun twice with one token")
        self.tokens[w.job].add(w.token)
        inside = [x for x in self.workers if x.leaves_at is not None]
        if len(inside) > SLOTS:
            inside = self.still_valid(inside, "slot_sequencer")
            assert len(inside) <= SLOTS, cases.violated(f"{len(inside)} workers are inside")
        same = [x for x in self.workers if x.leaves_at is not None and x.job == w.job]
        if len(same) > 1:
            assert len(self.still_valid(same, "job_sequencer")) <= 1, \
                cases.violated(f"two workers have job {job}")
        self.counts["begun"] += 1
        self.counts["most inside"] = max(self.counts["most inside"], len(inside))

    def ended(self, w):
        status = w.process.wait(60)
        w.line.close()
        self.workers.remove(w)
        self.counts[f"status {status}"] += 1
        if status == 0:
            assert w.was_finished and not w.has_lost, \
                cases.violated(f"job {w.job} succeeded without its locks")
            assert w.job not in self.consumed, cases.violated(f"job {w.job} was done twice")
            self.consumed[w.job] = w.token
        else:
            assert w.was_killed or status in (9, 69, 76), f"a worker ended with status {status}"

    def listen(self):
        ready = select.select([w.line for w in self.workers], [], [], 0.05)[0]
        for w in [w for w in self.workers if w.line in ready]:
            try:
                report = w.line.recv(8192).decode()
            except ConnectionResetError:
                report = ""
            if not report:
                self.ended(w)
            elif not w.was_killed:
                self.entered(w, report)

    def dismiss(self, allowed):
        """Tells commands to succeed, as long as fewer jobs than allowed have; the others fail."""
        for w in self.workers:
            if w.leaves_at is None or time.monotonic() < w.leaves_at:
                continue
            w.leaves_at = None
            w.was_finished = len(self.finished) < allowed or w.job in self.finished
            if w.was_finished:
                self.finished.add(w.job)
            try:
                w.line.send(b"0\n" if w.was_finished else b"9\n")
            except BrokenPipeError:
                pass

    def kill_worker(self):
        alive = [w for w in self.workers if not w.was_killed]
        busy = [w for w in alive if w.job is not None]
        victim = self.random.choice(busy if busy and self.random.random() < 0.5 else alive)
        self.counts["workers killed"] += 1
        self.counts["of them inside"] += victim.leaves_at is not None
        victim.kill()

    def kill_master(self):
        master = self.c.master()
        if master is not None:
            self.c.kill(master)
            self.counts["masters killed"] += 1

    def left(self):
        r = self.c.chubby("queue", "list", "--json", QUEUE, check=False)
        return json.loads(r.stdout)["jobs"] if r.returncode == 0 else None

    def turn(self, allowed):
        self.workers += [Worker(self.c) for _ in range(WORKERS - len(self.workers))]
        self.listen()
        self.dismiss(allowed)

    def rage(self, seconds):
        began = time.monotonic()
        worker_at, master_at = began + 1, began + 2
        while (now := time.monotonic()) < began + seconds:
            self.turn((JOBS - SLOTS) * (now - began) / seconds)
            if now >= worker_at:
                self.kill_worker()
                worker_at = now + self.random.uniform(0.3, 2)
            if now >= master_at:
                self.kill_master()
                master_at = now + self.random.uniform(3, 8)

    def drain(self):
        until = time.monotonic() + DRAIN_S
        while any(w.job is not None for w in self.workers) or self.left() != []:
            assert time.monotonic() < until, f"jobs stay in the queue: {self.left()}"
            for _ in range(5):
                self.turn(JOBS)

    def run(self, seconds):
        self.c.chubby("queue", "configure", "--pause", "0", QUEUE)
        for job in range(JOBS):
            self.c.chubby("queue", "put", QUEUE, str(job))
        try:
            self.rage(seconds)
            self.drain()
        finally:
            for w in self.workers:
                w.kill()
                w.process.wait(60)
        lost = set(range(JOBS)) - self.finished
        assert not lost, cases.violated(f"jobs were lost: {sorted(lost)}")
        for job, token in self.consumed.items():
            assert token == max(self.tokens[job]), \
                cases.violated(f"job {job} was begun after it was done")
        return dict(sorted(self.counts.items()))
