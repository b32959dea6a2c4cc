"""Judges the cell's history of locks by what the clients have noted themselves.

  grants   each grant that a client saw is there exactly once. Any other hold belongs to a request
           that its client gave up, and whose grant it did not see
  ends     each hold has the end that its client, or the operator, gave it
  times    each hold begins and ends between the moments that the clients' records allow
  moments  `chubby who --at` names each holder that the records prove, and none that they exclude

The history has the times of the masters' wall clocks, and the chaos sets these wrong. A hold may
have a wrong time only if it began or ended while a wrong clock could have had an effect. Such a
hold is neither demanded nor excluded at any moment, and a moment in which it may have run is not
counted. Its grant and its end are judged like all others.

All times here are milliseconds since 1970, by the true clock.
"""
import bisect
import collections
import dataclasses
import itertools
import math
import random
from collections.abc import Callable, Iterable
from typing import Any

from lib import cases

Hold = dict[str, Any]           # an element of `holds` in the JSON of `chubby history`
Span = tuple[float, float]
# The cell cuts its times to milliseconds, and two clocks are never read at the same instant.
SLACK_MS = 2
# The cell's clock waits for a master that is behind by up to this time: CLOCK_BACK_MS in apply.c.
CLOCK_BACK_MS = 5000


@dataclasses.dataclass
class Record:
    """A client's own knowledge of one request for a lock."""
    session: int
    asked: float
    ends: tuple[str, ...]       # the ends that the history may tell
    token: int | None = None    # None: the client gave up, and saw no grant
    got: float = math.inf       # it held the lock from here
    kept: float = -math.inf     # until here
    over: float = math.inf      # the hold had ended by then


def wrong_span(began: float, ended: float, ahead_ms: float) -> Span:
    """Returns the time in which a clock that was wrong from `began` to `ended` has an effect."""
    if ahead_ms <= 0:
        return began, ended
    # The cell's clock returns at once from far ahead. Otherwise it stands until the time has come.
    return began, ended + (ahead_ms if ahead_ms <= CLOCK_BACK_MS else 0)


def key_of(hold: Hold) -> tuple[int, int, int]:
    return hold["session"], hold["token"], hold["since_unix_ms"]


def fits(hold: Hold, record: Record) -> bool:
    """Returns whether the times of the hold are possible for a grant that the client saw."""
    return (record.asked - SLACK_MS <= hold["since_unix_ms"] <= record.got + SLACK_MS and
            hold["ended_unix_ms"] >= record.kept - SLACK_MS)


