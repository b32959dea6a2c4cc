"""A replica whose state is wrong, as by bad memory, gives it up, and the cell goes on. The test
changes the memory of a running replica: a name in a client's session, on which nothing rests.
"""
import glob
import os
import subprocess
import tempfile

from lib import cell as cells
from lib.cases import case

TRY = os.path.join(cells.BUILD, "test", "cell", "try")
NAME = "a-client-whose-name-no-other-memory-holds"
SPOILT = "a-client-whose-name-is-wrong-by-a-few-bit"


def holds_name(memory, at):
    try:
        return os.pread(memory.fileno(), len(NAME), at) == NAME.encode()
    except OSError:  # the memory was given back
        return False


def spoil(c, replica):
    """Changes each place of the replica's memory that holds the name; their number."""
    pid, places = c.pid(replica), []
    with open(f"/proc/{pid}/maps") as maps, open(f"/proc/{pid}/mem", "r+b", 0) as memory:
        for line in maps:
            place, rights = line.split()[:2]
            if not rights.startswith("rw") or "[v" in line:
                continue
            begin, end = (int(x, 16) for x in place.split("-"))
            try:
                memory.seek(begin)
                data = memory.read(end - begin)
            except (OSError, ValueError):
                continue
            at = data.find(NAME.encode())
            while at >= 0:
                places.append(begin + at)
                at = data.find(NAME.encode(), at + 1)
        # Some places are free memory, which the replica may have used again since they were read.
        c.pause(replica)
        places = [at for at in places if holds_name(memory, at)]
        for at in places:
            os.pwrite(memory.fileno(), SPOILT.encode(), at)
        c.resume(replica)
    return len(places)


class Client:
    """It changes its session, and with that the row of the state that is spoilt."""

    def __init__(self, c):
        self.directory = tempfile.TemporaryDirectory()
        program = os.path.join(self.directory.name, NAME)
        os.symlink(os.path.abspath(TRY), program)
        self.process = subprocess.Popen([program, "/ls/local/state"], env=c.env, text=True,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self.process.stdout.readline() == "ready\n"

    def change(self):
        for form in ("acquire", "release"):
            self.process.stdin.write(form + "\n")
            self.process.stdin.flush()
            code = self.process.stdout.readline().split()[0]
            assert code == "OK", f"{form}: {code}"

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.stdin.close()
        self.process.wait(30)
        self.directory.cleanup()


def asides(c, replica):
    return glob.glob(os.path.join(c.data, str(replica), "damaged-*", "state.db"))


def one_is_wrong(of_master):
    with cells.Cell() as c, Client(c) as client:
        client.change()
        c.settle()
        master = c.wait_master()
        victim = master if of_master else master % 5 + 1
        old = c.pid(victim)
        assert spoil(c, victim) > 0
        client.change()
        cells.wait_for("the wrong state to be set aside", lambda: asides(c, victim), 20, 0.1)
        cells.wait_for("the replica's return", lambda: any(
            r["id"] == victim and r["state"] == "follower" for r in c.status()["replicas"]), 20)
        assert c.pid(victim) == old, "its process is another one"
        if of_master:
            assert c.wait_master() != victim
        client.change()
        c.settle()
        for other in range(1, 6):
            assert other == victim or not asides(c, other), f"replica {other} gave up its state"


@case
def master():
    """a master with a wrong state gives it up; another one leads"""
    one_is_wrong(True)


@case
def follower():
    """a follower with a wrong state gives it up; the master stays"""
    one_is_wrong(False)


def states_differ(c, replica):
    return c.metrics(replica)["states_differ"] == 1


@case
def nobody_knows():
    """two states, and no third one that tells which is right: both replicas say so"""
    with cells.Cell(3) as c, Client(c) as client:
        client.change()
        c.settle()
        master = c.wait_master()
        away, other = master % 3 + 1, (master + 1) % 3 + 1
        c.hold_restarts()
        c.kill(away)
        assert spoil(c, master) > 0
        client.change()
        cells.wait_for("both to say so",
                       lambda: states_differ(c, master) and states_differ(c, other))
        said = {r["id"]: r.get("trouble") or "" for r in c.status()["replicas"]}
        for i in (master, other):
            assert "no majority tells which is right" in said[i], said
        assert "no majority tells" in c.chubby("doctor", check=False).stdout
        assert c.wait_master() == master
        client.change()
        c.allow_restarts()
        cells.wait_for("the wrong state to be set aside", lambda: asides(c, master), 30, 0.1)
        c.wait_master(other_than=master)
        # The old master's log is spoilt too, and the restarted replica follows no new master for
        # one lease. So the cell may have no majority for longer than a try waits.
        c.settle()
        client.change()
        c.settle()
        assert not asides(c, other) and not asides(c, away)
        cells.wait_for("the metric to be taken back", lambda: not states_differ(c, other))
