"""The systems that the benchmark measures, each started as its users start it, on loopback, with
durable defaults, in a directory of its own.

A system offers: start(directory, replicas), stop(), pids(), servers (for the driver), members as
numbers from 0, leader() (None while there is none), pid(i),
start_member(i), is_member_well(i).
"""
from __future__ import annotations

import json
import os
import signal
import socket
import ssl
import subprocess
import sys
import time
import urllib.request

HERE = os.path.dirname(os.path.abspath(__file__))
READY_WITHIN_S = 180
STOP_WITHIN_S = 20
# Below those that the kernel gives to connections, and below those of test/lib/ports.py.
PORTS = range(12000, 16000, 40)
# The priority that chubbyd gives itself. Without the privilege, `nice` only warns.
CHUBBYD_PRIORITY = ["nice", "-n", "-10"]


def wait_for(what, condition, seconds, interval=0.05):
    end = time.monotonic() + seconds
    while True:
        value = condition()
        if value is not None and value is not False:
            return value
        if time.monotonic() > end:
            raise TimeoutError(f"not within {seconds} s: {what}")
        time.sleep(interval)


def free_ports(count):
    """That many ports in a row that nobody uses now."""
    first = os.getpid() % len(PORTS)
    for base in (*PORTS[first:], *PORTS[:first]):
        sockets = []
        try:
            for port in range(base, base + count):
                s = socket.socket()
                sockets.append(s)
                s.bind(("127.0.0.1", port))
            return list(range(base, base + count))
        except OSError:
            continue
        finally:
            for s in sockets:
                s.close()
    raise RuntimeError("no free ports on loopback")


def ask(url, body=None, timeout=2, tls=None):
    """What an HTTP server answers; None when it does not."""
    request = urllib.request.Request(url, data=body)
    try:
        # No proxy: it is on this machine.
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}),
                                             urllib.request.HTTPSHandler(context=tls))
        with opener.open(request, timeout=timeout) as answer:
            return answer.read().decode()
    except (OSError, ValueError):
        return None


def srvr(port):
    """The answer to the one four-letter word that ZooKeeper allows by default."""
    try:
        with socket.create_connection(("127.0.0.1", port), 1) as s:
            s.settimeout(1)
            s.sendall(b"srvr")
            text = b""
            while part := s.recv(4096):
                text += part
    except OSError:
        return {}
    lines = (line.split(": ", 1) for line in text.decode(errors="replace").splitlines())
    return {line[0]: line[1] for line in lines if len(line) == 2}


class System:
    """What all have in common: processes, one for each member."""
    name = label = None
    launcher = []  # precedes the command of each member
    replicas_default = 5
    environment = {}  # of the driver

    def __init__(self, build):
        self.build = build
        self.processes = {}
        self.directory = None
        self.replicas = 0
        self.servers = ""

    def command(self, i):
        """Of member i: arguments, and variables of its environment."""
        raise NotImplementedError

    def prepare(self):
        """Files, ports and self.servers, before the members start."""
        raise NotImplementedError

    def start(self, directory, replicas=None, log_is_full=False):
        """With a full log, for each value that comes an old one leaves it, as for all of a cell's
        life but the first gigabyte."""
        self.log_is_full = log_is_full
        self.directory = directory
        self.replicas = replicas or self.replicas_default
        os.makedirs(directory)
        os.sync()  # what the system before has left to write is not for this one to wait for
        self.prepare()
        for i in range(self.replicas):
            self.start_member(i)
        try:
            wait_for(f"{self.label} ready", self.is_ready, READY_WITHIN_S)
        except BaseException:
            self.tell_logs()
            self.stop()
            raise

    def start_member(self, i):
        arguments, environment = self.command(i)
        with open(os.path.join(self.directory, f"log-{i}"), "ab") as log:
            self.processes[i] = subprocess.Popen(
                [*self.launcher, *arguments], stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                cwd=self.directory, env={**os.environ, **environment})

    def is_ready(self):
        return self.leader() is not None and all(
            self.is_member_well(i) for i in range(self.replicas))

    def tell_logs(self):
        for i in self.processes:
            with open(os.path.join(self.directory, f"log-{i}"), errors="replace") as log:
                print(f"-- {self.label}, member {i}\n" + "".join(log.readlines()[-8:]),
                      file=sys.stderr)

    def stop(self, number=signal.SIGTERM):
        for p in self.processes.values():
            if p.poll() is None:
                p.send_signal(signal.SIGCONT)
                p.send_signal(number)
        for p in self.processes.values():
            try:
                p.wait(STOP_WITHIN_S)
            except subprocess.TimeoutExpired:
                p.kill()
                p.wait()
        self.processes = {}

    def pid(self, i):
        return self.processes[i].pid

    def pids(self):
        return [p.pid for _, p in sorted(self.processes.items())]

    def kill_member(self, i, number=signal.SIGKILL):
        self.processes[i].send_signal(number)

    def reap_member(self, i):
        self.processes[i].wait(STOP_WITHIN_S)

    def leader(self):
        raise NotImplementedError

    def is_member_well(self, i):
        raise NotImplementedError


