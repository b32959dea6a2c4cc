"""Turns keys into the names of nodes, as docs/per-key-locks.md specifies."""
from __future__ import annotations

import ctypes
import hashlib
import re

from . import _native as n

_PREFIX_CODE_POINTS = 40
_ESCAPED = re.compile("[\0- %/\x7f-\x9f\ud800-\udfff]")


def _escape(found: re.Match[str]) -> str:
    point = ord(found[0])
    return f"%{point:02X}" if point < 0x100 else f"%u{point:04X}"


def key_name(key: str | bytes | int) -> str:
    """Turns any key, such as a URL or a Base64 id, into the name of a node.

    Different keys get different names, and every chubby client computes the same name. An int
    counts as its decimal text, and bytes that are UTF-8 as their text.
    """
    if isinstance(key, int):
        key = str(key)
    if not isinstance(key, (str, bytes)):
        raise TypeError(f"A key is a str, bytes or int, not {type(key).__name__}: pass str(key).")
    if isinstance(key, bytes):
        name = ctypes.create_string_buffer(n.NAME_MAX_BYTES + 1)
        return n.decode(n.lib.chubby_key_name(key, len(key), name))
    # The C library cannot take a str, which may have unpaired surrogates.
    text = "%" + key if key in ("", ".", "..") else _ESCAPED.sub(_escape, key)
    if len(text.encode()) <= n.NAME_MAX_BYTES:
        return text
    return f"{text[:_PREFIX_CODE_POINTS]}%%{hashlib.sha256(text.encode()).hexdigest().upper()}"
