"""What both kinds of client share: the settings, and the present session."""
from __future__ import annotations

import contextlib
import functools
import os
import sys
import weakref
from typing import Any, Callable, Iterable, Iterator

from . import _arguments as arguments
from . import _forks as forks
from . import _system
from ._arguments import Path, Seconds
from ._attempt import Attempt
from ._errors import Code
from ._listeners import Listeners
from ._session import Session, State

_clients: weakref.WeakSet[BaseClient] = weakref.WeakSet()
_unpickled: dict[bytes, BaseClient] = {}


def _script_name() -> str | None:
    """Gives the name under which operators see this program; None: that of the interpreter."""
    path = next(iter(getattr(sys, "argv", ())), "")
    if os.path.basename(path) == "__main__.py":
        path = os.path.dirname(path)
    name = os.path.basename(path)
    return name if name.isprintable() and name[:1] not in ("", "-") else None


class BaseClient:
    def __init__(self, servers: str | Iterable[str] | None = None, *, cell: str | None = None,
                 tls: Path | None = None, lease: Seconds = 12, grace: Seconds = 45,
                 connect_timeout: Seconds = 10) -> None:
        """Asks nobody: the first call opens the session. Times are seconds or timedeltas.

        `servers` is "host:port,host:port" or a list, and `tls` the directory with the certificates.
        The defaults are $CHUBBY_SERVERS, $CHUBBY_CELL and $CHUBBY_TLS.
        """
        texts = {"servers": None if servers is None else arguments.servers(servers),
                 "cell": cell, "tls": tls, "command": _script_name()}
        times = {"lease": arguments.seconds("lease", lease),
                 "grace": arguments.seconds("grace", grace),
                 "connect": arguments.seconds("connect_timeout", connect_timeout)}
        settings = {name: arguments.text(name, value) for name, value in texts.items()
                    if value is not None}
        settings.update({name: f"{round(value * 1000)}ms" for name, value in times.items()})
        self._begin(os.urandom(16), settings)

    def _begin(self, identity: bytes, settings: dict[str, str]) -> None:
        self._identity, self._settings = identity, settings
        self._mutex = _system.RLock()
        self._session: Session | None = None
        self._session_count = 0
        self._listeners = Listeners({})
        self._lasting: set[Attempt] = set()
        _clients.add(self)

    def __reduce__(self) -> tuple[Any, ...]:
        """Another process gets the settings, and what a subclass has added."""
        ours = ("_identity", "_settings", "_mutex", "_session", "_session_count", "_listeners",
                "_lasting", "_hub")
        added = {name: value for name, value in vars(self).items() if name not in ours}
        return _unpickle, (type(self), self._identity, self._settings), added

    @property
    def state(self) -> State:
        forks.check()
        session = self._session
        return State.LOST if session is None else session.state

    def remove_listener(self, listener: Callable[[State], object]) -> None:
        self._listeners.functions.pop(listener, None)

    def _connected(self) -> Session:
        """Returns the session. It opens one at first, after an expiry, and in a forked child."""
        session = self._session
        if session is not None and not session.is_over:
            return session
        with self._mutex:
            old = self._session
            if old is not None and not old.is_over:
                return old
            self._session_count += 1
            report = functools.partial(self._listeners.report, self._session_count)
            session = self._session = Session(self._settings, report)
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
        forks.check()
        for a in self._lasting.copy():
            a.cancel()
        with self._mutex:
            session, self._session, number = self._session, None, self._session_count
        if session is not None:
            session.close()
            self._listeners.report(number, State.LOST)


def _unpickle(kind: type[BaseClient], identity: bytes, settings: dict[str, str]) -> BaseClient:
    """A pool pickles a client for each task, and all tasks of a worker shall share one session."""
    client = _unpickled.get(identity)
    if client is None:
        client = kind.__new__(kind)
        client._begin(identity, settings)
    return _unpickled.setdefault(identity, client)


def _in_child() -> None:
    for client in _clients:
        client._mutex = _system.RLock()
        client._listeners = Listeners(client._listeners.functions)
        client._lasting.clear()


forks.resets.append(_in_child)
