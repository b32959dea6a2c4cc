"""What an operation costs, in numbers that no load on the machine can change: log writes, commits,
messages, bytes; allocations and instructions of the layers that the master's thread runs for it.
Times are for test/bench/run.
"""
import contextlib
import json
import os
import re
import subprocess
import tempfile
import time

from lib import cases
from lib import cell as cells
from lib.cases import case
from lib.http_gateway import HttpGateway

COSTS = os.path.join(cells.BUILD, "test", "bench", "costs")
SESSION_COSTS = os.path.join(cells.BUILD, "test", "bench", "session_costs")
CANCELLATIONS = os.path.join(cells.BUILD, "test", "cell", "cancellations")
# A pair is an acquire and a release.
PAIRS = 1000
WAITERS = cases.option("waiters", 20000, nightly=50000, release=50000)
# Heartbeats with their answers, gossip: whatever clients do.
IDLE_FRAMES_A_SECOND = 120
USUAL_HEARTBEAT = ("--heartbeat-ms", "100")


@cases.share
@contextlib.contextmanager
def plain_build():
    cells.needs_plain_build("have costs of their own")
    yield


def counted(c):
    """What all replicas together have counted, by name."""
    c.settle()
    sums = {}
    for i in c.first_machines():
        for name, value in c.metrics(i).items():
            sums[name] = sums.get(name, 0) + value
    return sums


def load(c, work, clients, repeats):
    """What each operation cost, of a replica or of all, without what time itself costs."""
    before, began = counted(c), time.monotonic()
    r = subprocess.run([cells.DRIVER, "load", "--peer", "chubby", "--servers", c.servers,
                        "--prefix", f"{work}-{clients}", "--work", work, "--clients", str(clients),
                        "--repeats", str(repeats)],
                       capture_output=True, text=True, timeout=200,
                       env=dict(os.environ, GRPC_VERBOSITY="NONE"))
    assert r.returncode == 0, r.stderr
    calls = 2 * json.loads(r.stdout)["count"]
    after, seconds = counted(c), time.monotonic() - began
    change = {name: after[name] - before.get(name, 0) for name in after}
    frames = change["peer_frames_sent_total"] - IDLE_FRAMES_A_SECOND * seconds
    costs = {"rows": change["log_rows_total"] / calls / c.replicas,
             "commits": change["log_commits_total"] / calls / c.replicas,
             "frames": frames / calls,
             "all frames": change["peer_frames_sent_total"] / calls,
             "bytes": change["peer_bytes_sent_total"] / calls}
    print("     " + ", ".join(f"{name} {value:.2f}" for name, value in costs.items()))
    return costs


@case
def one_client():
    """an operation of one client is one log write, and one commit of a replica at most"""
    with cells.Cell(options=USUAL_HEARTBEAT) as c:
        costs = load(c, "pair", 1, PAIRS)
        assert 0.95 <= costs["rows"] <= 1.05, costs
        assert costs["commits"] <= 1.1, costs
        # An accept and its answer for each of the others, and what tells them that it is chosen.
        assert costs["frames"] <= 10, costs
        # Each frame with accepts also has the master's record of acknowledgements.
        assert costs["bytes"] <= 900 + 125 * costs["all frames"], costs


@case
def many_clients():
    """those of 64 clients share commits and messages: at most 0.15 commits each"""
    with cells.Cell(options=USUAL_HEARTBEAT) as c:
        costs = load(c, "pair", 64, 10 * PAIRS)
        assert costs["rows"] <= 0.15 and costs["commits"] <= 0.15, costs
        assert costs["frames"] <= 1.2, costs


@case
def handoffs():
    """a lock that goes from hand to hand costs one log write for its release and its next owner"""
    with cells.Cell(options=USUAL_HEARTBEAT) as c:
        costs = load(c, "handoff", 8, PAIRS)
        assert costs["rows"] <= 1.05, costs


def per_key(work):
    with cells.Cell(replicas=1) as c:
        said = subprocess.run([os.path.join(cells.BUILD, "test", "cell", "per_key"), work],
                              env=c.env, capture_output=True, text=True, timeout=200, check=True)
    print("    ", *said.stdout.split())
    return [float(word) for word in said.stdout.split()]


@case
def ephemeral_locks():
    """an ephemeral lock and its release are two requests and two entries, contended or not"""
    costs = per_key("costs")
    assert len(costs) == 4 and all(2 <= cost <= 2.1 for cost in costs), costs


@case
def ephemeral_names():
    """the memory of a client does not grow with the number of names that it has locked"""
    assert per_key("memory")[0] < 32000  # half of the smallest allocation for each name


@case
def claims():
    """an uncontended claim, its extension and its release are one log entry each"""
    with cells.Cell(replicas=1) as c, HttpGateway(c) as gateway:
        def http(method, **query):
            return lambda path: gateway.call(method, path, id="run", **query)[0] == 200

        def tool(*words):
            return lambda path: c.chubby(*words, "--id", "run", path).returncode == 0

        def revision():
            return c.status()["replicas"][0]["revision"]

        def is_log_idle():
            first = revision()
            time.sleep(1.5)
            return revision() == first

        count = 20
        for step, call in enumerate([
                http("PUT", life="1h", ephemeral="true"), http("PATCH", life="2h"), http("DELETE"),
                http("PUT", life="1h", wait="10s"), http("DELETE"),
                tool("claim", "--for", "1h"), tool("extend", "--for", "2h"), tool("release")]):
            began, before = time.monotonic(), revision()
            assert all(call(f"/ls/local/key-{i}") for i in range(count))
            entries = revision() - before
            # The claim clock may add an entry per second.
            assert count <= entries <= count + 2 + time.monotonic() - began, (step, entries)
        cells.wait_for("the claim clock to stop with the last claim", is_log_idle)


