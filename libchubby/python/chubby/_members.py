"""Mirrors the directory of a service, as docs/recipes/node-layouts.md describes."""
from __future__ import annotations

import ctypes
from typing import Iterable

from . import _native as n
from . import _nodes as nodes
from ._attempt import Attempt, Call
from ._callbacks import log
from ._errors import ChubbyError, Code, NotFound, error_of
from ._handle import Handle
from ._native import lib
from ._watches import Follower

_READS_AT_ONCE = 64  # This keeps the first list from taking one round trip per member.
_NO_MEMBER = (Code.NOT_FOUND, Code.IS_DIRECTORY, Code.PERMISSION_DENIED)


def check_path(path: str) -> None:
    nodes.check_recipe_path(path)
    if path.count("/") < 3:
        raise error_of(Code.INVALID_PATH, f"{path} is not a directory below a cell's root: use "
                       "a path such as /ls/local/web.")


class Roster:
    def __init__(self, path: str) -> None:
        check_path(path)
        self._path = path
        self.values: dict[str, str] = {}
        self.has_changed = True
        self.was_denied = False  # No event reports that an ACL has changed.
        self._has_warned = False
        self._versions: dict[str, tuple[int, float]] = {}  # The time tells two cells apart.

    def members(self) -> dict[str, str]:
        self.values = dict(sorted(self.values.items()))  # The next sort finds it almost in order.
        return self.values.copy()

    async def reload(self, a: Attempt) -> None:
        """Refreshes the files in which a listing differs from the roster."""
        try:
            with await Handle.open(a, self._path, n.READ) as directory:
                listing = await nodes.entries(a, directory)
        except NotFound:
            listing = {}
        self.was_denied = False
        found = {name: (stat.version, stat.last_modified) for name, stat in listing.items()
                 if stat.is_ephemeral and not stat.is_directory}
        await self.refresh(a, {name for name, _ in found.items() ^ self._versions.items()})

    async def refresh(self, a: Attempt, names: Iterable[str]) -> None:
        """Reads by path, because a handle would keep the entry of a dead member alive."""
        waiting = sorted(names)
        for start in range(0, len(waiting), _READS_AT_ONCE):
            calls: dict[str, Call] = {}
            try:
                for name in waiting[start:start + _READS_AT_ONCE]:
                    calls[name] = a.new_call()
                    calls[name].start(lib.chubby_read_start, a.session.cell,
                                      n.encode(f"{self._path}/{name}"))
                for name, call in calls.items():
                    await a.until(call.is_done, a.deadline, call)
                    self._take(name, call)
            finally:
                for call in calls.values():
                    call.discard()
        if self.was_denied and not self._has_warned:
            log.warning("Some members of %s are not listed, because this client lacks read "
                        "permission on their entries. Grant it with `chubby acl set --recursive "
                        "%s --read ACL`.", self._path, self._path)
        self._has_warned = self.was_denied

    def _take(self, name: str, call: Call) -> None:
        contents, stat, value = n.Contents(), n.Stat(), ""
        try:
            call.finish(lib.chubby_read_finish, contents, stat)
        except ChubbyError as error:
            if error.code not in _NO_MEMBER:
                raise
            self.was_denied |= error.code is Code.PERMISSION_DENIED
        if stat.ephemeral and stat.kind == n.FILE:
            value = n.decode(ctypes.string_at(contents.data, contents.size_bytes))
        lib.chubby_contents_free(contents)
        self.has_changed |= value != self.values.get(name, "")
        if value:
            self.values[name] = value
            self._versions[name] = stat.contents_generation, stat.modified_unix_ms / 1000
        elif self.values.pop(name, None):
            del self._versions[name]


async def members(a: Attempt, path: str) -> dict[str, str]:
    roster = Roster(path)
    await roster.reload(a)
    return roster.members()


class MembersFollower(Follower):
    """After the first list, it reads only the files that the change feed names."""

    def __init__(self, a: Attempt, path: str) -> None:
        super().__init__(a, path)
        self._roster = Roster(path)

    async def next(self) -> tuple[object, ...]:
        a, roster = self._attempt, self._roster
        while True:
            revision, names = await nodes.next_changes(a, self._path, self._after)
            must_list = "" in names or roster.was_denied
            await (roster.reload(a) if must_list else roster.refresh(a, names))
            self._after = revision
            if roster.has_changed:
                roster.has_changed = False
                return (roster.members(),)
