"""The driver for the tool. It runs in the test's process, and starts `chubby` for each call."""
import asyncio
import contextlib
import json
import os
import signal
import subprocess

from callers import Answer
from lib import processes
from lib.cell import CHUBBY

FLAGS = {"shared": "--shared", "ephemeral": "--ephemeral", "deadlock": "--no-deadlock",
         "parents": "--parents", "arguments": "--full-command"}
VALUES = {"owner": "--owner={}", "delay": "--lock-delay={}ms", "lease": "--lease={}ms",
          "id": "--id={}", "ttl": "--for={}ms", "address": "--address={}", "slots": "--slots={}",
          "name": "--name={}", "generation": "--generation={}", "token": "--token={}"}
# The command reports its grant, and exits with the status that it reads from the FIFO $0.
HOLDER = ("sh", "-c", 'echo granted token=$CHUBBY_FENCING_TOKEN sequencer=$CHUBBY_SEQUENCER '
          'fence=$CHUBBY_FENCE_NAME pid=$$; read status <"$0"; exit $status')
RUNS_UNTIL_STOPPED = "shards", "queue-work", "lock/alone"
STATUSES = {0: "ok", 75: "busy", 76: "lost"}


def options_of(verb, a):
    values = {**VALUES, "owner": "--address={}"} if verb == "shards" else VALUES
    words = [FLAGS[name] if name in FLAGS else values[name].format(value)
             for name, value in a.items() if name in FLAGS or name in values]
    if "wait" in a:
        words.append(f"--timeout={a['wait']}ms" if a["wait"] or verb == "lock/alone" else "--try")
    return words


def items_of(a):
    guards = {"token": ["token", a.get("lock")], "holder": ["holder", a.get("lock")],
              "unchanged": ["generation", a["target"]], "exists": ["exists"], "absent": ["absent"]}
    return [*([*guards[name], a[name]] for name in guards if name in a),
            ["write", a["target"], a["data"]], ["delete", a["old"]],
            ["create", a["new"], a["data"]], ["mkdir", a["folder"]]]


class Tool:
    async def start(self, env):
        self.env = env

    async def stop(self):
        pass

    def caller(self, trial):
        return Caller(self.env, trial.stage.cell.path(f"fifo-{os.path.basename(trial.root)}"))


