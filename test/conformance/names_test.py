"""A running client never needs DNS to keep its session, and follows addresses that change.

docs/design.md states the rule under "Host names". suite.py describes the options, except that
cases use TLS unless they say otherwise. Each case has its own cell, network and DNS server: see
names_scene.py.
"""
from __future__ import annotations

import contextlib
import socket
import time
from typing import Iterable, Iterator

from clients import CLIENTS
from lib import cases, names_world
from lib import cell as cells
from lib.cases import case, nightly_case
from lib.http_gateway import HttpGateway
from lib.relay import Relay
from names_scene import PORT, REPLICAS, SHARED_NAME, NamedScene, name_of
from scene import ANSWER_S, PATH, Program, never
from suite import CLIENT, LONGEST_S, SOURCE, USUAL_S

MEMBERS = [name_of(i) for i in REPLICAS]
FIRST_LOOKUP_S, REFRESH_S = 1, 30
FRESH_S = 1  # For this time, a new session may trust an answer from DNS.
LATE_S = 0.6  # A client dials the remembered addresses before such an answer arrives.
# With this many sessions, a client repeats a lookup after 45 to 90 s, and a holder visits each
# replica for a standby connection within 5 s.
CROWD, STANDBY_PERIOD_S = 400, 5
SLOW_S = 4  # The system's resolver waits for 5 s.


@cases.share
@contextlib.contextmanager
def built() -> Iterator[list[str]]:
    yield CLIENT.command(SOURCE)


def hold(s: NamedScene, command: list[str], hosts: list[str]) -> tuple[Program, int]:
    """Returns a holder that has looked up every member, and its token."""
    d = s.start(command, hosts)
    token = d.lock("a")
    s.wait_resolved()
    return d, token


def wait_past_first_lookups(s: NamedScene) -> None:
    """Waits for two lease renewals. A client checks its first lookups again after one second, and
    would notice a new member then. Renewals are further apart than that."""
    relay, counts = s.relays[s.master()], set()

    def has_renewed_twice() -> bool:
        counts.add(relay.returned)
        return len(counts) > 2
    cells.wait_for("two lease renewals", has_renewed_twice, 2 * USUAL_S)


def assert_exits(d: Program) -> None:
    """A driver also fails if a race detector has found something."""
    d.end()
    cells.wait_for("the driver to exit", lambda: d.process.poll() is not None)
    assert d.process.returncode == 0, f"the driver has exited with {d.process.returncode}"


def assert_survives_failover(s: NamedScene, d: Program, token: int) -> None:
    """The second reconnection shows that the failed lookups of the first have erased nothing."""
    s.fail_over()
    s.assert_reconnects(d, token)
    s.mend()
    s.assert_reconnects(d, token)
    assert_exits(d)


# ---- DNS fails; the first cases wait longest -----------------------------------------------------

@nightly_case
def refreshed_address(command: list[str]) -> None:
    """a holder notices that the followers have moved, and later reaches them without DNS"""
    with NamedScene().playing() as s:
        d, token = hold(s, command, MEMBERS)
        time.sleep(2 * FIRST_LOOKUP_S)  # Only the periodic refresh is to see the move.
        for i in s.followers():
            old = s.address_of(i)
            s.move(i).mend()
            s.power_off(old)
        s.wait_resolved(REFRESH_S + cases.bound(5))
        s.names.silent = True
        assert_survives_failover(s, d, token)


@nightly_case
def slow_dns(command: list[str]) -> None:
    """a client locks although each DNS answer takes four seconds, and survives a failover"""
    with NamedScene().playing() as s:
        s.names.delay_s = SLOW_S
        d, token = hold(s, command, [name_of(s.master())])
        assert_survives_failover(s, d, token)


@case
def slow_search_domain(command: list[str]) -> None:
    """a client locks although its search domain is slow, and the bare names are denied at once"""
    with NamedScene().playing() as s:
        s.names.write("resolv.conf", "nameserver 127.0.0.1\nsearch zone\noptions ndots:5\n")
        s.names.dns.update({f"{name}.zone": s.names.dns.pop(name) for name in MEMBERS})
        s.names.delay_s, s.names.denies_fast = 1.5, True
        d = s.start(command, MEMBERS)
        assert [d.lock("a")] == s.tokens()
        assert_exits(d)


