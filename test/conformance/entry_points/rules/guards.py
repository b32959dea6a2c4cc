"""Rule 2: if a guard becomes false before any one request of a call, nothing changes afterwards."""
import changes
import conditions
from judge import DIRECTORY
from kinds import ELECTION, JOB, LOCK
from rows import FOREVER, TRY, Take
from rules import Case


async def prepare(t, state, guards, given=(), **settings):
    """Brings the trial to the point just before the call, and returns the call's arguments."""
    change, under = t.row.change, t.row.under
    await t.connect(**settings)
    if kind := under.kind if under else change.kind:
        await kind.prepare(t)
    await change.before_take(t, state)
    if under:
        await t.take(under, **t.without_delay(under), **change.take_arguments, **dict(given))
    arguments = await change.arrange(t, state)
    for guard in guards:
        arguments.update(await guard.arrange(t))
    await t.quiet()
    return arguments


async def breaking(t, change, make_false):
    """Runs make_false() at the proxy's step, and lets the call continue. Returns what the change
    observes then, and whether it had been made before."""
    was_done = await change.is_done(t) if change is not changes.READ_FENCED else False
    t.proxy.hides_losses = True
    await make_false()
    before = await change.observe(t)
    t.proxy.resume()
    return before, was_done


async def assert_unchanged(t, change, before):
    after = await change.observe(t)
    if isinstance(after, dict):
        before, after = (dict(a.items() - b.items()) for a, b in ((before, after), (after, before)))
    assert after == before, f"the call has changed {before} to {after}"


async def holds_true(t, state, guards):
    arguments = await prepare(t, state, guards)
    t.start(t.row.verb, **arguments)
    answer = await t.outcome(*(["ok"] if state in t.row.change.succeeds else []))
    if answer.what == "ok":
        await t.until("the change that the call has reported", lambda: t.row.change.is_done(t))


async def becomes_false(t, state, guards, guard, way, given=()):
    """`given` has options for the lock under which the call is made."""
    change, arguments = t.row.change, await prepare(t, state, guards, given)
    if change.sends_requests:
        t.proxy.stop_at(t.proxy.requests, t.step)
        t.start(t.row.verb, **arguments)
        if not await t.reaches_step():
            return
    before, was_done = await breaking(t, change, lambda: getattr(guard, way)(t, state))
    if not change.sends_requests:
        t.start(t.row.verb, **arguments)
    answer = await t.outcome()
    await t.settle()
    await assert_unchanged(t, change, before)
    if guard is conditions.HELD and change in (changes.WRITE, changes.DELETE) and state == "file":
        assert answer.what == "lost" or was_done, f"in place of lost: {answer}"
    assert answer.what != "ok" or was_done or "unconfirmed" in t.interface.features(t.row), \
        "the call reports a change that it has not made"


async def former_hold(t, guards):
    """The client has released the hold, and taken the same lock again."""
    arguments = await prepare(t, "file", guards)
    await t.expect("ok", "return")
    await t.take(t.row.under, **t.without_delay(t.row.under))
    before = await t.row.change.observe(t)
    answer = await t.ask(t.row.verb, former=1, **arguments)
    await assert_unchanged(t, t.row.change, before)
    assert answer.what != "ok", "the call reports a change that it has not made"


async def held_by_own_client(t):
    """The call does not belong to the hold, so it must not take the lock away."""
    answer = await t.ask(t.row.verb, **await prepare(t, "own node", ()))
    assert await t.is_confirmed(t.grant), f"the holder has lost its lock, after: {answer}"


async def deposed(t, wait):
    """A call that has got its lock goes on to announce a leader, or to count an attempt."""
    kind, successor = t.row.kind, conditions.OF_CHANGES["successor"]
    await t.connect()
    await kind.prepare(t)
    if kind is ELECTION:
        await t.judge.create({t.path: DIRECTORY, f"{t.path}/leader": b"predecessor"})
    t.proxy.stop_at(t.proxy.requests, t.step)
    t.start_take(t.row, t.without_delay(t.row), wait)
    if not await t.reaches_step():
        await t.outcome("granted")
        return
    before, _ = await breaking(t, changes.WRITE, lambda: successor.taken_over(t, None))
    await t.queued(kind)
    await t.quiet()
    await assert_unchanged(t, changes.WRITE, before)


def guard_sets(interface, row):
    """Yields the guards with which a row can be called, and the name of the optional one."""
    own = [conditions.OF_CHANGES[name] for name in row.change.guards]
    if row.under and not own:
        own = [conditions.HELD]
    optional = [name for name in conditions.OF_PARAMETERS if name in interface.features(row)]
    if own and not row.requires:
        yield own, "alone"
    for name in optional:
        yield [*own, conditions.OF_PARAMETERS[name]], f"with {name}"


def cases_of(interface, row):
    if isinstance(row, Take):
        if row.kind in (ELECTION, JOB):
            waits = interface.waits(row)
            yield Case(interface, row, "deposed", deposed, (TRY if TRY in waits else FOREVER,),
                       is_for_ci=True)
        return
    if row.change is changes.DELETE_HELD:
        yield Case(interface, row, "held_by_own_client", held_by_own_client, is_for_ci=True)
        return
    for guards, called in guard_sets(interface, row):
        for state in row.change.states:
            if state.startswith("own node") and not row.under or any(
                    guard.states and state not in guard.states for guard in guards):
                continue
            yield Case(interface, row, f"{called}, {state}", holds_true, (state, guards))
            for guard in guards:
                for way in guard.breaks:
                    is_for_ci = way == guard.breaks[0] and (
                        state == row.change.states[0] or guard is conditions.HELD and
                        state in ("parents missing", "own node") and row.under.kind is LOCK)
                    yield Case(interface, row, f"{called}, {state}, {way}", becomes_false,
                               (state, guards, guard, way), is_for_ci)
        if conditions.HELD in guards and row.under.kind is LOCK and "file" in row.change.states:
            for name in sorted({"shared", "ephemeral"} & interface.features(row.under)):
                yield Case(interface, row, f"{called}, file, revoked ({name})", becomes_false,
                           ("file", guards, conditions.HELD, "revoked", {name: 1}))
            if "former" in interface.features(row):
                yield Case(interface, row, f"{called}, former_hold", former_hold, (guards,))
