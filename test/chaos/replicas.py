"""A cell of real daemons, each where the world (world.py) put it, started again when it ends."""
import collections
import json
import math
import mmap
import os
import re
import shutil
import signal
import struct
import subprocess
import sys
import threading
import time

from lib import cases
from lib import cell as cells
import world

SHIM = os.path.join(cells.BUILD, "test", "chaos", "libchaos_shim.so")
COUNT = 5
# Beyond what a daemon leaves free when it fetches a snapshot (daemon/store/snapshot_receiver.c).
DISK_BYTES = 160 << 20
RESTART_AFTER_S = 0.5
CONTROL_BYTES = 48          # shim.h
# What a daemon that gets no memory says before it ends; the last is what vasprintf() leads to in
# the release a9507f1.
OUT_OF_MEMORY = re.compile("out of memory|bad_alloc|memory allocation failed|mmap error: 12|"
                           r"store/record\.c:362: check failed: size >= 0")
# What it says if a check of its own failed. gRPC's gpr_malloc() ends the program without a word.
FAILED_CHECK = "FATAL"
OPTIONS = ["--insecure-plaintext-beyond-loopback", "yes",
           # An early trim: who was away comes back by log or by snapshot.
           "--keep-slots", "2000"]


def ended_for_memory(last_words):
    return OUT_OF_MEMORY.search(last_words) or FAILED_CHECK not in last_words


class Control:
    """What shim.c does to one daemon."""

    def __init__(self, path):
        self.path = path
        self.wrong_walls = []   # [began, ended, seconds ahead], by the steady clock
        with open(path, "wb") as f:
            f.write(bytes(CONTROL_BYTES))
        with open(path, "r+b") as f:
            self.page = mmap.mmap(f.fileno(), CONTROL_BYTES)

    def put(self, field, number):
        struct.pack_into("<q", self.page, field * 8, int(number))

    def wall_ahead(self, seconds):
        if seconds:
            self.wrong_walls.append([time.monotonic(), math.inf, seconds])
        self.put(0, seconds * 1e9)
        if not seconds and self.wrong_walls:
            self.wrong_walls[-1][1] = time.monotonic()

    def steady_back(self, seconds):
        self.put(4, seconds * 1e9)

    def sync_takes(self, seconds):
        self.put(1, seconds * 1e9)

    def sync_fails(self, times):
        self.put(2, times)

    def stop_late(self):
        self.put(5, 1)


class Replica:
    def __init__(self, number, directory):
        self.number = number
        self.data = os.path.join(directory, str(number))
        self.log = os.path.join(directory, f"log-{number}")
        self.journals = os.path.join(directory, f"journals-{number}")
        os.mkdir(self.journals, 0o700)
        self.control = Control(os.path.join(directory, f"control-{number}"))
        self.process = None
        self.held = False           # is not to be started
        self.killed = set()         # pids that were killed by a fault
        self.starts_at = 0.0
        self.excused_until = 0.0    # a fault is the reason if it gives up before
        self.aborts_until = 0.0     # by abort()