@nightly_case
def dead_first_name_server(command: list[str]) -> None:
    """a client locks although the first name server is silent, and survives a failover"""
    with NamedScene().playing() as s, socket.socket(type=socket.SOCK_DGRAM) as dead:
        dead.bind(("127.0.0.54", 53))
        s.names.write("resolv.conf", "nameserver 127.0.0.54\nnameserver 127.0.0.1\n")
        d, token = hold(s, command, [name_of(s.master())])
        assert_survives_failover(s, d, token)


@nightly_case
def silent_dns(command: list[str]) -> None:
    """a holder keeps its lock in a failover while DNS is silent"""
    with NamedScene().playing() as s:
        d, token = hold(s, command, MEMBERS)
        s.names.silent = True
        assert_survives_failover(s, d, token)


@case
def learned_members(command: list[str]) -> None:
    """the same holds if only the old master is configured, and the cell has named the others"""
    with NamedScene().playing() as s:
        d, token = hold(s, command, [name_of(s.master())])
        s.names.silent = True
        assert_survives_failover(s, d, token)


@case
def joined_member(command: list[str]) -> None:
    """a holder looks up a new member without a search, and later reaches it while DNS is silent"""
    with NamedScene().playing() as s:
        d, token = hold(s, command, [name_of(s.master())])
        wait_past_first_lookups(s)
        new = s.add_replica(REFRESH_S / 2)
        s.names.silent = True
        s.hand_over(new)
        s.assert_reconnects(d, token)
        assert_exits(d)


if CLIENT is CLIENTS["c"]:
    @case
    def gateway(_: list[str]) -> None:
        """a gateway resolves old and new members too, and follows the master while DNS is silent"""
        with NamedScene().playing() as s, HttpGateway(
                s.cell, "--servers", f"{name_of(s.master())}:{PORT}") as g:
            assert g.call("PUT", PATH, id="first", life="10m")[0] == 200
            s.wait_resolved(REFRESH_S / 2)
            wait_past_first_lookups(s)
            new = s.add_replica(REFRESH_S / 2)
            s.names.silent = True
            s.hand_over(new)
            cells.wait_for("the gateway to reach the new master",
                           lambda: g.call("PATCH", PATH, id="first", life="10m")[0] == 200)


@nightly_case
def servfail(command: list[str]) -> None:
    """a holder keeps its lock in a failover while DNS answers SERVFAIL"""
    with NamedScene().playing() as s:
        d, token = hold(s, command, MEMBERS)
        s.names.error = names_world.SERVFAIL
        assert_survives_failover(s, d, token)


@case
def nxdomain(command: list[str]) -> None:
    """a holder keeps its lock in a failover while DNS denies that the names exist"""
    with NamedScene().playing() as s:
        d, token = hold(s, command, MEMBERS)
        s.names.error = names_world.NXDOMAIN
        assert_survives_failover(s, d, token)


@nightly_case
def late_names(command: list[str]) -> None:
    """a member whose name did not exist is looked up again long before the next refresh"""
    with NamedScene().playing() as s:
        missing = {name_of(i): s.names.dns.pop(name_of(i)) for i in s.followers()}
        d = s.start(command, [name_of(s.master())])
        token = d.lock("a")
        cells.wait_for("a denial of each name",
                       lambda: all((name, None) in s.names.answered_at for name in missing))
        s.names.dns.update(missing)
        s.wait_resolved(REFRESH_S / 2)
        s.names.silent = True
        assert_survives_failover(s, d, token)


# ---- addresses change ----------------------------------------------------------------------------

@case
def moved_replicas(command: list[str]) -> None:
    """a holder follows replicas that have moved, although DNS answers late"""
    with NamedScene().playing() as s:
        d, token = hold(s, command, MEMBERS)
        s.names.delay_s = LATE_S
        addresses = [s.address_of(i) for i in REPLICAS]
        relays = [s.move(i) for i in REPLICAS]
        s.power_off(*addresses)
        for relay in relays:
            relay.mend()
        s.assert_reconnects(d, token)
        assert_exits(d)


