"""The healthy applications of a rehearsal. All use default leases, and none may see an error.

The exceptions are documented ones: a full cell refuses new jobs, and a gateway that stops closes
its connections. Clients in C, Python, Go and Java are the drivers of test/conformance/driver.md.
"""
from __future__ import annotations

import collections
import http.client
import itertools
import pathlib
import random
import threading
import time
from typing import Any, Callable, Iterator

import chubby
from conformance.clients import CLIENTS
from conformance.scene import Program
from lib import cases
from lib import cell as cells
from lib import java_programs

from deployment import SESSION_LEASE_S, Deployment
from ledger import Ledger
from script import GATEWAY_OUTAGES
from timeline import PATIENCE_S, Timeline

LANGUAGES = "c", "python", "go", "java"
SHOP = "/ls/local/shop"
COMMON = f"{SHOP}/common"  # Sessions of all languages contend with HTTP claims for this lock.
HOT_KEYS, SHARDS, LARGE_BYTES = 3, 6, 100_000


def build_curator() -> list[str]:
    source = pathlib.Path(__file__).resolve().with_name("Tenant.java")
    project = pathlib.Path(cells.TOP, "test/cell/zookeeper/curator")
    return [*java_programs.launcher(project, source), "Tenant"]


def build() -> dict[str, list[str]]:
    """Returns the commands of the drivers. This may download dependencies."""
    return {**{name: CLIENTS[name].command(cells.TOP) for name in LANGUAGES},
            "curator": build_curator()}


