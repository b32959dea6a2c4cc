"""Cells whose members change: each replica is started alone, with an address of its own."""
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time

from lib import cell as cells
from lib import history as histories
from lib import storm

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "chaos"))
import world  # noqa: E402 (the path comes first)


class Machines:
    """Replicas that are started one by one, each at an address of its own."""

    maker = cells.CHUBBYD  # of the first machines' directories
    network = None         # of namespaces, for those who want it

    def __init__(self, count, *options):
        self.data = tempfile.mkdtemp(prefix="chubby-members-")
        self.base = cells.free_base(1)
        self.options = list(options)
        if self.network:
            self.options += ["--insecure-plaintext-beyond-loopback", "yes"]
        self.running = {}
        self.make(*range(1, count + 1))
        # Clients know the first machines only, whatever becomes of them.
        self.servers = ",".join(self.clients_at(i) for i in range(1, count + 1))

    def __enter__(self):
        return self

    def __exit__(self, kind, value, trace):
        for process in self.running.values():
            process.kill()
            process.wait()
        cells.release_base(self.base)
        if kind is None:
            shutil.rmtree(self.data, ignore_errors=True)
        else:
            print(f"the directories are kept: {self.data}", flush=True)

    def make(self, *machines):
        """A new cell on these machines."""
        wanted = [f"--replica={i}={self.clients_at(i)},{self.peers_at(i)}" for i in machines]
        subprocess.run([self.maker, "init", "--cell", "local", *wanted, "--out",
                        os.path.join(self.data, "made")], check=True, stdout=subprocess.DEVNULL)
        for i in machines:
            os.rename(os.path.join(self.data, "made", str(i)), self.directory(i))

    # Machine 7 is 127.0.0.17.
    def address(self, i):
        return world.address(i) if self.network else f"127.0.0.{10 + i}"

    def clients_at(self, i):
        return f"{self.address(i)}:{self.base + 1}"

    def peers_at(self, i):
        return f"{self.address(i)}:{self.base + 101}"

    def inside(self, i):
        """What to put before a command that is to run on that machine."""
        return self.network.inside(i) if self.network else []

    def directory(self, i):
        return os.path.join(self.data, f"machine-{i}")

    def log(self, i):
        with open(os.path.join(self.data, f"log-{i}"), encoding="utf-8", errors="replace") as f:
            return f.read()

    def start(self, *machines, **how):
        """As its machine would start it: with the same command each time."""
        for i in machines:
            more = ("--join", self.servers, "--advertise-peer", self.peers_at(i))
            with open(os.path.join(self.data, f"log-{i}"), "a", encoding="utf-8") as log:
                self.running[i] = subprocess.Popen(
                    [*self.inside(i), cells.CHUBBYD, "run", "--data", self.directory(i),
                     *self.options, *more], stderr=log, **how)

    def kill(self, i):
        process = self.running.pop(i)
        process.send_signal(signal.SIGKILL)
        process.wait()

    def chubby(self, *arguments, check=True, servers=None):
        r = subprocess.run([cells.CHUBBY, *arguments], capture_output=True, text=True, timeout=120,
                           env=dict(os.environ, CHUBBY_CELL="local",
                                    CHUBBY_SERVERS=servers or self.alive()))
        if check and r.returncode != 0:
            raise AssertionError(f"chubby {' '.join(arguments)}: status {r.returncode}: {r.stderr}")
        return r

    def alive(self):
        return ",".join(self.clients_at(i) for i in self.running) or self.servers

    def members(self):
        """By their numbers; {} while there is no master."""
        r = self.chubby("member", "--json", "--timeout", "5", check=False)
        return {m["replica"]: m for m in json.loads(r.stdout)} if r.returncode == 0 else {}

    def voters(self):
        return {i for i, m in self.members().items() if m["voting"]}

    def wait_admitted(self, *machines):
        """With a new disk: from then on they have no vote, until they have caught up."""
        for i in machines:
            cells.wait_for("the new disk to be admitted",
                           lambda at=i: "admitted as replica" in self.log(at), 60, 0.05)

    def master(self):
        return next((i for i, m in self.members().items() if m["state"] == "master"), None)

    def wait_whole(self):
        """Until all that run take part. A majority has a master while the others still start."""
        def whole():
            said = self.chubby("status", "--json", check=False).stdout
            return said and cells.is_whole(json.loads(said), len(self.running))
        cells.wait_for("all replicas to take part", whole)

    def wait_voters(self, *wanted, seconds=60):
        cells.wait_for(f"the voters {wanted}", lambda: self.voters() == set(wanted) and
                       set(self.members()) == set(wanted), seconds, 0.1)

    def wait_alike(self):
        """Until all members are at one revision with one digest, and nobody found a difference."""
        def alike():
            r = self.chubby("status", "--json", check=False)  # there may be no master for a moment
            replicas = json.loads(r.stdout)["replicas"] if r.returncode == 0 else []
            return (len(replicas) == len(self.running) and all(r.get("digest") for r in replicas)
                    and len({(r["revision"], r["digest"]) for r in replicas}) == 1)
        cells.wait_for("equal revisions and digests", alike, 60, 0.1)
        for i in self.running:
            assert "ERROR" not in self.log(i), self.log(i)

    def admit(self, machine, *verb):
        """The new replica's number, after `chubby member add` or `replace`."""
        r = json.loads(self.chubby("member", *verb, "--json").stdout)
        subprocess.run([*self.inside(machine), cells.CHUBBYD, "join", "--data",
                        self.directory(machine), "--from", r["from"], "--token", r["token"]],
                       check=True, capture_output=True, timeout=90)
        self.start(machine)
        return r["replica"]

    def lose_disk(self, *machines):
        for i in machines:
            self.kill(i)
            shutil.rmtree(self.directory(i))


class Busy:
    """Clients that use every feature of locks, and know the first machines only."""

    def __init__(self, machines, count, seed):
        self.machines, self.count = machines, count
        self.directory = os.path.join(machines.data, "histories")
        self.clients = storm.start_clients(machines, count, self.directory, seed)
        self.progress = histories.Progress(self.directory)
        self.sampler = histories.Sampler(machines.servers)
        self.began = time.monotonic()
        self.ended = False
        self.goes_on()

    def goes_on(self):
        storm.everybody_goes_on(self.progress, self.count)
        gone = [i for i, p in enumerate(self.clients) if p.poll() is not None]
        assert not gone, f"clients {gone} gave up"

    def end(self, what):
        self.ended = True
        samples = self.sampler.stop()
        complaints = storm.stop_clients(self.clients)
        self.progress.close()
        _, figures = storm.judge(self.machines, self.count, self.directory, samples,
                                      storm.LOCKS, complaints)
        storm.tell(what, figures, time.monotonic() - self.began)

    def abandon(self):
        if not self.ended:
            self.sampler.stop()
            storm.stop_clients(self.clients)
