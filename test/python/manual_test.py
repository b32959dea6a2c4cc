"""Runs the examples of docs/python.md."""
import os
import re
import subprocess

import world

from lib import cases
from lib.cases import case

cases.share(world.running)


def program():
    with open(f"{world.ROOT}/docs/python.md", encoding="utf-8") as f:
        return "\n".join(re.findall(r"^```python\n(.*?)^```", f.read(), re.M | re.S))


@case
def types():
    """the examples of the manual pass `mypy --strict`"""
    cases.needs("mypy")
    r = subprocess.run(["mypy", "--strict", "--cache-dir", "/dev/null", "--follow-imports=silent",
                        "-c", program()], cwd=world.PACKAGE, capture_output=True, text=True,
                       env=dict(os.environ, PYTHONPATH=""), check=False)
    assert r.returncode == 0, r.stdout + r.stderr


@case
def examples():
    """the examples of the manual run, one after the other, in one program"""
    out, errors = world.ended(world.python(program()))
    assert not errors, errors
    for words in ("fencing token:", "importing 2", "working under", "\nshard ",
                  "slot 1", "sending b'to anna'",
                  "configuration: b'debug=0'", "files: ['config']", "leading under",
                  "converting 2"):
        assert words in out, f"{words!r} is not in {out}"
