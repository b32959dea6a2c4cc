"""Claims: locks that are held for a time to live instead of by a session. See docs/claims.md."""
from __future__ import annotations

import contextlib
import functools
import math
import operator
import os
import time
from typing import Any, Awaitable, Callable, Iterator, TypeVar

from . import _arguments as arguments
from . import _callbacks as callbacks
from . import _native as n
from . import _nodes as nodes
from ._arguments import Seconds
from ._attempt import Attempt
from ._errors import Cancelled, ChubbyError, Code, LockTimeout, OutcomeUnknown, SessionExpired
from ._native import lib
from ._session import Session, require_not_exiting
from ._shutdown import waits

T = TypeVar("T")


def _now() -> float:
    """Unlike time.monotonic(), this clock keeps running during system suspend."""
    return time.clock_gettime(time.CLOCK_BOOTTIME)


class Claim:
    """Describes a granted claim. Nothing renews it, and closing the client does not release it.

    `already_held` is true if this id held the lock before claim() was called. Unless that call was
    a retry, two jobs are using the same id and do not exclude each other.
    """

    def __init__(self, path: str, id: str, granted: n.pointer) -> None:
        self.path, self.id = path, id
        self.token: int = lib.chubby_claim_token(granted)
        self.sequencer = n.decode(lib.chubby_claim_sequencer(granted))
        self.fence_name = n.decode(lib.chubby_claim_fence_name(granted))
        self.already_held: bool = lib.chubby_claim_was_held(granted)
        self._end: float = _now() + lib.chubby_claim_left_ms(granted) / 1000

    @property
    def remaining(self) -> float:
        """Is a lower bound of the seconds until the claim expires.

        It does not reflect a later extension, release or revocation. In a copy it is 0, because
        a pickled claim may reach a machine with another clock.
        """
        return max(self._end - _now(), 0.0)

    def __getstate__(self) -> dict[str, Any]:
        return {**vars(self), "_end": -math.inf}

    def __repr__(self) -> str:
        return f"<Claim {self.path} token={self.token}>"


def _encoded_id(id: str) -> bytes:
    if not isinstance(id, str):
        raise TypeError(f"A claim id must be a str, not {type(id).__name__}.")
    if "\0" in id or not 1 <= len(n.encode(id)) <= n.CLAIM_ID_MAX_BYTES:
        raise ValueError(f"A claim id must be 1 to {n.CLAIM_ID_MAX_BYTES} bytes without NUL.")
    return n.encode(id)


def _life_ms(ttl: Seconds) -> int:
    milliseconds = arguments.seconds("ttl", ttl) * 1000
    if not n.CLAIM_LIFE_MIN_MS <= milliseconds <= n.CLAIM_LIFE_MAX_MS:
        raise ValueError(f"ttl must be 1 second to 7 days, not {ttl}.")
    return math.ceil(milliseconds)


async def _in_any_session(a: Attempt, step: Callable[[], Awaitable[T]]) -> T:
    """A session only carries the requests, and often expires while a function's host is frozen."""
    while True:
        try:
            return await step()
        except (SessionExpired, OutcomeUnknown):
            session = a.session
            if not session.is_over and not session.use_if_open(lib.chubby_session_is_expired,
                                                               session.cell):
                raise
            session.is_over = True
            a.renew()


async def _granted(a: Attempt, name: str, path: str, id: str, *more: object) -> Claim:
    result = n.pointer()
    try:
        await a.ask(name, (n.encode(path), _encoded_id(id), *more), result)
        return Claim(path, id, result)
    finally:
        lib.chubby_claim_free(result)


@contextlib.contextmanager
def _released_on_failure(a: Attempt, session: Session, path: bytes, id: bytes) -> Iterator[None]:
    """Releases a random id that does not reach the application, because nobody else could."""
    pending = {"claim": True}  # Of several threads, only one can pop this.

    def give_back() -> None:
        if session.cell and pending.pop("claim", False):
            lib.chubby_claim_release_start(session.cell, path, id, callbacks.NO_DONE, None, None,
                                           None)

    def on_close() -> None:
        if session.is_closed:  # After an expiry, the wait continues in the next session.
            give_back()

    try:
        session.on_close.add(on_close)
        with a.if_abandoned(functools.partial(session.use_if_open, give_back)):
            yield
        if not pending.pop("claim", False):
            raise Cancelled("The client was closed during the wait.")
    except ChubbyError as error:
        if error.code is Code.BUSY:  # A refused try leaves nothing behind.
            pending.clear()
        raise
    finally:
        if pending:  # After a success, Ctrl-C in this call would lose the claim.
            session.use_if_open(give_back)
        if not pending:
            session.on_close.discard(on_close)


async def claim(a: Attempt, path: str, ttl: Seconds, id: str | None, shared: bool, owner: str,
                ephemeral: bool) -> Claim:
    chosen = os.urandom(16).hex() if id is None else id
    identity = n.encode(path), _encoded_id(chosen)
    fixed = _life_ms(ttl), n.encode(owner), n.EPHEMERAL if ephemeral else 0
    requests = 0

    async def wait() -> Claim:
        nonlocal requests
        while True:
            requests += 1
            options = n.AcquireOptions(n.SHARED if shared else n.EXCLUSIVE_MODE, a.wait_ms(), 0)
            try:
                return await _granted(a, "claim", path, chosen, *fixed, options)
            except ChubbyError as error:
                if error.code is Code.NOT_FOUND and path.count("/") > 3:
                    await nodes.ensure_path(a, path.rpartition("/")[0])
                elif error.code is not Code.HANDLE_STALE:
                    raise

    async def wait_or_release() -> Claim:
        with _released_on_failure(a, a.session, *identity):
            return await wait()

    try:
        waits.add(a)
        require_not_exiting()
        # The application's id is never released here: another process may hold the lock with it.
        result = await _in_any_session(a, wait_or_release if id is None else wait)
    except ChubbyError as error:
        if error.code in (Code.BUSY, Code.DEADLINE_EXCEEDED):
            raise LockTimeout(f"The lock {path} is taken. `chubby who` shows its holder.") from None
        raise
    finally:
        waits.discard(a)
    result.already_held &= requests == 1
    if result.already_held:
        callbacks.log.warning("This claim id already held %s. Unless this is a retry, give each "
                              "job its own id.", path)
    return result


async def extend(a: Attempt, path: str, id: str, ttl: Seconds, token: int | None) -> Claim:
    if isinstance(token, str):
        raise TypeError("A fencing token must be an int, not str: pass int(token).")
    life_ms, number = _life_ms(ttl), 0 if token is None else operator.index(token)
    if not 0 <= number < 2**63:
        raise ValueError(f"{token} is not a fencing token: pass the claim's `token`, or None.")
    return await _in_any_session(a, lambda: _granted(a, "claim_extend", path, id, life_ms, number))


async def release(a: Attempt, path: str, id: str) -> bool:
    identity, released = (n.encode(path), _encoded_id(id)), n.flag()
    await _in_any_session(a, lambda: a.ask("claim_release", identity, released))
    return released.value
