"""deploy/chubbyd.service: how well its sandbox closes, that a replica has room in it, and what it
tells systemd. deploy/chubbyd.conf: that it explains every setting. The gateway's two files too.
"""
import os
import re
import shutil
import signal
import socket
import subprocess
import tempfile

from lib import cases, ports
from lib import cell as cells
from lib.cases import case

DEPLOY = os.path.join(cells.TOP, "deploy")
UNIT = os.path.join(DEPLOY, "chubbyd.service")
CONF = os.path.join(DEPLOY, "chubbyd.conf")
GATEWAY = os.path.join(DEPLOY, "chubby-gateway")


def analyze(*arguments):
    cases.needs("systemd-analyze")
    return subprocess.run(["systemd-analyze", "--no-pager", *arguments], text=True, timeout=60,
                          capture_output=True, check=True).stdout


@case
def rating():
    """systemd rates the sandbox OK or better, and the gateway's no worse"""
    def exposure_of(unit):
        said = analyze("security", "--offline=true", unit)
        exposure, word = re.search(r"Overall exposure level for \S+: ([\d.]+) (\w+)", said).groups()
        assert word in ("OK", "SAFE", "PERFECT"), said
        return float(exposure)
    assert exposure_of(f"{GATEWAY}.service") <= exposure_of(UNIT) < 2.0


def filtered():
    """The system calls that the unit lets through."""
    groups = {}
    for name, text in re.findall(r"(?m)^(@[\w-]+)\n((?:  .*\n)+)", analyze("syscall-filter")):
        groups[name] = re.findall(r"(?m)^ +([@\w-]+)$", text)

    def calls(name):
        return ({name} if name[0] != "@" else
                set().union(*(calls(inner) for inner in groups[name])))
    allowed = set()
    with open(UNIT, encoding="utf-8") as f:
        for without, name in re.findall(r"(?m)^SystemCallFilter=(~?)(\S+)$", f.read()):
            allowed = allowed - calls(name) if without else allowed | calls(name)
    return allowed


def traced(directory, port):
    """The system calls of a replica with TLS that starts, serves a lock and stops."""
    def run(*words, **more):
        return subprocess.run(words, cwd=directory, capture_output=True, text=True, timeout=60,
                              check=True, **more)
    chubby, chubbyd = (os.path.abspath(p) for p in (cells.CHUBBY, cells.CHUBBYD))
    run(chubbyd, "init", "--cell", "s", "--out", "s", "--replica",
        f"1=127.0.0.1:{port},127.0.0.1:{port + 100},127.0.0.1:{port + 200}")
    run(chubby, "pki", "init", "ca", "--cell", "s")
    run(chubby, "pki", "issue", "replica", "1", "127.0.0.1", "--pki", "ca", "--out", "1")
    run(chubby, "pki", "issue", "administrator", "a", "--pki", "ca", "--out", "a")
    p = subprocess.Popen(
        ["strace", "-f", "-qq", "-e", "signal=none", "-o", "trace", chubbyd, "run", "--data", "s/1",
         "--tls", "1/client-port", "--tls-peer", "1/peer-port", "--listen-unix",
         f"{directory}/socket"], cwd=directory, stderr=subprocess.DEVNULL)
    try:
        run(chubby, "lock", "/ls/s/a", "--timeout", "30s", "--", "true",
            env=dict(os.environ, CHUBBY_SERVERS=f"127.0.0.1:{port}", CHUBBY_TLS=f"{directory}/a"))
    finally:
        with open(f"{directory}/trace", encoding="utf-8", errors="replace") as f:
            os.kill(int(f.readline().split()[0]), signal.SIGTERM)
        p.wait(30)
    with open(f"{directory}/trace", encoding="utf-8", errors="replace") as f:
        return set(re.findall(r"(?m)^\d+ +(\w+)\(", f.read()))


@case
def room():
    """a replica with TLS makes no system call that the sandbox refuses"""
    cases.needs("strace")
    base = ports.free_base(1)
    directory = tempfile.mkdtemp(prefix="chubby-service-")
    try:
        called = traced(directory, base + 1)
    finally:
        ports.release_base(base)
        shutil.rmtree(directory)
    assert len(called) > 30, called
    # SQLite gives its files to the database's owner, if it runs as root.
    refused = called - filtered() - ({"fchown"} if os.getuid() == 0 else set())
    assert not refused, refused


class Listener:
    """Stands where systemd would."""

    def __init__(self, name):
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind(name.replace("@", "\0"))
        self.socket.settimeout(30)

    def until(self, line):
        """What was told up to a line that begins so."""
        told = []
        while not any(said.startswith(line) for said in told):
            told += self.socket.recv(4096).decode().splitlines()
        return told


def one_replica(directory, base):
    subprocess.run([cells.CHUBBYD, "init", "--cell", "s", "--out", directory, "--replica",
                    f"1=127.0.0.1:{base + 1},127.0.0.1:{base + 101},127.0.0.1:{base + 201}"],
                   capture_output=True, check=True)
    return f"{directory}/1"


