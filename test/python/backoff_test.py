"""A queue delivers jobs in order of their due times, and jobs in backoff do not slow it down."""
import collections
import concurrent.futures
import contextlib
import ctypes
import json
import os
import random
import subprocess

import world
import chubby
from chubby import _native as native
from world import PATIENCE_S, path

from lib import cases, relay
from lib import cell as cells
from lib.cases import case

JOBS = cases.option("jobs", 10000, nightly=30000)
HOUR = 3600
OP_CREATE_NUMBERED = 11

cases.share(lambda: world.running(replicas=1))


@contextlib.contextmanager
def new_queue(**retries):
    with chubby.Client() as client:
        queue = client.queue(path(), lock_delay=0)
        queue.set_retries(**retries)
        yield client, queue


def batch(queue, number):
    return f"{queue.path}/batch-{number:020}"


def create_all(client, kind, files):
    """Uses the C library, because the Python package has no transactions."""
    ops = (native.Op * len(files))(*(
        native.Op(kind=kind, path=name.encode(), data=ctypes.cast(data, ctypes.c_void_p),
                  size_bytes=len(data)) for name, data in files))
    numbers = (ctypes.c_uint64 * len(files))()
    assert ctypes.CDLL(os.environ["CHUBBY_LIBRARY"]).chubby_multi_numbered(
        client._connected().cell, ops, ctypes.c_size_t(len(ops)), numbers, None, None, None) == 0
    return numbers


def add_numbered(client, where, data, count=1):
    client.ensure_path(where)
    numbers = create_all(client, OP_CREATE_NUMBERED, [(where + "/job-", data)] * count)
    return [f"{where}/job-{number:020}" for number in numbers]


