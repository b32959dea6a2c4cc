"""Jobs that fail: tries, pauses, dead jobs, and what an operator does while workers run.

usage: test/cell/run retries [--jobs N] [CASE...]
"""
import base64
import collections
import json
import os
import signal
import subprocess
import sys

from lib import cases
from lib import cell as cells
from lib.cases import case

JOBS = cases.option("jobs", 200, nightly=10000)
PYTHON = {"PYTHONPATH": os.path.join(cells.TOP, "libchubby", "python"),
          "CHUBBY_LIBRARY": os.path.join(cells.BUILD, "libchubby", "libchubby.so")}
TRY = ["--", "sh", "-c", 'echo "$(cat) $CHUBBY_TRY"; exit "$0"']

cases.share(lambda: cells.Cell(1))


def json_of(c, *arguments):
    return json.loads(c.chubby("--json", *arguments).stdout)


def put(c, path, value):
    return json_of(c, "queue", "put", path, value)["job"]


def jobs(c, path, verb="list"):
    return json_of(c, "queue", verb, path)["jobs"]


def take(c, path, status, *options):
    """Returns the job and the number of its try; nothing if no job is free."""
    r = c.chubby("queue", "take", *(options or ["--try"]), path, *TRY, str(status), check=False)
    assert r.returncode == (status if r.stdout else 75), r
    return r.stdout.strip()


def begin(c, *arguments):
    return subprocess.Popen([cells.CHUBBY, *arguments], env=c.env, text=True,
                            stdout=subprocess.PIPE, stderr=subprocess.PIPE)


def busy_worker(c, path, *options):
    """Its command fails when it gets SIGUSR1."""
    return begin(c, "queue", "take", *options, path, "--", "sh", "-c",
                 'trap "exit 1" USR1; echo in; for i in $(seq 999); do sleep 0.05; done')


def await_lock(c, path, waiters):
    cells.wait_for(f"a holder of {path} and {waiters} waiters", lambda: any(
        (x["path"][-20:], len(x["holders"]), x["waiter_count"]) == (path[-20:], 1, waiters)
        for x in c.locks(path)))


def files_of_batches(c, path):
    names = [line.split()[-1].strip("/") for line in c.chubby("ls", path).stdout.splitlines()]
    return "".join(c.chubby("ls", f"{path}/{name}").stdout for name in names if "batch-" in name)


@case
def default_pause(c):
    """without any setting, a job that fails keeps its place at first, and then lets others pass"""
    path = "/ls/local/default"
    put(c, path, "bad")
    put(c, path, "good")
    assert [take(c, path, 1) for _ in range(3)] == ["bad 1", "bad 2", "bad 3"]
    # A slow machine may miss a short pause, but they grow.
    assert "good 1" in (take(c, path, 1) for _ in range(6))
    assert json_of(c, "queue", "configure", path) == {"path": path, "max_tries": 0,
                                                      "pause_ms": None}


@case
def pauses(c):
    """a job pauses by the cell's clock, and a waiting worker gets it when the pause is over"""
    path = "/ls/local/pauses"
    c.chubby("queue", "configure", "--pause", "1h", path)
    put(c, path, "a")
    put(c, path, "b")
    assert [take(c, path, 1), take(c, path, 0), take(c, path, 0)] == ["a 1", "b 1", ""]
    [job] = jobs(c, path)
    assert job["tries"] == 1 and f" tries=1 {job['path']}" in c.chubby("queue", "list", path).stdout
    waiting = begin(c, "queue", "take", path, *TRY, "1")
    cells.wait_for("a waiting worker", lambda: c.line(path))
    c.chubby("queue", "configure", "--pause", "400ms", path)
    assert waiting.communicate(timeout=cases.HANG_S)[0] == "a 2\n"
    failed = json_of(c, "stat", job["path"] + ".failed-2")["created_unix_ms"]
    said = c.chubby("queue", "take", "--timeout", "30", path, "--", cells.CHUBBY, "cat", "--json",
                    job["path"] + ".tries").stdout
    begun = json.loads(said)
    assert begun["contents"] == "3\n" and begun["modified_unix_ms"] >= failed + 390, said
    assert files_of_batches(c, path) == ""


