"""`chubby queue work`, and the rule that only a failure or a crash uses one of a job's attempts.

usage: test/cell/run queue_work [CASE...]
"""
import itertools
import json
import os
import pathlib
import signal
import subprocess
import sys
import time

from lib import cases
from lib import cell as cells
from lib.cases import case

PYTHON = {"PYTHONPATH": os.path.join(cells.TOP, "libchubby", "python"),
          "CHUBBY_LIBRARY": os.path.join(cells.BUILD, "libchubby", "libchubby.so")}
NUMBERS = itertools.count()
FOREVER = "echo $$; while :; do sleep 0.05; done"

cases.share(lambda: cells.Cell(1))


def queue(c, *values, max_tries=1):
    path = f"/ls/local/queue-{next(NUMBERS)}"
    c.chubby("queue", "configure", "--max-tries", str(max_tries), path)
    for value in values:
        c.chubby("queue", "put", path, value)
    return path


def jobs(c, path, verb="list"):
    return json.loads(c.chubby("--json", "queue", verb, path).stdout)["jobs"]


def start(c, verb, path, script, *options):
    return subprocess.Popen([cells.CHUBBY, "queue", verb, *options, path, "--", "sh", "-c", script],
                            env=c.env, text=True, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                            start_new_session=True)


def await_message(worker, words):
    assert any(words in line for line in worker.stderr), words


def stop(worker):
    worker.terminate()
    assert worker.wait(cases.HANG_S) == 0


def assert_unused(c, path):
    assert jobs(c, path, "dead") == []
    assert c.chubby("queue", "take", "--timeout", "20", path, "--", "sh", "-c",
                    "echo $CHUBBY_TRY").stdout == "1\n"


def assert_used(c, path):
    def is_dead():
        assert c.chubby("queue", "take", "--try", path, check=False).returncode == 75
        return jobs(c, path, "dead")
    cells.wait_for("a dead-letter job", is_dead)


@case
def drains(c):
    """a worker runs N jobs at once; after SIGTERM it finishes them, and takes no more"""
    path, gate = queue(c, *"abcd"), pathlib.Path(c.path("gate"))
    worker = start(c, "work", path, f'echo "$(cat)"; until [ -e {gate} ]; do sleep 0.05; done',
                   "--jobs", "3", "--drain-timeout", "10m")
    assert sorted(worker.stdout.readline() for _ in range(3)) == ["a\n", "b\n", "c\n"]
    worker.send_signal(signal.SIGUSR1)
    worker.terminate()
    await_message(worker, "3 running jobs")
    gate.touch()
    assert worker.wait(cases.HANG_S) == 0 and worker.stdout.read() == ""
    assert c.chubby("queue", "work", "--try", "-j", "2", path, "--", "cat").stdout == "d"
    assert jobs(c, path) == jobs(c, path, "dead") == []


@case
def drain_ends(c):
    """the time limit or a second signal stops the commands, even those that ignore SIGTERM"""
    path = queue(c, "a")
    worker = start(c, "work", path, "trap '' TERM; " + FOREVER, "--drain-timeout", "50ms",
                   "--kill-after", "50ms")
    command = int(worker.stdout.readline())
    stop(worker)
    assert not os.path.exists(f"/proc/{command}")
    worker = start(c, "work", path, FOREVER, "--drain-timeout", "1h")
    assert worker.stdout.readline()
    cells.wait_for("the worker to exit", lambda: worker.terminate() or worker.poll() == 0)
    assert_unused(c, path)


@case
def interrupted(c):
    """a signal to the worker or its process group uses no attempt, however the command exits"""
    path = queue(c, "a")
    for verb, send, (number, trap) in itertools.product(
            ("take", "work"), (os.kill, os.killpg),
            ((signal.SIGTERM, ""), (signal.SIGTERM, "trap 'exit 0' TERM;"),
             (signal.SIGINT, "trap 'exit 1' INT TERM;"))):
        options = ["--drain-timeout", "0"] if (verb, send) == ("work", os.kill) else []
        worker = start(c, verb, path, trap + FOREVER, *options)
        assert worker.stdout.readline()
        send(worker.pid, number)
        assert (worker.wait(cases.HANG_S) == 0) == (verb == "work")
        assert len(jobs(c, path)) == 1, (verb, send, trap)
    assert_unused(c, path)


