"""Waiters of semaphores and queues: order, isolation from stalled waiters, and cost."""
import asyncio
import contextlib
import os
import signal
import threading
import time

import world
import chubby
import chubby.aio
from chubby import _handle, _throttle
from world import Behind, path, wait_for

from lib import cases
from lib.cases import case

cases.share(lambda: world.running(replicas=1))
client = chubby.Client()

# The session of a stopped or killed waiter outlasts every wait of these tests.
LEASE = "--lease", "60"
IN_PYTHON = """
import sys, chubby
with chubby.Client(lease=60) as client, client.semaphore(sys.argv[1], 1) as hold:
    print(hold.token)
"""
SHOW_TOKEN = "--", "printenv", "CHUBBY_FENCING_TOKEN"
KINDS = "semaphore in C", "semaphore in Python", "queue"


def line(where):
    """Returns the owner of each call that waits in the master's line."""
    return client.lock(where).contenders()


class Scene(contextlib.ExitStack):
    """A full semaphore or an empty queue. Each waiter prints its token when it is served."""

    def __init__(self, kind):
        super().__init__()
        self.kind, self.path = kind, path()
        if kind != "queue":
            self.semaphore = client.semaphore(self.path, 1)
            self.semaphore.acquire()

    def start(self):
        if self.kind == "semaphore in Python":
            process = world.python(IN_PYTHON, self.path)
        else:
            words = ("queue", "take") if self.kind == "queue" else ("lock", "--slots", "1")
            process = world.command(*words, *LEASE, self.path, *SHOW_TOKEN)
        self.enter_context(process)
        self.callback(process.kill)
        return process

    def join(self):
        count = len(line(self.path))
        process = self.start()
        wait_for("one more waiter", lambda: len(line(self.path)) > count)
        return process

    @contextlib.contextmanager
    def overtake(self):
        """Takes a slot or job past the first waiter, and frees enough for two at the end."""
        self.open(1)
        if self.kind == "queue":
            assert client.queue(self.path).get(timeout=cases.HANG_S) == b""
        else:
            self.semaphore.acquire()
        yield
        self.open(2)

    def open(self, waiters):
        if self.kind != "queue":
            self.semaphore.release()
            return
        for _ in range(waiters):
            client.queue(self.path).put(b"")


def served(process):
    return int(process.communicate(timeout=cases.HANG_S)[0])


def stop(process):
    process.send_signal(signal.SIGSTOP)
    os.waitpid(process.pid, os.WUNTRACED)


@case
def order():
    """waiters are served in the order of arrival, unless one takes longer than its timeout"""
    def is_in_order(kind):
        with Scene(kind) as scene:
            waiters = [scene.join() for _ in range(5)]
            scene.open(len(waiters))
            tokens = [served(waiter) for waiter in waiters]
            return tokens == sorted(tokens)

    for kind in KINDS:  # A busy machine can stall a waiter, which is then rightly overtaken.
        assert any(is_in_order(kind) for _ in range(5)), kind


@case
def stalled():
    """stopped and dead waiters are overtaken within their lease, and a resumed one is served"""
    for kind in KINDS:
        with Scene(kind) as scene:
            stopped = scene.join()
            stop(stopped)
            for _ in range(4):
                dead = scene.join()
                dead.kill()
                dead.wait()
            healthy = scene.join()
            start = time.monotonic()
            scene.open(3)
            served(healthy)
            served(scene.start())
            cases.within(3, time.monotonic() - start, "overtaking five waiters")
            stopped.send_signal(signal.SIGCONT)
            served(stopped)
            wait_for("an empty line", lambda: not line(scene.path))


@case
def overtaken():
    """a waiter that has missed its offer regains its place ahead of later ones"""
    def keeps_place(kind):
        with Scene(kind) as scene:
            first = scene.join()
            stop(first)
            with scene.overtake():
                later = scene.join()
                first.send_signal(signal.SIGCONT)
                wait_for("both", lambda: len(line(scene.path)) == 2)
            return served(first) < served(later)

    for kind in KINDS:
        assert any(keeps_place(kind) for _ in range(5)), kind


@case
def stalled_older_client():
    """a client that keeps the exclusive lock of the directory, as release 0.4 does, is overtaken"""
    for kind in KINDS:
        with Scene(kind) as scene:
            client.ensure_path(scene.path)
            with client.lock(scene.path):
                waiter = scene.join()
                scene.open(1)
                served(waiter)


@case
def cancelled():
    """cancelled waits leave the line at once, although their session lives on"""
    async def main(scene):
        async with chubby.aio.Client() as other:
            wait = other.queue(scene.path).take if scene.kind == "queue" \
                else other.semaphore(scene.path, 1).acquire
            tasks = [asyncio.ensure_future(wait()) for _ in range(10)]
            for count in 10, 0:
                await asyncio.get_running_loop().run_in_executor(
                    None, wait_for, f"{count} waiters",
                    lambda count=count: len(line(scene.path)) == count, 20)
                for task in tasks:
                    task.cancel()

    for kind in KINDS[1:]:
        with Scene(kind) as scene:
            asyncio.run(main(scene))


