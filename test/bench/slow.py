"""What is measured on servers of its own: sessions that idle, servers that fail, growth. Each
function starts the system in a fresh directory, and stops it.
"""
import contextlib
import json
import os
import select
import signal
import statistics
import threading
import time

from cells import DriverFailed, last_word, steady
from servers import wait_for

SESSIONS_A_PROCESS = 500
CONNECT_WITHIN_S = 600
SETTLE_S = 5
ACKNOWLEDGED_WITHIN_S = 90
WELL_WITHIN_S = 90
# The pause begins so soon after the leader's end, and is over when writes go on so much later.
BEGINS_WITHIN_S = 0.5
QUIET_S = 2.0
# The driver tells no shorter ones.
PAUSE_LEAST_S = 0.005


@contextlib.contextmanager
def started(system, directory, replicas=None):
    system.start(directory, replicas)
    try:
        yield system
    finally:
        system.stop()


def resident_bytes(pids):
    found = []
    for pid in pids:
        with open(f"/proc/{pid}/status") as f:
            found += [int(line.split()[1]) * 1024 for line in f if line.startswith("VmRSS:")]
    return found


def cpu_seconds(pids):
    """Of each process; the kernel's own clocks of them (clock_getcpuclockid)."""
    return [time.clock_gettime((~pid << 3) | 2) for pid in pids]


def memory(system, directory):
    with started(system, directory):
        time.sleep(SETTLE_S)
        return {"resident_mb": sum(resident_bytes(system.pids())) / 1e6}


# ---- sessions that do nothing ------------------------------------------------------------------

def line_of(process, seconds):
    if not select.select([process.stdout], [], [], seconds)[0]:
        raise DriverFailed(f"idle: no answer within {seconds} s")
    line = process.stdout.readline()
    if not line:
        raise DriverFailed("idle: " + last_word(process))
    return json.loads(line)


def told(processes, word=""):
    for p in processes:
        p.stdin.write(word + "\n")
        p.stdin.flush()
    return [line_of(p, 30) for p in processes]


def ended(processes):
    for p in processes:
        p.kill()
    for p in processes:
        p.communicate()


def sessions_begin(system, driver, count, shared=False):
    """Processes that connect `count` sessions, and keep them. Each says one line when it has."""
    more = {"own_connections": True} if not shared else {}
    return [driver.process("idle", system, f"idle-{first}", first=first,
                           clients=min(SESSIONS_A_PROCESS, count - first), **more)
            for first in range(0, count, SESSIONS_A_PROCESS)]


def idle(system, directory, driver, count, seconds, shared=False):
    """A connection for each session; `shared`: as libchubby has it, one for those of a process."""
    with started(system, directory):
        time.sleep(SETTLE_S)
        leader, before = system.leader(), resident_bytes(system.pids())
        began = time.monotonic()
        processes = sessions_begin(system, driver, count, shared)
        try:
            connected = [line_of(p, CONNECT_WITHIN_S) for p in processes]
            took = time.monotonic() - began
            time.sleep(SETTLE_S)
            cpu, client_cpu = cpu_seconds(system.pids()), cpu_seconds([p.pid for p in processes])
            at = time.monotonic()
            time.sleep(seconds)
            passed = time.monotonic() - at
            used = [b - a for a, b in zip(cpu, cpu_seconds(system.pids()))]
            client_used = sum(cpu_seconds([p.pid for p in processes])) - sum(client_cpu)
            grown = [b - a for a, b in zip(before, resident_bytes(system.pids()))]
            client_grown = sum(t["grown_bytes"] for t in told(processes))
        finally:
            ended(processes)
    sessions = sum(c["sessions"] for c in connected)
    return {"sessions": sessions, "connect_s": took,
            "grown_mb": sum(grown) / 1e6, "leader_grown_mb": grown[leader] / 1e6,
            "cpu_percent": sum(used) / passed * 100,
            "leader_cpu_percent": used[leader] / passed * 100,
            "kb_a_session": sum(grown) / 1e3 / sessions,
            "client_kb_a_session": client_grown / 1e3 / sessions,
            "client_cpu_percent": client_used / passed * 100}


