"""test/results and test/cell/run: nothing passes silently."""
import json
import os
import subprocess
import sys
import tempfile

from lib.cases import case, long_case
from lib.cell import TOP

HEAD = "from lib import cases\nfrom lib.cases import case\n"
GOOD = '@case\ndef good():\n    "passes"\n'


def outcome(source, ci="", command="report", result=""):
    """Runs a file of cases, and returns the status and the output of test/results for it."""
    env = dict(os.environ, CI=ci)
    with tempfile.TemporaryDirectory() as room:
        with open(f"{room}/some_test.py", "w", encoding="utf-8") as f:
            f.write(HEAD + source)
        r = subprocess.run([sys.executable, f"{TOP}/test/cell/run", f.name], capture_output=True,
                           text=True, env=env, check=False)
        os.makedirs(f"{room}/build/meson-logs")
        with open(f"{room}/build/meson-logs/run.1.cells-timed.json", "w",
                  encoding="utf-8") as f:
            json.dump({"name": "chubby:cell / some", "command": [], "returncode": r.returncode,
                       "result": result or ("FAIL" if r.returncode else "OK"),
                       "starttime": 1, "duration": 1, "stdout": r.stdout, "stderr": r.stderr}, f)
        r = subprocess.run(
            [sys.executable, f"{TOP}/test/results", "1", command, "cells"], env=env,
            input="test build: some\n", capture_output=True, text=True, cwd=room, check=False)
    return r.returncode, r.stdout


@case
def failures():
    """a case that fails fails the run, and the last lines say why"""
    status, said = outcome(GOOD + '@case\ndef bad():\n    "fails"\n    assert 0, "two holders"\n')
    assert status == 1 and "two holders" in said and said.endswith(" 1 failed, 0 skipped\n"), said


@case
def skips():
    """a skipped case counts as skipped and says why; in CI a missing program is a failure"""
    source = GOOD + '@case\ndef needy():\n    "skips"\n    cases.needs("no-such-program")\n'
    status, said = outcome(source)
    assert status == 0 and "needy: no-such-program is not installed" in said, said
    assert said.endswith("1 passed, 0 failed, 1 skipped\n"), said
    status, said = outcome(source, ci="true")
    assert status == 1 and "no-such-program is not installed" in said, said


@case
def repetitions():
    """a test is repeated only if all its failures are by time"""
    late = '@case\ndef late():\n    "is late"\n    raise cases.Late("too slow")\n'
    for body, is_repeated in (
            ("pass", True),
            ("__import__('subprocess').run(['sleep', '9'], timeout=0.01)", True),
            ("__import__('lib.cell').cell.wait_for('nothing', bool, 0)", True),
            ("try: assert 0\n    except Exception as e: raise cases.Late('a stall') from e", True),
            ("assert 0", False),
            ("raise cases.Late(cases.violated('two holders'))", False),
            ("try: assert 0\n    finally: raise cases.Late('the cleanup hangs')", False)):
        source = f'{late}@case\ndef other():\n    "varies"\n    {body}\n'
        assert outcome(source, command="late") == (0, "some\n" * is_repeated), body
    assert outcome(late)[0] == 1


@case
def hidden_failures():
    """a violation, a crash or an unfinished report is not mistaken for a failure by time"""
    head = "import os, subprocess, sys\nfrom lib import cell\n"
    late = '@case\ndef late():\n    "is late"\n    raise cases.Late("too slow")\n'
    unread = ("p = subprocess.Popen(['echo', 'ready\\n', cases.violated('write')], text=True,\n"
              "                     stdout=subprocess.PIPE)\n"
              "    p.wait()\n    p.stdout.readline()\n    raise cases.Late('no progress')")
    replaced = "try: assert 0\n    finally: raise cases.Late('the cleanup hangs') from None"
    for at_once, body in ((1, unread), (1, replaced), (1, "os.kill(os.getpid(), 9)"),
                          (1, "sys.exit('gone')"), (2, "print('x'); os.kill(os.getpid(), 9)")):
        source = (f'{head}cases.side_by_side({at_once})\n{late}'
                  f'@case\ndef other():\n    "varies"\n    {body}\n')
        assert outcome(source, command="late") == (0, ""), body
    cut_short = '@case\ndef hangs():\n    "is killed"\n    os.kill(os.getpid(), 9)\n'
    assert outcome(head + cut_short, command="late", result="TIMEOUT") == (0, "")
    failed = '@case\ndef bad():\n    "fails"\n    assert 0, "a wrong answer"\n'
    assert "a wrong answer" in outcome(head + failed + cut_short, result="INTERRUPT")[1]


@long_case
def crashed_replica():
    """a case fails if a replica crashes, even though the cell recovers"""
    for how in "Cell(1)", "Cell(1, by_hand=True)":
        status, said = outcome(f"""import resource, signal
from lib.cell import Cell
@case
def crash():
    "recovers"
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    with {how} as c:
        c.end([1], signal.SIGFPE)
        c.start(1) if c.by_hand else c.wait_master()
""")
        assert status == 1 and "a replica has crashed" in said, said


@case
def forgotten():
    """a function that would never run fails its file"""
    status, said = outcome(GOOD + 'def never():\n    "is no case"\n')
    assert status == 1 and "@case is missing: never" in said, said
