"""One run of one case. It has its own directory in the cell, its own proxy and its own client."""
import asyncio
import contextlib
import inspect
import itertools
import time

from judge import DIRECTORY, Judge, local_path
from lib import cases
from proxy import Proxy
from rows import FOREVER, OPTIONS, TIMED, TRY

LONG_WAIT_MS = 50_000  # It never ends in a case that passes.
BUSY_S = 1.0  # After this time, a trial that waits no longer keeps others from starting.
numbers = itertools.count(1)


class Trial:
    def __init__(self, stage, case, step, attempt):
        self.stage, self.interface, self.row, self.step = stage, case.interface, case.row, step
        self.patience = 3 ** attempt  # A busy machine gets longer timeouts when a case is repeated.
        self.root = f"/ls/local/t{next(numbers)}"
        self.path, self.also = f"{self.root}/lock", f"{self.root}/also"
        self.data = f"{self.root}/data"
        self.target = f"{self.data}/target"
        self.judge, self.proxy = Judge(stage.cell, stage.channel), Proxy(stage.cell.base + 1)
        self.caller = self.call = self.grant = None
        self.job = self.job_number = self.file = self.acl_generation = None  # Some cases set these.
        self.on_idle = self.on_step_reached = lambda: None

    @contextlib.asynccontextmanager
    async def running(self):
        await self.judge.begin()
        await self.proxy.start()
        idle = asyncio.get_running_loop().call_later(BUSY_S, self.on_idle)
        try:
            await self.judge.create({self.root: DIRECTORY})
            yield
        finally:
            idle.cancel()
            self.proxy.resume()
            await self.judge.end()  # A call that cannot be cancelled now gets its lock.
            try:
                if self.caller:
                    await self.within("the client to close", self.caller.close())
            finally:
                self.proxy.close()

    # -- waiting -----------------------------------------------------------------------------

    async def within(self, what, awaitable):
        try:
            return await asyncio.wait_for(awaitable, cases.HANG_S)
        except TimeoutError:
            raise cases.Late(f"not within {cases.HANG_S:g} s: {what}") from None

    async def until(self, what, condition):
        """Is wait_for() of lib/cell.py. The condition may be a coroutine function."""
        began = time.monotonic()
        while not (value := await found if inspect.isawaitable(found := condition()) else found):
            waited = time.monotonic() - began
            cases.assert_timely(waited < cases.HANG_S, f"not within {cases.HANG_S:g} s: {what}")
            await asyncio.sleep(0.005 + waited / 5)
        return value

    async def linger(self, seconds):
        """Lets a fault last for this time, or until the call has returned."""
        self.on_idle()
        await asyncio.wait([self.call], timeout=seconds)

    async def quiet(self):
        await self.until("the answers to the client's requests", self.proxy.is_quiet)

    async def settle(self):
        """Waits for what the client does in the background. A ping follows what it has begun."""
        await self.ask("ping")
        await self.quiet()

    async def reaches_step(self):
        """Returns False if the call has ended before the proxy's step."""
        reached = asyncio.create_task(self.proxy.reached.wait())
        try:
            await self.within("a request or the end of the call", asyncio.wait(
                [self.call, reached], return_when=asyncio.FIRST_COMPLETED))
        finally:
            reached.cancel()
        if not self.proxy.reached.is_set():
            self.proxy.resume()
            return False
        self.on_step_reached()
        return True

    # -- the client --------------------------------------------------------------------------

    async def connect(self, **settings):
        self.caller = self.stage.drivers[self.interface].caller(self)
        await self.expect("ok", "connect", servers=self.proxy.address, **settings)
        await self.settle()

    def start(self, verb, **arguments):
        self.call = asyncio.create_task(self.caller.call(verb, arguments))

    async def outcome(self, *expected):
        answer = await self.within("the call to return", asyncio.shield(self.call))
        if expected and answer.what not in expected:
            # On a busy machine, any call can fail by one of its client's own time limits.
            failure = cases.Late if answer.what == "failed" else AssertionError
            raise failure(f"in place of {' or '.join(expected)}: {answer}")
        return answer

    async def ask(self, verb, **arguments):
        self.start(verb, **arguments)
        return await self.outcome()

    async def expect(self, what, verb, **arguments):
        self.start(verb, **arguments)
        return await self.outcome(what)

    async def says_held(self):
        return (await self.expect("ok", "held"))["held"] == "1"

    def start_take(self, row, given, wait, wait_ms=LONG_WAIT_MS, **more):
        """Returns the options that the call has got."""
        given = {**{name: OPTIONS[name] for name in row.requires.split()}, **given}
        limit = {FOREVER: {}, TRY: {"wait": 0}, TIMED: {"wait": wait_ms}}[wait]
        self.start(row.verb, path=self.path, also=self.also,
                   **{**row.kind.arguments, **given, **limit, **more})
        return given

    def without_delay(self, row):
        """A revoked lock has its lock-delay, which would protect the node instead of a guard."""
        return {"delay": 0} if "delay" in self.interface.features(row) and not (
            getattr(row, "kind", None) and row.kind.is_claim) else {}

    async def take(self, row, **given):
        """Takes a lock that is free."""
        self.start_take(row, given, self.interface.waits(row)[0])
        if "silent-line" in self.interface.features(row):
            cases.assert_timely((await self.outcome()).what != "busy", "the call has timed out")
        self.grant = await self.outcome("granted")
        return self.grant

    @property
    def locked_path(self):
        return local_path(self.grant["fence"])

    async def is_confirmed(self, grant):
        return any(path == local_path(grant["fence"]) and str(h.fencing_token) == grant["token"]
                   for path, h in await self.judge.holders(self.root))

    async def queued(self, kind):
        """Returns the waiters, or nothing if the call has returned instead."""
        async def has_news():
            return self.call.done() or await kind.waiters(self)

        found = await self.until("the call to wait in the queue", has_news)
        return [] if found is True else found

    async def leaves_nothing(self, kind):
        async def is_clean():
            return not (await self.judge.holders(self.root) or await self.judge.waiters(self.root)
                        or await kind.waiters(self))

        await self.until("the end of a hold or a wait that nobody uses", is_clean)
