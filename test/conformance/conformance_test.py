"""What every client must do, judged through its driver: see driver.md.

suite.py describes the options.
"""
import contextlib
import re
import shutil
import time

from lib import cases, rollback
from lib import cell as cells
from lib.cases import bound, case, long_case, option
from lib.gray import GrayCell
from lib.relay import Link
from scene import ANSWER_S, PATH, STALL_S, Program, Scene, never
from suite import (CLIENT, LONGEST_S, SHORT_S, SOURCE, TLS, USUAL_S, assert_keeps, playing,
                   sleep_machine, sleep_variables)


@cases.share
@contextlib.contextmanager
def built():
    yield CLIENT.command(SOURCE)


def grant_unheard(s, d):
    """The cell grants the lock to the driver, which does not hear of it."""
    rival = s.rival()
    d.send("lock", "a", PATH)
    s.wait_waiters(1)
    s.lose_answers()
    rival.end()
    s.wait_waiters(0)


def lease_left_s(s):
    return max((h.get("expires_in_ms", 0) for h in s.who()["holders"]), default=0) / 1000


# ---- a lock lasts; these cases sleep longest, so they come first ---------------------------------

@case
def slow_commit(command):
    """a new client creates only one session, although its commit takes six seconds"""
    if option("client", "python").endswith("-example"):
        raise cases.Skipped("the examples use fixed timeouts")
    with GrayCell(1, peer_links=False) as c:
        def sessions():
            return {line.split()[0] for line in c.chubby("sessions").stdout.splitlines()[1:]
                    if str(d.process.pid) in re.findall(r"\d+", line.split(None, 1)[1])}
        c.wait_master()
        c.set_sync_time(6)
        d = Program(command, dict(c.env, LEASE_MS=str(LONGEST_S * 1000)))
        d.send("lock", "a", PATH)
        time.sleep(5)  # the duration of the fault; a sync that has begun takes its full time
        c.heal()
        d.granted("a")
        assert len(sessions()) == 1, c.chubby("sessions").stdout
        d.end()
        assert d.process.wait(ANSWER_S) == 0


@long_case
def idle_minute(command):
    """a client can lock after the cell has ended its idle session, and a holder is not idle"""
    with playing(command, USUAL_S) as (s, d):
        holder = s.start_driver(command)
        token = holder.lock("a")
        d.lock("a", PATH + "-other")
        d.unlock("a")
        time.sleep(60)
        assert_keeps(s, holder, token)
        assert [d.lock("b", PATH + "-other")] == s.tokens(PATH + "-other")


@case
def killed_master(command):
    """a holder keeps its lock when the master is killed"""
    with playing(command, USUAL_S, replicas=3) as (s, d):
        token, master = d.lock("a"), s.cell.wait_master()
        with s.without_master():
            s.cell.kill(master)
        assert_keeps(s, d, token)


@case
def silent_master(command):
    """a holder keeps its lock when the master falls silent, as after a power cut"""
    with playing(command, USUAL_S, replicas=3) as (s, d):
        token, master = d.lock("a"), s.cell.wait_master()
        with s.without_master():
            s.cell.pause(master)
        assert_keeps(s, d, token)
        s.cell.kill(master)


@case
def forgotten_connection(command):
    """a holder keeps its lock when a firewall forgets its connections, and new ones work"""
    with playing(command, USUAL_S) as (s, d):
        token = d.lock("a")
        s.relays[1].forget()
        assert_keeps(s, d, token)


@case
def short_outage(command):
    """a holder keeps its lock when all replicas are killed, and start again at once"""
    with playing(command, USUAL_S, replicas=3) as (s, d):
        token = d.lock("a")
        with s.without_master():
            s.cell.kill(1, 2, 3)
            s.cell.start(1, 2, 3)
        assert_keeps(s, d, token)


# ---- a lock is lost ------------------------------------------------------------------------------

