"""The examples that users copy share their tokens with the fence of `chubby fence install`."""
import contextlib
import os
import re
import sqlite3
import subprocess
import sys
import tempfile
from pathlib import Path

from lib import cell as cells
from lib.cases import case

SCRIPT = Path(cells.TOP, "deploy/fencing/sqlite.sql").read_text(encoding="utf-8")
LOCK, ALIAS = "/ls/berlin/counter", "/ls/local/counter"
INSTALLED = "INSERT INTO chubby_fence VALUES (?, ?)"
FENCED_WRITE = f"{cells.BUILD}/libchubby/examples/fenced_write"
LEGACY = ("INSERT INTO fences VALUES (?, ?) ON CONFLICT (lock) DO UPDATE "
          "SET token = excluded.token WHERE fences.token <= excluded.token")


def examples():
    """Yields a new database for each example, and a function that writes to it with a token."""
    page = Path(cells.TOP, "docs/any-language.md").read_text(encoding="utf-8")
    counter = re.search(r"(?ms)^```python\n(.*?)^```", page)[1]
    for command in [sys.executable, "-c", counter, "db"], [FENCED_WRITE, "db", "name", "value"]:
        with tempfile.TemporaryDirectory() as room, \
                contextlib.closing(sqlite3.connect(f"{room}/db", isolation_level=None)) as db:
            def writes(token, command=command, room=room):
                env = dict(os.environ, PATH=os.path.dirname(cells.CHUBBY), CHUBBY_LOCK_PATH=ALIAS,
                           CHUBBY_FENCE_NAME=LOCK, CHUBBY_FENCING_TOKEN=str(token))
                r = subprocess.run(command, cwd=room, env=env, capture_output=True, text=True,
                                   check=False)
                assert r.returncode == 0 or re.search("refused|somebody else", r.stderr), r.stderr
                return r.returncode == 0

            if command[0] == FENCED_WRITE:
                db.executescript(SCRIPT)
            yield db, writes


def passes(db, statement, token, lock=LOCK):
    try:
        db.execute(statement, (lock, token))
    except sqlite3.IntegrityError:
        return False
    return True


@case
def not_installed():
    """the example in C writes nothing without the fence, and names the command that installs it"""
    with tempfile.TemporaryDirectory() as room:
        r = subprocess.run([FENCED_WRITE, "db", "name", "value"], cwd=room, capture_output=True,
                           env={"CHUBBY_FENCE_NAME": LOCK, "CHUBBY_FENCING_TOKEN": "5"}, text=True,
                           check=False)
        assert r.returncode == 1 and "chubby fence install sqlite:db" in r.stderr, r


@case
def installed():
    """an example and another user of the installed fence reject each other's stale tokens"""
    for db, writes in examples():
        db.executescript(SCRIPT)
        assert passes(db, INSTALLED, 5)
        assert not writes(4) and writes(5) and writes(6)
        assert not passes(db, INSTALLED, 5)


@case
def legacy_tokens():
    """tokens in the table of the earlier examples still count, and old programs are fenced too"""
    for name, other in (LOCK, None), (ALIAS, None), (LOCK, 3), (ALIAS, 3), (LOCK, 7), (ALIAS, 7):
        for db, writes in examples():
            db.execute("CREATE TABLE fences (lock TEXT PRIMARY KEY, token BIGINT NOT NULL)")
            assert passes(db, LEGACY, 5, name)
            if other:
                db.executescript(SCRIPT)
                assert passes(db, INSTALLED, other)
            assert not writes(max(5, other or 0) - 1) and writes(8)
            assert not passes(db, LEGACY, 5, name) and passes(db, LEGACY, 9, name)
            assert not writes(8)
