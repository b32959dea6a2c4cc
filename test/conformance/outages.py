"""The faults of reconnection_test.py, and the cell and holders to which they happen.

Each fault returns when every lease from before it has either been renewed or run out.
"""
import collections
import os
import pathlib
import subprocess
import time

from fleet import events
from fleet.holders import Fleet
from lib import cases
from lib.cell import BUILD, wait_for

CROWD = 120  # The master asks for standby connections from 101 sessions on.
CROWD_FRESH_S = 30  # Its sessions last for a minute.
RENEWAL_S = 2
OBSERVED_S = events.LEASE_S + 0.5
RESET = "-j REJECT --reject-with tcp-reset"
ESTABLISHED = "01"


class Site:
    """Only the holders stay connected to the client ports. The test reads the replicas' metrics
    instead of running the tool, whose handshakes would be counted."""

    def __init__(self, cell, firewall, is_large, outage_s):
        self.cell, self.firewall, self.is_large, self.outage_s = cell, firewall, is_large, outage_s
        self.ports = f"{cell.base + 1}:{cell.base + cell.replicas}"
        self.to_cell, self.from_cell = (f"-p tcp --{end}port {self.ports}" for end in "ds")
        self.balancer_port = cell.base + 10
        self.fleet = self.targets = None
        self.filled_at = -CROWD_FRESH_S
        # Without this, newer kernels repeat a SYN every second, and do the client's work.
        linear = pathlib.Path("/proc/sys/net/ipv4/tcp_syn_linear_timeouts")
        if os.access(linear, os.W_OK):
            linear.write_text("0", encoding="ascii")

    def master(self):
        def only_master():
            found = [i for i in self.cell.expected() if self.cell.metrics(i).get("is_master")]
            return len(found) == 1 and found[0]
        return wait_for("a master", only_master)

    def follower(self):
        return self.master() % self.cell.replicas + 1

    def handshakes(self):
        return {self.cell.pid(i): self.cell.metrics(i)["tls_handshakes_total"]
                for i in self.cell.expected()}

    def connections(self):
        """Counts the established connections by their remote port."""
        rows = [line.split() for file in pathlib.Path("/proc/net").glob("tcp*")
                for line in file.read_text(encoding="ascii").splitlines()]
        return collections.Counter(int(row[2][-4:], 16) for row in rows if row[3] == ESTABLISHED)

    def fill(self):
        if self.is_large and time.monotonic() - self.filled_at >= CROWD_FRESH_S:
            self.filled_at = time.monotonic()
            subprocess.run([f"{BUILD}/test/fleet/crowd", str(CROWD)], env=self.cell.env, check=True)

    def start_holders(self, command, count, in_one_process):
        """Their renewals fall into different phases."""
        self.fleet = Fleet(self.cell, command, f"holders-{os.urandom(4).hex()}")
        self.fleet.start(count, count if in_one_process else 1, apart_ms=1000 * RENEWAL_S // count)

    def stop_holders(self):
        if self.fleet:
            self.fleet.kill()
        self.fleet = None

    def wait_for_standbys(self):
        def has_all():
            self.fill()
            found = self.connections()
            return all(found[self.cell.base + i] >= self.fleet.count for i in self.cell.expected())
        wait_for("standby connections", has_all, 2 * cases.HANG_S, interval=0.5)

    def balance(self, *targets):
        """The balancer sends new connections to these replicas in turn, and leaves established ones
        alone. The advertised addresses are unreachable."""
        if targets == self.targets:
            return
        self.targets = targets
        self.cell.env["CHUBBY_SERVERS"] = f"127.0.0.1:{self.balancer_port}"
        self.firewall.apply(
            *(f"-p tcp --dport {self.balancer_port} -m statistic --mode nth --packet 0 --every "
              f"{len(targets) - n} -j DNAT --to-destination {self.cell.loopback(i)}"
              for n, i in enumerate(targets)), table="nat", chain="OUTPUT")
        self.firewall.apply(f"{self.to_cell} -m conntrack ! --ctstate DNAT -j DROP")

    def outage(self, *rules, seconds=None):
        took_s = self.firewall.apply_for(seconds or self.outage_s, *rules)
        time.sleep(max(OBSERVED_S - took_s, RENEWAL_S))

    def hand_over(self):
        """The tool may be unable to reach the successor, so the metrics show the result."""
        old = self.master()
        self.balance(old)
        with subprocess.Popen([f"{BUILD}/cli/chubby", "handover", "to", str(self.follower())],
                              env=self.cell.env, stdout=subprocess.DEVNULL) as tool:
            try:
                wait_for("the handover", lambda: self.master() != old)
            finally:
                tool.kill()


def dropped_requests(s):
    s.outage(f"{s.to_cell} -j DROP")


def dropped_replies(s):
    s.outage(f"{s.from_cell} -j DROP")


def dropped_both(s):
    s.outage(f"{s.to_cell} -j DROP", f"{s.from_cell} -j DROP")


def dropped_all(s):
    """The replicas also lose each other, and then need CPU time to reconnect and elect a master."""
    s.outage("-j DROP")


def resets(s):
    """Connections are accepted, but reset as soon as they carry data."""
    s.outage(f"{s.to_cell} --tcp-flags PSH PSH {RESET}")


def refused(s):
    s.outage(f"{s.to_cell} {RESET}")


def frozen_master(s):
    master = s.master()
    s.cell.pause(master)
    time.sleep(OBSERVED_S)
    s.cell.resume(master)


def frozen_follower(s):
    """Each holder loses its connection, and may then begin a handshake that never ends."""
    follower = s.follower()
    s.cell.pause(follower)
    s.outage(f"{s.to_cell} {RESET}", seconds=RENEWAL_S + 0.5)
    s.cell.resume(follower)


def killed_master(s):
    s.cell.kill(s.master())
    time.sleep(OBSERVED_S)


def paused_cell(s):
    for i in s.cell.first_machines():
        s.cell.pause(i)
    time.sleep(s.outage_s)
    for i in s.cell.first_machines():
        s.cell.resume(i)
    time.sleep(max(OBSERVED_S - s.outage_s, RENEWAL_S))


def balancer_to_master(s):
    """The balancer follows a handover with its next health check."""
    s.hand_over()
    until = time.monotonic() + OBSERVED_S
    while time.monotonic() < until:
        time.sleep(1)
        s.balance(s.master())


def balancer_to_all(s):
    s.hand_over()
    s.balance(*s.cell.first_machines())
    time.sleep(OBSERVED_S)