@case
def late_answers(command):
    """a holder whose last renewal was answered late loses its lock before the next one begins"""
    with playing(command, USUAL_S, own_links=True) as (s, d):
        d.lock("a")
        rival = s.rival(place=1)
        # Each client asks for a renewal within a quarter of the lease, so that answer is at least
        # two seconds late. The sleeps are the durations of the faults.
        with s.answers_delayed():
            time.sleep(USUAL_S / 4 + 2)
        time.sleep(1)
        s.cut_off()  # Otherwise the cell would tell the client that its session has expired.
        cases.assert_timely(d.holds("a"), "the lease has ended before the link was cut")
        rival.granted("r")
        # The question follows the grant, so no delay can make a correct client answer "true".
        never(d.holds("a"), "two hold the lock")
        d.expect("a", "lost")
        late_s = d.came_at["a", "lost"] - rival.came_at["r", "granted"]
        cases.assert_timely(late_s <= 0,
                            f"the loss was reported {late_s:.2f} s after the next holder began")
        s.mend()


@case
def late_session(command):
    """the first lease counts from the request for the session, although its answer is late"""
    with Scene(1, TLS, LONGEST_S).playing() as s:
        s.relays[1].links = lambda _: (Link(), Link(delay_s=0.4))
        d = s.start_driver(command, **sleep_variables(s.cell))
        d.lock("a")
        s.cut_off()  # The first renewal is due only after a sixth of the lease.
        # As in drift_allowance, no delay can make a correct client answer "true".
        whole_s, rest_s = divmod(max(0, lease_left_s(s) - 0.019 * LONGEST_S), 1)
        time.sleep(rest_s)
        sleep_machine(s, d, int(whole_s))
        never(d.holds("a"), "the first lease is counted from the arrival of its answer")


@case
def drift_allowance(command):
    """a holder gives up its lock 2% of the lease early, because both clocks may be wrong by 1%"""
    with playing(command, USUAL_S) as (s, d):
        d.lock("a")
        # The next renewal is not due before the cut, so the client knows the cell's deadline.
        cells.wait_for("a recent renewal", lambda: lease_left_s(s) > USUAL_S - 1)
        s.cut_off()
        # Each delay makes the question later, and so cannot make a correct client answer "true".
        time.sleep(max(0, lease_left_s(s) - 0.019 * USUAL_S))
        never(d.holds("a"), "the lease has no allowance for clock drift")
        s.mend()


@case
def long_outage(command):
    """when the cell is down for longer than a lease, a holder is told, and a waiter waits on"""
    with playing(command, SHORT_S) as (s, d):
        rival = s.rival()
        token = d.lock("a", PATH + "-other")
        d.send("lock", "b", PATH)
        s.wait_waiters(1)
        s.cell.kill(1)
        d.expect("a", "lost", bound(SHORT_S + 1))
        never(d.holds("a"), "a lost lock counts as held")
        s.cell.start()
        d.unlock("a")
        rival.end()
        assert [d.granted("b")] == s.tokens()
        assert d.lock("c", PATH + "-other") > token, cases.violated("the token did not grow")


@case
def cut_off(command):
    """a holder that is cut off knows it before the next one begins, and can lock again later"""
    with playing(command, SHORT_S) as (s, d):
        d.lock("a")
        rival = s.rival(place=1)
        s.cut_off()
        token = rival.granted("r")
        never(d.holds("a"), "two hold the lock")
        d.expect("a", "lost")
        # Without a lock-delay, the notification has only the allowance for clock drift to arrive
        # in. A busy machine can exceed that, but not by a second.
        late_s = d.came_at["a", "lost"] - rival.came_at["r", "granted"]
        news = f"the loss was reported {late_s:.2f} s after the next holder began"
        never(late_s > STALL_S, news)
        cases.assert_timely(late_s <= 0, news)
        s.mend()
        d.unlock("a")
        assert s.tokens() == [token]
        rival.end()
        assert d.lock("b") > token, cases.violated("the token did not grow")


@case
def paused(command):
    """the first look after a pause beyond the lease says that the lock is not held"""
    with playing(command, SHORT_S) as (s, d):
        d.lock("a")
        rival = s.rival(place=1)
        d.pause()
        rival.granted("r")
        s.cut_off()
        d.send("held", "a")
        d.resume()
        never(d.expect("a", "held") != "false", "two hold the lock")
        d.expect("a", "lost")
        s.mend()


