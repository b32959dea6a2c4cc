"""Calls of libchubby that do not wait, against a real cell."""
import os
import subprocess

from lib import cell as cells
from lib.cases import case

ASYNC = os.path.join(cells.BUILD, "test", "cell", "async")


def drive(c, mode, seconds=100, **env):
    r = subprocess.run([ASYNC, mode], env=dict(c.env, **env), capture_output=True, text=True,
                       timeout=seconds)
    if r.returncode != 0:
        raise AssertionError(f"async {mode}: status {r.returncode}: {r.stdout}{r.stderr}")
    return r.stdout


@case
def each_kind():
    """Each kind of call without waiting does what the one that waits does."""
    with cells.Cell(3) as c:
        drive(c, "kinds")


@case
def storm():
    """Hundreds of calls at once from several threads: what is acknowledged is there, once."""
    with cells.Cell(3) as c:
        drive(c, "storm")


@case
def queue():
    """Waiting for a lock: granted in order, cancelled, discarded, poisoned; nothing stays held."""
    with cells.Cell(3) as c:
        drive(c, "queue")
        assert not c.locks(), c.locks()


@case
def ends():
    """A connection that goes with calls outstanding ends each CANCELLED, and tells of each once."""
    with cells.Cell(3) as c:
        drive(c, "ends")


@case
def fork():
    """In a forked child every call says so, none crashes or hangs; the parent does not notice."""
    with cells.Cell(3) as c:
        drive(c, "fork")


@case
def connect():
    """Connecting without waiting: calls wait for it, and get its reason when it fails."""
    with cells.Cell(3) as c:
        drive(c, "connect")


@case
def leaks():
    """Nothing stays after a connection went with calls, locks and handles of every kind."""
    with cells.Cell(3) as c:
        print("     " + drive(c, "leaks").strip().splitlines()[0])
        sessions = c.chubby("sessions", "--json").stdout
        assert "async" not in sessions, sessions


@case
def callbacks():
    """Callbacks of many sessions share a thread, and none waits for another session's."""
    with cells.Cell(3) as c:
        drive(c, "callbacks")


@case
def blocked():
    """Calls that wait touch nothing of a connection that another thread ended; a listing lives
    through a change of its handle's sequencer."""
    with cells.Cell(3) as c:
        drive(c, "blocked", MALLOC_PERTURB_="85")


@case
def reasons():
    """A session that has nothing rests, and outlives every outage; one that had something says why
    it is over."""
    with cells.Cell(3) as c:
        p = subprocess.Popen([ASYNC, "reasons"], env=c.env, text=True, stdin=subprocess.PIPE,
                             stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        try:
            for line in p.stdout:
                what, session = line.split()[:2]
                if what == "end":
                    c.chubby("session", "end", session)
                elif what in ("pause", "resume"):
                    for i in (1, 2, 3):
                        getattr(c, what)(i)
                elif what == "stop":
                    c.stop()
                else:
                    break
                p.stdin.write("done\n")
                p.stdin.flush()
            complaint = p.communicate(timeout=60)[1]
        finally:
            p.kill()
        assert p.returncode == 0, f"status {p.returncode}: {complaint}"
