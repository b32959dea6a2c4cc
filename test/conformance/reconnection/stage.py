"""The cell and the client machines to which the faults of table.py happen."""
import concurrent.futures
import contextlib
import fcntl
import os
import random
import signal
import socket
import subprocess
import threading
import time

from fleet.holders import Fleet
from lib import cases
from lib.cell import BUILD, wait_for

CROWD = 600  # further sessions of a large cell
RENEWAL_S = 2
BALANCER = """
defaults
    mode tcp
    timeout connect 2s
    timeout client 90s
    timeout server 90s
listen all
    bind 127.0.0.1:{all}
    balance roundrobin
    option httpchk GET /readyz
{servers}
listen master
    bind 127.0.0.1:{master}
    timeout check 1s
    option httpchk GET /master
    default-server inter 500ms fall 2 rise 1 on-marked-down shutdown-sessions
{servers}
"""


class Waves:
    """Cases that run side by side either all prepare or all play. The start of a cell and its
    holders would otherwise take the CPU time that another case's leases depend on."""

    def __init__(self, directory, is_alone):
        self.running, self.preparing, self.starting, self.playing = (
            os.open(f"{directory}/{name}", os.O_CREAT | os.O_RDWR)
            for name in ("running", "preparing", "starting", "playing"))
        fcntl.flock(self.running, fcntl.LOCK_EX if is_alone else fcntl.LOCK_SH)

    def close(self):
        for lock in self.running, self.preparing, self.starting, self.playing:
            os.close(lock)

    def prepare(self):
        fcntl.flock(self.playing, fcntl.LOCK_EX)
        fcntl.flock(self.preparing, fcntl.LOCK_SH)
        fcntl.flock(self.playing, fcntl.LOCK_UN)

    @contextlib.contextmanager
    def start(self, is_alone):
        """A dozen starting JVMs occupy all CPUs, so no other holders start beside them."""
        fcntl.flock(self.starting, fcntl.LOCK_EX if is_alone else fcntl.LOCK_SH)
        try:
            yield
        finally:
            fcntl.flock(self.starting, fcntl.LOCK_UN)

    def play(self):
        fcntl.flock(self.playing, fcntl.LOCK_SH)
        fcntl.flock(self.preparing, fcntl.LOCK_EX)
        fcntl.flock(self.preparing, fcntl.LOCK_UN)


class PatientFleet(Fleet):
    """Restarts a holder that finds no master when it starts. The Go holder gives up after ten
    seconds, in which a round-robin balancer may never have routed it to the master."""

    def have_started(self):
        failures = [line for line in self.text().splitlines() if line.startswith("failed")]
        if (len(self.processes) < self.count or
                not all("no master answers" in line for line in failures)):
            return super().have_started()
        for i, process in enumerate(self.processes):
            if failures and process.poll() == 1:
                print(f"{self.name}: a holder is restarted, after: {failures[-1]}")
                with open(self.service.path(self.name), "ab") as out:
                    self.processes[i] = subprocess.Popen(process.args, env=self.service.env,
                                                         stdin=subprocess.DEVNULL, stdout=out,
                                                         stderr=out)
        return self.seen()["held"] >= self.count


class Group:
    """The holders of one row and one library, on their own machine."""

    def __init__(self, stage, row, library, command):
        self.stage, self.row, self.library = stage, row, library
        self.machine = stage.router.add_machine()
        self.machine.round_trip_s = row.round_trip_s
        settings = [f"LEASE_MS={row.lease_s * 1000}", f"CALL_MS={row.call_ms}"]
        if row.balancer:
            self.machine.only_port = stage.balancer_port(row.balancer)
            settings.append(f"CHUBBY_SERVERS=127.0.0.1:{self.machine.only_port}")
        self.fleet = PatientFleet(stage.cell, [*self.machine.inside, "env", *settings, *command],
                                  f"{row.name}-{library}")

    def start(self, count, in_one_process, renewal_s):
        """The holders renew at different moments, so a fault meets each in another phase."""
        self.fleet.start(count, count if in_one_process else 1, at_once=count,
                         apart_ms=int(1000 * renewal_s / count))

    def has_standbys(self):
        ports, cell = self.machine.open_ports(), self.stage.cell
        return bool(self.row.balancer) or all(ports[cell.base + i] >= self.fleet.count
                                              for i in cell.first_machines())

    def signal(self, number):
        for process in self.fleet.processes:
            process.send_signal(number)

    def pause(self, seconds):
        self.signal(signal.SIGSTOP)
        threading.Timer(seconds, self.signal, [signal.SIGCONT]).start()


