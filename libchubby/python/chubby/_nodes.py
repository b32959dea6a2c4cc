"""Files and directories, by their paths."""
from __future__ import annotations

import ctypes
from typing import Awaitable, Callable, NamedTuple

from . import _native as n
from ._attempt import RETRY_SECONDS, Attempt, TimeIsOver
from ._callbacks import log
from ._errors import ChubbyError, Code, GenerationMismatch, NotFound, PermissionDenied, error_of
from ._handle import Handle, close_idle
from ._native import lib
from ._session import Session


class Stat(NamedTuple):
    """What the cell knows about a node."""

    version: int   # The generation of the contents grows with each write.
    instance: int  # It is larger than that of every earlier node of this name.
    size: int
    children_count: int
    is_directory: bool
    is_ephemeral: bool
    is_locked: bool
    created: float  # Times are seconds since 1970.
    last_modified: float

    @property
    def is_znode(self) -> bool:
        """A znode is a directory that has contents too. Only ZooKeeper's clients change it."""
        return isinstance(self, ZnodeStat)


class ZnodeStat(Stat):
    """A further field would break the programs that unpack a Stat."""

    __slots__ = ()


def _stat_of(s: n.Stat) -> Stat:
    kind = ZnodeStat if s.kind == n.ZNODE else Stat
    return kind(s.contents_generation, s.instance, s.size_bytes, s.child_count, s.kind != n.FILE,
                s.ephemeral, s.lock_mode != n.FREE, s.created_unix_ms / 1000,
                s.modified_unix_ms / 1000)


async def open_with_parents(a: Attempt, path: str, flags: int, data: bytes = b"") -> Handle:
    """Opens the node, and makes it and the directories above it if they are missing."""
    try:
        return await Handle.open(a, path, flags | n.CREATE, data)
    except NotFound:
        await ensure_path(a, path.rpartition("/")[0])
        return await Handle.open(a, path, flags | n.CREATE, data)


async def open_directory(a: Attempt, path: str, flags: int) -> Handle:
    handle = await open_with_parents(a, path, flags | n.READ | n.DIRECTORY)
    found = await stat(a, handle)
    if found.is_directory and not (found.is_znode and flags & n.WRITE):
        return handle
    handle.close()
    if found.is_znode:
        raise error_of(Code.WRONG_KIND, f"{path} is a znode, which only ZooKeeper's clients "
                       "change: take another path.")
    raise not_a_directory(path)


def not_a_directory(path: str) -> ChubbyError:
    return error_of(Code.NOT_DIRECTORY,
                    f"{path} is a file, and a directory is needed: take another path.")


def check_recipe_path(path: str) -> None:
    if len(n.encode(path)) > n.RECIPE_PATH_MAX_BYTES:
        raise error_of(Code.INVALID_PATH, f"The path of a recipe may have "
                       f"{n.RECIPE_PATH_MAX_BYTES} bytes, and {path[:100]}... has more.")


async def open_recipe(a: Attempt, path: str) -> Handle:
    """Opens the directory of an election or a semaphore, with the checks of the C library."""
    check_recipe_path(path)
    handle = await open_directory(a, path, n.WRITE)
    if path.count("/") < 3:
        handle.close()
        raise error_of(Code.INVALID_PATH, f"{path} is the cell's root: name a directory below it.")
    return handle


async def ensure_path(a: Attempt, path: str) -> None:
    (await open_directory(a, path, 0)).close()


async def create(a: Attempt, path: str, value: bytes, ephemeral: bool, makepath: bool) -> str:
    flags = n.READ | n.CREATE | n.EXCLUSIVE | (n.EPHEMERAL if ephemeral else 0)
    opener = open_with_parents if makepath else Handle.open
    handle = await opener(a, path, flags, n.as_bytes(value))
    if ephemeral:
        a.session.ephemerals[path] = handle
    else:
        handle.close()
    return path


async def stat(a: Attempt, handle: Handle) -> Stat:
    result = n.Stat()
    await handle.ask(a, "stat", (), result)
    return _stat_of(result)


def _raise_as_missing(error: ChubbyError, path: str) -> None:
    if error.code is Code.HANDLE_STALE:
        raise NotFound(f"{path} was deleted a moment ago.") from None


async def exists(a: Attempt, path: str) -> Stat | None:
    try:
        with await Handle.open(a, path, n.READ) as handle:
            return await stat(a, handle)
    except ChubbyError as error:
        if error.code in (Code.NOT_FOUND, Code.HANDLE_STALE):
            return None
        raise


async def get(a: Attempt, path: str) -> tuple[bytes, Stat]:
    contents, result = n.Contents(), n.Stat()
    await a.ask("read", (n.encode(path),), contents, result)
    return _file_of(contents, result)


async def get_open(a: Attempt, handle: Handle) -> tuple[bytes, Stat]:
    contents, result = n.Contents(), n.Stat()
    try:
        await handle.ask(a, "get", (), contents, result)
    except ChubbyError as error:
        _raise_as_missing(error, handle.path)
        raise
    return _file_of(contents, result)


def _file_of(contents: n.Contents, result: n.Stat) -> tuple[bytes, Stat]:
    data = ctypes.string_at(contents.data, contents.size_bytes)
    lib.chubby_contents_free(contents)
    return data, _stat_of(result)


def expected(path: str, version: int) -> int:
    """Returns the generation for the library, in which 0 means any."""
    if version == 0:
        raise GenerationMismatch(f"{path} cannot have version 0: pass Stat.version, or -1 for any.")
    return max(version, 0)


