"""The cache in libchubby, against real cells. cache_library*.c have the details."""
import json
import os
import subprocess
import time

from lib import cell as cells
from lib import cases, events
from lib.cases import case

PROGRAM = os.path.join(cells.BUILD, "test", "cell", "cache_library")


def alone(mode: str, **environment: str) -> None:
    """Runs the program with one replica, so that no failover empties its cache."""
    with cells.Cell(replicas=1) as c:
        def gone(session: str) -> None:
            cells.wait_for("the end of the session", lambda: all(
                str(s["session"]) != session
                for s in json.loads(c.chubby("sessions", "--json").stdout)["sessions"]), 60, 0.2)

        events.drive(mode, dict(c.env, **environment), PROGRAM, chubby=c.chubby, gone=gone,
                     pause=lambda seconds: time.sleep(float(seconds)))


@case
def files() -> None:
    """contents and metadata come from copies and are never old; the state of a lock is asked"""
    alone("files")


@case
def names() -> None:
    """listings and absence come from copies; a drop between two pages spoils a listing"""
    alone("names")


@case
def refusals() -> None:
    """no copy answers a read that the library or the master would refuse"""
    alone("refusals")


@case
def named() -> None:
    """the name of the cell and "local" share a copy, and its invalidation"""
    with cells.Cell(replicas=1, name="tree") as c:
        events.drive("named", c.env, PROGRAM)


@case
def rights() -> None:
    """a client that loses the right to read gets no answer from its copies and spare handles"""
    with cells.Cell(replicas=1, tls=True) as c:
        guest = c.certificate("guest")
        c.chubby("mkdir", "/ls/local/d")
        c.chubby("put", "/ls/local/d/a", "one")
        events.drive("rights", dict(c.env, CHUBBY_TLS=guest), PROGRAM, chubby=c.chubby)


@case
def rarely() -> None:
    """a program that reads rarely, takes locks, or has no cache asks for no copy and no lease"""
    alone("rarely")


@case
def limit() -> None:
    """copies stay within the limit, and a file that does not fit asks for none"""
    alone("limit", CHUBBY_CACHE_BYTES="16KiB")


@case
def handles() -> None:
    """to open, read and close a warm file sends nothing, and each such handle is like a new one"""
    alone("handles")


@case
def rests() -> None:
    """spare handles are closed with the cache lease, and do not make a session expire"""
    alone("rests")


@case
def silent() -> None:
    """1,000 warm reads of all kinds send no message, and make no system call but for the time"""
    cases.needs("strace")
    with cells.Cell(replicas=1) as c:
        trace = os.path.join(c.data, "trace")
        subprocess.run(["strace", "-o", trace, PROGRAM, "silent"], env=c.env, check=True,
                       timeout=120)
        with open(trace, encoding="ascii") as f:
            warm = f.read().split("getppid(")[-2].splitlines()[1:]
        # Some machines have no clock that can be read without the kernel.
        calls = [line for line in warm if not line.startswith("clock_gettime(")]
        assert not calls, calls[:10]


@case
def threads() -> None:
    """no thread reads an old value while others read, write and evict"""
    alone("threads")


@case
def disconnect() -> None:
    """a disconnect waits for threads that are in the cache, with a copy or without one"""
    alone("disconnect")


@case
def cancelled() -> None:
    """a thread that is cancelled at once, in the middle of a warm read, finishes that read"""
    alone("cancelled")
