"""Rare schedules, each of which once broke a promise of the package."""
import asyncio
import contextlib
import itertools
import queue
import sys

import world
import chubby
from chubby import State, aio
from faults_test import silence
from world import PACKAGE, PATIENCE_S, path, raises, revoke, wait_for


def write_in_replaced_session():
    """a write that may have taken effect never raises SessionExpired, which invites a repeat"""
    async def main(observer):
        async with aio.Client(lease=2, grace=1) as client:
            assert await client.lock(path()).acquire()  # Only a session with a handle expires.
            where = path()
            write = asyncio.ensure_future(client.create(where))
            await asyncio.sleep(0)
            wait_for("the file", lambda: observer.exists(where))
            with silence():
                wait_for("the expiry", lambda: client.state is State.LOST)
            assert await client.exists(where)
            with contextlib.suppress(chubby.OutcomeUnknown):
                await write

    with chubby.Client() as observer:
        asyncio.run(main(observer))


if __name__ == "__main__":
    world.run(write_in_replaced_session)
