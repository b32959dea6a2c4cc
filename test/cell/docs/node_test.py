"""Programs for Node.js with the stock gRPC client, which npm has: one that calls the cell and ends
by itself, and the example of docs/node.md.

The packages have the versions that the page names, and are kept in the build directory.
"""
import contextlib
import queue
import re
import shutil
import signal
import subprocess
import threading
import time

from lib import cases, node
from lib import cell as cells
from lib.cases import case
from lib.cell import TOP
from lib.http_gateway import HttpGateway
from lib.node import ROOM

PROTO = f"{TOP}/proto"
EXAMPLE = f"{TOP}/docs/examples/chubby_lock.mjs"
LOCK, FILE = "/ls/local/job", "/ls/local/orders"
LEASE_S = 12
CLIENT = """
const grpc = require("@grpc/grpc-js"), loader = require("@grpc/proto-loader");
const made = loader.loadSync(["chubby/v1/chubby.proto", "chubby/v1/admin.proto"],
                             {includeDirs: [process.argv[2]]});
const services = grpc.loadPackageDefinition(made).chubby.v1;
for (const [service, method] of [[services.Chubby, "FindMaster"], [services.Admin, "status"]]) {
  const client = new service(process.argv[3], grpc.credentials.createInsecure(),
                             {"grpc.enable_http_proxy": 0});
  client[method]({}, {deadline: Date.now() + 10000}, (error, reply) => {
    if (error)
      throw error;
    client.close();
    console.log(method, reply.self ?? reply.cell);
  });
}
"""


@case
def closes() -> None:
    """the clients of both services answer, and close"""
    with cells.Cell(replicas=1, tls=False) as c:
        p = subprocess.run(["node", "-", PROTO, c.servers], input=CLIENT, cwd=ROOM,
                           capture_output=True, text=True, timeout=30, check=False)
        assert p.returncode == 0, p.stderr
        assert sorted(p.stdout.splitlines()) == ["FindMaster true", "status local"], p.stdout