@case
def large_values():
    """a value of 100 KiB is written twice by each replica: to the write-ahead log, and in its place

    It costs nothing more when it leaves the log."""
    size, writes = 100 << 10, 1600
    with cells.Cell(options=["--keep-slots", "100"]) as c:
        def written():
            bytes_of = 0
            for i in range(1, c.replicas + 1):
                with open(f"/proc/{c.pid(i)}/io", encoding="utf-8") as f:
                    bytes_of += int(re.search(r"^write_bytes: (\d+)", f.read(), re.M).group(1))
            return bytes_of

        def write(prefix, repeats):
            subprocess.run([cells.DRIVER, "load", "--peer", "chubby", "--servers", c.servers,
                            "--prefix", prefix, "--work", "write", "--clients", "8", "--size",
                            str(size), "--repeats", str(repeats)], check=True,
                           stdout=subprocess.DEVNULL,
                           timeout=200, env=dict(os.environ, GRPC_VERBOSITY="NONE"))
            c.settle()

        write("fill", 400)
        before = written()
        write("large", writes)
        times = (written() - before) / writes / c.replicas / size
    print(f"     {times:.2f} times its size")
    assert 1.9 < times <= 2.8, times


def instructions_of(function, *command):
    """What the function executes in a run of the command, with all that it calls."""
    cases.needs("valgrind")
    # Meson has malloc() fill what it gives, for its tests.
    env = {k: v for k, v in os.environ.items() if k != "MALLOC_PERTURB_"}
    with tempfile.TemporaryDirectory() as directory:
        r = subprocess.run(["valgrind", "--tool=callgrind", f"--toggle-collect={function}",
                            f"--callgrind-out-file={directory}/out", *map(str, command)],
                           capture_output=True, text=True, timeout=200, check=True, env=env)
    return int(re.search(r"Collected : (\d+)", r.stderr).group(1))


@case
def waiting_calls():
    """a client's operation costs the same, whether 10 of its calls wait for locks or 50,000"""
    few, many = (instructions_of("operations", SESSION_COSTS, waiters, 500) / 500
                 for waiters in (10, 50000))
    print(f"     {few:.0f} and {many:.0f} instructions")
    assert 1000 < many <= 1.5 * few, (few, many)


@case
def cancellations():
    """cancelling ten times as many waiters of a lock in random order costs at most 15 times more"""
    few, many = (instructions_of("cancel_all", CANCELLATIONS, waiters)
                 for waiters in (WAITERS // 10, WAITERS))
    print(f"     {few} and {many} instructions")
    assert 5 * few < many <= 15 * few, (few, many)


@case
def long_queue():
    """replicas do not save the queue of a lock again for each hand-over, however long it is"""
    path, clients = "queue", 25000
    with cells.Cell() as c:
        p = subprocess.Popen([cells.DRIVER, "waiters", "--peer", "chubby", "--servers", c.servers,
                              "--prefix", path, "--clients", str(clients), "--sharing", "250"],
                             stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                             env=dict(os.environ, GRPC_VERBOSITY="NONE"))

        def tell(word):
            p.stdin.write(word + "\n")
            p.stdin.flush()
            return json.loads(p.stdout.readline())["grants"]

        def waiters():
            r = c.chubby("stat", "--json", f"/ls/local/{path}", check=False)
            return json.loads(r.stdout)["lock_waiters"] if r.returncode == 0 else 0

        try:
            p.stdout.readline()  # all have a session
            cells.wait_for("the queue to stand", lambda: waiters() == clients - 1, 120, 0.2)
            before, began = counted(c), time.monotonic()
            tell("go")
            cells.wait_for("hand-overs", lambda: tell("") > PAIRS, 120, 0.1)
            tell("stay")
            after, seconds = counted(c), time.monotonic() - began
        finally:
            p.kill()
            p.communicate()
    saves = (after["state_commits_total"] - before["state_commits_total"]) / c.replicas
    print(f"     {saves:.1f} saves of a replica in {seconds:.1f} s")
    assert saves <= seconds + 2, saves


@case
def own_layers():
    """the layers of the master's thread allocate no more than they did"""
    # Meson has malloc() fill what it gives, for its tests.
    env = {k: v for k, v in os.environ.items() if k != "MALLOC_PERTURB_"}
    r = subprocess.run([COSTS, str(PAIRS)], capture_output=True, text=True, timeout=60, check=True,
                       env=env)
    allocations = float(r.stdout.split()[0])
    print(f"     {allocations} allocations a pair")
    assert allocations <= 16, allocations


@case
def own_instructions():
    """the same layers compute no more than they did"""
    instructions = instructions_of("pairs", COSTS, PAIRS) / PAIRS
    print(f"     {instructions:.0f} instructions a pair")
    assert 10000 < instructions <= 70000, instructions
