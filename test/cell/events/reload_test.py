"""`chubby watch` and `chubby wait` in the scripts that start and reload a service."""
import json
import os
import select
import signal
import subprocess

from lib import cases
from lib import cell as cells
from lib.cases import case

cases.share(lambda: cells.Cell(replicas=1))


def start(c, *arguments):
    return subprocess.Popen([cells.CHUBBY, *arguments], env=c.env, stdin=subprocess.DEVNULL,
                            stdout=subprocess.PIPE, stderr=subprocess.PIPE, bufsize=0)


def line(p):
    assert select.select([p.stdout], [], [], cases.HANG_S)[0], f"silent: {p.args}"
    return p.stdout.readline().decode().rstrip("\n")


def stop(p):
    p.terminate()
    assert p.wait(cases.HANG_S) == -signal.SIGTERM


@case
def service_started(c):
    """a watch waits for no service that its command has started, however the command ends"""
    path, services = "/ls/local/service", []
    c.chubby("put", path, "exit 137")
    p = start(c, "watch", "--now", path, "--", "sh", "-c",
              'setsid sleep 100 </dev/null >/dev/null 2>&1 & echo $!; eval "$(cat)"')
    try:
        for end in "kill -KILL $$", "exec sleep 100":
            services.append(int(line(p)))
            c.chubby("put", path, end)
        services.append(int(line(p)))
        cells.wait_for("setsid", lambda: os.getsid(services[-1]) == services[-1])
        stop(p)
    finally:
        for pid in services:
            os.kill(pid, signal.SIGKILL)


@case
def reader_gone(c):
    """watch and leader --follow exit in silence when their reader has gone, without a change"""
    c.chubby("put", "/ls/local/value", "1")
    for words in ["watch", "--now", "/ls/local/value"], ["leader", "--follow", "/ls/local/none"]:
        p = start(c, *words)
        line(p)
        p.stdout.close()
        assert (p.wait(cases.HANG_S), p.stderr.read()) == (1, b""), words


@case
def bursts(c):
    """--debounce: one run for a listing and one for a multi, even if reading them takes longer \
than a burst may last"""
    path = "/ls/local/burst"

    def multi(operation, value):
        c.chubby("multi", "-", stdin="".join(
            f"{operation} {path}/{i:02} {value}{i}\n" for i in range(60)))

    c.chubby("mkdir", path)
    multi("create", "first")
    watches = [start(c, "watch", "--now", "--debounce", quiet, path, "--", "sh", "-c",
                     "echo $CHUBBY_CHANGES $CHUBBY_EVENT $CHUBBY_PATH $(cat)")
               for quiet in ("1ms", "200ms")]
    assert [line(p) for p in watches] == [f"61 present {path}/59 first59"] * 2
    multi("write", "second")
    assert [line(p) for p in watches] == [f"60 written {path}/59 second59"] * 2
    c.chubby("rm", f"{path}/07")
    assert [line(p) for p in watches] == [f"1 deleted {path}/07"] * 2
    for p in watches:
        stop(p)
    c.refuses(64, "wants a command", "watch", "--debounce", "1s", path)


@case
def endless_burst(c):
    """--debounce: changes that never pause are applied all the same"""
    p = start(c, "watch", "--debounce", "150ms", "/ls/local/busy", "--", "echo", "ran")
    cells.wait_for("a run", lambda: c.chubby("put", "/ls/local/busy", "x") and select.select(
        [p.stdout], [], [], 0)[0], cases.HANG_S, 0.001)
    assert line(p) == "ran"
    stop(p)


@case
def waits_once(c):
    """wait: exits when the node is there, has the value or is gone, and with 75 at the timeout"""
    path = "/ls/local/later/ready"

    def waiting(*options):
        p = start(c, "wait", *options, path)
        cells.wait_for("its session", lambda: any(s["pid"] == p.pid for s in json.loads(
            c.chubby("sessions", "--json").stdout)["sessions"]))
        return p

    def ends(p, printed):
        assert (p.communicate(timeout=cases.HANG_S), p.returncode) == ((printed, b""), 0), p

    there, value = waiting(), waiting("--value", "yes")
    c.refuses(75, "no such node", "wait", "--timeout", "0", path)
    c.chubby("mkdir", "/ls/local/later")
    c.chubby("put", path, "no")
    ends(there, b"no")
    gone = waiting("--absent")
    r = c.chubby("wait", "--json", "--timeout", "0", "--value", "yes", path, check=False)
    assert r.returncode == 75 and json.loads(r.stdout).items() >= {
        "path": path, "timed_out": True, "exists": True, "contents": "no"}.items(), r
    r = cells.briefly(lambda t: c.chubby("wait", "--absent", "--timeout", t, path, check=False))
    assert r.returncode == 75 and "still there" in r.stderr, r
    assert value.poll() is None
    c.chubby("put", path, stdin="yes\n")
    ends(value, b"")
    assert c.chubby("wait", "--timeout", "0", path).stdout == "yes\n"
    assert gone.poll() is None
    c.chubby("rm", path)
    ends(gone, b"")
    assert c.chubby("wait", "/ls/local/later").stdout == ""
    c.refuses(1, "directory", "wait", "--value", "x", "/ls/local/later")
    c.refuses(64, "cannot be combined", "wait", "--value", "x", "--absent", path)
