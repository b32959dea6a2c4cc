"""For cells whose members change: who votes, new machines, and clients that work meanwhile."""
import json
import os
import subprocess
import time

from lib import cases
from lib import cell as cells
from lib import history as histories
from lib import storm


def members(c):
    """By their numbers; {} while there is no master."""
    r = c.chubby("member", "--json", check=False)
    return {m["replica"]: m for m in json.loads(r.stdout)} if r.returncode == 0 else {}


def wait_voters(c, *wanted):
    """Until these are all members, and each of them votes."""
    cells.wait_for(f"the voters {wanted}", lambda: dict.fromkeys(wanted, True) == {
        i: m["voting"] for i, m in members(c).items()}, 60)


def wait_admitted(c, *machines):
    """With a new disk: from then on they have no vote, until they have caught up."""
    for i in machines:
        c.wait_logged(i, "admitted as replica", seconds=60)


def replace(c, replica, machine):
    """Starts a new member on that machine, in the place of the replica. Returns its number."""
    r = json.loads(c.chubby("member", "replace", str(replica), c.clients_at(machine),
                            c.peers_at(machine), "--json").stdout)
    subprocess.run([*c.inside(machine), cells.CHUBBYD, "join", "--data", c.directory(machine),
                    "--from", r["from"], "--token", r["token"]],
                   check=True, capture_output=True, timeout=90)
    c.start(machine)
    return r["replica"]


def settle_without_errors(c):
    """A replica that finds a difference between the states logs an error."""
    c.settle()
    for i in c.running:
        assert cells.DIVERGED not in c.log(i), cases.violated(c.log(i))
        assert "ERROR" not in c.log(i), c.log(i)


class Busy:
    """Clients that use every feature of locks, and know the first machines only."""

    def __init__(self, machines, count, seed):
        self.machines, self.count = machines, count
        self.directory = os.path.join(machines.data, "histories")
        self.clients = storm.start_clients(machines, count, self.directory, seed)
        self.progress = histories.Progress(self.directory)
        self.sampler = histories.Sampler(machines.servers)
        self.began = time.monotonic()
        self.ended = False
        self.goes_on()

    def goes_on(self):
        storm.everybody_goes_on(self.progress, self.count)
        gone = [i for i, p in enumerate(self.clients) if p.poll() is not None]
        assert not gone, f"clients {gone} gave up"

    def end(self, what):
        self.ended = True
        samples = self.sampler.stop()
        complaints = storm.stop_clients(self.clients)
        self.progress.close()
        _, figures = storm.judge(self.machines, self.count, self.directory, samples,
                                 storm.LOCKS, complaints)
        storm.tell(what, figures, time.monotonic() - self.began)

    def abandon(self):
        if not self.ended:
            self.sampler.stop()
            print(*storm.stop_clients(self.clients), sep="\n")
