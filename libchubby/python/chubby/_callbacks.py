"""Brings the callbacks of the library to Python.

The library may call back after the object that asked is gone. So each kind of callback has one C
function, which lives for ever, and its context is a number in a table.
"""
from __future__ import annotations

import itertools
import logging
import os
import threading
from typing import Any, Callable

from . import _native as n

log = logging.getLogger("chubby")

_table: dict[int, Callable[..., object]] = {}
_numbers = itertools.count(1)
_running: set[int] = set()  # the threads that are in a callback


def register(function: Callable[..., object]) -> int:
    number = next(_numbers)
    _table[number] = function
    return number


def forget(number: int) -> None:
    _table.pop(number, None)


def is_inside() -> bool:
    return threading.get_ident() in _running


def call_logged(function: Callable[..., object], *arguments: object) -> None:
    """Calls a function of the application, whose failure must not keep others from being told."""
    try:
        function(*arguments)
    except (Exception, SystemExit):
        log.exception("The callback %r has failed.", function)


def _dispatch(number: int, *arguments: object) -> None:
    function = _table.get(number)
    if function is not None:
        _running.add(threading.get_ident())
        try:
            function(*arguments)
        finally:
            _running.discard(threading.get_ident())


def _event(number: int, _handle: int, event: Any) -> None:
    if event[0].kind == n.EVENT_LOCK_LOST:
        _dispatch(number, n.decode(event[0].message))


on_session = n.SessionCallback(_dispatch)
on_done = n.DoneCallback(lambda number, _call: _dispatch(number))
on_lock_lost = n.EventCallback(_event)
NO_DONE = n.DoneCallback(0)

os.register_at_fork(after_in_child=_running.clear)