def add_failed(client, queue, count, first_batch=1):
    """Leaves the nodes that a worker of release 0.4 leaves after one failure of each job."""
    for start in range(0, count, 32):
        where = batch(queue, first_batch + start // 128)
        jobs = add_numbered(client, where, b"bad", min(32, count - start))
        create_all(client, native.OP_CREATE, [(job + suffix, data) for job in jobs for suffix, data
                                              in ((".tries", b"1\n"), (".failed-1", b""))])


def fail(queue):
    job = queue.take(timeout=PATIENCE_S)
    job.release()
    return job


def drain(queue):
    return list(iter(lambda: queue.get(timeout=0), None))


def await_next_millisecond(client):
    file = path()
    client.create(file, b"")

    def has_passed():
        client.set(file, b"")
        stat = json.loads(world.cell.chubby("--json", "stat", file).stdout)
        return stat["modified_unix_ms"] > stat["created_unix_ms"]

    cells.wait_for("the cell's clock to advance", has_passed)


def costs(queue, prepare):
    """Returns the median bytes sent and received by a connected worker, and by a new process."""
    links = relay.Link(), relay.Link()

    def median(take):
        samples = []
        for _ in range(9):
            prepare()
            before = [link.carried for link in links]
            assert take() == b"good"
            samples.append([link.carried - count for link, count in zip(links, before)])
        return [sorted(column)[4] for column in zip(*samples)]

    port = int(world.cell.env["CHUBBY_SERVERS"].rsplit(":", 1)[1])
    with relay.Relay(port, links=lambda _: links) as r:
        servers = f"127.0.0.1:{r.port}"
        with chubby.Client(servers) as client:
            connected = median(client.queue(queue.path).get)
        return connected + median(lambda: subprocess.check_output(
            [cells.CHUBBY, "queue", "take", queue.path], timeout=PATIENCE_S,
            env={**world.cell.env, "CHUBBY_SERVERS": servers}))


@case
def bytes_of_a_take():
    """behind 10,000 jobs in backoff, a take transfers at most three times the usual bytes"""
    with new_queue(max_tries=5, pause=HOUR) as (client, queue):
        def put():
            queue.put(b"good")

        def put_after_failure():
            queue.put(b"bad")
            fail(queue)
            put()

        def put_and_return():
            put()
            job = queue.take()
            queue.put(b"bad")
            fail(queue)
            assert drain(queue) == []
            job.give_back()

        usual = costs(queue, put)
        add_failed(client, queue, JOBS)
        assert drain(queue) == []
        for prepare in put, put_after_failure, put_and_return:
            behind = costs(queue, prepare)
            print(f"     {prepare.__name__}: {behind} bytes, usually {usual}")
            assert all(0 < cost <= 3 * least for cost, least in zip(behind, usual))


@case
def due_order():
    """a failed job goes behind the jobs that were added before it was due, with any backoff"""
    for count in 2, 10:
        with new_queue(pause=HOUR) as (client, queue):
            bad = [b"%d" % i for i in range(count)]
            for data in *bad, b"early":
                queue.put(data)
            for job in reversed([queue.take() for _ in bad]):
                await_next_millisecond(client)
                job.release()
            await_next_millisecond(client)
            queue.put(b"late")
            queue.set_retries(pause=0.001)
            assert drain(queue) == [b"early", *reversed(bad), b"late"]
    with new_queue(pause=0) as (client, queue):
        queue.put(b"bad")
        queue.put(b"good")
        await_next_millisecond(client)
        assert [fail(queue).data for _ in range(4)] == [b"bad"] * 3 + [b"good"]


@case
def changed_policy():
    """a new pause or attempt limit applies to jobs that are already in backoff"""
    with new_queue(pause=HOUR) as (client, queue):
        add_failed(client, queue, 70)
        assert drain(queue) == []
        queue.set_retries(pause=0.001)
        assert queue.get(timeout=PATIENCE_S) == b"bad"
        queue.set_retries(pause=HOUR)
        assert drain(queue) == []
        queue.set_retries(max_tries=1, pause=HOUR)
        assert drain(queue) == [] and len(queue.dead()) == 69


@case
def late_producer():
    """idle and busy workers find a job that a stalled producer adds to an earlier batch"""
    with new_queue(pause=HOUR) as (client, queue):
        add_failed(client, queue, 600, first_batch=2)
        assert drain(queue) == []
        for number in 1, 2, 2, 5:
            add_numbered(client, batch(queue, number), b"late")
            assert drain(queue) == [b"late"]
        add_numbered(client, batch(queue, 3), b"late")
        queue.put(b"good")
        assert drain(queue) == [b"late", b"good"]


@case
def operators():
    """a running job is delivered again, after an operator has removed other batches"""
    with new_queue(pause=HOUR) as (client, queue):
        queue.put(b"running")
        add_failed(client, queue, 140)
        job = queue.take(timeout=0)
        assert (job.data, job.tries) == (b"running", 1) and drain(queue) == []
        world.cell.chubby("rm", "-r", batch(queue, 2))
        job.give_back()
        queue.put(b"good")
        assert drain(queue) == [b"running", b"good"]


@case
def full_directory():
    """a queue drains although its directory is over its quota"""
    with new_queue(max_tries=2, pause=HOUR) as (client, queue):
        add_failed(client, queue, 50)
        queue.put(b"good")
        world.cell.chubby("quota", queue.path, "--nodes", "40")
        assert drain(queue) == [b"good"]
        queue.set_retries(max_tries=1, pause=HOUR)
        assert drain(queue) == [] and len(client.get_children(queue.path + "/origins")) == 50


@case
def identity():
    """a retried job has its old number and fence name, although its batch was deleted"""
    for next_batch, has_origin in (7, True), (4, False):
        with new_queue(max_tries=1, pause=HOUR) as (client, queue):
            client.ensure_path(batch(queue, 3))
            number = queue.put(b"job")
            old = fail(queue)
            if not has_origin:  # Workers of release 0.4 do not record it.
                client.delete(f"{queue.path}/origins/job-{number:020}")
            queue.set_retries(max_tries=2, pause=HOUR)
            add_failed(client, queue, 10, next_batch)
            assert drain(queue) == []
            assert not client.exists(batch(queue, 3))
            queue.put(b"before")
            await_next_millisecond(client)
            assert queue.retry(number) == number
            queue.put(b"after")
            assert queue.get() == b"before"
            with queue.take() as new:
                assert (new.number, new.fence_name, new.tries) == (number, old.fence_name, 1)
                assert new.token > old.token
            assert drain(queue) == [b"after"] and not client.get_children(queue.path + "/origins")


@case
def returned_job():
    """a returned job regains its attempt, and does not repeat its backoff"""
    with new_queue(pause=0) as (_, queue):
        queue.put(b"job")
        fail(queue)
        job = queue.take()
        queue.set_retries(max_tries=2, pause=HOUR)
        job.give_back()
        assert fail(queue).tries == 2 and len(queue.dead()) == 1


@case
def returned_again():
    """a job keeps its place when it is returned once, then goes behind, and never dies of it"""
    for failures in 0, 1:
        with new_queue(max_tries=2, pause=0) as (client, queue):
            for data in b"returned", b"second", b"third":
                queue.put(data)
            for _ in range(failures):
                fail(queue)
            await_next_millisecond(client)
            order = []
            while len(order) < 8:
                job = queue.take(timeout=0)
                order.append(job.data)
                if job.data == b"returned":
                    assert job.tries == failures + 1
                    job.give_back()
                else:
                    job.consume()
            assert order == [b"returned"] * 2 + [b"second", b"third"] + [b"returned"] * 4


class Tripwire(relay.Link):
    """Calls a function once, before the first bytes that pass after a condition became true."""

    def __init__(self, is_due, action):
        super().__init__()
        self.is_due, self.action = is_due, action

    def transmit(self, size):
        if self.action and self.is_due():
            action, self.action = self.action, None
            action()
        return super().transmit(size)


@case
def cancelled_take():
    """a take that is cancelled after the cell has counted its attempt gives the attempt back"""
    lib = native.lib
    with new_queue(max_tries=1) as (client, queue):
        count = f"{batch(queue, 1)}/job-{queue.put(b'job'):020}.tries"
        taker, job = ctypes.c_void_p(), ctypes.c_void_p()
        back = Tripwire(lambda: client.exists(count), lambda: lib.chubby_queue_cancel(taker))
        port = int(world.cell.env["CHUBBY_SERVERS"].rsplit(":", 1)[1])
        with relay.Relay(port, links=lambda _: (relay.Link(), back)) as r, \
                chubby.Client(f"127.0.0.1:{r.port}") as other:
            cell = other._connected().cell
            assert lib.chubby_queue_new(cell, queue.path.encode(), taker, None) == 0
            assert lib.chubby_queue_take(taker, None, job, None) == chubby.Code.CANCELLED
            lib.chubby_queue_free(taker)
        assert not client.exists(count) and fail(queue).tries == 1


@case
def concurrent_workers():
    """workers that search at once deliver each attempt once, while the retry policy changes"""
    total, attempts, done = JOBS // 150, [], []

    def work(seed):
        rng = random.Random(seed)
        with chubby.Client() as client:
            own = client.queue(queue.path, lock_delay=0)

            def step():
                while job := own.take(timeout=0):
                    attempts.append((int(job.data), job.tries))
                    if job.tries <= int(job.data) % 4:
                        job.release()
                    else:
                        job.consume()
                        done.append(job.number)
                    if rng.random() < 0.02:
                        own.set_retries(pause=rng.choice((0, 0.01, 0.2)))
                return len(done) >= total

            cells.wait_for("all jobs to be done", step, 300)

    with new_queue(pause=0.05) as (_, queue), concurrent.futures.ThreadPoolExecutor(4) as pool:
        workers = [pool.submit(work, seed) for seed in range(4)]
        numbers = [queue.put(b"%d" % i) for i in range(total)]
        for worker in workers:
            worker.result()
        assert sorted(done) == numbers, cases.violated("a job was lost, or done twice")
        assert len(queue) == 0
    assert collections.Counter(attempts) == {(i, k + 1): 1 for i in range(total)
                                             for k in range(i % 4 + 1)}, \
        cases.violated("an attempt was lost, or delivered twice")


@case
def many_running_jobs():
    """a search does not read running jobs one by one, and still finds a revoked one"""
    def requests(client):
        client.create(path(), b"")
        world.cell.settle()
        return world.cell.metrics(1)["requests_total"]

    with new_queue(pause=HOUR) as (client, queue):
        for number in 1, 1, 2, 2:
            add_numbered(client, batch(queue, number), b"long", 30)
        running = [queue.take(timeout=PATIENCE_S) for _ in range(120)]
        add_failed(client, queue, 6, first_batch=3)
        assert drain(queue) == []
        before = requests(client)
        assert drain(queue) == []
        used = requests(client) - before
        assert used < len(running), used
        for job in running[0], running[59], running[90]:
            world.revoke(job.fence_name)
            assert drain(queue) == [] and client.exists(job.fence_name + ".failed-1")
