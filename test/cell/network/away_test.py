"""Clients that are not beside their cell: behind a load balancer that forgets connections, far
away, behind forwarded ports; and lists of servers as people keep them."""
import contextlib
import os
import signal
import subprocess
import time

from lib import cases, ports
from lib import cell as cells
from lib.cases import case
from lib.relay import Relay

HOLDER = os.path.join(cells.BUILD, "test", "cell", "holder")
# A client finds a connection dead when a third of its lease, less about 0.5 s, is left. The rest
# must be enough for a new connection on a busy machine.
LEASE_MS = 12000


@contextlib.contextmanager
def behind_relay(**how):
    """A cell of one replica, which says that it is where the relay is."""
    port = ports.free_base(1) + 1
    with cells.Cell(1, addresses=lambda _: (f"127.0.0.1:{port}", None), forwarded=True) as c, \
            Relay(c.base + 1, port, **how) as relay:
        yield c, relay


@cases.nightly_case
def forgotten_connections():
    """a holder outlives connections that are forgotten again and again"""
    with behind_relay() as (c, relay):
        history = c.path("history")
        holder = subprocess.Popen([HOLDER, "--servers", c.servers, "--history", history, "--path",
                                   "/ls/local/job", "--lease-ms", str(LEASE_MS)], env=c.env)
        cells.wait_for("the lock", lambda: os.path.exists(history) and count(history, "got "))
        for _ in range(3):
            before = relay.accepted
            relay.forget()
            cells.wait_for("a new connection", lambda n=before: relay.accepted > n)
            # The next one is forgotten when it has renewed the lease.
            renewals = count(history, "lease ")
            cells.wait_for("a renewal", lambda n=renewals: count(history, "lease ") > n)
        assert holder.poll() is None
        holder.send_signal(signal.SIGTERM)
        assert holder.wait(30) == 0
        assert count(history, "jeopardy") == 0 and count(history, "freed ") == 1, history


def count(path, words):
    with open(path) as f:
        return sum(words in line for line in f)


@case
def far_away():
    """a cell that is 800 ms away serves its clients"""
    with behind_relay(delay_s=0.4) as (c, _):
        r = c.chubby("lock", "--timeout", "30s", "/ls/local/job", "--", "echo", "held",
                     servers=c.servers)
        assert r.stdout == "held\n", r


@case
def slow_line():
    """large writes pass over a slow line, without new connections for them"""
    with behind_relay(rate=400_000) as (c, relay):
        began = time.monotonic()
        c.chubby("put", "/ls/local/large", stdin="x" * 250_000, servers=c.servers)
        # One is for questions, and one for the link. The line needs 0.6 s.
        cases.assert_if_in_time(relay.accepted <= 2, time.monotonic() - began, 1.5, relay.accepted)


@case
def forwarded_ports():
    """through forwarded ports a client reaches the master where it was told to look"""
    lock = "lock", "/ls/local/job", "--", "true"
    with cells.Cell(3, addresses=lambda i: (f"127.9.9.{i}:7401", None), forwarded=True) as c:
        c.chubby(*lock)
        # So do those who ask without a session.
        for words in ["locks"], ["sessions"], ["who", "/ls/local/job"], ["member"], \
                ["lock", "--once-per", "1ms", "/ls/local/once", "--", "true"]:
            r = c.chubby(*words, check=False)
            assert r.returncode == (1 if words[0] == "who" else 0), (words, r)
        r = c.chubby("member", "add", "127.9.9.4:7401", "127.9.9.4:7501")
        assert "--token" in r.stdout, r
        master = c.wait_master()

        def names_the_address(follower, words):
            said = c.refuses(69, "", "--timeout", "1s", *words, servers=c.loopback(follower))
            return "127.9.9." in said and "cannot be reached from here" in said

        for words in ["sessions"], lock:
            c.chubby(*words, servers=c.loopback(master))
            # A client that is given no way to the master is told which address leads nowhere. On a
            # busy machine its time may be over before it hears of the master.
            for i in {1, 2, 3} - {master}:
                cells.wait_for("the address to be named", lambda: names_the_address(i, words))


@case
def lists_of_servers():
    """a list of servers has commas, semicolons, blanks, or an address a line"""
    with cells.Cell(replicas=3) as c:
        one, two, three = c.servers.split(",")
        for text in (f"{one}\n{two}\n{three}\n", f"{one}\r\n{two}\r\n", f"\t{one}\t{two};{three};",
                     f"{one} , {two}", f" {one} "):
            c.chubby("ls", servers=text)
        for text, says in (("::1:7401", "in brackets"), (f"{one} 7402", "not a host name"),
                           ("\n", "is empty"), ("http://lock1:7401", "without blanks and slashes")):
            c.refuses(64, says, "ls", servers=text)
