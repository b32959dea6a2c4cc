"""Notices that this process is a forked child.

uWSGI forks from C, and runs none of Python's hooks. So whatever uses a session calls check() first.
"""
from __future__ import annotations

import contextlib
import os
import sys
import traceback
from typing import Any, Callable, Iterator

from ._system import RLock

resets: list[Callable[[], object]] = []    # These drop what belongs to the parent.
restarts: list[Callable[[], object]] = []  # These run afterwards, and may use the package.

_uwsgi: Any = sys.modules.get("uwsgi")
_pid = os.getpid()
_mutexes: dict[int, RLock] = {}  # A mutex of the parent may be locked for ever.


def check() -> None:
    if os.getpid() != _pid:
        _begin_child()


def _begin_child() -> None:
    global _pid
    pid = os.getpid()
    with _mutexes.setdefault(pid, RLock()):
        if _pid == pid:
            return
        for reset in resets:
            reset()
        _pid = pid
    for restart in restarts:
        restart()


def _after_fork() -> None:
    global _pid
    _pid = 0  # In a new namespace, a child may have the number of its parent.
    _mutexes.clear()
    _begin_child()


@contextlib.contextmanager
def ending_children(is_library_thread: bool) -> Iterator[None]:
    """Ends a child that was forked in the block, which must not return into the C library."""
    pid, status = os.getpid(), 0
    try:
        yield
    except SystemExit as end:
        status = end.code & 0xff if isinstance(end.code, int) else int(end.code is not None)
        raise
    except BaseException:
        status = 1
        if is_library_thread and os.getpid() != pid:
            traceback.print_exc()
        raise
    finally:
        if is_library_thread and os.getpid() != pid:
            os._exit(status)


def is_uwsgi_master() -> bool:
    """No other thread may run Python here: one that waits for the interpreter's lock during a fork
    leaves that lock broken in the worker."""
    return _uwsgi is not None and _uwsgi.masterpid() == os.getpid()


def hook_into_uwsgi() -> None:
    """A worker that only reads what a watch has stored would never call check()."""
    former = getattr(_uwsgi, "post_fork_hook", lambda: None)

    def hook() -> None:
        check()
        former()

    if _uwsgi is not None and getattr(former, "__code__", None) is not hook.__code__:
        _uwsgi.post_fork_hook = hook


os.register_at_fork(after_in_child=_after_fork)
