"""Finds the C library: the one in CHUBBY_LIBRARY, the one in this package, or the system's."""
from __future__ import annotations

import ctypes
import os

SONAME = "libchubby.so.0"
_BUNDLED = os.path.join(os.path.dirname(__file__), SONAME)
# The build backend writes this file if it could not compile the library.
_BUILD_FAILURE = os.path.join(os.path.dirname(__file__), "build-failure.txt")


def _build_failure() -> str:
    try:
        with open(_BUILD_FAILURE, encoding="utf-8") as file:
            return (f"\n\npip could not compile the library during the installation. {file.read()}"
                    "\n\nAfter fixing this, run pip install again with --force-reinstall "
                    "--no-cache-dir.")
    except OSError:
        return ""


def open_library() -> ctypes.CDLL:
    chosen = os.environ.get("CHUBBY_LIBRARY")
    names = [chosen] if chosen else [_BUNDLED, SONAME] if os.path.exists(_BUNDLED) else [SONAME]
    errors = []
    for name in names:
        try:
            return ctypes.CDLL(name)
        except OSError as error:
            errors.append(str(error))
    advice = ("Correct CHUBBY_LIBRARY, or unset it to use the wheel's library or the package "
              "libchubby0." if chosen else
              "Install the manylinux wheel, which contains it, install the package libchubby0, or "
              f"set CHUBBY_LIBRARY to the path of libchubby.so.{_build_failure()}")
    raise ImportError(f"chubby needs its C library ({'; '.join(errors)}), which runs only on "
                      f"Linux. {advice}")
