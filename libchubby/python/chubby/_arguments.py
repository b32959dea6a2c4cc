"""What people pass for times, paths, servers and callbacks."""
from __future__ import annotations

import datetime
import inspect
import math
import numbers
import os
from typing import Callable, Iterable, Union

from ._deferred import GENERATOR_ADVICE

Path = Union[str, "os.PathLike[str]"]
Seconds = Union[float, datetime.timedelta]


def seconds(name: str, value: Seconds) -> float:
    if isinstance(value, datetime.timedelta):
        return value.total_seconds()
    if not isinstance(value, numbers.Number) and not hasattr(value, "__float__"):
        raise TypeError(f"{name} must be seconds or a timedelta, not {type(value).__name__}.")
    if math.isnan(value):
        raise ValueError(f"{name} must be a number of seconds, not NaN.")
    return float(value)


def timeout(value: Seconds | None) -> float | None:
    return None if value is None else seconds("timeout", value)


def lock_timeout(value: Seconds | None) -> float | None:
    """As for threading.Lock, exactly -1 is no limit. Other negative times are over already."""
    return None if value == -1 else timeout(value)


def lock_delay(value: Seconds) -> float:
    delay = seconds("lock_delay", value)
    if not 0 <= delay <= 60:
        raise ValueError(f"lock_delay must be 0 to 60 seconds, not {value}.")
    return delay


def text(name: str, value: Path) -> str:
    result: object = os.fspath(value) if isinstance(value, os.PathLike) else value
    if not isinstance(result, str):
        raise TypeError(f"{name} must be a str, not {type(result).__name__}.")
    return result


def path(value: Path) -> str:
    return text("path", value)


def servers(value: str | Iterable[str]) -> str:
    if isinstance(value, (str, bytes)) or not isinstance(value, Iterable):
        return text("servers", value)
    return ",".join(text("each of servers", server) for server in value)


def require_plain(name: str, function: Callable[..., object] | None) -> None:
    """Refuses a function of which a call only makes a coroutine or a generator."""
    require_no_generator(name, function)
    if inspect.iscoroutinefunction(function):
        raise TypeError(f"{name} is an `async def`, which chubby.Client cannot run. Pass a plain "
                        "function, or use chubby.aio.Client.")


def require_no_generator(name: str, function: Callable[..., object] | None) -> None:
    if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
        raise TypeError(f"{name} is a generator function. {GENERATOR_ADVICE}")
