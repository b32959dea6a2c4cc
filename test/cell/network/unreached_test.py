"""A master that none of its clients reaches, though the other replicas do: one of those leads."""
import contextlib
import json
import subprocess

from lib import cell as cells
from lib.away import Away, chubby, wait_served
from lib.relay import Relay
from lib.replica import STEADY

REPLICAS = 3
# A master that has hardly begun stays: its clients may be on their way.
SETTLED_S = 11
# This is long enough for a master to test its clients twice, and well below a session's lease.
CUT_S = 8


class Cell(Away):
    """Clients reach each replica by a relay of its own, where the cell says that it is."""

    def __init__(self, stack):
        first = cells.free_base(REPLICAS)
        stack.callback(cells.release_base, first)
        super().__init__(lambda i, _: f"127.0.0.1:{first + i}", REPLICAS, STEADY)
        self.relays = {i: stack.enter_context(Relay(self.port(i), first + i))
                       for i in range(1, REPLICAS + 1)}
        self.servers = ",".join(f"127.0.0.1:{first + i}" for i in self.relays)
        self.direct = ",".join(f"127.0.0.1:{self.port(i)}" for i in self.relays)

    def leads(self):
        """The master, as the replicas say that are asked directly; None: there is none."""
        status = json.loads(chubby(self.direct, "status", "--json").stdout or "{}")
        return status["master"]["id"] if status.get("master") else None

    def settled(self):
        """The master, when it has been that for a while."""
        wait_served(self.servers)
        leads = self.wait_whole()
        self.stays(leads, SETTLED_S)
        return leads

    def stays(self, master, seconds):
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.daemons[0].wait(seconds)
        assert self.leads() == master, f"replica {self.leads()} leads, not {master}"


def writer(servers, number):
    return subprocess.Popen([cells.WORKER, "--servers", servers, "--id", str(number), "--seconds",
                             "600", "--mode", "own"], stdout=subprocess.PIPE,
                            stderr=subprocess.PIPE, text=True)


def count(c, number):
    return int(chubby(c.direct, "cat", f"/ls/local/own-{number}").stdout.split()[0])


def all_are_cut_off():
    """all clients lose the master, and the replicas hear it: another one leads, and stays"""
    with contextlib.ExitStack() as stack, Cell(stack) as c:
        clients = [writer(c.servers, i) for i in range(3)]
        master = c.settled()
        c.relays[master].open.clear()
        new = cells.wait_for("another master", lambda: (m := c.leads()) != master and m, 15)
        before = [count(c, i) for i in range(3)]
        cells.wait_for("all clients to go on", lambda: all(
            count(c, i) > before[i] for i in range(3)), 20)
        c.relays[master].open.set()
        c.stays(new, SETTLED_S + 5)
        for p in clients:
            p.terminate()
        cells.finish(clients)


def one_is_cut_off():
    """one client loses the master, and another reaches it: the master stays"""
    with contextlib.ExitStack() as stack, Cell(stack) as c:
        far = writer(c.servers, 1)
        master = c.settled()
        near = writer(f"127.0.0.1:{c.port(master)}", 2)  # so it needs no relay
        cells.wait_for("the near client", lambda: chubby(
            c.direct, "cat", "/ls/local/own-2").returncode == 0)
        c.relays[master].open.clear()
        c.stays(master, CUT_S)
        c.relays[master].open.set()
        before = count(c, 1)
        cells.wait_for("the far client to go on", lambda: count(c, 1) > before, 20)
        for p in (far, near):
            p.terminate()
        cells.finish([far, near])


if __name__ == "__main__":
    cells.run(all_are_cut_off, one_is_cut_off)
