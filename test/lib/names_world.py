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
import time

from lib import cases

INSIDE = "CHUBBY_NAMES_WORLD"
TTL_S = 0
A, AAAA, SRV = 1, 28, 33
SERVFAIL, NXDOMAIN = 2, 3
FILES = "hosts", "resolv.conf", "nsswitch.conf"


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


def name_in(question):
    labels, at = [], 12
    while question[at]:
        labels.append(question[at + 1:at + 1 + question[at]].decode("ascii"))
        at += 1 + question[at]
    return ".".join(labels)


class Names:
    """A DNS server, which the processes of this mount namespace use.

      dns          maps a name to its IP addresses, with blanks between them
      services     maps a name to a list of hosts with their ports
      silent       questions are dropped; `silent_for` is a set of names for which they always are
      error        SERVFAIL or NXDOMAIN replaces every answer
      delay_s      the time that each answer takes; answers also wait while `open` is clear
      denies_fast  denials are exempt from that delay
      asked        counts the questions; `asked_at` maps a name to the time of its first one
      answered_at  maps a name and its addresses, or None for a denial, to the time of the last
                   answer. An empty answer for the other address family does not add an entry.
    """

    def __init__(self, address="127.0.0.1"):
        self.at = tempfile.mkdtemp(prefix="chubby-names-")
        atexit.register(shutil.rmtree, self.at, ignore_errors=True)
        self.dns, self.silent, self.asked, self.delay_s = {}, False, 0, 0.0
        self.services, self.silent_for, self.error = {}, set(), 0
        self.asked_at, self.answered_at, self.denies_fast = {}, {}, False
        self.open = threading.Event()
        self.open.set()
        self.hosts({})
        self.write("resolv.conf", f"nameserver {address}\n")
        self.write("nsswitch.conf", "hosts: files dns\n")
        for name in FILES:
            run("mount", "--bind", f"{self.at}/{name}", f"/etc/{name}")
        self.socket = socket.socket(family_of(address), socket.SOCK_DGRAM)
        self.socket.bind((address, 53))
        threading.Thread(target=self.serve, daemon=True).start()

    def unmount(self):
        """Restores the files in /etc, so that this process can create another server."""
        run("umount", "--lazy", *(f"/etc/{name}" for name in FILES))
        shutil.rmtree(self.at)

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
            name = name_in(question).lower()
            self.asked_at.setdefault(name, time.monotonic())
            if not self.silent and name not in self.silent_for:
                found = name, None if self.error else self.dns.get(name)
                reply = self.answer(question, found[1] or ""), client, found
                is_delayed = self.delay_s or not self.open.is_set()
                if is_delayed and (found[1] or not self.denies_fast):
                    threading.Timer(self.delay_s, self.send_when_open, reply).start()
                else:
                    with contextlib.suppress(OSError):  # A firewall may reject the answer.
                        self.send(*reply)

    def send_when_open(self, *reply):
        self.open.wait()
        self.send(*reply)

    def send(self, answer, client, found):
        self.socket.sendto(answer, client)
        record_count, = struct.unpack_from(">H", answer, 6)
        if record_count or found[1] is None or found in self.answered_at:
            self.answered_at[found] = time.monotonic()

    def answer(self, question, addresses):
        end = question.index(b"\0", 12) + 5
        service = [] if self.error else self.services.get(name_in(question), [])
        kind = question[end - 3]
        records = [socket.inet_pton(family_of(address), address) for address in addresses.split()
                   if kind == (AAAA if ":" in address else A)]
        if kind == SRV:
            records = [struct.pack(">HHH", 0, 0, port) + b"".join(
                bytes([len(label)]) + label.encode() for label in [*host.split("."), ""])
                for host, port in service]
        flags = 0x8180 | (0 if addresses or service else self.error or NXDOMAIN)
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
