"""The tests that a configured build directory defines, as Meson describes them."""
from __future__ import annotations

import functools
import json
import pathlib
from typing import Any, NamedTuple

REAL_CELLS = {"basic", "cell", "chaos", "checked"}


class Test(NamedTuple):
    name: str
    suites: set[str]
    timeout_s: int
    command: list[str]
    sources: list[str]  # of the programs that Meson builds for it


def described(build: str, what: str) -> list[dict[str, Any]]:
    path = pathlib.Path(build, f"meson-info/intro-{what}.json")
    return list(json.loads(path.read_bytes())) if path.exists() else []


@functools.cache
def tests(build: str) -> dict[str, Test]:
    """Returns the tests by name, in the order in which Meson starts them."""
    sources = {target["id"]: [path for part in target["target_sources"]
                              for path in part.get("sources", [])]
               for target in described(build, "targets")}
    return {test["name"]: Test(
        test["name"], {suite.partition(":")[2] for suite in test["suite"]}, test["timeout"],
        test["cmd"], [path for target in test["depends"] for path in sources.get(target, [])])
        for test in described(build, "tests")}
