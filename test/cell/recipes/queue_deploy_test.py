"""Jobs with a single attempt survive rolling restarts of their workers, and killed masters.

Each delivery logs its fencing token, and stores it through a file fence. A rolling restart replaces
every worker in turn, and the workers are stopped in three ways: with time to drain, without it, and
by a signal to the process group. Jobs are added throughout, so that every restart meets work.

usage: test/cell/run queue_deploy [--jobs N] [--restarts N] [--masters N]
"""
import collections
import concurrent.futures
import json
import os
import pathlib
import signal
import subprocess

from lib import cases
from lib import cell as cells
from lib.cases import case

JOBS = cases.option("jobs", 10000 if cases.LONG else 120)
RESTARTS = cases.option("restarts", 50 if cases.LONG else 4)
MASTERS = cases.option("masters", 10 if cases.LONG else 1)
QUEUE = "/ls/local/deployed"
STOPS = [("1m", os.kill), ("0", os.kill), ("1m", os.killpg)]
# The command exits with 0 when it is stopped, which must not pass for success. Some jobs are slow.
COMMAND = """trap 'exit 0' TERM; read -r job
echo "$job $CHUBBY_FENCING_TOKEN $CHUBBY_TRY" >>deliveries
case $job in *[05]) sleep 0.2;; esac
echo "$CHUBBY_FENCING_TOKEN" | "$0" fence write "results/$job"
"""


def start(c, i):
    with open(c.path("workers.log"), "ab") as log:
        return subprocess.Popen(
            [cells.CHUBBY, "queue", "work", "--jobs", "4", "--lease", "60", "--timeout", "2m",
             "--drain-timeout", STOPS[i][0], QUEUE, "--", "sh", "-c", COMMAND, cells.CHUBBY],
            env=c.env, cwd=c.path(), stderr=log, start_new_session=True)


def stop(worker, i):
    assert worker.poll() is None, f"a worker exited by itself with {worker.returncode}"
    STOPS[i][1](worker.pid, signal.SIGTERM)
    # A process that has only just started does not handle signals yet.
    assert worker.wait(120) in (0, -signal.SIGTERM)


def jobs(c, verb):
    return json.loads(c.chubby("--json", "queue", verb, "--timeout", "50", QUEUE).stdout)["jobs"]


def deploy(c, workers, background):
    def put(job):
        c.chubby("queue", "put", "--timeout", "50", QUEUE, str(job))

    steps, failover = RESTARTS * len(workers), None
    kills = {i * steps // MASTERS + 1 + i % len(workers) for i in range(MASTERS)}
    assert len(kills) == MASTERS and all(step < steps for step in kills)
    for step in range(steps):
        if step in kills and failover:
            failover.result()
        list(background.map(put, range(step * JOBS // steps, (step + 1) * JOBS // steps)))
        if step in kills:
            master = c.wait_master()
            c.kill(master)
            failover = background.submit(c.wait_whole)
        i = step % len(workers)
        stop(workers[i], i)
        workers[i] = start(c, i)
    if failover:
        failover.result()


@case
def rolling_restarts():
    """no job is lost or dead-lettered, and each fenced result is from the job's last holder"""
    with cells.Cell(3) as c, concurrent.futures.ThreadPoolExecutor(4) as background:
        os.mkdir(c.path("results"))
        c.chubby("queue", "configure", "--max-tries", "1", QUEUE)
        workers = [start(c, i) for i in range(len(STOPS))]
        deploy(c, workers, background)
        cells.wait_for("an empty queue", lambda: jobs(c, "list") == [], 120 + JOBS / 5,
                       0.2 + JOBS / 2000)
        for i, worker in enumerate(workers):
            stop(worker, i)
        log = pathlib.Path(c.path("workers.log")).read_text("utf-8")
        assert (dead := jobs(c, "dead")) == [], (dead, log)
        tokens = collections.defaultdict(list)
        for line in pathlib.Path(c.path("deliveries")).read_text("ascii").splitlines():
            job, token, attempt = map(int, line.split())
            assert token > max(tokens[job], default=0), cases.violated(line)
            assert attempt == 1, line
            tokens[job].append(token)
        assert sorted(tokens) == list(range(JOBS)), cases.violated("a job was lost")
        for job, held in tokens.items():
            result = pathlib.Path(c.path("results", str(job))).read_text("ascii")
            assert result == f"{held[-1]}\n", cases.violated(f"job {job} has a stale result")
        repeated = sum(map(len, tokens.values())) - JOBS
        print(f"     {JOBS} jobs, {RESTARTS} rolling restarts of {len(workers)} workers, "
              f"{MASTERS} killed masters, {repeated} interrupted deliveries")
        assert repeated > 0 or RESTARTS < 20, "no restart has interrupted a job"
