"""Damaged files of a replica that was stopped: a damaged state heals by itself."""
import os
import resource
import shutil
import signal
import subprocess

from lib import cases, processes
from lib import cell as cells
from lib.cases import case
from lib.replica_files import aside, flip, path, votes
from lib.replica import back, count, newest, replica_status

# The log is trimmed soon, and state and log meet again only in another replica's state.
TRIMMED = ("--keep-slots", "100")
INSTALLS = "restarting to install it"


def churn(c, commands):
    cells.finish([c.worker(1, 600, "flood", "--count", str(commands), "--threads", "3")])


def trim(c):
    """Until no log reaches back to the first slot."""
    def trimmed():
        churn(c, 1000)
        # A follower that fell behind so short a log takes a snapshot, and starts anew for it.
        c.settle()
        # The first slot of a new cell has no row, and counts as trimmed from the beginning.
        return all(c.metrics(r)["trimmed_slot"] > 1 for r in range(1, 6))
    cells.wait_for("the logs to be trimmed", trimmed, 60)


def heals(c, victim, damage):
    """The victim is stopped, damaged and started; the others serve meanwhile."""
    c.stop(victim)
    damage()
    c.chubby("put", "/ls/local/meanwhile", "written")
    target = newest(c)
    c.allow_restarts()
    back(c, victim, target)
    c.settle()


@case
def replayed():
    """a damaged state is made anew from a log that reaches back to the first slot"""
    with cells.Cell() as c:
        churn(c, 500)
        victim = c.master() % 5 + 1
        c.settle()
        heals(c, victim, lambda: flip(path(c, victim, "state.db")))
        kept = aside(c, victim)
        assert len(kept) == 1 and "state.db" in next(iter(kept.values())), kept
        assert count(c, victim, "the state is rebuilt") == 1, c.log(victim)
        assert count(c, victim, "fetching a snapshot") == 0
        # It is named for as long as the directory is there.
        assert c.metrics(victim)["damage_set_aside"] == 1
        assert next(iter(kept)) in replica_status(c, victim)["trouble"]
        shutil.rmtree(os.path.join(c.data, str(victim), next(iter(kept))))
        heals(c, victim, lambda: None)
        assert c.metrics(victim)["damage_set_aside"] == 0
        assert "trouble" not in replica_status(c, victim)
        # A second damage, of a master that is.
        victim = c.master()
        heals(c, victim, lambda: os.unlink(path(c, victim, "state.db")))


@case
def fetched():
    """behind a trimmed log it votes without a state, takes another replica's, and is equal again"""
    with cells.Cell(options=TRIMMED) as c:
        trim(c)
        victim = c.master() % 5 + 1
        c.settle()
        before = count(c, victim, INSTALLS)
        heals(c, victim, lambda: flip(path(c, victim, "state.db")))
        assert count(c, victim, "votes, and takes the state of another one") == 1
        assert count(c, victim, INSTALLS) == before + 1
        assert processes.name_of(c.pid(victim)) == "chubbyd", "the restart has renamed it"
        assert len(aside(c, victim)) == 1, aside(c, victim)
        churn(c, 100)
        c.settle()


@case
def majority():
    """three of five with a damaged state vote: the cell goes on, and all are healed"""
    with cells.Cell(options=TRIMMED) as c:
        trim(c)
        c.settle()
        master = c.wait_master()
        victims = [(master + i) % 5 + 1 for i in range(3)]
        c.stop(*victims)
        for v in victims:
            flip(path(c, v, "state.db"))
        before = {v: count(c, v, INSTALLS) for v in victims}
        c.allow_restarts()
        for v in victims:
            cells.wait_for("the state to be taken", lambda: count(
                c, v, INSTALLS) == before[v] + 1, 30, 0.1)
        c.chubby("put", "/ls/local/after", "written")
        c.settle()


def flip_text(file, text):
    """A bit of it, in place: the replica that has the file open is not told."""
    with open(file, "r+b") as f:
        at = f.read().index(text)
        f.seek(at)
        byte = f.read(1)[0]
        f.seek(at)
        f.write(bytes([byte ^ 4]))


