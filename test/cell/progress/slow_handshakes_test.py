"""Replicas with default settings connect to each other although handshakes take seconds."""
import contextlib
import glob
import os
import signal
import socket
import threading
import time
from pathlib import Path

from lib import cases, ports
from lib import cell as cells
from lib.cases import case, long_case
from lib.relay import Relay


class LateRelay(Relay):
    """Behaves like a busy peer: its kernel accepts a connection long before it is served."""

    def connect(self, client):
        threading.Timer(3, super().connect, (client,)).start()


def cpu_seconds(pid):
    total = 0
    for path in glob.glob(f"/proc/{pid}/task/*/schedstat"):
        with contextlib.suppress(OSError):  # The thread has exited.
            total += int(Path(path).read_text(encoding="ascii").split()[0])
    return total / 1e9


class CpuQuota:
    """Limits a process to a share of one core, like a container's limit but without privileges."""

    PERIOD_S = 0.05

    def __init__(self, pid, share):
        self.pid, self.share, self.frozen = pid, share, False
        self.ended = threading.Event()
        self.thread = threading.Thread(target=self.enforce)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.ended.set()
        self.thread.join()
        os.kill(self.pid, signal.SIGCONT)

    def enforce(self):
        allowed, checked, stopped = cpu_seconds(self.pid), time.monotonic(), False
        while not self.ended.wait(0.005):
            used, now = cpu_seconds(self.pid), time.monotonic()
            allowed = min(allowed + self.share * (now - checked), used + self.share * self.PERIOD_S)
            checked = now
            if stopped != (self.frozen or used > allowed):
                stopped = not stopped
                os.kill(self.pid, signal.SIGSTOP if stopped else signal.SIGCONT)


def connections_to(remote_ports):
    """Counts the established ones."""
    rows = map(str.split, Path("/proc/net/tcp").read_text(encoding="ascii").splitlines()[1:])
    return sum(row[3] == "01" and int(row[2][-4:], 16) in remote_ports for row in rows)


def lock(c):
    c.chubby("lock", "--timeout", "40s", "/ls/local/job", "--", "true")


@case
def late_answers():
    """peers that serve a new connection after 3 s are reached, and with few attempts"""
    base = ports.free_base(3)
    with cells.Cell(3, addresses=lambda i: (None, f"127.0.0.1:{base + i}"), forwarded=True,
                    tls=True, lease_ms=cells.DEFAULTS, started=False) as c, \
            contextlib.ExitStack() as stack:
        relays = [stack.enter_context(LateRelay(c.base + 100 + i, base + i)) for i in (1, 2, 3)]
        began = time.monotonic()
        for i in 1, 2, 3:
            c.start(i, options=("--advertise-peer", c.peers_at(i)))
        lock(c)
        peer_ports = {relay.to for relay in relays}
        cells.wait_for("an Exchange and a Bulk link in each of six directions",
                       lambda: connections_to(peer_ports) == 12)
        attempts = sum(relay.accepted for relay in relays)
        print(f"{attempts} attempts in {time.monotonic() - began:.1f} s")
        assert attempts <= 4 * 12, attempts


@case
def moved_while_silent():
    """the long timeout for a silent address does not delay a replica that returns elsewhere"""
    with cells.Cell(3, tls=True, by_hand=True, lease_ms=cells.DEFAULTS) as c, \
            contextlib.ExitStack() as stack:
        c.kill(2)
        c.kill(3)
        silent = stack.enter_context(socket.create_server(("127.0.0.1", c.base + 103)))
        silent.settimeout(cases.HANG_S)
        # The Bulk link tries once, and the Exchange link's fourth attempt has the longest timeout.
        for _ in range(5):
            stack.enter_context(silent.accept()[0])
        began = time.monotonic()
        c.start(3, options=("--listen-peer", c.loopback(104), "--advertise-peer", c.loopback(104)))
        lock(c)
        took = time.monotonic() - began
        print(f"a lock after {took:.1f} s")
        cases.within(5, took, "a lock after the move")


@case
def silent_link():
    """pings end a connection that the peer's kernel keeps open, although the peer is silent"""
    with cells.Cell(3, tls=True, by_hand=True, lease_ms=cells.DEFAULTS) as c:
        before = c.log(1).count("lost replica 3")
        c.pause(3)
        began = time.monotonic()
        c.wait_logged(1, "lost replica 3", before + 1)
        cases.within(4, time.monotonic() - began, "the end of the connection")


@long_case
def cpu_quota():
    """replicas with little spare CPU time recover from a pause that breaks their connections"""
    cells.needs_plain_build("change the cost of a handshake")
    with cells.Cell(5, tls=True, by_hand=True, lease_ms=cells.DEFAULTS) as c, \
            contextlib.ExitStack() as stack:
        pids = [c.pid(i) for i in c.running]
        before = sum(map(cpu_seconds, pids))
        time.sleep(5)
        share = 2 * (sum(map(cpu_seconds, pids)) - before) / 5 / len(pids)
        quotas = [stack.enter_context(CpuQuota(pid, share)) for pid in pids]
        lock(c)
        failures = [f"net: cannot reach replica {i}" for i in (1, 2, 3)]
        earlier = {line: c.log(5).count(line) for line in failures}
        for quota in quotas[:3]:
            quota.frozen = True
        for line in failures:
            c.wait_logged(5, line, earlier[line] + 1)
        for quota in quotas:
            quota.frozen = False
        began = time.monotonic()
        lock(c)
        took = time.monotonic() - began
        print(f"with {share:.1%} of a core each, a lock after {took:.1f} s")
        cases.within(15, took, "a lock after the pause")