class Caller:
    def __init__(self, env, fifo):
        self.env, self.fifo, self.fifo_fd = env, fifo, None
        self.started, self.running, self.timeout = [], None, []

    async def spawn(self, *words, stdin="", **variables):
        self.running = process = await asyncio.create_subprocess_exec(
            CHUBBY, *map(str, words), env={**self.env, **variables}, stdout=subprocess.PIPE,
            stderr=subprocess.PIPE, stdin=subprocess.PIPE if stdin else subprocess.DEVNULL)
        self.started.append(process)
        if stdin:
            process.stdin.write(stdin.encode())
            process.stdin.close()
        return process

    async def result(self, process):
        output, errors = await process.communicate()
        what = STATUSES.get(process.returncode, "failed")
        message = " ".join(errors.decode().split())
        if what == "busy" and "deadlock" in message:
            what = "deadlock"
        details = json.loads(output) if what == "ok" and output.startswith(b"{") else {}
        left = f"left={details['left_ms']}" if "left_ms" in details else ""
        if details.get("released") is False:
            what = "failed"
        return Answer(f"ok {left}" if what == "ok" else f"{what} {process.returncode} {message}"), \
            details

    async def claim(self, verb, a):
        answer, claim = await self.result(
            await self.spawn("claim", "--json", *options_of(verb, a), a["path"]))
        self.end = lambda: self.change("release", {"path": a["path"], "id": a["id"]})
        return answer if answer.what != "ok" else Answer(
            f"granted token={claim['token']} sequencer={claim['sequencer']} "
            f"fence={claim['fence_name']} left={claim['left_ms']} id={a['id']}")

    async def hold(self, verb, a):
        if self.fifo_fd is None:
            os.mkfifo(self.fifo)
            self.fifo_fd = os.open(self.fifo, os.O_RDWR)
        words = [*verb.split("/")[0].split("-"), *options_of(verb, a), a["path"]]
        words += {"shards": [a.get("shards")], "lock/once": ["--once-per=1ms"]}.get(verb, [])
        process = await self.spawn(*words, *(["--", *HOLDER, self.fifo] * (verb != "lock/alone")))
        line = (await process.stdout.readline()).decode()
        if not line:
            answer, _ = await self.result(process)
            return Answer("busy" if verb == "queue-work" and "wait" in a and answer.what == "ok"
                          else "failed stopped" if answer.what == "ok" else str(answer))
        if verb == "lock/alone":  # It prints only the sequencer, which ends with the other two.
            *_, token, _, name = line.split(":")
            line = f"granted token={token} sequencer={line} fence={name} pid={process.pid}"
        self.grant = Answer(line)
        self.end = lambda status=0: self.end_hold(verb, process, status)
        return self.grant

    async def end_hold(self, verb, process, status):
        self.running = process
        if verb in RUNS_UNTIL_STOPPED:
            self.cancel()
        os.write(self.fifo_fd, b"%d\n" % status)
        answer, _ = await self.result(process)
        is_stopped = verb in RUNS_UNTIL_STOPPED and process.returncode in (-signal.SIGTERM, 143)
        return Answer("ok") if is_stopped or process.returncode == status else answer

    async def change(self, verb, a):
        target, more = a.get("target"), {}
        options = options_of(verb, {k: v for k, v in a.items() if k != "wait"})
        if verb.startswith("fence") and verb.endswith("/environment"):
            more = {"CHUBBY_FENCING_TOKEN": self.grant["token"],
                    "CHUBBY_SEQUENCER": self.grant["sequencer"]}
        elif verb.startswith("fence"):
            options = [f"--token={self.grant['token']}", f"--lock={self.grant['fence']}"]
        words = {
            "extend": lambda: ["--json", *options, a["path"]],
            "release": lambda: ["--json", *options, a["path"]],
            "put": lambda: [*options, target, a["data"]],
            "put/input": lambda: [*options, target],
            "rm": lambda: ["--if-unused", target],
            "multi": lambda: [word for item in items_of(a) for word in item],
            "multi/input": lambda: ["-"],
            "queue-take/alone": lambda: [*options_of(verb, a), a["path"]],
            "queue-remove": lambda: [f"--timeout={a['wait']}ms", a["path"], a["number"]],
            "fence-read": lambda: [*options, target],
            "fence-write": lambda: [*options, target, "--", "printf", a["data"]],
            "fence-write/environment": lambda: [target, "--", "printf", a["data"]],
        }[verb]()
        stdin = {"put/input": lambda: a["data"], "multi/input": lambda: "\n".join(
            " ".join(map(str, item)) for item in items_of(a))}.get(verb, str)()
        command = verb.split("/")[0].split("-")
        return (await self.result(await self.spawn(*command, *self.timeout, *words, stdin=stdin,
                                                   **more)))[0]

    async def call(self, verb, a):
        if verb == "connect":
            self.env = {**self.env, "CHUBBY_SERVERS": a["servers"]}
            self.timeout = [f"--timeout={a['timeout']}ms"] if "timeout" in a else []
        if verb in ("connect", "ping"):
            return Answer("ok")
        if verb == "held":
            return Answer(f"ok held={not processes.has_ended(int(self.grant['pid'])):d}")
        if verb.startswith("return"):
            return await (self.end(1) if verb == "return/failure" else self.end())
        if "also" not in a:
            return await self.change(verb, a)
        return await (self.claim if verb.startswith("claim") else self.hold)(verb, a)

    def cancel(self):
        with contextlib.suppress(ProcessLookupError):
            self.running.terminate()

    async def close(self):
        if self.fifo_fd is not None:
            os.write(self.fifo_fd, b"0\n")
        for self.running in self.started:
            self.cancel()
            await self.running.wait()
        if self.fifo_fd is not None:
            os.close(self.fifo_fd)
