"""Threads, tasks and executors share lock objects at random, while locks are revoked and sessions
expire. Work that a round leaves behind goes on during later holds, as that of a paused holder does.
"""
import asyncio
import collections
import concurrent.futures
import contextlib
import functools
import itertools
import random
import threading

import world
import chubby
from chubby import aio
from world import LONG, PATIENCE_S, Behind, path, silence, wait_for

from lib import cases
from lib.cases import case

ROUNDS = cases.option("rounds", 100000 if LONG else 1500)
ROUNDS_OF_A_SESSION = 5000
KINDS = "lock", "lock", "lock", "lock", "semaphore"
cases.share(lambda: world.running(world.cells.SHORT_LEASE_MS, replicas=1))


class Storage:
    """Has a fence and a counter for each fence name."""

    def __init__(self):
        self.mutex = threading.Lock()
        self.fences, self.values, self.accepted = (collections.Counter() for _ in range(3))

    def enter(self, name, token):
        if token < self.fences[name]:
            raise chubby.StaleToken(name)
        self.fences[name] = token

    def read(self, name, token):
        with self.mutex:
            self.enter(name, token)
            return self.values[name]

    def write(self, name, token, value):
        with self.mutex:
            self.enter(name, token)
            self.values[name] = value
            self.accepted[name] += 1


class Story:
    def __init__(self):
        self.storage, self.numbers, self.seen = Storage(), itertools.count(), collections.Counter()
        self.pool = concurrent.futures.ThreadPoolExecutor(3)
        self.left = collections.defaultdict(collections.deque)  # by the path of the lock
        self.rounds = 0

    def is_over(self):
        self.rounds = next(self.numbers)
        return self.rounds >= ROUNDS

    def look(self, source, own):
        """Returns the fence name and the token that work with this object sees."""
        found = source.fence_name, source.token
        assert found == own, cases.violated(f"the work of {own} has seen {found}")
        return found

    def begin(self, source, own):
        """Reads the counter, and returns the second half of the work, or None if it is refused."""
        with self.refusals():
            value = self.storage.read(*self.look(source, own))
            return functools.partial(self.finish, source, own, value + 1)

    def finish(self, source, own, value):
        with self.refusals():
            self.storage.write(*self.look(source, own), value)

    @contextlib.contextmanager
    def refusals(self):
        try:
            yield
        except (chubby.StaleToken, chubby.AmbiguousHold) as error:
            self.seen[type(error).__name__] += 1

    def finish_left(self, where):
        with contextlib.suppress(IndexError):
            self.left[where].popleft()()
            self.seen["left"] += 1

    @contextlib.contextmanager
    def losses(self):
        try:
            yield
        except (chubby.LockLost, chubby.SessionExpired, chubby.Unavailable, chubby.LockTimeout,
                chubby.OutcomeUnknown) as error:
            self.seen[type(error).__name__] += 1

    def thread_round(self, chance, lock):
        with lock as hold:
            own, source = (hold.fence_name, hold.token), chance.choice((hold, lock))
            run = chance.choice((lambda f, *a: f(*a), lambda *a: self.pool.submit(*a).result()))
            finish = run(self.begin, source, own)
            self.pool.submit(self.finish_left, lock.path).result()
            if chance.random() < 0.02:
                revoke(own[0])
                wait_for("the loss", lambda: not hold.is_held)
            if finish and hold.is_held:
                run(finish)
            elif finish:
                self.left[lock.path].append(finish)

    def thread(self, chance, locks):
        while not self.is_over():
            lock = chance.choice(locks)
            with self.losses():
                if chance.random() < 0.9:
                    self.thread_round(chance, lock)
                elif lock.acquire(timeout=0.001) or lock.is_held:  # The manual allows this.
                    assert lock.hold._ledger.handed.owner() is lock._caller()
                    lock.release()

    async def task_round(self, chance, lock):
        async def here(function, *arguments):
            return function(*arguments)

        loop = asyncio.get_running_loop()
        async with lock as hold:
            own, source = (hold.fence_name, hold.token), chance.choice((hold, lock))
            run = chance.choice((here, lambda *a: asyncio.ensure_future(here(*a)),
                                 functools.partial(loop.run_in_executor, self.pool)))
            finish = await run(self.begin, source, own)
            await loop.run_in_executor(self.pool, self.finish_left, lock.path)
            if finish and chance.random() < 0.02:
                try:
                    await loop.run_in_executor(None, revoke, own[0])
                    await asyncio.sleep(PATIENCE_S)
                finally:
                    self.left[lock.path].append(finish)
            if finish:
                await run(finish)

    async def task(self, chance, locks):
        while not self.is_over():
            with self.losses():
                await self.task_round(chance, chance.choice(locks))


def revoke(where):
    world.cell.chubby("revoke", "--yes", where, check=False)  # Its session may have expired.


def make(client, kind, where):
    if kind == "lock":
        return client.lock(where, lock_delay=0)
    return client.semaphore(where, 2, lock_delay=0)


@case
def shared_objects():
    """no work sees the token of another hold, and the fenced counters lose no update"""
    story, seeds = Story(), random.Random(cases.seed())
    places = [(kind, path()) for kind in KINDS]
    clients = [kind(lease=2, grace=1) for kind in (chubby.Client, aio.Client)]
    threads, tasks = ([make(client, *place) for place in places] for client in clients)
    chances = [random.Random(seeds.random()) for _ in range(8)]

    async def all_tasks():
        async with clients[1]:
            await asyncio.gather(*(story.task(chance, tasks) for chance in chances[:4]))

    with clients[0], story.pool:
        workers = [Behind(asyncio.run, all_tasks())]
        workers += [Behind(story.thread, chance, threads) for chance in chances[4:]]
        for count in range(50, ROUNDS + 50, 50):
            wait_for("more rounds", lambda: story.rounds >= min(count, ROUNDS) or any(
                worker.error for worker in workers), PATIENCE_S)
            if any(worker.error for worker in workers):
                story.numbers = itertools.count(ROUNDS)
                break
            # An object that has had a loss refuses strangers for ever, so new ones come.
            number = seeds.randrange(len(places))
            threads[number], tasks[number] = (make(client, *places[number]) for client in clients)
            if count % ROUNDS_OF_A_SESSION == 500:
                sessions = [client._session for client in clients]
                with silence():
                    wait_for("the expiry", lambda: all(session.is_over for session in sessions))
                story.seen["expiries"] += 1
        for worker in workers:
            worker.result()
    storage = story.storage
    print(ROUNDS, "rounds,", sum(storage.accepted.values()), "updates,", dict(story.seen))
    assert storage.values == storage.accepted, cases.violated("an update was lost")
    assert sum(storage.accepted.values()) > ROUNDS / 3
    assert all(story.seen[what] for what in ("LockLost", "left", "AmbiguousHold", "expiries"))
