"""Rule 1: the cell shows each option that a call was given, and the default of each other one."""
import re
import socket
import time

from judge import fence_name, local_path
from kinds import DEFAULT_DELAY_MS, JOB, TTL_MS
from lib import cases
from lib.raw import pb
from rows import FOREVER, OPTIONS, TIMED, TRY, Take
from rules import Case, describe

DEFAULT_LEASE_MS = 12000
SHORT_WAIT_MS = 400


async def confirm(t, given, grant, is_new_node=True):
    """Compares a grant with the cell's view of it."""
    kind, features, path = t.row.kind, t.interface.features(t.row), local_path(grant["fence"])
    assert re.fullmatch(fence_name(t.path) + kind.node, grant["fence"]), f"fence name: {grant}"
    checked = await t.judge.call("CheckSequencer", sequencer=grant["sequencer"].encode())
    assert checked.valid and str(checked.fencing_token) == grant["token"], f"{grant}: {checked}"
    expected = {"mode": "shared" if "shared" in given else "exclusive", "claim": kind.is_claim,
                "lock_delay_ms": 0 if kind.is_claim else given.get("delay", DEFAULT_DELAY_MS)}
    for each in *kind.further_locks(t), path:
        holders = await t.judge.who(each)
        assert len(holders) == 1, f"{each} has the holders {holders}"
        shown = {name: holders[0][name] for name in expected}
        assert shown == expected, f"the cell shows {shown}, in place of {expected}"
        assert re.fullmatch(kind.owner(given), holders[0]["owner"]), \
            f"the owner is {holders[0]['owner']!r}"
        if kind.is_plain and is_new_node:
            is_ephemeral = (await t.judge.stat(each)).ephemeral
            assert is_ephemeral == ("ephemeral" in given or "per-key" in features), \
                f"the node is {'ephemeral' if is_ephemeral else 'persistent'}"
    holder = holders[0]
    assert str(holder["token"]) == grant["token"], f"{grant}, but the token is {holder['token']}"
    if kind.is_claim:
        assert TTL_MS / 2 < holder["claim_left_ms"] <= TTL_MS, f"{holder['claim_left_ms']} ms left"
        assert TTL_MS / 2 < int(grant["left"]) <= 0.981 * TTL_MS, f"it reports {grant['left']} ms"
    else:
        assert await t.says_held(), "the client denies that it holds the lock"
    if "arguments" in features:
        assert ("granted" in holder["command"]) == ("arguments" in given), holder["command"]
    if "lease" in features:
        listed = await t.judge.call("ListSessions", session_id=holder["session"])
        lease_ms = listed.sessions[0].lease_ms
        assert lease_ms == given.get("lease", DEFAULT_LEASE_MS), f"the lease is {lease_ms} ms"
    await kind.confirm(t, given, grant)


async def release(t):
    await t.expect("ok", "return")
    await t.leaves_nothing(t.row.kind)
    delays = [lock.path for lock in await t.judge.locks(t.root) if lock.lock_delay_left_ms]
    assert not delays, f"a release has started a lock-delay: {delays}"


async def begin(t, **settings):
    await t.connect(**settings)
    await t.row.kind.prepare(t)


async def take_and_release(t, given, wait, **more):
    given = t.start_take(t.row, given, wait, **more)
    grant = await t.outcome("granted")
    await confirm(t, given, grant)
    await release(t)
    return grant


async def free(t, given, wait):
    await begin(t)
    await take_and_release(t, given, wait)


async def shortest_wait(t):
    await begin(t)
    await take_and_release(t, {}, TIMED, wait_ms=1)


async def zeroed(t):
    """The program fills the options itself, and names only the wait."""
    await begin(t)
    await take_and_release(t, {}, TIMED, zeroed=1)


async def parents_missing(t, given, wait):
    t.path = f"{t.root}/one/two/lock"
    await begin(t)
    await take_and_release(t, given, wait, parents=1)


async def again(t, given, wait):
    """A client that keeps handles must not keep their options."""
    await begin(t)
    ids = [(await take_and_release(t, each, wait)).get("id") for each in (given, {}, given)]
    assert not ids[0] or "id" in t.row.requires or len(set(ids)) == 3, f"the ids repeat: {ids}"


async def queue_up(t, given, wait):
    rivals = await t.row.kind.occupy(t)
    given = t.start_take(t.row, given, wait)
    waiters = await t.queued(t.row.kind)
    if not waiters:
        await t.outcome("a wait")
    if t.row.kind.is_plain:
        assert waiters[0].probe == ("probe" in given), f"`probe` is {waiters[0].probe}"
    return rivals, given


