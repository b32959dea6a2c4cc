"""The package in threads that inherit their context, and in subinterpreters."""
import importlib.util
import subprocess
import sys

import world
from world import PATIENCE_S, path

from lib import cases
from lib.cases import case

cases.share(lambda: world.running(replicas=1))

START = """
import asyncio, chubby, contextvars, pickle, sys, threading
from concurrent.futures import InterpreterPoolExecutor, ThreadPoolExecutor
client, where, pool = chubby.Client(), sys.argv[1], ThreadPoolExecutor(1)
"""


def run(source, first=""):
    """The option is the default of free-threaded Python."""
    r = subprocess.run([sys.executable, "-X", "thread_inherit_context=1", "-c",
                        first + START + source, path()],
                       capture_output=True, text=True, timeout=PATIENCE_S, check=False)
    assert r.returncode == 0, (r.returncode, r.stderr)


@case
def later_holds():
    """a pool's thread that was started in one block works for the later ones too"""
    run("""
lock = client.lock(where)
for _ in range(3):
    with lock as hold:
        assert pool.submit(lambda: (lock.is_held, lock.token)).result() == (True, hold.token)
""")


@case
def pool_of_eventlet():
    """the threads of eventlet's pool do not keep the hold either"""
    if importlib.util.find_spec("eventlet") is None:
        raise cases.Skipped("eventlet is not installed")
    run("""
lock = client.lock(where)
for _ in range(2):
    with lock as hold:
        assert eventlet.tpool.execute(lambda: lock.token) == hold.token
""", first="import eventlet.tpool; eventlet.monkey_patch()")


@case
def slot_of_another_holder():
    """a job never gets the slot under which its thread was started, even in a derived context"""
    run("""
async def in_task():
    return slots.slot

slots = client.semaphore(where, 2)
with slots:
    pool.submit(int).result()
    with ThreadPoolExecutor(1) as other:
        other.submit(slots.acquire).result()
    for job in (lambda: slots.slot, lambda: slots.write(where + "-result", b""),
                lambda: contextvars.copy_context().run(lambda: slots.slot),
                lambda: asyncio.run(in_task()),
                lambda: asyncio.run(asyncio.to_thread(lambda: slots.slot))):
        assert isinstance(pool.submit(job).exception(), chubby.AmbiguousHold)
""")


@case
def block_of_another_holder():
    """a job that leaves a block does not release the hold under which its thread was started"""
    run("""
slots = client.semaphore(where, 2)
with slots as first, ThreadPoolExecutor(1) as other:
    pool.submit(int).result()
    second = other.submit(lambda: slots.__enter__()).result()
    error = pool.submit(slots.__exit__, None, None, None).exception()
    assert isinstance(error, chubby.AmbiguousHold) and first.is_held and second.is_held, error
""")


@case
def copies_on_purpose():
    """a context that is passed explicitly keeps its hold, and other variables are inherited"""
    run("""
def in_thread(**options):
    seen = []
    thread = threading.Thread(target=lambda: seen.append((own.get(), look())), **options)
    thread.start()
    thread.join()
    return seen[0]

def look():
    try:
        return slots.slot
    except chubby.AmbiguousHold:
        return None

slots, own = client.semaphore(where, 2), contextvars.ContextVar("own")
own.set("kept")
pool.submit(slots.acquire).result()
with slots as hold:
    assert in_thread() == ("kept", None)
    assert in_thread(context=contextvars.copy_context()) == ("kept", hold.slot)
    assert pool.submit(contextvars.copy_context().run, look).result() == hold.slot
    assert asyncio.run(asyncio.to_thread(look)) == hold.slot
""")


@case
def subinterpreters():
    """a new or a pickled client is refused there, and the main interpreter is not affected"""
    run("""
with client.lock(where) as hold:
    with InterpreterPoolExecutor(1) as others:
        for source in ("import chubby; chubby.Client()", "import chubby.aio; chubby.aio.Client()",
                       f"import pickle; pickle.loads({pickle.dumps(client)})"):
            error = others.submit(exec, source, {}).exception()
            assert isinstance(error, RuntimeError) and "subinterpreter" in str(error), error
        assert others.submit(chubby.shard_of, "key", 8).result() == chubby.shard_of("key", 8)
    assert client.check_sequencer(hold.sequencer)
""")
