"""A counter is a file with a number in decimal."""
from __future__ import annotations

import operator
import os

from . import _native as n
from . import _nodes as nodes
from ._attempt import Attempt
from ._errors import Exists, GenerationMismatch, InvalidArgument, NotFound

FIRST_PAUSE_SECONDS, LONGEST_PAUSE_SECONDS = 0.004, 0.25


async def read(a: Attempt, path: str, default: int) -> tuple[int, int | None]:
    """Returns the value, and the version of the file if there is one."""
    try:
        data, stat = await nodes.get(a, path)
    except NotFound:
        return default, None
    try:
        return int(data) if data else default, stat.version
    except ValueError:
        raise InvalidArgument(f"{path} holds {n.decode(data[:40])!r}, which is no whole number: "
                              "take another path for the counter.") from None


async def add(a: Attempt, path: str, default: int, amount: int) -> int:
    pause = FIRST_PAUSE_SECONDS
    while True:
        value, version = await read(a, path, default)
        value += operator.index(amount)
        try:
            if version is None:
                await nodes.create(a, path, b"%d" % value, ephemeral=False, makepath=True)
            else:
                await nodes.write(a, path, b"%d" % value, version)
            return value
        except (Exists, GenerationMismatch, NotFound):
            # A random pause keeps the losers from meeting again, in forked workers too.
            await a.pause(pause * os.urandom(1)[0] / 255)
            pause = min(2 * pause, LONGEST_PAUSE_SECONDS)
