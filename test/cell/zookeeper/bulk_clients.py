"""Clients that keep a gateway as busy as it allows: python3 bulk_clients.py ADDRESS KIND...

They run until standard input ends, and then print their replies and disconnects as JSON. They have
their own process, so that they do not delay the threads of the test that watches the gateway.
"""
import json
import os
import struct
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", ".."))
from lib import zookeeper_wire as wire  # noqa: E402

MULTI = 14
SMALL_NODES = [f"/small/{i}" for i in range(1000)]


def multi(opcode, bodies):
    return MULTI, b"".join(struct.pack(">i?i", opcode, False, -1) + b for b in bodies) + \
        struct.pack(">i?i", -1, True, -1)


def write(path, data):
    return wire.text(path) + wire.text(data) + wire.number(-1)


def read(path):
    return wire.text(path) + b"\0"


# Each kind has a request, and the number of them that it keeps in flight.
KINDS = {
    "large-reads": ((wire.GET_DATA, read("/large")), 64),
    "medium-reads": ((wire.GET_DATA, read("/medium")), 64),
    "paged-reads": ((22, multi(wire.GET_DATA, [read("/large")] * 3)[1]), 2),
    "large-writes": ((wire.SET_DATA, write("/rewritten", bytes(500000))), 8),
    "multis": (multi(wire.SET_DATA, [write(path, b"x") for path in SMALL_NODES]), 16),
}


def prepare(address):
    with wire.Client(address) as c:
        for path, size in ("/large", 1000000), ("/medium", 30000), ("/rewritten", 0), ("/small", 0):
            c.create(path, bytes(size))
        c.call(*multi(wire.CREATE, [wire.text(path) + wire.text("") + wire.acl(wire.OPEN_ACL) +
                                    wire.number(0) for path in SMALL_NODES]))
        c.close()


def keep_busy(address, kind, counts, has_begun):
    request, depth = KINDS[kind]
    while True:
        try:
            with wire.Client(address) as c:
                for _ in range(depth - 1):
                    c.send(c.request(*request))
                while True:
                    c.call(*request)
                    counts["replies"] += 1
                    has_begun.set()
        except (wire.Closed, OSError):
            counts["disconnects"] += 1
            threading.Event().wait(0.1)  # This is the backoff of a reconnecting client.
        except wire.Refused as e:
            counts["error"] = e.error
            has_begun.set()
            return


def main(address, *kinds):
    counts = {kind: {"replies": 0, "disconnects": 0} for kind in kinds}
    begun = {kind: threading.Event() for kind in kinds}
    for kind in kinds:
        threading.Thread(target=keep_busy, args=(address, kind, counts[kind], begun[kind]),
                         daemon=True).start()
    assert all(event.wait(wire.cases.HANG_S) for event in begun.values()), counts
    print("busy", flush=True)
    sys.stdin.read()
    print(json.dumps(counts), flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