def mixed(system, directory, driver, sessions, seconds):
    with started(system, directory):
        process = driver.process("mixed", system, "mixed", clients=sessions, seconds=seconds,
                                 warm=SETTLE_S)
        out, _ = process.communicate()
        if process.returncode != 0 or not out:
            raise DriverFailed("mixed: " + last_word(process))
        found = json.loads(out)
    values = {"cpu_percent": found["servers_cpu_s"] / found["seconds"] * 100,
              "client_cpu_percent": found["driver_cpu_s"] / found["seconds"] * 100,
              "rate": found["count"] / found["seconds"], "wanted_rate": found["wanted_rate"],
              "failed": found["failed"]}
    for name in ("reads", "creates"):
        if found[name]:
            values[f"{name}_p50_us"] = found[name]["p50_us"]
            values[f"{name}_p99_us"] = found[name]["p99_us"]
    return values


# ---- servers that fail -------------------------------------------------------------------------

class Writer:
    """The driver's writer, and the pauses that it saw."""

    def __init__(self, driver, system):
        self.process = driver.process("gaps", system, "gaps")
        self.gaps, self.last = [], 0
        self.writing = threading.Event()
        self.thread = threading.Thread(target=self.read, daemon=True)
        self.thread.start()
        if not self.writing.wait(60):
            self.process.kill()
            raise DriverFailed("gaps: no session within 60 s: " + last_word(self.process))

    def read(self):
        for line in self.process.stdout:
            words = line.split()
            if words[0] == "writing":
                self.writing.set()
            elif words[0] == "gap":
                self.gaps.append((int(words[1]) / 1e9, int(words[2]) / 1e9))
            elif words[0] == "acknowledged":
                self.last = int(words[1]) / 1e9

    def pause_at(self, at):
        """The longest pause that begins at `at` or soon after; what lies before is not counted.
        None while it is not known."""
        if self.process.poll() is not None:
            raise DriverFailed("gaps: the writer ended: " + last_word(self.process))
        if self.last < at + QUIET_S:
            return None
        return max((end - max(begin, at) for begin, end in list(self.gaps)
                    if end > at and begin < at + BEGINS_WITHIN_S), default=PAUSE_LEAST_S)

    def close(self):
        self.process.kill()
        self.process.communicate()


def disturbed(system, directory, driver, times, number, clients=0):
    """`number`: the signal that the leader gets. `clients`: so many are connected beside the one
    that writes, each by a connection of its own."""
    pauses = []
    with started(system, directory):
        crowd = sessions_begin(system, driver, clients)
        writer = None
        try:
            for process in crowd:
                line_of(process, CONNECT_WITHIN_S)
            writer = Writer(driver, system)
            for _ in range(times):
                leader = wait_for("a leader", system.leader, WELL_WITHIN_S)
                wait_for("all members", system.is_ready, WELL_WITHIN_S)
                time.sleep(1)
                at = time.monotonic()
                system.kill_member(leader, number)
                pauses.append(pause_after(writer, at))
                if number == signal.SIGSTOP:
                    system.kill_member(leader, signal.SIGCONT)
                else:
                    system.reap_member(leader)
                    system.start_member(leader)
        finally:
            if writer is not None:
                writer.close()
            ended(crowd)
    return {"median_ms": statistics.median(pauses) * 1e3, "max_ms": max(pauses) * 1e3,
            "times": len(pauses)}


def pause_after(writer, at):
    """In seconds, or PAUSE_LEAST_S where it was shorter."""
    try:
        return wait_for("a write acknowledged after the leader was gone",
                        lambda: writer.pause_at(at), ACKNOWLEDGED_WITHIN_S)
    except TimeoutError:
        raise DriverFailed(f"no write was acknowledged within {ACKNOWLEDGED_WITHIN_S} s") from None


