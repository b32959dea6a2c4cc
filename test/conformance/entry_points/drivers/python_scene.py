"""What the drivers for threads and for asyncio share. README.md has the protocol."""
import inspect
import json
import os
import sys

import chubby

WITH_METHODS = "__enter__", "__exit__", "__aenter__", "__aexit__", "__call__"
# The keyword of each argument of a command, and the function that converts its value.
KEYWORDS = {"shared": bool, "ephemeral": bool, "deadlock": bool, "generation": int, "token": int,
            "slots": int, "shards": int, "number": int}
TIMES = "delay", "wait", "ttl", "timeout"


class Command(dict):
    def __init__(self, verb, words):
        self.verb = verb
        for name, value in (word.split("=", 1) for word in words):
            self[name] = int(value) / 1000 if name in TIMES else KEYWORDS.get(name, str)(value)

    def given(self, **names):
        """Returns keyword arguments, and leaves out those that the command does not have."""
        return {keyword: self[name] for keyword, name in names.items() if name in self}

    @property
    def data(self):
        return self["data"].encode()


class Busy(Exception):
    """A call has returned False or None."""


def require(result):
    if result is None or result is False:
        raise Busy
    return result


class BaseScene:
    def __init__(self, name):
        self.name, self.client = name, None
        self.holds, self.objects, self.was_noticed = [], {}, False

    def say(self, answer):
        os.write(1, f"{self.name} {' '.join(answer.split())}\n".encode())

    def connect(self, module, c):
        self.client = module.Client(c["servers"], lease=60, **c.given(call_timeout="timeout"))

    def notice(self, c):
        return {"on_lost": lambda _: setattr(self, "was_noticed", True)} if "notice" in c else {}

    def holder(self, c, **more):
        """Returns a lock or a semaphore. The same arguments give the same object."""
        common = {**c.given(identifier="owner", lock_delay="delay"), **self.notice(c), **more}
        if "slots" in c:
            made = self.client.semaphore(c["path"], c["slots"], **common)
        else:
            made = self.client.lock(c["path"], **common, **c.given(
                shared="shared", refuse_deadlock="deadlock", ephemeral="ephemeral"))
        return self.objects.setdefault(repr(c), made)

    def candidate(self, function, c):
        return function(c["path"], **c.given(identifier="address", lock_delay="delay"),
                        **self.notice(c))

    def shards(self, c):
        return self.client.shards(c["path"], c["shards"],
                                  **c.given(name="name", address="owner", lock_delay="delay"))

    def queue(self, c):
        return self.client.queue(c["path"], **c.given(lock_delay="delay"))

    def claim(self, c):
        return self.client.claim(c["path"], c["ttl"], **c.given(
            id="id", timeout="wait", shared="shared", owner="owner", ephemeral="ephemeral"))

    def change(self, c):
        """Makes a change. For asyncio, the result is a coroutine, except that of a fenced file."""
        client, version = self.client, c.given(version="generation")
        hold = self.holds[0 if "former" in c else -1] if self.holds else None
        owner, method = c.verb.split("/")[0].split("+")[-1].split(".")
        if owner == "FencedFile":
            file, token = chubby.FencedFile(c["target"]), hold.token if "/" in c.verb else hold
            return file.write(token, c.data) if method == "write" else file.read(token)
        if owner == "Queue":
            return getattr(self.queue(c), method)(*([c["number"]] if method == "remove" else []),
                                                  timeout=c["wait"])
        if owner != "Client":
            arguments = {"write": lambda: (c["target"], c.data), "delete": lambda: (c["target"],)}
            return getattr(hold, method)(*arguments.get(method, tuple)(), **version)
        return {
            "set": lambda: client.set(c["target"], c.data, **version),
            "create": lambda: client.create(c["target"], c.data, makepath=True),
            "delete": lambda: client.delete(c["target"], **version, recursive="/" in c.verb),
            "delete_if_unused": lambda: client.delete_if_unused(c["target"]),
            "multi": lambda: client.multi(*ops_of(c)),
            "extend": lambda: client.extend(c["path"], c["id"], c["ttl"], **c.given(token="token")),
            "release": lambda: client.release(c["path"], c["id"]),
        }[method]()

    def grant(self, hold):
        self.holds.append(hold)
        self.say(f"granted token={hold.token} sequencer={hold.sequencer} fence={hold.fence_name} "
                 + details_of(hold))

    def held(self, hold):
        is_held = hold.is_held or getattr(hold, "held", False)
        self.say(f"ok held={is_held:d} noticed={self.was_noticed:d}")

    def report(self, c, result):
        is_refused = result is False or result is None and c.verb.endswith("Queue.get")
        self.say("busy" if is_refused else f"ok {details_of(result)}")

    def refuse(self, error):
        words = {Busy: "busy", chubby.LockTimeout: "busy", chubby.Deadlock: "deadlock",
                 chubby.LockLost: "lost"}
        self.say(words.get(type(error), f"failed {error!r}"))


def details_of(result):
    is_claim = isinstance(result, chubby.Claim)
    return f"id={result.id} left={int(result.remaining * 1000)}" if is_claim else ""


def ops_of(c):
    op = chubby.Op
    guards = {"token": lambda: op.if_token(c["lock"], c["token"]),
              "exists": lambda: op.if_exists(c["exists"]),
              "absent": lambda: op.if_absent(c["absent"]),
              "unchanged": lambda: op.if_version(c["target"], int(c["unchanged"]))}
    return [*(guard() for name, guard in guards.items() if name in c),
            op.set(c["target"], c.data), op.delete(c["old"]), op.create(c["new"], c.data),
            op.mkdir(c["folder"])]


def commands():
    for line in sys.stdin:
        name, verb, *words = line.split()
        yield name, Command(verb, words)


def print_inventory(module):
    """Prints the public functions and methods with their parameters. chubby.aio also uses the
    classes of chubby that it does not have itself."""
    calls = {}
    for name in sorted({*chubby.__all__, *module.__all__}):
        value = getattr(module, name) if name in module.__all__ else getattr(chubby, name)
        if inspect.isfunction(value):
            calls[name] = value
        elif not issubclass(value, (BaseException, tuple)):
            calls.update({f"{name}.{method}": function for method, function in inspect.getmembers(
                value, lambda m: inspect.isfunction(m) or inspect.ismethod(m))
                if not method.startswith("_") or method in WITH_METHODS})
    print(json.dumps({name: [p for p in inspect.signature(function).parameters if p != "self"]
                      for name, function in calls.items()}))
