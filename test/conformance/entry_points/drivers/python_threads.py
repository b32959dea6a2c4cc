"""The driver for chubby.Client. With --inventory, it prints the public calls instead."""
import contextlib
import ctypes
import os
import queue
import sys
import threading

import chubby
from python_scene import BaseScene, commands, print_inventory, require


def acquire(s, c):
    lock = s.cancellable(s.holder(c))
    require(lock.acquire(**{"blocking": False} if "/" in c.verb else c.given(timeout="wait")))
    s.serve(lock.hold)
    lock.release()


def block(s, c):
    with s.cancellable(s.holder(c, **c.given(timeout="wait"))) as hold:
        s.serve(hold)


def decorate(s, c):
    lock = s.cancellable(s.holder(c, **c.given(timeout="wait")))
    lock(lambda: s.serve(lock))()


def lead(s, c):
    with contextlib.closing(s.candidate(s.client.lead, c)) as terms:
        s.serve(next(terms))


def elect(s, c):
    s.cancellable(s.candidate(s.client.election, c)).run(s.serve)


def shards(s, c):
    group, worked = s.shards(c), []

    def work(shard):
        if not worked:
            worked.append(shard)
            s.serve(shard)
        group.leave()

    s.cancel_object = group.leave
    group.run(work)
    if not worked:
        raise chubby.Cancelled("The worker has left.")


def take(s, c):
    job = require(s.cancellable(s.queue(c)).take(**c.given(timeout="wait")))
    if "Job" in c.verb:
        with job:
            s.serve(job)
        return
    s.serve(job)
    with contextlib.suppress(chubby.NotHeld):  # A row has finished the job.
        job.release()


def claim(s, c):
    granted = s.claim(c)
    s.serve(granted)
    s.client.release(c["path"], granted.id)


ROWS = {"acquire": acquire, "__enter__": block, "__call__": decorate, "Client.lead": lead,
        "Election.run": elect, "Shards.run": shards, "Queue.take": take, "Job.__enter__": take,
        "Client.claim": claim, "ping": lambda s, c: s.client.ping(30),
        "connect": lambda s, c: s.connect(chubby, c)}


class BodyFailed(Exception):
    pass


class Scene(BaseScene):
    def __init__(self, name):
        super().__init__(name)
        self.commands, self.mutex = queue.SimpleQueue(), threading.Lock()
        self.caller = self.cancel_object = None  # The first is the thread that is in a call.
        self.interrupts = True
        threading.Thread(target=self.run, daemon=True).start()

    def cancellable(self, waiter):
        self.cancel_object = waiter.cancel
        return waiter

    def interrupt(self, exception):
        """Does what Ctrl-C does to the main thread. None withdraws a pending exception."""
        ctypes.pythonapi.PyThreadState_SetAsyncExc(ctypes.c_ulong(self.caller),
                                                   exception and ctypes.py_object(exception))

    def cancel(self):
        with self.mutex:
            if self.caller and (self.interrupts or not self.cancel_object):
                self.interrupt(KeyboardInterrupt)
            elif self.caller:
                self.cancel_object()

    def enter_call(self):
        self.caller = threading.get_ident()

    def leave_call(self):
        with self.mutex:
            if self.caller:
                self.interrupt(None)
            self.caller = None

    def execute(self, c):
        call = c.verb.split("/")[0].split("+")[-1]
        row = ROWS.get(call) or ROWS.get(call.partition(".")[2], BaseScene.change)
        self.interrupts = c.get("by") == "interrupt"
        try:
            try:
                self.enter_call()
                result = row(self, c)
            finally:
                self.leave_call()
            self.report(c, result)
        except BodyFailed:
            self.say("ok")
        except (Exception, KeyboardInterrupt) as error:
            self.leave_call()
            self.refuse(error)

    def next(self):
        c = self.commands.get()
        if c.verb == "close":  # It ends a hold, and then the scene.
            self.commands.put(c)
        return c

    def serve(self, hold):
        caller, interrupts = self.caller, self.interrupts
        self.leave_call()
        self.grant(hold)
        while (c := self.next()).verb != "close" and not c.verb.startswith("return"):
            self.held(hold) if c.verb == "held" else self.execute(c)
        self.caller, self.interrupts = caller, interrupts or c.get("by") == "interrupt"
        if c.verb == "return/failure":
            raise BodyFailed

    def run(self):
        while (c := self.next()).verb != "close":
            self.execute(c)
        self.client.close()
        self.say("closed")


def main():
    scenes = {}
    for name, c in commands():
        scene = scenes.pop(name, None) or Scene(name)
        scene.cancel() if c.verb == "cancel" else scene.commands.put(c)
        if c.verb != "close":
            scenes[name] = scene
    os._exit(0)  # After a failure, a scene may still run.


print_inventory(chubby) if sys.argv[1:] == ["--inventory"] else main()
