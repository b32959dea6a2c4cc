"""The package under gevent and eventlet."""
import importlib.util

import world
from world import ended, path, python, silence

from lib import cases
from lib.cases import case

cases.share(lambda: world.running(world.cells.SHORT_LEASE_MS))

GEVENT = "import gevent as green; spawn, join = green.spawn, green.Greenlet.get\n"
EVENTLET = ("import eventlet as green\n"
            "spawn, join = green.spawn, green.greenthread.GreenThread.wait\n")
PATCH_GEVENT = "import gevent.monkey; gevent.monkey.patch_all()\n"
PATCH_EVENTLET = "import eventlet; eventlet.monkey_patch()\n"

PROGRAM = """
import chubby, faulthandler, subprocess, sys, threading
faulthandler.dump_traceback_later(50, exit=True)
top, told, here = sys.argv[1], [], threading.get_native_id()
def note(what):
    told.append((what, threading.get_native_id()))
def until(condition):
    while not condition():
        green.sleep(0.005)
def wait_to_be_told(what):
    until(lambda: (what, here) in told)
def main():
    client = chubby.Client(lease=2)
    client.add_listener(note)
    lock = client.lock(top + "/lock", on_lost=lambda lock: note(lock.token), lock_delay=0)
    def work():
        with lock as hold:
            green.sleep(0.001)
            assert hold.token == lock.token
            return hold.token
    with lock as hold:
        workers = [spawn(work) for _ in range(20)]
        until(lambda: len(hold.contenders()) == 21)
        victim = spawn(client.lock(lock.path).acquire)
        until(lambda: len(hold.contenders()) == 22)
        victim.kill()
        until(lambda: len(hold.contenders()) == 21)
    assert len({join(worker) for worker in workers}) == 20

    jobs, slots = client.queue(top + "/jobs"), client.semaphore(top + "/slots")
    with slots:
        waiters = [spawn(jobs.get, None), spawn(slots(lambda: slots.slot)),
                   spawn(client.double_barrier(top + "/two", 2).enter)]
        client.data_watch(top + "/file")(lambda data, _: note(data))
        client.create(top + "/file", b"new")
        wait_to_be_told(b"new")
        jobs.put(b"job")
        assert client.double_barrier(top + "/two", 2).enter()
    assert [join(waiter) for waiter in waiters] == [b"job", 1, True]

    assert lock.acquire()
    subprocess.run([sys.argv[2], "revoke", "--yes", lock.path], check=True, capture_output=True)
    wait_to_be_told(lock.token)
    assert lock.acquire()
    print("ready")
    wait_to_be_told(lock.token)  # The cell is silent for longer than the lease.
    print("lost")
    wait_to_be_told(chubby.State.SUSPENDED)
    client.close()
    wait_to_be_told(chubby.State.LOST)
join(spawn(main))
"""

NEVER_WAITS = """
import chubby, gevent.event, subprocess, sys
from chubby._bell import RingingCall
def start_and_stall(call, *arguments, start=RingingCall.start):
    start(call, *arguments)
    call.wait(50000)
RingingCall.start = start_and_stall
lost = gevent.event.Event()
gevent.sleep(0)
assert chubby.Client().lock(sys.argv[1], on_lost=lambda _: lost.set()).acquire()
subprocess.run([sys.argv[2], "revoke", "--yes", sys.argv[1]], check=True, capture_output=True)
assert lost.wait(20)
"""


def needs(library):
    if not importlib.util.find_spec(library):
        raise cases.Missing(f"{library} is not installed")


def check(library, *starts):
    needs(library)
    programs = [python(start + PROGRAM, path(), world.cells.CHUBBY) for start in starts]
    said = [program.stdout.readline() for program in programs]
    with silence():
        said += [program.stdout.readline() for program in programs]
    for program in programs:
        errors = ended(program)[1]
        assert "Traceback" not in errors, errors
    assert said == ["ready\n"] * len(starts) + ["lost\n"] * len(starts)


@case
def gevent():
    """under gevent, patched or not, every wait lets others run, and callbacks run in the hub"""
    check("gevent", PATCH_GEVENT + GEVENT, "import chubby\n" + PATCH_GEVENT + GEVENT, GEVENT)


@case
def eventlet():
    """the same holds under eventlet"""
    check("eventlet", PATCH_EVENTLET + EVENTLET, "import chubby\n" + PATCH_EVENTLET + EVENTLET)


@case
def answers_before_the_wait():
    """on_lost runs even if the process was so slow that no call has had to wait in the hub"""
    needs("gevent")
    ended(python(NEVER_WAITS, path(), world.cells.CHUBBY))
