"""The cases of a test in Python, as test/cell/run finds and runs them.

    @case
    def survives():
        '''a file survives the death of the master'''
        with Cell(3) as c:
            ...

Cases run in the order of their file. By default nothing depends on luck: seed() is fixed, and a
timeout only finds a hang. within() and bound() take the bounds on times.

Environment:
  CHUBBY_TEST_RELEASE=1   the release gate: nightly cases run too
  CHUBBY_TEST_NIGHTLY=1   the soak tests: the same, with random seeds and larger workloads
  CHUBBY_TEST_TIMED=1     bounds on times hold; both levels set it for the tests that run alone
  CHUBBY_TEST_SEED=N      the seed; test/run --soak draws one, so that a repeated test keeps it
  CHUBBY_TEST_LONG=1      tests repeat more, and their long cases run too
  CI=true                 a case fails if it would be skipped for want of a program
"""
from __future__ import annotations

import functools
import os
import random
import shutil
import subprocess
import sys
import types
from typing import Any, Callable, ContextManager, NoReturn

NIGHTLY = os.environ.get("CHUBBY_TEST_NIGHTLY") == "1"
RELEASE = NIGHTLY or os.environ.get("CHUBBY_TEST_RELEASE") == "1"
TIMED = os.environ.get("CHUBBY_TEST_TIMED") == "1"
LONG = os.environ.get("CHUBBY_TEST_LONG") == "1"
HANG_S = 30.0  # What has not happened by then will not happen.

# curl and its relatives would send local requests to a configured proxy. Downloads still need it.
UNPROXIED = os.environ.get("no_proxy") or os.environ.get("NO_PROXY") or "localhost"
if UNPROXIED != "*":
    os.environ["no_proxy"] = os.environ["NO_PROXY"] = ",".join(
        dict.fromkeys([*UNPROXIED.split(","), "localhost", "127.0.0.1", "::1"]))

# These are between this module and the runner.
OPTIONS: dict[str, str] = {}
KNOWN_OPTIONS = {"seed"}
REPORT_FD = 1
shared = types.SimpleNamespace(context=None, is_story=False, at_once=1)


def case(function: Callable[..., Any], is_long: bool = False) -> Callable[..., Any]:
    """Marks a case. Its docstring states the property that it tests."""
    assert function.__doc__, f"{function.__name__} does not say what it tests"
    function.is_long = is_long
    return function


def long_case(function: Callable[..., Any]) -> Callable[..., Any]:
    """Marks a case that runs only if it is named, or with CHUBBY_TEST_LONG=1."""
    return case(function, is_long=True)


def nightly_case(function: Callable[..., Any]) -> Callable[..., Any]:
    """Marks a slow variant of what CI tests elsewhere. Unlike a long case, it also runs in
    the release gate and the soak tests, so it does not need a separate Meson test."""
    return case(function, is_long=not RELEASE)


def share(context: Callable[[], ContextManager[Any]]) -> Callable[[], ContextManager[Any]]:
    """All cases of the file run inside this context. A case with a parameter gets its value."""
    shared.context = context
    return context


def story(context: Callable[[], ContextManager[Any]]) -> Callable[[], ContextManager[Any]]:
    """Is like share(), for cases that need what the earlier ones did: these always run too."""
    shared.is_story = True
    return share(context)


def side_by_side(at_once: int) -> None:
    """So many cases of the file run at once, each in a forked process. This is for cases that
    mostly sleep. What they share must have no threads."""
    shared.at_once = at_once


def option(name: str, default: Any, nightly: Any = None, release: Any = None) -> Any:
    """Returns the value of `--name VALUE`. `nightly` is a larger default for the soak tests.
    `release` also applies to the release gate. A test asks for its options when it is imported."""
    KNOWN_OPTIONS.add(name)
    if RELEASE and release is not None:
        default = release
    if NIGHTLY and nightly is not None:
        default = nightly
    return type(default)(OPTIONS.get(name, default))


def run_again(**environment: str) -> int:
    """Runs the same cases in another process, which reports them. Returns its exit status."""
    return subprocess.run([sys.executable, *sys.argv], env=dict(os.environ, **environment),
                          stdout=REPORT_FD, check=False).returncode


def violated(evidence: Any) -> str:
    """Returns the message of a failed safety check, such as two holders, a lost write or a stale
    read: `assert holders <= 1, cases.violated(holders)`. Such a failure is never repeated and
    blocks a release, so a check that a slow machine can fail must not use this."""
    return f"VIOLATED {evidence}"


# ---- luck ----------------------------------------------------------------------------------------

@functools.lru_cache(maxsize=None)
def seed() -> int:
    usual = random.SystemRandom().randrange(1 << 30) if NIGHTLY else 1
    number = option("seed", int(os.environ.get("CHUBBY_TEST_SEED", usual)))
    print(f"repeat with --seed {number}", flush=True)
    return number


class Late(AssertionError):
    """The case has failed by time: it has exceeded a bound or a timeout, or missed the moment that
    it needs. If a test has no other failure, test/run repeats it once, alone."""


def assert_timely(holds: Any, message: Any) -> None:
    """Asserts what a correct product gets wrong only if it lacks processor time, for example that
    no lease runs out. An order or a count that is always promised needs a plain assertion."""
    if not holds:
        raise Late(message)


def within(limit_s: float, took_s: float, what: str) -> None:
    """States a bound on a latency. Only CHUBBY_TEST_TIMED=1 enforces it."""
    assert_timely(took_s <= limit_s or not TIMED,
                  f"{what} took {took_s:.2f} s, more than {limit_s:g} s")


def bound(limit_s: float, hang_s: float = HANG_S) -> float:
    """Returns a timeout that is a bound where bounds are enforced, and otherwise finds a hang."""
    return limit_s if TIMED else hang_s


def assert_if_in_time(holds: Any, took_s: float, window_s: float, message: Any) -> None:
    """Asserts what must hold if some steps took less than the window, such as a lease."""
    assert_timely(holds or took_s <= window_s,
                  f"{message}, after {took_s:.2f} s in place of {window_s:g} s")
    assert holds, message


# ---- skips ---------------------------------------------------------------------------------------

class Skipped(Exception):
    """The case cannot run on this machine, or as this user."""

    fails = False


class Missing(Skipped):
    """The case needs a program that is not installed."""

    fails = os.environ.get("CI") == "true"


def needs(*programs: str) -> None:
    for program in programs:
        if shutil.which(program) is None:
            raise Missing(f"{program} is not installed")


def needs_root(why: str) -> None:
    if os.geteuid() != 0:
        raise Skipped(f"only root can {why}")


def needs_permission(*command: str) -> None:
    """The command, such as unshare or sudo, must be allowed to run another one."""
    needs(command[0])
    r = subprocess.run([*command, "true"], capture_output=True, text=True, check=False)
    if r.returncode != 0:
        raise Skipped(f"{command[0]} is not permitted here: {r.stderr.strip()}")


def exit_skipped(name: str, why: Skipped) -> NoReturn:
    """Ends a test that is a program of its own, and has no cases."""
    print(f"not ok 1 {name}: {why}" if why.fails else f"ok 1 {name} # SKIP {why}", flush=True)
    sys.exit(1 if why.fails else 77)
