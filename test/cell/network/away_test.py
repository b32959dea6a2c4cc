"""Clients that are not beside their cell: behind a load balancer that forgets connections, far
away, behind forwarded ports; and lists of servers as people keep them."""
import os
import signal
import subprocess

from lib import cell as cells
from lib.relay import Relay
from lib.away import Away, chubby, wait_served
from lib.replica import STEADY

HOLDER = os.path.join(cells.BUILD, "test", "cell", "holder")
# A client finds a connection dead when a third of its lease, less about 0.5 s, is left. The rest
# must be enough for a new connection on a busy machine.
LEASE_MS = 6000


def forgotten_connections():
    """a holder outlives connections that are forgotten again and again"""
    port = cells.free_base(1)
    with Away(lambda i, _: f"127.0.0.1:{port + 1}") as a, Relay(a.port(1), port + 1) as relay:
        servers = f"127.0.0.1:{relay.port}"
        wait_served(servers)
        history = f"{a.at}/history"
        holder = subprocess.Popen([HOLDER, "--servers", servers, "--history", history, "--path",
                                   "/ls/local/job", "--lease-ms", str(LEASE_MS)])
        cells.wait_for("the lock", lambda: chubby(servers, "who", "/ls/local/job").returncode == 0)
        for _ in range(4):
            before = relay.accepted
            relay.forget()
            cells.wait_for("a new connection", lambda n=before: relay.accepted > n)
            # The next one is forgotten when it has renewed the lease.
            renewals = count(history, "lease ")
            cells.wait_for("a renewal", lambda n=renewals: count(history, "lease ") > n)
        assert holder.poll() is None
        holder.send_signal(signal.SIGTERM)
        assert holder.wait(20) == 0
        assert count(history, "jeopardy") == 0 and count(history, "freed ") == 1, history
    cells.release_base(port)


def count(path, words):
    with open(path) as f:
        return sum(words in line for line in f)


def far_away():
    """a cell that is 800 ms away serves its clients"""
    port = cells.free_base(1)
    with Away(lambda i, _: f"127.0.0.1:{port + 1}") as a:
        wait_served(f"127.0.0.1:{a.port(1)}")
        with Relay(a.port(1), port + 1, delay_s=0.4) as relay:
            r = chubby(f"127.0.0.1:{relay.port}", "lock", "--timeout", "20s", "/ls/local/job",
                       "--", "echo", "held")
            assert (r.returncode, r.stdout) == (0, "held\n"), r.stderr
    cells.release_base(port)


def slow_line():
    """large writes pass over a slow line, without new connections for them"""
    port = cells.free_base(1)
    with Away(lambda i, _: f"127.0.0.1:{port + 1}") as a:
        wait_served(f"127.0.0.1:{a.port(1)}")
        with Relay(a.port(1), port + 1, rate=400_000) as relay:
            r = chubby(f"127.0.0.1:{relay.port}", "put", "/ls/local/large", text="x" * 250_000)
            assert r.returncode == 0, r.stderr
            # For questions, and for the link.
            assert relay.accepted <= 2, relay.accepted
    cells.release_base(port)


def forwarded_ports():
    """through forwarded ports a client reaches the master where it was told to look"""
    with Away(lambda i, _: f"127.9.9.{i}:7401", replicas=3, options=STEADY) as a:
        a.wait_whole()
        servers = [f"127.0.0.1:{a.port(i)}" for i in (1, 2, 3)]
        cells.wait_for("a lock", lambda: chubby(
            ",".join(servers), "lock", "--timeout", "2s", "/ls/local/job", "--", "true"
        ).returncode == 0)
        # So do those who ask without a session.
        for words in ["locks"], ["sessions"], ["who", "/ls/local/job"], ["member"], \
                ["lock", "--once-per", "1ms", "/ls/local/once", "--", "true"]:
            r = chubby(",".join(servers), *words)
            assert r.returncode == (1 if words[0] == "who" else 0), (words, r)
        r = chubby(",".join(servers), "member", "add", "127.9.9.4:7401", "127.9.9.4:7501")
        assert r.returncode == 0 and "--token" in r.stdout, r
        said = [chubby(s, "sessions", "--timeout", "1s") for s in servers]
        assert sorted(r.returncode for r in said) == [0, 69, 69], said
        assert all(r.returncode == 0 or "cannot be reached from here: 127.9.9." in r.stderr
                   for r in said), said
        # A client that is given no way to the master is told which address leads nowhere.
        said = [chubby(s, "lock", "--timeout", "2s", "/ls/local/job", "--", "true")
                for s in servers]
        assert sorted(r.returncode for r in said) == [0, 69, 69], said
        for r in said:
            if r.returncode != 0:
                assert "127.9.9." in r.stderr, r.stderr
                assert "cannot be reached from here" in r.stderr, r.stderr


def lists_of_servers():
    """a list of servers has commas, semicolons, blanks, or an address a line"""
    with cells.Cell(replicas=3) as c:
        one, two, three = c.servers.split(",")
        for text in (f"{one}\n{two}\n{three}\n", f"{one}\r\n{two}\r\n", f"\t{one}\t{two};{three};",
                     f"{one} , {two}", f" {one} "):
            r = chubby(text, "ls")
            assert r.returncode == 0, (text, r.stderr)
        for text, says in (("::1:7401", "in brackets"), (f"{one} lock1", "the port is missing"),
                           ("\n", "is empty"), ("http://lock1:7401", "without blanks and slashes")):
            r = chubby(text, "ls")
            assert r.returncode == 64 and says in r.stderr, (text, r.returncode, r.stderr)


if __name__ == "__main__":
    cells.run(forgotten_connections, far_away, slow_line, forwarded_ports, lists_of_servers)
