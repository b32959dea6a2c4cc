"""Rule 3: if any one answer is late or lost and the caller gives up, the client reports no lock or
time that the cell does not confirm, and leaves no lock behind that nobody holds."""
import asyncio
import time

import changes
from kinds import CLAIM
from lib import cases
from rows import FOREVER, OPTIONS, TIMED, TRY, Take
from rules import Case, describe, guards, options

LATE, LOST = "late", "lost"
TIMEOUT, PATIENCE = "timeout", "patience"  # The other ways to end are those of the row's `cancels`.
WAIT_MS, CALL_TIMEOUT_MS = 500, 2000
# A cancelled call may wait for the cell, so its fault ends by time. The answer for a patient caller
# comes after the end of its wait, but before it gives up.
CANCELLED_FAULT_S, PATIENT_FAULT_S, OUTLASTED_FAULT_S = 0.3, 1.5, 4


def settings_of(t, ending):
    return {"timeout": CALL_TIMEOUT_MS * t.patience} if ending == TIMEOUT else {}


async def suffer(t, ending, fault):
    """Runs from the answer that is stopped until the call has returned. Returns its result, and a
    time before which the client cannot have seen that answer."""
    if ending == PATIENCE:
        await t.linger(PATIENT_FAULT_S)
    elif ending != TIMEOUT:
        t.caller.cancel()
        await t.linger(CANCELLED_FAULT_S)
    elif "outlasts" in t.interface.features(t.row):
        await t.linger(OUTLASTED_FAULT_S)
    else:
        await t.linger(cases.HANG_S)
        cases.assert_timely(t.call.done(), "the call has a time limit, but waits for the cell")
    mended = time.monotonic()
    t.proxy.resume() if fault == LATE else t.proxy.disconnect()
    return await t.outcome(), mended


async def assert_time_is_confirmed(t, answer, mended):
    """The client has measured after `mended`, and the cell measures before the clock is read."""
    left_ms = max((h.claim_left_ms for _, h in await t.judge.holders(t.path)), default=0)
    most_ms = left_ms + (time.monotonic() - mended) * 1000
    assert int(answer["left"]) <= most_ms, f"it reports {answer['left']} ms, not {most_ms:.0f}"


async def assert_hold_is_confirmed(t, grant):
    # In this order, a release in between cannot be mistaken for a false report.
    assert await t.is_confirmed(grant) or not ("left" in grant or await t.says_held()), \
        "the client reports a lock that the cell does not confirm"


async def give_way(t, rivals):
    await t.queued(t.row.kind)
    await t.judge.unlock(rivals)


async def taking(t, scene, given, wait, ending, fault):
    kind, features, more = t.row.kind, t.interface.features(t.row), {}
    if scene == "parents missing":
        t.path, more = f"{t.root}/one/lock", {"parents": 1}
    if "lease" in features:
        more["lease"] = 60_000  # The end of the lease must not do the client's work.
    if kind.is_claim and ending == PATIENCE:
        more["ttl"] = changes.SHORT_TTL_MS
    await options.begin(t, **settings_of(t, ending))
    rivals = await kind.occupy(t) if scene == "queued" else []
    t.proxy.stop_at(t.proxy.answers, t.step)
    is_timed_out = ending in (TIMEOUT, PATIENCE)
    given = t.start_take(t.row, given, wait, **more, by=ending,
                         **({"wait_ms": WAIT_MS * t.patience} if is_timed_out else {}))
    rival = asyncio.create_task(give_way(t, rivals) if rivals else asyncio.sleep(0))
    try:
        if not await t.reaches_step():
            answer = await t.outcome()
            cases.assert_timely(answer.what == "granted", f"before the fault: {answer}")
            return
        answer, mended = await suffer(t, ending, fault)
    finally:
        await rival
    if answer.what == "granted":
        await assert_hold_is_confirmed(t, answer)
        if kind.is_claim:
            await assert_time_is_confirmed(t, answer, mended)
        await t.ask("return")
    else:
        assert answer.what != "busy" or rivals or "silent-line" in features, \
            "the call reports that a free lock is taken"
    if "id" not in given:  # A claim with the caller's id may stay, because the caller can end it.
        await t.settle()
        await t.leaves_nothing(kind)


