"""Ephemeral locks of the C library and of the tool leave no node, however their calls end."""
import os
import subprocess

from lib import cell as cells
from lib.cases import case

PER_KEY = os.path.join(cells.BUILD, "test", "cell", "per_key")
KEY = "/ls/local/key"


def has_no_keys(c):
    return "key" not in c.chubby("ls", "/ls/local").stdout


@case
def ends():
    """refused, timed out, discarded and lost locks leave nothing in a session that lives on"""
    with cells.Cell(replicas=1) as c:
        with subprocess.Popen([PER_KEY, "ends"], env=c.env, stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE, text=True) as p:
            assert p.stdout.readline() == "done\n"
            cells.wait_for("the nodes to disappear", lambda: has_no_keys(c))
        assert p.returncode == 0


@case
def tool():
    """the node is gone when `chubby lock --ephemeral` exits, and failures have the usual status"""
    with cells.Cell(replicas=1) as c:
        outer = ("lock", "--ephemeral", "--owner", "order 7", KEY, "--", cells.CHUBBY)
        assert "order 7" in c.chubby(*outer, "who", KEY).stdout and has_no_keys(c)
        for status, *words in (75, "--try"), (9, "--timeout", "1", "-E", "9"), (64,):
            r = c.chubby(*outer, "lock", "--ephemeral", *words, KEY, "--", "true", check=False)
            assert r.returncode == status, r
        r = c.chubby("lock", "--ephemeral", KEY + "s/1", "--", "true", check=False)
        assert r.returncode == 2 and "mkdir" in r.stderr, r
        cells.wait_for("the node to disappear", lambda: has_no_keys(c))
