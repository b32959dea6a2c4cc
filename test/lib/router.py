"""Client machines whose packets pass through a router that can delay, drop and reject them.

Each machine is a network namespace. TCP is real at both ends, so clients see its retransmissions,
its backoff and its acknowledgements, which a relay would hide. A machine reaches the loopback
ports of this process's private network (see firewall.py) at 127.0.0.1.
"""
from __future__ import annotations

import collections
import concurrent.futures
import ctypes
import dataclasses
import enum
import fcntl
import heapq
import itertools
import os
import pathlib
import random
import select
import socket
import struct
import subprocess
import threading
import time

from lib import cases
from lib.firewall import CLONE_NEWNET

TUNSETIFF, IFF_TUN_WITHOUT_HEADER = 0x400454CA, 0x1001
FIN, SYN, RST, ACK = 0x01, 0x02, 0x04, 0x10
IP_HEADER, TCP_HEADER = struct.Struct("!BBHIBBH4s4s"), struct.Struct("!HHIIBBHHH")
NETWORK = "10.77.0"
WAKE_S = 0.02


def checksum(data: bytes) -> int:
    return 0xFFFF - (int.from_bytes(data, "big") % 0xFFFF or 0xFFFF)


class Segment:
    """A TCP segment in an IPv4 packet without options."""

    def __init__(self, packet: bytes) -> None:
        self.packet = packet
        self.source, self.target = IP_HEADER.unpack_from(packet)[-2:]
        self.source_port, self.target_port, self.number, self.acknowledges, words, self.flags = \
            TCP_HEADER.unpack_from(packet, IP_HEADER.size)[:6]
        self.size = len(packet) - IP_HEADER.size - (words >> 4) * 4

    def answer(self, flags: int) -> bytes:
        """Returns an empty segment in the opposite direction, which acknowledges this one."""
        end = (self.number + self.size + bool(self.flags & (SYN | FIN))) % 2**32
        size = IP_HEADER.size + TCP_HEADER.size

        def tcp(total: int) -> bytes:
            return TCP_HEADER.pack(self.target_port, self.source_port, self.acknowledges, end,
                                   TCP_HEADER.size << 2, flags | ACK, 0xFFFF, total, 0)

        def ip(total: int) -> bytes:
            return IP_HEADER.pack(0x45, 0, size, 0, 64, socket.IPPROTO_TCP, total, self.target,
                                  self.source)

        pseudo = self.target + self.source + struct.pack("!HH", socket.IPPROTO_TCP, TCP_HEADER.size)
        return ip(checksum(ip(0))) + tcp(checksum(pseudo + tcp(0)))


class Fate(enum.Enum):
    """What the router does with the packets of a connection."""

    CARRIED = enum.auto()
    FORGOTTEN = enum.auto()  # They are dropped, as by a firewall that has lost its table.
    RESET = enum.auto()      # Each gets a reset, as from a gateway that has restarted.
    SWALLOWED = enum.auto()  # They are only acknowledged, as by a proxy that has lost its server.


@dataclasses.dataclass
class Connection:
    fate: Fate = Fate.CARRIED
    has_data: bool = False
    is_closed: bool = False


def open_wire(*commands: str) -> int:
    """Gives the calling thread's network an interface, and returns the other end of it."""
    fd = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    fcntl.ioctl(fd, TUNSETIFF, struct.pack("16sH22x", b"wire", IFF_TUN_WITHOUT_HEADER))
    settings = pathlib.Path("/proc/sys/net/ipv4")
    (settings / "conf/wire/route_localnet").write_text("1", "ascii")
    (settings / "tcp_no_metrics_save").write_text("1", "ascii")
    # Without this, newer kernels repeat a SYN every second, and do the client's work.
    if (settings / "tcp_syn_linear_timeouts").exists():
        (settings / "tcp_syn_linear_timeouts").write_text("0", "ascii")
    subprocess.run(["ip", "-batch", "-"], text=True, check=True,
                   input="\n".join(["link set wire up txqueuelen 10000", *commands, ""]))
    return fd


