"""Tells the listeners of a client each change of its state once, and in order."""
from __future__ import annotations

import collections
from typing import Callable

from . import _callbacks as callbacks
from . import _system
from ._session import State

Listener = Callable[[State], object]


class Listeners:
    """The end of one session and the beginning of the next are reported on different threads."""

    def __init__(self, functions: dict[Listener, Listener]) -> None:
        self.functions = functions  # The key is what the application has added.
        self._reports: collections.deque[tuple[int, State]] = collections.deque()
        self._busy = _system.Lock()
        self._session, self._state = 0, State.LOST

    def report(self, session: int, state: State) -> None:
        """Never waits for another thread, because a listener may call the client."""
        self._reports.append((session, state))
        while self._reports and self._busy.acquire(blocking=False):
            try:
                while self._reports:
                    self._take(*self._reports.popleft())
            finally:
                self._busy.release()

    def _take(self, session: int, state: State) -> None:
        if session > self._session:
            self._tell(State.LOST)
            self._session = session
            self._tell(state)
        elif session == self._session and self._state is not State.LOST:
            self._tell(state)

    def _tell(self, state: State) -> None:
        if state is not self._state:
            self._state = state
            for listener in self.functions.copy().values():
                callbacks.call_logged(listener, state)