class Stage:
    def __init__(self, cell, firewall, router):
        self.cell, self.firewall, self.router = cell, firewall, router
        self.groups = []
        self.master = cell.wait_master()
        self.follower = self.master % len(cell.first_machines()) + 1
        self.balancer = self.crowd = None

    def balancer_port(self, kind):
        """Starts an HAProxy that routes one port to all replicas, and another to the master."""
        ports = {"all": self.cell.base + 20, "master": self.cell.base + 21}
        if not self.balancer:
            servers = "\n".join(f"    server r{i} {self.cell.loopback(i)} check port "
                                f"{self.cell.base + 200 + i}" for i in self.cell.first_machines())
            with open(self.cell.path("haproxy.cfg"), "w", encoding="ascii") as f:
                f.write(BALANCER.format(servers=servers, **ports))
            self.balancer = subprocess.Popen(["haproxy", "-q", "-db", "-f", f.name])
            wait_for("the balancer", lambda: is_listening(ports["master"]))
        return ports[kind]

    def fill(self):
        self.crowd = subprocess.Popen([f"{BUILD}/test/fleet/crowd", str(CROWD)], env=self.cell.env,
                                      stdout=subprocess.PIPE)
        assert self.crowd.stdout.readline() == b"ready\n"

    def start_holders(self, count, in_one_process, renewal_s=RENEWAL_S):
        with concurrent.futures.ThreadPoolExecutor(len(self.groups)) as pool:
            list(pool.map(lambda g: g.start(count, in_one_process, renewal_s), self.groups))

    def wait_for_standbys(self):
        wait_for("standby connections", lambda: all(g.has_standbys() for g in self.groups),
                 2 * cases.HANG_S, interval=0.2)

    def play(self, event, seconds, apart_s):
        """Returns the figures of each group. Afterwards, every lease from before the fault has
        either been renewed or run out. The groups' faults begin `apart_s` after each other, so that
        their handshakes do not compete for this machine's CPUs."""
        time.sleep(random.uniform(0, RENEWAL_S))
        for g in self.groups:
            cases.assert_timely(not g.fleet.seen()["lapsed"],
                                f"{g.fleet.name}: a lease ran out before the fault")
            g.machine.handshakes, g.machine.dialled = 0, set()
        self.router.late_s = 0
        for g in self.groups:
            time.sleep(apart_s)
            g.row.fault(g)
        end = time.monotonic() + seconds
        event(self)
        time.sleep(max(end - time.monotonic(), 0))
        for g in self.groups:
            assert g.fleet.seen()["lapsed"] or all(p.poll() is None for p in g.fleet.processes), \
                f"a holder exited: {g.fleet.text()}"
        return [{"holders": g.fleet.count, "lapses": g.fleet.seen()["lapsed"],
                 "handshakes": g.machine.handshakes / g.fleet.count,
                 "dials": len(g.machine.dialled) / g.fleet.count} for g in self.groups]

    def load_master(self, share):
        """Makes the client port so slow that the ordinary renewals take this share of its time."""
        holders = sum(g.fleet.count for g in self.groups)
        with open(os.environ["SLOW_PORT"], "wb") as f:
            f.truncate(int(share * RENEWAL_S / holders * 1e6))


def is_listening(port):
    with socket.socket() as s:
        return s.connect_ex(("127.0.0.1", port)) == 0
