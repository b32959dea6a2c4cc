"""The codes of the library, and an exception for each one that programs commonly handle."""
from __future__ import annotations

import enum


class Code(enum.IntEnum):
    """The numbers of enum chubby_code."""

    OK = 0
    INVALID_ARGUMENT = 1
    INVALID_PATH = 2
    WRONG_CELL = 3
    TOO_LARGE = 4
    NOT_FOUND = 5
    EXISTS = 6
    NOT_EMPTY = 7
    NOT_DIRECTORY = 8
    IS_DIRECTORY = 9
    GENERATION_MISMATCH = 10
    HANDLE_INVALID = 11
    HANDLE_CLOSED = 12
    HANDLE_STALE = 13
    LOCK_HELD = 14
    BUSY = 15
    ALREADY_HELD = 16
    NOT_HELD = 17
    SEQUENCER_INVALID = 18
    SESSION_EXPIRED = 19
    EPOCH_CHANGED = 20
    NOT_MASTER = 21
    UNAVAILABLE = 22
    REQUEST_OUT_OF_WINDOW = 23
    RESOURCE_EXHAUSTED = 24
    PERMISSION_DENIED = 25
    UNAUTHENTICATED = 26
    CANCELLED = 27
    DEADLINE_EXCEEDED = 28
    LOCK_LOST = 29
    OUTCOME_UNKNOWN = 30
    UNIMPLEMENTED = 31
    INTERNAL = 32
    STORAGE_IO = 33
    STORAGE_CORRUPT = 34
    STORAGE_FULL = 35
    STORAGE_VERSION = 36
    MALFORMED = 37
    GUARD_FAILED = 38
    WRONG_KIND = 39
    DEADLOCK = 40


class ChubbyError(Exception):
    """The base of all errors of the cell. Its text says what happened, and what to do."""

    code = Code.INTERNAL
    failed_op: int | None = None  # After multi(), this is the index of the op that was refused.


class InvalidArgument(ChubbyError):
    """The library or the cell does not accept an argument."""

    code = Code.INVALID_ARGUMENT


class NotFound(ChubbyError):
    """There is no such node."""

    code = Code.NOT_FOUND


class Exists(ChubbyError):
    """The node is there already."""

    code = Code.EXISTS


class NotEmpty(ChubbyError):
    """The directory has children."""

    code = Code.NOT_EMPTY


class GenerationMismatch(ChubbyError):
    """Somebody else has written the file meanwhile."""

    code = Code.GENERATION_MISMATCH


class GuardFailed(ChubbyError):
    """A guard of a transaction does not hold, so nothing was changed."""

    code = Code.GUARD_FAILED


class AlreadyHeld(ChubbyError):
    """This thread or task holds the lock already."""

    code = Code.ALREADY_HELD


class NotHeld(ChubbyError):
    """The lock was not acquired, or it was released before."""

    code = Code.NOT_HELD


class AmbiguousHold(NotHeld):
    """A shared lock object cannot know which of its holds is meant."""


class LockLost(ChubbyError):
    """The lock was taken away, so somebody else may hold it."""

    code = Code.LOCK_LOST


class SessionExpired(ChubbyError):
    """The session is over. The next call opens a new one."""

    code = Code.SESSION_EXPIRED


class Unavailable(ChubbyError):
    """No master answered in time."""

    code = Code.UNAVAILABLE


class OutcomeUnknown(ChubbyError):
    """The request may or may not have taken effect."""

    code = Code.OUTCOME_UNKNOWN


class PermissionDenied(ChubbyError):
    """An ACL does not allow this."""

    code = Code.PERMISSION_DENIED


class StorageFull(ChubbyError):
    """The cell or a directory quota is full. Retrying does not help until space is freed."""

    code = Code.STORAGE_FULL


class Deadlock(ChubbyError):
    """The wait would have closed a circle of sessions. Release your locks, and try again."""

    code = Code.DEADLOCK


class Cancelled(ChubbyError):
    """The wait was cancelled, or the client was closed."""

    code = Code.CANCELLED


# These are the exceptions for errors of the library. Those below come only from the package.
_CLASSES = {kind.code: kind for kind in ChubbyError.__subclasses__()}


class LockTimeout(ChubbyError, TimeoutError):
    """`with`, a decorator or claim() did not get the lock within its `timeout`."""

    code = Code.DEADLINE_EXCEEDED


def error_of(number: int, message: str) -> ChubbyError:
    """Returns the exception for a code. A code of a later library counts as INTERNAL."""
    code = Code(number) if number <= max(Code) else Code.INTERNAL
    error = _CLASSES.get(code, ChubbyError)(message)
    error.code = code
    return error