@cases.nightly_case
def running():
    """damage under a running replica is found: a state is written anew, a log is told of"""
    with cells.Cell() as c:
        text = b"neither short nor found anywhere else"
        c.chubby("put", "/ls/local/text", text.decode())
        c.settle()
        master = c.wait_master()
        state, log = master % 5 + 1, (master + 1) % 5 + 1
        # A stop leaves all of it in the main files.
        # An entry that comes after it, as of an election, would write the damaged page anew.
        for _ in range(5):
            before = c.settle()[0]["revision"]
            c.stop(state, log)
            c.allow_restarts()
            if c.settle()[0]["revision"] == before:
                break
        flip_text(path(c, state, "state.db"), text)
        flip_text(path(c, log, "log.db"), text)
        # In pieces, with a pause of 8 seconds after each.
        cells.wait_for("the state to be written anew", lambda: count(
            c, state, "the state is rewritten\n") == 1, 120, 0.5)
        cells.wait_for("the log to be told of", lambda: count(
            c, log, "replace its disk") == 1, 120, 0.5)
        kept = aside(c, state)
        assert len(kept) == 1 and "state.db" in next(iter(kept.values())), kept
        assert not aside(c, log)
        for replica, found in {state: "state.db", log: "log.db"}.items():
            status = cells.wait_for("the status to tell", lambda at=replica: (
                lambda r: r if r and "trouble" in r else None)(replica_status(c, at)), 10, 0.1)
            assert status["state"] in ("follower", "master") and found in status["trouble"], status
        # They are published when something else is new, too.
        cells.wait_for("the metrics to tell", lambda: c.metrics(state)["damage_set_aside"] == 1
                       and c.metrics(log)["log_damaged"] == 1, 10, 0.1)
        c.chubby("put", "/ls/local/text", "after it")
        c.settle()
        # The new file is whole.
        heals(c, state, lambda: None)
        assert count(c, state, "the state is rebuilt") == 0


@case
def lost():
    """a damaged log or promise: the replica says what it found, and comes back with a new start"""
    with cells.Cell() as c:
        for name, found in {"log.db": "log.db", "promise": "promise file"}.items():
            churn(c, 500)
            victim = c.master() % 5 + 1
            c.settle()
            before = len(aside(c, victim))
            heals(c, victim, lambda: flip(path(c, victim, name)))
            assert found in c.log(victim), c.log(victim)
            assert count(c, victim, "admitted again; the files of before are in") > 0
            kept = aside(c, victim)
            assert len(kept) == before + 1 and name in kept[max(kept)], kept
            cells.wait_for("its vote", lambda: votes(c, victim), 30, 0.1)


@case
def forgotten():
    """three of five with a damaged log: the cell stops, and all replicas say what to do"""
    with cells.Cell() as c:
        churn(c, 500)
        c.settle()
        master = c.wait_master()
        victims = [(master + i) % 5 + 1 for i in range(3)]
        c.stop(*victims)
        for v in victims:
            flip(path(c, v, "log.db"))
        c.allow_restarts()
        for replica in range(1, 6):
            cells.wait_for("the replica to say so", lambda at=replica: count(
                c, at, "3 of 5: a majority of the replicas lost its Paxos state") > 0, 30, 0.1)
        c.wait_status("the master's lease to expire", lambda s: s["master"] is None, cases.HANG_S)
        for replica in range(1, 6):
            told = replica_status(c, replica)["trouble"]
            assert ("log.db" if replica in victims else "restore a backup") in told, told


@case
def no_room():
    """a replica that lost its memory asks for its one new start when its disk has room for it"""
    def small_disk():
        signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
        resource.setrlimit(resource.RLIMIT_FSIZE, (8192, resource.RLIM_INFINITY))
    with cells.Cell(replicas=3) as c:
        c.stop(3)
        os.unlink(path(c, 3, "promise"))
        c.start(3, preexec_fn=small_disk, stderr=subprocess.PIPE, text=True)
        p = c.running[3]
        assert any("takes no writes" in line for line in p.stderr), "it ended"
        resource.prlimit(p.pid, resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY,) * 2)
        assert any("admitted again; the files" in line for line in p.stderr), "it ended"
        c.settle()
