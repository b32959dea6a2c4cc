"""The exit of a program signals daemon threads, waits for them, and releases only unused locks."""
import importlib.util

import world
import chubby
from world import ended, path, python, together

from lib import cases
from lib.cases import case

cases.share(lambda: world.running(replicas=1))
client = chubby.Client()

START = """
import asyncio, chubby, chubby.aio, sys, threading, time
from chubby import _exit
_exit.EXIT_SECONDS = 3600
client, top = chubby.Client(lease=60), sys.argv[1]
inside, stop = threading.Event(), threading.Event()
def poll(condition):
    while condition():
        inside.set()
        time.sleep(0.01)
def exit_during(work, *arguments):
    threading.Thread(target=work, args=arguments, daemon=True).start()
    inside.wait()
"""

STOPS = START + """
def save(hold):
    hold.write(top + "-saved", hold.sequencer.encode())
def told(make=client.lock, **options):
    with make(top, on_lost=lambda _: stop.set(), **options) as hold:
        poll(lambda: not stop.is_set())
        save(hold)
def polls(hold):
    poll(lambda: hold.is_held)
    save(hold)
def acquired():
    lock = client.lock(top)
    lock.acquire()
    return lock.hold
def leads():
    for term in client.lead(top):
        inside.set()
        term.wait(3600)
        save(term)
def blocked():
    with client.lock(top) as hold:
        try:
            inside.set()
            client.queue(top + "-empty").take()
        finally:
            save(hold)
async def task():
    async with chubby.aio.Client().lock(top) as hold:
        try:
            inside.set()
            await asyncio.sleep(3600)
        finally:
            await hold.write(top + "-saved", hold.sequencer.encode())
"""


def check_stop(source):
    top = path()
    said = ended(python(source, top))
    assert said == ("", ""), said
    assert not client.check_sequencer(client.get(top + "-saved")[0].decode())


@case
def work_stops():
    """each kind of work is told, saves a checkpoint under its lock, and frees it silently"""
    works = ["told", "told, client.semaphore", "lambda: told(ephemeral=True)", "polls, acquired()",
             "lambda: polls(acquired())", "leads", "blocked", "asyncio.run, task()"]
    together(len(works), lambda i: check_stop(f"{STOPS}exit_during({works[i]})"))


@case
def in_a_worker():
    """the same holds at the end of a multiprocessing worker"""
    check_stop(STOPS + "import multiprocessing as m\n"
               "m.get_context('fork').Process(target=exit_during, args=[told]).start()")


@case
def greenlets():
    """the same holds for a greenlet"""
    if not importlib.util.find_spec("gevent"):
        raise cases.Missing("gevent is not installed")
    check_stop(f"import gevent.monkey; gevent.monkey.patch_all(){STOPS}exit_during(told)")


@case
def jobs():
    """a job that completes during the exit is consumed, and one that is cut short is kept"""
    for goes_on, left in ("not job._grant.is_exiting", 1), ("job.is_held", 2):
        queue = client.queue(path())
        queue.put(b"first")
        queue.put(b"second")
        assert ended(python(START + f"""
def work():
    while True:
        with client.queue(top).take() as job:
            poll(lambda: {goes_on})
exit_during(work)
""", queue.path)) == ("", "")
        assert len(queue) == left


@case
def stuck_work():
    """only the lock of a thread that does not stop is left to expire"""
    top = path()
    out, errors = ended(python(START + """
_exit.EXIT_SECONDS = 0.05
chubby._attempt.ANSWER_SECONDS = 60
def work():
    with client.lock(top + "/stuck"):
        poll(lambda: True)
client.lock(top + "/main", on_lost=print).acquire()
client.lock(top + "/key", ephemeral=True).acquire()
client.create(top + "/member", ephemeral=True)
exit_during(work)
""", top))
    assert not out and f"still uses {top}/stuck" in errors, (out, errors)
    assert client.lock(top + "/main").acquire(blocking=False)
    world.wait_for("the deletions", lambda: client.get_children(top) == ["main", "stuck"])
    assert client.lock(top + "/stuck").contenders()


@case
def starting_threads():
    """the exit waits for a call's thread that is starting, and refuses later ones"""
    assert ended(python("import atexit; atexit.register(lambda: last())" + START + """
def late(thread, run=threading.Thread.run):
    if thread.name == "chubby-call":
        poll(lambda: chubby._system._exiting_thread is None)
        print("began")
    run(thread)
def work():
    stop.wait()
    try:
        chubby._system.start("too-late", print)
    except chubby.Cancelled:
        print("refused")
def last():
    print("exited")
    stop.set()
    other.join()
other = threading.Thread(target=work, daemon=True)
other.start()
threading.Thread.run = late
exit_during(client.queue(top).put, b"")
""", path())) == ("began\nexited\nrefused\n", "")
