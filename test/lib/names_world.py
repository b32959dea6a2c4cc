"""A network with names of its own: /etc/hosts, a DNS server that can fall silent, and connections
that can be forgotten. The program that enters starts itself again in new namespaces, which end with
it; nothing in there reaches the machine's network or its files."""
import atexit
import contextlib
import functools
import os
import re
import shutil
import socket
import struct
import subprocess
import sys
import tempfile
import threading

from lib import cases

INSIDE = "CHUBBY_NAMES_WORLD"
TTL_S = 0
A, AAAA, SRV = 1, 28, 33


@contextlib.contextmanager
def world():
    """For cases.share(). Outside it starts the test again, or skips it."""
    if not os.environ.get(INSIDE):
        command = ["unshare", "--net", "--mount", "--fork", "--kill-child"]
        if os.geteuid() != 0:
            command.append("--map-root-user")
        cases.needs("ip")
        cases.needs_permission(*command)
        os.environ[INSIDE] = "yes"
        atexit._run_exitfuncs()  # else this process would leave its files behind
        os.execvp(command[0], [*command, sys.executable, *sys.argv])
    run("ip", "link", "set", "lo", "up")
    run("mount", "--make-rprivate", "/")
    yield


def run(*command):
    r = subprocess.run(command, capture_output=True, text=True, check=False)
    if r.returncode != 0:
        raise RuntimeError(f"{' '.join(command)}: {r.stderr.strip()}")
    return r.stdout


def family_of(address):
    return socket.AF_INET6 if ":" in address else socket.AF_INET


class Names:
    """`dns` maps names to IP addresses, and `services` to lists of hosts with their ports. The
    server answers them while it is not `silent`, after `delay_s`."""

    def __init__(self, address="127.0.0.1"):
        self.at = tempfile.mkdtemp(prefix="chubby-names-")
        atexit.register(shutil.rmtree, self.at, ignore_errors=True)
        self.dns, self.silent, self.asked, self.delay_s = {}, False, 0, 0.0
        self.services = {}
        self.hosts({})
        self.write("resolv.conf", f"nameserver {address}\n")
        self.write("nsswitch.conf", "hosts: files dns\n")
        for name in ("hosts", "resolv.conf", "nsswitch.conf"):
            run("mount", "--bind", f"{self.at}/{name}", f"/etc/{name}")
        self.socket = socket.socket(family_of(address), socket.SOCK_DGRAM)
        self.socket.bind((address, 53))
        threading.Thread(target=self.serve, daemon=True).start()

    def write(self, name, text):
        with open(f"{self.at}/{name}", "w", encoding="ascii") as f:
            f.write(text)

    def hosts(self, names):
        """An address for each name, or several with blanks between them."""
        self.write("hosts", "127.0.0.1 localhost\n"
                   + "".join(f"{address} {name}\n" for name, addresses in names.items()
                             for address in addresses.split()))

    def serve(self):
        while True:
            question, client = self.socket.recvfrom(512)
            self.asked += 1
            if not self.silent:
                threading.Timer(self.delay_s, self.socket.sendto,
                                (self.answer(question), client)).start()

    def answer(self, question):
        end = question.index(b"\0", 12) + 5
        labels, at = [], 12
        while question[at]:
            labels.append(question[at + 1:at + 1 + question[at]].decode("ascii"))
            at += 1 + question[at]
        address = self.dns.get(".".join(labels).lower())
        service = self.services.get(".".join(labels), [])
        kind, records = question[at + 2], []
        if address and kind == (AAAA if ":" in address else A):
            records = [socket.inet_pton(family_of(address), address)]
        if kind == SRV:
            records = [struct.pack(">HHH", 0, 0, port) + b"".join(
                bytes([len(label)]) + label.encode() for label in [*host.split("."), ""])
                for host, port in service]
        flags = 0x8180 if address or service else 0x8183  # there is no such name
        return (question[:2] + struct.pack(">HHHHH", flags, 1, len(records), 0, 0)
                + question[12:end] + b"".join(
                    b"\xc0\x0c" + struct.pack(">HHIH", kind, 1, TTL_S, len(r)) + r
                    for r in records))


@functools.lru_cache(maxsize=None)
def names():
    """Those of this world."""
    return Names()


@contextlib.contextmanager
def world_with_names():
    """The same, where no lookup asks the servers that this machine knows."""
    with world():
        names()
        yield


def forget_connections(ports):
    """Connections to these ports that are open now carry nothing any more, and nobody is told. New
    ones work."""
    found = re.findall(r"(\S+):(\d+)\s+(\S+):(\d+)", run("ss", "-Htn", "state", "established"))
    ways = [(a, b) for _, a, _, b in found if int(a) in ports or int(b) in ports]
    for source, destination in ways:
        run("iptables", "-w", "-A", "INPUT", "-p", "tcp", "--sport", source, "--dport",
            destination, "-j", "DROP")
    return len(ways) // 2
