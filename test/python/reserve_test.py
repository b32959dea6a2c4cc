"""Runaway programs that restart, or run many times, leave the reserve to workers and leaders."""
import contextlib
import itertools

import world
import chubby
from world import PATIENCE_S, path, raises

from lib import cases
from lib.cases import case

names = itertools.count()

cases.share(lambda: world.running(replicas=1))


def until_full(grow):
    for count in range(5000):
        try:
            grow()
        except chubby.StorageFull:
            return count
    raise AssertionError("nothing was refused")


@contextlib.contextmanager
def full_cell(_):
    ballast = path()
    with chubby.Client() as client:
        for i in range(8):
            client.create(f"{ballast}/{i}", bytes(256 << 10), makepath=True)
    world.cell.chubby("capacity", "--size", "2M")
    try:
        yield
    finally:
        world.cell.chubby("capacity", "--auto")


@contextlib.contextmanager
def full_directory(top):
    world.cell.chubby("quota", top, "--nodes", "40")
    yield


def application():
    """Returns a directory with a lock, an election, and a queue that has never had a worker."""
    top = path()
    with chubby.Client() as client, client.lock(top + "/producer"):
        client.election(top + "/service", "old").run(lambda term: None)
        client.queue(top + "/jobs").set_retries(max_tries=5, pause=3600)
        for _ in range(40):
            client.queue(top + "/jobs").put(b"job")
    return top


def work(client, top, failures):
    jobs = client.queue(top + "/jobs")
    for _ in range(failures):
        with raises(KeyError), jobs.take(timeout=PATIENCE_S):
            raise KeyError
    with jobs.take(timeout=PATIENCE_S) as job:
        assert job.tries == 1


def assert_served(top):
    with chubby.Client() as client:
        election = client.election(top + "/service", "new")
        assert election.run(lambda term: election.leader()) == "new"
        with client.lock(top + "/key", ephemeral=True), client.lock(path()):
            pass
        work(client, top, failures=1)


def write_under_lock(client, top):
    (batch,) = (name for name in client.get_children(top + "/jobs") if name.startswith("batch-"))
    with client.lock(top + "/producer"):
        with raises(chubby.StorageFull):
            client.queue(top + "/jobs").put(b"job")
        return sum(until_full(lambda size=size: client.create(f"{top}/jobs/{batch}/{next(names)}",
                                                              bytes(size)))
                   for size in (4000, 1))


@case
def restarted_writer():
    """a writer that holds a lock stops neither leaders nor workers, even in its own session"""
    for full in full_cell, full_directory:
        top = application()
        with full(top):
            with chubby.Client() as first:
                written = write_under_lock(first, top)
                while written > 0:
                    with chubby.Client() as client:
                        written = write_under_lock(client, top)
                work(first, top, failures=1)
            assert_served(top)


@case
def failing_jobs():
    """the records of failed attempts do not use up a worker's allowance"""
    top = application()
    with full_cell(top), chubby.Client() as client:
        work(client, top, failures=25)


@case
def leaked_locks():
    """several programs that never release their ephemeral locks leave room for others"""
    for full, programs in (full_cell, 10), (full_directory, 3):
        top, holds = application(), []
        with full(top), contextlib.ExitStack() as clients:
            for _ in range(programs):
                client = clients.enter_context(chubby.Client())
                with raises(chubby.StorageFull):
                    for name in itertools.islice(names, 5000):
                        holds.append(client.lock(f"{top}/{name}", ephemeral=True))
                        holds[-1].acquire()
            assert_served(top)
