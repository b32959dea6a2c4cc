"""Locks, elections and small files of a Chubby cell. docs/python.md is the manual.

    import chubby

    with chubby.Client() as client, client.lock("/ls/local/job") as hold:
        write(result, hold.token)

chubby.aio has the same for asyncio.
"""
from ._claims import Claim
from ._errors import (AlreadyHeld, AmbiguousHold, Cancelled, ChubbyError, Code, Deadlock, Exists,
                      GenerationMismatch, InvalidArgument, LockLost, LockTimeout, NotEmpty,
                      NotFound, NotHeld, OutcomeUnknown, PermissionDenied, SessionExpired,
                      StorageFull, Unavailable)
from ._fenced_file import FencedFile, StaleToken
from ._nodes import Stat
from ._session import State
from ._shards import shard_of
from ._threads import (Barrier, Client, Counter, DoubleBarrier, Election, Job, Lock, Queue,
                       Semaphore, Shard, Shards, Term, Watch)

__all__ = [
    "AlreadyHeld", "AmbiguousHold", "Barrier", "Cancelled", "ChubbyError", "Claim", "Client",
    "Code", "Counter", "Deadlock", "DoubleBarrier", "Election", "Exists", "FencedFile",
    "GenerationMismatch", "InvalidArgument", "Job", "Lock", "LockLost", "LockTimeout", "NotEmpty",
    "NotFound", "NotHeld", "OutcomeUnknown", "PermissionDenied", "Queue", "Semaphore",
    "SessionExpired", "Shard", "Shards", "StaleToken", "Stat", "State", "StorageFull", "Term",
    "Unavailable", "Watch", "shard_of",
]
