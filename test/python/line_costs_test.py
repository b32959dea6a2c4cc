"""Contended semaphores and queues need few requests, and stay busy far from the cell."""
import contextlib
import ctypes
import os
import time

import world
import chubby
from world import path

from lib import cases, relay
from lib.cases import case

cases.share(lambda: world.running(replicas=1))
library = ctypes.CDLL(os.environ["CHUBBY_LIBRARY"])
WORK_S, WARM_S, MEASURED_S = 0.5, 3, 10


@contextlib.contextmanager
def slot_in_python(client, where, slots):
    with client.semaphore(where, slots):
        yield


@contextlib.contextmanager
def slot_in_c(client, where, slots):
    semaphore = ctypes.c_void_p()
    assert library.chubby_semaphore_new(client._connected().cell, where.encode(), slots,
                                        ctypes.byref(semaphore), None) == 0
    assert library.chubby_semaphore_acquire(semaphore, None, None) == 0
    yield
    library.chubby_semaphore_release(semaphore)
    library.chubby_semaphore_free(semaphore)


def job(client, where, _slots):
    return client.queue(where).take(timeout=cases.HANG_S)


def prepared(use, slots, jobs):
    where = path()
    with chubby.Client() as client:
        for _ in range(jobs + 1 if use is job else 0):
            client.queue(where).put(b"job")
        with use(client, where, slots):
            return where


def requests():
    world.cell.settle()
    return world.cell.metrics(1)["requests_total"]


@case
def counted():
    """with 16 clients, a semaphore cycle costs at most 8 requests, and a job at most 12"""
    clients, rounds, slots = 16, 25, 4
    for use, most in (slot_in_c, 8), (slot_in_python, 8), (job, 12):
        where = prepared(use, slots, clients * rounds)

        def work(_, use=use, where=where):
            with chubby.Client() as client:
                for _ in range(rounds):
                    with use(client, where, slots):
                        pass

        before = requests()
        world.together(clients, work)
        each = (requests() - before) / (clients * rounds)
        print(f"     {use.__name__}: {each:.2f} requests")
        assert 0 < each <= most, (use.__name__, each)


@cases.long_case
def distant():
    """at a 20 ms round trip, 64 clients keep 70 % of 32 slots busy, and do 70 jobs a second"""
    port = int(world.cell.env["CHUBBY_SERVERS"].rsplit(":", 1)[1])
    cycles = 0.7 * 32 / WORK_S
    for use, least in (slot_in_c, cycles), (slot_in_python, cycles), (job, 70):
        where = prepared(use, 32, int(64 / WORK_S * (WARM_S + MEASURED_S + 1)))
        start = time.monotonic() + WARM_S

        def work(_, use=use, where=where, start=start):
            count = 0
            with chubby.Client(f"127.0.0.1:{far.port}") as client:
                while time.monotonic() < start + MEASURED_S:
                    with use(client, where, 32):
                        time.sleep(WORK_S)
                        count += 0 <= time.monotonic() - start < MEASURED_S
            return count

        with relay.Relay(port, delay_s=0.01) as far:
            rate = sum(world.together(64, work)) / MEASURED_S
        print(f"     {use.__name__}: {rate:.1f} a second, {rate * WORK_S:.1f} busy on average")
        assert rate >= least, (use.__name__, rate)