@case
def dead_jobs(c):
    """after the limit a job is dead, until an operator puts it back or removes it"""
    path = "/ls/local/limited"
    c.chubby("queue", "configure", "--pause", "0", path)
    assert json_of(c, "queue", "configure", "--max-tries", "2", path) == {
        "path": path, "max_tries": 2, "pause_ms": 0}
    a, b, _ = [put(c, path, value) for value in "abc"]
    assert jobs(c, path, "dead") == [] and take(c, path, 1) == "a 1"
    c.refuses(1, "among the dead", "queue", "take", path, "--", "false")
    assert [take(c, path, 1) for _ in range(3)] == ["b 1", "b 2", "c 1"]
    # A limit also holds for the tries before it.
    c.chubby("queue", "configure", "--max-tries", "1", path)
    assert take(c, path, 0) == "" and files_of_batches(c, path) == ""
    dead = jobs(c, path, "dead")
    assert [c.chubby("cat", job["path"]).stdout for job in dead] == list("abc")
    put(c, path, "d")
    [new] = json_of(c, "queue", "retry", path, dead[1]["path"])["jobs"]
    assert jobs(c, path)[-1]["job"] == new == b
    c.refuses(2, f"no dead job {b}", "queue", "retry", path, str(b))
    c.refuses(2, "no job 1", "queue", "remove", path, "1", str(a))
    c.chubby("queue", "retry", "--all-dead", path)
    assert [take(c, path, 1) for _ in range(4)] == ["d 1", "b 1", "c 1", ""]
    put(c, path, "e")
    assert len(json_of(c, "queue", "remove", "--all-dead", path)["jobs"]) == 3
    assert jobs(c, path, "dead") == [] and take(c, path, 0) == "e 1"


@case
def removal(c):
    """`queue remove` and `rm` get a job when its try ends, before a waiting worker does"""
    path = "/ls/local/removal"
    for words in ["queue", "remove", path], ["rm"]:
        put(c, path, "bad")
        job = jobs(c, path)[0]["path"]
        worker = busy_worker(c, path)
        assert worker.stdout.readline() == "in\n"
        other = begin(c, "queue", "take", path)
        cells.wait_for("a waiting worker", lambda: c.line(path))
        c.refuses(75, "still has job", "queue", "remove", "--timeout", "1", path, job)
        operator = begin(c, *words, "--timeout", "60", job)
        await_lock(c, job, 1)
        worker.send_signal(signal.SIGUSR1)
        assert worker.wait(cases.HANG_S) == 1 and operator.wait(cases.HANG_S) == 0
        put(c, path, "good")
        assert other.communicate(timeout=cases.HANG_S)[0] == "good"
        assert take(c, path, 0) == "" and files_of_batches(c, path) == ""


@case
def lost_records(c):
    """a job is finished although somebody has removed the count of its tries"""
    path = "/ls/local/records"
    put(c, path, "a")
    c.chubby("queue", "take", path, "--", "sh", "-c", '"$0" rm "$CHUBBY_LOCK_PATH.tries"',
             cells.CHUBBY)
    assert jobs(c, path) == []


@case
def closed_outputs(c):
    """what is printed to a closed output counts as lost, whichever streams are closed"""
    path = "/ls/local/closed"
    c.chubby("queue", "configure", "--pause", "0", path)
    put(c, path, "12345678")  # An eventfd would accept so many bytes.
    [job] = jobs(c, path)
    for closed in "<&- >&-", ">&-", ">&- 2>&-", "<&- >&- 2>&-":
        for words in ["queue", "take", path], ["cat", job["path"]]:
            r = subprocess.run(["sh", "-c", f'exec "$@" {closed}', "sh", cells.CHUBBY, *words],
                               env=c.env, capture_output=True, timeout=cases.HANG_S, check=False)
            assert r.returncode == 1 and len(jobs(c, path)) == 1, r
    script = '"$0" queue take "$1" -- sh -c \'[ "$(cat)" = 12345678 ] && ! true >&2\' <&- 2>&-'
    subprocess.run(["sh", "-c", script, cells.CHUBBY, path], env=c.env, check=True)


@case
def exact_bytes(c):
    """wherever JSON has contents, it also has their exact bytes"""
    path, file = "/ls/local/bytes", "/ls/local/bytes-file"
    for data in b"", b"\xff", b"\0\xfe", b"caf\xe9", b"caf\xc3\xa9", bytes(range(255)):
        for words in ["queue", "put", path], ["put", file]:
            subprocess.run([cells.CHUBBY, *words, "-"], env=c.env, input=data, check=True)
        watch = begin(c, "watch", "--now", "--json", file)
        for said in (json.loads(watch.stdout.readline()), json_of(c, "queue", "take", path),
                     json_of(c, "cat", file), json_of(c, "wait", file)):
            assert said["contents_base64"] == base64.b64encode(data).decode(), said
        watch.terminate()
    said = c.chubby("elect", "--address", b"caf\xe9", "/ls/local/bytes-leader", "--", cells.CHUBBY,
                    "leader", "--json", "/ls/local/bytes-leader").stdout
    assert json.loads(said)["address_base64"] == "Y2Fm6Q=="


