"""Tells the listeners of a client each change of a cell's state once, and in order."""
from __future__ import annotations

import collections
from typing import Callable, Iterable

from . import _callbacks as callbacks
from . import _system
from ._session import State

Listener = Callable[[State], object]


def worst(states: Iterable[State]) -> State:
    return max(states, key=[State.CONNECTED, State.SUSPENDED, State.LOST].index, default=State.LOST)


class Course:
    """What the listeners know of the sessions in one cell."""

    def __init__(self) -> None:
        self.session, self.state = 0, State.LOST


class Listeners:
    """The end of one session and the beginning of the next are reported on different threads.

    Listeners get the worst state of all cells, so that the return of one cell hides no loss in
    another. They get it with every change, so that a cell that stays down hides none either.
    """

    def __init__(self, functions: dict[Listener, Listener]) -> None:
        self.functions = functions  # The key is what the application has added.
        self.in_use: set[Course] = set()  # These were connected since the last close().
        self._reports: collections.deque[tuple[Course, int, State, bool]] = collections.deque()
        self._busy = _system.Lock()

    def report(self, course: Course, session: int, state: State, is_closed: bool = False) -> None:
        """Never waits for another thread, because a listener may call the client."""
        self._reports.append((course, session, state, is_closed))
        while self._reports and self._busy.acquire(blocking=False):
            try:
                while self._reports:
                    self._take(*self._reports.popleft())
            finally:
                self._busy.release()

    def _take(self, course: Course, session: int, state: State, is_closed: bool) -> None:
        if session > course.session:
            self._tell(course, State.LOST)
            course.session = session
            self._tell(course, state)
        elif session == course.session and course.state is not State.LOST:
            self._tell(course, state)
        if is_closed and session == course.session:
            self.in_use.discard(course)

    def _tell(self, course: Course, state: State) -> None:
        if state is not course.state:
            course.state = state
            self.in_use.add(course)
            of_all = worst(each.state for each in self.in_use)
            for listener in self.functions.copy().values():
                callbacks.call_logged(listener, of_all)
