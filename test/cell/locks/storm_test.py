"""Every feature of locks, from many clients, while masters are killed.

usage: test/cell/run storm [--kills N] [--clients N] [--seed N]
"""
import os
import random
import time

from lib import cases
from lib import cell as cells
from lib import history as histories
from lib.cases import case
from lib.storm import LOCKS, everybody_goes_on, judge, start_clients, stop_clients, tell

KILLS = cases.option("kills", 12, nightly=20)
CLIENTS = cases.option("clients", 16)
EVERY_SO_MANY_TWO = 4           # of the kills, each such takes another replica with the master
WITNESSED_LEAST = 0.1           # of the grants; the others hardly waited, or after a cancel
KILLS_FOR_ALL = 10              # in a shorter run not every feature has its turn


def kill_once(c, rng, two):
    """kill -9 of the master, and of one more."""
    victims = [c.wait_master()]
    if two:
        victims.append(rng.choice([i for i in range(1, 6) if i != victims[0]]))
    c.kill(*victims)


def rest(rng):
    """The next kill comes at no particular moment of what the cell does."""
    until = time.monotonic() + rng.uniform(0, 0.3)
    cells.wait_for("a moment", lambda: time.monotonic() > until)


def all_was_used(history, figures):
    """Every feature, and it brought each of its documented results."""
    used = {claim.how for claim in history.held()}
    assert used >= {"wait", "try", "deadline", "poison", "close", "convenient", "misuse",
                    "multi", "take", "all", "bound", "async"}, used
    assert figures["refusals"].keys() >= {"BUSY", "DEADLINE_EXCEEDED", "CANCELLED"}
    assert set(history.checks) == {(True, "OK"), (False, "SEQUENCER_INVALID")}


@case
def storm():
    """kill -9 of masters under clients that use every feature of locks"""
    rng = random.Random(cases.seed())
    with cells.Cell(lease_ms=cells.SHORT_LEASE_MS) as c:
        directory = os.path.join(c.data, "histories")
        clients = start_clients(c, CLIENTS, directory, cases.seed())
        progress = histories.Progress(directory)
        sampler = histories.Sampler(c.servers)
        began = time.monotonic()
        try:
            everybody_goes_on(progress, CLIENTS)
            for k in range(KILLS):
                rest(rng)
                kill_once(c, rng, two=k % EVERY_SO_MANY_TWO == EVERY_SO_MANY_TWO - 1)
                everybody_goes_on(progress, CLIENTS)
                c.wait_whole()
                gone = [i for i, p in enumerate(clients) if p.poll() is not None]
                assert not gone, f"clients {gone} gave up"
        finally:
            samples = sampler.stop()
            complaints = stop_clients(clients)
            progress.close()
            for complaint in complaints:
                print(f"     {complaint}", flush=True)
        seconds = time.monotonic() - began
        history, figures = judge(c, CLIENTS, directory, samples, LOCKS, complaints)
        tell(f"{KILLS} kills", figures, seconds)
        assert figures["witnessed"] > WITNESSED_LEAST * figures["grants"], "the queue was not seen"
        if KILLS >= KILLS_FOR_ALL:
            all_was_used(history, figures)
        c.settle()
