"""Elections, with the nodes that docs/recipes/node-layouts.md describes."""
from __future__ import annotations

import contextlib
import os
import time
from typing import NamedTuple

from . import _arguments as arguments
from . import _native as n
from . import _nodes as nodes
from ._arguments import Path, Seconds
from ._attempt import Attempt, TimeIsOver
from ._callbacks import log
from ._errors import (Cancelled, ChubbyError, Code, Exists, LockLost, NotFound, OutcomeUnknown,
                      SessionExpired, Unavailable, error_of)
from ._grant import Grant, wait_for_lock
from ._handle import Handle
from ._holder import Holder, Source, closed_on_failure
from ._holds import Hold, has_ended
from ._shutdown import Work

RETRY_SECONDS = 1.0
REVOCATION_SECONDS = 30.0


class Candidate(Source):
    def __init__(self, path: Path, address: str, lock_delay: Seconds) -> None:
        self._address = n.encode(address or os.uname().nodename)  # As under `chubby elect`.
        start = self._address[:n.OWNER_MAX_BYTES]
        try:
            owner = start.decode()
        except UnicodeDecodeError as error:
            owner = start[:error.start].decode()
        super().__init__(path, owner, lock_delay)

    async def obtain(self, a: Attempt) -> Grant:
        if len(self._address) > n.ADDRESS_MAX_BYTES:
            raise error_of(Code.TOO_LARGE, f"The identifier of a candidate for {self.path} may "
                           f"have {n.ADDRESS_MAX_BYTES} bytes, not {len(self._address)}.")
        directory = await nodes.open_recipe(a, self.path)
        with closed_on_failure(directory):
            await self.prepare(a, directory)
            await wait_for_lock(a, directory, n.EXCLUSIVE_MODE, self.lock_delay)
            grant = Grant(directory, self.lock_delay)
            grant.others.append(await self._announce(a, grant))
            return grant

    async def _announce(self, a: Attempt, grant: Grant) -> Handle:
        path, text = f"{self.path}/leader", n.encode(f"{grant.sequencer}\n") + self._address
        flags = n.READ | n.CREATE | n.EXCLUSIVE | n.EPHEMERAL
        while True:
            with contextlib.suppress(Exists):
                return await Handle.open(a, path, flags, text)
            try:
                await nodes.multi(a, n.Op(kind=n.GUARD_HOLDER, handle=grant.handle.pointer),
                                  n.Op(kind=n.OP_DELETE, path=n.encode(path)))
            except ChubbyError as error:
                if error.code is Code.GUARD_FAILED:
                    raise LockLost(f"The lead of {self.path} was granted, and lost at once: "
                                   "try again.") from None
                if error.code is not Code.NOT_FOUND:
                    raise

    def take_back(self, handle: Handle) -> None:
        handle.close()


class Leader(NamedTuple):
    identifier: str
    token: int  # Each term has a larger one.


async def _current(a: Attempt, path: str) -> Leader | None:
    """The file may outlive the lock, so it counts only if the master confirms its sequencer."""
    nodes.check_recipe_path(path)
    try:
        data, _ = await nodes.get(a, f"{path}/leader")
    except NotFound:
        try:
            await nodes.get(a, path)
        except ChubbyError:
            return None
        raise nodes.not_a_directory(path) from None
    sequencer, newline, address = n.decode(data).partition("\0")[0].partition("\n")
    token = await nodes.token_of(a, sequencer) if newline else None
    return None if token is None else Leader(address, token)


async def leader(a: Attempt, path: str) -> str | None:
    found = await _current(a, path)
    return None if found is None else found.identifier


async def next_leader(a: Attempt, path: str, known: Leader | None) -> Leader | None:
    """Returns `known` if the time is over."""
    if not (known is None or isinstance(known, Leader)):
        raise TypeError("Pass the previous result of next_leader(), or None.")
    after, end, was_answered = 0, a.deadline, False
    while True:
        try:
            # A revocation without a successor changes no file, so the wait is limited.
            a.deadline = min(end, time.monotonic() + REVOCATION_SECONDS)
            with contextlib.suppress(TimeIsOver):
                after = await nodes.next_change(a, f"{path}/leader", after)
            a.deadline = end
            found, was_answered = await _current(a, path), True
            if found != known or time.monotonic() >= end:
                return found
        except (SessionExpired, Unavailable):
            if not was_answered or time.monotonic() >= end:
                raise
            await a.pause(RETRY_SECONDS)
            a.renew()
            after = 0


class Leading(Work):
    """One term, from the candidacy until the application's code for it has ended."""

    def __init__(self, term: BaseTerm, a: Attempt) -> None:
        super().__init__(term.path)
        self._term, self._attempt = term, a
        self._hold: Hold | None = None

    async def win(self, a: Attempt) -> Hold:
        # In this order, either stop() finds the hold, or this finds the cancellation.
        hold = self._hold = await self._term._win(a)
        if a.is_cancelled:
            hold.abandon(leaves_work=False)
            raise Cancelled("The wait was ended by cancel(), or the client was closed.")
        return hold

    def stop(self) -> None:
        self._attempt.cancel()
        if self._hold is not None and not self.closers:
            self._hold.grant.retire("the client was closed")

    def is_running(self) -> bool:
        hold = self._hold
        return (hold is not None and hold.is_open and hold.grant.handle.is_open
                and not self.closers and not has_ended(hold.owner()))

    def runs_on(self, caller: object) -> bool:
        return self._hold is not None and self._hold.owner() is caller

    def leave_behind(self) -> None:
        if self._hold is not None:
            self._hold.grant.handle.session.keeps_locks = True


class BaseTerm(Holder):
    """The time for which one candidate leads."""

    _has_lapsed = False

    @property
    def held(self) -> bool:
        """True while this candidate leads. Once it was False, it stays False."""
        if not self.is_held:
            self._has_lapsed = True
            for hold in list(self._ledger.open):
                if hold.grant.was_in_doubt:
                    hold.grant.mark_lost()
        return not self._has_lapsed

    def _hand(self, hold: Hold) -> Hold:
        self._ledger.handed = hold
        return hold

    def _resign(self) -> None:
        """Gives the lead back in the background."""
        for hold in list(self._ledger.open):
            hold.abandon()

    async def _win(self, a: Attempt) -> Hold:
        """Stands for election until this candidate leads, in as many sessions as it takes."""
        while True:
            try:
                hold = await self._acquire(a, self._caller(), self._hand)
                if hold is not None:
                    return hold
            except (SessionExpired, Unavailable, OutcomeUnknown, LockLost) as error:
                log.warning("The election %s goes on after an error: %s", self.path, error)
            await a.pause(RETRY_SECONDS)
            a.renew()

    async def _wait(self, a: Attempt, seconds: Seconds) -> bool:
        end = time.monotonic() + arguments.seconds("seconds", seconds)
        grant = self._require_grant()
        grant.sleepers.add(a)
        try:
            await a.until(lambda: not self.held, end)
        finally:
            grant.sleepers.discard(a)
        return self.held
