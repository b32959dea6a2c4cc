"""Brings the callbacks of the library to Python.

The library may call back after the object that asked is gone. So each kind of callback has one C
function, which lives for ever, and its context is a number in a table.
"""
from __future__ import annotations

import itertools
import logging
from typing import Any, Callable

from . import _deferred as deferred
from . import _forks as forks
from . import _native as n
from ._system import get_ident

log = logging.getLogger("chubby")

_table: dict[int, Callable[..., object]] = {}
_numbers = itertools.count(1)
_running: set[int] = set()  # the threads that are in a callback


def register(function: Callable[..., object]) -> int:
    number = next(_numbers)
    _table[number] = function
    return number


def find(number: int) -> Callable[..., object]:
    return _table[number]


def forget(number: int) -> None:
    _table.pop(number, None)


def is_inside() -> bool:
    return get_ident() in _running


def any_runs() -> bool:
    """Tells whether another thread is in a callback."""
    return bool(_running - {get_ident()})


def call_plain(function: Callable[..., object], *arguments: object) -> object:
    return deferred.checked(function, function(*arguments))


def call_logged(function: Callable[..., object], *arguments: object) -> None:
    """Calls a function of the application, whose failure must not keep others from being told."""
    try:
        with forks.ending_children(is_inside()):
            call_plain(function, *arguments)
    except (Exception, SystemExit):
        log.exception("The callback %r has failed.", function)


def _dispatch(number: int, *arguments: object) -> None:
    function = _table.get(number)
    if function is not None:
        _running.add(get_ident())
        try:
            function(*arguments)
        finally:
            _running.discard(get_ident())


def _event(number: int, _handle: int, event: Any) -> None:
    if event[0].kind == n.EVENT_LOCK_LOST:
        _dispatch(number, n.decode(event[0].message))


on_session = n.SessionCallback(_dispatch)
on_done = n.DoneCallback(lambda number, _call: _dispatch(number))
on_lock_lost = n.EventCallback(_event)
on_shard_stop = n.ShardCallback(lambda number, _state: _dispatch(number))
NO_DONE = n.DoneCallback(0)

forks.resets.append(_running.clear)
