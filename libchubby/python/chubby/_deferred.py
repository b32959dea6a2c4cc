"""Refuses results that show that a function's body has not run yet.

Such a body would run after its lock was released, or, for a callback, never. Other decorators can
hide the kind of a function, so only the result of a call is reliable.
"""
from __future__ import annotations

import contextlib
import inspect
import types
from collections.abc import Coroutine
from typing import Any, TypeVar

T = TypeVar("T")

GENERATOR_ADVICE = ("Its body would run without the lock, or never. Use `with lock` inside the "
                    "generator, or consume it before returning, for example with list().")

# These are the classes of contextlib that wrap an object, with the attribute that holds it.
_WRAPPERS = [(getattr(contextlib, name), attribute) for name, attribute in (
    ("_GeneratorContextManagerBase", "gen"), ("closing", "thing"), ("aclosing", "thing"),
    ("nullcontext", "enter_result"))]


def _unwrapped(result: object) -> Any:
    # isinstance() would read __class__, which makes a lazy proxy load its object.
    for kind, attribute in _WRAPPERS:
        if issubclass(type(result), kind):
            return _unwrapped(getattr(result, attribute, None))
    return result


def _is_unstarted_generator(value: Any) -> bool:
    if issubclass(type(value), types.GeneratorType):
        return inspect.getgeneratorstate(value) == inspect.GEN_CREATED
    return (issubclass(type(value), types.AsyncGeneratorType)
            and inspect.getasyncgenstate(value) == inspect.AGEN_CREATED)


def checked(function: object, result: T) -> T:
    """Returns the function's result unchanged, or raises TypeError."""
    value = _unwrapped(result)
    if issubclass(type(value), Coroutine):
        if inspect.iscoroutine(value) and inspect.getcoroutinestate(value) == inspect.CORO_CREATED:
            value.close()
        raise TypeError(f"{function!r} has returned a coroutine. Its body would run without the "
                        "lock, or never. Await it in an `async def`, and use chubby.aio.Client.")
    if _is_unstarted_generator(value):
        what = "a generator" if value is result else "a context manager around a generator"
        raise TypeError(f"{function!r} has returned {what} that has not started. "
                        f"{GENERATOR_ADVICE}")
    return result
