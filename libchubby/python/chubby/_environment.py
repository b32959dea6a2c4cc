"""Lets a pickled client find its cell by the environment of the process that pickled it.

The library takes the default servers, the certificates and the table of cells from environment
variables. Its settings cannot replace these, because a client that names servers ignores the table.
So the variables are changed for as long as a call of the library may read them. os.environ keeps
this process's own values.
"""
import contextlib
import os
import time
from collections.abc import Iterator

from . import _forks as forks
from . import _system
from ._errors import Code, error_of

Variables = tuple[str, ...]  # These are the values of _NAMES. An empty one counts as unset.

_NAMES = ("CHUBBY_SERVERS", "CHUBBY_CELL", "CHUBBY_TLS", "CHUBBY_CELLS", "XDG_CONFIG_HOME")
_WAIT_SECONDS = 3.0  # Only Shards.run() needs its variables for longer than a moment.

_readers: dict[object, Variables | None] = {}  # None stands for this process's own variables.
_mutex = _system.RLock()


def current() -> Variables:
    """Resolves the directory of the user's files as the library does, so HOME need not change."""
    *values, directory = (os.environ.get(name, "") for name in _NAMES)
    if not directory.startswith("/"):
        home = os.environ.get("HOME", "")
        directory = f"{home}/.config" if home.startswith("/") else os.devnull
    return *values, directory


def _restore() -> None:
    for name in _NAMES:
        if name in os.environ:
            os.putenv(name, os.environ[name])
        else:
            os.unsetenv(name)


def _enter(reader: object, foreign: Variables | None) -> bool:
    # In this order, at least one of two readers that conflict finds the other.
    _readers[reader] = foreign
    if set(_readers.copy().values()) != {foreign}:
        del _readers[reader]
        return False
    for name, wanted, own in zip(_NAMES, foreign, current()) if foreign else ():
        if wanted != own:
            os.putenv(name, wanted)
    return True


def _leave(reader: object) -> None:
    if _readers.get(reader) and sum(map(bool, _readers.copy().values())) == 1:
        _restore()
    _readers.pop(reader, None)


@contextlib.contextmanager
def applied(variables: Variables | None) -> Iterator[None]:
    """Within the block, the library reads these variables, or for None this process's own."""
    forks.check()
    reader, deadline = object(), time.monotonic() + _WAIT_SECONDS
    foreign = None if variables is None or variables == current() else variables
    # Ordinary clients take no mutex, because signal handlers use them at any moment.
    mutex = _mutex if foreign else contextlib.nullcontext()
    try:
        while True:
            with mutex:
                if _enter(reader, foreign):
                    break
            if time.monotonic() > deadline:
                raise error_of(Code.INVALID_ARGUMENT, (
                    "A pickled client has other CHUBBY_ variables than another client of this "
                    "process, and one of them is in Shards.run(). Start this process with the "
                    "environment of the one that pickled the client."))
            _system.sleep(0.001)
        yield
    finally:
        with mutex:
            _leave(reader)


def _in_child() -> None:
    global _mutex
    _mutex = _system.RLock()
    if any(_readers.values()):
        _restore()
    _readers.clear()


forks.resets.append(_in_child)
