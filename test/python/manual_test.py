"""Runs the examples of docs/python.md."""
import re

import world

from lib import cases
from lib.cases import case

cases.share(world.running)


@case
def examples():
    """the examples of the manual run, one after the other, in one program"""
    with open(f"{world.ROOT}/docs/python.md", encoding="utf-8") as f:
        blocks = re.findall(r"^```python\n(.*?)^```", f.read(), re.M | re.S)
    out, errors = world.ended(world.python("\n".join(blocks)))
    assert not errors, errors
    for words in ("fencing token:", "importing 2", "working under", "slot 1", "sending b'to anna'",
                  "configuration: b'debug=0'", "files: ['config']", "leading under"):
        assert words in out, f"{words!r} is not in {out}"