@case
def refusals(c):
    """wrong words and wrong settings are refused with advice"""
    path = "/ls/local/wrong"
    c.chubby("semaphore", "/ls/local/slots", "2")
    for said, *words in [("usage", "remove", path), ("usage", "retry", "--all-dead", path, "1"),
                         ("usage", "take", "--max-tries", "1", path),
                         ("usage", "dead", "--try", path), ("number or", "remove", path, "1", "x"),
                         ("up to 7d", "configure", "--pause", "8d", path),
                         ("of a semaphore", "configure", "--pause", "1", "/ls/local/slots")]:
        c.refuses(64, said, "queue", *words)
    c.refuses(2, "not found", "queue", "dead", path)
    put(c, path, "a")
    c.chubby("put", path + "/retries", "many")
    assert take(c, path, 1) == "a 1"
    c.refuses(64, "no valid settings", "queue", "take", path)


PRODUCER = """
import sys, chubby
queue = chubby.Client().queue(sys.argv[1])
for job in range(int(sys.argv[2])):
    queue.put(b"%d" % job)
"""
# Both workers note each try in a file. Jobs that end with 13 fail, and those with 57 kill.
IN_PYTHON = """
import contextlib, os, sys, chubby
queue = chubby.Client(lease=2).queue(sys.argv[1], lock_delay=0)
log = open(sys.argv[2], "ab", buffering=0)
while True:
    with contextlib.suppress(ValueError), queue.take() as job:
        log.write(b"%s %d\\n" % (job.data, job.tries))
        if job.data.endswith(b"57"):
            os.kill(os.getpid(), 9)
        if job.data.endswith(b"13"):
            raise ValueError
"""
IN_SHELL = """while :; do "$0" queue take --lease 2 --lock-delay 0 "$1" -- sh -c '
    read -r job; echo "$job $CHUBBY_TRY" >>"$0"
    case $job in *57) kill -9 "$PPID";; *13) exit 1;; esac' "$2"; done"""


@case
def bad_jobs(c):
    """a queue empties although some jobs always fail and some kill their workers"""
    cells.needs_plain_build("Python cannot load the library")
    path, log, env = "/ls/local/mixed", c.path("tries"), {**c.env, **PYTHON}
    programs = [[sys.executable, "-c", IN_PYTHON]] * 2 + [["sh", "-c", IN_SHELL, cells.CHUBBY]] * 2
    c.chubby("queue", "configure", "--max-tries", "2", "--pause", "100ms", path)
    subprocess.run([sys.executable, "-c", PRODUCER, path, str(JOBS)], env=env, check=True)
    workers = [None] * len(programs)

    def is_empty():
        for i, program in enumerate(programs):
            if workers[i] is None or workers[i].poll() is not None:
                workers[i] = subprocess.Popen([*program, path, log], env=env,
                                              stderr=subprocess.DEVNULL, start_new_session=True)
        batches = [x for x in json_of(c, "ls", path)["entries"] if "batch-" in x["name"]]
        return not any(batch["child_count"] for batch in batches)

    try:
        cells.wait_for("the queue to empty", is_empty, 60 + JOBS / 10, 0.2)
    finally:
        for worker in workers:
            if worker.poll() is None:
                os.killpg(worker.pid, signal.SIGKILL)
            worker.wait()
    bad = [job for job in range(JOBS) if job % 100 in (13, 57)]
    assert [int(c.chubby("cat", job["path"]).stdout) for job in jobs(c, path, "dead")] == bad
    with open(log, encoding="ascii") as f:
        tries = collections.Counter(tuple(map(int, line.split())) for line in f)
    print(f"     {JOBS} jobs, {sum(tries.values())} tries, {len(bad)} dead")
    assert set(tries.values()) <= {1}, cases.violated("an attempt was delivered twice")
    assert {job for job, _ in tries} == set(range(JOBS)) and set(tries.values()) == {1}
    assert {number for _, number in tries} == {1, 2}


@case
def mistyped_command(c):
    """a command that does not exist costs no job a try"""
    path = "/ls/local/mistyped"
    put(c, path, "job")
    for command in "no-such-program", "./no-such-program":
        c.refuses(127, command, "queue", "take", path, "--", command)
    assert take(c, path, 0) == "job 1"