class ChaosCell(cells.Cell):
    """A cell with a supervisor of its own, which judges why a replica has ended."""

    def __init__(self, network):
        def in_network(i):
            return f"{world.address(i)}:7401", f"{world.address(i)}:7501"
        super().__init__(COUNT, addresses=in_network if network else None, web=False)
        self.network = network
        os.chmod(self.data, 0o755)
        self.all = {i: Replica(i, self.data) for i in range(1, COUNT + 1)}
        self.complaints = []
        self.gave_up = 0            # daemons that ended by themselves, as a fault allows
        self.cuts = collections.Counter()
        self.mutex = threading.Lock()
        self.over = threading.Event()
        self.supervisor = threading.Thread(target=self.supervise, daemon=True)
        self.make()
        for replica in self.all.values() if network else ():
            self.move_to_own_disk(replica)

    def move_to_own_disk(self, replica):
        made = replica.data + ".made"
        os.rename(replica.data, made)
        os.mkdir(replica.data, 0o700)
        world.run("mount", "-t", "tmpfs", "-o", f"size={DISK_BYTES},mode=700", "none", replica.data)
        for name in os.listdir(made):
            shutil.copy2(os.path.join(made, name), replica.data)
        shutil.rmtree(made)

    # -- processes ---------------------------------------------------------------------------

    def start(self):
        for replica in self.all.values():
            self.spawn(replica)
        self.supervisor.start()
        self.wait_master()

    def spawn(self, replica):
        command = [cells.CHUBBYD, "run", "--data", replica.data, *OPTIONS]
        if self.network:
            command = self.network.inside(replica.number) + command
        env = dict(self.env, **cells.preloading(SHIM), CHAOS_CONTROL=replica.control.path)
        if self.network:
            env.update(CHAOS_DISK=replica.data, CHAOS_JOURNAL=replica.journals)
        with open(replica.log, "ab") as log:
            replica.said = log.tell()
            replica.process = subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=env)

    def supervise(self):
        while not self.over.wait(0.02):
            with self.mutex:
                for replica in self.all.values():
                    self.look_after(replica)

    def look_after(self, replica):
        now = time.monotonic()
        if replica.process is None:
            if not replica.held and now >= replica.starts_at:
                self.spawn(replica)
            return
        status = replica.process.poll()
        if status is None:
            return
        if status != -signal.SIGKILL or replica.process.pid not in replica.killed:
            if status >= 0 and now < replica.excused_until:
                self.gave_up += 1
            elif (status == -signal.SIGABRT and now < replica.aborts_until and
                  ended_for_memory(self.last_words(replica))):
                self.gave_up += 1
            else:
                self.complaints.append(f"replica {replica.number} ended with status {status}: "
                                       f"{self.last_words(replica)}")
        replica.process = None
        replica.starts_at = now + RESTART_AFTER_S

    def crashes(self):
        """look_after() has judged every exit."""
        return []

    def last_words(self, replica):
        with open(replica.log, errors="replace") as f:
            return "".join(f.readlines()[-3:]).strip()

    def stop(self):
        """Gracefully; complains of a replica that does not."""
        self.over.set()
        if self.supervisor.is_alive():
            self.supervisor.join()
        running = [r for r in self.all.values() if r.process is not None]
        for replica in running:
            replica.process.send_signal(signal.SIGCONT)
            replica.process.terminate()
        for replica in running:
            try:
                status = replica.process.wait(30)
                if status != 0:
                    self.complaints.append(f"replica {replica.number} stopped with status "
                                           f"{status}: {self.last_words(replica)}")
            except subprocess.TimeoutExpired:
                self.complaints.append(f"replica {replica.number} did not stop within 30 s")
                replica.process.kill()
                replica.process.wait()
            replica.process = None

    def pid(self, replica):
        """Of a running one; None otherwise."""
        process = self.all[replica].process
        return process.pid if process is not None and process.poll() is None else None

    def signal(self, replica, number):
        with self.mutex:
            pid = self.pid(replica)
            if pid is None:
                return
            if number == signal.SIGKILL:
                self.all[replica].killed.add(pid)
            os.kill(pid, number)

    def kill(self, replica):
        self.signal(replica, signal.SIGKILL)

    def hold(self, replica, held):
        with self.mutex:
            self.all[replica].held = held
            self.all[replica].starts_at = 0.0

    def wait_dead(self, replica):
        cells.wait_for(f"the end of replica {replica}", lambda: self.pid(replica) is None)

    def count_cut(self, cut):
        with self.mutex:
            self.cuts.update(cuts=1, unsynced=cut.unsynced, lost=cut.lost, torn=cut.torn)

    def excuse(self, replica, seconds, aborts=False):
        r = self.all[replica]
        r.excused_until = max(r.excused_until, time.monotonic() + seconds)
        if aborts:
            r.aborts_until = r.excused_until

    def leave(self, keep):
        """What is on the disks of the replicas goes with the world: it is brought to where it
        outlives that, or all of the directory goes."""
        for replica in self.all.values() if self.network else []:
            if keep:
                shutil.copytree(replica.data, os.path.join(self.data, f"kept-{replica.number}"),
                                ignore=shutil.ignore_patterns("ballast"))
            world.run("umount", "--lazy", replica.data)
            os.rmdir(replica.data)
        if not keep:
            shutil.rmtree(self.data)


class Monitor(threading.Thread):
    """Looks at the cell all the time: who is master, and whether digests of equal revisions are
    equal."""

    def __init__(self, c):
        super().__init__(daemon=True)
        self.c = c
        self.over = threading.Event()
        self.master = None
        self.masters = 0            # how often another one was seen
        self.serving = {}           # replica -> when it last was seen to be master or follower
        self.seen = {}              # revision -> (digest, replica)
        self.compared = 0
        self.lost = set()
        self.excused = set()        # lost during a fault, and perhaps only slow to return
        self.complaints = []

    def run(self):
        while not self.over.wait(0.5):
            try:
                self.take(self.c.status())
            except (AssertionError, subprocess.TimeoutExpired, json.JSONDecodeError) as e:
                print(f"     status: {e}", file=sys.stderr)

    def take(self, status):
        master = status["master"]["id"] if status.get("master") else None
        if master is not None and master != self.master:
            self.masters += 1
            self.master = master
        for r in status["replicas"]:
            if r["state"] in ("master", "follower"):
                self.serving[r["id"]] = time.monotonic()
            self.notice_loss(r)
            if not r.get("digest"):
                continue
            digest, other = self.seen.setdefault(r["revision"], (r["digest"], r["id"]))
            if other != r["id"]:
                self.compared += 1
            if digest != r["digest"]:
                self.complaints.append(cases.violated(
                    f"at revision {r['revision']} the digest of replica {other} is {digest}, that "
                    f"of {r['id']} {r['digest']}"))

    def notice_loss(self, r):
        """No disk here lies: whoever misses what it wrote did not see to it that it stays. (A
        replica that could not read everything, because of a fault, takes it for lost, too.)"""
        if r["state"] != "lost" or r["id"] in self.lost:
            return
        if time.monotonic() <= self.c.all[r["id"]].excused_until:
            self.excused.add(r["id"])
            return
        self.lost.add(r["id"])
        text = f"replica {r['id']} lost its memory: {r.get('trouble')}"
        self.complaints.append(text if r["id"] in self.excused else cases.violated(text))

    def stop(self):
        self.over.set()
        self.join(60)