async def queued(t, given, wait):
    await begin(t)
    rivals, given = await queue_up(t, given, wait)
    await t.judge.unlock(rivals)
    await confirm(t, given, await t.outcome("granted"), is_new_node=False)
    await release(t)


async def deleted(t, given, wait):
    """The holder deletes the node, so the call begins again."""
    await begin(t)
    _, given = await queue_up(t, given, wait)
    await t.judge.delete(t.path)
    await confirm(t, given, await t.outcome("granted"))
    await release(t)


async def expired(t, given, wait):
    """The session ends during the wait. The call fails, or waits again with the same options."""
    await begin(t)
    rivals, given = await queue_up(t, given, wait)
    await t.judge.call("EndSessionOf", session_id=t.proxy.last_request.header.session_id)
    await t.judge.unlock(rivals)
    t.on_idle()
    answer = await t.outcome("granted", "failed", "lost")
    if answer.what == "granted":
        await confirm(t, given, answer, is_new_node=False)


async def default_address(t):
    await begin(t)
    t.start(t.row.verb, path=t.path, also=t.also)
    await t.outcome("granted")
    announced = await t.judge.read(f"{t.path}/leader")
    assert announced.decode().endswith(f"\n{socket.gethostname()}"), f"leader has {announced}"


async def assert_busy(t, wait, start):
    wait_ms, began = SHORT_WAIT_MS * t.patience, time.monotonic()
    start(wait_ms)
    if wait == TIMED:
        t.on_idle()
    await t.outcome("busy")
    took_ms = (time.monotonic() - began) * 1000
    # The HTTP gateway ends a wait early by a sixth.
    assert wait == TRY or took_ms > 0.8 * wait_ms, f"it has waited for only {took_ms:.0f} ms"


async def busy(t, given, wait):
    await begin(t)
    await t.row.kind.occupy(t)
    await assert_busy(t, wait, lambda wait_ms: t.start_take(t.row, given, wait, wait_ms))
    if "id" not in t.row.requires or wait == TRY:  # A claim with the caller's id keeps its place.
        await t.leaves_nothing(t.row.kind)


async def cycle(t, given, wait, settings=None):
    """The holder of the lock waits for another one, which the client's session holds."""
    await begin(t, **(settings or {}))
    await t.row.kind.occupy(t)
    t.proxy.stop_at(t.proxy.requests, 1)
    t.start_take(t.row, given, wait)
    await t.within("the first request", t.proxy.reached.wait())
    if not t.proxy.last_request:  # The tool may first ask for the time, without a session.
        t.proxy.resume()
        t.proxy.stop_at(t.proxy.requests, 1)
        await t.within("the second request", t.proxy.reached.wait())
    session = pb.Header(session_id=t.proxy.last_request.header.session_id,
                        epoch=t.judge.header.epoch)
    await t.judge.lock(f"{t.root}/other", header=session)
    await t.judge.lock(f"{t.root}/other", wait=True)
    t.proxy.resume()
    is_refused = "deadlock" in given or settings
    if await t.queued(t.row.kind):
        assert not is_refused, "the call waits although that is a deadlock"
    else:
        await t.outcome("deadlock" if is_refused else "a wait")


async def revoked(t, given):
    await begin(t)
    wants_notice = "notice" in t.interface.features(t.row)
    await t.take(t.row, **given, **({"notice": 1} if wants_notice else {}))
    await t.judge.revoke(t.locked_path)

    async def knows():
        answer = await t.expect("ok", "held")
        return answer["held"] == "0" and (not wants_notice or answer["noticed"] == "1")

    await t.until("the client to report the loss", knows)
    ending = await t.ask("return")
    assert ending.what == "lost" or not t.row.reports_loss, f"the lost hold has ended with {ending}"


async def foreign(t, given, wait):
    """An option that does not apply is refused, or has no effect."""
    await begin(t)
    t.start_take(t.row, given, wait)
    answer = await t.outcome("granted", "failed")
    if answer.what == "granted":
        await confirm(t, {}, answer)
        await release(t)
    cases.assert_timely(not await t.judge.holders(t.root), f"a lock is held after: {answer}")


