"""The order in which a client closes: signal the work, wait for it, and only then release.

Work is the application code that the package runs under a lock: a term, or the functions of shards.
There is no mutex, because signal handlers get here at any moment.
"""
from __future__ import annotations

import abc
import inspect
import sys
import time
from types import FrameType

from . import _forks as forks
from . import _system
from ._attempt import Attempt
from ._callbacks import log

CLOSE_SECONDS = 20.0
_POLL_SECONDS = 0.005

waits: set[Attempt] = set()  # These are the waits for locks and recipes, of all clients.


class Work(abc.ABC):
    def __init__(self, path: str) -> None:
        self.path = path
        self.closers: list[object] = []  # These threads or tasks have called close() themselves.

    @abc.abstractmethod
    def stop(self) -> None:
        """Tells the work to end. Its locks stay taken."""

    @abc.abstractmethod
    def is_running(self) -> bool:
        """Ignores the work of `closers`, which would otherwise wait for themselves."""

    @abc.abstractmethod
    def runs_on(self, caller: object) -> bool:
        """Tells whether this thread or task does the work."""

    @abc.abstractmethod
    def leave_behind(self) -> None:
        """Keeps the end of the client's session from releasing a lock under the work."""


def wait_for(works: list[Work], seconds: float) -> None:
    deadline = time.monotonic() + seconds
    for work in works:
        while work.is_running() and time.monotonic() < deadline:
            _system.sleep(_POLL_SECONDS)
        if work.is_running():
            work.leave_behind()
            log.warning("The work on %s did not stop within %g seconds, so close() does not "
                        "release its lock. Check `held` more often, or pass a longer timeout.",
                        work.path, seconds)


def is_in_signal_handler() -> bool:
    """Python passes a handler the frame that it has interrupted, which is also its caller."""
    frame: FrameType | None = sys._getframe(1)
    while frame is not None and frame.f_back is not None:
        names, rest, _, values = inspect.getargvalues(frame)
        passed = [values.get(name) for name in names]
        if rest is not None and isinstance(values.get(rest), tuple):
            passed += values[rest]
        if any(value is frame.f_back for value in passed):
            return True
        frame = frame.f_back
    return False


forks.resets.append(waits.clear)
