"""Keeps a new thread from inheriting the holds of the thread that starts it.

With `thread_inherit_context`, the default of free-threaded Python, a thread begins with a copy of
its creator's context. A pool's thread outlives the `with` block in which it was started, and would
attribute all later jobs to that block's hold. Afterwards, nothing can tell that copy from one that
was made on purpose, as by asyncio.to_thread(). So the holds are removed when the thread starts.
"""
import contextvars
import functools
import sys
import threading
from collections.abc import Callable

HOLD_VARIABLE = "chubby-hold"  # Each lock object has a context variable with this name.


def _without_holds(start: Callable[[threading.Thread], None]) -> Callable[[threading.Thread], None]:
    @functools.wraps(start)
    def start_without_holds(self: threading.Thread) -> None:
        context = contextvars.copy_context()
        for variable in [each for each in context if each.name == HOLD_VARIABLE]:
            context.run(variable.set, None)
        context.run(start, self)

    return start_without_holds


if sys.flags.thread_inherit_context:
    setattr(threading.Thread, "start", _without_holds(threading.Thread.start))
    if "eventlet.patcher" in sys.modules:  # Its thread pool uses a second copy of the module.
        _native = sys.modules["eventlet.patcher"].original("threading").Thread
        _native.start = _without_holds(_native.start)
