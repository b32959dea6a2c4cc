"""Claims behave alike in every library. See driver.md; suite.py describes the options."""
import contextlib
import functools
import itertools
import json
import time

from lib import cases
from lib import cell as cells
from lib.cases import case, long_case
from scene import ANSWER_S, OUTCOMES, PATH, never
from suite import CLIENT, LONGEST_S, SHORT_S, SOURCE, playing, sleep_machine, sleep_variables

HOUR_MS = 3_600_000
PLACE_S = 10  # A queued claim expires if it is not repeated for this long.
names = (f"n{n}" for n in itertools.count())


@cases.share
@contextlib.contextmanager
def built():
    yield CLIENT.command(SOURCE)


def ask(d, command, *words, path=PATH):
    """Returns the answer as one text."""
    name = next(names)
    d.send(command, name, path, *words)
    return " ".join(d.take(name, *OUTCOMES, "lost", "released")[1:]).strip()


def grant(d, *words, path=PATH):
    what, *rest = ask(d, *words, path=path).split()
    assert what == "granted", (what, rest)
    return rest


def check_hold(s, d):
    token, own, left, was_held, fence, sequencer = grant(d, "claim", "-", HOUR_MS, 1, "details")
    assert s.tokens() == [int(token)] and s.who()["holders"][0]["owner"] == "driver"
    never(int(left) > 0.981 * HOUR_MS, "the claim has no allowance for clock drift")
    assert 0.9 * HOUR_MS < int(left) and was_held == "false" and len(own) >= 22
    assert fence.endswith("/job") and fence in sequencer
    s.tool("check", sequencer)
    again = grant(d, "claim", own, 1000, 0, "details")
    assert (again[0], again[3]) == (token, "true") and int(again[2]) > 0.9 * HOUR_MS
    assert ask(d, "claim", "-", HOUR_MS, 0) == ask(d, "claim", "other", HOUR_MS, 0) == "busy"
    assert ask(d, "claim", own, HOUR_MS, 0, "shared").startswith("failed")
    assert ask(d, "release", "other") == "released false"
    assert ask(d, "extend", "other", HOUR_MS, 0) == "lost"
    assert ask(d, "extend", own, HOUR_MS, int(token) + 1) == "lost"
    longer = grant(d, "extend", own, 168 * HOUR_MS, token, "details")
    assert longer[:2] == [token, own] and 160 * HOUR_MS < int(longer[2]) < 168 * HOUR_MS
    assert [ask(d, "release", own) for _ in range(2)] == ["released true", "released false"]
    assert ask(d, "extend", own, HOUR_MS, 0) == "lost" and not s.tokens()


def check_options(s, d):
    key, ids = PATH + "-key", ("a", "x" * 128)
    for each in ids:
        grant(d, "claim", each, HOUR_MS, 0, "shared", "ephemeral", path=key)
    assert len(s.tokens(key)) == 2
    for each in ids:
        assert ask(d, "release", each, path=key) == "released true"
    s.wait_gone(key)
    assert ask(d, "release", "a", path=key + "/b/c") == "released false"
    assert ask(d, "extend", "a", HOUR_MS, 0, path=key) == "lost"
    for bad in ("secret" * 22, HOUR_MS), ("secret", 999), ("secret", 2**32 + 5000), ("secret", -1):
        for command in "claim", "extend":
            answer = ask(d, command, *bad, 0)
            assert answer.startswith("failed") and "secret" not in answer, answer


def check_waits(s, d):
    rival = s.rival()
    assert ask(d, "claim", "-", HOUR_MS, 50) == "busy"
    s.wait_waiters(0)
    d.send("claim", "cancelled", PATH, "-", HOUR_MS, -1)
    s.wait_waiters(1)
    d.send("cancel", "cancelled")
    d.expect("cancelled", "failed")
    s.wait_waiters(0)
    d.send("claim", "w", PATH, "mine", HOUR_MS, -1)
    s.wait_waiters(1)
    rival.end()
    assert [d.granted("w")] == s.tokens()
    assert ask(d, "release", "mine") == "released true"


def claim_unheard(s, d, name, chosen):
    """The cell grants a claim, and the answer is lost."""
    s.lose_answers()
    d.send("claim", name, PATH, chosen, HOUR_MS, -1, "details")
    return cells.wait_for("the grant", s.tokens)


def check_lost_answers(s, d):
    tokens = claim_unheard(s, d, "repeated", "-")
    s.mend()
    token, own, _, was_held, *_ = d.expect("repeated", "granted").split()
    assert [int(token)] == tokens and was_held == "false"
    assert ask(d, "release", own) == "released true"
    for name, chosen in ("random", "-"), ("chosen", "mine"):
        tokens = claim_unheard(s, d, name, chosen)
        d.send("cancel", name)
        d.expect(name, "failed")
        s.mend()
        assert ask(d, "release", "other") == "released false"  # The client has reconnected.
        if chosen == "-":
            s.wait_free()
    assert s.tokens() == tokens