# ---- holders that crash ------------------------------------------------------------------------

# The kills are spread over more than the time between two renewals.
KILLS_WITHIN_S = 20
NEXT_HOLDER_WITHIN_S = 120


def crash(system, directory, driver, count):
    """Each of `count` locks has a holder and a waiter."""
    with started(system, directory):
        holders, waiters, killed = [], [], []
        try:
            for i in range(count):
                holders.append(driver.process("hold", system, f"crash-{i}"))
                line_of(holders[-1], CONNECT_WITHIN_S)
                waiters.append(driver.process("hold", system, f"crash-{i}", first=1))
            began = time.monotonic()
            for i, holder in enumerate(holders):
                time.sleep(max(0, began + (i + 0.5) * KILLS_WITHIN_S / count - time.monotonic()))
                killed.append(time.monotonic())
                holder.kill()
            waits = [line_of(waiter, NEXT_HOLDER_WITHIN_S)["held_ns"] / 1e9 - at
                     for waiter, at in zip(waiters, killed)]
        finally:
            ended(holders + waiters)
    if min(waits) <= 0:
        raise DriverFailed("crash: a waiter got its lock while the holder lived")
    return {"median_s": statistics.median(waits), "max_s": max(waits)}


# ---- a lock with many waiters ------------------------------------------------------------------

WAITERS_A_SESSION = 250
WAITERS_PROCESSES = 4
QUEUED_WITHIN_S = 600
WAITERS_ROUNDS = 5
# The state of the queue that moved before is saved by then.
WAITERS_WARM_S = 3


class Queue:
    """Clients that all want one lock; who had it joins the queue again. They are of several
    processes, so that the clients' side is not what is measured. The lock stays where it is until
    it is told to go from hand to hand."""

    def __init__(self, system, driver, count):
        self.system, self.count, self.path = system, count, f"waiters-{count}"
        share = count // WAITERS_PROCESSES
        self.processes = [driver.process("waiters", system, self.path, first=i * share,
                                         clients=share, sharing=WAITERS_A_SESSION)
                          for i in range(WAITERS_PROCESSES)]

    def stand(self):
        for p in self.processes:
            line_of(p, QUEUED_WITHIN_S)
        wait_for(f"{self.count:,} clients in the queue",
                 lambda: self.system.waiters(self.path) == self.count - 1, QUEUED_WITHIN_S, 0.5)

    def tell(self, word):
        """Returns how often the lock was had."""
        return sum(t["grants"] for t in told(self.processes, word))

    def rate(self, seconds):
        """How often a second the lock goes from hand to hand."""
        self.tell("go")
        time.sleep(WAITERS_WARM_S)
        began, had = time.monotonic(), self.tell("")
        time.sleep(seconds)
        return (self.tell("stay") - had) / (time.monotonic() - began)


def waiters(system, directory, driver, counts, seconds):
    """All queues stand at once, and each moves in its turn, so that the machine is the same for
    all."""
    queues, rates = [], {count: [] for count in counts}
    with started(system, directory):
        try:
            for count in counts:
                queues.append(Queue(system, driver, count))
                queues[-1].stand()
            for _ in range(WAITERS_ROUNDS):
                for queue in queues:
                    rates[queue.count].append(queue.rate(seconds))
        finally:
            ended([p for queue in queues for p in queue.processes])
    values = {f"rate_{count}": statistics.median(rates[count]) for count in counts}
    values["rate_share_percent"] = (values[f"rate_{counts[-1]}"] / values[f"rate_{counts[0]}"] *
                                    100)
    return values


# ---- growth ------------------------------------------------------------------------------------

FILL_CALL = 50


