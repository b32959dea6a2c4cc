"""Tells which cell a path belongs to. The library reads the table of cells."""
from __future__ import annotations

import ctypes

from . import _native as n
from ._environment import Variables
from ._native import lib
from ._session import checked, configuration


def of_path(path: str) -> str:
    """Gives "local" for a malformed path, which its call refuses later."""
    return path.split("/", 3)[2] if path.startswith("/ls/") else "local"


def path_of_sequencer(sequencer: str) -> str:
    n.encode(sequencer)  # This refuses what is no text.
    return "".join(sequencer.partition("/ls/")[1:])


def is_covered(settings: dict[str, str], variables: Variables | None, cell: str) -> bool:
    """Tells whether the paths of the cell belong to a session with these settings."""
    covers = ctypes.c_bool()
    with configuration(settings, variables) as config:
        checked(lib.chubby_config_covers, config, n.encode(cell), covers)
    return covers.value