def cell_left_ms(s):
    return max((holder["claim_left_ms"] for holder in s.who()["holders"]), default=0)


def assert_delay_is_deducted(s, d, name, start):
    """Delays the answer to the request that start() lets through."""
    before_ms = cell_left_ms(s)
    with s.answers_delayed():
        start()
        cells.wait_for(f"the {name}", lambda: cell_left_ms(s) > before_ms)
        time.sleep(2)  # the duration of the fault, which exceeds the allowance for drift
        released = time.monotonic()
    s.pass_all()
    left_ms = int(d.expect(name, "granted").split()[2])
    # The driver has measured after `released`, and the cell measures before the clock is read.
    most_ms = cell_left_ms(s) + (time.monotonic() - released) * 1000
    never(left_ms > most_ms, f"the {name} has {left_ms} ms left, instead of {most_ms:.0f}")


def check_late_answers(s, d):
    """The time that a claim has left does not include the time that the answer was under way."""
    for command, ttl_ms in ("claim", 20_000), ("extend", 40_000):
        assert_delay_is_deducted(s, d, command, functools.partial(
            d.send, command, command, PATH, "late", ttl_ms, 0, "details"))
    assert ask(d, "release", "late") == "released true"


def check_late_answer_to_waiter(s, d):
    """The second request collects the lock, and its answer arrives after the wait has ended."""
    rival, relay = s.rival(), s.relays[1]
    relay.stall_at(b"run-40", skip=1)
    d.send("claim", "waiter", PATH, "run-40", 20_000, 1500, "details")
    cells.wait_for("the second request", lambda: not relay.open.is_set())
    rival.end()
    rival.process.wait(ANSWER_S)
    assert_delay_is_deducted(s, d, "waiter", relay.open.set)
    assert ask(d, "release", "run-40") == "released true"


def check_late_copies(s, d):
    late = s.relays[1].delay(b"run-41")
    ask(d, "release", "run-41")
    token = grant(d, "claim", "run-41", HOUR_MS, 0)
    late.deliver(ANSWER_S)
    never(grant(d, "extend", "run-41", HOUR_MS, 0) != token, "a late release ended a claim")
    assert ask(d, "release", "run-41") == "released true"
    late = s.relays[1].delay(b"run-42")
    grant(d, "claim", "run-42", HOUR_MS, 0)
    assert ask(d, "release", "run-42") == "released true"
    late.deliver(ANSWER_S)
    never(ask(d, "release", "run-42") != "released false", "a released claim returned")


def check_release_between_requests(s, d):
    """The first request joins the queue, and the second is lost, and repeated after the release."""
    rival = s.rival()
    late = s.relays[1].delay(b"run-43", skip=1)
    d.send("claim", "released", PATH, "run-43", HOUR_MS, -1)
    cells.wait_for("the second request", lambda: late.data)
    s.wait_waiters(1)
    s.tool("release", PATH, "--id", "run-43")
    rival.end()
    s.mend()
    d.expect("released", "failed")
    s.wait_free()


def check_grant_after_cancel(s, d):
    """The second request is slow, and collects the lock after its caller has gone."""
    rival, relay = s.rival(), s.relays[1]
    connections = relay.accepted
    relay.stall_at(b"run-44", skip=1)
    d.send("claim", "slow", PATH, "run-44", HOUR_MS, -1)
    cells.wait_for("the second request", lambda: not relay.open.is_set())
    rival.end()
    rival.process.wait(ANSWER_S)
    d.send("cancel", "slow")
    d.expect("slow", "failed")
    relay.open.set()
    answer = ask(d, "claim", "run-45", HOUR_MS, int(cases.HANG_S * 1000))
    if answer == "busy" and relay.accepted != connections:
        raise cases.Late("the client has reconnected, and so never saw the grant")
    assert answer.startswith("granted"), f"a cancelled call has kept the lock: {answer}"
    for each in "run-44", "run-45":
        ask(d, "release", each)


def check_passing_over(s, d):
    rival, queued = s.rival(), time.monotonic()
    assert ask(d, "claim", "timed-out", HOUR_MS, 50) == "busy"
    d.send("claim", "gone", PATH, "cancelled", HOUR_MS, -1)
    s.wait_waiters(2)
    d.send("cancel", "gone")
    d.expect("gone", "failed")
    ask(d, "release", "other")  # The requests of the cancelled call arrive before this one.
    rival.end()
    began = time.monotonic()
    grant(d, "claim", "next", HOUR_MS, -1)
    cases.within(1, time.monotonic() - began, "passing two waiters")
    cases.assert_if_in_time(s.who()["waiter_count"] == 2, time.monotonic() - queued, PLACE_S - 1,
                            "the waiters have lost their places")
    for each in "timed-out", "cancelled", "next":
        ask(d, "release", each)