@case
def paused_waiter(command):
    """a waiter whose session has expired during a pause joins the queue again"""
    with playing(command, SHORT_S) as (s, d):
        rival = s.rival()
        d.send("lock", "a", PATH)
        s.wait_waiters(1)
        d.pause()
        s.wait_waiters(0)
        d.resume()
        s.wait_waiters(1)
        rival.end()
        assert [d.granted("a")] == s.tokens()


@case
def stale_grant(command):
    """a grant that is read after the end of its lease does not count as held"""
    with playing(command, SHORT_S) as (s, d):
        first = s.rival()
        d.send("lock", "a", PATH)
        s.wait_waiters(1)
        second = s.rival(place=2)
        d.pause()
        first.end()
        second.granted("r")
        d.resume()
        cells.wait_for("a grant, or a new wait", lambda: d.said("a", "granted", "failed") or
                       s.who()["waiter_count"], ANSWER_S)
        if d.said("a", "granted", "failed"):
            d.granted("a")
            never(d.holds("a"), "two hold the lock")
            d.expect("a", "lost")


@case
def sleeping_machine(command):
    """the first look after the machine has slept beyond the lease says that the lock is not held"""
    with playing(command, LONGEST_S, variables=sleep_variables) as (s, d):
        d.lock("a")
        assert d.holds("a")
        s.cut_off()
        if CLIENT.sleeps_itself:
            # The first sleep wakes the Go client, which then replaces its alarm by a timer.
            d.send("sleep", "z", 0)
            d.expect("z", "slept")
            assert d.holds("a")
        # The next command follows at once, or a timer could notice first.
        sleep_machine(s, d, 2 * LONGEST_S)
        never(d.holds("a"), "the lease is counted by a clock that stands still in a sleep")
        s.mend()


@case
def revoked(command):
    """a holder hears at once that its lock was revoked, and keeps its other lock"""
    with playing(command, LONGEST_S) as (s, d):
        d.lock("a")
        d.lock("b", PATH + "-other")
        s.tool("revoke", "--yes", PATH)
        d.expect("a", "lost", bound(2))
        never(d.holds("a"), "a lost lock counts as held")
        assert d.holds("b") and not d.said("b", "lost")


@case
def revoked_unheard(command):
    """a holder hears of a revocation even if the first news of it is lost"""
    with playing(command, USUAL_S) as (s, d):
        d.lock("a")
        s.lose_answers()
        s.tool("revoke", "--yes", PATH)
        s.wait_free()
        s.mend()
        d.expect("a", "lost", bound(USUAL_S / 2))
        never(d.holds("a"), "a lost lock counts as held")


@case
def rolled_back(command):
    """a client that saw changes that a rollback has lost loses its locks, and can lock again"""
    if option("client", "python").endswith("-example"):
        raise cases.Skipped("the examples make unary calls, which carry no bookmarks")
    with playing(command, LONGEST_S) as (s, d):
        d.lock("a")
        rollback.take_snapshot(s.cell)
        d.lock("b", PATH + "-other")
        d.unlock("b")
        rollback.roll_back(s.cell)
        s.cell.start(1)
        d.expect("a", "lost", bound(USUAL_S))
        never(d.holds("a"), "a lost lock counts as held")
        d.unlock("a")
        assert [d.lock("c", PATH + "-other")] == s.tokens(PATH + "-other")


@case
def made_again(command):
    """a lock is lost when the cell was made again, and the next attempt gets an answer"""
    with playing(command, LONGEST_S) as (s, d):
        d.lock("a")
        s.cell.kill(1)
        s.cell.make(1)
        s.cell.start(1)
        d.expect("a", "lost", bound(USUAL_S))
        never(d.holds("a"), "a lost lock counts as held")
        d.send("lock", "b", PATH + "-other")
        _, what, token = d.take("b", "granted", "failed")
        assert what == "failed" or [int(token)] == s.tokens(PATH + "-other")


# ---- answers are lost ----------------------------------------------------------------------------