@nightly_case
def moved_with_slow_dns(command: list[str]) -> None:
    """a holder learns a new address from a lookup that has outlasted its connection attempt"""
    with NamedScene().playing() as s:
        d, token = hold(s, command, MEMBERS)
        s.names.delay_s = SLOW_S / 2
        addresses = ",".join(map(s.address_of, REPLICAS))
        relays = [s.move(i) for i in REPLICAS]
        s.firewall.apply(f"-d {addresses} -p tcp -j REJECT --reject-with tcp-reset")
        for relay in relays:
            relay.mend()
        s.assert_reconnects(d, token)
        assert_exits(d)


def take_over(s: NamedScene, moved: Iterable[int], port: int) -> list[Relay]:
    """Moves these replicas. Returns the relays at their old addresses, which lead to the port."""
    relays = [s.move(i) for i in moved]
    for relay in relays:
        relay.to, relay.accepted = port, 0
    for relay in relays:
        relay.mend()
    return relays


def has_rejected(relays: list[Relay]) -> bool:
    """A client dials an address again after it has rejected the answer from there."""
    return any(r.returned and r.accepted > 1 for r in relays)


def assert_passes_over(s: NamedScene, command: list[str], moved: list[int]) -> None:
    """Another cell of the same name takes over the addresses of these replicas. DNS tells their new
    addresses only after the driver has dialled the old ones."""
    with cells.Cell(1, tls=s.cell.tls, web=False) as other:
        d, token = hold(s, command, MEMBERS)
        s.names.delay_s = LATE_S
        s.names.open.clear()
        relays = take_over(s, moved, other.base + 1)
        cells.wait_for("a connection to each old address", lambda: all(r.accepted for r in relays))
        cells.wait_for("a response of the other cell", lambda: any(r.returned for r in relays))
        time.sleep(LATE_S)  # A driver need not show that it has rejected the answer.
        s.names.open.set()
        s.assert_reconnects(d, token)
        assert not other.locks(), cases.violated(f"the other cell has granted {other.locks()}")
        assert_exits(d)


@case
def wrong_certificate(command: list[str]) -> None:
    """a server with another certificate at the old addresses is rejected, and the holder goes on"""
    with NamedScene().playing() as s:
        assert_passes_over(s, command, list(REPLICAS))


@case
def other_cell(command: list[str]) -> None:
    """without TLS, another cell at the master's old address does not keep a holder from it"""
    with NamedScene(tls=False, master_lease_ms=cells.LEASE_MS).playing() as s:
        master = s.master()
        assert_passes_over(s, command, [master])
        # A master that its clients cannot reach hands over, which would hide the fault.
        cases.assert_timely(s.master() == master, "there was an election")


@case
def stale_dns(command: list[str]) -> None:
    """the same holds if DNS itself still gives that address for a while"""
    with NamedScene(tls=False, master_lease_ms=cells.LEASE_MS).playing() as s, \
            cells.Cell(1, tls=False, web=False) as other:
        master = s.master()
        d, token = hold(s, command, MEMBERS)
        stale = s.address_of(master)
        old = s.move(master)
        s.names.dns[name_of(master)] = stale
        old.to, old.accepted, old.returned = other.base + 1, 0, 0
        old.mend()
        cells.wait_for("a response of the other cell", lambda: old.accepted and old.returned)
        for _ in range(2):  # The first lookup may have begun before that response arrived.
            s.forget_questions()
            cells.wait_for("another outdated answer",
                           lambda: (name_of(master), stale) in s.names.answered_at, USUAL_S)
        s.names.dns[name_of(master)] = s.address_of(master)
        s.assert_reconnects(d, token)
        assert not other.locks(), cases.violated(f"the other cell has granted {other.locks()}")
        cases.assert_timely(s.master() == master, "there was an election")
        assert_exits(d)


