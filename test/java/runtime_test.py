"""The Java client in a JVM with little CPU time, a full heap, a stepped clock, or old addresses."""
import contextlib
import pathlib
import select
import shlex
import socket
import struct
import subprocess

from lib import cases, java
from lib import cell as cells
from lib.cases import case, long_case

ISOLATED = ["unshare", "--mount", "--net", "--pid", "--fork", "--mount-proc", "--kill-child"]


def run(c, words, timeout_s=300):
    r = subprocess.run(words, env=dict(c.env, CHUBBY_TIMEOUT=str(3 * cases.HANG_S)), cwd=c.data,
                       capture_output=True, text=True, timeout=timeout_s, check=False)
    assert r.returncode == 0, r.stdout + r.stderr[-8000:]
    return r.stdout.splitlines()


def fill_heap(rounds, threads):
    program, *words = java.command("chubby.programs.FullHeap")
    with cells.Cell(1) as c:
        said = run(c, [program, "-Xmx24m", *words, str(rounds), str(threads)], 300 + 30 * rounds)
        assert len(said) == rounds, said


@case
def full_heap():
    """after a full heap, the client agrees with the cell about its lock, and a waiter gets it"""
    fill_heap(1, 0)


@long_case
def tight_heap():
    """an action of whenLost() waits for memory, instead of failing unnoticed"""
    program, *words = java.command("chubby.TightHeap")
    with cells.Cell(1) as c:
        assert run(c, [program, "-Xmx24m", *words]) == ["notified"]


@long_case
def full_heap_under_load():
    """a heap that fills up in the middle of calls leaves no lock or thread stuck"""
    fill_heap(10, 4)


@case
def dead_servers():
    """retries of dead servers do not starve the others, however slowly the JVM connects"""
    program, *words = java.command("chubby.programs.Driver")
    with cells.Cell(1, tls=True) as c, contextlib.ExitStack() as stack:
        dead = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(5)]
        servers = ",".join(f"127.0.0.1:{s.getsockname()[1]}" for s in dead)
        # In the interpreter, reading the key takes longer than the backoff after a failure.
        driver = stack.enter_context(subprocess.Popen(
            [program, "-Xint", *words], stdin=subprocess.PIPE, stdout=subprocess.DEVNULL,
            env=dict(c.env, CHUBBY_SERVERS=servers, LEASE_MS="12000"), text=True))
        stack.callback(driver.kill)
        print("lock a /ls/local/job", file=driver.stdin, flush=True)
        tried = []
        while len(set(tried)) < len(dead):
            ready = select.select(dead, [], [], 6 * cases.HANG_S)[0]
            assert ready, f"the client stopped connecting after {tried}"
            for server in ready:
                server.accept()[0].close()
                tried.append(dead.index(server))
            assert len(tried) <= 2 * len(dead), f"the order of connections was {tried}"


@case
def stepped_clock():
    """a holder keeps its lock when the wall clock is set forward by more than the lease"""
    with cells.Cell(1) as c:
        # By default this shim leaves /proc/uptime alone, so a JVM sees its sleep as a step.
        subprocess.run(["cc", "-shared", "-fPIC", "-D_GNU_SOURCE", "-o", c.path("shim.so"),
                        f"{cells.TOP}/test/conformance/sleep_shim.c"], check=True)
        with open(c.path("step"), "w+b", buffering=0) as step:
            step.write(struct.pack("q", 0))
            env = dict(c.env, LD_PRELOAD=c.path("shim.so"), SLEEP_SHIM_FILE=step.name,
                       LEASE_MS="50000", CHUBBY_TIMEOUT=str(3 * cases.HANG_S))
            with subprocess.Popen(java.command("chubby.programs.Driver"), stdin=subprocess.PIPE,
                                  stdout=subprocess.PIPE, env=env, text=True) as driver:
                print("lock a /ls/local/job", file=driver.stdin, flush=True)
                assert "granted" in driver.stdout.readline() + driver.stdout.readline()
                step.seek(0)
                step.write(struct.pack("q", 55))
                print("held a", file=driver.stdin, flush=True)
                assert (said := driver.stdout.readline()) == "a held true\n", said


@case
def moved_server():
    """names in DNS and /etc/hosts lead to their new address, and the certificate must list them"""
    cases.needs("ip")
    cases.needs_permission(*ISOLATED)
    certified = ["replica.cell.test", "shop_chubby", "n1", "listed"]
    others = ["stranger", "other_chubby"]
    files = {"hosts": "", "nsswitch.conf": "hosts: files dns\n",
             "resolv.conf": "nameserver 127.0.0.1\nsearch other.test cell.test\n"}
    command = java.command("chubby.programs.MovedServer")
    with cells.Cell(1, tls=True, by_hand=True, started=False) as c:
        c.certificate("named", "replica", "1", ",".join(["127.0.0.1", *certified]))
        script = "ip link set lo up; "
        for name, text in files.items():
            pathlib.Path(c.path(name)).write_text(text, "utf-8")
            script += f"mount --bind {name} /etc/{name}; "
        script += shlex.join([cells.CHUBBYD, "run", "--data", c.directory(1), *c.common_options(),
                              *c.tls_options("named")]) + ' >&2 & "$@"'
        said = run(c, [*ISOLATED, "sh", "-ec", script, "sh", *command, "hosts",
                       c.clients_at(1).rpartition(":")[2], *certified, *others])
        assert said == ["ok"] * len(certified) + ["UNAUTHENTICATED"] * len(others), said
