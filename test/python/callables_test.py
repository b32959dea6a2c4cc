"""A function that the package calls runs under its lock or is refused, and it may fork."""
import asyncio
import contextlib
import io
import itertools
import queue

import world
import chubby
from chubby import aio
from world import PATIENCE_S, Behind, logged, path, raises

from lib import cases
from lib.cases import case

cases.share(lambda: world.running(replicas=1))
client = chubby.Client()


def generator(*_):
    yield


async def async_generator(*arguments):
    yield lambda: arguments  # A closure adds instructions before the start of the generator.


async def coroutine(*_):
    pass


DEFERRING = [generator, async_generator, coroutine, lambda: (c for c in "ab"),
             contextlib.contextmanager(generator), contextlib.asynccontextmanager(async_generator),
             lambda: contextlib.closing(generator()), lambda: async_generator().__anext__(),
             lambda: contextlib.nullcontext(contextlib.closing(generator()))]


def ordinary_results():
    started, async_started = generator(), async_generator()
    entered = contextlib.contextmanager(generator)()
    next(started)
    entered.__enter__()
    with raises(StopIteration):
        async_started.__anext__().send(None)
    return [None, io.StringIO(), contextlib.closing(io.StringIO()), contextlib.ExitStack(),
            iter([1]), generator, started, async_started, entered]


@case
def results_in_threads():
    """a body that has not run is refused and the lock is released; other results pass"""
    lock, slots, election = client.lock(path()), client.semaphore(path()), client.election(path())
    for call in lambda f: lock(f)(), lambda f: slots(f)(), election.run:
        for make in DEFERRING:
            with raises(TypeError, "without the lock"):
                call(lambda *_: make())
        for result in ordinary_results():
            assert call(lambda *_: result) is result
    assert not lock.contenders() and not election.contenders()


@case
def results_in_tasks():
    """the same holds in asyncio, where a task is an ordinary result"""
    async def main():
        async def deferring(*_):
            return make()

        async def ordinary(*_):
            return result

        async with aio.Client() as other:
            lock, slots = other.lock(path()), other.semaphore(path())
            for call in lambda f: lock(f)(), lambda f: slots(f)(), other.election(path()).run:
                for make in DEFERRING:
                    with raises(TypeError, "without the lock"):
                        await call(deferring)
                for result in [*ordinary_results(), asyncio.ensure_future(coroutine())]:
                    assert await call(ordinary) is result

    asyncio.run(main())


@case
def generator_functions():
    """a generator function is refused at once, wherever a function is accepted"""
    def uses(c):
        return itertools.product(
            [c.lock(path()), c.election(path()).run, c.shards(path(), 1).run, c.add_listener,
             c.data_watch(path()), lambda f: c.semaphore(path(), on_lost=f)],
            [generator, async_generator])

    async def main():
        for use, function in uses(aio.Client()):
            with raises(TypeError, "is a generator"):
                await use(function)

    for use, function in uses(client):
        with raises(TypeError, "is a generator"):
            use(function)
    asyncio.run(main())


@case
def hidden_generators():
    """a callback or a shard's function that only creates a generator is reported"""
    def hidden(*_):
        group.leave()
        return generator()

    async def async_hidden(*_):
        return hidden()

    async def listen(listener):
        asyncio.get_running_loop().set_exception_handler(
            lambda _, context: errors.put(str(context["exception"])))
        async with aio.Client() as other:
            other.add_listener(listener)
            while errors.empty():
                await other.ping(PATIENCE_S)

    for group, run in ((client.shards(path(), 1), lambda: group.run(hidden)),
                       (aio.Client().shards(path(), 1),
                        lambda: asyncio.run(group.run(async_hidden)))):
        with logged() as lines:
            Behind(run).result()
        assert any("returned a generator" in line for line in lines.queue)
    with raises(TypeError, "returned a generator"):
        client.data_watch(path())(hidden)
    for listener in hidden, async_hidden:
        errors = queue.Queue()
        Behind(asyncio.run, listen(listener)).result()
        assert "returned a generator" in errors.get()


FORKS = """
import chubby, multiprocessing, os, queue, subprocess, sys, threading, warnings
warnings.simplefilter("ignore", DeprecationWarning)
client, top, seen = chubby.Client(), sys.argv[1], queue.SimpleQueue()
def fork(_):
    threading.current_thread()  # Logging does this too.
    child = multiprocessing.get_context("fork").Process(target=int)
    child.start()
    child.join()
    exits = os.fork() or sys.exit(7)
    returns = os.fork()
    if returns:
        seen.put([child.exitcode, os.waitpid(exits, 0)[1] >> 8, os.waitpid(returns, 0)[1]])
client.add_listener(fork)
client.create(top)
print(seen.get())
client.remove_listener(fork)
client.lock(top, on_lost=fork).acquire()
subprocess.run([sys.argv[2], "revoke", "--yes", top], check=True, capture_output=True)
print(seen.get())
group = client.shards(top + "-shards", 1)
group.run(lambda shard: group.leave() or fork(shard))
print(seen.get())
"""


@case
def forks():
    """children of a listener, of on_lost and of a shard's function end with their own status"""
    out, errors = world.ended(world.python(FORKS, path(), world.cells.CHUBBY))
    assert out == "[0, 7, 0]\n" * 3 and "Traceback" not in errors, (out, errors)
