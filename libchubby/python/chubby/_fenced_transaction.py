"""A database transaction that begins with the fence. docs/python-fencing.md is the manual."""
from __future__ import annotations

import contextlib
import logging
import math
from typing import Any, Iterator

from ._arguments import Seconds, seconds
from ._errors import Code, LockLost, OutcomeUnknown, error_of
from ._fenced_file import TOKEN_MAX, Held, StaleToken
from ._holder import Holder
from ._sql_dialects import Dialect, dialect_of

log = logging.getLogger("chubby")

# The savepoint exists only as long as the transaction that has passed the fence.
_SAVEPOINT = "SAVEPOINT chubby_fence"


class CommitUnknown(OutcomeUnknown):
    """The transaction may or may not have been committed. Check before you repeat it."""


@contextlib.contextmanager
def fenced_transaction(connection: Any, hold: Held, *,
                       idle_timeout: Seconds | None = None) -> Iterator[Any]:
    """Begins a transaction on a DB-API connection, passes the fence, yields a cursor, and commits.

    The body must not end the transaction itself. There are three outcomes:

    - No exception: the transaction was committed.
    - CommitUnknown: it may have been committed.
    - Any other Exception: it was not committed. StaleToken means that the database has seen a
      newer holder, and its base class LockLost that the lock is no longer held.

    The database disconnects a transaction that is idle for `idle_timeout`. The default is the
    client's lease, or 12 seconds for a hold without a client, and 0 sets no timeout.
    """
    idle_ms = _idle_ms(hold, idle_timeout)
    if isinstance(hold, Holder):
        hold = hold._require_grant()  # The lock object may be acquired again during the body.
    name, token = _identify(hold)
    _require_held(hold, name)
    dialect = dialect_of(connection)
    # Django's atomic() sends BEGIN only with its first statement.
    if dialect.in_transaction() or getattr(connection, "in_atomic_block", False):
        raise ValueError("The connection has an open transaction, which even a SELECT can begin. "
                         "Commit it or roll it back before fenced_transaction().")
    is_committed = False
    try:
        _begin(dialect, name, token, idle_ms)
        try:
            with contextlib.closing(connection.cursor()) as cursor:
                yield cursor
            _require_held(hold, name)
            # This fails in an aborted or different transaction, where COMMIT would succeed.
            dialect.execute(f"RELEASE {_SAVEPOINT}")
        except Exception as error:
            if not dialect.is_rollback(error) and _has_ended(dialect):
                raise CommitUnknown(
                    "The fenced transaction ended inside its block, so part of it may have been "
                    "committed. Do not commit, roll back, ignore database errors, or run "
                    "statements that commit implicitly there.") from error
            if isinstance(error, dialect.module.Error):
                _require_held(hold, name)  # An eviction looks like a broken connection.
            raise
        _commit(dialect)
        is_committed = True
    finally:
        _clean_up(dialect, is_committed)


def _idle_ms(hold: Held, idle_timeout: Seconds | None) -> int:
    if idle_timeout is None:
        settings = getattr(getattr(hold, "_client", None), "_settings", {})
        return int(settings.get("lease", "12000ms")[:-len("ms")])
    idle_s = seconds("idle_timeout", idle_timeout)
    if not 0 <= idle_s <= 24 * 3600:
        raise ValueError(f"idle_timeout must be 0 to 24 hours, not {idle_s} seconds.")
    return math.ceil(idle_s * 1000)


def _identify(hold: Held) -> tuple[str, int]:
    name, token = getattr(hold, "fence_name", None), getattr(hold, "token", None)
    if not isinstance(name, str) or not isinstance(token, int) or isinstance(token, bool):
        raise TypeError("Pass a hold, or another object with a str `fence_name` and an int "
                        f"`token`, not {hold!r}.")
    if not name or not 1 <= token <= TOKEN_MAX:
        raise ValueError("A fence needs a name and a token from 1 to 2^63 - 1, "
                         f"not {name!r} and {token}.")
    return name, token


def _require_held(hold: Held, name: str) -> None:
    if not getattr(hold, "is_held", True):
        raise LockLost(f"The lock {name} is no longer held, so the transaction was not committed.")


def _begin(dialect: Dialect, name: str, token: int, idle_ms: int) -> None:
    try:
        dialect.begin(name, token, idle_ms)
    except Exception as error:
        if dialect.is_stale(error):
            raise StaleToken(f"The fencing token {token} of {name} is too old: the database has "
                             "seen a newer holder.") from error
        if dialect.is_missing(error):
            raise error_of(Code.UNIMPLEMENTED, "The fence in this database is missing or outdated: "
                           "run `chubby fence install URL`.") from error
        raise
    dialect.execute(_SAVEPOINT)


def _has_ended(dialect: Dialect) -> bool:
    """Unlike a query, this statement also works in an aborted PostgreSQL transaction."""
    try:
        dialect.execute(f"ROLLBACK TO {_SAVEPOINT}")
    except Exception as error:
        return dialect.is_missing(error)
    return False


def _commit(dialect: Dialect) -> None:
    try:
        dialect.end("commit")
    except Exception as error:
        if dialect.refuses_commit(error):
            raise
        raise CommitUnknown("The transaction may or may not have been committed; check before you "
                            f"repeat it: {error}") from error


def _clean_up(dialect: Dialect, is_committed: bool) -> None:
    """A failure here does not change the outcome, but makes the connection unsafe to reuse."""
    try:
        if not is_committed:
            dialect.end("rollback")
        dialect.restore()
    except Exception:
        log.debug("Closing a database connection that could not be reset.", exc_info=True)
        with contextlib.suppress(Exception):
            dialect.db.close()