def levels_of(system, driver, levels, seconds):
    """Fills, and measures on the way."""
    values, filled = {}, 0
    empty = resident_bytes(system.pids())
    for level in levels:
        driver.load(system, f"fill-{level}", work="fill", clients=16, size=FILL_CALL,
                    repeats=max(1, (level - filled) // FILL_CALL))
        filled = level
        time.sleep(1)
        grown = [b - a for a, b in zip(empty, resident_bytes(system.pids()))]
        values[f"bytes_a_node_{level}"] = max(grown) / level
        values[f"rate_{level}"] = statistics.median(
            steady(system, driver, "own", seconds, f"n{level}-{i}")["rate"] for i in range(3))
    first, last = levels[0], levels[-1]
    values["bytes_a_node"] = values[f"bytes_a_node_{last}"]
    values["rate_share_percent"] = values[f"rate_{last}"] / values[f"rate_{first}"] * 100
    values["nodes"] = last
    return values


def nodes(system, directory, driver, levels, seconds):
    """Growth, and at its end the restart of one follower."""
    with started(system, directory):
        values = levels_of(system, driver, levels, seconds)
        leader = wait_for("a leader", system.leader, WELL_WITHIN_S)
        follower = (leader + 1) % system.replicas
        system.kill_member(follower, signal.SIGTERM)
        system.reap_member(follower)
        began = time.monotonic()
        system.start_member(follower)
        wait_for("the follower", lambda: system.is_member_well(follower), 300, 0.02)
        values["restart_s"] = time.monotonic() - began
        return values


def replicas(system, directory, driver, counts, seconds):
    values = {}
    for count in counts:
        with started(system, os.path.join(directory, str(count)), count):
            steady(system, driver, "own", 3, "warm")
            values[f"rate_{count}"] = steady(system, driver, "own", seconds, "own")["rate"]
            values[f"p50_us_{count}"] = steady(system, driver, "latency", seconds,
                                               "latency")["first_p50_us"]
    return values


# ---- which there are ---------------------------------------------------------------------------

# By name: what to do, how much of it with --quick and without, and about how many seconds each of
# the two takes.
SLOW = {
    "memory": (lambda s, d, driver, _: memory(s, d), None, None, 8, 8),
    "replicas": (lambda s, d, driver, a: replicas(s, d, driver, *a), ([1, 3], 2), ([1, 3], 5),
                 35, 65),
    "idle1000": (lambda s, d, driver, a: idle(s, d, driver, 1000, a), 10, 20, 33, 45),
    "idle10000": (lambda s, d, driver, a: idle(s, d, driver, 10000, a) if a else None, 0, 30,
                  0, 110),
    "idle10000s": (lambda s, d, driver, a: idle(s, d, driver, 10000, a, True), 10, 30, 12, 20),
    "mixed": (lambda s, d, driver, a: mixed(s, d, driver, *a), (500, 15), (1000, 30), 30, 50),
    "failover": (lambda s, d, driver, a: disturbed(s, d, driver, a, signal.SIGKILL), 5, 20,
                 27, 100),
    "stop": (lambda s, d, driver, a: disturbed(s, d, driver, a, signal.SIGSTOP), 2, 5, 30, 80),
    "handover": (lambda s, d, driver, a: disturbed(s, d, driver, a, signal.SIGTERM), 3, 10,
                 17, 50),
    "crowd1000": (lambda s, d, driver, a: disturbed(s, d, driver, a, signal.SIGKILL, 1000), 3, 10,
                  40, 100),
    "crowd4000": (lambda s, d, driver, a: disturbed(s, d, driver, a, signal.SIGKILL, 4000), 3, 10,
                  80, 150),
    "crash": (crash, 7, 15, 60, 60),
    "waiters": (lambda s, d, driver, a: waiters(s, d, driver, *a), ([1000, 50000], 2),
                ([1000, 50000], 5), 65, 95),
    "nodes": (lambda s, d, driver, a: nodes(s, d, driver, *a), ([1000, 10000], 2),
              ([1000, 10000, 100000, 1000000], 5), 38, 200),
}


def slow(system, directory, driver, workload, quick):
    work, little, much, _, _ = SLOW[workload]
    return work(system, directory, driver, little if quick else much)


def about_seconds(workload, quick):
    return SLOW[workload][3 if quick else 4]