@case
def place_in_queue(command):
    """a waiter keeps its place when the master is killed"""
    with playing(command, LONGEST_S, replicas=3) as (s, d):
        first = s.rival()
        d.send("lock", "a", PATH)
        s.wait_waiters(1)
        s.rival(place=2)
        with s.without_master():
            s.cell.kill(s.cell.wait_master())
        d.lock("b", PATH + "-other")  # The client has found the new master.
        first.end()
        assert [d.granted("a")] == s.tokens()


@case
def lost_grant(command):
    """a grant whose answer is lost is asked for again"""
    with playing(command, LONGEST_S) as (s, d):
        grant_unheard(s, d)
        tokens = s.tokens()
        s.mend()
        assert [d.granted("a")] == tokens == s.tokens()


@case
def each_answer_lost(command):
    """whichever answer of a lock and an unlock is lost, both take effect once"""
    with playing(command, LONGEST_S) as (s, d):
        d.lock("a")
        for n in range(1, 13):
            name, path = f"n{n}", f"{PATH}-{n}"
            s.relays[1].cut_read = n
            assert [d.lock(name, path)] == s.tokens(path)
            d.unlock(name)
            s.wait_free(path)
            assert s.who(path)["waiter_count"] == 0
            if s.relays[1].cut_read:  # There were fewer answers.
                break
        s.relays[1].cut_read = 0
        assert n > 2 and d.holds("a")


@case
def cancel_after_lost_grant(command):
    """a lock that was granted to a caller who has given up is given back"""
    with playing(command, LONGEST_S) as (s, d):
        grant_unheard(s, d)
        s.cut_off()
        d.send("cancel", "a")
        d.expect("a", "failed", bound(4))
        time.sleep(1)  # The fault goes on, so that the first attempt to give the lock back is lost.
        s.mend()
        s.wait_free(seconds=bound(USUAL_S))


@case
def many_locks(command):
    """150 locks at once, more than the window of numbers, are granted though the master dies"""
    with playing(command, LONGEST_S, replicas=3) as (s, d):
        d.lock("a")
        master = s.cell.wait_master()
        s.relays[master].deaf = True
        for i in range(150):
            d.send("lock", f"m{i}", f"{PATH}-{i}")
        assert d.holds("a")  # The driver has read all commands.
        with s.without_master():
            s.cell.kill(master)
        tokens = {f"{PATH}-{i}": [d.granted(f"m{i}")] for i in range(150)}
        assert tokens == {lock["path"]: [int(holder["token"]) for holder in lock["holders"]]
                          for lock in s.cell.locks() if lock["path"] != PATH}


# ---- ephemeral locks -----------------------------------------------------------------------------

def playing_ephemeral(command, **more):
    if option("client", "python").endswith("-example"):
        raise cases.Skipped("the examples have no ephemeral locks")
    return playing(command, LONGEST_S, **more)


@case
def ephemeral(command):
    """an ephemeral lock queues and is revoked as usual, costs two entries, and leaves no node"""
    with playing_ephemeral(command) as (s, d):
        tokens = []
        for n in range(6):
            tokens.append(d.lock(f"n{n}", PATH, "ephemeral"))
            d.unlock(f"n{n}")
        assert s.is_gone()
        # A token is a revision, which counts log entries. The master adds a few of its own.
        assert min(b - a for a, b in zip(tokens, tokens[1:])) == 2, tokens
        token = d.lock("a", PATH, "ephemeral")
        for place, name in enumerate("bc", 1):
            d.send("lock", name, PATH, "ephemeral")
            s.wait_waiters(place)
        never(d.said(None, "granted"), "two hold the lock")
        d.send("cancel", "c")
        d.expect("c", "failed")
        s.wait_waiters(1)
        d.unlock("a")
        assert [token] < [d.granted("b")] == s.tokens() and not d.said(None, "lost")
        s.tool("revoke", "--yes", PATH)
        d.expect("b", "lost")
        never(d.holds("b"), "a lost lock counts as held")
        d.unlock("b")
        s.wait_gone()


