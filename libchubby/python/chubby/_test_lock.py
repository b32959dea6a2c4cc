"""A lock without a cell, for the unit tests of applications.

It is the real lock class with grants that no session backs, so `with`, decorators, on_lost and the
cancellation of an asyncio body behave as in production.
"""
from __future__ import annotations

from typing import Any, Callable, NoReturn, cast

from . import _arguments as arguments
from . import aio
from ._arguments import Path, Seconds
from ._attempt import Attempt
from ._blocking import BlockingAttempt
from ._errors import Code, error_of
from ._grant import Grant
from ._holder import Source
from ._looping import LoopAttempt
from ._threads import Lock


class _Offline:
    """Stands for the client, the session and the handle of a test lock."""

    is_over = is_inherited = False
    is_safe = is_open = True
    why_lost = on_lost = _observer = _part_of = None

    def __init__(self, path: str, token: int,
                 attempt: Callable[[Any, float | None], Attempt]) -> None:
        self.path, self.session, self._whole_client = path, self, self
        self.grants: set[Grant] = set()
        self.ending: set[Grant] = set()
        self.held: dict[object, list[Grant]] = {}
        self.token = token - 1
        self._new_attempt = attempt

    def _for_path(self, _path: str) -> _Offline:
        return self

    def _attempt(self, timeout: Seconds | None = None) -> Attempt:
        return self._new_attempt(lambda: self, arguments.timeout(timeout))

    def use(self, _function: object) -> tuple[int, bytes, bytes]:
        """Answers a grant's two questions: for its facts, and whether it is held."""
        return self.token, f"test:{self.token}:{self.path}".encode(), self.path.encode()

    def limit_doubt(self, _lock_delay: float, **_options: bool) -> None:
        """There is no lease that could run out."""

    async def release(self, _a: Attempt) -> None:
        """There is no cell to tell."""

    def close(self) -> None:
        """There is nothing to close."""


class _OfflineSource(Source):
    def __init__(self, offline: _Offline) -> None:
        super().__init__(offline.path, "", 0)
        self._offline = offline

    async def obtain(self, a: Attempt) -> Grant:
        self._offline.token += 1
        return Grant(cast(Any, self._offline), 0)


class _Losable:
    __test__ = False  # pytest would otherwise collect the classes.
    _client: Any

    def lose(self) -> None:
        """Has the same effects as a real loss. It does nothing if the lock is not held."""
        for grant in self._client.grants.copy():
            grant.lose("the test has triggered the loss")

    def _guard(self) -> NoReturn:
        raise error_of(Code.UNIMPLEMENTED, "A test lock has no cell: use chubby.testing.Cell.")

    async def _contenders(self, _a: Attempt) -> list[str]:
        self._guard()


class TestLock(_Losable, Lock):
    """A chubby.Lock that is granted at once, with tokens from `token` on. It excludes nobody."""

    def __init__(self, path: Path = "/ls/local/test", token: int = 1, *,
                 on_lost: Callable[[Any], object] | None = None) -> None:
        offline = _Offline(arguments.path(path), token, BlockingAttempt)
        super().__init__(cast(Any, offline), _OfflineSource(offline), on_lost)


class AsyncTestLock(_Losable, aio.Lock):
    """The same for chubby.aio.Lock."""

    def __init__(self, path: Path = "/ls/local/test", token: int = 1, *,
                 on_lost: Callable[[Any], object] | None = None) -> None:
        offline = _Offline(arguments.path(path), token, LoopAttempt)
        super().__init__(cast(Any, offline), _OfflineSource(offline), on_lost)
