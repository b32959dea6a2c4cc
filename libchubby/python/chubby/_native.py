"""The part of chubby.h that the package uses, as tables for ctypes.

test/python/native_test.py compares every line with the recorded ABI of the library.
"""
from __future__ import annotations

import ctypes as c
from typing import Any

from ._library import open_library

# Every name in capitals with a number is that of chubby.h, without CHUBBY_.
READ, WRITE, CREATE, EXCLUSIVE, DIRECTORY, EPHEMERAL = 1, 2, 8, 16, 32, 64
FILE, DIR, ZNODE = 1, 2, 3
FREE, SHARED, EXCLUSIVE_MODE = 0, 1, 2
SESSION_JEOPARDY, SESSION_SAFE, SESSION_EXPIRED_EVENT = 1, 2, 3
EVENT_LOST, EVENT_LOCK_LOST, WATCH_LOST = 9, 10, 1024
GUARD_ABSENT, GUARD_GENERATION = 2, 3
GUARD_EXISTS, GUARD_HOLDER, GUARD_TOKEN, OP_CREATE, OP_WRITE, OP_DELETE = 1, 4, 5, 6, 7, 8
QUEUE_MAX_PAUSE_MS, QUEUE_PAUSE_DEFAULT = 604800000, -1
EVENT_NODE_DELETED, WATCH_BELOW = 12, 1
REFUSE_DEADLOCK, PROBE = 1, 2
SEMAPHORE_MAX_SLOTS, BARRIER_MAX_COUNT = 256, 1000
SHARDS_MAX_COUNT, SHARD_HELD, SHARD_LOST = 1024, 0, 2
OWNER_MAX_BYTES, ADDRESS_MAX_BYTES, RECIPE_PATH_MAX_BYTES = 256, 1024, 900
NAME_MAX_BYTES, MEMBER_VALUE_MAX_BYTES = 255, 16384
CLAIM_ID_MAX_BYTES, CLAIM_LIFE_MIN_MS, CLAIM_LIFE_MAX_MS = 128, 1000, 604800000

pointer = c.c_void_p
text, size, flag = c.c_char_p, c.c_size_t, c.c_bool
i32, i64, u32, u64, enum = c.c_int, c.c_int64, c.c_uint32, c.c_uint64, c.c_uint
to = c.POINTER


class Error(c.Structure):
    _fields_ = [("code", enum), ("message", c.c_char * 512)]


class Stat(c.Structure):
    _fields_ = [("kind", enum), ("ephemeral", flag), ("instance", u64),
                ("contents_generation", u64), ("lock_generation", u64), ("acl_generation", u64),
                ("checksum", u64), ("size_bytes", u32), ("child_count", u32), ("lock_mode", enum),
                ("lock_holders", u32), ("lock_waiters", u32), ("created_unix_ms", i64),
                ("modified_unix_ms", i64)]


class Contents(c.Structure):
    _fields_ = [("data", pointer), ("size_bytes", size)]


class DirEntry(c.Structure):
    _fields_ = [("name", text), ("stat", Stat)]


class Dir(c.Structure):
    _fields_ = [("count", size), ("entries", to(DirEntry))]


class Event(c.Structure):
    _fields_ = [("kind", enum), ("merged", u32), ("revision", u64), ("name", text),
                ("message", text)]


class Changes(c.Structure):
    _fields_ = [("count", size), ("events", to(to(Event))), ("revision", u64)]


class AcquireOptions(c.Structure):
    _fields_ = [("mode", enum), ("wait_ms", i64), ("lock_delay_ms", i64)]


class Op(c.Structure):
    _fields_ = [("kind", enum), ("path", text), ("handle", pointer), ("number", u64),
                ("data", pointer), ("size_bytes", size), ("node_kind", enum), ("mode", enum)]


class Contender(c.Structure):
    _fields_ = [("owner", text), ("principal", text), ("host", text), ("command", text),
                ("session", u64), ("token", u64), ("since_unix_ms", i64), ("pid", u32),
                ("mode", enum)]


class Contenders(c.Structure):
    _fields_ = [("count", size), ("items", to(to(Contender)))]


class Shard(c.Structure):
    _fields_ = [("number", u32), ("token", u64), ("sequencer", text), ("fence_name", text),
                ("cell", pointer), ("handle", pointer)]


class Party(c.Structure):
    _fields_ = [("handle", pointer), ("after", u64), ("until", u64)]


