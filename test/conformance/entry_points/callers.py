"""Talks to the driver of a library. README.md has the protocol."""
import asyncio
import fcntl
import hashlib
import itertools
import os
import subprocess
import tempfile

from lib import cases
from lib.cell import BUILD

DRIVERS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "drivers")


class Answer(dict):
    """A word, and the NAME=VALUE words or the message that follow it."""

    def __init__(self, line):
        self.line = line.strip()
        self.what, *words = self.line.split()
        super().__init__(word.split("=", 1) for word in words if self.what in ("granted", "ok"))

    def __str__(self):
        return self.line


def compiled(sources, command):
    """Runs a compiler in a directory of the build, unless it has compiled these sources before.

    The drivers are not built by Meson, because the sources may be a copy with a planted bug.
    """
    digest = hashlib.sha256()
    for source in sources:
        with open(source, "rb") as f:
            digest.update(f.read())
    room = f"{BUILD}/test/conformance/entry_points/{command[0]}-{digest.hexdigest()[:16]}"
    os.makedirs(room, exist_ok=True)
    with open(f"{room}/done", "a+", encoding="ascii") as done:
        fcntl.flock(done, fcntl.LOCK_EX)
        if not os.fstat(done.fileno()).st_size:
            cases.needs(command[0])
            subprocess.run(command, cwd=room, check=True)
            done.write("done")
    return room


class Driver:
    """One process, which has a client and a thread for each trial."""

    def __init__(self, command):
        self.command, self.queues, self.names = command, {}, itertools.count(1)

    async def start(self, env):
        self.errors = tempfile.TemporaryFile()
        self.process = await asyncio.create_subprocess_exec(
            *self.command, env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            stderr=self.errors)
        self.reader = asyncio.create_task(self.read())

    async def read(self):
        async for line in self.process.stdout:
            name, answer = line.decode(errors="replace").split(" ", 1)
            self.queues[name].put_nowait(Answer(answer))
        await self.process.wait()
        for queue in self.queues.values():
            queue.put_nowait(None)

    def last_words(self):
        self.errors.seek(0)
        return (f"the driver has exited with {self.process.returncode}:\n" +
                self.errors.read()[-2000:].decode(errors="replace"))

    async def stop(self):
        self.process.stdin.close()
        status = await asyncio.wait_for(self.process.wait(), cases.HANG_S)
        await self.reader
        assert status == 0, self.last_words()

    def caller(self, trial):
        return Caller(self, str(next(self.names)))


class Caller:
    def __init__(self, driver, name):
        self.driver, self.name = driver, name
        self.answers = driver.queues[name] = asyncio.Queue()
        self.pending = None

    def send(self, verb, arguments):
        words = self.name, verb, *(f"{name}={value}" for name, value in arguments.items())
        if not self.driver.reader.done():
            self.driver.process.stdin.write(" ".join(words).encode() + b"\n")

    async def call(self, verb, arguments):
        self.send(verb, arguments)
        self.pending = asyncio.current_task()
        return await self.answer()

    async def answer(self):
        answer = None if self.driver.reader.done() else await self.answers.get()
        assert answer is not None, self.driver.last_words()
        return answer

    def cancel(self):
        self.send("cancel", {})

    async def close(self):
        self.pending.cancel()
        self.cancel()
        self.send("close", {})
        while (await self.answer()).what != "closed":
            pass
        del self.driver.queues[self.name]
