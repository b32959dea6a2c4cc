"""Elections, with the nodes that docs/recipes.md describes."""
from __future__ import annotations

import contextlib
import time

from . import _native as n
from . import _nodes as nodes
from ._attempt import Attempt
from ._callbacks import log
from ._errors import (ChubbyError, Code, Exists, LockLost, NotFound, OutcomeUnknown,
                      SessionExpired, Unavailable)
from ._grant import Grant, wait_for_lock
from ._handle import Handle
from ._holder import Holder, Source, closed_on_failure

RETRY_SECONDS = 1.0


class Candidate(Source):
    async def obtain(self, a: Attempt) -> Grant:
        directory = await nodes.open_directory(a, self.path, n.WRITE)
        with closed_on_failure(directory):
            await self.prepare(a, directory)
            await wait_for_lock(a, directory, n.EXCLUSIVE_MODE, self.lock_delay)
            grant = Grant(directory, self.lock_delay)
            grant.others.append(await self._announce(a, grant))
            return grant

    async def _announce(self, a: Attempt, grant: Grant) -> Handle:
        path, text = f"{self.path}/leader", n.encode(f"{grant.sequencer}\n{self.identifier}")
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


async def leader(a: Attempt, path: str) -> str | None:
    """The file may outlive the lock, so it counts only if the master confirms its sequencer."""
    try:
        data, _ = await nodes.get(a, f"{path}/leader")
    except NotFound:
        return None
    sequencer, _newline, address = n.decode(data).partition("\n")
    return address if await nodes.check_sequencer(a, sequencer) else None


class BaseTerm(Holder):
    """The time for which one candidate leads."""

    _has_lapsed = False

    @property
    def held(self) -> bool:
        """True while this candidate leads. Once it was False, it stays False."""
        if not self.is_held:
            self._has_lapsed = True
        return not self._has_lapsed

    async def _win(self, a: Attempt) -> None:
        """Stands for election until this candidate leads, in as many sessions as it takes."""
        while True:
            try:
                await self._acquire(a)
                return
            except (SessionExpired, Unavailable, OutcomeUnknown, LockLost) as error:
                log.warning("The election %s goes on after an error: %s", self.path, error)
            await a.pause(RETRY_SECONDS)
            a.renew()

    async def _wait(self, a: Attempt, seconds: float) -> bool:
        grant = self._require_grant()
        grant.sleepers.add(a)
        try:
            await a.until(lambda: not self.held, time.monotonic() + seconds)
        finally:
            grant.sleepers.discard(a)
        return self.held