class Tenants:
    def __init__(self, c: Deployment, timeline: Timeline, seed: int,
                 commands: dict[str, list[str]]) -> None:
        self.c, self.timeline, self.seed, self.commands = c, timeline, seed, commands
        self.env = dict(c.client_env("shop"), LEASE_MS=str(SESSION_LEASE_S * 1000))
        self.ledger = Ledger("/run/counters", c.path("locks.history"))
        self.over = threading.Event()
        self.threads: list[threading.Thread] = []
        self.steps: collections.Counter[str] = collections.Counter()  # of each thread
        self.moved: dict[str, tuple[int, float]] = {}  # a count, and when it was first seen
        self.programs: dict[str, Program] = {}  # of the threads that control one
        self.jobs_put: list[int] = []
        self.jobs_done: list[int] = []
        c.chubby("mkdir", "-p", f"{SHOP}/keys")
        c.chubby("put", f"{SHOP}/checkpoint", "saved")
        c.chubby("put", f"{SHOP}/large", "-", stdin="x" * LARGE_BYTES)

    def add(self, name: str, work: Callable[..., None], *arguments: Any) -> None:
        self.steps[name] = 0
        self.threads.append(self.timeline.thread(name, self.run, name, work, *arguments))

    def run(self, name: str, work: Callable[..., None], *arguments: Any) -> None:
        try:
            work(name, *arguments)
        except AssertionError as failure:
            if name not in self.programs:
                raise
            errors = self.programs[name].errors
            errors.seek(0)
            raise AssertionError(f"{failure}; its last messages were:\n"
                                 f"{errors.read()[-1000:].decode(errors='replace')}") from None

    def start(self) -> None:
        for language in LANGUAGES:
            self.add(f"locks-{language}", self.locker, language)
            self.add(f"leader-{language}", self.leader, language)
        self.add("earlier-tool", self.earlier_tool)
        self.add("one-off-keys", self.one_off_keys)
        self.add("large-file", self.large_file)
        self.add("producer", self.producer)
        for n in 1, 2:
            self.add(f"claims-{n}", self.claimant, n)
            self.add(f"curator-{n}", self.curator)
            self.add(f"consumer-{n}", self.consumer)
            self.add(f"shards-{n}", self.shard_worker, n == 2)
        cells.wait_for("the first locks", lambda: self.timeline.failures or all(
            self.steps[f"locks-{language}"] for language in LANGUAGES), PATIENCE_S)

    def stop(self) -> None:
        self.over.set()
        self.timeline.join(self.threads)

    def rounds(self, name: str, mean_pause_s: float) -> Iterator[int]:
        rng = random.Random(f"{self.seed}/{name}")
        while not self.over.wait(rng.uniform(0, 2 * mean_pause_s)):
            yield self.steps[name]
            self.steps[name] += 1

    def client(self) -> chubby.Client:
        return chubby.Client(self.c.servers, tls=self.env["CHUBBY_TLS"])

    def driver(self, name: str, kind: str, *words: str) -> Program:
        program = self.programs[name] = Program([*self.commands[kind], *words], self.env)
        program.expect("-", "ready", PATIENCE_S)
        return program

    def check_holder(self, path: str, token: int) -> None:
        tokens = [holder["token"] for lock in self.c.locks(path) for holder in lock["holders"]]
        assert tokens == [token], f"{path} was granted with {token}, but its holders have {tokens}"

    # -- locks and elections -----------------------------------------------------------------

    def take_turn(self, name: str, driver: Program, path: str, *words: str) -> None:
        asked_ns = time.monotonic_ns()
        self.ledger.use(path, name, asked_ns, driver.lock(str(asked_ns), path, *words))
        driver.unlock(str(asked_ns))
        assert not driver.said(None, "lost") and driver.holds("kept"), "it has lost a lock"

    def locker(self, name: str, language: str) -> None:
        """Keeps one lock from start to end, and contends for others."""
        driver = self.driver(name, language)
        token = driver.lock("kept", f"{SHOP}/{name}")
        for n in self.rounds(name, 0.3):
            if n % 2:
                self.take_turn(name, driver, f"{SHOP}/keys/hot-{n % HOT_KEYS}", "ephemeral")
            else:
                self.take_turn(name, driver, COMMON)
        self.check_holder(f"{SHOP}/{name}", token)

    def leader(self, name: str, language: str) -> None:
        """Runs for election against the other languages, and is redeployed after each term."""
        path = f"{SHOP}/election"
        for _ in self.rounds(name, 1):
            asked_ns = time.monotonic_ns()
            with self.c.dns_needed:
                driver = self.driver(name, language, "lead", path, f"{SHOP}/checkpoint")
            token = int(driver.expect("work", "granted", len(LANGUAGES) * PATIENCE_S))
            with self.ledger.hold(path, name, asked_ns, token):
                for _ in range(80):
                    assert not driver.said("work", "stopping"), "it has lost its leadership"
                    self.ledger.increment(path, token)
                    if self.over.wait(0.5):
                        break
            driver.process.terminate()
            driver.expect("work", "stopping")
            driver.send("saved")
            driver.expect("work", "written")
            assert driver.process.wait(PATIENCE_S) in (0, 143), "it did not shut down gracefully"

    def earlier_tool(self, name: str) -> None:
        """A program that is never upgraded keeps its lock too. Before 0.8.0, the tool could lose
        it if DNS failed together with the master."""
        tool = Program([*self.c.without_dns(), self.c.earlier_tool, "lock", f"{SHOP}/{name}", "--",
                        "sh", "-c", "echo - granted $CHUBBY_FENCING_TOKEN; exec cat"], self.env)
        self.programs[name] = tool
        token = tool.granted("-")
        for _ in self.rounds(name, 1):
            assert not tool.has_ended, "it has lost its lock"
        self.check_holder(f"{SHOP}/{name}", token)

    def one_off_keys(self, name: str) -> None:
        with self.client() as client:
            for n in self.rounds(name, 0.05):
                with client.lock(f"{SHOP}/keys/order-{n}", ephemeral=True):
                    pass
            left = [key for key in client.get_children(f"{SHOP}/keys") if key.startswith("order")]
            assert not left, f"these nodes have outlived their locks: {left[:10]}"

    def large_file(self, name: str) -> None:
        """Competes with the neighbour for the master's buffers."""
        with self.client() as client:
            for _ in self.rounds(name, 2):
                contents = random.randbytes(LARGE_BYTES)
                client.set(f"{SHOP}/large", contents)
                assert client.get(f"{SHOP}/large")[0] == contents, \
                    cases.violated("it has read stale contents")

    # -- gateways ----------------------------------------------------------------------------

    def check_gateway_outage(self, since: float, what: str, gateway: str = "") -> None:
        assert self.timeline.overlaps(since, time.monotonic(), *GATEWAY_OUTAGES, detail=gateway), \
            f"{what} although {gateway or 'each gateway'} was running"

    def claimant(self, name: str, first: int) -> None:
        def call(method: str, **query: Any) -> Any:
            """Retries at the other gateway, as a load balancer does."""
            for n in itertools.count(first):
                began, gateway = time.monotonic(), self.c.gateways[n % 2]
                try:
                    status, body = gateway.call(method, COMMON, **query)
                    if status == 200:
                        return body
                    assert status == 503, f"{method} returned {status}: {body}"
                except (OSError, http.client.HTTPException) as error:
                    body = repr(error)
                self.check_gateway_outage(began, f"{method} failed with {body}", gateway.name)
                time.sleep(0.1)
        for n in self.rounds(name, 0.5):
            asked_ns, claim = time.monotonic_ns(), f"{name}-{n}"
            token = int(call("PUT", id=claim, life="60s", wait="25s")["token"])
            self.ledger.use(COMMON, name, asked_ns, token)
            call("PATCH", id=claim, life="60s", token=token)  # This fails if the claim was lost.
            call("DELETE", id=claim)

    def curator(self, name: str) -> None:
        driver = self.driver(name, "curator", ",".join(g.zookeeper for g in self.c.gateways))
        since = time.monotonic()
        driver.lock("kept", f"/{name}")
        for _ in self.rounds(name, 0.3):
            began = time.monotonic()
            self.take_turn(name, driver, "/common")
            while driver.said("-", "suspended"):
                driver.take("-", "suspended")
                self.check_gateway_outage(since - 2, "it was disconnected")
            since = began

    # -- recipes -----------------------------------------------------------------------------

    def producer(self, name: str) -> None:
        with self.client() as client:
            for n in self.rounds(name, 0.3):
                began = time.monotonic()
                try:
                    client.queue(f"{SHOP}/jobs").put(b"%d" % n)
                    self.jobs_put.append(n)
                except chubby.StorageFull:
                    assert self.timeline.overlaps(began, time.monotonic(), "full cell"), \
                        "a job was refused although the neighbour was within its quota"
            for _ in 1, 2:
                client.queue(f"{SHOP}/jobs").put(b"stop")

    def consumer(self, name: str) -> None:
        with self.client() as client:
            while True:
                with client.queue(f"{SHOP}/jobs").take() as job:
                    if job.data == b"stop":
                        return
                    self.jobs_done.append(int(job.data))
                    self.steps[name] += 1

    def shard_worker(self, name: str, comes_and_goes: bool) -> None:
        @self.timeline.guard(name)
        def work(shard: chubby.Shard) -> None:
            path = f"{SHOP}/shards/{shard.number}"
            with self.ledger.hold(path, name, time.monotonic_ns(), shard.token):
                while shard.wait(1):
                    self.ledger.increment(path, shard.token)
                    self.steps[name] += 1
                assert shard.is_held, f"it has lost shard {shard.number}"
        while not self.over.wait(10 if comes_and_goes else 0):
            with self.client() as client:
                group = client.shards(f"{SHOP}/shards", SHARDS, address=name)
                thread = self.timeline.thread(name, group.run, work)
                self.over.wait(50 if comes_and_goes else None)
                group.leave()
                thread.join()

    # -- results -----------------------------------------------------------------------------

    def check_queue(self) -> str:
        """No consumer fails, so each job must be delivered exactly once."""
        assert sorted(self.jobs_done) == self.jobs_put, \
            cases.violated(f"{len(self.jobs_put)} jobs were added, but {len(self.jobs_done)} were "
                           "delivered")
        return f"{len(self.jobs_put):,} jobs, each delivered once"

    def check_moving(self) -> None:
        """Fails if a tenant or a fenced counter stands still. Leaders wait for their turn."""
        now = time.monotonic()
        for name, count in {**self.steps, **self.ledger.increments}.items():
            if name not in self.moved or self.moved[name][0] != count:
                self.moved[name] = count, now
            assert name.startswith("leader") or now - self.moved[name][1] < PATIENCE_S, \
                f"{name} has made no progress for {PATIENCE_S:g} s"

    def check_progress(self) -> str:
        text = ", ".join(f"{name} {count:,}" for name, count in sorted(self.steps.items()))
        assert all(self.steps.values()), f"a tenant has done no work: {text}"
        return text
