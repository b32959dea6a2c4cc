"""Publishes a member of a service, as docs/recipes/node-layouts.md describes."""
from __future__ import annotations

import contextlib
import time
from typing import Any, Callable

from . import _arguments as arguments
from . import _forks as forks
from . import _native as n
from . import _nodes as nodes
from ._arguments import Path
from ._attempt import Attempt, TimeIsOver
from ._callbacks import log
from ._errors import Cancelled, ChubbyError, Code, Exists, NotFound, error_of
from ._handle import Handle
from ._keys import key_name
from ._members import check_path
from ._watches import RETRY_SECONDS

# Beyond this many registrations in a process, they poll, which leaves the open calls of a session
# to the application.
_MOST_WATCHED = 128
_POLL_SECONDS = 30.0
_watched: set[object] = set()


class BaseRegistration:
    def __init__(self, client: Any, path: Path, value: str, name: str) -> None:
        self.path, self.value = arguments.path(path), arguments.text("value", value)
        self.name = arguments.text("name", name) or key_name(value)
        check_path(self.path)
        data = n.encode(value)
        if not 1 <= len(data) <= n.MEMBER_VALUE_MAX_BYTES or n.decode(data) != value:
            raise error_of(Code.INVALID_ARGUMENT, "A member's value is 1 byte to 16 KiB of UTF-8.")
        if "/" in self.name:
            raise error_of(Code.INVALID_PATH, "A member's name cannot contain \"/\": use "
                           "chubby.key_name().")
        self._client = client._for_path(self.path)
        self._file = f"{self.path}/{self.name}"
        self._entry: Handle | None = None
        self._after = 0
        self._keeper: Attempt | None = None

    def __repr__(self) -> str:
        return f"<Registration {self._file}>"

    def close(self) -> None:
        """Withdraws the member. The cell is told in the background."""
        if self._keeper is not None:
            self._keeper.cancel()
        self._close_entry()

    def _close_entry(self) -> None:
        entry, self._entry = self._entry, None
        if entry is not None:
            entry.close()

    async def _begin(self, a: Attempt, keep: Callable[[], object]) -> None:
        """Publishes the member, and calls keep(), which runs _keep() in the background."""
        try:
            with self._client._until_closed(a):
                await self._publish(a)
            keeper = self._keeper = self._client._attempt()
            keeper.join(a.session)
            self._client._lasting.add(keeper)
            keep()
        except TimeIsOver:
            raise Exists(f"{self._file} is registered with another value: use another name, or "
                         "wait until that member is gone.") from None
        except BaseException:
            self.close()
            raise

    async def _publish(self, a: Attempt) -> None:
        self._after = await nodes.next_change(a, self._file, 0)
        has_warned = False
        while not await self._open(a):
            if not has_warned:
                log.warning("%s is registered with another value. Waiting until that entry is "
                            "gone.", self._file)
            has_warned = True
            self._after = await nodes.next_change(a, self._file, self._after)

    async def _open(self, a: Attempt) -> bool:
        """Creates the file, or shares one that has the same value."""
        value = n.encode(self.value)
        while True:
            entry = await nodes.open_with_parents(a, self._file, n.READ | n.EPHEMERAL, value)
            with contextlib.ExitStack() as stack, contextlib.suppress(NotFound):
                stack.enter_context(entry)
                data, stat = await nodes.get_open(a, entry)
                if not stat.is_ephemeral:
                    raise Exists(f"{self._file} is a persistent file: delete it, or use another "
                                 "name.")
                if data == value:
                    self._entry = entry
                    stack.pop_all()
                return data == value

    async def _follow(self, a: Attempt, entry: Handle) -> None:
        """Raises the reason why the entry may be gone."""
        if len(_watched) < _MOST_WATCHED:
            _watched.add(self)
        try:
            while True:
                if self in _watched:
                    self._after = await nodes.next_change(a, self._file, self._after)
                else:
                    end = time.monotonic() + _POLL_SECONDS
                    while not entry.session.is_over and time.monotonic() < end:
                        await a.pause(RETRY_SECONDS)
                await nodes.get_open(a, entry)
        finally:
            _watched.discard(self)

    async def _keep(self) -> None:
        a, is_failing = self._keeper, False
        assert a is not None
        try:
            while True:
                a.renew()
                try:
                    if self._entry is not None and self._entry.session is not a.session:
                        self._close_entry()  # Only an open handle keeps the file for this session.
                    entry = self._entry
                    await (self._publish(a) if entry is None else self._follow(a, entry))
                    is_failing = False
                except Cancelled:
                    return
                except ChubbyError as error:
                    if isinstance(error, NotFound):
                        self._close_entry()
                    if is_failing or a.is_cancelled:
                        await a.pause(RETRY_SECONDS)
                    else:  # The first retry is immediate, because a new session usually succeeds.
                        log.warning("The registration of %s is retrying: %s", self._file, error)
                    is_failing = True
        except Cancelled:
            pass
        finally:
            self._client._lasting.discard(a)
            self._close_entry()


forks.resets.append(_watched.clear)