async def brief(t, given):
    """The call holds a job's lock only until it has removed the job."""
    await t.connect()
    await JOB.prepare(t)
    t.proxy.stop_at(t.proxy.requests, t.step)
    t.start(t.row.verb, path=t.path, wait=0, **given)
    if not await t.reaches_step():
        await t.outcome("ok")
    for _, holder in await t.judge.holders(t.job):
        assert holder.lock_delay_ms == given.get("delay", DEFAULT_DELAY_MS), \
            f"the lock-delay is {holder.lock_delay_ms} ms"


async def brief_wait(t):
    await t.connect()
    await JOB.prepare(t)
    await JOB.occupy(t)
    await assert_busy(t, TIMED, lambda wait_ms: t.start(t.row.verb, path=t.path, wait=wait_ms,
                                                        number=t.job_number))


def own_options(interface, row):
    offered = interface.features(row) - set(row.ignores.split())
    return {name: value for name, value in OPTIONS.items()
            if name in offered and name in row.kind.options.split()}


def combinations(options):
    """Returns all options together, as far as they can be combined. Ephemeral locks have their own
    code, and each setter of an options object must keep what was set before it."""
    together = {name: value for name, value in options.items() if name != "probe"}
    persistent = {name: value for name, value in together.items() if name != "ephemeral"}
    return unique([together, dict(reversed(persistent.items()))])


def node_variants(options):
    return [{}, {"ephemeral": 1}] if "ephemeral" in options else [{}]


def unique(variants):
    return list({describe(each): each for each in variants}.values())


def grants(interface, row, options):
    """Yields the cases that end with a grant: a function, its arguments, and whether CI runs it."""
    features, waits, kind = interface.features(row), interface.waits(row), row.kind
    combined, nodes = combinations(options), node_variants(options)
    waiting = [wait for wait in waits if wait != TRY]
    for wait in waits:
        yield from ((free, (given, wait), bool(given) or wait == waits[0])
                    for given in unique([{}, *combined]))
    for node in nodes if "delay" in options else ():
        yield free, ({**node, "delay": 0}, waits[0]), not node
    backwards = dict(reversed(combined[0].items()))
    for given in unique([backwards, *({name: value} for name, value in options.items())]):
        if given and describe(given) not in map(describe, combined):
            yield free, (given, waits[0]), False
    probes = [{**node, "probe": 1} for node in nodes if "probe" in options]
    for wait in waiting:
        yield from ((queued, (given, wait), wait == waiting[-1] and given in combined)
                    for given in unique([*combined, {}, *probes]))
    for given in combined:
        if waiting and not kind.is_claim:
            yield expired, (given, waiting[0]), False
        if waiting and kind.is_plain and "handle" not in features:
            yield deleted, (given, waiting[0]), False
        if kind.may_lack_parents and "parents" in features:
            yield parents_missing, (given, waits[0]), False
    if kind.is_plain:
        yield again, ({k: v for k, v in combined[-1].items() if k != "id"}, waits[0]), False
    if TIMED in waits and "deadline" not in features:
        yield shortest_wait, (), False
    if TIMED in waits and "zeroed" in features and not kind.is_claim:
        yield zeroed, (), False
    if "host-address" in features:
        yield default_address, (), True


def refusals(interface, row, options):
    """Yields the other cases, as grants() does."""
    features, waits, kind = interface.features(row), interface.waits(row), row.kind
    waiting = [wait for wait in waits if wait != TRY]
    for node in node_variants(options):
        yield from ((busy, (node, wait), not node) for wait in waits if wait != FOREVER)
        if not kind.is_claim:
            yield revoked, (node,), not node
        for wait in waiting if "deadlock" in options else ():
            yield cycle, ({**node, "deadlock": 1}, wait), wait == waiting[0]
        if waiting and "deadlock" in kind.options:
            yield cycle, (node, waiting[0]), False
            if "deadlock-setting" in features:
                yield cycle, (node, waiting[0], {"deadlocks": "refuse"}), False
    for name, value in OPTIONS.items():
        if name in features and name not in options:
            yield foreign, ({name: value}, waits[0]), False


def removals(interface, row):
    if "delay" in interface.features(row):
        yield from ((brief, (given,), False) for given in ({}, {"delay": OPTIONS["delay"]}))
    yield brief_wait, (), False


def cases_of(interface, row):
    if isinstance(row, Take):
        options = own_options(interface, row)
        found = [*grants(interface, row, options), *refusals(interface, row, options)]
    else:
        found = removals(interface, row) if row.change.kind is JOB else ()
    for run, arguments, is_for_ci in found:
        about = ", ".join(each if isinstance(each, str) else describe(each) for each in arguments)
        yield Case(interface, row, f"{run.__name__} ({about})", run, arguments, is_for_ci)
