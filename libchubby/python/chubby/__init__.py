"""Locks, elections and small files of a Chubby cell. docs/python.md is the manual.

    import chubby

    with chubby.Client() as client, client.lock("/ls/local/job") as hold:
        write(result, hold.token)

chubby.aio has the same for asyncio.
"""
from ._claims import Claim
from ._election import Leader
from ._errors import (AlreadyHeld, AmbiguousHold, Cancelled, ChubbyError, Code, Deadlock, Exists,
                      GenerationMismatch, GuardFailed, InvalidArgument, LockLost, LockTimeout,
                      NotEmpty, NotFound, NotHeld, OutcomeUnknown, PermissionDenied, SessionExpired,
                      StorageFull, Unavailable)
from ._fenced_file import FencedFile, StaleToken
from ._fenced_transaction import CommitUnknown, fenced_transaction
from ._keys import key_name
from ._multi import Op
from ._nodes import Stat
from ._observer import LockEvent
from ._session import State
from ._shards import shard_of
from ._threads import (Barrier, Client, Counter, DoubleBarrier, Election, Job, Lock, Queue,
                       Registration, Semaphore, Shard, Shards, Term, Watch)

__all__ = [
    "AlreadyHeld", "AmbiguousHold", "Barrier", "Cancelled", "ChubbyError", "Claim", "Client",
    "Code", "CommitUnknown", "Counter", "Deadlock", "DoubleBarrier", "Election", "Exists",
    "FencedFile", "GenerationMismatch", "GuardFailed", "InvalidArgument", "Job", "Leader", "Lock",
    "LockEvent", "LockLost", "LockTimeout", "NotEmpty", "NotFound", "NotHeld", "Op",
    "OutcomeUnknown", "PermissionDenied", "Queue", "Registration", "Semaphore", "SessionExpired",
    "Shard", "Shards", "StaleToken", "Stat", "State", "StorageFull", "Term", "Unavailable", "Watch",
    "fenced_transaction", "key_name", "shard_of",
]