class Lock:
    """Pairs the holds of one path with the records of its clients, and judges them."""

    def __init__(self, path: str, records: list[Record], holds: list[Hold], wrong: list[Span]):
        self.path = path
        self.wrong = wrong
        self.complaints: list[str] = []
        self.pairs: list[tuple[Record, Hold]] = []
        self.mistimed: list[tuple[Record, Hold]] = []
        seen = sorted((r for r in records if r.token is not None), key=lambda r: r.token or 0)
        self.tokens = [r.token or 0 for r in seen]
        self.kept_before = [-math.inf, *itertools.accumulate((r.kept for r in seen), max)]
        self.got_from = [*itertools.accumulate((r.got for r in reversed(seen)), min)][::-1]
        of_session = collections.defaultdict(lambda: ([], []))
        for record in sorted(records, key=lambda r: r.asked):
            of_session[record.session][0].append(record)
        for hold in sorted(reversed(holds), key=lambda h: h["token"]):
            of_session[hold["session"]][1].append(hold)
        for own_records, own_holds in of_session.values():
            self.pair(own_records, own_holds)

    def complain(self, what: str) -> None:
        self.complaints.append(f"{self.path}: {what}")

    def narrowed(self, record: Record, token: int) -> Record:
        """A hold begins after all with smaller tokens, and ends before all with larger ones."""
        first, later = bisect.bisect_left(self.tokens, token), bisect.bisect(self.tokens, token)
        return dataclasses.replace(
            record, asked=max(record.asked, self.kept_before[first]),
            over=min([record.over, *self.got_from[later:later + 1]]))

    def pair(self, records: list[Record], holds: list[Hold]) -> None:
        """Both lists are of one session, which asks for a lock once at a time."""
        left = collections.deque(holds)
        # Shared holds have one token as long as they overlap with those of others.
        spare = collections.Counter(hold["token"] for hold in holds)
        spare.subtract(record.token for record in records)
        given_up: list[Record] = []
        for record in records:
            if record.token is None:
                given_up.append(record)
                continue
            while left and left[0]["token"] < record.token:
                self.pair_unseen(given_up, left.popleft())
            while given_up and spare[record.token] > 0 and (
                    fits(left[1], record) or not fits(left[0], record)):
                spare[record.token] -= 1
                self.pair_unseen(given_up, left.popleft())
            if left and left[0]["token"] == record.token:
                self.judge(record, left.popleft())
            else:
                self.complain(cases.violated(f"the history lacks a grant: {record}"))
            given_up = []
        for hold in left:
            # A client may disconnect before its library has released a last, unwanted grant.
            if hold is left[-1] and given_up and given_up[0].ends == ("released",):
                given_up[0] = dataclasses.replace(given_up[0], ends=("released", "session_closed"))
            self.pair_unseen(given_up, hold)

    def pair_unseen(self, given_up: list[Record], hold: Hold) -> None:
        if given_up:
            self.judge(given_up.pop(0), hold)
        else:
            self.complain(cases.violated(
                f"the history has a hold twice, or one that no client asked for: {hold}"))

    def judge(self, record: Record, hold: Hold) -> None:
        record = self.narrowed(record, hold["token"])
        if hold["end"] not in record.ends:
            self.complain(f"the end is wrong: {hold}; the client knows {record}")
        bounds = [(hold["since_unix_ms"], record.asked, min(record.got, record.over))]
        if hold["end"] != "running":
            bounds.append((hold["ended_unix_ms"], max(record.asked, record.kept), record.over))
        missed = [(low, high) for told, low, high in bounds
                  if not low - SLACK_MS <= told <= high + SLACK_MS]
        excused = all(any(began - SLACK_MS <= high and low <= ended + SLACK_MS
                          for began, ended in self.wrong) for low, high in missed)
        if not excused:
            self.complain(f"a time is wrong, and no clock was: {hold}; the client knows {record}")
        (self.mistimed if missed and excused else self.pairs).append((record, hold))

    def is_clear(self, at: int) -> bool:
        """Returns whether no hold with a wrong time can have run at that moment."""
        return not any(r.asked <= at <= r.over for r, _ in self.mistimed)

    def judge_moment(self, at: int, named: list[Hold]) -> bool:
        """Returns whether the records prove a holder for that moment."""
        keys = {key_of(hold) for hold in named}
        near = [(r, h) for r, h in self.pairs if r.asked - SLACK_MS <= at <= r.over + SLACK_MS]
        proven = [(r, h) for r, h in near if r.got + SLACK_MS < at < r.kept - SLACK_MS]
        for record, hold in proven:
            if key_of(hold) not in keys:
                self.complain(f"who --at {at} names {named}, but not {record}")
        for key in keys - {key_of(hold) for _, hold in near + self.mistimed}:
            self.complain(f"who --at {at} names session {key[0]} with token {key[1]}, which "
                          f"cannot have held the lock then")
        return bool(proven)


def judge_moments(locks: list[Lock], run: Span, count: int, rng: random.Random,
                  who: Callable[[str, int], list[Hold]]) -> collections.Counter[str]:
    """Draws moments until `count` are judged, or ten times as many were drawn."""
    tally: collections.Counter[str] = collections.Counter()
    for _ in range(10 * count):
        if tally["judged"] == count:
            break
        lock, at = rng.choice(locks), rng.randint(int(run[0]), int(run[1]))
        if lock.is_clear(at):
            tally.update(judged=1, proven=int(lock.judge_moment(at, who(lock.path, at))))
        else:
            tally.update(unclear=1)
    return tally


def count_ends(locks: Iterable[Lock]) -> collections.Counter[str]:
    return collections.Counter(hold["end"] for lock in locks
                               for _, hold in lock.pairs + lock.mistimed)
