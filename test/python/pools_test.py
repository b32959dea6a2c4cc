"""Requests that share a lock object and a pool's thread wait for each other, as in FastAPI."""
import asyncio
import contextvars
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any, Callable, Iterator

import world
import chubby
from world import PATIENCE_S, path, raises, wait_for

from lib import cases
from lib.cases import case

cases.share(lambda: world.running(replicas=1))
client = chubby.Client()
one, two = ThreadPoolExecutor(1), ThreadPoolExecutor(1)


def submit(pool: ThreadPoolExecutor, *call: Any) -> "Future[Any]":
    return pool.submit(contextvars.copy_context().run, *call)


def step(pool: ThreadPoolExecutor, request: Iterator[Any]) -> Any:
    return submit(pool, next, request, None).result(PATIENCE_S)


def dependency(lock: Any, inside: Callable[[Any], Any] = lambda hold: hold) -> Iterator[Any]:
    with lock as hold:
        yield inside(hold)


@case
def reused_thread() -> None:
    """the second request waits on the thread on which the first one has acquired"""
    lock = client.lock(path())
    first, second = dependency(lock), dependency(lock)
    earlier = step(one, first)
    waiter = submit(one, next, second)
    wait_for("the waiter", lambda: waiter.done() or len(lock.contenders()) == 2)
    assert not waiter.done()
    step(two, first)
    assert waiter.result(PATIENCE_S).token > earlier.token
    step(two, second)
    assert not lock.contenders()


@case
def several_slots() -> None:
    """each request of one thread sees and releases its own slot"""
    semaphore = client.semaphore(path(), 2)
    requests = [dependency(semaphore, lambda hold: (hold, semaphore.slot)) for _ in range(2)]
    (first, first_slot), (second, second_slot) = [step(one, each) for each in requests]
    assert first.slot == first_slot != second_slot == second.slot
    with raises(chubby.AmbiguousHold):
        submit(one, semaphore.release).result(PATIENCE_S)
    step(one, requests[0])
    assert not first.is_held and second.is_held
    step(one, requests[1])
    assert not second.is_held


@case
def real_reentry() -> None:
    """a request that would wait for itself is refused, also in a copied context or a loop"""
    lock = client.lock(path())

    async def in_loop() -> None:
        lock.acquire(timeout=1)

    def request() -> None:
        with lock:
            with raises(chubby.AlreadyHeld):
                lock.acquire(timeout=1)
            with raises(chubby.AlreadyHeld):
                contextvars.copy_context().run(lambda: lock.acquire(timeout=1))
            with raises(chubby.AlreadyHeld):
                asyncio.run(in_loop())

    request()
    submit(one, request).result(PATIENCE_S)


@case
def acquired_again() -> None:
    """a block that spans several jobs releases the hold that has replaced its own"""
    lock = client.lock(path())

    def dependency() -> Iterator[None]:
        with lock:
            yield

    def again() -> None:
        lock.release()
        lock.acquire()

    block = dependency()
    for step in lambda: next(block), again, lambda: next(block, None):
        submit(one, step).result(PATIENCE_S)
    assert not lock.contenders()
