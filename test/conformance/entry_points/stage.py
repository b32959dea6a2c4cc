"""Runs cases on one cell, many at once, with one driver for each interface."""
import asyncio
import contextlib
import re
import socket
import traceback

import grpc

from judge import CELL, Judge
from lib import cases
from lib import cell as cells
from trial import Trial

BUSY_TRIALS = 6  # More would only make each of them slower, until clients time out.
OPEN_TRIALS = 250  # Most of these wait for a timeout.
ATTEMPTS = 3  # for a trial that fails by time


class Stage:
    def __init__(self, cell, failures_most):
        self.cell, self.failures_most, self.drivers = cell, failures_most, {}

    async def begin(self):
        self.channel = grpc.aio.insecure_channel(self.cell.loopback(1),
                                                 [("grpc.enable_http_proxy", 0)])
        await asyncio.wait_for(self.channel.channel_ready(), cases.HANG_S)
        await Judge(self.cell, self.channel).call("FindMaster", wait_ms=10000)

    async def end(self):
        for driver in self.drivers.values():
            await driver.stop()
        await self.channel.close()

    async def run(self, chosen):
        """Returns the number of trials, and the failures with the names of their cases."""
        for interface in dict.fromkeys(case.interface for case in chosen):
            if interface not in self.drivers:
                driver = interface.driver()
                await driver.start(self.cell.env)
                self.drivers[interface] = driver
        self.busy, self.open = asyncio.Semaphore(BUSY_TRIALS), asyncio.Semaphore(OPEN_TRIALS)
        self.trials, self.failures, self.shown_faults = 0, [], set()
        async with asyncio.TaskGroup() as self.tasks:
            for case in chosen:
                await self.open.acquire()
                self.tasks.create_task(self.run_from(case, 1)).add_done_callback(
                    lambda _: self.open.release())
        for case in chosen if not self.failures else ():
            for fault in case.interface.known_faults:
                if fault.covers(case.name) and (case, fault) not in self.shown_faults:
                    self.failures.append((case.name, AssertionError(
                        f"this known fault is gone, so delete it from the table: {fault.about}")))
        return self.trials, self.failures

    async def run_from(self, case, step):
        """The next step begins as soon as this one is reached, so that their timeouts overlap."""
        later = []

        def begin_next():
            if not later:
                later.append(self.tasks.create_task(self.run_from(case, step + 1)))

        for attempt in range(ATTEMPTS):
            failure = await self.try_once(case, step, attempt, begin_next)
            fault = failure and next((f for f in case.interface.known_faults if f.covers(case.name)
                                      and re.search(f.symptom, str(failure))), None)
            if fault or not isinstance(failure, cases.Late):
                break
        if fault:
            self.shown_faults.add((case, fault))
        elif failure:
            self.failures.append((f"{case.name}{f', step {step}' if later else ''}", failure))
        await asyncio.gather(*later)

    async def try_once(self, case, step, attempt, on_step_reached):
        await self.busy.acquire()
        with contextlib.ExitStack() as turn:
            turn.callback(self.busy.release)
            if len(self.failures) >= self.failures_most:
                return None
            self.trials += 1
            t = Trial(self, case, step, attempt)
            t.on_idle, t.on_step_reached = turn.close, on_step_reached
            try:
                async with t.running():
                    await case.run(t, *case.arguments)
            except AssertionError as failure:
                return failure.__context__ if isinstance(
                    failure.__context__, AssertionError) else failure
            except Exception:
                return AssertionError(traceback.format_exc())
        return None


@contextlib.contextmanager
def playing(failures_most):
    """Gives a function that runs cases."""
    # Clients must not find a way around their proxies, so the replica names a port that refuses.
    with socket.socket() as nowhere, asyncio.Runner() as runner:
        nowhere.bind(("127.0.0.1", 0))
        with cells.Cell(1, name=CELL, tls=False, forwarded=True, web=False, started=False,
                        addresses=lambda _: ("%s:%d" % nowhere.getsockname(), None)) as cell:
            cell.start(1)
            stage = Stage(cell, failures_most)
            runner.run(stage.begin())
            try:
                yield lambda chosen: runner.run(stage.run(chosen))
            finally:
                runner.run(stage.end())
