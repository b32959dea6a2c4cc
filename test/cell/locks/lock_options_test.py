"""The options --timeout and --parents of the commands that take a lock."""
import subprocess
import time

from lib import cases
from lib import cell as cells
from lib.cases import case

KINDS = {"plain": ["lock"], "ephemeral": ["lock", "--ephemeral"], "slot": ["lock", "--slots", "2"],
         "once": ["lock", "--once-per", "1h"], "elect": ["elect"],
         "claim": ["claim", "--id", "run", "--for", "1m"]}
cases.side_by_side(3)


def words(kind, directory, *options):
    return [*KINDS[kind], *options, f"{directory}/{kind}", *([] if kind == "claim" else ["true"])]


def start_all(c, *options):
    return {kind: subprocess.Popen([cells.CHUBBY, *words(kind, "/ls/local", *options)], env=c.env,
                                   stdout=subprocess.DEVNULL) for kind in KINDS}


@case
def short_timeout():
    """a short timeout gets a free lock although the cell answers only after that time"""
    with cells.Cell(1, lease_ms=3000) as c:
        c.pause(1)
        began, jobs = time.monotonic(), start_all(c, "--timeout", "200ms")
        time.sleep(1)
        c.resume(1)
        statuses = {kind: job.wait(cases.HANG_S) for kind, job in jobs.items()}
        cases.assert_if_in_time(not any(statuses.values()), time.monotonic() - began, 2.5, statuses)


@case
def lost_quorum():
    """without a quorum, each command gives up within twice its timeout plus 13 seconds"""
    with cells.Cell(3, lease_ms=3000) as c:
        master = c.wait_master()
        for i in {1, 2, 3} - {master}:
            c.pause(i)
        began, jobs = time.monotonic(), start_all(c, "--timeout", "2")
        for kind, job in jobs.items():
            assert job.wait(cases.HANG_S) in (69, 75), kind
        cases.within(2 * 2 + 13, time.monotonic() - began, "giving up")
        print(f"the last command gave up after {time.monotonic() - began:.1f} s")


@case
def parents():
    """a missing directory is an error that names --parents, which creates it"""
    with cells.Cell(1) as c:
        for kind in KINDS:
            directory = f"/ls/local/for-{kind}/a/b"
            c.refuses(2, "add --parents", *words(kind, directory))
            assert c.chubby(*words(kind, directory, "--parents")).stderr == ""
            c.chubby("stat", directory)
        c.chubby("put", "/ls/local/file", "text")
        for kind in KINDS:
            assert c.chubby(*words(kind, "/ls/local/file/a", "-p"), check=False).returncode != 0