SessionCallback = c.CFUNCTYPE(None, pointer, enum, enum)
DoneCallback = c.CFUNCTYPE(None, pointer, pointer)
EventCallback = c.CFUNCTYPE(None, pointer, pointer, to(Event))
JobCallback = c.CFUNCTYPE(None, pointer, u64, text, to(Stat))
ShardWork = c.CFUNCTYPE(None, pointer, to(Shard))
ShardCallback = c.CFUNCTYPE(None, pointer, enum)
ShardsLog = c.CFUNCTYPE(None, pointer, text)

ERROR, NEW = to(Error), to(pointer)
START = (DoneCallback, pointer, NEW, ERROR)

# The result of each function, and then its parameters.
FUNCTIONS: dict[str, tuple[Any, ...]] = {
    "config_new": (pointer,),
    "config_set": (enum, pointer, text, text, ERROR),
    "config_free": (None, pointer),
    "config_covers": (enum, pointer, text, to(flag), ERROR),
    "config_connect_start": (enum, pointer, SessionCallback, pointer, NEW, ERROR),
    "disconnect": (None, pointer),
    "abandon": (None, pointer),
    "session_is_safe": (flag, pointer),
    "session_lease_overdue_ms": (i64, pointer),
    "session_is_expired": (flag, pointer),
    "session_is_refused": (flag, pointer, ERROR),
    "call_is_done": (flag, pointer),
    "call_wait": (flag, pointer, i64),
    "call_discard": (None, pointer),
    "call_notify": (None, pointer, pointer),
    "open_start": (enum, pointer, text, i32, pointer, size, *START),
    "open_finish": (enum, pointer, NEW, to(flag), ERROR),
    "close_start": (None, pointer),
    "read_start": (enum, pointer, text, *START),
    "read_finish": (enum, pointer, to(Contents), to(Stat), ERROR),
    "get_start": (enum, pointer, *START),
    "get_finish": (enum, pointer, to(Contents), to(Stat), ERROR),
    "contents_free": (None, to(Contents)),
    "stat_start": (enum, pointer, *START),
    "stat_finish": (enum, pointer, to(Stat), ERROR),
    "set_start": (enum, pointer, pointer, size, u64, *START),
    "set_finish": (enum, pointer, to(u64), ERROR),
    "delete_start": (enum, pointer, *START),
    "delete_finish": (enum, pointer, ERROR),
    "delete_if_unused_start": (enum, pointer, *START),
    "delete_if_unused_finish": (enum, pointer, ERROR),
    "read_dir_start": (enum, pointer, *START),
    "read_dir_finish": (enum, pointer, to(Dir), ERROR),
    "dir_free": (None, to(Dir)),
    "multi_start": (enum, pointer, to(Op), size, *START),
    "multi_finish": (enum, pointer, to(u64), to(size), ERROR),
    "watch_start": (enum, pointer, i32, EventCallback, pointer, *START),
    "watch_finish": (enum, pointer, ERROR),
    "changes_start": (enum, pointer, text, i32, u64, *START),
    "changes_finish": (enum, pointer, to(Changes), ERROR),
    "changes_free": (None, to(Changes)),
    "acquire_start": (enum, pointer, to(AcquireOptions), *START),
    "acquire_finish": (enum, pointer, ERROR),
    "mark_lost": (None, pointer),
    "release_start": (enum, pointer, *START),
    "release_finish": (enum, pointer, ERROR),
    "lock_ephemeral_start": (enum, pointer, text, text, i32, to(AcquireOptions), *START),
    "lock_ephemeral_finish": (enum, pointer, NEW, ERROR),
    "open_locked_start": (enum, pointer, text, text, to(AcquireOptions), *START),
    "open_locked_finish": (enum, pointer, NEW, ERROR),
    "offer_start": (enum, pointer, text, u32, text, i64, i64, u32, *START),
    "offer_finish": (enum, pointer, to(u32), to(flag), ERROR),
    "lock_handle": (pointer, pointer),
    "unlock_start": (enum, pointer, *START),
    "unlock_finish": (enum, pointer, ERROR),
    "token": (u64, pointer),
    "sequencer": (text, pointer),
    "fence_name": (text, pointer),
    "is_held": (flag, pointer),
    "check_sequencer_start": (enum, pointer, text, *START),
    "check_sequencer_finish": (enum, pointer, to(u64), ERROR),
    "path": (text, pointer),
    "set_owner": (enum, pointer, text, ERROR),
    "set_wait_flags": (enum, pointer, i32, ERROR),
    "contenders_start": (enum, pointer, *START),
    "contenders_finish": (enum, pointer, to(Contenders), ERROR),
    "contenders_free": (None, to(Contenders)),
    "claim_start": (enum, pointer, text, text, i64, text, i32, to(AcquireOptions), *START),
    "claim_finish": (enum, pointer, NEW, ERROR),
    "claim_extend_start": (enum, pointer, text, text, i64, u64, *START),
    "claim_extend_finish": (enum, pointer, NEW, ERROR),
    "claim_release_start": (enum, pointer, text, text, *START),
    "claim_release_finish": (enum, pointer, to(flag), ERROR),
    "claim_token": (u64, pointer),
    "claim_sequencer": (text, pointer),
    "claim_fence_name": (text, pointer),
    "claim_left_ms": (i64, pointer),
    "claim_was_held": (flag, pointer),
    "claim_free": (None, pointer),
    "semaphore_new": (enum, pointer, text, u32, NEW, ERROR),
    "semaphore_resize": (enum, pointer, u32, ERROR),
    "semaphore_cancel": (None, pointer),
    "semaphore_free": (None, pointer),
    "queue_new": (enum, pointer, text, NEW, ERROR),
    "queue_put": (enum, pointer, pointer, size, to(u64), ERROR),
    "queue_take": (enum, pointer, to(AcquireOptions), NEW, ERROR),
    "queue_list": (enum, pointer, JobCallback, pointer, ERROR),
    "queue_set_retries": (enum, pointer, u32, i64, ERROR),
    "queue_get_retries": (enum, pointer, to(u32), to(i64), ERROR),
    "queue_list_dead": (enum, pointer, JobCallback, pointer, ERROR),
    "queue_retry": (enum, pointer, u64, to(u64), ERROR),
    "queue_remove": (enum, pointer, u64, i64, ERROR),
    "queue_cancel": (None, pointer),
    "queue_free": (None, pointer),
    "job_number": (u64, pointer),
    "job_tries": (u64, pointer),
    "job_contents": (to(Contents), pointer),
    "job_handle": (pointer, pointer),
    "job_fail": (enum, pointer, to(flag), ERROR),
    "job_return": (enum, pointer, ERROR),
    "job_return_unread": (enum, pointer, ERROR),
    "job_cancel": (None, pointer),
    "job_free": (None, pointer),
    "barrier_new": (enum, pointer, text, u32, NEW, ERROR),
    "barrier_set_name": (enum, pointer, text, ERROR),
    "barrier_set_resume": (None, pointer, flag),
    "barrier_enter": (enum, pointer, i64, to(Party), ERROR),
    "barrier_leave": (enum, pointer, to(Party), i64, ERROR),
    "barrier_cancel": (None, pointer),
    "barrier_free": (None, pointer),
    "shards_new": (enum, text, u32, NEW, ERROR),
    "shards_set_name": (enum, pointer, text, ERROR),
    "shards_set_address": (enum, pointer, text, ERROR),
    "shards_set_lock_delay": (enum, pointer, i64, ERROR),
    "shards_set_log": (None, pointer, ShardsLog, pointer),
    "shards_run": (enum, pointer, pointer, ShardWork, pointer, ERROR),
    "shards_leave": (None, pointer),
    "shards_free": (None, pointer),
    "shard_wait": (enum, to(Shard), i64),
    "shard_on_stop": (None, to(Shard), ShardCallback, pointer),
    "shard_fail": (None, to(Shard)),
    "key_name": (text, pointer, size, text),
    "shard_of": (enum, pointer, size, u32, to(u32), ERROR),
}


def _load() -> c.CDLL:
    library = open_library()
    try:
        for short_name, (result, *parameters) in FUNCTIONS.items():
            function = getattr(library, "chubby_" + short_name)
            function.restype, function.argtypes = result, parameters
    except AttributeError as error:
        raise ImportError(f"The C library of chubby is older than this package ({error}). "
                          "Upgrade the package libchubby0.") from None
    return library


lib = _load()


def encode(string: str) -> bytes:
    """Returns the text for C, which would silently cut it at a NUL."""
    if not isinstance(string, str):
        raise TypeError(f"A str is needed here, not {type(string).__name__}.")
    if "\0" in string:
        raise ValueError(f"{string!r} has a NUL character: remove it.")
    return string.encode(errors="surrogateescape")


def decode(string: bytes | None) -> str:
    return (string or b"").decode(errors="replace")


def as_bytes(data: bytes) -> bytes:
    """Refuses a str, of which ctypes would pass wide characters."""
    if not isinstance(data, (bytes, bytearray, memoryview)):
        raise TypeError(f"Contents are bytes, not {type(data).__name__}: encode them first.")
    return bytes(data)
