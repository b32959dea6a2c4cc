"""Clients that read counters through their caches (cache/cache_storm.c), and their judge.

A counter only rises. So its history is linearizable if no number is acknowledged twice, no read
returns a number before somebody has sent it, and no read returns a number although a higher one was
acknowledged or read before it began.
"""
import bisect
import collections
import glob
import itertools
import os
import random
import signal
import subprocess
import threading

from lib import cases
from lib import cell as cells
from lib import storm
from lib import storm_check

PROGRAM = os.path.join(cells.BUILD, "test", "cell", "cache_storm")
CACHE_LEASE_S, SESSION_LEASE_S = 2.0, 5.0
# A client is stopped for so long, in turn: beyond its cache lease, beyond its session's lease, and
# within both.
PAUSES_S = ((CACHE_LEASE_S + 0.5, SESSION_LEASE_S), (2 * SESSION_LEASE_S, 2.5 * SESSION_LEASE_S),
            (0.1, CACHE_LEASE_S))


def events(path):
    """The lines of one history, as (time, event, {key: value})."""
    with open(path, encoding="utf-8") as f:
        for line in f:
            when, event, *pairs = line.split()
            yield int(when), event, dict(pair.split("=", 1) for pair in pairs)


class Counter:
    def __init__(self):
        self.sent = {0: 0}      # number -> when it was first about to be written
        self.raised = []        # (acknowledged, number)
        self.reads = []         # (the first one ended, number, the last one began, client)

    def complaints(self):
        known = sorted(self.raised + [read[:2] for read in self.reads])
        highest = [0, *itertools.accumulate((n for _, n in known), max)]
        for n, times in collections.Counter(n for _, n in self.raised).items():
            if times > 1:
                yield f"{n} was acknowledged {times} times"
        for ended, n, began, client in self.reads:
            if self.sent.get(n, storm_check.FOREVER) > ended:
                yield f"client {client} read {n} at {ended}, before anybody wrote it"
            newest = highest[bisect.bisect_left(known, (began, 0))]
            if n < newest:
                yield f"client {client} read {n} at {began}, when {newest} was known"


def judge(directory):
    """Returns the complaints, and the numbers of reads, hits, writes and sessions."""
    counters, figures = collections.defaultdict(Counter), collections.Counter()
    for path in glob.glob(os.path.join(directory, "*")):
        for when, event, said in events(path):
            n = int(said.get("n", 0))
            if event == "raising":
                sent = counters[said["file"]].sent
                sent[n] = min(when, sent.get(n, when))
            elif event == "raised":
                counters[said["file"]].raised.append((when, n))
                figures["writes"] += 1
            elif event == "read":
                counters[said["file"]].reads.append((int(said["first_ended"]), n,
                                                     int(said["last_began"]),
                                                     os.path.basename(path)))
                figures["reads"] += int(said["times"])
            elif event == "hits":
                figures["hits"] += n
            elif event == "session":
                figures["sessions"] += 1
    complaints = [cases.violated(f"{file}: {complaint}")
                  for file, counter in sorted(counters.items())
                  for complaint in counter.complaints()]
    return complaints[:storm_check.MOST], figures


class CacheStorm:
    """The clients, and a thread that stops one of them at a time."""

    def __init__(self, c, clients, seed):
        self.directory = os.path.join(c.data, "cache-histories")
        os.mkdir(self.directory)
        self.rng = random.Random(f"{seed}/caches")
        self.clients = [subprocess.Popen(
            [PROGRAM, str(i), os.path.join(self.directory, str(i)), str(seed),
             str(int(SESSION_LEASE_S * 1000))], env=c.env, stderr=subprocess.PIPE, text=True)
            for i in range(clients)]
        self.pauses = 0
        self.figures = collections.Counter()
        self.complaints = []
        self.over = threading.Event()
        self.pauser = threading.Thread(target=self.pause, daemon=True)

    def begin_pauses(self):
        self.pauser.start()

    def pause(self):
        for shortest_s, longest_s in itertools.cycle(PAUSES_S):
            if self.over.wait(self.rng.uniform(1, 2)):
                return
            client = self.rng.choice(self.clients)
            client.send_signal(signal.SIGSTOP)
            self.pauses += not self.over.wait(self.rng.uniform(shortest_s, longest_s))
            client.send_signal(signal.SIGCONT)

    def stop(self):
        """May be called again."""
        if self.over.is_set():
            return
        self.over.set()
        if self.pauser.is_alive():
            self.pauser.join()
        self.complaints += storm.stop_clients(self.clients)

    def judge(self):
        """Returns the complaints. A run without hits would show nothing about the cache."""
        complaints, self.figures = judge(self.directory)
        if not self.figures["writes"] or not self.figures["reads"]:
            complaints.append("the clients with caches have not both written and read")
        if self.figures["hits"] * 4 < self.figures["reads"]:
            complaints.append(f"the caches answered only {self.figures['hits']} of "
                              f"{self.figures['reads']} reads")
        return self.complaints + complaints

    def tell(self):
        return (f"caches: {self.figures['reads']} reads, {self.figures['hits']} of them hits, "
                f"{self.figures['writes']} writes; {self.pauses} pauses, "
                f"{self.figures['sessions']} sessions")
