"""Names that live: in /etc/hosts while DNS is silent, with addresses that change, and not to be
looked up for minutes. Clients keep their locks."""
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time

from lib import cell as cells
from lib import names_world
from lib.relay import Relay

HOLDER = os.path.join(cells.BUILD, "test", "cell", "holder")
FORKS = os.path.join(cells.BUILD, "test", "cell", "forks")
REPLICAS = (1, 2, 3)
# The nightly run has an outage of five minutes.
OUTAGE_S = float(os.environ.get("CHUBBY_OUTAGE_S", "15"))
HOLDERS = int(os.environ.get("CHUBBY_HOLDERS", "16"))
CLIENT_PORT, PEER_PORT = 7401, 7501
SERVERS = ",".join(f"lock{i}.test:{CLIENT_PORT}" for i in REPLICAS)


class Named:
    """Three replicas that know each other by name. Replica i begins at 127.0.1.i; each move is to
    the next network."""

    def __init__(self, names):
        self.names = names
        self.at = tempfile.mkdtemp(prefix="chubby-named-")
        self.network = dict.fromkeys(REPLICAS, 0)
        self.daemons = {}
        subprocess.run([cells.CHUBBYD, "init", "--cell", "named", *(
            f"--replica={i}=lock{i}.test:{CLIENT_PORT},lock{i}.test:{PEER_PORT}" for i in REPLICAS),
            "--out", f"{self.at}/cell"], check=True, stdout=subprocess.DEVNULL)

    def __enter__(self):
        for i in REPLICAS:
            self.start(i)
        return self

    def __exit__(self, kind, *_):
        for d in self.daemons.values():
            d.terminate()
        for d in self.daemons.values():
            d.wait(30)
        if kind is None:
            shutil.rmtree(self.at)
            return
        for i in REPLICAS:
            with open(f"{self.at}/{i}.log") as f:
                print(f"-- replica {i}\n" + "".join(f.readlines()[-15:]), file=sys.stderr)

    def start(self, i):
        """At an address that it did not have before."""
        self.network[i] += 1
        address = f"127.0.{self.network[i]}.{i}"
        self.names.dns[f"lock{i}.test"] = address
        with open(f"{self.at}/{i}.log", "a") as log:
            self.daemons[i] = subprocess.Popen(
                [cells.CHUBBYD, "run", "--data", f"{self.at}/cell/{i}", "--listen",
                 f"{address}:{CLIENT_PORT}", "--listen-peer", f"{address}:{PEER_PORT}",
                 "--insecure-plaintext-beyond-loopback", "yes"], stderr=log)

    def move(self, i):
        self.daemons[i].terminate()
        self.daemons[i].wait(30)
        self.start(i)

    def wait_whole(self):
        def whole():
            r = chubby("status", "--json")
            return r.returncode == 0 and '"tolerates": 1' in r.stdout
        cells.wait_for("all replicas to take part", whole)


def chubby(*arguments):
    env = {k: v for k, v in os.environ.items()
           if not k.startswith("CHUBBY_") or k == "CHUBBY_BUILD"}
    return subprocess.run([cells.CHUBBY, *arguments], capture_output=True, text=True, timeout=60,
                          env=dict(env, CHUBBY_SERVERS=SERVERS))


class Holders:
    """Each holds a lock of its own until the end, with a history of its session."""

    def __init__(self, at):
        self.histories = [f"{at}/holder-{i}" for i in range(HOLDERS)]
        self.all = [subprocess.Popen([HOLDER, "--servers", SERVERS, "--history", h, "--path",
                                      f"/ls/local/job-{i}"])
                    for i, h in enumerate(self.histories)]
        cells.wait_for("all locks", lambda: self.count("got ") == HOLDERS)

    def count(self, words):
        total = 0
        for h in self.histories:
            if os.path.exists(h):
                with open(h) as f:
                    total += sum(words in line for line in f)
        return total

    def end(self):
        """They all still hold their locks, and never doubted it."""
        lost = [h.returncode for h in self.all if h.poll() is not None]
        for h in self.all:
            h.send_signal(signal.SIGTERM)
        for h in self.all:
            h.wait(30)
        assert not lost and self.count("freed ") == HOLDERS, f"{len(lost)} ended: {lost}"
        assert self.count("jeopardy") == 0, "a session was in jeopardy"