@case
def command_signalled_first(c):
    """a service manager may signal the command before it signals the worker"""
    for verb in "take", "work":
        path = queue(c, "a")
        worker = start(c, verb, path, FOREVER)
        command, began = int(worker.stdout.readline()), time.monotonic()
        os.kill(command, signal.SIGTERM)
        cells.wait_for("the command to exit", lambda pid=command: not os.path.exists(
            f"/proc/{pid}"), interval=0.005)
        worker.terminate()
        took = time.monotonic() - began
        worker.wait(cases.HANG_S)
        assert took > 0.2 or jobs(c, path, "dead") == []


@case
def interrupted_anywhere(c):
    """no moment of a worker's start is one at which SIGTERM uses an attempt or loses the job"""
    path = queue(c, "a")
    for step in range(30):
        for verb, *options in ["take"], ["work", "--drain-timeout", "0"]:
            worker = start(c, verb, path, "exec sleep 600", *options)
            time.sleep(step * 0.001)
            worker.terminate()
            worker.communicate(timeout=cases.HANG_S)
    assert_unused(c, path)


@case
def interrupted_output(c):
    """a job that could not be printed uses no attempt"""
    path = queue(c)
    subprocess.run([cells.CHUBBY, "queue", "put", path, "-"], env=c.env, input=b"x" * 200000,
                   check=True)
    for end in (lambda p: p.terminate()), (lambda p: p.stdout.close()):
        worker = subprocess.Popen([cells.CHUBBY, "queue", "take", path], env=c.env,
                                  stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        assert worker.stdout.read(1) == b"x"
        end(worker)
        assert worker.wait(cases.HANG_S) in (1, -signal.SIGTERM)
    assert_unused(c, path)


@case
def cannot_start(c):
    """a command that cannot start ends the worker, and uses no attempt"""
    path, script = queue(c, "a"), pathlib.Path(c.path("script"))
    for status, mode, text in [(126, 0o644, "#!/bin/sh\n"), (127, 0o755, "#!/bin/sh\r\n"),
                               (127, 0o755, "#!/usr/bin/env ./no-such-interpreter\n"),
                               (126, 0o755, "#!/bin/sh\nexec /dev/null\n")]:
        script.write_bytes(text.encode())
        script.chmod(mode)
        for verb in "take", "work":
            r = c.chubby("queue", verb, "--timeout", "20", path, "--", str(script), check=False)
            assert r.returncode == status, r
    assert_unused(c, path)


@case
def failed_starts_keep_order(c):
    """a job that no command has received stays at the front of the queue"""
    for verb in "take", "work":
        path = queue(c, *"abc")
        for _ in range(3):
            r = c.chubby("queue", verb, path, "--", "sh", "-c", "exit 127", check=False)
            assert r.returncode == 127, r
        assert c.chubby("queue", "work", "--try", path, "--", "cat").stdout == "abc"


@case
def failures_count(c):
    """a failure or a crash uses an attempt, as does status 127 after the job was read"""
    for verb, (value, script) in itertools.product(("take", "work"), [
            ("a", "exit 1"), ("a", "kill $$"), ("a", "kill -9 $$"), ("a", "cat; exit 127"),
            ("a", "cat /dev/stdin; exit 127"), ("", "cat; exit 126")]):
        path = queue(c, value)
        start(c, verb, path, script, "--try").communicate(timeout=cases.HANG_S)
        assert len(jobs(c, path, "dead")) == 1, (verb, script)
    path = queue(c, "a")
    start(c, "work", path, "kill -9 $PPID; sleep 600", "--try").communicate(timeout=cases.HANG_S)
    assert_used(c, path)


@case
def backs_off(c):
    """a worker whose jobs all fail leaves them to others, and recovers after a success"""
    path, cure = queue(c, *"x" * 16), pathlib.Path(c.path("cure"))
    began = time.monotonic()
    worker = start(c, "work", path, f"test -e {cure}")
    await_message(worker, "backing off for 0.8s")
    assert time.monotonic() - began >= 0.7
    cure.touch()
    cells.wait_for("an empty queue", lambda: jobs(c, path) == [])
    assert 4 <= len(jobs(c, path, "dead")) <= 10
    stop(worker)


@case
def invalid_jobs(c):
    """ten invalid jobs, which are each attempted three times, do not stall a healthy worker"""
    path = queue(c, *["invalid"] * 10, "valid", max_tries=3)
    worker = start(c, "work", path, "grep -x valid", "--jobs", "8")
    began = time.monotonic()
    assert worker.stdout.readline() == "valid\n"
    assert time.monotonic() - began < 60
    stop(worker)


@case
def broken_worker(c):
    """a worker that fails every job does not drain the queue, even with many runners"""
    path = queue(c, *"x" * 60)
    began = time.monotonic()
    worker = start(c, "work", path, "exit 1", "--jobs", "8")
    await_message(worker, "backing off for 3")
    stop(worker)
    took, dead = time.monotonic() - began, len(jobs(c, path, "dead"))
    # Up to 12 jobs can start before the backoff exceeds 0.4 s, and each later job waits longer.
    assert took > 4 and dead <= 12 + took, (took, dead)


@case
def survives_losses(c):
    """after a revoked lock or an expired session, the worker stops the command and continues"""
    path = queue(c, "a", max_tries=0)
    worker = start(c, "work", path, FOREVER, "--lease", "2", "--lock-delay", "0",
                   "--drain-timeout", "0")
    first = int(worker.stdout.readline())
    job = jobs(c, path)[0]["path"]
    c.chubby("revoke", "--yes", job, check=False)
    cells.wait_for("the command to stop", lambda: not os.path.exists(f"/proc/{first}"))
    second = int(worker.stdout.readline())
    worker.send_signal(signal.SIGSTOP)
    cells.wait_for("the session to expire", lambda: not any(x["holders"] for x in c.locks(job)))
    worker.send_signal(signal.SIGCONT)
    assert worker.stdout.readline()
    assert not os.path.exists(f"/proc/{first}") and not os.path.exists(f"/proc/{second}")
    stop(worker)


@cases.long_case
def survives_outage(c):
    """a job that an outage interrupts keeps its attempt if the session survives"""
    path = queue(c, "a")
    worker = start(c, "work", path, FOREVER, "--lease", "4", "--drain-timeout", "0")
    assert worker.stdout.readline()
    master = c.wait_master()
    c.hold_restarts()
    c.kill(master)
    await_message(worker, "the lock may be lost")
    time.sleep(7)  # The outage outlasts the time limit of a single call.
    c.allow_restarts()
    assert worker.stdout.readline()
    stop(worker)
    assert_unused(c, path)


@case
def refusals(c):
    """wrong arguments and a wrong path end the worker with advice"""
    path = queue(c)
    for said, *words in [("usage", "work", path), ("only work", "take", "--jobs", "2", path),
                         ("only take", "work", "--wait-for-all", path, "--", "true"),
                         ("256", "work", "--jobs", "257", path, "--", "true")]:
        c.refuses(64, said, "queue", *words)
    c.refuses(2, "/ls/local/no", "queue", "work", "/ls/local/no/parent", "--", "true")


PROLOGUE = """
import asyncio, contextlib, sys, chubby, chubby.aio
client, other = chubby.Client(), chubby.aio.Client()
jobs = client.queue(sys.argv[1])
async def hold(inside):
    async with await other.queue(jobs.path).take():
        inside.set()
        await asyncio.Event().wait()
async def cancel():
    for step in range(20):
        inside = asyncio.Event()
        task = asyncio.ensure_future(hold(inside))
        await (asyncio.sleep(step * 0.001) if step else inside.wait())
        task.cancel()
        await asyncio.wait([task])
async def give_back():
    await (await other.queue(jobs.path).take()).give_back()
async def crash():
    async with other:
        await other.queue(jobs.path).take()
        raise ValueError
"""


@case
def in_python(c):
    """in Python, an interruption or close() uses no attempt, and an exception does"""
    cells.needs_plain_build("Python cannot load the library")
    for check, status, program in [
            (assert_unused, 0, "with contextlib.suppress(KeyboardInterrupt), jobs.take():\n"
                               "    raise KeyboardInterrupt\n"
                               "with jobs.take(20) as job: job.give_back()\n"
                               "asyncio.run(give_back())\n"
                               "job = jobs.take(20); client.close()\n"
                               "assert jobs.take(20).tries == 1"),
            (assert_unused, 3, "with jobs.take(): sys.exit(3)"),
            (assert_unused, 0, "asyncio.run(cancel())"),
            (assert_used, 1, "with jobs.take(): raise ValueError"),
            (assert_used, 1, "jobs.take(); raise ValueError"),
            (assert_used, 1, "with client: jobs.take(); raise ValueError"),
            (assert_used, 1, "asyncio.run(crash())")]:
        path = queue(c, "a")
        r = subprocess.run([sys.executable, "-c", PROLOGUE + program, path], text=True, check=False,
                           env={**c.env, **PYTHON}, capture_output=True, timeout=cases.HANG_S)
        assert r.returncode == status and ("ValueError" in r.stderr) == (status == 1), r
        check(c, path)