class Machine:
    """Commands that begin with `inside` run on this machine. Its public attributes describe its
    network, and can be changed at any time."""

    def __init__(self, address: str) -> None:
        self.round_trip_s = 0.0
        self.loss = 0.0
        self.only_port: int | None = None
        self.drops_requests_until = self.drops_replies_until = self.refuses_until = 0.0
        self.refuses_only_data = False
        self.handshakes = 0  # connections on which a client has sent data
        self.dialled: set[tuple[int, int]] = set()  # the ports of all attempts to connect
        self.connections: dict[tuple[int, int], Connection] = {}  # by client and server port
        # A thread has its own network namespace, and the thread of a new pool ends with it.
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            self.namespace, self.wire = pool.submit(self.create, address).result()
        self.inside = ["nsenter", f"--net=/proc/{os.getpid()}/fd/{self.namespace}"]

    @staticmethod
    def create(address: str) -> tuple[int, int]:
        if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET) != 0:
            raise OSError(ctypes.get_errno(), "cannot create a network namespace")
        return (os.open("/proc/thread-self/ns/net", os.O_RDONLY),
                open_wire(f"address add {address}/32 dev wire",
                          f"route add default dev wire src {address}"))

    def drop(self, seconds: float, requests: bool = True, replies: bool = True) -> None:
        until = time.monotonic() + seconds
        self.drops_requests_until, self.drops_replies_until = until * requests, until * replies

    def refuse(self, seconds: float, accepts: bool = False) -> None:
        """With `accepts`, a connection is reset only when it carries data."""
        self.refuses_until, self.refuses_only_data = time.monotonic() + seconds, accepts

    def doom(self, fate: Fate) -> None:
        """Applies to the existing connections. New ones work."""
        for connection in list(self.connections.values()):
            connection.fate = fate

    def open_ports(self) -> collections.Counter[int]:
        """Counts the connections in use by their server port."""
        return collections.Counter(port for (_, port), c in list(self.connections.items())
                                   if c.has_data and not c.is_closed)

    def route(self, s: Segment, is_request: bool, now: float) -> tuple[bytes, bool] | None:
        """Returns the packet to deliver, and whether it goes to the server."""
        ports = (s.source_port, s.target_port) if is_request else (s.target_port, s.source_port)
        if s.flags & (SYN | ACK) == SYN:
            self.dialled.add(ports)
        if (now < (self.drops_requests_until if is_request else self.drops_replies_until) or
                self.only_port not in (None, ports[1]) or random.random() < self.loss):
            return None
        if s.flags & (SYN | ACK) == SYN:
            self.connections[ports] = Connection()
        c = self.connections.get(ports, Connection(Fate.FORGOTTEN))
        if now < self.refuses_until and (s.size or not self.refuses_only_data):
            c.fate, c.is_closed = Fate.RESET, True
        if c.fate is Fate.RESET:
            return None if s.flags & RST else (s.answer(RST), not is_request)
        if c.fate is Fate.SWALLOWED and s.size:
            return s.answer(ACK), not is_request
        if c.fate is not Fate.CARRIED:
            return None
        if is_request and s.size and not c.has_data:
            c.has_data = True
            self.handshakes += 1
        c.is_closed |= bool(s.flags & (FIN | RST))
        return s.packet, is_request


class Router:
    """Runs in a thread until it is closed. `late_s` is the longest delay that it has added
    because it lacked CPU time."""

    def __init__(self) -> None:
        cases.needs("nsenter")
        if not os.access("/dev/net/tun", os.R_OK | os.W_OK):
            raise cases.Skipped("this user cannot open /dev/net/tun")
        self.wire = open_wire(f"route add {NETWORK}.0/24 dev wire")
        self.machines: dict[bytes, Machine] = {}
        self.late_s = 0.0
        self.in_transit: list[tuple[float, int, int, bytes]] = []
        self.order = itertools.count()
        self.events = select.epoll()
        self.events.register(self.wire, select.EPOLLIN)
        self.is_open = True
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def close(self) -> None:
        self.is_open = False
        self.thread.join()
        self.events.close()
        os.close(self.wire)
        for machine in self.machines.values():
            os.close(machine.wire)
            os.close(machine.namespace)

    def add_machine(self) -> Machine:
        address = f"{NETWORK}.{len(self.machines) + 1}"
        machine = self.machines[socket.inet_aton(address)] = Machine(address)
        self.events.register(machine.wire, select.EPOLLIN)
        return machine

    def receive(self, wire: int) -> None:
        while True:
            try:
                packet = os.read(wire, 2048)
            except BlockingIOError:
                return
            if packet[0] != 0x45 or packet[9] != socket.IPPROTO_TCP:
                continue
            s, is_request, now = Segment(packet), wire != self.wire, time.monotonic()
            machine = self.machines[s.source if is_request else s.target]
            if routed := machine.route(s, is_request, now):
                heapq.heappush(self.in_transit, (now + machine.round_trip_s / 2, next(self.order),
                                                 self.wire if routed[1] else machine.wire,
                                                 routed[0]))

    def run(self) -> None:
        while self.is_open:
            now = time.monotonic()
            due = min(self.in_transit[0][0], now + WAKE_S) if self.in_transit else now + WAKE_S
            for wire, _ in self.events.poll(max(due - now, 0)):
                self.receive(wire)
            self.late_s = max(self.late_s, time.monotonic() - due)
            while self.in_transit and self.in_transit[0][0] <= time.monotonic():
                os.write(*heapq.heappop(self.in_transit)[2:])
