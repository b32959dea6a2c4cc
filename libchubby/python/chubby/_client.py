"""What both kinds of client share: the settings, and the present session."""
from __future__ import annotations

import contextlib
import os
import sys
import threading
import weakref
from typing import Callable, Iterator

from . import _callbacks as callbacks
from ._attempt import Attempt
from ._errors import Code
from ._session import Session, State

_clients: weakref.WeakSet[BaseClient] = weakref.WeakSet()


def _script_name() -> str | None:
    """Gives the name under which operators see this program; None: that of the interpreter."""
    path = next(iter(getattr(sys, "argv", ())), "")
    if os.path.basename(path) == "__main__.py":
        path = os.path.dirname(path)
    name = os.path.basename(path)
    return name if name.isprintable() and name[:1] not in ("", "-") else None


class BaseClient:
    def __init__(self, servers: str | None = None, *, cell: str | None = None,
                 tls: str | None = None, lease: float = 12, grace: float = 45,
                 connect_timeout: float = 10) -> None:
        """Asks nobody: the first call opens the session. Times are seconds.

        `servers` is "host:port,host:port", and `tls` the directory with the certificates. The
        defaults are $CHUBBY_SERVERS, $CHUBBY_CELL and $CHUBBY_TLS.
        """
        texts = {"servers": servers, "cell": cell, "tls": tls, "command": _script_name()}
        times = {"lease": lease, "grace": grace, "connect": connect_timeout}
        self._settings = {name: value for name, value in texts.items() if value is not None}
        self._settings.update({name: f"{round(value * 1000)}ms" for name, value in times.items()})
        self._mutex = threading.RLock()
        self._session: Session | None = None
        self._listeners: dict[Callable[[State], object], Callable[[State], object]] = {}
        self._lasting: set[Attempt] = set()
        _clients.add(self)

    @property
    def state(self) -> State:
        session = self._session
        return State.LOST if session is None else session.state

    def remove_listener(self, listener: Callable[[State], object]) -> None:
        self._listeners.pop(listener, None)

    def _tell(self, state: State) -> None:
        for listener in self._listeners.copy().values():
            callbacks.call_logged(listener, state)

    def _connected(self) -> Session:
        """Returns the session. It opens one at first, after an expiry, and in a forked child."""
        session = self._session
        if session is not None and not session.is_over:
            return session
        with self._mutex:
            old = self._session
            if old is not None and not old.is_over:
                return old
            session = self._session = Session(self._settings, self._tell)
        if old is not None and not old.is_inherited:
            old.refuse(Code.SESSION_EXPIRED, "The session has expired. Try again in the new one.")
            old.close_in_background()
        return session

    @contextlib.contextmanager
    def _until_closed(self, a: Attempt) -> Iterator[None]:
        """Lets close() end an attempt that would otherwise go on in a new session."""
        self._lasting.add(a)
        try:
            yield
        finally:
            self._lasting.discard(a)

    def _close(self) -> None:
        for a in self._lasting.copy():
            a.cancel()
        with self._mutex:
            session, self._session = self._session, None
        if session is not None:
            was_open = session.state is not State.LOST
            session.close()
            if was_open:
                self._tell(State.LOST)


def _in_child() -> None:
    for client in _clients:
        client._mutex = threading.RLock()
        client._lasting.clear()


os.register_at_fork(after_in_child=_in_child)
