"""Workers on Curator and kazoo under real faults. faults_judge.py judges their record.

Each worker keeps a lock of its own, for which its neighbour waits, and all take turns at one more.
Two workers know only the first gateway, so their sessions end while it stands still. Their
neighbours know the two others, so they get the locks at the earliest moment. A fourth gateway is
for the test, and has no faults.

  --seconds N   after a fixed series of faults, random ones follow until then, also two at once
"""
import contextlib
import os
import random
import signal
import subprocess
import sys
import threading
import time

from lib import cases
from lib.cases import case
from lib.cell import Cell, wait_for
from lib.gateway import Gateway

import curator
from faults_judge import SECOND, TIMEOUT_NS, Judge, Line, parse

SECONDS = cases.option("seconds", 0, nightly=600)
REPLICAS = cases.option("replicas", 3, nightly=5)
HERE = os.path.dirname(os.path.abspath(__file__))
WORKERS = [("curator", True), ("kazoo", False), ("kazoo", True), ("curator", False)]
PINNED = [i for i, (_, is_pinned) in enumerate(WORKERS) if is_pinned]
HANG_S = 3 * cases.HANG_S


class Run:
    def __init__(self, cell, gateways, client):
        self.cell, self.gateways, self.client = cell, gateways, client
        self.random = random.Random(cases.seed())
        self.record = os.open(cell.path("record"), os.O_RDWR | os.O_CREAT | os.O_APPEND)
        self.lines, self.read_bytes = [], 0
        self.workers, self.names, self.all_names = {}, {}, []
        self.alive = {}  # for each session, when it was last known to live
        self.standstills = 0  # of the whole cell
        self.is_over = False
        for path in "/alive", "/flag", "/log", "/locks":
            self.ask(client.ensure_path, path)
        self.observer = threading.Thread(target=self.observe, daemon=True)
        self.observer.start()

    def ask(self, call, *arguments):
        return self.client.retry(call, *arguments)

    def note(self, who, *words, at=None):
        line = " ".join(map(str, (at or time.monotonic_ns(), who, *words)))
        os.write(self.record, f"{line}\n".encode())

    def read(self):
        size = os.fstat(self.record).st_size
        new = os.pread(self.record, size - self.read_bytes, self.read_bytes)
        new = new[:new.rfind(b"\n") + 1]
        self.read_bytes += len(new)
        self.lines += parse(new.decode())
        return self.lines

    def observe(self):
        """Reads are never stale. So a session has ended after the last read that shows its node was
        sent, and before the next one is answered, however slow this thread is."""
        while not self.is_over:
            sent = time.monotonic_ns()
            alive = dict.fromkeys(self.ask(self.client.get_children, "/alive"), sent)
            for node in self.alive.keys() - alive.keys():
                who, session = node.split("_")
                self.note(who, "ended", session, self.alive[node])
            self.alive = alive
            time.sleep(0.1)

    # ---- workers ----

    def start(self, i):
        library, is_pinned = WORKERS[i]
        name = self.names[i] = f"{library}{i}-{len(self.all_names)}"
        self.all_names.append(name)
        self.ask(self.client.ensure_path, f"/log/{name}")
        program = curator.command("Worker") if library == "curator" else \
            [sys.executable, f"{HERE}/kazoo_worker.py"]
        known = self.gateways[:1] if is_pinned else self.gateways[1:]
        servers = ",".join(gateway.address for gateway in known)
        with open(self.cell.path(name), "w", encoding="utf-8") as log:
            self.workers[i] = subprocess.Popen(
                [*program, name, self.cell.path("record"), servers, str(TIMEOUT_NS // 1000000),
                 f"of{i}", f"of{(i + 1) % len(WORKERS)}", "common"], stdout=log, stderr=log)

    def kill(self, i):
        self.workers[i].kill()
        self.workers.pop(i).wait()
        self.note(self.names[i], "killed")

    def wait_for(self, wanted):
        """Waits until the record gets, for each tuple, a line whose words begin so."""
        wanted, position = set(wanted), len(self.read())

        def have_come():
            nonlocal position
            for i, worker in self.workers.items():
                assert worker.poll() is None, f"see {self.cell.path(self.names[i])}"
            assert self.observer.is_alive()
            for _, who, kind, words in self.read()[position:]:
                wanted.difference_update({(who, kind), (who, kind, *words[:1])})
            position = len(self.lines)
            return not wanted
        wait_for(wanted, have_come, HANG_S, interval=0.05)

    def wait_for_all(self):
        """Waits until each worker works, and has its own lock."""
        self.wait_for(words for i, name in self.names.items() for words in (
            (name, "wrote"), (name, "saw"), (name, "used", f"of{i}")))

    @contextlib.contextmanager
    def silence(self, *victims):
        """The block makes them silent, and then calls what this yields. Afterwards their sessions
        end, and their neighbours get their locks. A cell that stands still has no master, even if
        the same one goes on in its epoch, and it adds that time to the leases."""
        names = [self.names[i] for i in victims]
        epoch, standstills = self.epoch(), self.standstills
        began = []
        yield lambda: began.append(time.monotonic_ns())
        self.wait_for((self.names[(i - 1) % len(WORKERS)], "used", f"of{i}") for i in victims)
        wait_for(f"the sessions of {names} to end",
                 lambda: not any(node.split("_")[0] in names for node in self.alive), HANG_S)
        if epoch is not None and (epoch, standstills) == (self.epoch(), self.standstills):
            for name in names:
                self.note(name, "silenced", time.monotonic_ns(), at=began[0])

    def epoch(self):
        return (self.cell.status()["master"] or {}).get("epoch")

    # ---- faults: each lasts at least as long as its block ----

    @contextlib.contextmanager
    def killed_master(self):
        master = self.cell.wait_master()
        self.cell.kill(master)
        yield
        self.cell.wait_master(other_than=master)
        self.cell.start(master)

    @contextlib.contextmanager
    def stopped_master(self):
        master = self.cell.wait_master()
        self.cell.pause(master)
        yield
        self.wait_for_any_write()
        self.cell.resume(master)

    @contextlib.contextmanager
    def killed_replica(self):
        follower = self.follower()
        self.cell.kill(follower)
        yield
        self.wait_for_any_write()
        self.cell.start(follower)

    @contextlib.contextmanager
    def stopped_replica(self):
        follower = self.follower()
        self.cell.pause(follower)
        yield
        self.wait_for_any_write()
        self.cell.resume(follower)

    @contextlib.contextmanager
    def stopped_cell(self):
        """It stands still for about as long as a session lasts."""
        self.standstills += 1
        for i in self.cell.first_machines():
            self.cell.pause(i)
        yield
        time.sleep(self.random.uniform(0.5, 1.5) * TIMEOUT_NS / SECOND)
        for i in self.cell.first_machines():
            self.cell.resume(i)

    @contextlib.contextmanager
    def killed_gateway(self):
        gateway = self.random.choice(self.gateways)
        gateway.kill()
        yield
        gateway.start()

    @contextlib.contextmanager
    def killed_gateways(self):
        """Each worker misses a change of the node that it watches."""
        for gateway in self.gateways:
            gateway.kill()
        self.wait_for_any_write()
        yield
        for gateway in self.gateways:
            gateway.start()

    @contextlib.contextmanager
    def stopped_gateway(self):
        with self.silence(*PINNED) as begin:
            os.kill(self.gateways[0].pid, signal.SIGSTOP)
            begin()
            yield
        os.kill(self.gateways[0].pid, signal.SIGCONT)

    @contextlib.contextmanager
    def slow_gateway(self):
        """When it goes on, its clients may be waiting still, have moved, or have expired."""
        gateway = self.random.choice(self.gateways)
        os.kill(gateway.pid, signal.SIGSTOP)
        yield
        time.sleep(self.random.uniform(0.2, 1.5) * TIMEOUT_NS / SECOND)
        os.kill(gateway.pid, signal.SIGCONT)

    @contextlib.contextmanager
    def lost_clients(self):
        """One is stopped, and the one opposite is killed."""
        stopped = self.random.randrange(len(WORKERS))
        killed = (stopped + 2) % len(WORKERS)
        with self.silence(stopped, killed) as begin:
            since = time.monotonic_ns()
            self.workers[stopped].send_signal(signal.SIGSTOP)
            self.kill(killed)
            begin()
            yield
        self.note(self.names[stopped], "stalled", since)
        self.workers[stopped].send_signal(signal.SIGCONT)
        self.start(killed)

    def follower(self):
        master = self.cell.wait_master()
        return self.random.choice([i for i in self.cell.first_machines() if i != master])

    def wait_for_any_write(self):
        self.ask(self.client.set, "/flag", b"")

    def suffer(self, fault, second=contextlib.nullcontext):
        self.note("test", "fault", fault.__name__, second.__name__)
        with fault():
            if second is not contextlib.nullcontext:
                time.sleep(self.random.uniform(0, TIMEOUT_NS / SECOND))  # the fault's random moment
            with second():
                pass
        self.cell.wait_whole()
        self.wait_for_all()

    def go(self):
        """Returns the record."""
        for i in range(len(WORKERS)):
            self.start(i)
        self.wait_for_all()
        end = time.monotonic() + SECONDS
        inside = [self.killed_master, self.stopped_master, self.killed_replica,
                  self.stopped_replica]
        outside = [self.killed_gateways, self.stopped_gateway, self.lost_clients]
        for fault in inside + outside:
            self.suffer(fault)
        inside += [self.stopped_cell]
        outside += [self.killed_gateway, self.slow_gateway]
        while time.monotonic() < end:
            if self.random.randrange(3):
                self.suffer(self.random.choice(inside + outside))
            else:
                self.suffer(self.random.choice(outside), self.random.choice(inside))
        for i in range(len(WORKERS)):
            self.kill(i)
        self.is_over = True
        self.observer.join()
        for name in self.all_names:
            for node in self.ask(self.client.get_children, f"/log/{name}"):
                self.note(name, "stored", node)
        return self.read()


@contextlib.contextmanager
def connected(gateway):
    try:
        from kazoo.client import KazooClient
    except ImportError:
        raise cases.Missing("python3-kazoo is not installed") from None
    again = {"max_tries": -1, "max_delay": 0.2}
    client = KazooClient(gateway.address, timeout=40, connection_retry=again,
                         command_retry={**again, "deadline": HANG_S})
    client.start(HANG_S)
    try:
        yield client
    finally:
        client.stop()


@case
def faults():
    """locks, writes, watches and sessions keep their promises while everything fails in turn"""
    curator.class_path()
    with Cell(REPLICAS, by_hand=True, lease_ms=1000) as c, contextlib.ExitStack() as stack:
        own, *gateways = (stack.enter_context(Gateway(c)) for _ in range(4))
        judge = Judge(Run(c, gateways, stack.enter_context(connected(own))).go())
        complaints = judge.complaints()
        print(f"{len(list(judge.all('fault')))} faults, {len(judge.beliefs)} holds,",
              f"{len(list(judge.all('stalled')))} stalls;",
              ", ".join(f"{count} {what}" for what, count in sorted(judge.counts.items())))
        for when, lives in judge.lives.items():
            if lives:
                print(f"{len(lives)} sessions lived {min(lives):.2f} to {max(lives):.2f} s {when}")
        if not cases.TIMED:
            complaints.pop("late_ends", None)
        shown = {check: found[:5] for check, found in complaints.items()}
        assert all(check == "late_ends" or text.startswith("a request has failed")
                   for check, found in complaints.items() for text in found), cases.violated(shown)
        assert set(complaints) <= {"late_ends"}, shown
        cases.assert_timely(not complaints, shown)


# Its times are in seconds. A line that begins with + or - is added or removed to make it wrong.
RIGHT = """
1 a acquired lock 10
1 a wrote 0_0_0000000000
2 a watched 7 0 1
3 a event 7
4 a saw 7 1 3
4 a used lock 10
4 a silenced 20
6 a suspended
9 a ended 7 8
9 b acquired lock 11
10 b used lock 11
15 c acquired lock 12
16 b stalled 11
16 b used lock 11
17 b suspended
18 c released lock
30 a stored 0_0_0000000000
30 a stored 0_2_0000000001
"""
WRONG = [
    ("two_believers", "-6 a suspended"),
    ("two_believers", "+23 c acquired other 13", "+24 b acquired other 14"),
    ("two_believers", "+19 c acquired other 13", "+20 b acquired other 14"),
    ("fence", "+19 a acquired lock 12"),
    ("fence", "+19 a acquired lock 9"),
    ("lost_writes", "-30 a stored 0_0_0000000000"),
    ("lost_writes", "+5 a failed NONODE"),
    ("order_of_writes", "+30 a stored 0_1_0000000002"),
    ("order_of_writes", "+30 a stored 0_2_0000000002"),
    ("events_before_answers", "-3 a event 7"),
    ("events_before_answers", "-3 a event 7", "+5 a event 7"),
    ("events_before_answers", "+5 a saw 7 0 4"),
    ("early_ends", "+7 a saw 7 1 6"),
    ("late_ends", "-9 a ended 7 8", "+14 a ended 7 13"),
]


def complaints_about(*edits):
    removed = [edit[1:] for edit in edits if edit[0] == "-"]
    texts = [t for t in RIGHT.strip().splitlines() if t not in removed] + \
        [edit[1:] for edit in edits if edit[0] == "+"]
    lines = []
    for at, who, kind, words in parse("\n".join(texts)):
        if kind in ("watched", "saw", "stalled", "ended", "silenced"):
            words[-1] = str(int(words[-1]) * SECOND)
        lines.append(Line(at * SECOND, who, kind, words))
    return Judge(lines).complaints()


@case
def doctored():
    """the judge accepts a right record, and each of its checks refuses a wrong one"""
    assert complaints_about() == {}
    for check, *edits in WRONG:
        assert list(complaints_about(*edits)) == [check], (edits, complaints_about(*edits))