def hosts_file():
    """hosts that are named in /etc/hosts are found while the DNS server is silent"""
    names = names_world.names()
    names.silent = True
    names.hosts({f"lock{i}.test": f"127.0.1.{i}" for i in REPLICAS})
    with Named(names) as cell:
        cell.wait_whole()
        r = chubby("lock", "--timeout", "10s", "/ls/local/job", "--", "true")
        assert r.returncode == 0, r.stderr


def one_of_several():
    """behind a name with several addresses the one is found at which a replica answers"""
    addresses = ("127.0.1.1", "127.0.1.2", "127.0.1.3")
    names_world.names().hosts({"cell.test": " ".join(addresses)})
    with cells.Cell(replicas=1) as c:
        port = int(c.servers.split(":")[1])
        for replica in addresses:
            # One says nothing, as a stopped replica; the other hangs up.
            silent, closing = (socket.create_server((a, CLIENT_PORT))
                               for a in addresses if a != replica)
            threading.Thread(target=hang_up, args=(closing,), daemon=True).start()
            with silent, closing, Relay(port, CLIENT_PORT, host=replica):
                r = chubby("--servers", f"cell.test:{CLIENT_PORT}", "ls")
                closing.shutdown(socket.SHUT_RDWR)
                assert r.returncode == 0, (replica, r.stderr)


def one_name_for_several_cells():
    """behind a name with several addresses no lock is granted by more than one cell"""
    addresses = ("127.0.1.1", "127.0.1.2", "127.0.1.3")
    names_world.names().hosts({"cell.test": " ".join(addresses)})
    at = tempfile.mkdtemp(prefix="chubby-named-")
    daemons = []
    try:
        for i, address in enumerate(addresses):
            subprocess.run([cells.CHUBBYD, "init", "--cell", "named", "--out", f"{at}/{i}",
                            f"--replica=1={address}:{CLIENT_PORT},{address}:{PEER_PORT}"],
                           check=True, stdout=subprocess.DEVNULL)
            daemons.append(subprocess.Popen([cells.CHUBBYD, "run", "--data", f"{at}/{i}/1"],
                                            stderr=subprocess.DEVNULL))
            cells.wait_for("its master", lambda a=address: chubby(
                "--servers", f"{a}:{CLIENT_PORT}", "ls").returncode == 0)
        for _ in range(4):
            r = chubby("--servers", f"cell.test:{CLIENT_PORT}", "lock", "--try", "/ls/named/job",
                       "--", "true")
            assert r.returncode == 69 and "different cells" in r.stderr, r
        # All addresses lead to one cell, or to nobody.
        for d in daemons[1:]:
            d.terminate()
            d.wait(30)
        r = chubby("--servers", f"cell.test:{CLIENT_PORT}", "lock", "--try", "/ls/named/job", "--",
                   "true")
        assert r.returncode == 0, r
    finally:
        for d in daemons:
            d.terminate()
            d.wait(30)
        shutil.rmtree(at)


def forks_meanwhile():
    """children find their servers by name, whatever the threads of their parent were at"""
    names_world.names().hosts({"cell.test": "127.0.0.1 127.0.0.9 ::1"})
    with cells.Cell(replicas=1) as c:
        env = dict(c.env, CHUBBY_SERVERS=c.servers.replace("127.0.0.1", "cell.test"))
        r = subprocess.run([FORKS, "busy", "800"], env=env, capture_output=True, text=True,
                           timeout=280)
        assert r.returncode == 0, r.stderr[-2000:]


def hang_up(listener):
    try:
        while True:
            listener.accept()[0].close()
    except OSError:
        return


def moving_and_silence():
    """16 holders live through replicas that move, forgotten connections, and silence about names"""
    names = names_world.names()
    names.silent = False
    names.hosts({})
    with Named(names) as cell:
        cell.wait_whole()
        holders = Holders(cell.at)
        for i in REPLICAS:
            cell.move(i)
            cell.wait_whole()
        names.silent = True
        began = time.monotonic()
        asked = names.asked
        assert names_world.forget_connections({CLIENT_PORT}) >= 1
        # Locks are had anew, and leases renewed, all the while.
        while time.monotonic() - began < OUTAGE_S:
            before = holders.count("lease ")
            cells.wait_for("leases", lambda n=before: holders.count("lease ") >= n + HOLDERS, 60)
        assert names.asked > asked, "nobody asked the silent server"
        names.silent = False
        holders.end()


if __name__ == "__main__":
    names_world.enter_or_skip()
    cells.run(hosts_file, one_of_several, one_name_for_several_cells, forks_meanwhile,
              moving_and_silence)
