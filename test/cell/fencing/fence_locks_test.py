"""The fence name of a lock, and files that know which lock guards them."""
import fcntl
import os
import pathlib
import re
import shlex
import subprocess
import sys
import tempfile

from lib import cell as cells
from lib.cases import case
from lib.cell import CHUBBY, TOP

JOB, DISK = "/ls/berlin/job", "/ls/berlin/disk"
SAY = "sh", "-c", 'echo "$CHUBBY_LOCK_PATH $CHUBBY_FENCE_NAME"'
EXAMPLE = sys.executable, os.path.join(TOP, "docs", "examples", "chubby_lock.py")


def under(*holds):
    """Returns the variables below nested locks; each hold is a name and a token, the outermost
    first. Earlier versions of `chubby lock` set these too."""
    *outer, inner = (f"1:x:2:{token}.0:{token}:1:{name}" for name, token in holds)
    return {"CHUBBY_SEQUENCER": inner, "CHUBBY_OUTER_SEQUENCERS": "\n".join(reversed(outer)),
            "CHUBBY_FENCING_TOKEN": str(holds[-1][1])}


class File:
    def __init__(self, room, name="count"):
        self.path, self.fence, self.name = (pathlib.Path(room, name + suffix)
                                            for suffix in ("", ".fence", ".fence-name"))

    def run(self, verb, env, *options, status=0, **how):
        r = subprocess.run([CHUBBY, "fence", verb, self.path, *map(str, options)], env=env,
                           input="new", capture_output=True, text=True, timeout=60, **how)
        assert r.returncode == status, r
        return r.stderr

    def refuses(self, status, words, env, *options):
        """Both verbs must refuse, and change nothing."""
        def state():
            return [x.read_bytes() if x.exists() else b""
                    for x in (self.path, self.fence, self.name)]

        before = state()
        for verb in "read", "write":
            assert words in self.run(verb, env, *options, status=status)
        assert state() == before

    def earlier_program_passes(self, token):
        """Passes the fence as programs do that know only FILE.fence, and read it strictly."""
        with open(self.fence, "r+b") as f:
            fcntl.flock(f, fcntl.LOCK_EX)
            stored = f.read()
            assert re.fullmatch(rb"[0-9]{20}\n", stored), stored
            if token >= int(stored):
                os.pwrite(f.fileno(), b"%020d\n" % token, 0)
            return token >= int(stored)

    def token(self):
        return int(self.fence.read_text())


@case
def names():
    """each command with a token gets the fence name, and a real inner lock lends no token"""
    with cells.Cell(replicas=1, name="berlin") as c:
        def said(*arguments):
            return c.chubby(*arguments, "--", *SAY).stdout.split()

        assert said("lock", "/ls/local/job") == ["/ls/local/job", JOB]
        assert said("lock", "--shared", JOB) == [JOB, JOB]
        assert said("lock", "/ls/local") == ["/ls/local", "/ls/berlin"]
        assert said("lock", "--slots", "1", "/ls/local/pool")[1] == "/ls/berlin/pool/slot-1"
        c.chubby("queue", "put", "/ls/local/queue", "work")
        for words in ("elect", "/ls/local/boss"), ("queue", "take", "/ls/local/queue"):
            path, name = said(*words)
            assert name == path.replace("/ls/local/", "/ls/berlin/") != path
        f = File(c.data)
        c.chubby("lock", "/ls/local/job", "--", CHUBBY, "fence", "write", str(f.path), stdin="1")
        assert f.name.read_text() == JOB + "\n"
        write = f'echo 2 | {shlex.quote(CHUBBY)} fence write {f.path} && echo "$CHUBBY_FENCE_NAME"'
        for inner in (CHUBBY, "lock"), EXAMPLE:
            token, name = c.chubby("lock", JOB, "--", "sh", "-c",
                                   'echo "$CHUBBY_FENCING_TOKEN"; exec "$@"', "sh", *inner,
                                   "/ls/local/disk", "--", "sh", "-c", write).stdout.split()
            assert (f.token(), name) == (int(token), DISK)