def check_sleep(s, d):
    """The latest claim loses the time of a sleep, which is too short to end the session."""
    def left_ms():
        d.send("left", "l")
        return int(d.expect("l", "left"))

    before_ms = left_ms()
    sleep_machine(s, d, 10)
    after_ms = left_ms()
    never(before_ms - after_ms < 9000, f"a sleep of 10 s has cost {before_ms - after_ms} ms")
    assert after_ms > 0.9 * HOUR_MS, after_ms


@case
def calls(command):
    """the three calls are idempotent; only an id that the caller never learned is cleaned up"""
    # The checks share a driver, since JVMs are costly.
    with playing(command, LONGEST_S, variables=sleep_variables, own_links=True) as (s, d):
        for check in (check_hold, check_options, check_waits, check_late_answers,
                      check_late_answer_to_waiter, check_late_copies,
                      check_release_between_requests, check_grant_after_cancel, check_passing_over,
                      check_lost_answers):
            check(s, d)
        tokens = grant(d, "claim", "-", HOUR_MS, 0, "details", path=PATH + "-kept")
        check_sleep(s, d)
        d.end()
        d.process.wait(ANSWER_S)
        assert s.tokens(PATH + "-kept") == [int(tokens[0])]


@long_case
def expiry(command):
    """nothing renews a claim, and it lasts for at least its time to live"""
    with playing(command, LONGEST_S) as (_, d):
        ask(d, "release", "a")
        began = time.monotonic()
        grant(d, "claim", "a", 2000, 0)
        grant(d, "claim", "b", HOUR_MS, -1)
        assert time.monotonic() - began >= 2 and ask(d, "extend", "a", HOUR_MS, 0) == "lost"


@long_case
def failover(command):
    """a waiter keeps its position through a failover, and for longer than one request lasts"""
    with playing(command, LONGEST_S, replicas=3) as (s, d):
        token = grant(d, "claim", "a", HOUR_MS, 0)
        d.send("claim", "w", PATH, "-", HOUR_MS, -1)
        s.wait_waiters(1)
        s.rival(2)
        with s.without_master():
            s.cell.kill(s.cell.wait_master())
        time.sleep(PLACE_S + 2)
        assert grant(d, "extend", "a", HOUR_MS, *token) == token
        ask(d, "release", "a")
        assert [d.granted("w")] == s.tokens()


@long_case
def frozen(command):
    """a claim outlasts the session of a frozen process, and a wait continues in the next one"""
    def sessions():
        listed = json.loads(s.tool("sessions", "--json").stdout)["sessions"]
        return [each for each in listed if each["pid"] == d.process.pid and not each.get("claim")]

    with playing(command, SHORT_S) as (s, d):
        token = grant(d, "claim", "a", HOUR_MS, 0)
        d.send("claim", "w", PATH, "-", HOUR_MS, -1)
        s.wait_waiters(1)
        assert sessions()
        d.pause()
        cells.wait_for("the session to expire", lambda: not sessions())
        d.send("claim", "fresh", PATH + "-2", "-", HOUR_MS, 0)
        d.resume()
        assert [d.granted("fresh")] == s.tokens(PATH + "-2")
        assert grant(d, "extend", "a", HOUR_MS, *token) == token
        ask(d, "release", "a")
        assert [d.granted("w")] == s.tokens()


@long_case
def many_waiters(command):
    """more waiting claims than a stream has ordinary calls do not disturb the session"""
    # So many Python threads would saturate the machine, and the C client covers their stream.
    count = 100 if cases.option("client", "python") == "python" else 1100
    with playing(command, LONGEST_S) as (s, d):
        d.lock("a")
        connections = s.relays[1].accepted
        for n in range(count):
            d.send("claim", f"w{n}", PATH, "-", HOUR_MS, -1, "shared")
        s.wait_waiters(count)
        d.unlock("a")
        for n in range(count):
            d.granted(f"w{n}")
        assert not d.said("a", "lost")
        if s.relays[1].accepted != connections:
            raise cases.Late("the client has reconnected, as it also does if the master is slow")


@long_case
def silent_cell(command):
    """a cell that does not answer is not reported as a lock that is taken"""
    with playing(command, LONGEST_S, variables=lambda _: {"CALL_MS": "5000"}) as (s, d):
        d.lock("connected", PATH + "-2")
        s.cut_off()
        assert ask(d, "claim", "a", HOUR_MS, 100).startswith("failed")
        s.mend()
