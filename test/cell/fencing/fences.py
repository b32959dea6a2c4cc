"""The storage of deploy/fencing, for tests."""
import contextlib
import functools
import glob
import importlib
import os
import re
import subprocess
import sys

from lib import cases
from lib.cell import CHUBBY, TOP

sys.path.append(os.path.join(TOP, "deploy", "fencing"))
storages = importlib.import_module("storages")


@contextlib.contextmanager
def started(kind):
    try:
        with storages.started(kind, CHUBBY) as storage:
            yield storage
    except storages.Missing as e:
        raise cases.Missing(str(e)) from None


def fails(why, function, *arguments):
    """Calls the function, which must fail with these words or this SQLSTATE."""
    try:
        function(*arguments)
    except Exception as e:
        assert why in f"{e} {getattr(e, 'pgcode', '')}", (why, e)
    else:
        raise AssertionError(f"no error \"{why}\" for {arguments}")


def another(s, *login):
    return type(s)(s.room, s.chubby).connect(*login)


def steps(s, script):
    """Returns the parts of a script that the storage commits one by one, as functions."""
    if isinstance(s, storages.Redis):
        return [lambda: s.run("FUNCTION", "LOAD", "REPLACE", script)]
    if isinstance(s, storages.Sqlite):
        return [lambda: s.db.executescript(f"BEGIN IMMEDIATE; {script} COMMIT;")]
    if isinstance(s, storages.Postgresql):
        return [lambda: s.run(script)]
    script = re.sub(r"(?m)^--.*", "", script)
    if "DELIMITER" in script:
        before, within, after = re.split(r"(?m)^DELIMITER .*", script)
        parts = [*before.split(";"), *within.split(" //\n"), *after.split(";")]
    else:
        parts = re.findall(r'(?:"[^"]*"|[^";])+', script)
    return [functools.partial(s.run, part) for part in parts if part.strip()]


def install_released(s, commit):
    """Installs the fence of an earlier release."""
    name = "redis.lua" if isinstance(s, storages.Redis) else f"{type(s).__name__.lower()}.sql"
    script = subprocess.run(["git", "show", f"{commit}:deploy/fencing/{name}"], cwd=TOP,
                            capture_output=True, text=True)
    if script.returncode != 0:
        raise cases.Missing("this needs the git history")
    for step in steps(s, script.stdout):
        step()


def install_older(s):
    """Installs the fence as it was before it knew the two names of a lock."""
    path, = glob.glob(f"{os.path.dirname(__file__)}/older/{type(s).__name__.lower()}.*")
    with open(path, encoding="utf-8") as f:
        for step in steps(s, f.read()):
            step()
