"""Data directories that were put back to older copies: the others tell what is missing there."""
import os
import shutil

from lib import cases
from lib import cell as cells
from lib.cases import case
from lib.replica_files import aside, votes
from lib.replica import count, replica_status


def keep(c, *replicas):
    """Copies of the directories, made while their replicas are stopped."""
    c.stop(*replicas)
    for r in replicas:
        shutil.copytree(c.directory(r), c.directory(r) + ".old")
    c.allow_restarts()
    c.settle()


def put_back(c, *replicas):
    for r in replicas:
        shutil.rmtree(c.directory(r))
        os.rename(c.directory(r) + ".old", c.directory(r))


def put_back_unseen(c, *replicas):
    """As a snapshot of a whole virtual disk does: the files seem to be the same ones."""
    for r in replicas:
        for at, _, names in os.walk(c.directory(r) + ".old"):
            for name in names:
                old = os.path.join(at, name)
                now = os.path.join(c.directory(r), os.path.relpath(old, c.directory(r) + ".old"))
                # Files that are written in place keep the time at which they were made.
                with open(old, "rb") as source, open(now, "r+b") as to:
                    to.truncate(0)
                    shutil.copyfileobj(source, to)


def token(c):
    """That of a new holder."""
    r = c.chubby("lock", "--lock-delay", "0", "/ls/local/job", "--", "sh", "-c",
                 "echo $CHUBBY_FENCING_TOKEN")
    return int(r.stdout)


@case
def one_of_five():
    """a replica with an older directory is told what it lacks, and stays the member that it was"""
    with cells.Cell() as c:
        victim = c.master() % 5 + 1
        keep(c, victim)
        for i in range(20):
            c.chubby("put", "/ls/local/later", str(i))
        c.stop(victim)
        put_back(c, victim)
        c.allow_restarts()
        cells.wait_for("the copy to be noticed", lambda: count(c, victim, "is a copy, made at"))
        c.settle()
        # A new member would have set its files aside.
        assert not aside(c, victim), aside(c, victim)
        assert c.chubby("cat", "/ls/local/later").stdout.strip() == "19", \
            cases.violated("a write was lost")


@case
def one_and_one_away():
    """where not all others are there, the master makes the replica a new member after a while"""
    with cells.Cell() as c:
        master = c.wait_master()
        victim, away = master % 5 + 1, (master + 1) % 5 + 1
        keep(c, victim)
        c.chubby("put", "/ls/local/later", "written")
        c.stop(victim, away)
        put_back(c, victim)
        c.start(victim)
        c.wait_logged(victim, "admitted again; the files", seconds=60)
        cells.wait_for("its vote", lambda: votes(c, victim), 60, 0.1)
        c.stop(victim)
        c.allow_restarts()
        c.settle()
        assert len(aside(c, victim)) == 1, aside(c, victim)


@case
def two_of_three():
    """two of three replicas with older directories wait for the third one, and nothing is lost"""
    with cells.Cell(replicas=3) as c:
        keep(c, 1, 2)
        c.chubby("put", "/ls/local/later", "written")
        last = token(c)
        c.settle()
        c.stop(1, 2, 3)
        put_back(c, 1, 2)
        c.start(1, 2)
        for r in 1, 2:
            told = cells.wait_for("the replica to say whom it waits for", lambda at=r: (
                lambda s: s and "(not heard: 3)" in s.get("trouble", "") and s)(
                    replica_status(c, at)))
            assert "may have gone back" in told["trouble"], told
        assert c.master() is None
        c.stop(1, 2)
        c.allow_restarts()
        c.settle()
        assert c.chubby("cat", "/ls/local/later").stdout.strip() == "written", \
            cases.violated("a write was lost")
        assert token(c) > last, cases.violated("the token did not grow")


def stopped_by_two_histories(c):
    for r in 1, 2, 3:
        cells.wait_for("each replica to say why it stops", lambda at=r: (
            lambda s: s and "two histories" in s.get("trouble", ""))(replica_status(c, at)))
    assert c.master() is None


@case
def two_histories():
    """two of three virtual machines are put back, and go on; the third one ends that"""
    with cells.Cell(replicas=3) as c:
        keep(c, 1, 2)
        c.chubby("put", "/ls/local/day", "written")
        c.settle()
        c.stop(1, 2, 3)
        put_back_unseen(c, 1, 2)
        c.start(1, 2)
        cells.wait_for("the two to have a master", c.master)
        assert c.chubby("cat", "/ls/local/day", check=False).returncode == 2
        c.start(3)
        stopped_by_two_histories(c)
        told = c.chubby("doctor", check=False).stdout
        assert "stop all replicas: see" in told, told


def is_trimmed_above(c, replica, slot):
    return c.metrics(replica)["trimmed_slot"] > slot


def write_until_trimmed(c, replicas, slot):
    def trimmed():
        c.chubby("put", "/ls/local/filler", "x")
        return all(is_trimmed_above(c, r, slot) for r in replicas)
    cells.wait_for("the logs to be trimmed", trimmed, 60)


@case
def two_histories_trimmed():
    """the third one ends that too if no log reaches back to it, and its state is not replaced"""
    with cells.Cell(replicas=3, options=("--keep-slots", "2")) as c:
        keep(c, 1, 2)
        c.chubby("put", "/ls/local/day", "written")
        day = c.settle()[2]
        c.stop(1, 2, 3)
        put_back_unseen(c, 1, 2)
        c.start(1, 2)
        cells.wait_for("the two to have a master", c.master)
        write_until_trimmed(c, (1, 2), day["chosen"] + 10)
        c.start(3)
        stopped_by_two_histories(c)
        assert replica_status(c, 3)["chosen"] <= day["chosen"] + 10


@case
def all_go_back():
    """all virtual machines are put back: changes are lost, but no token is given again"""
    with cells.Cell(replicas=3) as c:
        keep(c, 1, 2, 3)
        c.chubby("put", "/ls/local/day", "written")
        last = [token(c) for _ in range(4)][-1]
        c.stop(1, 2, 3)
        put_back_unseen(c, 1, 2, 3)
        c.allow_restarts()
        c.settle()
        assert c.chubby("cat", "/ls/local/day", check=False).returncode == 2
        assert last < token(c) < 2 ** 53, cases.violated("the token did not grow")
