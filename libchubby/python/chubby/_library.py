"""Finds the C library: the one in CHUBBY_LIBRARY, the one in this package, or the system's."""
from __future__ import annotations

import ctypes
import os
import sys

SONAME = "libchubby.so.0"
_BUNDLED = os.path.join(os.path.dirname(__file__), SONAME)
# The build backend writes this file if it could not compile the library.
_BUILD_FAILURE = os.path.join(os.path.dirname(__file__), "build-failure.txt")


def _origin() -> str | None:
    """The URL from which pip installed this package (PEP 610), unless it came from an index."""
    import json
    from pathlib import Path

    for record in Path(__file__).parent.parent.glob("chubby_lock-*.dist-info/direct_url.json"):
        try:
            origin = json.loads(record.read_bytes())
            url: str = origin["url"]
            if "vcs_info" in origin:
                url = f"{origin['vcs_info']['vcs']}+{url}@{origin['vcs_info']['commit_id']}"
            if "subdirectory" in origin:
                url += f"#subdirectory={origin['subdirectory']}"
            return url
        except (OSError, ValueError, KeyError):
            pass
    return None


def _compilation_advice() -> str:
    # Only a failed import needs this module and those of _origin().
    import shlex

    try:
        with open(_BUILD_FAILURE, encoding="utf-8") as file:
            cause = f"pip could not compile the library when it built the package. {file.read()}"
    except OSError:
        if not os.path.exists(_BUNDLED):
            return ""
        cause = "The package's own library needs something that this machine does not have."
    origin = _origin()
    if origin and origin.endswith(".whl"):
        return f"\n\n{cause}\n\nTo compile the library, install the sdist instead of {origin}."
    command = shlex.join([sys.executable or "python3", "-m", "pip", "install", "--force-reinstall",
                          "--no-cache-dir", origin or "chubby-lock"])
    options = "" if origin else ", adding the index options of your first installation"
    return (f"\n\n{cause}\n\npip reuses that build until you run `pip cache remove chubby_lock`. "
            f"After fixing the cause, compile the library with this command{options}:\n  {command}")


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
              f"set CHUBBY_LIBRARY to the path of libchubby.so.{_compilation_advice()}")
    raise ImportError(f"chubby needs its C library ({'; '.join(errors)}), which runs only on "
                      f"Linux. {advice}")
