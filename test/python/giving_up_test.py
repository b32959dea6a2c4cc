"""A caller that gives up at a random moment leaves no lock held, and no waiter."""
from __future__ import annotations

import asyncio
import contextlib
import gc
import random
from typing import Any, AsyncGenerator, AsyncIterator, Awaitable, Callable, Coroutine, Iterator

import world
import chubby
from chubby import aio
from world import PATIENCE_S, path, wait_for

from lib import cases
from lib.cases import case

cases.share(lambda: world.running(replicas=1))
SEED = cases.seed()
ROUNDS = cases.option("rounds", 3, nightly=30)
KINDS = "lock", "shared", "ephemeral", "bare", "slot", "stack", "lead", "run", "job", "claim"

Body = Callable[[], Awaitable[None]]


class Target:
    """One way to hold something. Its tasks share one lock object."""

    def __init__(self, client: aio.Client, kind: str, rng: random.Random) -> None:
        self.client, self.kind, self.rng, self.path = client, kind, rng, path()
        self.lock = client.semaphore(self.path, 2) if kind in ("slot", "stack") else client.lock(
            self.path, shared=kind == "shared", ephemeral=kind == "ephemeral")
        self.claims: list[chubby.Claim] = []

    def delay(self) -> float:
        return self.rng.choice((0, 0.002, 0.01, 0.03)) * self.rng.random()

    async def pause(self) -> None:
        await asyncio.sleep(self.delay())

    async def rows(self) -> AsyncGenerator[None, None]:
        """Yields once while it holds the target, and checks that nobody else has released it."""
        if self.kind == "lead":
            async for term in self.client.lead(self.path):
                yield
                assert term.held, cases.violated("a term has ended under its leader")
                break
        elif self.kind == "job":
            async with await self.client.queue(self.path).take() as job:
                yield
                await job.give_back()
        elif self.kind == "stack":
            async with contextlib.AsyncExitStack() as stack:
                hold = await stack.enter_async_context(self.lock)
                yield
                assert hold.is_held, cases.violated("a slot was released under its holder")
        else:
            async with self.lock as hold:
                yield
                assert hold.is_held, cases.violated("a lock was released under its holder")

    async def use(self, body: Body | None = None) -> None:
        body = body or self.pause
        if self.kind == "run":
            await self.client.election(self.path).run(lambda _: body())
        elif self.kind == "claim":  # A claim that was delivered is the application's to release.
            self.claims.append(await self.client.claim(self.path, 600, shared=bool(self.claims)))
        elif self.kind == "bare":
            lock = self.client.lock(self.path)
            await asyncio.wait_for(lock.acquire(), PATIENCE_S)
            try:
                await body()
            finally:
                await lock.release()
        elif self.kind == "job":
            async with await self.client.queue(self.path).take() as job:
                await body()
                await job.give_back()
        elif self.kind == "lead":
            terms = self.client.lead(self.path)
            async for _ in terms:
                await body()
                await terms.aclose()
        else:
            async with self.lock as hold:
                await body()
                assert hold.is_held, cases.violated("a lock was released under its holder")


# ---- ways to give up -----------------------------------------------------------------------------

class Failure(Exception):
    pass


async def fail(t: Target) -> None:
    await t.pause()
    raise Failure


async def end(*tasks: asyncio.Future[Any]) -> None:
    """Cancels the tasks repeatedly, so that their cleanup is interrupted too."""
    while [task for task in tasks if task.cancel()]:
        await asyncio.sleep(0)
    for task in tasks:
        with contextlib.suppress(asyncio.CancelledError, Failure):
            task.result()


async def cancel(t: Target) -> None:
    task = asyncio.ensure_future(t.use())
    await t.pause()
    await end(task)


async def wait_with_limit(t: Target) -> None:
    task = asyncio.ensure_future(t.use())
    try:
        await asyncio.wait_for(task, t.delay())
    finally:
        await end(task)


async def timeout(t: Target) -> None:
    async with asyncio.timeout(t.delay()):
        await t.use()


async def task_group(t: Target) -> None:
    try:
        async with asyncio.TaskGroup() as group:
            for work in t.use(), t.use(), fail(t):
                group.create_task(work)
    except Exception as errors:
        if errors.split(Failure)[1]:
            raise


async def gather(t: Target) -> None:
    tasks = [asyncio.ensure_future(t.use()) for _ in range(2)]
    both = asyncio.gather(*tasks, return_exceptions=True)
    await t.pause()
    both.cancel()
    await asyncio.wait([both])
    await end(both, *tasks)


