"""The judge of the history (past.py) accepts a true history, and finds each kind of lie.
"""
import past

from lib.cases import case

RELEASED = ("released",)
RECORDS = [past.Record(1, 100, RELEASED, 10, 110, 200, 210),
           past.Record(2, 150, RELEASED),
           past.Record(2, 300, ("session_expired",), 30, 310, 400),
           past.Record(3, 350, RELEASED, 40, 510, 600, 610)]


def hold(session: int, token: int, since: int, ended: int, end: str = "released") -> past.Hold:
    return {"session": session, "token": token, "since_unix_ms": since, "ended_unix_ms": ended,
            "end": end}


FIRST, UNSEEN = hold(1, 10, 105, 205), hold(2, 20, 205, 220)
EXPIRED, LAST = hold(2, 30, 305, 450, "session_expired"), hold(3, 40, 505, 605)
TRUE = [LAST, EXPIRED, UNSEEN, FIRST]


def says(lock: past.Lock, words: str) -> None:
    assert len(lock.complaints) == 1 and words in lock.complaints[0], (words, lock.complaints)


@case
def holds_are_judged() -> None:
    """a hold that is missing, doubled, invented, or has a wrong end or time is found"""
    for holds in (TRUE, [LAST, EXPIRED, FIRST]):
        assert not past.Lock("/a", RECORDS, holds, []).complaints
    for words, holds in (("lacks a grant", TRUE[1:]), ("twice", [LAST, *TRUE]),
                         ("twice", [*TRUE, UNSEEN]), ("twice", [*TRUE, hold(9, 25, 230, 240)]),
                         ("end is wrong", [LAST, {**EXPIRED, "end": "released"}, FIRST]),
                         ("time is wrong", [LAST, {**EXPIRED, "ended_unix_ms": 520}, FIRST]),
                         ("time is wrong", [{**LAST, "since_unix_ms": 360}, *TRUE[1:]])):
        says(past.Lock("/a", RECORDS, holds, []), words)


@case
def cancelled_before_disconnect() -> None:
    """an unseen grant may end with its session, but only if it is the session's last hold"""
    closed = {**UNSEEN, "end": "session_closed"}
    assert not past.Lock("/a", RECORDS[:2], [closed, FIRST], []).complaints
    for records, holds in ((RECORDS, [LAST, EXPIRED, closed, FIRST]),
                           (RECORDS[:2], [{**UNSEEN, "end": "session_expired"}, FIRST]),
                           (RECORDS[:2], [{**FIRST, "end": "session_closed"}])):
        says(past.Lock("/a", records, holds, []), "end is wrong")


@case
def moments_are_judged() -> None:
    """a holder that is left out is found, and so is one that cannot have held the lock"""
    lock = past.Lock("/a", RECORDS, TRUE, [])
    assert lock.judge_moment(150, [FIRST]) and not lock.judge_moment(480, [])
    assert not lock.complaints
    for words, named in (("but not", []), ("cannot have held", [FIRST, LAST])):
        lock = past.Lock("/a", RECORDS, TRUE, [])
        lock.judge_moment(150, named)
        says(lock, words)


@case
def wrong_clocks_excuse_little() -> None:
    """a wrong clock excuses only the times that were taken while it had an effect"""
    late = [LAST, EXPIRED, {**FIRST, "ended_unix_ms": 3600205}]
    lock = past.Lock("/a", RECORDS, late, [past.wrong_span(190, 250, 3600000)])
    assert not lock.is_clear(150) and lock.is_clear(550)
    assert lock.judge_moment(550, [LAST, late[2]]) and not lock.complaints
    says(past.Lock("/a", RECORDS, late, [past.wrong_span(120, 150, 3600000)]), "time is wrong")
