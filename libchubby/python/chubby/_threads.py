"""The client and its locks for programs with threads."""
from __future__ import annotations

import contextlib
import threading
from typing import Callable, Iterator

from ._blocking import BlockingAttempt, run
from ._client import BaseClient
from ._election import BaseTerm, Candidate
from ._errors import LockLost
from ._grant import LOCK_DELAY
from ._holder import Holder, Source


class Lock(Holder):
    def __init__(self, client: Client, source: Source,
                 on_lost: Callable[[Lock], object] | None) -> None:
        super().__init__(source, on_lost, threading.get_ident)
        self._client = client

    def acquire(self, blocking: bool = True, timeout: float | None = None) -> bool:
        return run(self._acquire(self._client._attempt(timeout if blocking else 0)))

    def release(self) -> None:
        run(self._release(self._client._attempt()))

    def __enter__(self) -> Lock:
        self.acquire()
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        with contextlib.suppress(*(() if kind is None else (LockLost,))):
            self.release()


class Term(Lock, BaseTerm):
    def wait(self, seconds: float) -> bool:
        """Sleeps, but not beyond the end of the term. Returns `held`."""
        return run(self._wait(self._client._attempt(), seconds))


class Client(BaseClient):
    def _attempt(self, timeout: float | None = None) -> BlockingAttempt:
        return BlockingAttempt(self._connected, timeout)

    def lock(self, path: str, *, shared: bool = False, identifier: str = "",
             on_lost: Callable[[Lock], object] | None = None,
             lock_delay: float = LOCK_DELAY) -> Lock:
        return Lock(self, Source(path, identifier, lock_delay, shared), on_lost)

    def lead(self, path: str, identifier: str = "", *,
             on_lost: Callable[[Lock], object] | None = None,
             lock_delay: float = LOCK_DELAY) -> Iterator[Term]:
        a = self._attempt()
        while True:
            term = Term(self, Candidate(path, identifier, lock_delay), on_lost)
            run(term._win(a))
            try:
                yield term
            finally:
                term._abandon()
            a.renew()

    def close(self) -> None:
        self._close()

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
