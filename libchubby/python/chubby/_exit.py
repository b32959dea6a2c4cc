"""Keeps the exit of the program from releasing a lock under a daemon thread.

Daemon threads run until all exit handlers have returned. So the exit follows the order of
_shutdown.py: it signals them, waits for them, and leaves the locks that are still in use to expire.
"""
from __future__ import annotations

import contextlib
import sys
import threading
import time
from typing import Any

from . import _green, _shutdown, _system
from . import _native as n
from . import _nodes as nodes
from ._attempt import Attempt
from ._blocking import BlockingAttempt, current_thread, run
from ._callbacks import log
from ._errors import Cancelled, ChubbyError, LockLost
from ._grant import Grant
from ._holds import has_ended
from ._session import Session

EXIT_SECONDS = 3.0
_POLL_SECONDS = 0.005


def _in_use(sessions: list[Session]) -> list[Grant]:
    """Returns the grants for which another thread or greenlet may still work."""
    threads = sys._current_frames().keys() - {threading.main_thread().ident}
    exiting = current_thread()

    def runs(user: Any) -> bool:
        if user is exiting or has_ended(user):
            return False
        return not hasattr(user, "system_ident") or user.system_ident in threads

    return [grant for session in sessions for grant in session.grants.copy()
            if any(runs(user()) for user in grant.users.copy())]


def _attempt(session: Session) -> Attempt:
    """Under gevent and eventlet, the work can stop only while the hub runs."""
    hub = _green.hub()
    if hub is None:
        return BlockingAttempt(lambda: session, 0)
    return _green.GreenAttempt(lambda: session, 0, hub)


def _silence_stopped_threads() -> None:
    """A thread that ends because of the exit has not failed, so it prints no traceback."""
    former = threading.excepthook

    def hook(failure: Any) -> None:
        if not issubclass(failure.exc_type, (Cancelled, LockLost)):
            former(failure)

    threading.excepthook = hook


def _signal(grant: Grant, told: set[Grant]) -> None:
    """Work that never learns of the exit completes normally, so a finished job is consumed."""
    grant.is_exiting = True
    if grant not in told and (grant.on_lost or grant.sleepers):
        told.add(grant)
        try:  # An on_lost that blocks must not keep the program from exiting.
            _system.start("chubby-lost", grant.report_exit)
        except (RuntimeError, MemoryError):
            grant.report_exit()


def _release_the_rest(session: Session, kept: list[Grant]) -> None:
    """Nothing else must have to wait for the expiry of a session that is left behind."""
    for handle in session.ephemerals.copy().values():
        handle.close()
    for grant in session.grants.difference(kept):
        grant.close()
    # The cell applies the changes of a session in order, so this waits for those above.
    with contextlib.suppress(ChubbyError):
        run(nodes.multi(_attempt(session), n.Op(kind=n.GUARD_EXISTS, path=b"/ls/local")))


def stop_threads(sessions: list[Session]) -> None:
    """Runs when no wait or grant can begin any more, and before the sessions are closed."""
    _silence_stopped_threads()
    deadline, kept = time.monotonic() + EXIT_SECONDS, _in_use(sessions)
    told: set[Grant] = set()
    try:
        while (kept or any(each.ending for each in sessions)) and time.monotonic() < deadline:
            for grant in kept:
                _signal(grant, told)
            for a in _shutdown.waits.copy():
                a.cancel()
            run(_attempt(sessions[0]).pause(_POLL_SECONDS))
            kept = _in_use(sessions)
    finally:  # Ctrl-C ends the wait, but must not release the locks.
        for grant in kept:
            grant.handle.session.keeps_locks = True
    for grant in kept:
        log.warning("A daemon thread still uses %s, so the exit does not release that lock. It "
                    "expires after the lease and the lock-delay. Stop the thread in on_lost, or "
                    "before the exit.", grant.handle.path)
    for session in {grant.handle.session for grant in kept}:
        _release_the_rest(session, kept)
