"""What a case plays with: a cell behind relays, a driver, and rivals under `chubby lock`.

The driver reaches each replica through a relay. The rivals and the judge, `chubby who`, go straight
to the replicas.
"""
import contextlib
import json
import signal
import subprocess
import tempfile
import threading
import time

from lib import cases, processes
from lib import cell as cells
from lib.relay import Link, Relay

PATH = "/ls/local/job"
ANSWER_S = 2 * cases.HANG_S  # A runtime may need long to start on a busy machine.
MASTER_LEASE_MS = 1000
STALL_S = 1.0
OUTCOMES = ("granted", "busy", "written", "failed")  # An attempt ends with one of these.


class Unsafe(AssertionError):
    """A wrong answer, which no busy machine excuses."""


def never(is_so, what):
    if is_so:
        raise Unsafe(cases.violated(what))


class Program:
    """A driver or a rival, and its answers that nobody has taken yet."""

    def __init__(self, command, env):
        self.errors = tempfile.TemporaryFile()
        self.process = subprocess.Popen(command, env=env, stdin=subprocess.PIPE, bufsize=1,
                                        stdout=subprocess.PIPE, stderr=self.errors, text=True)
        self.answers, self.has_ended = [], False
        self.came_at = {}  # by the first two words of an answer
        self.listeners = {}  # These take the answers for their ID, which are then not kept.
        self.more = threading.Condition()
        threading.Thread(target=self.read, daemon=True).start()

    def read(self):
        for line in self.process.stdout:
            name, what, rest = (*line.rstrip("\n").split(" ", 2), "", "")[:3]
            if name in self.listeners:
                self.listeners[name](what, rest)
                continue
            with self.more:
                self.answers.append((name, what, rest))
                self.came_at[name, what] = time.monotonic()
                self.more.notify_all()
        with self.more:
            self.has_ended = True
            self.more.notify_all()

    def send(self, *words):
        self.process.stdin.write(" ".join(map(str, words)) + "\n")

    def said(self, name, *kinds):
        """Returns the first such answer, and leaves it. The name None stands for any."""
        with self.more:
            return next((a for a in self.answers if name in (None, a[0]) and a[1] in kinds), None)

    def take(self, name, *kinds, seconds=ANSWER_S):
        with self.more:
            self.more.wait_for(lambda: self.has_ended or self.said(name, *kinds), seconds)
            answer = self.said(name, *kinds)
            without = f"without the answer: {name} {' or '.join(kinds)}"
            assert answer or not self.has_ended, f"it has exited {without}"
            cases.assert_timely(answer, f"{seconds:g} s have passed {without}")
            self.answers.remove(answer)
            return answer

    def expect(self, name, what, seconds=ANSWER_S):
        """Returns the rest of the answer."""
        kinds = OUTCOMES if what in OUTCOMES else (what,)
        answer = self.take(name, *kinds, seconds=seconds)
        # On a busy machine, a client's own time limit can pass before the master answers.
        cases.assert_timely(answer[1] == what or "no master answers" not in answer[2],
                            " ".join(answer))
        assert answer[1] == what, f"in place of {what}: {' '.join(answer)}"
        return answer[2]

    def granted(self, name):
        return int(self.expect(name, "granted"))

    def lock(self, name, path=PATH, *words):
        self.send("lock", name, path, *words)
        return self.granted(name)

    def unlock(self, name):
        self.send("unlock", name)
        self.expect(name, "released")

    def holds(self, name):
        self.send("held", name)
        return {"true": True, "false": False}[self.expect(name, "held")]

    def pause(self):
        self.process.send_signal(signal.SIGSTOP)
        cells.wait_for("the driver to stand still",
                       lambda: processes.state_of(self.process.pid) == "T")

    def resume(self):
        self.process.send_signal(signal.SIGCONT)

    def end(self):
        self.process.stdin.close()

    def show(self):
        self.errors.seek(0)
        print("-- answers that were not taken", *map(" ".join, self.answers[:20]),
              "-- standard error", self.errors.read()[-4000:].decode(errors="replace"), sep="\n")