async def shield(t: Target) -> None:
    task = asyncio.ensure_future(t.use())
    try:
        await asyncio.wait_for(asyncio.shield(task), t.delay())
    finally:
        await t.pause()
        await end(task)


async def first_completed(t: Target) -> None:
    tasks = [asyncio.ensure_future(work) for work in (t.use(), t.use(), t.pause())]
    await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    await end(*tasks)


async def failed_body(t: Target) -> None:
    task = asyncio.ensure_future(t.use(lambda: fail(t)))
    await asyncio.wait([task], timeout=0.05)
    await end(task)


async def dropped_generator(t: Target) -> None:
    """The task is cancelled or fails, and its traceback refers to the generator."""
    async def stream(rows: AsyncIterator[None]) -> None:
        async for _ in rows:
            await fail(t)

    if t.kind not in ("bare", "run", "claim"):
        task = asyncio.ensure_future(stream(t.rows()))
        await asyncio.wait([task], timeout=2 * t.delay())
        while task.cancel():
            await asyncio.sleep(0)
        assert task.cancelled() or isinstance(task.exception(), Failure), task


async def closed_generator(t: Target) -> None:
    """Another task closes the generator."""
    if t.kind not in ("bare", "run", "claim"):
        rows = t.rows()
        task = asyncio.ensure_future(rows.__anext__())
        await t.pause()
        await end(task)
        await rows.aclose()


async def cancel_method(t: Target) -> None:
    task = asyncio.ensure_future(t.use())
    await t.pause()
    t.lock.cancel()
    with contextlib.suppress(chubby.Cancelled):
        await asyncio.wait([task], timeout=t.delay())
        await end(task)


WAYS = [cancel, wait_with_limit, gather, shield, first_completed, failed_body, dropped_generator,
        closed_generator, timeout, task_group]


async def give_up(way: Callable[[Target], Awaitable[None]], t: Target) -> None:
    await t.pause()
    with contextlib.suppress(asyncio.TimeoutError):
        await way(t)


# ---- checks --------------------------------------------------------------------------------------

@contextlib.contextmanager
def clients() -> Iterator[tuple[aio.Client, chubby.Client]]:
    """The first client stays open during the checks, because closing it releases everything."""
    client = aio.Client()
    try:
        with chubby.Client() as observer:
            yield client, observer
    finally:
        client._close()


def targets_of(client: aio.Client, observer: chubby.Client, rng: random.Random) -> list[Target]:
    targets = [Target(client, kind, rng) for kind in KINDS]
    for t in targets:
        if t.kind == "job":
            observer.queue(t.path).set_retries(pause=0)
            observer.queue(t.path).put(b"job")
    return targets


def leftovers(observer: chubby.Client, targets: list[Target]) -> list[str]:
    """Lists the locks with holders or waiters, and the paths at which somebody is in line."""
    for t in targets:
        while t.claims:
            observer.release(t.path, t.claims.pop().id)
    own = {t.path: t.kind for t in targets}
    return [f"{own[top]}: {lock['path']}" for lock in world.cell.locks()
            if (top := "/".join(lock["path"].split("/")[:4])) in own] + [
        f"{t.kind}: a waiter" for t in targets
        if t.kind in ("slot", "stack", "job") and world.cell.line(t.path)]


def await_none(look: Callable[[], list[str]]) -> None:
    try:
        wait_for("all locks to be free", lambda: not look(), 20)
    except cases.Late:
        raise cases.Late(f"these are left: {look()}") from None


@case
def in_a_running_loop() -> None:
    """tasks give up in every way, and leave nothing although their loop and client continue"""
    async def main() -> None:
        loop = asyncio.get_running_loop()

        def look() -> list[str]:
            gc.collect()
            return leftovers(observer, targets)

        for _ in range(ROUNDS):
            for ways in [[way] * 2 for way in (*WAYS, cancel_method)] + [WAYS]:
                await asyncio.gather(*(give_up(way, t) for t in targets for way in ways))
                gc.collect()
            await loop.run_in_executor(None, await_none, look)

    with clients() as (client, observer):
        targets = targets_of(client, observer, random.Random(SEED))
        asyncio.run(main())


@case
def end_of_asyncio_run() -> None:
    """asyncio.run() ends while tasks wait, hold and release"""
    async def main() -> None:
        tasks.extend(asyncio.ensure_future(t.use()) for t in targets * 2)
        await targets[0].pause()

    tasks: list[asyncio.Future[None]] = []
    with clients() as (client, observer):
        targets = targets_of(client, observer, random.Random(SEED))
        for _ in range(5 * ROUNDS):
            asyncio.run(main())
        await_none(lambda: leftovers(observer, targets))
        for task in tasks:
            assert task.cancelled() or task.exception() is None, task


