"""A real cell for tests, on loopback and in a directory of its own.

Environment:
  CHUBBY_BUILD               the build directory
  CHUBBY_TEST_TLS=1          each cell of `chubbyd dev` speaks TLS, and all that a test starts has
                             an administrator's certificate
  CHUBBY_TEST_PRODUCTION=1   each cell has the production profile, whatever the test asks for: five
                             replicas that do not run as root, mutual TLS, ACLs, DNS names, the
                             shipped leases, and no TCP_RTO_MAX_MS. It needs root. A test file that
                             always wants it calls production.select(); see lib/production.py.
"""
from __future__ import annotations

import contextlib
import functools
import json
import os
import re
import shutil
import signal
import ssl
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
from typing import Any, Callable, Iterable, Iterator, Mapping, Sequence

from lib import cases, ports, processes, production, reports

TOP = os.path.abspath(os.path.join(os.path.dirname(__file__), "..", ".."))
BUILD = os.path.abspath(os.environ.get("CHUBBY_BUILD", os.path.join(TOP, "build")))
CHUBBYD = os.path.join(BUILD, "daemon", "chubbyd")
CHUBBY = os.path.join(BUILD, "cli", "chubby")
WORKER = os.path.join(BUILD, "test", "cell", "worker")
DRIVER = os.path.join(BUILD, "test", "bench", "driver")
SUPERVISOR = os.path.join(TOP, "test", "lib", "supervisor.py")
TLS = os.environ.get("CHUBBY_TEST_TLS") == "1"

# A master keeps this lease through the stalls of a busy machine. Each failover takes as long.
LEASE_MS = 3000
# The daemon's default. It is for tests that need quick failovers, and tolerate unplanned ones.
SHORT_LEASE_MS = 400
# As `lease_ms`, this leaves all timing settings at their shipped defaults. Tests of elections use
# it, because a longer lease or heartbeat also lengthens the deadlines of an election.
DEFAULTS = None
DIVERGED = "differs from that of"  # A replica logs this about its state (engine/consistency.c).
CRASHES = signal.SIGSEGV, signal.SIGABRT, signal.SIGBUS, signal.SIGILL, signal.SIGFPE
DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))

reports.collect()
# Who ignores a signal passes that on to what he starts, and the tests send signals: so they begin
# as from a terminal, also under nohup and as a job in the background.
for number in signal.valid_signals():
    if signal.getsignal(number) == signal.SIG_IGN and number != signal.SIGPIPE:
        signal.signal(number, signal.SIG_DFL)


def wait_for(what: Any, condition: Callable[[], Any], seconds: float = cases.HANG_S,
             interval: float | None = None) -> Any:
    """Polls the condition until it holds, and returns its value. Most conditions start a process,
    so the interval grows with the wait."""
    began = time.monotonic()
    while True:
        value = condition()
        if value:
            return value
        waited = time.monotonic() - began
        if waited > seconds:
            raise cases.Late(f"not within {seconds} s: {what}")
        threading.Event().wait(min(0.01 + waited / 10, 0.1) if interval is None else interval)


def is_whole(status: dict[str, Any], count: int) -> bool:
    """Whether `chubby status --json` shows a master, which with its followers has so many votes."""
    voters = sorted(r["state"] for r in status["replicas"]
                    if r["voting"] and r["state"] in ("master", "follower"))
    return voters == ["follower"] * (count - 1) + ["master"] and \
        status["tolerates"] == count - status["needed"]


def has_sanitizers() -> bool:
    with open(os.path.join(BUILD, "meson-info", "intro-buildoptions.json"), encoding="utf-8") as f:
        return any(o["name"] == "b_sanitize" and o["value"] not in ("none", [], ["none"])
                   for o in json.load(f))


def needs_plain_build(why: str) -> None:
    if has_sanitizers():
        raise cases.Skipped(f"this build has sanitizers, which {why}")


def preloading(library: str, env: Mapping[str, str] = os.environ) -> dict[str, str]:
    """Returns the variables that make a program with this environment preload the library. The
    loader splits LD_PRELOAD at spaces, so the directory goes into the search path."""
    directory, name = os.path.split(library)
    return {"LD_PRELOAD": name,
            "LD_LIBRARY_PATH": ":".join(filter(None, (directory, env.get("LD_LIBRARY_PATH"))))}


