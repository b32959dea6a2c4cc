"""Each rule has a function cases_of(interface, row), which yields the cases of a row."""
import dataclasses
from typing import Any, Callable


@dataclasses.dataclass(eq=False)
class Case:
    """`run` is a coroutine function of a Trial. If that calls reaches_step(), the case runs for
    each step from 1, until the call ends before its step."""

    interface: Any
    row: Any
    about: str
    run: Callable[..., Any]
    arguments: tuple[Any, ...] = ()
    is_for_ci: bool = False  # The release gate runs all cases.

    @property
    def name(self):
        return f"{self.interface.name}: {self.row.name}: {self.about}"


def describe(given):
    return " ".join(f"{name}={value}" for name, value in given.items()) or "defaults"
