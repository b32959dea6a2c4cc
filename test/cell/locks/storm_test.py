"""Every feature of locks, from many clients, while masters are killed.

usage: storm_test.py [--kills N] [--clients N] [--seed N]
"""
import argparse
import os
import random
import time

from lib import cell as cells
from lib import history as histories
from lib.storm import LOCKS, everybody_goes_on, judge, start_clients, stop_clients, tell

EVERY_SO_MANY_TWO = 4           # of the kills, each such takes another replica with the master
WITNESSED_LEAST = 0.1           # of the grants; the others hardly waited, or after a cancel
KILLS_FOR_ALL = 10              # in a shorter run not every feature has its turn


def kill_once(c, rng, two):
    """kill -9 of the master, and of one more; returns once all are back."""
    victims = [c.wait_master()]
    if two:
        victims.append(rng.choice([i for i in range(1, 6) if i != victims[0]]))
    old = {i: c.pid(i) for i in victims}
    for i in victims:
        c.kill(i)
    return old


def all_back(c, old):
    return all(c.pid(i) != pid for i, pid in old.items()) and all(
        r["state"] in ("master", "follower") for r in c.status()["replicas"])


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


def storm(arguments):
    rng = random.Random(arguments.seed)
    with cells.Cell() as c:
        directory = os.path.join(c.data, "histories")
        clients = start_clients(c, arguments.clients, directory, arguments.seed)
        progress = histories.Progress(directory)
        sampler = histories.Sampler(c.servers)
        began = time.monotonic()
        try:
            everybody_goes_on(progress, arguments.clients)
            for k in range(arguments.kills):
                rest(rng)
                old = kill_once(c, rng, two=k % EVERY_SO_MANY_TWO == EVERY_SO_MANY_TWO - 1)
                everybody_goes_on(progress, arguments.clients)
                cells.wait_for("the return of the dead", lambda: all_back(c, old), 20)
                gone = [i for i, p in enumerate(clients) if p.poll() is not None]
                assert not gone, f"clients {gone} gave up"
        finally:
            samples = sampler.stop()
            complaints = stop_clients(clients)
            progress.close()
            for complaint in complaints:
                print(f"     {complaint}", flush=True)
        seconds = time.monotonic() - began
        history, figures = judge(c, arguments.clients, directory, samples, LOCKS, complaints)
        tell(f"{arguments.kills} kills", figures, seconds)
        assert figures["witnessed"] > WITNESSED_LEAST * figures["grants"], "the queue was not seen"
        if arguments.kills >= KILLS_FOR_ALL:
            all_was_used(history, figures)
        c.wait_alike()


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--kills", type=int, default=20)
    parser.add_argument("--clients", type=int, default=16)
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 30))
    arguments = parser.parse_args()
    print(f"     repeat with: {os.path.basename(__file__)} --kills {arguments.kills} "
          f"--seed {arguments.seed}", flush=True)

    def test():
        """kill -9 of masters under clients that use every feature of locks"""
        storm(arguments)
    cells.run(test, only=())


if __name__ == "__main__":
    main()
