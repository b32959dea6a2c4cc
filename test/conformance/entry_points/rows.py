"""The forms of the table's rows. README.md explains how to add one."""
import dataclasses
import functools
import re
from typing import Any, Callable

# The value with which each option is tested. None of them is a default.
OPTIONS = {"shared": 1, "owner": "order-4711", "delay": 7250, "ephemeral": 1, "deadlock": 1,
           "probe": 1, "id": "run-1", "name": "worker-1", "lease": 23000, "background": 1,
           "arguments": 1}
FOREVER, TRY, TIMED = "forever", "try", "timed"


@dataclasses.dataclass(frozen=True)
class Row:
    """
    verb      is the driver's command: the public calls, joined by +, and an optional /FORM
    uses      names further public calls that the driver makes for it
    adds      names features that no parameter shows, and `lacks` those that this form cannot use
    requires  names the features that the call cannot do without
    cancels   names the ways in which the caller can give up; None: those of the interface
    """

    verb: str
    _: dataclasses.KW_ONLY
    uses: str = ""
    adds: str = ""
    lacks: str = ""
    requires: str = ""
    cancels: str | None = None

    @property
    def calls(self):
        return [*self.verb.split("/")[0].split("+"), *self.uses.split()]


@dataclasses.dataclass(frozen=True)
class Take(Row):
    """A call that takes a lock of a kind in kinds.py, and the call that ends the hold.

    waits         is needed if the call does not have all three ways to wait, or has no parameter
    ignores       names options that are documented to have no effect here, or to be refused
    reports_loss  The end of a hold that was lost is an error.
    """

    kind: Any
    _: dataclasses.KW_ONLY
    waits: tuple[str, ...] | None = None
    ignores: str = ""
    reports_loss: bool = False

    @property
    def name(self):
        return self.verb


@dataclasses.dataclass(frozen=True)
class Change(Row):
    """A call that makes a change of changes.py, under a lock or a condition.

    under   is the Take inside which the call is made
    """

    change: Any
    under: Take | None = None

    @property
    def name(self):
        return f"{self.verb} under {self.under.verb}" if self.under else self.verb

    @property
    def calls(self):
        return self.uses.split() if self.verb.startswith("return") else super().calls


@dataclasses.dataclass(frozen=True)
class KnownFault:
    """Each case whose name matches `cases` must fail with a message that matches `symptom`."""

    about: str
    cases: str
    symptom: str

    def covers(self, name):
        return re.search(self.cases, name)


@dataclasses.dataclass(frozen=True, eq=False)
class Interface:
    """
    inventory  returns the public calls, each with its parameters and the members of its options
    meanings   has the features of a parameter, by NAME or by "CALL NAME"
    reasons    has, for each reason, the calls without a row and the parameters without a feature
    driver     returns an object of callers.py
    everywhere names the features that all its rows have
    """

    name: str
    inventory: Callable[[], dict[str, list[str]]]
    driver: Callable[..., Any]
    rows: list[Row]
    meanings: dict[str, str]
    reasons: dict[str, str]
    cancels: str = "cancel"
    everywhere: str = ""
    known_faults: tuple[KnownFault, ...] = ()

    @functools.cached_property
    def calls(self):
        return self.inventory()

    def meaning(self, call, parameter):
        return self.meanings.get(f"{call} {parameter}", self.meanings.get(parameter, "")).split()

    @functools.cache
    def features(self, row):
        """The real signatures decide with which options and guards a row is tested."""
        found = {feature for call in row.calls for parameter in self.calls.get(call, ())
                 for feature in self.meaning(call, parameter)}
        return found.union(f"{row.adds} {row.requires} {self.everywhere}".split()).difference(
            row.lacks.split())

    def waits(self, row):
        return row.waits or ((FOREVER, TRY, TIMED) if "wait" in self.features(row) else (FOREVER,))

    def ways_to_cancel(self, row):
        return (self.cancels if row.cancels is None else row.cancels).split()

    def gaps(self):
        """Yields what the table lacks, and what it names although the interface does not."""
        tested = {call for row in self.rows for call in row.calls}
        excused = {name for names in self.reasons.values() for name in names.split()}
        parameters = {(call, p) for call in tested for p in self.calls.get(call, ())}
        for call in sorted(self.calls.keys() - tested - excused):
            yield f"the call {call} has neither a row nor a reason"
        for call, parameter in sorted(parameters):
            if not self.meaning(call, parameter) and parameter not in excused:
                yield f"{parameter} of {call} has neither a meaning nor a reason"
        known = {*self.calls, *(p for _, p in parameters), *map(" ".join, parameters)}
        for name in sorted({*tested, *excused, *self.meanings} - known):
            yield f"the table names {name}, which is neither a call nor a parameter of a row"
        for call in sorted(tested & excused):
            yield f"the call {call} has both a row and a reason"
