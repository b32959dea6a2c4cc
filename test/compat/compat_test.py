"""The previous release's own tests pass with this build. --release selects another release.

Each row of selection.txt is a case, and differences.txt lists the failures that are expected.
A row that would only repeat a current test runs only if it is named.
"""
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

from lib import cases, go

cases.OPTIONS.setdefault("release", "previous")
import old_tree  # noqa: E402
import repeats  # noqa: E402
from lib import release  # noqa: E402

IS_FULL = cases.RELEASE or cases.LONG
IS_PREVIOUS = release.LISTED == release.TABLE[-1]
TIMEOUT = re.compile(r"(?m)^# (lib.cases.Late|subprocess.TimeoutExpired|_?queue.Empty|"
                     r"AssertionError: not within)\b")
cases.share(old_tree.assembled)
cases.side_by_side(cases.option("at-once", 3))


def table(file):
    text = Path(__file__).with_name(file).read_text(encoding="utf-8")
    return [[field.strip() for field in line.split("|")]
            for line in re.sub(r"\n +", " ", text).splitlines() if line and line[0] != "#"]


def read_differences():
    found = []
    for where, text, reason in table("differences.txt"):
        version, row, name = where.split()
        assert text and release.find(version) and row in ROWS, f"invalid difference: {where}"
        assert re.match(r"(corrected|reworded|late): \S", reason), f"invalid reason: {reason}"
        if release.find(version) == release.LISTED:
            found.append((row, name, text, reason.startswith("late")))
    return found


def run(top, words, **variables):
    """Old tests run in their default mode: this tree's own tests enforce the time bounds."""
    env = {name: value for name, value in os.environ.items() if not name.startswith("CHUBBY_TEST_")}
    env.update(variables, CHUBBY_BUILD=f"{top}/build", PYTHONDONTWRITEBYTECODE="1")
    return subprocess.run(words, cwd=top, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, errors="replace", check=False)


def choose(available, in_ci, omitted):
    unknown = set(in_ci + omitted) - set(available)
    assert not (unknown and IS_PREVIOUS), f"selection.txt names unknown cases: {unknown}"
    names = [name for name in available
             if name not in omitted and (IS_FULL or not in_ci or name in in_ci)]
    if not names:
        raise cases.Skipped("the release has none of these cases")
    return names


def run_python(top, room, words, *selection):
    """Returns the process, the chosen cases, those that passed, and the (case, message) of each
    failure."""
    file = top / "test" / f"{words[0]}_test.py"
    if not file.exists() and not IS_PREVIOUS:
        raise cases.Skipped("the release does not have this test")
    command = [sys.executable, "test/cell/run", file, *words[1:]]
    listed = run(top, [*command, "--list"])
    assert listed.returncode == 0, listed.stdout
    names = choose(re.findall(r"(?m)^\S+$", listed.stdout), *selection)
    needs_java = "java" in words or words == ["conformance/recipes"]
    class_path = old_tree.compile_java(top, room) if needs_java else ""
    r = run(top, command + names, COMPAT_CLASS_PATH=class_path)
    for line in re.findall(r"(?m)^ok .*# SKIP.*", r.stdout):
        print(line)
    return (r, names, re.findall(r"(?m)^ok \d+ (\w+)", r.stdout),
            re.findall(r"(?m)^not ok \d+ (\w+).*\n((?:#.*\n)*)", r.stdout))


def run_go(top, room, _, *selection):
    """Is like run_python(). A test in Go can continue after a failure, and report several."""
    program = f"{room}/chubby.test"
    go.run("go", "test", "-c", "-vet=off", "-o", program, cwd=top / "libchubby/go")
    names = choose(go.run(program, "-test.list=^Test").split(), *selection)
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


def add_case(row, test, selection):
    in_ci = [word for word in selection.split() if word[0] not in "-*"]
    omitted = [word[1:] for word in selection.split() if word[0] == "-"]

    def check(top):
        with tempfile.TemporaryDirectory(prefix="chubby-compat-") as room:
            runner = run_go if test == "go test" else run_python
            judge(row, *runner(top, room, test.split(), in_ci, omitted))

    check.__doc__ = f"{test} of release {release.LISTED[0] if release.LISTED else release.NAME}"
    if repeats.is_repetition(test, IS_FULL):
        globals()[row] = cases.long_case(check)
    else:
        globals()[row] = (cases.case if in_ci or "*" in selection else cases.nightly_case)(check)


ROWS = {row: rest for row, *rest in table("selection.txt")}
DIFFERENCES = read_differences()
for title, fields in ROWS.items():
    add_case(title, *fields)