async def claiming_again(t, wait, ending, fault):
    """The id holds the lock already, so a call that gives up must not release it."""
    await options.begin(t)
    grant = await t.take(t.row, id=OPTIONS["id"])
    t.proxy.stop_at(t.proxy.answers, t.step)
    t.start_take(t.row, {"id": OPTIONS["id"]}, wait, by=ending)
    if await t.reaches_step():
        await suffer(t, ending, fault)
    await t.settle()
    await t.settle()  # The late answer may have caused a request only now.
    assert await t.is_confirmed(grant), "the claim that the id held before is gone"


async def releasing(t, given, ending, fault):
    await options.begin(t, **settings_of(t, ending))
    await t.take(t.row, **given, by=ending)
    await t.quiet()
    t.proxy.stop_at(t.proxy.answers, t.step)
    t.start("return")
    if await t.reaches_step():
        await suffer(t, ending, fault)
    await t.settle()
    await t.leaves_nothing(t.row.kind)


async def changing(t, state, chosen, ending, fault):
    change, under = t.row.change, t.row.under
    arguments = await guards.prepare(t, state, chosen, **settings_of(t, ending))
    if ending == TIMEOUT:
        arguments.setdefault("wait", WAIT_MS)
    t.proxy.stop_at(t.proxy.answers, t.step)
    t.start(t.row.verb, **arguments, by=ending)
    if not await t.reaches_step():
        return
    answer, mended = await suffer(t, ending, fault)
    if answer.what == "ok" and "unconfirmed" not in t.interface.features(t.row):
        assert await change.is_done(t), "the call reports a change that it has not made"
    if "left" in answer:
        await assert_time_is_confirmed(t, answer, mended)
    await t.settle()
    if under and under.kind is not CLAIM and not t.row.verb.startswith("return"):
        await assert_hold_is_confirmed(t, t.grant)
        await t.ask("return")
    if kind := under.kind if under and under.kind is not CLAIM else change.kind:
        await t.leaves_nothing(kind)


def with_faults(endings):
    return [(ending, fault) for ending in endings for fault in (LATE, LOST)
            if (ending, fault) != (PATIENCE, LOST)]


def take_cases(interface, row):
    waits, cancels, kind = interface.waits(row), interface.ways_to_cancel(row), row.kind
    offered = options.own_options(interface, row)
    variants = [{}] + [{name: offered[name]} for name in ("ephemeral", "background", "id")
                       if name in offered and name not in row.requires]
    endings = [(waits[0], way) for way in cancels]
    endings += [(wait, TIMEOUT) for wait in waits if wait != FOREVER]
    if kind.is_claim or TIMED in waits:
        endings.append((waits[-1], PATIENCE))
    plans = [("free", *each) for each in endings]
    plans += [("queued", wait, ending) for wait, ending in endings if wait != TRY]
    if kind.is_plain and "parents" in interface.features(row):
        plans += [("parents missing", waits[0], way) for way in cancels[:1]]
    for given in variants:
        for scene, wait, way in plans:
            for ending, fault in with_faults([way]):
                is_for_ci = scene == "free" and not given and fault == LATE and (
                    ending in cancels[:1] or kind.is_claim and ending == PATIENCE)
                yield Case(interface, row,
                           f"{scene} ({describe(given)}, {wait}), {fault} answer, {ending}",
                           taking, (scene, given, wait, ending, fault), is_for_ci)
        for ending, fault in with_faults(cancels[-1:] if not kind.is_claim else ()):
            yield Case(interface, row, f"release ({describe(given)}), {fault} answer, {ending}",
                       releasing, (given, ending, fault))
    for ending, fault in with_faults(cancels if "id" in offered else ()):
        yield Case(interface, row, f"held before, {fault} answer, {ending}", claiming_again,
                   (waits[0], ending, fault))


def change_cases(interface, row):
    change = row.change
    if change is changes.DELETE_HELD or not change.sends_requests:
        return
    chosen, _ = next(guards.guard_sets(interface, row))
    endings = [*interface.ways_to_cancel(row), TIMEOUT]
    if change is changes.EXTEND:
        endings.append(PATIENCE)
    may_end_hold = change is changes.DELETE and row.under
    for state in [change.states[0], *(["own node"] if may_end_hold else [])]:
        for ending, fault in with_faults(endings):
            yield Case(interface, row, f"{state}, {fault} answer, {ending}", changing,
                       (state, chosen, ending, fault),
                       ending == PATIENCE or change is changes.RELEASE and fault == LATE)


def cases_of(interface, row):
    return take_cases(interface, row) if isinstance(row, Take) else change_cases(interface, row)
