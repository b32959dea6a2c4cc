"""Lets a pickled client find its cell by the environment of the process that pickled it.

The settings `servers`, `cell` and `tls` cannot replace the variables, because a client that names
servers ignores the table of cells. So the library gets them in its setting `environment`.
"""
import os

Variables = tuple[str, ...]  # These are the values of _NAMES. An empty one counts as unset.

_NAMES = ("CHUBBY_SERVERS", "CHUBBY_CELL", "CHUBBY_TLS", "CHUBBY_CELLS", "XDG_CONFIG_HOME")


def current() -> Variables:
    """Resolves the directory of the user's files as the library does."""
    *values, directory = (os.environ.get(name, "") for name in _NAMES)
    if not directory.startswith("/"):
        directory = os.path.join(os.environ.get("HOME", ""), ".config")
    return *values, directory if directory.startswith("/") and os.path.isdir(directory) else ""


def settings(variables: Variables | None) -> dict[str, str]:
    """Returns what makes the library use these variables. None stands for this process's own."""
    if variables is None:
        return {}
    *values, directory = variables
    if directory and not os.access(directory, os.X_OK):  # It is of another machine or user.
        directory = current()[-1]
    lines = (f"{name}={value}" for name, value in zip(_NAMES, (*values, directory)))
    return {"environment": "\n".join(line.replace("\n", " ") for line in lines)}
