"""A worker of shards in Python, as group.py describes it.

usage: shard_worker.py threads|asyncio PATH N NAME LEASE LOCK-DELAY
"""
import asyncio
import contextlib
import os
import random
import signal
import sys
import time

import chubby
import chubby.aio

KIND, PATH, COUNT, NAME, LEASE, LOCK_DELAY = sys.argv[1:]
LOG = os.open("log", os.O_WRONLY | os.O_APPEND)


def report(what, shard, more):
    os.write(LOG, f"{what} {shard.number} {shard.token} {NAME} {more}\n".encode())


def has(what, shard):
    return os.path.exists(f"{what}-{shard.number}")


def count(shard):
    file = chubby.FencedFile(f"count-{shard.number}")
    with contextlib.suppress(chubby.StaleToken, TimeoutError):
        value = int(file.read(shard)) + 1
        time.sleep(random.uniform(0.1, 0.5))
        file.write(shard, b"%d\n" % value)
        report("wrote", shard, value)


def report_told(shard):
    report("told", shard, "hand-over" if shard.is_held else "lost")


def fail_if_asked():
    if os.path.exists(f"fail-{NAME}"):
        raise OSError("the test makes this worker fail")


def work(shard):
    fail_if_asked()
    report("begin", shard, shard.sequencer)
    if not has("quit", shard):
        while shard.wait(0.01 if has("count", shard) else None):
            count(shard)
        report_told(shard)
    while has("linger", shard):
        time.sleep(0.02)
    report("end", shard, "-")


async def task(shard):
    fail_if_asked()
    report("begin", shard, shard.sequencer)
    if not has("quit", shard):
        with contextlib.suppress(asyncio.CancelledError):  # A count in its thread goes on.
            while await shard.wait(0.01 if has("count", shard) else None):
                await asyncio.to_thread(count, shard)
        report_told(shard)
    while has("linger", shard):
        with contextlib.suppress(asyncio.CancelledError):
            await asyncio.sleep(0.02)
    report("end", shard, "-")


def main():
    client = (chubby.Client if KIND == "threads" else chubby.aio.Client)(lease=float(LEASE))
    group = client.shards(PATH, int(COUNT), name=NAME, lock_delay=float(LOCK_DELAY))
    signal.signal(signal.SIGTERM, lambda *_: group.leave())
    try:
        if KIND == "threads":
            group.run(work)
        else:
            asyncio.run(group.run(task))
    except chubby.ChubbyError as error:
        sys.exit(str(error))


main()