@case
def tells():
    """systemd is told when the replica takes part, what it does, and that it turns and stops"""
    base = ports.free_base(1)
    with tempfile.TemporaryDirectory(prefix="chubby-service-") as directory:
        for name in f"{directory}/notify", f"@chubby-service-{os.getpid()}":
            data = one_replica(f"{directory}/{len(name)}", base)
            listener = Listener(name)
            with subprocess.Popen(
                    [cells.CHUBBYD, "run", "--data", data, "--lease-ms", str(cells.LEASE_MS)],
                    stderr=subprocess.DEVNULL,
                    env=dict(os.environ, NOTIFY_SOCKET=name, WATCHDOG_USEC="400000")) as p:
                told = listener.until("READY=1")
                assert "WATCHDOG=1" in told and "WATCHDOG_USEC=400000" in told, told
                leads = "STATUS=Replica 1 of cell s is the master."
                if leads not in told:  # one message may have both
                    listener.until(leads)
                for _ in range(3):
                    assert listener.until("WATCHDOG=1") == ["WATCHDOG=1"]
                # One that hangs says nothing, so that it is killed and started anew.
                p.send_signal(signal.SIGSTOP)
                os.waitid(os.P_PID, p.pid, os.WSTOPPED)
                listener.socket.setblocking(False)
                try:
                    while listener.socket.recv(4096):
                        pass
                except BlockingIOError:
                    pass
                listener.socket.settimeout(1)
                try:
                    raise AssertionError(listener.socket.recv(4096))
                except TimeoutError:
                    pass
                listener.socket.settimeout(30)
                p.send_signal(signal.SIGCONT)
                p.terminate()
                assert "READY=1" not in listener.until("STOPPING=1")
                assert p.wait(30) == 0
    ports.release_base(base)


@case
def cannot_take_part():
    """a replica that asks the others for a new start counts as started, and need not ping"""
    base = ports.free_base(1)
    with tempfile.TemporaryDirectory(prefix="chubby-service-") as directory:
        listener = Listener(f"{directory}/notify")
        with subprocess.Popen(
                [cells.CHUBBYD, "run", "--data", f"{directory}/none", "--join",
                 f"127.0.0.1:{base + 1}", "--advertise-peer", f"127.0.0.1:{base + 101}"],
                stderr=subprocess.DEVNULL,
                env=dict(os.environ, NOTIFY_SOCKET=f"{directory}/notify",
                         WATCHDOG_USEC="400000")) as p:
            told = listener.until("STATUS=")
            p.terminate()
    ports.release_base(base)
    assert told[0] == "READY=1" and f"WATCHDOG_USEC={2 ** 64 - 1}" in told, told
    assert "empty disk" in told[-1], told


@case
def not_yet():
    """a replica whose port is taken for a while is started until it is free, however often"""
    with open(UNIT, encoding="utf-8") as f:
        unit, service = f.read().split("\n[Service]\n")
    assert "\nStartLimitIntervalSec=0\n" in unit and "\nRestart=always\n" in service
    final = re.search(r"(?m)^RestartPreventExitStatus=(.*)$", service).group(1).split()
    base = ports.free_base(1)
    with tempfile.TemporaryDirectory(prefix="chubby-service-") as directory:
        data = one_replica(f"{directory}/cell", base)
        with socket.create_server(("127.0.0.1", base + 1)):
            r = subprocess.run([cells.CHUBBYD, "run", "--data", data], capture_output=True,
                               text=True, timeout=30, check=False,
                               env=dict(os.environ, NOTIFY_SOCKET=f"{directory}/notify"))
    ports.release_base(base)
    assert "in use" in r.stderr and r.returncode > 0 and str(r.returncode) not in final, r


@case
def explained():
    """deploy/chubbyd.conf has each setting, and the daemon takes every line of it"""
    said = subprocess.run([cells.CHUBBYD, "run", "--help"], capture_output=True, text=True,
                          check=True).stdout
    settings = set(re.findall(r"--([a-z-]+) [A-Zy]", said)) - {"config"}
    with open(CONF, encoding="utf-8") as f:
        text = f.read()
    explained_ones = re.findall(r"(?m)^#?([a-z-]+) = ", text)
    assert sorted(explained_ones) == sorted(settings), set(explained_ones) ^ settings
    with tempfile.TemporaryDirectory(prefix="chubby-service-") as directory:
        with open(f"{directory}/conf", "w", encoding="utf-8") as f:
            f.write(re.sub(r"(?m)^#(?!join |new-cell )([a-z-]+ = )", r"\1", text))
        r = subprocess.run([cells.CHUBBYD, "run", "--config", f"{directory}/conf", "--data",
                            f"{directory}/none"], capture_output=True, text=True, timeout=30,
                           check=False)
        assert r.returncode == 1 and "holds no replica" in r.stderr, r


@case
def gateway_explained():
    """deploy/chubby-gateway.conf has each setting, and the gateway takes its defaults"""
    said = subprocess.run([cells.CHUBBYD, "gateway", "--help"], capture_output=True, text=True,
                          check=True).stdout
    settings = set(re.findall(r"--([a-z-]+) [A-Zy]", said)) - {"config"} | {"super-digest"}
    with open(f"{GATEWAY}.conf", encoding="utf-8") as f:
        text = f.read()
    explained_ones = re.findall(r"(?m)^#?([a-z-]+) = ", text)
    assert sorted(explained_ones) == sorted(settings), set(explained_ones) ^ settings
    with tempfile.NamedTemporaryFile("w", encoding="utf-8") as f, \
            tempfile.NamedTemporaryFile("w", encoding="utf-8") as users:
        users.write("admin = password\n")
        users.flush()
        text = text.replace("/etc/chubby/gateway/sasl-users", users.name)
        f.write(re.sub(r"(?m)^#(?!tls |\w+-tls |http-secrets |super-digest )([a-z-]+ = )", r"\1",
                       text))
        f.flush()
        # The check asks no cell, and takes no port.
        r = subprocess.run([cells.CHUBBYD, "gateway", "--check", "--config", f.name], env={},
                           capture_output=True, text=True, timeout=30, check=False)
    assert r.returncode == 0, r