@case
def ephemeral_answers_lost(command):
    """an unheard ephemeral grant is found again, released after a cancel, or seen as revoked"""
    def unheard(name):
        s.lose_answers()
        d.send("lock", name, PATH, "ephemeral")
        cells.wait_for("the grant", s.tokens)
        return s.tokens()

    with playing_ephemeral(command) as (s, d):
        d.lock("first", PATH + "-1")
        tokens = unheard("a")
        s.mend()
        assert [d.granted("a")] == tokens == s.tokens()
        s.lose_answers()
        d.send("unlock", "a")
        s.wait_gone()
        s.mend()
        d.expect("a", "released")
        d.lock("second", PATH + "-2")  # The client has connected again.
        assert not d.said("a", "lost")

        unheard("b")
        d.send("cancel", "b")
        d.expect("b", "failed")
        s.mend()
        s.wait_gone()
        d.lock("third", PATH + "-3")

        tokens = unheard("c")
        s.tool("revoke", "--yes", PATH)
        s.wait_free()
        s.mend()
        _, what, token = d.take("c", "granted", "failed")
        if what == "granted":
            if [int(token)] == tokens:
                d.expect("c", "lost")
            d.unlock("c")
        s.wait_gone()


@case
def ephemeral_failover(command):
    """the holder and the waiter of an ephemeral lock outlast the master, and the node then goes"""
    with playing_ephemeral(command, replicas=3) as (s, d):
        token = d.lock("a", PATH, "ephemeral")
        d.send("lock", "b", PATH, "ephemeral")
        s.wait_waiters(1)
        with s.without_master():
            s.cell.kill(s.cell.wait_master())
        assert s.tokens() == [token]
        d.unlock("a")
        assert [token] < [d.granted("b")] == s.tokens()
        d.unlock("b")
        s.wait_gone()


# ---- nothing goes wrong --------------------------------------------------------------------------

@case
def many_waiters(command):
    """300 waiters of one process get the lock in turn"""
    with playing(command, LONGEST_S) as (s, d):
        rival = s.rival()
        for i in range(300):
            d.send("lock", f"m{i}", PATH)
        s.wait_waiters(300, 3 * ANSWER_S)
        rival.end()
        last = 0
        for _ in range(300):
            name, what, token = d.take(None, "granted", "failed")
            assert what != "granted" or int(token) > last, cases.violated("the token did not grow")
            assert what == "granted", (what, token)
            never(d.said(None, "granted"), "two hold the lock")
            last = int(token)
            d.send("unlock", name)
        s.wait_free()


@case
def plain(command):
    """the token is the cell's, it grows, and an unlock frees the lock and is no loss"""
    with playing(command, LONGEST_S) as (s, d):
        token = d.lock("a")
        assert s.tokens() == [token] and d.holds("a")
        d.unlock("a")
        assert s.tokens() == []
        assert d.lock("b") > token and not d.said("a", "lost")


@case
def close(command):
    """closing the client frees its locks at once"""
    with playing(command, LONGEST_S) as (s, d):
        d.lock("a")
        d.end()
        s.wait_free(seconds=bound(3))


@case
def cancel(command):
    """a wait that is given up leaves the queue"""
    with playing(command, LONGEST_S) as (s, d):
        s.rival()
        d.send("lock", "a", PATH)
        s.wait_waiters(1)
        d.send("cancel", "a")
        d.expect("a", "failed", bound(2))
        s.wait_waiters(0, bound(2))


@case
def certificate(command):
    """a client with a certificate of the cell's authority gets a lock"""
    with playing(command, LONGEST_S, tls=True,
                 variables=lambda cell: {"CHUBBY_TLS": cell.certificate("app")}) as (s, d):
        assert [d.lock("a")] == s.tokens()


@case
def refused_certificate(command):
    """a certificate of another authority makes a lock fail, with that reason"""
    def stranger(cell):
        cell.pki("init", cell.tls_of("other"), "--cell", "local")
        cell.pki("issue", "client", "app", "--pki", cell.tls_of("other"), "--out",
                 cell.tls_of("app"))
        shutil.copy(f"{cell.tls_of('administrator')}/ca.crt", cell.tls_of("app"))
        return {"CHUBBY_TLS": cell.tls_of("app")}

    with playing(command, LONGEST_S, tls=True, variables=stranger) as (s, d):
        d.send("lock", "a", PATH)
        why = d.expect("a", "failed")
        assert "certificate" in why and s.tokens() == [], why
