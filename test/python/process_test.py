"""The package in its process: forks, signals, exits, threads and descriptors."""
import os
import random
import re
import signal
import subprocess
import sys
import tempfile

import world
import chubby
from world import LONG, ended, path, python, together, wait_for

from lib import cases, ports
from lib import cell as cells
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

LATE_THREAD = """
import chubby, multiprocessing, multiprocessing.util, sys, threading
def work(top, is_exiting, inside):
    with chubby.Client() as observer, client.lock(top) as hold:
        inside.set()
        is_exiting.wait()
        assert observer.check_sequencer(hold.sequencer)
    assert client.lock(top).acquire()  # The end of the worker must free it.
    print("kept")
def target(top):
    is_exiting, inside = threading.Event(), threading.Event()
    multiprocessing.util.Finalize(None, is_exiting.set, exitpriority=-1)
    # Python 3.13 joins the threads first, and runs the finalizers afterwards.
    threading.Thread(target=lambda: (threading.main_thread().join(), is_exiting.set()),
                     daemon=True).start()
    threading.Thread(target=work, args=(top, is_exiting, inside)).start()
    inside.wait()
def token(given, top):
    with given.lock(top) as hold:
        return hold.token, id(given._session)
client = chubby.Client()
if __name__ == "__main__":
    for method in "fork", "forkserver", "spawn":
        worker = multiprocessing.get_context(method).Process(target=target, args=sys.argv[1:])
        worker.start()
        worker.join()
        with chubby.Client() as observer:
            assert not observer.lock(sys.argv[1]).contenders()
    with client, multiprocessing.get_context("spawn").Pool(1) as pool:
        tokens, sessions = zip(*pool.starmap(token, [(client, sys.argv[1])] * 3, 1))
    print(len(set(tokens)), len(set(sessions)))
"""

WATCHES = """
import chubby, os, queue, sys, warnings
warnings.simplefilter("ignore", DeprecationWarning)
client, top, seen = chubby.Client(), sys.argv[1], queue.SimpleQueue()
client.create(top, b"old")
client.data_watch(top, after_fork=True)(lambda data, _: seen.put(data))
client.data_watch(top + "-silent", after_fork=False)(lambda *_: None)
client.data_watch(top + "-left")(lambda *_: None)
with client.lock(top) as hold:
    child = os.fork()
    if child == 0:
        assert not hold.is_held and not client.lock(top).acquire(blocking=False)
        client.set(top, b"new")
        while seen.get(timeout=30) != b"new":
            pass
        os._exit(0)
    assert os.waitpid(child, 0)[1] == 0 and client.check_sequencer(hold.sequencer)
"""

WAITS = """
import asyncio, chubby, chubby.aio, signal, sys
client, top = chubby.Client(), sys.argv[1]
signal.signal(signal.SIGALRM, signal.default_int_handler)
other = chubby.Client()
other.lock(top + "/lock").acquire()
other.semaphore(top + "/semaphore").acquire()
client.barrier(top + "/barrier").create()
leading = other.lead(top + "/election")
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
def workers():
    """a worker keeps its locks until its threads have ended, and may get a pickled client"""
    with tempfile.NamedTemporaryFile("w", suffix=".py") as program:
        program.write(LATE_THREAD)
        program.flush()
        out, errors = ended(python(f"import os, sys; os.execv(sys.executable, [sys.executable, "
                                   f"'-u', {program.name!r}, {path()!r}])"))
    assert out == "kept\n" * 3 + "3 1\n", errors


@case
def watches_and_forks():
    """a watch follows a fork if it was asked to, and one that stays behind says so once"""
    top = path()
    errors = ended(python(WATCHES, top))[1].splitlines()
    assert len(errors) == 1 and f"watch of {top}-left stays in the parent" in errors[0], errors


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
        # docs/python.md describes this harmless warning.
        assert not re.sub(r"sys:1: RuntimeWarning: coroutine '\S+' was never awaited\n"
                          r"RuntimeWarning: Enable tracemalloc.*\n", "", errors), errors
        assert not client.lock(top + "/lock").contenders(), world.cell.locks(top + "/lock")

    for _ in range(100 if LONG else 5):
        moments = [chance.uniform(0.001, 0.15) for _ in range(2)]
        together(2, lambda i: one(moments[i]))


@case
def leaks():
    """closed clients leave no thread, descriptor or callback behind"""
    ended(python(LEAKS, path(), "50" if LONG else "4"))


@case
def newer_libssl():
    """TLS works if the first libssl in the search path is too new for the loaded libcrypto"""
    program = ("import ctypes, chubby; ctypes.CDLL('libcrypto.so.3')\n"
               "with chubby.Client() as client, client.lock('/ls/local/job'): pass")
    with cells.Cell(1, tls=True) as c, tempfile.TemporaryDirectory() as room:
        subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-o", f"{room}/libssl.so.3", "-"],
                       input=b"void newer(void); void call(void) { newer(); }", check=True)
        env = {**os.environ, **c.env, "LD_LIBRARY_PATH": room,
               "PYTHONPATH": os.path.dirname(chubby.__path__[0])}
        subprocess.run([sys.executable, "-c", program], env=env, timeout=120, check=True)


@case
def no_library():
    """without the library, the import says which package to install"""
    program = python("import os; os.environ['CHUBBY_LIBRARY'] = '/nowhere'; import chubby")
    assert "libchubby0" in ended(program, 1)[1]
