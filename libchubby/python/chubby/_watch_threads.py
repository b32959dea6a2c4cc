"""Runs the watches of chubby.Client: each has a thread, or a greenlet, and may follow a fork."""
from __future__ import annotations

import contextlib
import functools
import os
from typing import Callable

from . import _forks as forks
from . import _green, _system
from ._attempt import Attempt
from ._blocking import BlockingAttempt, run
from ._callbacks import call_plain, log
from ._client import BaseClient
from ._holder import Waiter
from ._watches import Follower, NewFollower

_to_restart: dict[Following, Attempt] = {}
_to_warn: dict[Following, Attempt] = {}


class Following:
    """One function that a watch has decorated."""

    def __init__(self, watch: Waiter, client: BaseClient, new_follower: NewFollower,
                 function: Callable[..., object]) -> None:
        self.watch, self._client, self._function = watch, client, function
        self._new_follower = new_follower

    async def _tell(self, *arguments: object) -> object:
        return call_plain(self._function, *arguments)

    def _register(self, a: Attempt, after_fork: bool | None) -> contextlib.ExitStack:
        stack = contextlib.ExitStack()
        stack.enter_context(self.watch._cancellable(a))
        stack.enter_context(self._client._until_closed(a))
        if after_fork is not False:
            table = _to_restart if after_fork else _to_warn
            table[self] = a
            stack.callback(lambda: table.get(self) is a and table.pop(self))
        return stack

    def _follow(self, follower: Follower, registration: contextlib.ExitStack) -> None:
        with registration:
            run(follower.follow(self._tell))

    def begin(self, a: Attempt, after_fork: bool | None) -> None:
        """Tells the present state on the calling thread, and later ones in the background."""
        follower = self._new_follower(a, self.watch.path)
        forks.hook_into_uwsgi()
        is_for_workers = after_fork is not False and forks.is_uwsgi_master()
        with self._register(a, is_for_workers or after_fork) as stack:
            if run(self._tell(*run(follower.next()))) is False:
                return
            registration = stack.pop_all()
        follow, hub = functools.partial(self._follow, follower, registration), _green.hub()
        if is_for_workers:
            self._registration = registration  # It would end if it were collected.
        elif hub is None:
            _system.start("chubby-watch", follow)
        else:
            hub.spawn(follow)

    def restart(self) -> None:
        """Takes a bare thread, since the child may yet patch `threading`, or replace its hub."""
        a = BlockingAttempt(self._client._connected, None)
        follow = functools.partial(self._follow, self._new_follower(a, self.watch.path),
                                   self._register(a, True))
        _system.start("chubby-watch", follow, bare=True)


def _warn() -> None:
    for following, a in _to_warn.copy().items():
        if _to_warn.pop(following, None) is not None and not a.is_cancelled:
            log.warning("The watch of %s stays in the parent of a fork, so children keep its old "
                        "value. Pass after_fork=True to run it in them too, or after_fork=False.",
                        following.watch.path)


def _restart() -> None:
    _warn()
    for following, a in _to_restart.copy().items():
        if not a.is_cancelled:
            following.restart()


# The parent warns once. Children do so only after a fork without Python's hooks.
os.register_at_fork(before=_warn)
forks.restarts.append(_restart)