@case
def other_cell_everywhere(command: list[str]) -> None:
    """without TLS, another cell at all old addresses does not end the session while DNS is late"""
    with NamedScene(tls=False).playing() as s:
        assert_passes_over(s, command, list(REPLICAS))


@case
def swapped_addresses(command: list[str]) -> None:
    """without TLS, a holder leaves a follower that has taken over the master's old address"""
    with NamedScene(tls=False, master_lease_ms=cells.LEASE_MS).playing() as s:
        master = s.master()
        d, token = hold(s, command, MEMBERS)
        s.names.delay_s = LATE_S
        take_over(s, [master], s.cell.base + s.followers()[0])
        s.assert_reconnects(d, token)
        cases.assert_timely(s.master() == master, "there was an election")
        assert_exits(d)


@case
def new_session(command: list[str]) -> None:
    """without TLS or DNS, a client's next session does not join another cell at an old address"""
    with NamedScene(tls=False).playing() as s, cells.Cell(1, tls=False, web=False) as other:
        d, _ = hold(s, command, MEMBERS)
        s.names.error = names_world.SERVFAIL
        s.tool("session", "end", str(s.who()["holders"][0]["session"]))
        d.expect("a", "lost")
        time.sleep(2 * FRESH_S)  # The last answer must age; nothing signals that.
        relays = take_over(s, REPLICAS, other.base + 1)
        d.send("lock", "b", f"{PATH}-b")
        cells.wait_for("the driver to react to the other cell",
                       lambda: has_rejected(relays) or other.locks())
        never(other.locks(), "the other cell has granted the lock")
        s.names.error = 0
        assert [d.granted("b")] == s.tokens(f"{PATH}-b")
        assert_exits(d)


# ---- a name has several addresses ----------------------------------------------------------------

def assert_locks_through(s: NamedScene, command: list[str], bad: list[str],
                         good: list[int]) -> None:
    s.names.dns[SHARED_NAME] = " ".join([*bad, *map(s.address_of, good)])
    for relay in s.relays.values():
        relay.accepted = 0
    d = s.start(command, [SHARED_NAME])
    d.send("lock", "a", PATH)
    # A JVM loads classes for seconds before its first connection attempt.
    cells.wait_for("a connection attempt", lambda: s.firewall.dropped() or
                   any(relay.accepted for relay in s.relays.values()), ANSWER_S)
    began = time.monotonic()
    cells.wait_for("a connection to a working replica",
                   lambda: any(s.relays[i].accepted for i in good))
    took_s = time.monotonic() - began
    print(f"a working replica was dialled {took_s:.2f} s after the first address")
    assert [d.granted("a")] == s.tokens()
    cases.within(3, took_s, "passing over the bad addresses")
    assert_exits(d)


@case
def first_address_frozen(command: list[str]) -> None:
    """a client locks through a name whose first address belongs to a frozen follower"""
    with NamedScene().playing() as s:
        frozen, other = s.followers()
        s.cell.pause(frozen)
        assert_locks_through(s, command, [s.address_of(frozen)], [other, s.master()])


@nightly_case
def first_addresses_down(command: list[str]) -> None:
    """a client locks through a name whose first two addresses drop all packets"""
    with NamedScene().playing() as s:
        assert_locks_through(s, command, ["127.0.1.201", "127.0.1.202"],
                             [*s.followers(), s.master()])


@nightly_case
def refusal_beside_silence(command: list[str]) -> None:
    """an address that drops all packets does not hide that the others have a wrong certificate"""
    with NamedScene().playing() as s:
        s.names.dns["alias.test"] = " ".join(["127.0.1.201", *map(s.address_of, REPLICAS)])
        d = s.start(command, ["alias.test"])
        d.send("lock", "a", PATH)
        why = d.expect("a", "failed")
        assert "certificate" in why, why
        assert_exits(d)


# ---- background lookups cost nothing -------------------------------------------------------------

@contextlib.contextmanager
def in_large_cell(command: list[str]) -> Iterator[tuple[NamedScene, int]]:
    """Gives a scene with a holder, and a follower whose name DNS has just denied."""
    with NamedScene().playing() as s:
        missing = s.followers()[0]
        del s.names.dns[name_of(missing)]
        s.add_sessions(CROWD)
        d = s.start(command, [name_of(s.master())])
        d.lock("a")
        cells.wait_for("a denial", lambda: (name_of(missing), None) in s.names.answered_at)
        yield s, missing
        assert d.holds("a")


