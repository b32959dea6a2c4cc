"""The results of one run of test/run, taken from Meson's JSON logs.

test/run names each log run.RUN.PHASE, where RUN identifies the run.
"""
from __future__ import annotations

import dataclasses
import json
import os
import pathlib
import re
from typing import Any, Iterator

DIRECTORY = pathlib.Path("build/test-results")

# A test skips a case by such a line. It skips itself by the exit status 77.
SKIPPED_CASE = re.compile(r"^ok +(?:\d+ )?(?:- )?(.*?) *# SKIP *(.*)$", re.MULTILINE)
# As cmocka and the tests in Python print them.
PASSED_CASE = re.compile(r"^(?:\[ +OK \] |ok +(?!.*# SKIP))", re.MULTILINE)
# A case that has failed only by time has this mark.
LATE_CASE = re.compile(r"^not ok .* \[late\]$", re.MULTILINE)
# The last line of test/cell/run. Without it, the failures of some cases may be unreported.
LAST_LINE = re.compile(r"^1\.\.\d+$", re.MULTILINE)
# Depending on its version, Meson names a test "PROJECT:SUITES / NAME" or "SUITES - PROJECT:NAME".
ON_REAL_CELLS = re.compile(r"(?:^|[:+])(?:basic|cell|chaos|checked)\b.* [/-] ")
FAILED_CASE = re.compile(r"^(?:not ok|FAIL|FATAL |\[ +(?:ERROR|FAILED) +\])", re.MULTILINE)
FAILURE = re.compile(
    r"^(?:not ok|VIOLATED|FAIL|FATAL|\[ +(?:ERROR|FAILED) +\]|[# ]*\w*Error\b).*", re.MULTILINE)
VIOLATION = re.compile(r"^.*\bVIOLATED\b.*", re.MULTILINE)
# Tests also print this when they detect a planted bug, so it counts only if they end as failed.
BROKEN_RULE = re.compile(r"^.*(?:\bVIOLATION\b| violates |: check failed: ).*", re.MULTILINE)
SANITIZER = re.compile(
    r"^.*(?:(?:ERROR|WARNING|SUMMARY): \w+Sanitizer|:\d+: runtime error: ).*", re.MULTILINE)
SEED = re.compile(r"(?:--seeds?[ =]|^seed )([0-9]+(?:\.\.[0-9]+)?)", re.MULTILINE)
PROCESSOR_TIME = re.compile(r"^# processor time: (\d+)[.,](\d+) \+ (\d+)[.,](\d+) s$", re.MULTILINE)


@dataclasses.dataclass
class Record:
    phase: str
    build: str
    name: str
    result: str  # Meson's word, such as OK, FAIL, TIMEOUT or SKIP
    seed: str | None
    started: float
    wall_s: float
    cpu_s: float
    cases: int
    skipped: list[str]  # the cases, with their reasons
    late: bool  # It has failed only by time.
    reasons: list[str]  # why it failed, or why it skipped itself
    unsafe: str | None  # the safety violation or the sanitizer report
    log: str

    @property
    def title(self) -> str:
        return f"{self.build}: {self.name}"

    @property
    def passed(self) -> bool:
        return self.result in ("OK", "EXPECTEDFAIL") and self.unsafe is None

    @property
    def failed(self) -> bool:
        if self.result == "SKIP" and self.unsafe is None:
            return os.environ.get("CI") == "true" and not self.skipped  # A program is missing.
        return not self.passed and self.result != "INTERRUPT"


def is_late(test: dict[str, Any], output: str) -> bool:
    """Whether a test has exceeded a time limit, and has neither crashed nor been cut short."""
    has_cells = bool(ON_REAL_CELLS.search(test["name"]))
    if test["result"] == "TIMEOUT":
        return not has_cells
    return bool(test["result"] == "FAIL" and test["returncode"] == 1 and
                LATE_CASE.search(output) and (not has_cells or LAST_LINE.search(output)))


def record_of(log: pathlib.Path, test: dict[str, Any]) -> Record:
    output = (test.get("stderr") or "") + "\n" + (test.get("stdout") or "")
    times = PROCESSOR_TIME.findall(output)
    output = PROCESSOR_TIME.sub("", output)
    passed = test["result"] in ("OK", "EXPECTEDFAIL")
    unsafe = SANITIZER.search(output) or (None if passed else VIOLATION.search(output))
    unsafe = unsafe or (BROKEN_RULE.search(output) if test["result"] == "FAIL" else None)
    has_failed_case = bool(FAILED_CASE.search(LATE_CASE.sub("", output)))
    result = "FAIL" if test["result"] == "INTERRUPT" and has_failed_case else test["result"]
    seed = SEED.search(" ".join(test["command"])) or SEED.search(output)
    last = [line for line in output.splitlines()
            if line.strip()][-1 if test["result"] == "SKIP" else -3:]
    return Record(
        phase=log.name.split(".")[2].removesuffix("-timed"),
        build=log.parts[-3], name=re.split(r" / |:", test["name"])[-1], result=result,
        seed=seed[1] if seed else None, started=test["starttime"],
        wall_s=round(test["duration"], 3),
        cpu_s=round(sum(float(f"{a}.{b}") + float(f"{c}.{d}") for a, b, c, d in times[-1:]), 3),
        cases=max(1, len(PASSED_CASE.findall(output))) if passed else 0,
        skipped=[f"{case}: {reason}" for case, reason in SKIPPED_CASE.findall(output)],
        late=is_late(test, output) and not unsafe and not has_failed_case,
        reasons=[] if passed else [line[:400] for line in FAILURE.findall(output)[:6] or last],
        unsafe=unsafe[0].strip()[:400] if unsafe else None, log=str(log.with_suffix(".txt")))


def lines_of(path: pathlib.Path) -> Iterator[dict[str, Any]]:
    """Ignores a line that an interrupted Meson left incomplete."""
    with open(path, encoding="utf-8", errors="replace") as file:
        for line in file:
            try:
                yield json.loads(line)
            except ValueError:
                continue


def collect(run: str) -> list[Record]:
    """Returns the attempts of a run, the oldest first, and saves them in its file."""
    found = sorted((record_of(log, test)
                    for log in pathlib.Path().glob(f"build*/meson-logs/run.{run}.*.json")
                    for test in lines_of(log)), key=lambda r: r.started)
    DIRECTORY.mkdir(parents=True, exist_ok=True)
    with open(DIRECTORY / f"{run}.jsonl", "w", encoding="utf-8") as file:
        file.writelines(json.dumps(dataclasses.asdict(r)) + "\n" for r in found)
    return found
