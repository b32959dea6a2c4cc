"""Judges the record of faults_test.py. Each check returns its complaints.

All processes append to one file. A line has the nanoseconds of CLOCK_MONOTONIC, the name of a
worker, and one of these:

  acquired LOCK TOKEN           the worker begins to believe that it holds the lock
  used LOCK TOKEN               it has brought its token to the lock's fence
  released LOCK                 it is about to release the lock
  connected, suspended          its library has reported this; a lost session is `suspended` too
  stalled SINCE                 it was stopped, or the machine gave it no time
  wrote NODE                    the creation of this numbered node was acknowledged
  watched SESSION VERSION SENT  an answer has shown this version of /flag, and has set a watch
  saw SESSION VERSION SENT      an answer has shown this version; the request was sent at SENT
  event SESSION                 the watch has fired
  failed ERROR                  a request got an error that no fault explains

The test adds these, about a worker:

  killed                        it is dead
  stored NODE                   the node exists at the end; its name is STREAM_COUNT_NUMBER
  ended SESSION SEEN            the session has ended by now; it still lived at SEEN
  silenced UNTIL                nothing of it reaches the cell until then, and the master stays
"""
from __future__ import annotations

import collections
import dataclasses
import math
from typing import Iterable, Iterator, NamedTuple

SECOND = 1_000_000_000
TIMEOUT_NS = 4 * SECOND  # of all sessions; no shorter one is granted
# A gateway extends the lease of a silent client in order to send it events.
LATE_NS = TIMEOUT_NS * 2 // 3 + 2 * SECOND


class Line(NamedTuple):
    at: int
    who: str
    kind: str
    words: list[str]

    def __str__(self) -> str:
        return " ".join([str(self.at), self.who, self.kind, *self.words])


@dataclasses.dataclass
class Belief:
    who: str
    lock: str
    token: int
    begin: int
    end: float = math.inf
    ended_by: str = ""


def parse(text: str) -> list[Line]:
    return [Line(int(at), who, kind, words)
            for at, who, kind, *words in map(str.split, text.splitlines())]


class Judge:
    def __init__(self, lines: Iterable[Line]) -> None:
        self.lines = sorted(lines, key=lambda line: line.at)
        self.counts: collections.Counter[str] = collections.Counter()  # of what was judged
        self.lives: dict[str, list[float]] = {"after an answer": [], "in silence": []}
        # A worker that has stalled may read old answers, and trusts them for most of a timeout.
        self.excuses = collections.defaultdict(list)
        for line in self.all("stalled"):
            self.excuses[line.who].append((int(line.words[0]), line.at + TIMEOUT_NS))
        self.beliefs = list(self.find_beliefs())

    def all(self, *kinds: str) -> Iterator[Line]:
        return (line for line in self.lines if line.kind in kinds)

    def find_beliefs(self) -> Iterator[Belief]:
        current: dict[str, dict[str, Belief]] = collections.defaultdict(dict)
        for at, who, kind, words in self.all("acquired", "released", "suspended", "killed"):
            if kind == "acquired":
                current[who][words[0]] = Belief(who, words[0], int(words[1]), at)
                yield current[who][words[0]]
                continue
            for lock in words or list(current[who]):
                if belief := current[who].pop(lock, None):
                    belief.end, belief.ended_by = at, kind

    def is_excused(self, who: str, at: int) -> bool:
        return any(begin <= at <= end for begin, end in self.excuses[who])

    def two_believers(self) -> Iterator[str]:
        """Of two beliefs that overlap, the one with the lower token is the false one."""
        earlier: dict[str, list[Belief]] = collections.defaultdict(list)
        for new in self.beliefs:
            for old in earlier[new.lock]:
                if old.end > new.begin:
                    if not self.is_excused(min(old, new, key=lambda b: b.token).who, new.begin):
                        yield f"two believe in one lock: {old} and {new}"
                elif old.who != new.who:
                    self.counts[f"handoffs after `{old.ended_by}`"] += 1
            earlier[new.lock] = [b for b in earlier[new.lock] if b.end > new.begin] + [new]

    def fence(self) -> Iterator[str]:
        """A fence refuses a token below the highest that it has seen. That keeps holders apart if
        no two have one token, and it must refuse nobody who has a reason to believe."""
        holds: dict[tuple[str, int], Belief] = {}
        for belief in self.beliefs:
            if (other := holds.setdefault((belief.lock, belief.token), belief)) is not belief:
                yield f"two holds have one token: {other} and {belief}"
        highest: dict[str, int] = collections.defaultdict(int)
        for line in self.all("acquired", "used"):
            lock, token = line.words[0], int(line.words[1])
            if token >= highest[lock]:
                highest[lock] = token
            elif self.is_excused(line.who, line.at) or line.at >= holds[lock, token].end:
                self.counts["former holders refused by the fence"] += 1
            else:
                yield f"the fence has seen {highest[lock]}, and refuses a holder: {line}"

    def lost_writes(self) -> Iterator[str]:
        stored = {(line.who, *line.words) for line in self.all("stored")}
        for line in self.all("wrote"):
            self.counts["acknowledged writes"] += 1
            if (line.who, *line.words) not in stored:
                yield f"an acknowledged write is lost: {line}"
        yield from (f"a request has failed: {line}" for line in self.all("failed"))

    def order_of_writes(self) -> Iterator[str]:
        """Writes whose answers were lost count too, if they were applied."""
        streams = collections.defaultdict(list)
        for line in self.all("stored"):
            stream, count, number = line.words[0].split("_")
            streams[line.who, stream].append((int(number), int(count)))
        for stream, writes in streams.items():
            counts = [count for _, count in sorted(writes)]
            yield from (f"{stream} has its write {b} applied after {a}"
                        for a, b in zip(counts, counts[1:]) if b <= a)

    def events_before_answers(self) -> Iterator[str]:
        watched: dict[tuple[str, str], int] = {}
        latest: dict[tuple[str, str], int] = collections.defaultdict(int)
        for line in self.all("watched", "saw", "event"):
            session = line.who, line.words[0]
            if line.kind == "event":
                self.counts["events"] += watched.pop(session, None) is not None
                continue
            version = int(line.words[1])
            if version > watched.get(session, version):
                yield f"no event has come since version {watched.pop(session)}: {line}"
            if version < latest[session]:
                yield f"the session has seen version {latest[session]} before: {line}"
            latest[session] = version
            if line.kind == "watched":
                watched[session] = version

    def early_ends(self) -> Iterator[str]:
        heard = {(line.who, line.words[0]): int(line.words[2])
                 for line in self.all("watched", "saw")}
        for line in self.all("ended"):
            if sent := heard.get((line.who, line.words[0])):
                self.counts["ended sessions"] += 1
                self.lives["after an answer"].append((line.at - sent) / SECOND)
                if line.at - sent < TIMEOUT_NS:
                    yield f"a request of {sent} was answered, less than a timeout before: {line}"

    def late_ends(self) -> Iterator[str]:
        for silence in self.all("silenced"):
            for line in self.all("ended"):
                if line.who == silence.who and silence.at < line.at <= int(silence.words[0]):
                    lived = int(line.words[1]) - silence.at
                    self.lives["in silence"].append(lived / SECOND)
                    if lived > TIMEOUT_NS + LATE_NS:
                        yield f"the session has lived {lived / SECOND:.2f} s in silence: {line}"

    def complaints(self) -> dict[str, list[str]]:
        checks = (self.two_believers, self.fence, self.lost_writes, self.order_of_writes,
                  self.events_before_answers, self.early_ends, self.late_ends)
        return {check.__name__: found for check in checks if (found := list(check()))}