def close_loop_during(works: list[Coroutine[Any, Any, object]], seconds: float) -> list[Any]:
    loop = asyncio.new_event_loop()
    loop.set_exception_handler(lambda *_: None)  # It would report the pending tasks.
    tasks = [loop.create_task(work) for work in works]
    loop.run_until_complete(asyncio.sleep(seconds))
    loop.close()
    return tasks


@case
def closed_loop() -> None:
    """a loop is closed while its tasks acquire or release"""
    async def nothing() -> None:
        """A task that waits inside a block would keep its lock."""

    with clients() as (client, observer):
        targets = [t for t in targets_of(client, observer, random.Random(SEED)) if t.kind != "bare"]
        tasks = []  # The garbage collector must not do the cleanup.
        for _ in range(5 * ROUNDS):
            tasks += close_loop_during([t.use(nothing) for t in targets * 2], targets[0].delay())
            await_none(lambda: leftovers(observer, targets))


@case
def closed_loop_loses_no_job() -> None:
    """a get() whose loop was closed does not keep a job"""
    with clients() as (client, observer):
        jobs = observer.queue(path())
        tasks = close_loop_during([client.queue(jobs.path).get(None)], 0.05)
        await_none(lambda: world.cell.line(jobs.path))
        jobs.put(b"job")
        assert jobs.get(PATIENCE_S) == b"job" and not tasks[0].done()


@case
def locks_in_use_stay() -> None:
    """the garbage collector releases no lock that a task or a thread may still use"""
    async def rows(slots: aio.Semaphore) -> AsyncIterator[aio.Semaphore]:
        async with contextlib.AsyncExitStack() as stack:
            yield await stack.enter_async_context(slots)

    async def wait_inside(lock: aio.Lock, entered: asyncio.Event) -> None:
        async with lock:
            entered.set()
            await asyncio.Event().wait()

    async def main() -> None:
        waiting, bare, entered = path(), path(), asyncio.Event()
        asyncio.ensure_future(wait_inside(client.lock(waiting), entered))
        await entered.wait()
        assert await asyncio.ensure_future(client.lock(bare).acquire())
        slots = client.semaphore(path(), 2)
        stream = rows(slots)
        theirs = await asyncio.ensure_future(stream.__anext__())
        async with slots as ours:
            del stream  # Its finalizer inherits the context of this block.
            gc.collect()
            while ours.is_held and theirs.is_held:
                await asyncio.sleep(0)
            assert ours.is_held, cases.violated("a generator has released another task's slot")
        for where in waiting, bare:
            assert not await client.lock(where).acquire(blocking=False), cases.violated(where)

    with clients() as (client, _):
        asyncio.run(asyncio.wait_for(main(), PATIENCE_S))


@case
def blocks_outlive_their_generators() -> None:
    """a block that pop_all() has moved to another generator releases its own slot"""
    async def enter(slots: aio.Semaphore) -> AsyncIterator[Any]:
        async with contextlib.AsyncExitStack() as stack:
            yield await stack.enter_async_context(slots), stack.pop_all()

    async def request(slots: aio.Semaphore, body: Any, holds: asyncio.Queue[Any],
                      done: asyncio.Event) -> None:
        (hold, stack), = [pair async for pair in enter(slots)]
        holds.put_nowait(hold)
        async for _ in body(stack, done):
            pass

    async def main() -> None:
        for variables in range(12):  # One of these frames has the size of that of enter().
            names: dict[str, Any] = {}
            exec("async def body(stack, done):\n" +  # noqa: S102
                 "".join(f" v{i} = 0\n" for i in range(variables)) +
                 " async with stack:\n  await done.wait()\n  yield", names)
            slots, events, tasks, held = client.semaphore(path(), 2), [], [], []
            holds: asyncio.Queue[Any] = asyncio.Queue()
            for _ in range(2):
                events.append(asyncio.Event())
                tasks.append(asyncio.ensure_future(
                    request(slots, names["body"], holds, events[-1])))
                held.append(await holds.get())
            events[0].set()
            await tasks[0]
            assert held[1].is_held, cases.violated("a request has released another one's slot")
            events[1].set()
            await tasks[1]

    with clients() as (client, _):
        asyncio.run(asyncio.wait_for(main(), PATIENCE_S))
