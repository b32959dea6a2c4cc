"""Every public call that takes a lock, or writes under one, follows the same three rules.

  --client NAME,...   only these interfaces: c, hold, cpp, python, asyncio, go, java, tool, http
  --only PATTERN      only the cases whose names match this regular expression; it implies --all 1
  --all 1             also the cases that CI leaves to the release gate
  --failures N        stop after so many failures of a rule

README.md describes the table.
"""
import collections
import re

import stage
from interfaces import c, go, holds, http, java, python, tool
from lib import cases
from lib.cases import case, option
from rules import early_ends as early_ends_rule
from rules import guards as guards_rule
from rules import options as options_rule

RULES = options_rule, guards_rule, early_ends_rule
ALL = (c.C, holds.C, holds.CPP, python.THREADS, python.ASYNCIO, go.GO, java.JAVA, tool.TOOL,
       http.HTTP)
BY_NAME = {interface.name: interface for interface in ALL}
INTERFACES = [BY_NAME[name] for name in option("client", ",".join(BY_NAME)).split(",")]
ONLY = option("only", "")
IS_WHOLE = bool(option("all", int(cases.RELEASE or bool(ONLY))))
FAILURES_MOST = option("failures", 10)


@cases.share
def running():
    return stage.playing(FAILURES_MOST)


def cases_of(interface, rules):
    return [each for rule in rules for row in interface.rows
            for each in rule.cases_of(interface, row)]


def check(run, rule):
    chosen = [each for interface in INTERFACES for each in cases_of(interface, [rule])
              if re.search(ONLY, each.name) and (IS_WHOLE or each.is_for_ci)]
    if not chosen:
        raise cases.Skipped("this rule has no such case")
    trials, failures = run(chosen)
    counts = collections.Counter(each.interface.name for each in chosen)
    print(f"{trials} trials of {len(chosen)} cases:", *(f"{n} {c}" for n, c in counts.items()))
    if failures:
        is_late = all(isinstance(failure, cases.Late) for _, failure in failures)
        raise (cases.Late if is_late else AssertionError)(
            "\n".join(f"{name}: {failure}" for name, failure in failures))


@case
def completeness():
    """each public call has a row or a reason, and so has each parameter of a row's calls"""
    gaps = []
    for interface in INTERFACES:
        every = cases_of(interface, RULES)
        found = [*interface.gaps(),
                 *(f"the row {row.name} has no case" for row in interface.rows
                   if not any(each.row is row for each in every)),
                 *(f"no case shows the known fault: {fault.about}"
                   for fault in interface.known_faults
                   if not any(fault.covers(each.name) for each in every))]
        gaps += (f"{interface.name}: {gap}" for gap in found)
    assert not gaps, "\n".join(gaps)


@case
def options(run):
    """the cell shows each option that a call was given, and the default of each other one"""
    check(run, options_rule)


@case
def guards(run):
    """if a guard becomes false before any one request of a call, nothing changes afterwards"""
    check(run, guards_rule)


@case
def early_ends(run):
    """a caller that gives up reports only what the cell confirms, and leaves no lock behind"""
    check(run, early_ends_rule)
