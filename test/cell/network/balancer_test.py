"""Clients that reach their cell only through a real HAProxy, configured as docs/probes.md says."""
import contextlib
import json
import os
import re
import signal
import statistics
import subprocess
import time
from pathlib import Path

from lib import cases, production
from lib import cell as cells
from lib.cases import case, long_case
from lib.cell import wait_for
from lib.firewall import PacketFilter

production.select()

MANUAL = Path(cells.TOP, "docs", "probes.md").read_text(encoding="utf-8")
BALANCER = "192.0.2.50"
OPERATOR = 9  # the number of a machine without a replica
HOLDERS = 40
LEASE_S, RENEWAL_S = 12, 2
HANDOVERS = 10
# A successor is left alone for this long, so that the balancer has settled before the next
# handover. Each handover adds a little, and so meets the health checks in another phase.
REST_S, REST_STEP_S = 4, 0.05


class Cell(cells.Cell):
    def certify_replica(self, i):
        self.certificate(i, "replica", str(i), f"{production.name_of(i)},{BALANCER}")

    def passes(self, i, check):
        try:
            return self.page(i, check) == "ok\n"
        except OSError:  # This includes the status 503.
            return False

    def serving(self):
        """Returns the master, according to the web ports."""
        return wait_for("a master", lambda: next(
            (i for i in self.first_machines() if self.passes(i, "/master")), None))

    def operate(self, *words):
        """Runs the tool on the operator's machine, which reaches every replica directly."""
        tls = self.tls_of("operator")
        production.give_to(OPERATOR, tls)
        return subprocess.check_output(
            [*production.as_user_of(OPERATOR), production.public_copy(cells.CHUBBY, self.data),
             "--servers", self.servers, "--tls", tls, *words], env={"PATH": os.environ["PATH"]})

    def no_direct_route(self):
        return (f"-s {production.CLIENTS} -p tcp --dport {self.base + 1}:"
                f"{self.base + self.replicas} -j DROP")


def configuration(c, to_all):
    """Returns the manual's configuration with this cell's addresses, and with its options for
    tls-web. `to_all` selects the manual's other setup, which routes to every replica."""
    text = re.search(r"(?s)```\w*\n(listen chubby\n.*?)```", MANUAL)[1]
    if to_all:
        lines = re.search("`(balance .*?)` and `(option httpchk .*?)`", MANUAL).groups()
        text = re.sub(r"(?m)^ *(option httpchk|timeout check) .*\n| inter .*", "", text)
        text += "".join(f"    {line}\n" for line in lines)
    tls = re.search("`(check-ssl .*?)`", MANUAL)[1].replace("/PATH", c.tls_of("observer"))
    text = re.sub("default-server .*", rf"\g<0> {tls}", text)
    text = re.sub("bind .*", f"bind {BALANCER}:7401\n    source {BALANCER}", text)
    return "global\n    maxconn 500\n" + re.sub(r"(?m)^ *server .*\n", "", text) + "".join(
        f"    server lock{i} {c.clients_at(i)} port {c.base + 200 + i}\n"
        for i in c.first_machines())


@contextlib.contextmanager
def balancer(c, to_all=False):
    """Starts HAProxy, and leaves clients no other route to the cell."""
    cases.needs("haproxy", "iptables-restore")
    Path(c.path("haproxy.cfg")).write_text(configuration(c, to_all), encoding="utf-8")
    PacketFilter().apply(c.no_direct_route())
    c.env["CHUBBY_SERVERS"] = f"{BALANCER}:7401"
    with subprocess.Popen(["haproxy", "-db", "-f", c.path("haproxy.cfg")]) as process:
        try:
            c.chubby("ls", "--timeout", str(cases.HANG_S), "/ls/local")
            yield
        finally:
            process.kill()
            PacketFilter().apply()


def start_holders(c):
    """Their renewals fall into different phases."""
    holders = []
    for n in range(HOLDERS):
        holders.append(c.hold_lock(f"/ls/local/lock-{n}"))
        time.sleep(RENEWAL_S / HOLDERS)
    return holders


def check_holders(c, holders):
    """Waits until every lease from before the fault has either been renewed or run out."""
    time.sleep(LEASE_S + 1)
    stopped = [holder.returncode for holder in holders if holder.poll() is not None]
    cases.assert_timely(not stopped, f"{len(stopped)} holders have stopped, with {set(stopped)}")
    assert len(json.loads(c.operate("locks", "--json"))["locks"]) == HOLDERS


@case
def silent_master():
    """the master's machine goes silent, and no holder behind the balancer has to stop"""
    with Cell() as c, balancer(c):
        holders = start_holders(c)
        old = c.serving()
        PacketFilter().apply(c.no_direct_route(), *(
            f"{end} {production.address_of(old)} -j DROP" for end in ("-s", "-d")))
        check_holders(c, holders)
        assert json.loads(c.operate("status", "--json"))["master"]["id"] != old
        c.stop(old, how=signal.SIGKILL)


@cases.nightly_case
def rolling_restart():
    """with either setup, holders keep their locks while every replica is restarted"""
    for to_all in False, True:
        with Cell() as c, balancer(c, to_all):
            holders = start_holders(c)
            master = c.serving()
            for i in sorted(c.first_machines(), key=lambda i, last=master: i == last):
                c.stop(i)
                c.allow_restarts()
                wait_for(f"replica {i} to be ready", lambda i=i: c.passes(i, "/readyz"))
            check_holders(c, holders)


def handover_pauses(c):
    """Returns the longest pause between the writes of one client, for each handover."""
    log, starts = Path(c.path("gaps")), []
    with log.open("w", encoding="ascii") as out, subprocess.Popen(
            [cells.DRIVER, "gaps", "--servers", c.env["CHUBBY_SERVERS"]], env=c.env,
            stdin=subprocess.PIPE, stdout=out) as writer:
        def wait_for_write():
            since_ns = time.monotonic_ns()
            wait_for("a write", lambda: any(int(at) > since_ns for at in re.findall(
                r"acknowledged (\d+)\n", log.read_text(encoding="ascii"))))

        for n in range(HANDOVERS):
            wait_for_write()
            time.sleep(REST_S + n * REST_STEP_S)
            old = c.serving()
            starts.append(time.monotonic_ns())
            c.operate("handover", "from", str(old))
        wait_for_write()
    assert writer.returncode == 0
    gaps = [(int(began), int(ended)) for began, ended in
            re.findall(r"gap (\d+) (\d+)", log.read_text(encoding="ascii"))]
    return [max((ended - began for began, ended in gaps if start < ended < following),
                default=0) / 1e9
            for start, following in zip(starts, [*starts[1:], time.monotonic_ns()])]


@long_case
def handover_benchmark():
    """prints the pause that a writer sees in a planned handover, for each route to the cell"""
    for route, setup in (("direct", contextlib.nullcontext), ("to the master", balancer),
                         ("to all replicas", lambda c: balancer(c, to_all=True))):
        with Cell() as c, setup(c):
            pauses = handover_pauses(c)
        print(f"{route}: median {statistics.median(pauses):.2f} s, longest {max(pauses):.2f} s")
        cases.within(LEASE_S / 2, max(pauses), f"a handover, {route},")