@case
def large_cell(command: list[str]) -> None:
    """in a large cell, only retries with a backoff ask for a name without an address"""
    with in_large_cell(command) as (s, missing):
        # The backoff reaches 8 s after 7 s. Dials for a standby connection would leave no such gap.
        def has_paused() -> bool:
            denied_at = s.names.answered_at[name_of(missing), None]
            return time.monotonic() - denied_at > STANDBY_PERIOD_S + 1
        cells.wait_for("a pause in the lookups of the name", has_paused, REFRESH_S)


@case
def large_cell_late_name(command: list[str]) -> None:
    """in a large cell, a name that appears a few seconds late gets its standby connection"""
    with in_large_cell(command) as (s, late):
        time.sleep(2 * FIRST_LOOKUP_S)  # The first background lookup must miss the name too.
        s.relays[late].accepted = 0
        s.names.dns[name_of(late)] = s.address_of(late)
        cells.wait_for("a standby connection", lambda: s.relays[late].accepted, REFRESH_S / 2)


@nightly_case
def large_cell_interval(command: list[str]) -> None:
    """a large cell has a longer interval, and the lookups resume after it"""
    with NamedScene().playing() as s:
        master = name_of(s.master())
        s.add_sessions(CROWD)
        d, _ = hold(s, command, [master])
        wait_past_first_lookups(s)
        s.forget_questions()
        time.sleep(REFRESH_S)
        # The followers are exempt, because a standby connection begins with a lookup.
        assert master not in s.names.asked_at, f"DNS was asked again for {master}"
        cells.wait_for("a lookup of every member",
                       lambda: set(MEMBERS) <= s.names.asked_at.keys(), 4 * REFRESH_S)
        assert d.holds("a")


if CLIENT is CLIENTS["c"]:
    @nightly_case
    def large_cell_gateway(_: list[str]) -> None:
        """a gateway keeps the short interval in a large cell"""
        with NamedScene().playing() as s:
            s.add_sessions(CROWD)
            with HttpGateway(s.cell, "--servers", f"{name_of(s.master())}:{PORT}"):
                s.wait_resolved(REFRESH_S / 2)
                time.sleep(2 * FIRST_LOOKUP_S)  # A search may have preceded the first refresh.
                s.forget_questions()
                s.wait_resolved(REFRESH_S + 5)


@case
def short_job(command: list[str]) -> None:
    """a member that the client does not dial is looked up only after the session's first second"""
    with NamedScene().playing() as s:
        master, followers = s.master(), s.followers()
        for relay in s.relays.values():
            relay.accepted = 0
        d, _ = hold(s, command, [name_of(master)])
        # The session began after the first lookup. A client also dials followers if a call is slow.
        for i in followers:
            after_s = s.names.asked_at[name_of(i)] - s.names.asked_at[name_of(master)]
            cases.assert_timely(after_s >= 0.9 * FIRST_LOOKUP_S or s.relays[i].accepted,
                                f"{name_of(i)} was looked up after {after_s:.2f} s")
        assert_exits(d)


@case
def hanging_lookups(command: list[str]) -> None:
    """lookups that hang for minutes delay neither each other, nor a lock, nor the exit"""
    with NamedScene(lease_s=LONGEST_S).playing() as s:
        s.names.silent_for = others = {name_of(i) for i in s.followers()}
        s.names.write("resolv.conf", "nameserver 127.0.0.1\noptions timeout:30 attempts:5\n")
        d = s.start(command, [name_of(s.master())])
        token = d.lock("a")
        cells.wait_for("a lookup of each follower", lambda: others <= s.names.asked_at.keys(),
                       REFRESH_S / 2)
        s.assert_reconnects(d, token)
        began = time.monotonic()
        assert_exits(d)
        cases.within(2, time.monotonic() - began, "the exit")
        s.wait_free()