class Example:
    """The example in a process of its own."""

    def __init__(self, c, file=FILE, **variables):
        self.process = subprocess.Popen(["node", "chubby_lock.mjs", LOCK, file], cwd=ROOM,
                                        env=dict(c.env, **variables), stdout=subprocess.PIPE,
                                        stderr=subprocess.STDOUT, text=True)
        self.lines = queue.Queue()
        threading.Thread(target=self.read, daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def read(self):
        for line in self.process.stdout:
            self.lines.put(line.rstrip("\n"))
        self.lines.put(None)

    def line(self):
        return self.lines.get(timeout=30)

    def prints(self, text):
        """Returns the token in the next line, which must show this text."""
        line = self.line()
        found = re.fullmatch(rf"token (\d+) of {LOCK}: {text}", line or "")
        assert found, line
        return int(found[1])

    def ends(self, *statuses):
        """Returns the lines that were not read yet."""
        rest = list(iter(self.line, None))
        assert self.process.wait(30) in statuses, (self.process.returncode, rest)
        return rest


@contextlib.contextmanager
def cell_with_file(replicas=1):
    with cells.Cell(replicas, tls=False, lease_ms=cells.SHORT_LEASE_MS if replicas > 1
                    else cells.LEASE_MS) as c:
        c.chubby("put", FILE, "one")
        yield c


def is_free(c):
    return c.chubby("lock", "--try", LOCK, "--", "true", check=False).returncode == 0


def waiters(c):
    return [waiter for lock in c.locks(LOCK) for waiter in lock["waiters"]]


@case
def short() -> None:
    """the example has at most 46 lines of 100 columns"""
    with open(EXAMPLE, encoding="utf-8") as f:
        lines = f.read().splitlines()
    assert len(lines) <= 46 and max(map(len, lines)) <= 100


@case
def works() -> None:
    """the example holds the lock, prints changes, and frees the lock when its work is done"""
    with cell_with_file() as c, Example(c) as example:
        token = example.prints("one")
        who = c.chubby("who", LOCK).stdout
        assert str(example.process.pid) in who and "chubby_lock.mjs" in who, who
        assert int(c.locks(LOCK)[0]["holders"][0]["token"]) == token
        assert not is_free(c)
        for text in "two", "stop":
            c.chubby("put", FILE, text)
            assert example.prints(text) == token
        assert example.ends(0) == [] and is_free(c)


@case
def tls() -> None:
    """the example connects to an IP address over TLS, and verifies that address"""
    with cells.Cell(replicas=1, tls=True, by_hand=True) as c:
        c.chubby("put", FILE, "stop")
        with Example(c) as example:
            example.prints("stop")
            assert example.ends(0) == []
        c.stop(1)
        shutil.rmtree(c.tls_of(1))
        c.certificate(1, "replica", "1", "127.0.0.2")
        c.start(1)
        with Example(c, GRPC_TRACE="subchannel", GRPC_VERBOSITY="DEBUG") as example:
            for line in iter(example.line, None):
                assert "-> READY" not in line, line
                if "127.0.0.1 is not in the cert's list" in line:
                    return
        raise AssertionError("the example ended without checking the certificate")


@case
def signals() -> None:
    """a signal frees the lock, or the place in its queue, at once; the next token is larger"""
    with cell_with_file() as c, Example(c) as first:
        token = first.prints("one")
        with Example(c) as impatient:
            cells.wait_for("a waiter", lambda: waiters(c))
            impatient.process.terminate()
            assert impatient.ends(143) == [] and not waiters(c)
        with Example(c) as second:
            cells.wait_for("a waiter", lambda: waiters(c))
            first.process.send_signal(signal.SIGINT)
            assert first.ends(130) == []
            assert not waiters(c) and second.prints("one") > token
            second.process.terminate()
            assert second.ends(143) == [] and is_free(c)


@case
def refused() -> None:
    """a refusal ends the example with its reason, and frees the lock"""
    with cell_with_file() as c, Example(c, "/ls/local/missing") as example:
        assert example.ends(1) == ["not found"] and is_free(c)


@case
def revoked() -> None:
    """the example ends when its lock is revoked"""
    with cell_with_file() as c, Example(c) as example:
        example.prints("one")
        c.chubby("revoke", "--yes", LOCK)
        said, = example.ends(76)
        assert said.startswith("lost: "), said


@case
def failover() -> None:
    """lock, token, watch and queue survive a killed master, for longer than a lease"""
    with cell_with_file(replicas=3) as c, Example(c) as example:
        token = example.prints("one")
        with Example(c) as waiter:
            cells.wait_for("a waiter", lambda: waiters(c))
            master = c.wait_master()
            c.hold_restarts()
            c.kill(master)
            c.chubby("put", FILE, "two")
            assert example.prints("two") == token
            with contextlib.suppress(subprocess.TimeoutExpired):
                example.process.wait(LEASE_S + 1)
            c.chubby("put", FILE, "three")
            assert example.prints("three") == token
            example.process.terminate()
            assert example.ends(143) == [] and waiter.prints("three") > token


@case
def silent_cell() -> None:
    """if the cell is silent, the example gives up its lock when the lease is over"""
    began = time.monotonic()
    with cell_with_file() as c, Example(c) as example:
        example.prints("one")
        c.pause(1)
        paused = time.monotonic()
        assert example.line() == "lost: the lease is over"
        assert time.monotonic() - began > LEASE_S / 2
        cases.within(LEASE_S + 1, time.monotonic() - paused, "giving up")
        assert example.ends(76) == []


@case
def paused() -> None:
    """after a pause beyond its lease the example does no more work, though some is waiting"""
    with cell_with_file() as c, Example(c) as example:
        example.prints("one")
        example.process.send_signal(signal.SIGSTOP)
        c.chubby("put", FILE, "two")
        cells.wait_for("the end of the session", interval=0.2,
                       condition=lambda: not any(lock["holders"] for lock in c.locks(LOCK)))
        example.process.send_signal(signal.SIGCONT)
        assert example.ends(76) == ["lost: the lease is over"]


MANY = """
import {setTimeout as sleep} from "node:timers/promises";
import {withLock} from "./with_lock.mjs";
const inside = new Set(), last = new Map();
const turn = (key, ms) => withLock(`/ls/local/keys/${key}`, async (signal, token) => {
  if (inside.has(key) || token <= (last.get(key) ?? 0n)) throw new Error("two holders of " + key);
  inside.add(key), last.set(key, token);
  if (key === "long") console.log("holding");
  await sleep(ms, null, {signal});
  inside.delete(key);
}, {ttl: 9000});
await Promise.all([turn("long", 10000), ...Array.from({length: 60}, (_, i) =>
  turn(`key #${i % 20}`, 1500))]).catch(e => process.exit(console.log(e.code ?? e.message)));
await withLock("/ls/local/busy", () => withLock("/ls/local/busy", () => {}, {wait: 200}))
  .catch(e => console.log(e.code === "BUSY" || e.message));
"""


@case
def with_lock() -> None:
    """three processes with skewed clocks hold many renewed claims each, through a failover"""
    cases.needs("faketime")
    with open(f"{TOP}/docs/node.md", encoding="utf-8") as f:
        function, usage = re.findall(r"(?s)```js\n(.*?)```", f.read())
    with cells.Cell(3) as c, HttpGateway(c) as gateway:
        def start(text, skew):
            return subprocess.Popen(
                ["faketime", "-m", "-f", f"+{skew}", "node", "--input-type=module", "-e", text],
                env=dict(c.env, CHUBBY_HTTP=f"http://{gateway.address}", DONT_FAKE_MONOTONIC="1"),
                cwd=c.data, stdout=subprocess.PIPE, text=True)

        with open(c.path("with_lock.mjs"), "w", encoding="utf-8") as f:
            f.write(function)
        assert start(usage, 0).communicate()[0].startswith("billing with token ")
        programs = [start(MANY.replace("long", f"long{i}").replace("/busy", f"/busy{i}"), 60 * i)
                    for i in range(3)]
        assert [p.stdout.readline() for p in programs] == ["holding\n"] * 3
        c.fail_over()
        said = [p.communicate(timeout=2 * cases.HANG_S)[0] for p in programs]
        assert set(said) <= {"true\n", "ABORT_ERR\n"}, said
        cases.assert_timely(said == ["true\n"] * 3, "a claim could not be renewed in time")
        assert not c.locks()


@cases.share
@contextlib.contextmanager
def installed():
    """Does what the page says."""
    node.install()
    shutil.copy(EXAMPLE, ROOM)
    shutil.copy(f"{PROTO}/chubby/v1/chubby.proto", ROOM)
    yield
