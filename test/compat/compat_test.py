"""The previous release's own tests pass with this build.

Each row of selection.txt is a case, and differences.txt lists the failures that are expected.
"""
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

import old_tree
import upgrade_steps
from lib import cases, go, release

TIMEOUT = re.compile(r"(?m)^# (lib.cases.Late|subprocess.TimeoutExpired|_?queue.Empty|"
                     r"AssertionError: not within)\b")
cases.share(old_tree.assembled)
cases.side_by_side(cases.option("at-once", 3))


def table(file):
    text = Path(__file__).with_name(file).read_text(encoding="utf-8")
    return [[field.strip() for field in line.split("|", 2)]
            for line in re.sub(r"\n +", " ", text).splitlines() if line and line[0] != "#"]


def read_differences():
    found = []
    for where, text, reason in table("differences.txt"):
        row, name = where.split()
        assert text and row in ROWS, f"invalid difference: {where}"
        assert re.match(r"(changed|corrected|reworded|late): \S", reason), f"invalid: {reason}"
        if reason.startswith("changed"):
            upgrade_steps.check(reason)
        found.append((row, name, text, reason.startswith("late")))
    return found


def run(top, words, **variables):
    """Old tests run in their default mode: this tree's own tests enforce the time bounds."""
    env = {name: value for name, value in os.environ.items() if not name.startswith("CHUBBY_TEST_")}
    env.update(variables, CHUBBY_BUILD=f"{top}/build", PYTHONDONTWRITEBYTECODE="1")
    return subprocess.run(words, cwd=top, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, errors="replace", check=False)


def choose(available, omitted):
    unknown = set(omitted) - set(available)
    assert not unknown, f"selection.txt names unknown cases: {unknown}"
    return [name for name in available if name not in omitted]


def run_python(top, room, words, omitted):
    """Returns the process, the chosen cases, those that passed, and the (case, message) of each
    failure."""
    file = top / "test" / f"{words[0]}_test.py"
    command = [sys.executable, "test/cell/run", file, *words[1:]]
    listed = run(top, [*command, "--list"])
    assert listed.returncode == 0, listed.stdout
    names = choose(re.findall(r"(?m)^\S+$", listed.stdout), omitted)
    needs_java = "java" in words or words == ["conformance/recipes"]
    class_path = old_tree.compile_java(top, room) if needs_java else ""
    r = run(top, command + names, COMPAT_CLASS_PATH=class_path)
    for line in re.findall(r"(?m)^ok .*# SKIP.*", r.stdout):
        print(line)
    return (r, names, re.findall(r"(?m)^ok \d+ (\w+)", r.stdout),
            re.findall(r"(?m)^not ok \d+ (\w+).*\n((?:#.*\n)*)", r.stdout))


def run_go(top, room, _, omitted):
    """Is like run_python(). A test in Go can continue after a failure, and report several."""
    program = f"{room}/chubby.test"
    go.run("go", "test", "-c", "-vet=off", "-o", program, cwd=top / "libchubby/go")
    names = choose(go.run(program, "-test.list=^Test").split(), omitted)
    r = run(top, [program, "-test.parallel=2", "-test.timeout=15m",
                  f"-test.run=^({'|'.join(names)})$"], CHUBBY=go.CHUBBY, CHUBBYD=go.CHUBBYD)
    assert re.search(r"(?m)^(PASS|FAIL)$", r.stdout), r.stdout
    failed = dict(re.findall(r"(?m)^--- FAIL: (\w+).*\n((?: .*\n)*)", r.stdout))
    return (r, names, set(names) - set(failed),
            [(name, message) for name, said in failed.items()
             for message in re.findall(r"\w+\.go:\d+: .*", said) or [said]])


def judge(row, r, names, passed, failures):
    listed = [rest for where, *rest in DIFFERENCES if where == row and rest[0] in names]
    expected = [(name, text) for name, text, is_late in listed if not is_late]
    unexpected = [(name, message) for name, message in failures
                  if not any(name == n and text in message for n, text in expected)]
    late = [name for name, message in unexpected if TIMEOUT.search(message) or
            any(name == n and text in message for n, text, _ in listed)]
    problems = [f"{name} failed" for name, _ in unexpected if name not in late]
    problems += [f"{name} did not fail with '{text}': update differences.txt"
                 for name, text in expected
                 if not any(name == n and text in message for n, message in failures)]
    problems += [f"{name} has no result" for name in set(names) - {*passed, *dict(failures)}]
    if r.returncode != (1 if failures else 0):
        problems.append(f"the exit status is {r.returncode}")
    if "VIOLATED" in r.stdout:
        problems.append("a safety check failed")
    if problems or late:
        print(r.stdout)
    assert not problems, f"{row}: {'; '.join(problems)}"
    cases.assert_timely(not late, f"{row}: {' '.join(late)} failed by time")
    print(f"{row}: {len(names)} cases, {len(expected)} expected differences")


def add_case(row, test, omitted):
    def check(top):
        with tempfile.TemporaryDirectory(prefix="chubby-compat-") as room:
            runner = run_go if test == "go test" else run_python
            judge(row, *runner(top, room, test.split(), omitted.split()))

    check.__doc__ = f"{test} of release {release.LISTED.version}"
    globals()[row] = cases.case(check)


ROWS = {row: rest for row, *rest in table("selection.txt")}
DIFFERENCES = read_differences()
for title, fields in ROWS.items():
    add_case(title, *fields)