@case
def busy_loop():
    """the waiting tasks of a blocked event loop hold no slot, and do not block other clients"""
    async def main(scene):
        async with chubby.aio.Client() as other:
            async def enter():
                async with other.semaphore(scene.path, 1):
                    pass
            tasks = asyncio.gather(*(enter() for _ in range(30)))
            await asyncio.get_running_loop().run_in_executor(
                None, wait_for, "the tasks", lambda: len(line(scene.path)) == _throttle.ACTIVE_MAX)
            scene.open(1)
            served(scene.start())
            await tasks

    with Scene(KINDS[0]) as scene:
        asyncio.run(main(scene))


@case
def gathered():
    """any number of tasks may wait or try, with a bounded number of handles and threads"""
    async def main(where):
        async with chubby.aio.Client() as other:
            semaphore, queue = other.semaphore(where, 1), other.queue(path())
            handles = _handle.open_count()
            tasks = [asyncio.ensure_future(wait()) for wait in (semaphore.acquire, queue.take)
                     for _ in range(4000)]
            for timeout in 0, 0.05:
                assert not any(await asyncio.gather(*(
                    wait(timeout=timeout) for wait in (semaphore.acquire, queue.take)
                    for _ in range(1000))))
            assert not any(task.done() for task in tasks)
            assert _handle.open_count() - handles < 200 and threading.active_count() < 200
            for task in tasks:
                task.cancel()
            await asyncio.wait(tasks)
            queue, jobs = other.queue(path()), [b"%02d" % i for i in range(40)]
            for job in jobs:
                await queue.put(job)
            assert sorted(await asyncio.gather(*(queue.get() for _ in jobs))) == jobs

    with client.semaphore(path(), 1) as hold:
        asyncio.run(main(hold.path))


@cases.long_case
def crowd():
    """300 waiters cost few requests while they wait, and a bounded number for each handover"""
    def requests():
        time.sleep(2)  # This is longer than the interval at which a replica publishes its metrics.
        return world.cell.metrics(1)["requests_total"]

    for kind in KINDS:
        with Scene(kind) as scene:
            def enter(other, scene=scene):
                with other.semaphore(scene.path, 1) as hold:
                    return hold.token
            if kind == "semaphore in Python":
                clients = [scene.enter_context(chubby.Client(lease=60)) for _ in range(30)]
                results = [Behind(enter, other).result for other in clients * 10]
            else:
                results = [lambda p=p: served(p) for p in [scene.start() for _ in range(300)]]
            wait_for("all waiters", lambda: len(line(scene.path)) == 300, 120)
            first, second = requests(), requests()
            start = time.monotonic()
            scene.open(300)
            assert all(result() for result in results)
            took, each = time.monotonic() - start, (requests() - second) / 300
            print(f"     {kind}: {(second - first) / 2} requests/s idle, {each:.1f} for each "
                  f"handover, {took:.1f} s")
            # A job costs 12 requests here, because each is put and taken without cached handles.
            assert second - first < 300 and each < (16 if kind == "queue" else 12)


def completions(kind, has_crash_loop):
    """Counts what three workers do in 15 s, with one slot or with one job at a time."""
    where, end = path(), time.monotonic() + 15
    words = ("queue", "take") if kind == "queue" else ("lock", "--slots", "1")

    def work(_):
        count = 0
        with chubby.Client() as own:
            while time.monotonic() < end:
                if kind == "queue":
                    with own.queue(where).take():
                        time.sleep(0.2)
                    own.queue(where).put(b"")
                elif kind == "semaphore in Python":
                    with own.semaphore(where, 1):
                        time.sleep(0.2)
                else:
                    world.cell.chubby(*words, where, "--", "sleep", "0.2")
                count += time.monotonic() < end
        return count

    if kind == "queue":
        client.queue(where).put(b"")
    workers = Behind(world.together, 3, work)
    while has_crash_loop and time.monotonic() < end - 1:
        # With two healthy waiters ahead, the process dies long before it could be served.
        wait_for("two waiters", lambda: len(line(where)) >= 2)
        with world.command(*words, where, "--", "false") as process:
            time.sleep(0.1)
            process.kill()
        time.sleep(0.15)
    return sum(workers.result())


@cases.long_case
def crash_loop():
    """beside a waiter that dies four times a second, the others keep 70 % of their throughput"""
    for kind in KINDS:
        alone = Behind(completions, kind, False)
        beside = completions(kind, True)
        print(f"     {kind}: {beside} beside the crash loop, {alone.result()} alone")
        assert beside >= 0.7 * alone.result()
