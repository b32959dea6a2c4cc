"""No request fails behind HAProxy or the gRPC resolver, both set up as the recipe prints them."""
import contextlib
import os
import pathlib
import re
import signal
import subprocess
import time

from fleet import go_programs
from lib import cases
from lib import cell as cells
from lib.cases import case
from lib.cell import wait_for
from lib.firewall import Firewall

RECIPE = pathlib.Path(cells.TOP, "docs", "recipes", "service-discovery.md").read_text("utf-8")
SERVERS = 8
PARTITION_S = 60
CHECK_EVERY_S = 2
FIRST_PORTS = {"http": 9000, "grpc": 9500}


def printed(pattern):
    return re.search(pattern, RECIPE, re.S)[1]


class Service:
    """Eight registered servers, and a client that calls them continuously."""

    def __init__(self, c, program, kind):
        self.c, self.program, self.kind, self.path = c, program, kind, f"/ls/local/{kind}"
        self.tls, self.port = c.tls_of(1) + "/client-port", FIRST_PORTS[kind]
        self.members = {}
        for _ in range(SERVERS):
            self.add()
        wait_for("the members", lambda: self.listed() == set(self.members))
        if kind == "http":
            self.watcher = self.start_haproxy()
            self.spawn(kind, program, "http", "http://127.0.0.1:8080/")
        else:
            self.watcher = self.spawn(kind, program, "grpc", self.path, self.tls)

    def spawn(self, output, *command):
        with open(self.c.path(output), "ab") as out, open(self.c.path("errors"), "ab") as errors:
            return subprocess.Popen(command, env=self.c.env, cwd=self.c.data, stdout=out,
                                    stderr=errors, stdin=subprocess.DEVNULL)

    def add(self):
        self.port += 2
        at = {"http": f"127.0.0.1:{self.port}", "grpc": f"127.0.0.1:{self.port + 1}"}
        self.members[at[self.kind]] = self.spawn(
            "errors", cells.CHUBBY, "register", "--check", f"curl -fs --noproxy '*' {at['http']}",
            *printed(r"chubby register --check '[^']*' (.*?) /ls/").split(), self.path,
            at[self.kind], "--", self.program, "serve", *at.values(), self.tls)
        return at[self.kind]

    def start_haproxy(self):
        script = pathlib.Path(self.c.path("haproxy.sh"))
        script.write_text(printed(r"```sh\n(set -e\n.*?)```"), "utf-8")
        subprocess.run(["sh", script], input=self.c.chubby("members", self.path).stdout, text=True,
                       cwd=self.c.data, check=True, stdout=subprocess.DEVNULL)
        haproxy = self.spawn("errors", "haproxy", "-W", "-f", "haproxy.cfg")
        wait_for("HAProxy", lambda: subprocess.run(
            ["curl", "-fso", os.devnull, "--noproxy", "*", "127.0.0.1:8080"]).returncode == 0)
        return self.spawn(
            "errors", cells.CHUBBY, "members",
            *printed(r"\$ chubby members ([^\n]*) /ls/local/web -- sh haproxy").split(), self.path,
            "--", "sh", "-c", f"sh haproxy.sh && kill -USR2 {haproxy.pid}")

    def listed(self):
        return set(self.c.chubby("members", self.path).stdout.split()[1::2])

    def results(self):
        lines = pathlib.Path(self.c.path(self.kind)).read_text("utf-8").split("\n")[:-1]
        failed = [line for line in lines if not line.startswith("ok ")]
        assert not failed, f"{self.kind}: {len(failed)} of {len(lines)} requests {failed[0]}"
        return lines

    def expect_traffic(self):
        before = len(self.results())
        wait_for(f"{self.kind} requests at every server", lambda: set(self.members) <= {
            line.removeprefix("ok ") for line in self.results()[before:]})


class World:
    def __init__(self, c, firewall, program):
        self.c, self.firewall = c, firewall
        self.services = [Service(c, program, kind) for kind in FIRST_PORTS]

    def expect_recovery(self):
        for s in self.services:
            wait_for("the exact list", lambda s=s: s.listed() == set(s.members), 4 * cases.HANG_S)
            s.expect_traffic()
            print(f"{s.kind}: none of {len(s.results())} requests has failed")


@cases.story
@contextlib.contextmanager
def world():
    program = go_programs.build(go_programs.CLIENT_MODULE, "./internal/cmd/traffic")
    firewall = Firewall()
    cases.needs("haproxy", "curl", "ss")
    with cells.Cell(3, tls=True, lease_ms=cells.DEFAULTS, by_hand=True) as c:
        yield World(c, firewall, program)


@case
def rolling_update(w):
    """each server is stopped while its successor starts at another address"""
    for _ in range(SERVERS):
        old = [s.members.pop(next(iter(s.members))) for s in w.services]
        for s, process in zip(w.services, old):
            process.terminate()
            s.add()
        for s, process in zip(w.services, old):
            process.wait(cases.HANG_S)
            s.expect_traffic()
    w.expect_recovery()


@case
def failover(w):
    """the master is killed"""
    w.c.fail_over()
    w.expect_recovery()


@case
def partition(w):
    """for a minute, only the watchers' connections reach the cell"""
    ports = f"{w.c.base + 1}:{w.c.base + 3}"
    master = w.c.wait_master()

    def ports_of(process):
        sockets = subprocess.check_output(["ss", "-Htnp", "dst", w.c.loopback(master)], text=True)
        return re.findall(rf":(\d+) .*pid={process.pid},", sockets)
    spared = [port for s in w.services
              for port in wait_for("a watcher's connection", lambda s=s: ports_of(s.watcher))]
    w.firewall.apply(*(f"-p tcp --sport {port} -j ACCEPT" for port in spared),
                     f"-p tcp --dport {ports} -j DROP")
    time.sleep(PARTITION_S)
    assert w.c.metrics(master)["sessions"] == len(w.services), "only the watchers must be left"
    for s in w.services:
        s.expect_traffic()
    w.firewall.apply()
    w.expect_recovery()


@case
def restore(w):
    """the cell is replaced by its backup, which has no ephemeral nodes"""
    w.c.chubby("backup", w.c.path("backup"))
    w.c.restore(w.c.path("backup"), "27s")
    for s in w.services:
        s.add()  # Its traffic shows that the watcher has a list from the new cell.
    w.expect_recovery()


@case
def hung_server(w):
    """a hung server leaves the list within three check intervals, and returns"""
    s = w.services[0]
    address, member = next(iter(s.members.items()))
    server = int(subprocess.check_output(["pgrep", "-f", f"^[^ ]*traffic serve {address} ",
                                          "--ns", str(member.pid), "--nslist", "net"]))
    os.kill(server, signal.SIGSTOP)
    began = time.monotonic()
    wait_for("the withdrawal", lambda: address not in s.listed(), interval=0.1)
    took_s = time.monotonic() - began
    os.kill(server, signal.SIGCONT)
    print(f"withdrawn after {took_s:.1f} s")
    cases.within(3 * CHECK_EVERY_S, took_s, "the withdrawal")
    w.expect_recovery()
