"""Locks, elections and small files of a Chubby cell. docs/python.md is the manual.

    import chubby

    with chubby.Client() as client, client.lock("/ls/local/job") as lock:
        write(result, lock.token)

chubby.aio has the same for asyncio.
"""
from ._errors import (AlreadyHeld, Cancelled, ChubbyError, Code, Exists, GenerationMismatch,
                      InvalidArgument, LockLost, NotEmpty, NotFound, NotHeld, OutcomeUnknown,
                      PermissionDenied, SessionExpired, Unavailable)
from ._nodes import Stat
from ._session import State
from ._threads import Client, Lock, Term

__all__ = [
    "AlreadyHeld", "Cancelled", "ChubbyError", "Client", "Code", "Exists", "GenerationMismatch",
    "InvalidArgument", "Lock", "LockLost", "NotEmpty", "NotFound", "NotHeld", "OutcomeUnknown",
    "PermissionDenied", "SessionExpired", "Stat", "State", "Term", "Unavailable",
]