def briefly(run: Callable[[str], Any]) -> Any:
    """Runs a command with a --timeout after which it is to give up. The option also limits the wait
    for the cell, so the time is raised for as long as a busy machine makes the status 69."""
    for ms in 100, 1000, 5000, 20000:
        r = run(f"{ms}ms")
        if r.returncode != 69:
            break
    return r


class Cell:
    """`with Cell(3) as c:` makes a cell, starts it, and lets it settle. The end of the block ends
    every process that was started inside it, by whatever means. After a failure the logs are
    shown, and the directory is kept.

    `chubbyd dev` runs the replicas, and restarts one that dies. With `by_hand` they are children of
    the test, which starts and stops each of them, and may add machines up to number 10.

    In the production profile, supervisor.py replaces `chubbyd dev`, and the arguments `replicas`,
    `tls` and `lease_ms` are ignored. `env` then has the certificate of an application without a
    role. The ACLs are set up when the whole cell first starts.

      options     go to every replica
      lease_ms    is the master's lease, or DEFAULTS
      started     False: the test calls start()

    These imply `by_hand`:

      addresses   returns the addresses of a machine for clients and for peers; None: the usual one
      forwarded   the replicas listen at their usual addresses; `addresses` lead there or nowhere
      joining     a replica with an empty disk asks the first machines for admission
      maker       is the chubbyd that makes the directories
      inside      returns the words before a command that is to run on a machine
      web         False: the replicas serve no web pages
    """

    open_cells: list[Cell] = []

    def __init__(self, replicas: int = 5, options: Iterable[str] = (), *, tls: bool | None = None,
                 name: str = "local", lease_ms: int | None = LEASE_MS, started: bool = True,
                 by_hand: bool = False,
                 addresses: Callable[[int], Sequence[str | None]] | None = None,
                 forwarded: bool = False, joining: bool = False, maker: str | None = None,
                 inside: Callable[[int], list[str]] | None = None, web: bool = True) -> None:
        self.production = self.lacks_acls = production.is_selected()
        if self.production:
            production.enter()
            replicas, tls, lease_ms = production.REPLICAS, True, DEFAULTS
        self.replicas, self.options, self.name = replicas, list(options), name
        self.lease_ms, self.starts_itself = lease_ms, started
        self.by_hand = bool(by_hand or addresses or joining or maker or inside or not web)
        self.made_by_dev = not self.by_hand and not self.production
        self.tls = TLS and not self.by_hand if tls is None else tls
        self.addresses = addresses or (lambda i: (None, None))
        self.inside = inside or (lambda i: [])
        self.forwarded, self.joining, self.web = forwarded, joining, web
        self.maker = maker or CHUBBYD
        self.programs: dict[int, str] = {}  # of machines that run another chubbyd than this build's
        self.dev: subprocess.Popen[bytes] | None = None
        self.running: dict[int, subprocess.Popen[Any]] = {}  # replicas that were started by hand
        self.listening: dict[int, str] = {}                  # where these are, for clients
        self.paused: set[int] = set()
        self.ever_running: list[subprocess.Popen[Any]] = []
        self.restarts_held = False

    def __enter__(self) -> Cell:
        self.older_processes = processes.started()
        self.dev_log = tempfile.TemporaryFile("a+", errors="replace")
        Cell.open_cells.append(self)
        assert self.env  # Clients keep the environment of this moment.
        try:
            if not self.made_by_dev:
                self.make(*self.first_machines())
            if not self.made_by_dev and self.tls:
                self.pki("init", self.tls_of("authority"), "--cell", self.name)
                self.certificate("administrator", "administrator", "dev")
                for i in self.first_machines():
                    self.certify_replica(i)
            for who in (production.APPLICATION, *production.ROLES) if self.production else ():
                self.certificate(who)
            if self.starts_itself:
                self.start()
        except BaseException:
            self.__exit__(*sys.exc_info())
            raise
        return self

    def __exit__(self, kind: Any, value: Any, trace: Any) -> None:
        try:
            self.end_clients()
            self.stop()
        finally:
            Cell.open_cells.remove(self)
            self.end_clients()  # and the replicas that would not stop
            ports.release_base(self.base)
        crashes = self.crashes()
        self.dev_log.close()
        if not crashes and (kind is None or issubclass(kind, cases.Skipped)):
            shutil.rmtree(self.data, ignore_errors=True)
            return
        print(f"the cell's directory is kept: {self.data}")
        for i in sorted({*self.first_machines(), *self.listening}):
            print(f"-- replica {i}", *self.log(i).splitlines()[-15:], sep="\n")
        assert not crashes, f"a replica has crashed: {crashes}"

    def crashes(self) -> list[str]:
        """A replica that crashes is restarted, so a case may notice only a delay, or nothing."""
        self.dev_log.seek(0)
        ends = [*map(int, re.findall(r"killed by signal (\d+)", self.dev_log.read())),
                *(-(p.poll() or 0) for p in self.ever_running)]
        crashes = [signal.Signals(number).name for number in ends if number in CRASHES]
        return crashes and crashes + [line for i in {*self.first_machines(), *self.listening}
                                      for line in self.log(i).splitlines() if "FATAL " in line]

    def end_clients(self) -> None:
        daemons = {p.pid for c in Cell.open_cells for p in (c.dev, *c.running.values()) if p}
        processes.end_started(spare=self.older_processes | daemons)

    # -- where things are --------------------------------------------------------------------

    @functools.cached_property
    def data(self) -> str:
        path = tempfile.mkdtemp(prefix="chubby-cell-")
        if not self.made_by_dev and self.tls:
            os.mkdir(os.path.join(path, "tls"))
        if self.production:
            os.chmod(path, 0o711)
            os.chmod(os.path.join(path, "tls"), 0o711)
        return path

    @functools.cached_property
    def base(self) -> int:
        """Machine i has the ports base + i for clients, + 100 for peers, and + 200 for the web."""
        return ports.free_base(ports.PER_BASE)

    @functools.cached_property
    def servers(self) -> str:
        """Clients know only the first machines, whatever becomes of them."""
        return ",".join(self.clients_at(i) for i in self.first_machines())

    @functools.cached_property
    def env(self) -> dict[str, str]:
        env = dict(os.environ, CHUBBY_SERVERS=self.servers, CHUBBY_CELL="local")
        env.pop("CHUBBY_TLS", None)
        if self.tls:
            env["CHUBBY_TLS"] = self.tls_of(
                production.APPLICATION if self.production else "administrator")
        if self.tls and TLS or self.production:  # for programs that get no environment of their own
            os.environ["CHUBBY_TLS"] = env["CHUBBY_TLS"]
        return env

    def env_for(self, *arguments: str) -> dict[str, str]:
        """Returns the environment for the tool with these arguments. In the production profile, a
        command that needs a role gets the certificate of a principal with that role."""
        who = production.who_runs(arguments)
        if self.production and who != production.APPLICATION:
            return dict(self.env, CHUBBY_TLS=self.tls_of(who))
        return dict(self.env)

    def first_machines(self) -> range:
        return range(1, self.replicas + 1)

    def path(self, *parts: str) -> str:
        return os.path.join(self.data, *parts)

    def directory(self, i: int) -> str:
        return self.path(str(i))

    def tls_of(self, who: Any) -> str:
        return self.path("tls", str(who))

    def loopback(self, offset: int) -> str:
        return f"127.0.0.1:{self.base + offset}"

    def usual_address(self, i: int, offset: int) -> str:
        if self.production:
            return f"{production.name_of(i)}:{self.base + offset + i}"
        return self.loopback(offset + i)

    def clients_at(self, i: int) -> str:
        return self.addresses(i)[0] or self.usual_address(i, 0)

    def peers_at(self, i: int) -> str:
        return self.addresses(i)[1] or self.usual_address(i, 100)

    def web_at(self, i: int) -> str:
        return self.usual_address(i, 200)

    def alive(self) -> str:
        """Returns the servers that the tool asks: in a cell by hand, where replicas listen now."""
        return self.by_hand and ",".join(self.listening[i] for i in self.running) or self.servers

    # -- directories and certificates --------------------------------------------------------

    def replica_options(self, *machines: int) -> list[str]:
        """Returns the options that name these machines to `chubbyd init` and `restore`."""
        return [f"--replica={i}={self.clients_at(i)},{self.peers_at(i)}" +
                (f",{self.web_at(i)}" if self.web else "")
                for i in machines or self.first_machines()]

    def make(self, *machines: int) -> None:
        """Gives these machines the directories of a new cell."""
        subprocess.run([self.maker, "init", "--cell", self.name, *self.replica_options(*machines),
                        "--out", self.path("made")], check=True, stdout=subprocess.DEVNULL)
        self.take_directories(self.path("made"), *machines)

    def take_directories(self, out: str, *machines: int) -> None:
        """Replaces the directories of stopped replicas by those that init or restore has made."""
        for i in machines or self.first_machines():
            shutil.rmtree(self.directory(i), ignore_errors=True)
            os.rename(os.path.join(out, str(i)), self.directory(i))

    def restore(self, backup: str, lock_wait: str = "0") -> str:
        """Replaces the cell by a restored one at its addresses. Returns what the command said."""
        self.stop()
        out = tempfile.mkdtemp(dir=self.data)
        said = subprocess.run([CHUBBYD, "restore", backup, *self.replica_options(), "--out", out,
                               "--lock-wait", lock_wait],
                              check=True, stdout=subprocess.PIPE, text=True, timeout=600).stdout
        self.take_directories(out)
        self.start()
        return said

    def pki(self, *arguments: str) -> None:
        subprocess.run([CHUBBY, "pki", *arguments], check=True, stdout=subprocess.DEVNULL)

    def certificate(self, who: Any, *subject: str) -> str:
        """Issues one, by default for a client without a role. Returns its directory."""
        self.pki("issue", *subject or ("client", who), "--pki", self.tls_of("authority"), "--out",
                 self.tls_of(who))
        return self.tls_of(who)

    def certify_replica(self, i: int) -> None:
        self.certificate(i, "replica", str(i), self.clients_at(i).rpartition(":")[0])

    # -- replicas ----------------------------------------------------------------------------

    def common_options(self) -> list[str]:
        if self.production:
            return [*production.OPTIONS, *self.options]
        if self.lease_ms is DEFAULTS:
            return list(self.options)
        # The master counts a follower as silent after three heartbeats.
        return ["--lease-ms", str(self.lease_ms), "--heartbeat-ms",
                str(max(100, self.lease_ms // 10)), *self.options]

    def tls_options(self, i: Any) -> list[str]:
        return ["--tls", f"{self.tls_of(i)}/client-port", "--tls-peer",
                f"{self.tls_of(i)}/peer-port"] if self.tls else []

    def start(self, *machines: int, options: Iterable[str] = (), **how: Any) -> None:
        """Starts the whole cell, and lets it settle. Or starts these replicas by hand, with further
        options and arguments of Popen, and does not wait for them."""
        for i in machines or (self.first_machines() if self.by_hand else ()):
            self.start_by_hand(i, list(options), how)
        if not machines and not self.by_hand:
            self.start_supervisor() if self.production else self.start_dev()
        if not machines and self.lacks_acls:
            production.set_up_access(self)
            self.lacks_acls = False
        if not machines:
            self.settle()

    def prepare_run(self, i: int) -> list[str]:
        """Returns the command that runs a replica, without its options."""
        program = [self.programs.get(i, CHUBBYD)]
        if self.production:
            production.give_to(i, self.directory(i), self.tls_of(i))
            program = production.daemon_command(i, program[0], self.data)
        return [*self.inside(i), *program, "run", "--data", self.directory(i)]

    def start_supervisor(self) -> None:
        commands = {
            self.directory(i): [*self.prepare_run(i), *self.common_options(), *self.tls_options(i)]
            for i in self.first_machines()}
        self.dev = subprocess.Popen([sys.executable, "-I", SUPERVISOR, json.dumps(commands)],
                                    stdout=self.dev_log)

    def start_dev(self) -> None:
        self.dev = subprocess.Popen(
            [CHUBBYD, "dev", "--data", self.data, "--replicas", str(self.replicas), "--port",
             str(self.base), "--cell", self.name, *(["--tls"] if self.tls else []), "--",
             *self.common_options()], stdout=subprocess.DEVNULL, stderr=self.dev_log)

    def start_by_hand(self, i: int, options: list[str], how: dict[str, Any]) -> None:
        assert i not in self.running or self.running[i].poll() is not None, f"replica {i} runs"
        words = [*self.common_options(), *self.tls_options(i)]
        if self.web:
            words += ["--listen-web", self.web_at(i)]
        if self.forwarded:
            words += ["--listen", self.loopback(i), "--listen-peer", self.loopback(100 + i)]
        if self.joining:
            words += ["--join", self.servers, "--advertise-peer", self.peers_at(i)]
        words += options
        self.listening[i] = dict(zip(words, words[1:])).get("--listen", self.clients_at(i))
        with open(self.log_path(i), "ab") as log:
            self.running[i] = subprocess.Popen([*self.prepare_run(i), *words],
                                               **{"stderr": log, **how})
        self.ever_running.append(self.running[i])

    def stop(self, *machines: int, how: int = signal.SIGTERM) -> None:
        """Stops these replicas until the test starts them or allows restarts; or the whole cell."""
        if machines:
            if self.dev and not set(machines) <= set(self.running):
                self.hold_restarts()
            self.end(machines, how)
            return
        for i in list(self.paused):
            self.resume(i)
        self.end(list(self.running), how)
        if self.dev:
            self.allow_restarts()
            self.dev.terminate()
            self.dev.wait(cases.HANG_S)
            self.dev = None

    def end(self, machines: Sequence[int], how: int) -> None:
        pids = [self.pid(i) for i in machines]
        for i, pid in zip(machines, pids):
            if i in self.running:
                self.running[i].send_signal(how)
            else:
                os.kill(pid, how)
        for i, pid in zip(machines, pids):
            self.paused.discard(i)
            wait_for(f"replica {i} to exit", lambda: processes.has_ended(pid), interval=0.002)
            if i in self.running:
                self.running.pop(i).wait()

    def pid(self, i: int) -> int:
        if i in self.running:
            return self.running[i].pid
        with open(self.path(str(i), "pid"), encoding="ascii") as f:
            return int(f.read())

    # -- faults ------------------------------------------------------------------------------

    def kill(self, *machines: int) -> None:
        self.end(machines, signal.SIGKILL)

    def lose_disk(self, *machines: int) -> None:
        self.kill(*machines)
        for i in machines:
            shutil.rmtree(self.directory(i))

    def pause(self, i: int) -> None:
        pid = self.pid(i)
        os.kill(pid, signal.SIGSTOP)
        self.paused.add(i)
        wait_for("the replica to stand still", lambda: processes.state_of(pid) == "T",
                 interval=0.001)

    def resume(self, i: int) -> None:
        self.paused.discard(i)
        os.kill(self.pid(i), signal.SIGCONT)

    def hold_restarts(self) -> None:
        """Replicas that die stay dead until allow_restarts()."""
        self.dev.send_signal(signal.SIGSTOP)
        self.restarts_held = True

    def allow_restarts(self) -> None:
        self.dev.send_signal(signal.SIGCONT)
        self.restarts_held = False

    def fail_over(self) -> int:
        """Kills the master, and waits until another replica leads and the dead one follows again.
        Returns the new master."""
        old = self.wait_master()
        self.stop(old, how=signal.SIGKILL)
        self.wait_master(other_than=old)
        self.start(old) if self.by_hand else self.allow_restarts()
        return self.wait_whole()

    # -- waiting -----------------------------------------------------------------------------

    def expected(self) -> list[int]:
        """Returns the machines whose replicas run, or are about to be restarted."""
        supervised = [i for i in self.first_machines() if self.dev and not (
            self.restarts_held and processes.has_ended(self.pid(i)))]
        return sorted({*supervised, *self.running} - self.paused)

    def wait_status(self, what: str, holds: Callable[[Any], Any], seconds: float) -> Any:
        last = None

        def status_that_holds() -> Any:
            nonlocal last
            last = self.status()
            return last if holds(last) else None
        try:
            return wait_for(what, status_that_holds, seconds)
        except cases.Late as e:
            raise cases.Late(f"{e}; the status is {last}") from None

    def wait_master(self, seconds: float = cases.HANG_S, other_than: int | None = None) -> int:
        return self.wait_status("a master", lambda s: s["master"] and
                                s["master"]["id"] != other_than, seconds)["master"]["id"]

    def wait_whole(self) -> int:
        """Waits until every running replica votes, and returns the master. This is for a cell under
        load, which never settles."""
        return self.wait_status("all replicas to take part", lambda s: s["master"] and is_whole(
            s, len(self.expected())), cases.HANG_S)["master"]["id"]

    def settle(self) -> list[dict[str, Any]]:
        """Waits until every running replica votes, has the same revision and digest as the others,
        and has published its metrics for that revision. Returns their rows of the status."""
        def rows(status: Any) -> list[dict[str, Any]]:
            return [r for r in status["replicas"] if r["state"] in ("master", "follower")]

        def has_published(i: int, revision: int) -> bool:
            try:
                figures = self.metrics(i)
            except OSError:
                return False
            return figures.get("healthy") == 1 and figures["revision"] >= revision

        digests: set[tuple[int, str]] = set()  # with their revisions, in the last status

        def is_settled(status: Any) -> bool:
            nonlocal digests
            digests = {(r["revision"], r["digest"]) for r in rows(status) if r.get("digest")}
            machines = self.expected()
            states = {(r["revision"], r.get("digest")) for r in rows(status)}
            if not status["master"] or not is_whole(status, len(machines)) or len(states) > 1:
                return False
            revision, digest = states.pop()
            return digest and all(has_published(i, revision) for i in machines if self.web)
        try:
            return rows(self.wait_status("the cell to settle", is_settled, 2 * cases.HANG_S))
        except AssertionError:
            assert len(dict(digests)) == len(digests), cases.violated(f"diverged: {digests}")
            raise

    def wait_logged(self, i: int, words: str, times: int = 1,
                    seconds: float = cases.HANG_S) -> None:
        wait_for(f"replica {i} to log: {words}", lambda: self.log(i).count(words) >= times, seconds)

    # -- what the cell says ------------------------------------------------------------------

    def log_path(self, i: int) -> str:
        return self.path(f"log-{i}") if self.by_hand else self.path(str(i), "log")

    def log(self, i: int) -> str:
        if not os.path.exists(self.log_path(i)):
            return ""
        with open(self.log_path(i), encoding="utf-8", errors="replace") as f:
            return f.read()

    def page(self, i: int, path: str) -> str:
        opener, scheme = DIRECT, "http"
        if self.production:
            opener, scheme = self.web_client("observer"), "https"
        with opener.open(f"{scheme}://{self.web_at(i)}{path}", timeout=cases.HANG_S) as answer:
            return answer.read().decode()

    def web_client(self, who: str) -> urllib.request.OpenerDirector:
        """Returns a client with this certificate, for web ports with TLS."""
        context = ssl.create_default_context(cafile=f"{self.tls_of(who)}/ca.crt")
        context.load_cert_chain(f"{self.tls_of(who)}/tls.crt", f"{self.tls_of(who)}/tls.key")
        return urllib.request.build_opener(urllib.request.ProxyHandler({}),
                                           urllib.request.HTTPSHandler(context=context))

    def metrics(self, i: int) -> dict[str, int]:
        """Returns the whole numbers without labels, by their names without `chubby_`."""
        return {name: int(value) for name, value in
                re.findall(r"(?m)^chubby_(\w+) (\d+)$", self.page(i, "/metrics"))}

    def status(self) -> dict[str, Any]:
        r = self.chubby("status", "--json", check=False)
        try:
            return json.loads(r.stdout)
        except ValueError:
            return {"master": None, "replicas": [], "error": r.stderr}

    def master(self) -> int | None:
        m = self.status().get("master")
        return m["id"] if m else None

    def epoch(self) -> int:
        """Waits for a master, and returns its epoch. Each successful election raises it."""
        return self.wait_status("a master", lambda s: s["master"], 60)["master"]["epoch"]

    @contextlib.contextmanager
    def no_election(self) -> Iterator[None]:
        """The master must stay in office during the block, which its lease may not allow on a
        busy machine."""
        epoch = self.epoch()
        yield
        cases.assert_timely(self.epoch() == epoch, "there was an election")

    def members(self) -> list[dict[str, Any]]:
        return json.loads(self.chubby("member", "--json").stdout)

    def line(self, path):
        """Returns the clients that wait for a slot of a semaphore, or a job of a queue."""
        answer = json.loads(self.chubby("--json", "who", path, check=False).stdout or "{}")
        return answer.get("waiters", [])

    def locks(self, path: str | None = None) -> list[dict[str, Any]]:
        """Returns what is held or awaited."""
        r = json.loads(self.chubby("locks", "--json").stdout)
        return [x for x in r["locks"] if path is None or x["path"] == path]

    # -- clients -----------------------------------------------------------------------------

    def chubby(self, *arguments: str, check: bool = True, timeout: float = 60,
               stdin: str | None = None, servers: str | None = None,
               tls: str | None = None) -> subprocess.CompletedProcess[str]:
        """Runs the tool. `tls` is the directory of another certificate, or empty for none."""
        env = self.env_for(*arguments)
        if servers is not None or self.by_hand:
            env["CHUBBY_SERVERS"] = self.alive() if servers is None else servers
        if tls is not None:
            env["CHUBBY_TLS"] = tls
        r = subprocess.run([CHUBBY, *arguments], env=env, capture_output=True, text=True,
                           timeout=timeout, input=stdin, check=False)
        if check and r.returncode != 0:
            raise AssertionError(f"chubby {' '.join(arguments)}: status {r.returncode}: "
                                 f"{r.stdout}{r.stderr}")
        return r

    def refuses(self, status: int, words: str, *arguments: str, **more: Any) -> str:
        """The tool must exit with this status and these words. Returns its whole message."""
        r = self.chubby(*arguments, check=False, **more)
        assert r.returncode == status and words in r.stderr, r
        return r.stderr

    def briefly(self, command: str, *arguments: str) -> subprocess.CompletedProcess[str]:
        return briefly(lambda t: self.chubby(command, "--timeout", t, *arguments, check=False))

    def hold_lock(self, path: str, *options: str, **environment: str) -> subprocess.Popen[str]:
        """Returns a process that holds the lock until it is terminated."""
        p = subprocess.Popen([CHUBBY, "lock", *options, path, "--", "sh", "-c",
                              "echo; exec sleep 100000"], env=dict(self.env, **environment),
                             stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        assert p.stdout.readline(), p.stderr.read()
        return p

    def worker(self, number: int, seconds: float, mode: str = "both", *more: str,
               servers: str | None = None) -> subprocess.Popen[str]:
        """Starts programs/worker.c."""
        return subprocess.Popen(
            [WORKER, "--servers", servers or self.servers, "--id", str(number), "--seconds",
             str(seconds), "--mode", mode, *more], env=self.env, stdout=subprocess.PIPE,
            stderr=subprocess.PIPE, text=True)


def finish(workers: Iterable[subprocess.Popen[str]], timeout: float = 120) -> list[Any]:
    """Waits for workers; returns what each counted, and fails with what they complained of."""
    results, complaints = [], []
    for w in workers:
        try:
            out, err = w.communicate(timeout=timeout)
        except subprocess.TimeoutExpired:
            if complaints:
                break
            raise
        if w.returncode != 0:
            complaints.append(f"status {w.returncode}: {err}")
        if out.strip():
            results.append(json.loads(out.strip().splitlines()[-1]))
    if complaints:
        raise AssertionError("workers failed:\n" + "\n".join(complaints))
    return results
