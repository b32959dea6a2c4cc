"""A tenant that misbehaves until the end of its input, and then deletes what it has stored.

usage: neighbour.py BEHAVIOUR TOOL ZOOKEEPER_ADDRESS

It prints a count that shows whether the behaviour had its intended effect: see BEHAVIOURS.
"""
from __future__ import annotations

import asyncio
import contextlib
import itertools
import os
import subprocess
import sys
import threading
import time
from typing import Any, Awaitable, Callable

import chubby
import chubby.aio

LIMITED, UNLIMITED = "/ls/local/neighbour", "/ls/local/neighbour-without-quota"
QUOTA_BYTES = 8 << 20
LARGE = os.urandom(250_000)
SESSIONS, WRITERS = 4, 40  # The writers of all sessions exceed the master's queue of large writes.
CHURN_OPERATIONS = 10  # in each transaction
over = threading.Event()


def write(directory: str, step: Callable[[Any, str, int], Awaitable[Any]]) -> tuple[int, int]:
    """Returns how many steps were accepted, and how many were refused for lack of space."""
    own, numbers, counts = f"{directory}/{os.getpid()}", itertools.count(), [0, 0]

    async def writer(client: Any) -> None:
        while not over.is_set():
            try:
                await step(client, own, next(numbers))
                counts[0] += 1
            except chubby.ChubbyError as error:
                counts[1] += isinstance(error, chubby.StorageFull)
                await asyncio.sleep(1)

    async def session() -> None:
        async with chubby.aio.Client() as client:
            await asyncio.gather(*(writer(client) for _ in range(WRITERS)))

    async def sessions() -> None:
        await asyncio.gather(*(session() for _ in range(SESSIONS)))
    asyncio.run(sessions())
    with chubby.Client(connect_timeout=60) as client:
        if client.exists(own):
            client.delete(own, recursive=True)
    return counts[0], counts[1]


def large_file() -> str:
    """Returns a permanent file, which can be overwritten even when the cell is full."""
    with chubby.Client(connect_timeout=60) as client:
        with contextlib.suppress(chubby.Exists, chubby.StorageFull):
            client.create(f"{LIMITED}/large", LARGE)
    return f"{LIMITED}/large"


def flood() -> int:
    path = large_file()
    return write(LIMITED, lambda client, *_: client.set(path, LARGE))[0]


def churn() -> int:
    """Sends up to 10,000 small writes per second through a gateway. This also fills the replicas'
    buffers of recent changes, for which the other tenants alone would need hours."""
    from lib import zookeeper_wire as z
    operation = z.number(z.SET_DATA) + b"\0" + z.number(-1) + \
        z.text("/small") + z.text("") + z.number(-1)
    multi, count = operation * CHURN_OPERATIONS + z.number(-1) + b"\1" + z.number(-1), 0
    while not over.wait(0.1):
        with contextlib.suppress(OSError, z.Closed, z.Refused), z.Client(sys.argv[3]) as client:
            if not client.exists("/small"):
                client.create("/small")
            while not over.wait(0.1):
                requests = [client.request(z.MULTI, multi) for _ in range(100)]
                client.send(b"".join(requests))
                count += sum(client.answer().number() == z.SET_DATA for _ in requests)
    return count * CHURN_OPERATIONS


def fill(directory: str) -> int:
    """Smaller files take the space that is too small for a large one."""
    large_file()
    return write(directory, lambda client, own, n: client.create(
        f"{own}/{n}", LARGE[:len(LARGE) >> 4 * (n % 4)], makepath=True))[1]


def stop_reading() -> int:
    """Requests large files from the master and from a gateway, and leaves the responses unread."""
    from lib import raw, zookeeper_wire as z
    path, tls, streams = large_file(), os.environ["CHUBBY_TLS"], []
    with contextlib.ExitStack() as stack:
        # A fault may interrupt either part, and the server may close the connection.
        with contextlib.suppress(AssertionError):
            connection = raw.Raw(raw.master_of(os.environ["CHUBBY_SERVERS"], tls),
                                 ("grpc.http2.bdp_probe", 0), tls=tls)
            stack.callback(connection.close)
            user = raw.User(connection)
            read = raw.pb.GetContentsAndStatRequest(
                header=user.header(), handle=user.open(path, change_acl=False))
            requests = [raw.pb.ClientEnvelope(call_id=n, get_contents_and_stat=read)
                        .SerializeToString() for n in range(1, 15)]
            session = connection.channel.stream_stream("/chubby.v1.Chubby/Session")
            streams = [session(iter(requests)) for _ in range(60)]
        with contextlib.suppress(OSError, AssertionError, z.Closed, z.Refused):
            for _ in range(40):
                client = stack.enter_context(z.Client(sys.argv[3]))
                with contextlib.suppress(z.Refused):
                    client.create("/large", LARGE)
                client.send(b"".join(client.request(z.GET_DATA, z.text("/large") + b"\0")
                                     for _ in range(100)))
        over.wait()
    return len(streams)


def crash_loop() -> int:
    """Leaves sessions, holders and waiters behind."""
    for n in itertools.count():
        with subprocess.Popen([sys.argv[2], "lock", "--ephemeral", f"{LIMITED}/crash-{n % 50}"],
                              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
            time.sleep(0.02 * (n % 10))
            process.kill()
        if over.is_set():
            break
    return n


# Each behaviour has a function, and a description of the count that the function returns.
BEHAVIOURS: dict[str, tuple[Callable[[], int], str]] = {
    "write flood": (flood, "writes of 250 kB"),
    "small-write flood": (churn, "small writes"),
    "full quota": (lambda: fill(LIMITED), "refusals by the quota"),
    "full cell": (lambda: fill(UNLIMITED), "refusals by the capacity"),
    "unread responses": (stop_reading, "unread streams"),
    "crash loop": (crash_loop, "crashes"),
}

if __name__ == "__main__":
    threading.Thread(target=lambda: (os.read(0, 1), over.set()), daemon=True).start()
    print(BEHAVIOURS[sys.argv[1]][0]())
