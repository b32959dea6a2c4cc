"""A private network namespace, in which the kernel drops or rejects packets.

Rules apply when a packet arrives. Its sender therefore sees no error, and TCP retransmits with its
usual backoff. A relay cannot imitate that, because its own kernel acknowledges the data.
"""
from __future__ import annotations

import ctypes
import os
import pathlib
import re
import subprocess
import time
from typing import Sequence

from lib import cases

CLONE_NEWUSER, CLONE_NEWNET = 0x10000000, 0x40000000


class PacketFilter:
    """The rules of one private network namespace. `inside` is the command prefix that enters it,
    and is empty if this process is already there."""

    def __init__(self, inside: Sequence[str] = ()) -> None:
        self.inside = inside

    def apply(self, *rules: str, table: str = "filter", chain: str = "INPUT") -> None:
        """Atomically replaces the table's rules, which have the syntax of iptables."""
        lines = [f"*{table}", *(f"-A {chain} {rule}" for rule in rules), "COMMIT", ""]
        subprocess.run([*self.inside, "iptables-restore", "-w"], input="\n".join(lines), text=True,
                       check=True)

    def apply_for(self, seconds: float, *rules: str) -> float:
        """Returns an upper bound of the time for which the rules really applied."""
        began = time.monotonic()
        self.apply(*rules)
        time.sleep(seconds)
        self.apply()
        return time.monotonic() - began

    def dropped(self) -> int:
        """Returns the number of packets that the current rules have dropped."""
        rules = subprocess.check_output([*self.inside, "iptables-save", "-c", "-t", "filter"],
                                        text=True)
        return sum(map(int, re.findall(r"(?m)^\[(\d+):\d+\] .* -j DROP$", rules)))


class Firewall(PacketFilter):
    """Moves this process, and all that it starts later, to a network that has only the loopback
    interface. Download what is needed first. The process must not have threads."""

    def __init__(self) -> None:
        super().__init__()
        os.environ["PATH"] += ":/usr/sbin:/sbin"
        cases.needs("ip", "iptables-restore")
        uid, gid = os.geteuid(), os.getegid()
        flags = CLONE_NEWNET | (CLONE_NEWUSER if uid else 0)
        if ctypes.CDLL(None, use_errno=True).unshare(flags) != 0:
            raise cases.Skipped(f"no network namespace: {os.strerror(ctypes.get_errno())}")
        if uid:
            for name, text in (("setgroups", "deny"), ("uid_map", f"0 {uid} 1"),
                               ("gid_map", f"0 {gid} 1")):
                pathlib.Path("/proc/self", name).write_text(text, encoding="ascii")
        subprocess.run(["ip", "link", "set", "lo", "up", "mtu", "1500"], check=True)