async def write(a: Attempt, path: str, value: bytes, version: int) -> int:
    data, generation = n.as_bytes(value), n.u64()
    with await Handle.open(a, path, n.WRITE) as handle:
        try:
            await handle.ask(a, "set", (data, len(data), expected(path, version)), generation,
                             writes=True)
        except ChubbyError as error:
            _raise_as_missing(error, path)
            raise
    return generation.value


async def entries(a: Attempt, directory: Handle) -> dict[str, Stat]:
    listing = n.Dir()
    try:
        await directory.ask(a, "read_dir", (), listing)
    except ChubbyError as error:
        _raise_as_missing(error, directory.path)
        raise
    found = {n.decode(e.name): _stat_of(e.stat) for e in listing.entries[:listing.count]}
    lib.chubby_dir_free(listing)
    return found


async def get_children(a: Attempt, path: str) -> list[str]:
    with await Handle.open(a, path, n.READ) as directory:
        return list(await entries(a, directory))


async def multi(a: Attempt, *ops: n.Op) -> None:
    await a.ask("multi", ((n.Op * len(ops))(*ops), len(ops)), None, None, writes=True)


async def delete(a: Attempt, path: str, version: int = -1, recursive: bool = False) -> None:
    found = await exists(a, path) if recursive else None
    if found is not None and found.is_directory and not found.is_znode and version < 0:
        for name in await get_children(a, path):
            try:
                await delete(a, f"{path}/{name}", recursive=True)
            except NotFound:
                pass
    await delete_by(multi, a, path, version, a.session)


async def delete_by(change: Callable[[Attempt, n.Op], Awaitable[object]], a: Attempt, path: str,
                    version: int, session: Session | None) -> None:
    """The library makes `is_held` false for the node's holders before it sends the request."""
    held = [grant for grant in session.grants.copy()
            if grant.handle.is_of(session, path)] if session else []
    await change(a, n.Op(kind=n.OP_DELETE, path=n.encode(path), number=expected(path, version)))
    a.session.ephemerals.pop(path, None)
    if held:
        log.warning("%s was deleted while this client held its lock, so the holder has lost it. "
                    "Use lock(ephemeral=True) or delete_if_unused().", path)


async def delete_if_unused(a: Attempt, path: str) -> bool:
    close_idle(a.session, path)
    try:
        with await Handle.open(a, path, n.WRITE) as handle:
            await handle.ask(a, "delete_if_unused", (), writes=True)
    except ChubbyError as error:
        if error.code in (Code.GUARD_FAILED, Code.NOT_FOUND, Code.HANDLE_STALE):
            return False
        raise
    return True


async def ping(a: Attempt) -> None:
    """Reads the root as a file. Only a master can refuse that, and any client may ask."""
    try:
        await a.ask("read", (b"/ls/local",), n.Contents(), n.Stat(), waits=True)
    except TimeIsOver:
        raise error_of(Code.UNAVAILABLE, "No master answered in time. `chubby status` shows the "
                       "state of the cell.") from None
    except ChubbyError as error:
        if error.code is not Code.IS_DIRECTORY and not (
                error.code is Code.PERMISSION_DENIED and a.session.is_safe):
            raise


async def next_change(a: Attempt, path: str, after: int) -> int:
    """Waits for a change at the path after a revision, and returns the revision to go on from.

    With 0 it returns the present revision at once.
    """
    while True:
        after, names = await next_changes(a, path, after)
        if names:
            return after


async def next_changes(a: Attempt, path: str, after: int) -> tuple[int, set[str]]:
    """Also returns the children that have changed. The name "" stands for anything else.

    There are no names if nothing has changed for a minute.
    """
    changes = n.Changes()
    try:
        await a.ask("changes", (n.encode(path), 0, after), changes, waits=after != 0)
    except ChubbyError as error:
        if error.code is not Code.UNAVAILABLE or after == 0 or a.session.has_ended:
            raise
        await a.pause(RETRY_SECONDS)  # The call timeout does not limit a wait.
        return after, set()
    names = {"" if event[0].kind == n.EVENT_LOST else n.decode(event[0].name)
             for event in changes.events[:changes.count]}
    revision = int(changes.revision)
    lib.chubby_changes_free(changes)
    return max(revision, 1), names if after != 0 else {""}


async def contenders(a: Attempt, path: str) -> list[tuple[str, bool]]:
    """Returns the identifier of each holder and waiter, and whether it holds the lock."""
    listing = n.Contenders()
    try:
        try:
            handle = await Handle.open(a, path, n.READ)
        except PermissionDenied:  # Whoever may take a lock may see its queue.
            handle = await Handle.open(a, path, n.WRITE)
        with handle:
            await handle.ask(a, "contenders", (), listing)
    except ChubbyError as error:
        if error.code in (Code.NOT_FOUND, Code.HANDLE_STALE):
            return []
        raise
    found = [(n.decode(x[0].owner), x[0].token != 0) for x in listing.items[:listing.count]]
    lib.chubby_contenders_free(listing)
    return found


async def token_of(a: Attempt, sequencer: str) -> int | None:
    """Returns None if the sequencer's grant is over."""
    token = n.u64()
    try:
        await a.ask("check_sequencer", (n.encode(sequencer),), token)
    except ChubbyError as error:
        if error.code is Code.SEQUENCER_INVALID:
            return None
        raise
    return token.value


async def check_sequencer(a: Attempt, sequencer: str) -> bool:
    return await token_of(a, sequencer) is not None
