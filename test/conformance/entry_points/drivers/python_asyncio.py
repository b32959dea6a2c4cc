"""The driver for chubby.aio. With --inventory, it prints the public calls instead."""
import asyncio
import contextlib
import inspect
import os
import sys
import threading

import chubby.aio
from python_scene import BaseScene, commands, print_inventory, require


async def acquire(s, c):
    lock = s.cancellable(s.holder(c))
    require(await lock.acquire(**{"blocking": False} if "/" in c.verb else c.given(timeout="wait")))
    await s.serve(lock.hold)
    await lock.release()


async def block(s, c):
    async with s.cancellable(s.holder(c, **c.given(timeout="wait"))) as hold:
        await s.serve(hold)


async def decorate(s, c):
    lock = s.cancellable(s.holder(c, **c.given(timeout="wait")))

    @lock
    async def work():
        await s.serve(lock)

    await work()


async def lead(s, c):
    async with contextlib.aclosing(s.candidate(s.client.lead, c)) as terms:
        await s.serve(await anext(terms))


async def elect(s, c):
    await s.cancellable(s.candidate(s.client.election, c)).run(s.serve)


async def shards(s, c):
    group, worked = s.shards(c), []

    async def work(shard):
        if not worked:
            worked.append(shard)
            await s.serve(shard)
        group.leave()

    s.cancel_object = group.leave
    await group.run(work)
    if not worked:
        raise chubby.Cancelled("The worker has left.")


async def take(s, c):
    job = require(await s.cancellable(s.queue(c)).take(**c.given(timeout="wait")))
    if "Job" in c.verb:
        async with job:
            await s.serve(job)
        return
    await s.serve(job)
    with contextlib.suppress(chubby.NotHeld):  # A row has finished the job.
        await job.release()


async def claim(s, c):
    granted = await s.claim(c)
    await s.serve(granted)
    await s.client.release(c["path"], granted.id)


ROWS = {"acquire": acquire, "__aenter__": block, "__call__": decorate, "Client.lead": lead,
        "Election.run": elect, "Shards.run": shards, "Queue.take": take, "Job.__aenter__": take,
        "Client.claim": claim, "ping": lambda s, c: s.client.ping(30),
        "connect": lambda s, c: s.connect(chubby.aio, c)}


class BodyFailed(Exception):
    pass


class Scene(BaseScene):
    def __init__(self, name):
        super().__init__(name)
        self.commands = asyncio.Queue()
        self.caller = self.cancel_object = None  # The first is the task that is in a call.
        self.interrupts = True
        self.task = asyncio.create_task(self.run())

    def cancellable(self, waiter):
        self.cancel_object = waiter.cancel
        return waiter

    def cancel(self):
        if self.caller and (self.interrupts or not self.cancel_object):
            self.caller.cancel()
        elif self.caller:
            self.cancel_object()

    async def execute(self, c):
        call = c.verb.split("/")[0].split("+")[-1]
        row = ROWS.get(call) or ROWS.get(call.partition(".")[2], BaseScene.change)
        self.caller, self.interrupts = asyncio.current_task(), c.get("by") == "interrupt"
        try:
            result = row(self, c)
            self.report(c, await result if inspect.isawaitable(result) else result)
        except BodyFailed:
            self.say("ok")
        except (Exception, asyncio.CancelledError) as error:
            self.refuse(error)
        self.caller = None

    async def next(self):
        """A loss cancels the body of a block, which still has commands to answer."""
        while True:
            with contextlib.suppress(asyncio.CancelledError):
                c = await self.commands.get()
                if c.verb == "close":  # It ends a hold, and then the scene.
                    self.commands.put_nowait(c)
                return c

    async def serve(self, hold):
        caller, interrupts, self.caller = self.caller, self.interrupts, None
        self.grant(hold)
        while (c := await self.next()).verb != "close" and not c.verb.startswith("return"):
            self.held(hold) if c.verb == "held" else await self.execute(c)
        self.caller, self.interrupts = caller, interrupts or c.get("by") == "interrupt"
        if c.verb == "return/failure":
            raise BodyFailed

    async def run(self):
        while (c := await self.next()).verb != "close":
            await self.execute(c)
        await self.client.close()
        self.say("closed")


async def main():
    scenes, loop = {}, asyncio.get_running_loop()

    def dispatch(name, c):
        scene = scenes[name] = scenes.get(name) or Scene(name)
        scene.cancel() if c.verb == "cancel" else scene.commands.put_nowait(c)
        if c.verb == "close":
            scene.task.add_done_callback(lambda _: scenes.pop(name))

    def read():
        for name, c in commands():
            loop.call_soon_threadsafe(dispatch, name, c)
        os._exit(0)  # After a failure, a scene may still run.

    threading.Thread(target=read).start()
    await asyncio.Event().wait()


print_inventory(chubby.aio) if sys.argv[1:] == ["--inventory"] else asyncio.run(main())
