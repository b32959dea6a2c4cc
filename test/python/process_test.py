"""The package in its process: forks, signals, exits, threads and descriptors."""
import importlib.util
import os
import random
import signal
import socket
import subprocess
import sys
import tempfile

import world
import chubby
from world import LONG, PATIENCE_S, ended, path, python, together, wait_for

from lib import cases, ports
from lib.cases import case

cases.share(world.running)
client = chubby.Client()

FORKS = """
import chubby, multiprocessing, sys
client, top = chubby.Client(), sys.argv[1]
turn = client.lock(top + "/turn")
def work():
    assert not kept.is_held and not client.lock(kept.path).acquire(blocking=False)
    for _ in range(5):
        with turn:
            client.set(turn.path, client.get(turn.path)[0] + b"x")
    assert turn.acquire()  # The end of the worker must free it.
with turn:
    pass
with client.lock(top + "/kept") as kept:
    workers = [multiprocessing.get_context("fork").Process(target=work) for _ in range(4)]
    for worker in workers:
        worker.start()
    for worker in workers:
        worker.join()
    assert [worker.exitcode for worker in workers] == [0] * 4
    assert kept.is_held and client.check_sequencer(kept.sequencer) and not turn.contenders()
print(len(client.get(turn.path)[0]))
"""

APPLICATION = """
import chubby, os
client = chubby.Client()
lock = client.lock(os.environ["LOCK"])
with lock:
    pass
def application(_environment, respond):
    with lock:
        client.set(lock.path, client.get(lock.path)[0] + b"x")
    respond("200 OK", [])
    return [b"done"]
"""

WAITS = """
import asyncio, chubby, chubby.aio, signal, sys
client, top = chubby.Client(), sys.argv[1]
signal.signal(signal.SIGALRM, signal.default_int_handler)
client.lock(top + "/lock").acquire()
client.semaphore(top + "/semaphore").acquire()
client.barrier(top + "/barrier").create()
leading = client.lead(top + "/election")
term = next(leading)
for wait in (client.lock(top + "/lock").acquire, client.semaphore(top + "/semaphore").acquire,
             client.barrier(top + "/barrier").wait, client.double_barrier(top + "/two", 2).enter,
             client.queue(top + "/queue").take, lambda: client.election(term.path).run(print),
             lambda: next(client.lead(term.path)), lambda: term.wait(600),
             lambda: asyncio.run(chubby.aio.Client().lock(top + "/lock").acquire()),
             lambda: chubby.Client(sys.argv[2], connect_timeout=600).get(top)):
    try:
        signal.setitimer(signal.ITIMER_REAL, 0.15)
        wait()
    except KeyboardInterrupt:
        print("interrupted")
signal.signal(signal.SIGALRM, lambda *_: client.close())
signal.setitimer(signal.ITIMER_REAL, 0.15)
try:
    client.lock(top + "/lock").acquire()
except chubby.Cancelled:
    print("closed")
"""

BUSY = """
import asyncio, chubby, chubby.aio, faulthandler, signal, sys, threading
faulthandler.dump_traceback_later(30, exit=True)
client, top = chubby.Client(), sys.argv[1]
def lock():
    with client.lock(top + "/lock"):
        client.counter(top + "/counter").add()
def slot():
    with client.semaphore(top + "/slots"):
        pass
def job():
    client.queue(top + "/jobs").put(b"")
    client.queue(top + "/jobs").take().consume()
async def task(other=chubby.aio.Client()):
    async with other.lock(top + "/lock"):
        pass
def repeat(step):
    try:
        for _ in range(100000):
            step()
    except (chubby.Cancelled, chubby.LockLost):
        pass
client.data_watch(top + "/counter")(lambda *_: None)
for step in (lock, slot, job, lambda: asyncio.run(task())):
    threading.Thread(target=repeat, args=(step,), daemon=True).start()
signal.signal(signal.SIGALRM, lambda *_: sys.exit(0))
signal.setitimer(signal.ITIMER_REAL, float(sys.argv[2]))
repeat(lock)
"""