@case
def nested():
    """a file takes the token of its own lock, or refuses; never that of another lock"""
    with tempfile.TemporaryDirectory() as room:
        f, both = File(room), under((JOB, 5), (DISK, 9))
        f.refuses(64, "give --lock", both)
        f.refuses(64, "not under the lock", both, "--lock", "/ls/local/other")
        f.refuses(64, "full path", both, "--lock", "job")
        f.refuses(64, f"is that of {DISK}", both, "--lock", JOB, "--token", 9)
        f.run("write", both, "--lock", "/ls/local/job")
        assert (f.token(), f.name.read_text()) == (5, JOB + "\n")
        f.run("read", under((DISK, 6), (JOB, 7), ("/ls/berlin/third", 8)))
        assert f.token() == 7
        f.refuses(3, "5 is too old", both)
        f.refuses(3, "5 is too old", dict(both, CHUBBY_FENCING_TOKEN="5"))
        for env, *options in ((under((DISK, 9)),), (under(("/ls/paris/job", 9)),),
                              (both, "--lock", DISK), (both, "--token", 9),
                              ({}, "--lock", DISK, "--token", 9),
                              ({"CHUBBY_FENCE_NAME": DISK, "CHUBBY_FENCING_TOKEN": "9"},),
                              # An earlier `chubby lock` leaves the name of the outer lock.
                              (dict(under((DISK, 9)), CHUBBY_FENCE_NAME=JOB),)):
            f.refuses(64, f"guarded by the lock {JOB}", env, *options)
        f.run("write", {}, "--lock", "/ls/local/job", "--token", 10)
        f.run("write", under((JOB, 11), ("/ls/local/job", 99)))  # the second is of another cell
        assert f.token() == 11
        g = File(room, "shared twice")
        g.run("write", under((JOB, 5), (JOB, 5)))
        File(room, "two cells").refuses(64, "name the cell", under((JOB, 5), ("/ls/paris/job", 6)),
                                        "--lock", "/ls/local/job")


@case
def upgrade():
    """an earlier fence keeps its token, learns its lock, and still serves earlier programs"""
    with tempfile.TemporaryDirectory() as room:
        f = File(room)
        f.path.write_text("old")
        f.fence.write_text("00000000000000000050\n")
        f.refuses(3, "has seen 50", under((DISK, 49)))
        f.refuses(64, "give --lock", under((JOB, 49), (DISK, 60)))
        f.run("read", under((JOB, 50)), umask=0o077)
        assert f.name.read_text() == JOB + "\n" and f.name.stat().st_mode & 0o777 == 0o644
        for env, *options in ({}, "--token", 49), (under((JOB, 49), (DISK, 60)),):
            f.refuses(3, "has seen 50", env, *options)
        assert not f.earlier_program_passes(49) and f.earlier_program_passes(51)
        f.refuses(3, "has seen 51", under((JOB, 50)))
        f.run("write", {}, "--token", 52)
        assert not f.earlier_program_passes(51)


@case
def stored_names():
    """an unfinished name is none, a damaged one stops everybody, and a new fence forgets it"""
    with tempfile.TemporaryDirectory() as room:
        f, longest = File(room), "/ls/" + "c" * 63 + ("/" + "é" * 127 + "x") * 4
        f.run("write", under((JOB, 5)))
        for damaged in "job\n", f"{JOB}\nmore", f"{JOB}\0\n":
            f.name.write_text(damaged)
            f.refuses(1, "holds no name", under((JOB, 6)))
        f.name.write_text("/ls/berlin/j")
        f.run("write", under((JOB, 6)))
        assert f.name.read_text() == JOB + "\n"
        f.fence.unlink()
        f.run("write", under((longest, 1)))
        f.refuses(64, "guarded by", under((JOB, 7)))
        File(room, "x" * 249).run("read", under((JOB, 1)), status=2)  # no room for the suffix