class Chubby(System):
    name, label = "chubby", "chubby"

    def __init__(self, build):
        super().__init__(build)
        self.behind = {}

    def prepare(self):
        ports = free_ports(3 * self.replicas)
        self.places = [ports[3 * i:3 * i + 3] for i in range(self.replicas)]
        self.servers = self.cell = ",".join(f"127.0.0.1:{p[0]}" for p in self.places)
        arguments = [os.path.join(self.build, "daemon", "chubbyd"), "init", "--cell", "local",
                     "--out", os.path.join(self.directory, "cell")]
        for i, place in enumerate(self.places):
            arguments += ["--replica",
                          f"{i + 1}=" + ",".join(f"127.0.0.1:{port}" for port in place)]
        subprocess.run(arguments, check=True, stdout=subprocess.DEVNULL)

    def command(self, i):
        return [os.path.join(self.build, "daemon", "chubbyd"), "run", "--data",
                os.path.join(self.directory, "cell", str(i + 1)),
                *(("--keep-slots", "100") if self.log_is_full else ())], {}

    def metrics(self, i):
        text = ask(f"http://127.0.0.1:{self.places[i][2]}/metrics")
        if text is None:
            return {}
        pairs = (line.split() for line in text.splitlines() if not line.startswith("#"))
        return {p[0].removeprefix("chubby_"): float(p[1]) for p in pairs if len(p) == 2}

    def tool(self, *arguments):
        result = subprocess.run(
            [os.path.join(self.build, "cli", "chubby"), "--json", *arguments], check=False,
            env={**os.environ, "CHUBBY_SERVERS": self.cell, "CHUBBY_CELL": "local",
                 **self.environment},
            stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        try:
            return json.loads(result.stdout)
        except ValueError:
            return {}

    def status(self):
        return self.tool("status")

    def waiters(self, path):
        """How many wait for the lock."""
        return self.tool("stat", "/ls/local/" + path).get("lock_waiters", 0)

    def leader(self):
        master = (self.status().get("master") or {}).get("id")
        return master - 1 if master else None

    def term(self):
        return max((int(self.metrics(i).get("epoch", 0)) for i in range(self.replicas)),
                   default=0)

    def start_member(self, i):
        self.behind.pop(i, None)
        super().start_member(i)

    def is_member_well(self, i):
        """Healthy, and up to where the others were when this was first asked after its start. What
        /metrics says may be a second old, so that equal members look far apart under load."""
        if i not in self.behind:
            self.behind[i] = max(self.metrics(j).get("applied_slot", 0)
                                 for j in range(self.replicas))
        own = self.metrics(i)
        return own.get("healthy") == 1 and own.get("applied_slot", 0) >= self.behind[i]

    def counters(self):
        sums = {}
        for i in range(self.replicas):
            for key, value in self.metrics(i).items():
                if key.endswith("_total"):
                    sums[key.removesuffix("_total")] = sums.get(key.removesuffix("_total"),
                                                                0) + value
        return sums


class Gateway(Chubby):
    """A cell as ZooKeeper's clients see it. Its one gateway is the process after the members."""
    name, label = "gateway", "chubby"
    listener = "--zookeeper"

    def is_gateway_ready(self) -> bool:
        return "Mode" in srvr(self.port)

    def start(self, *arguments, **options):
        super().start(*arguments, **options)
        self.port = free_ports(1)[0]
        self.servers = f"127.0.0.1:{self.port}"
        self.start_member(self.replicas)
        try:
            wait_for("the gateway", self.is_gateway_ready, READY_WITHIN_S)
        except BaseException:
            self.tell_logs()
            self.stop()
            raise

    def command(self, i):
        if i < self.replicas:
            return super().command(i)
        return [os.path.join(self.build, "daemon", "chubbyd"), "gateway", self.listener,
                self.servers], {"CHUBBY_SERVERS": self.cell, "CHUBBY_CELL": "local"}


class HttpGateway(Gateway):
    name, listener = "chubby-http", "--http"

    def is_gateway_ready(self) -> bool:
        return ask(f"http://{self.servers}/v1/claims/ls/local/ready") is not None


class Etcd(System):
    """HTTP has a port of its own. On a port that serves both, etcd passes gRPC through a
    multiplexer, and with TLS through Go's HTTP server, which is slower than gRPC's own."""
    name, label = "etcd", "etcd"
    scheme = "http"
    tls: ssl.SSLContext | None = None  # for status requests

    def __init__(self, build: str, program: str) -> None:
        super().__init__(build)
        self.program = program

    def prepare(self):
        ports = free_ports(3 * self.replicas)
        self.clients, self.peers, self.http = ports[0::3], ports[1::3], ports[2::3]
        self.servers = ",".join(f"127.0.0.1:{p}" for p in self.clients)

    def command(self, i):
        place = f"{self.scheme}://127.0.0.1:"
        cluster = ",".join(f"m{j}={place}{p}" for j, p in enumerate(self.peers))
        client, peer = f"{place}{self.clients[i]}", f"{place}{self.peers[i]}"
        return [self.program, "--name", f"m{i}",
                "--data-dir", os.path.join(self.directory, f"m{i}"),
                "--listen-client-urls", client, "--advertise-client-urls", client,
                "--listen-client-http-urls", f"{place}{self.http[i]}",
                "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
                "--initial-cluster", cluster, "--initial-cluster-state", "new"], {}

    def status(self, i):
        text = ask(f"{self.scheme}://127.0.0.1:{self.http[i]}/v3/maintenance/status", b"{}", 1,
                   self.tls)
        return json.loads(text) if text else {}

    def leader(self):
        for i in range(self.replicas):
            status = self.status(i)
            if status.get("leader", "0") not in ("0", "") and \
                    status["leader"] == status["header"]["member_id"]:
                return i
        return None

    def is_member_well(self, i):
        own = self.status(i)
        newest = max(int(self.status(j).get("raftIndex", 0)) for j in range(self.replicas))
        return own.get("leader", "0") not in ("0", "") and \
            int(own.get("raftAppliedIndex", 0)) >= newest - 100


class EtcdHttp(Etcd):
    """etcd as the clients of its JSON gateway see it."""
    name = "etcd-http"

    def prepare(self) -> None:
        super().prepare()
        self.servers = ",".join(f"127.0.0.1:{p}" for p in self.http)


class ZooKeeper(System):
    name, label = "zookeeper", "ZooKeeper"

    def __init__(self, build: str, jars: str, *java_options: str) -> None:
        super().__init__(build)
        self.jars, self.java_options = jars, java_options

    def prepare(self, ports=None):
        ports = ports or free_ports(3 * self.replicas)
        self.places = [ports[3 * i:3 * i + 3] for i in range(self.replicas)]
        self.servers = ",".join(f"127.0.0.1:{p[0]}" for p in self.places)
        members = "".join(f"server.{i + 1}=127.0.0.1:{p[1]}:{p[2]}\n"
                          for i, p in enumerate(self.places))
        for i, place in enumerate(self.places):
            data = os.path.join(self.directory, f"data-{i}")
            os.makedirs(data)
            with open(os.path.join(data, "myid"), "w") as f:
                f.write(f"{i + 1}\n")
            # As in Debian's example, but for the limit of connections from one address, which
            # the clients of a benchmark would hit, and an HTTP server that nobody
            # asks and that wants a port.
            with open(os.path.join(self.directory, f"zoo-{i}.cfg"), "w") as f:
                f.write(f"tickTime=2000\ninitLimit=10\nsyncLimit=5\ndataDir={data}\n"
                        f"clientPort={place[0]}\nclientPortAddress=127.0.0.1\n"
                        f"maxClientCnxns=0\nadmin.enableServer=false\n{members}")

    def command(self, i):
        return ["java", *self.java_options, "-cp", self.jars,
                f"-Dzookeeper.log.dir={self.directory}", f"-Dzookeeper.log.file=zoo-{i}.log",
                "-Dzookeeper.root.logger=INFO,CONSOLE",
                "org.apache.zookeeper.server.quorum.QuorumPeerMain",
                os.path.join(self.directory, f"zoo-{i}.cfg")], {}

    def answer(self, i):
        return srvr(self.places[i][0])

    def leader(self):
        for i in range(self.replicas):
            if self.answer(i).get("Mode") in ("leader", "standalone"):
                return i
        return None

    def is_member_well(self, i):
        return self.answer(i).get("Mode") in ("leader", "follower", "standalone")


class Floor(System):
    """The minimal replicated log in floor/. Member 0 is always the master."""
    name, label = "floor", "floor"

    def prepare(self) -> None:
        self.ports = free_ports(self.replicas)
        self.servers = f"127.0.0.1:{self.ports[0]}"

    def command(self, i: int) -> tuple[list[str], dict[str, str]]:
        ports = self.ports if i == 0 else [self.ports[i]]
        return [f"{self.build}/test/bench/floor_replica", f"{i}.db", *map(str, ports)], {}

    def leader(self) -> int | None:
        with socket.socket() as s:
            return 0 if s.connect_ex(("127.0.0.1", self.ports[0])) == 0 else None

    def is_member_well(self, i: int) -> bool:
        return self.processes[i].poll() is None


class Certificates:
    """Authorities and certificates of a system on 127.0.0.1, made with `chubby pki`."""

    def __init__(self, build, directory, replicas):
        self.tool = os.path.join(build, "cli", "chubby")
        self.directory = directory
        self.run("init", self.path("pki"), "--cell", "local")
        for i in range(replicas):
            self.run("issue", "replica", str(i + 1), "127.0.0.1,localhost", "--pki",
                     self.path("pki"), "--out", self.path(f"replica-{i}"))
        # The benchmark asks for the status too.
        self.run("issue", "administrator", "bench", "--pki", self.path("pki"), "--out",
                 self.path("client"))

    def path(self, *names):
        return os.path.join(self.directory, "certificates", *names)

    def run(self, *arguments):
        subprocess.run([self.tool, "pki", *arguments], check=True, stdout=subprocess.DEVNULL)

    def files(self, *names: str) -> list[str]:
        """The authority, the certificate and the key in one directory."""
        return [self.path(*names, file) for file in ("ca.crt", "tls.crt", "tls.key")]

    def client_context(self) -> ssl.SSLContext:
        ca, cert, key = self.files("client")
        context = ssl.create_default_context(cafile=ca)
        context.load_cert_chain(cert, key)
        return context

    def etcd_options(self, i: int) -> list[str]:
        """Make member i of etcd require a certificate from its clients and from its peers."""
        options = []
        for prefix, port in ("--", "client-port"), ("--peer-", "peer-port"):
            ca, cert, key = self.files(f"replica-{i}", port)
            options += [f"{prefix}client-cert-auth", f"{prefix}trusted-ca-file", ca,
                        f"{prefix}cert-file", cert, f"{prefix}key-file", key]
        return options


class ChubbyTls(Chubby):
    """Mutual TLS between clients and replicas, and between replicas."""
    name, label = "chubby-tls", "chubby, TLS"

    def prepare(self):
        super().prepare()
        self.certificates = Certificates(self.build, self.directory, self.replicas)
        self.environment = {"CHUBBY_TLS": self.certificates.path("client")}

    def command(self, i):
        arguments, environment = super().command(i)
        return [*arguments, "--tls", self.certificates.path(f"replica-{i}", "client-port"),
                "--tls-peer", self.certificates.path(f"replica-{i}", "peer-port")], environment


class EtcdTls(Etcd):
    """Mutual TLS on all ports, with the same kind of certificates as ChubbyTls."""
    name, label = "etcd-tls", "etcd, TLS"
    scheme = "https"

    def prepare(self) -> None:
        super().prepare()
        self.certificates = Certificates(self.build, self.directory, self.replicas)
        self.tls = self.certificates.client_context()

    def command(self, i: int) -> tuple[list[str], dict[str, str]]:
        arguments, environment = super().command(i)
        return [*arguments, *self.certificates.etcd_options(i)], environment


class Before(Chubby):
    """Another build of ours, with its own driver and library."""
    name, label = "before", "another build"

    def __init__(self, build):
        super().__init__(build)
        self.driver = os.path.join(build, "test", "bench", "driver")
