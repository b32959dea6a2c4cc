"""Shared and exclusive clients on one lock: nothing overlaps that must not, nobody starves, FIFO.

usage: test/cell/run mixed [--seconds N] [--clients N] [--seed N]
"""
import os
import threading

from lib import cell as cells
from lib import history as histories
from lib import cases, storm
from lib.cases import case

SECONDS = cases.option("seconds", 20.0)
CLIENTS = cases.option("clients", 32)
# Waits are spread by luck alone: who draws long holds before him waits longer.
LONGEST_WAIT_OF_MEAN = 6
FEWEST_OF_MOST = 0.5            # grants of one client and of another
WITNESSED_LEAST = 0.8           # of the grants


def groups_of_readers(history):
    """How many shared holders the cell let in at once, at most."""
    groups = {}
    for claim in history.held():
        if claim.mode == "s":
            groups[claim.grant[0]] = groups.get(claim.grant[0], 0) + 1
    return max(groups.values(), default=0)


@case
def mixed():
    """many clients on one lock in both modes: no forbidden overlap, FIFO, nobody starves"""
    with cells.Cell() as c:
        directory = os.path.join(c.data, "histories")
        clients = storm.start_clients(c, CLIENTS, directory, cases.seed(), "--mixed")
        progress = histories.Progress(directory)
        sampler = None
        try:
            storm.everybody_goes_on(progress, CLIENTS)
            sampler = histories.Sampler(c.servers)
            threading.Event().wait(SECONDS)
            assert all(p.poll() is None for p in clients), "a client gave up"
        finally:
            samples = sampler.stop() if sampler else []
            complaints = storm.stop_clients(clients)
            progress.close()
            for complaint in complaints:
                print(f"     {complaint}", flush=True)
        history, figures = storm.judge(c, CLIENTS, directory, samples, 1, complaints, calm=True)
        storm.tell("calm", figures, SECONDS)
        print(f"     {figures['grants'] / SECONDS:.0f} grants/s, largest group of "
              f"readers {groups_of_readers(history)}")
        assert not figures["refusals"] and figures["jeopardies"] == 0, figures
        assert figures["witnessed"] > WITNESSED_LEAST * figures["grants"], "queue not seen"
        assert groups_of_readers(history) > 1, "no two readers were let in together"
        assert figures["fewest_grants"] > FEWEST_OF_MOST * figures["most_grants"], figures
        # A time in which nobody is served, as during a slow write, is unfair to nobody.
        longest_s = figures["longest_wait_s"] - figures["longest_gap_of_all_s"]
        cases.within(LONGEST_WAIT_OF_MEAN * figures["mean_wait_s"], longest_s, "the longest wait")
