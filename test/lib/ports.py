"""Free ports for tests that run at the same time."""
from __future__ import annotations

import os
import socket

# Bases of ports are below those that the kernel gives to connections: a replica that is started
# again would find its port taken by one. A base has ten ports after each of the offsets 0, 100
# and 200. There are many bases, because closed connections keep a port busy for a minute.
BASES = [block + i for block in range(20000, 32400, 300) for i in range(0, 90, 10)]
PER_BASE = 10
reserved: dict[int, socket.socket] = {}  # by base: a socket whose name no other test has


def reserve(base: int) -> bool:
    """Tests that run at once look for ports at once: the same would be free for both."""
    s = socket.socket(socket.AF_UNIX)
    try:
        s.bind(f"\0chubby-test-ports-{base}")
    except OSError:
        s.close()
        return False
    reserved[base] = s
    return True


def release_base(base: int) -> None:
    reserved.pop(base).close()


def free_base(count: int) -> int:
    """A base port such that BASE+1.. with the offsets 0, 100 and 200 are free; this process alone
    uses it until it ends, or calls release_base()."""
    first = os.getpid() % len(BASES)
    for base in (*BASES[first:], *BASES[:first]):
        if not reserve(base):
            continue
        sockets = []
        try:
            for i in range(1, count + 1):
                for offset in (0, 100, 200):
                    s = socket.socket()
                    sockets.append(s)
                    s.bind(("127.0.0.1", base + offset + i))
            return base
        except OSError:
            release_base(base)
        finally:
            for s in sockets:
                s.close()
    raise RuntimeError("no free ports")