LEAKS = """
import asyncio, chubby, chubby.aio, gc, os, sys, time
from chubby import _callbacks, _handle, _session
top = sys.argv[1]
async def tasks():
    async with chubby.aio.Client() as client, client.semaphore(top + "/slots"):
        client.children_watch(top)(lambda _: None)
        await client.queue(top + "/jobs").put(b"")
def use():
    asyncio.run(tasks())
    with chubby.Client() as client:
        client.data_watch(top + "/lock")(lambda *_: None)
        for _ in range(20):
            with client.lock(top + "/lock"):
                pass
        client.queue(top + "/jobs").take()
def count():
    gc.collect()
    _handle.close_collected()
    return (len(os.listdir("/proc/self/task")), len(os.listdir("/proc/self/fd")),
            len(_callbacks._table), len(_session._sessions))
before = count()
for _ in range(int(sys.argv[2])):
    use()
end = time.monotonic() + 30
while count() != before:
    assert time.monotonic() < end, (before, count())
    time.sleep(0.05)
"""


@case
def forks():
    """forked workers use the parent's client, and the parent keeps its lock"""
    assert ended(python(FORKS, path()))[0] == "20\n"


@case
def gunicorn():
    """the workers of gunicorn --preload use a client that was connected before the fork"""
    if not importlib.util.find_spec("gunicorn"):
        raise cases.Missing("gunicorn is not installed")
    where = path()
    with tempfile.TemporaryDirectory() as directory, socket.socket() as listener:
        with open(f"{directory}/site_of_test.py", "w", encoding="utf-8") as f:
            f.write(APPLICATION)
        listener.bind(("127.0.0.1", 0))
        listener.listen(64)
        server = subprocess.Popen(
            [sys.executable, "-m", "gunicorn", "--preload", "--workers", "3", "--chdir", directory,
             "--bind", f"fd://{listener.fileno()}", "site_of_test"], stderr=subprocess.PIPE,
            pass_fds=[listener.fileno()], env=dict(os.environ, LOCK=where), text=True)

        def ask(_):
            with socket.create_connection(listener.getsockname(), PATIENCE_S) as connection:
                connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
                assert connection.makefile("rb").read().endswith(b"done")

        try:
            together(24, ask)
        finally:
            server.terminate()
            errors = ended(server)[1]
    assert client.get(where)[0] == b"x" * 24 and "Traceback" not in errors, errors


@case
def interrupts():
    """KeyboardInterrupt ends every wait, and a signal handler may close the client"""
    nobody = f"127.0.0.1:{ports.free_base(1) + 1}"
    assert ended(python(WAITS, path(), nobody))[0] == "interrupted\n" * 10 + "closed\n"


@case
def control_c():
    """SIGINT ends a program that waits, and its locks are free at once"""
    with client.lock(path()) as lock:
        program = python("import chubby, sys; c = chubby.Client()\n"
                         "c.lock(sys.argv[1] + 'x').acquire(); c.lock(sys.argv[1]).acquire()",
                         lock.path)
        wait_for("the waiter", lambda: len(lock.contenders()) == 2)
        program.send_signal(signal.SIGINT)
        assert "KeyboardInterrupt" in ended(program, -signal.SIGINT)[1]
        assert client.lock(lock.path + "x").acquire(blocking=False)


@case
def no_finalizers():
    """no code runs when a lock is collected, because Python would ignore Ctrl-C there"""
    with client.lock(path()) as lock:
        pass
    events = []
    sys.setprofile(lambda _frame, event, _argument: events.append(event))
    del lock
    sys.setprofile(None)
    assert "call" not in events


@case
def exits():
    """programs that exit at random moments neither crash nor complain, and leave no lock"""
    chance = random.Random(cases.seed())

    def one(moment):
        top = path()
        errors = ended(python(BUSY, top, str(moment)))[1]
        assert not errors, errors
        assert not client.lock(top + "/lock").contenders(), world.cell.locks(top + "/lock")

    for _ in range(100 if LONG else 5):
        moments = [chance.uniform(0.001, 0.15) for _ in range(2)]
        together(2, lambda i: one(moments[i]))


@case
def leaks():
    """closed clients leave no thread, descriptor or callback behind"""
    ended(python(LEAKS, path(), "50" if LONG else "4"))


@case
def no_library():
    """without the library, the import says which package to install"""
    program = python("import os; os.environ['CHUBBY_LIBRARY'] = '/nowhere'; import chubby")
    assert "libchubby0" in ended(program, 1)[1]