class Scene:
    links = ()  # Subclasses with their own networks have none.

    def __init__(self, replicas, tls, lease_s, host="127.0.0.1", own_links=False, **cell):
        """With `own_links`, each connection has its own Links, as answers_delayed() needs."""
        self.lease_s, self.drivers = lease_s, []
        self.excuse = None  # why no client could have kept its lease
        self.cell = cells.Cell(replicas, tls=tls, lease_ms=MASTER_LEASE_MS, forwarded=True,
                               **{"web": False, **cell},
                               addresses=lambda i: (f"{host}:{self.relays[i].port}", None))
        self.relays = {i: Relay(self.cell.base + i) for i in self.cell.first_machines()}
        self.links = []  # for each connection, the Link to the replica and the Link back
        self.new_mtu = None  # of the links of new connections
        self.links_mutex = threading.Lock()
        if own_links:
            for relay in self.relays.values():
                relay.links = self.add_links

    def add_links(self, _):
        there, back = Link(), Link()
        with self.links_mutex:
            there.mtu = back.mtu = self.new_mtu
            self.links.append((there, back))
        return there, back

    @contextlib.contextmanager
    def playing(self):
        """A failure on a machine that was too busy for a lease is a failure by time."""
        threading.Thread(target=self.notice_stalls, daemon=True).start()
        with contextlib.ExitStack() as stack:
            for part in *self.relays.values(), self.cell:
                stack.enter_context(part)
            self.excuse = None
            try:
                yield self
            except (AssertionError, BrokenPipeError) as failure:
                for driver in self.drivers:
                    driver.show()
                if self.excuse and not isinstance(failure, Unsafe):
                    raise cases.Late(f"{failure}; {self.excuse}") from failure
                raise

    def notice_stalls(self):
        while True:
            before = time.monotonic()
            time.sleep(0.2)
            if (stall_s := time.monotonic() - before - 0.2) > STALL_S:
                self.excuse = f"the machine stood still for {stall_s:.1f} s"

    def start_driver(self, command, **variables):
        self.drivers.append(Program(command, dict(
            self.cell.env, LEASE_MS=str(self.lease_s * 1000), **variables)))
        return self.drivers[-1]

    # -- the judge ---------------------------------------------------------------------------

    def direct(self):
        return ",".join(self.cell.loopback(i) for i in self.cell.expected())

    def tool(self, *words, **more):
        return self.cell.chubby(*words, servers=self.direct(), **more)

    def who(self, path=PATH):
        r = self.tool("who", "--json", path, check=False)
        assert r.returncode in (0, 1, 2), r  # held, free, and no such node
        return {"holders": [], "waiter_count": 0, **json.loads(r.stdout or "{}")}

    def tokens(self, path=PATH):
        return [int(holder["token"]) for holder in self.who(path)["holders"]]

    def wait_free(self, path=PATH, seconds=cases.HANG_S):
        cells.wait_for(f"{path} to be free", lambda: not self.tokens(path), seconds)

    def is_gone(self, path=PATH):
        return self.tool("who", path, check=False).returncode == 2

    def wait_gone(self, path=PATH):
        cells.wait_for(f"the node {path} to disappear", lambda: self.is_gone(path))

    def wait_waiters(self, count, seconds=ANSWER_S):
        cells.wait_for(f"{count} waiters", lambda: self.who()["waiter_count"] == count, seconds)

    def rival(self, place=0):
        """Returns a program that holds the lock until its end(), or has this place in the queue."""
        rival = Program([cells.CHUBBY, "lock", "--servers", self.direct(), "--lease", "60", PATH,
                         "--", "sh", "-c", "echo r granted $CHUBBY_FENCING_TOKEN; exec cat"],
                        self.cell.env)
        self.wait_waiters(place) if place else rival.granted("r")
        return rival

    # -- faults ------------------------------------------------------------------------------

    def lose_answers(self):
        for relay in self.relays.values():
            relay.deaf = True

    def cut_off(self):
        for relay in self.relays.values():
            relay.open.clear()

    @contextlib.contextmanager
    def answers_delayed(self):
        """Keeps answers back until the block ends. After that no request passes, so that the late
        answers are the last ones. New connections carry nothing."""
        with self.links_mutex:
            self.new_mtu, links = 0, list(self.links)
        assert links, "the scene needs own_links, and a client that has connected"
        for _, back in links:
            back.mtu = 0
        yield
        for there, _ in links:
            there.mtu = 0
        for _, back in links:
            back.mtu = None

    def pass_all(self):
        """Ends the fault of answers_delayed(), and keeps the connections."""
        with self.links_mutex:
            self.new_mtu = None
            for there, back in self.links:
                there.mtu = back.mtu = None

    def mend(self):
        for relay in self.relays.values():
            relay.mend()
        if self.links:
            self.pass_all()

    @contextlib.contextmanager
    def without_master(self):
        """Surrounds a fault that a lease must outlast, and waits for the master after it."""
        began = time.monotonic()
        yield
        cells.wait_for("a master", lambda: self.tool("stat", "/ls/local", check=False)
                       .returncode == 0)
        if (took_s := time.monotonic() - began) > self.lease_s / 3:
            self.excuse = f"the cell had no master for {took_s:.1f} s"
