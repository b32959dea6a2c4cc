"""What only the tool has for shards: the supervision of its commands, and what operators see."""
import contextlib
import hashlib
import json
import os
import re
import signal
import subprocess
import sys

from group import Group
from lib import cases, processes
from lib import cell as cells
from lib.cases import case, share

# A command, and a process in a session of its own, that both ignore SIGTERM.
STUBBORN = ("trap '' TERM; setsid sleep 100000 & "
            'echo "begin $CHUBBY_SHARD $CHUBBY_FENCING_TOKEN a $$,$!" >>log; exec sleep 100000')


@share
@contextlib.contextmanager
def cell():
    with cells.Cell(replicas=1) as c:
        yield c


def start(g, script, *options):
    g.workers["a"] = g.spawn("a", [cells.CHUBBY, "shards", *options, g.path, str(g.count), "--",
                                   "sh", "-c", script])
    return g.workers["a"]


def begun(g, count):
    cells.wait_for(f"{count} commands to begin", lambda: len(g.reported("begin")) >= count)
    return g.reported("begin")


def living(*lines):
    return [pid for line in lines for pid in line.more.split(",")
            if not processes.has_ended(int(pid))]


@case
def environment(c):
    """a command gets its shard, the variables of `chubby lock`, no input, and no blocked signal"""
    g = Group(c, 2)
    c.env["CHUBBY_SHARD"] = "outer"
    worker = start(g, 'env >env-$CHUBBY_SHARD; cat; '
                   'grep ^Sig /proc/self/status >sig-$CHUBBY_SHARD; '
                   'echo "begin $CHUBBY_SHARD $CHUBBY_FENCING_TOKEN a -" >>log; exec sleep 100000')
    del c.env["CHUBBY_SHARD"]
    begun(g, 2)
    view = g.view()
    assert re.fullmatch(rf".+-{worker.pid}-[0-9a-f]{{8}}", view["workers"][0]), view
    for k, shard in enumerate(view["shards"]):
        env = dict(re.findall(r"(?m)^CHUBBY_(\w+)=(.*)$", g.get(f"env-{k}")))
        assert (env["SHARD"], env["SHARDS"]) == (str(k), "2") and "SUPERVISOR" not in env, env
        assert env["LOCK_PATH"] == env["FENCE_NAME"] == f"{g.path}/shard-{k}", env
        assert env["FENCING_TOKEN"] == str(shard["token"]), env
        assert env["WITHIN"].endswith(str(shard["holder"]["session"])), env
        c.chubby("check", env["SEQUENCER"])
        masks = {name: int(mask, 16)
                 for name, mask in re.findall(r"(\w+):\t(\w+)", g.get(f"sig-{k}"))}
        assert masks["SigBlk"] == 0 and masks["SigIgn"] & 0x7fffffff == 0, masks
        assert shard["holder"]["command"] == "chubby shards: sh", shard
    # Ctrl-C reaches the whole process group.
    os.killpg(worker.pid, signal.SIGINT)
    assert worker.wait(cases.HANG_S) == 0 and g.view()["unheld"] == 2 and not g.view()["workers"]


@case
def signals(c):
    """other signals reach each command once, whether sent to the worker or to its process group"""
    g = Group(c, 2)
    g.put("work.py", """if True:
        import os, signal
        taken = {signal.SIGUSR1, signal.SIGALRM, signal.SIGRTMAX - 1, signal.SIGRTMAX}
        signal.pthread_sigmask(signal.SIG_BLOCK, taken)
        what, number = "begin", 0
        while True:
            os.write(1, f"{what} {os.environ['CHUBBY_SHARD']} 0 a {number}\\n".encode())
            what, number = "got", int(signal.sigwait(taken))""")
    worker = start(g, f"exec {sys.executable} work.py >>log")
    begun(g, 2)
    expected = []
    # Real-time signals are queued, so a duplicate would be visible.
    for send, number in [(os.kill, signal.SIGUSR1), (os.kill, signal.SIGALRM),
                         (os.killpg, signal.SIGRTMAX - 1), (os.kill, signal.SIGRTMAX)]:
        send(worker.pid, number)
        expected += [(0, number), (1, number)]
        cells.wait_for(f"signal {number}", lambda: sorted(expected) == sorted(
            (line.shard, int(line.more)) for line in g.reported("got")))
    assert len(g.reported("begin")) == 2
    g.leave()


@case
def nothing_survives(c):
    """a lost lock kills what its command has started, and no more; a killed tool kills all"""
    g = Group(c, 3)
    worker = start(g, STUBBORN, "--kill-after", "200ms", "--lock-delay", "0")
    lost, *others = begun(g, 3)
    c.chubby("revoke", "--yes", f"{g.path}/shard-{lost.shard}")
    again = begun(g, 4)[3]
    assert again.shard == lost.shard and not living(lost) and len(living(*others)) == 4
    g.leave()
    assert not living(*g.lines)

    g = Group(c, 3)
    worker = start(g, STUBBORN, "--kill-after", "1h")
    assert len(living(*begun(g, 3))) == 6
    below = processes.descendants(worker.pid)
    worker.kill()
    cells.wait_for("all to be killed", lambda: all(map(processes.has_ended, below)))


@case
def killed_supervisor(c):
    """a shard is not released while anything runs that was below its killed supervisor"""
    g = Group(c, 2)
    # The last process of each line is the supervisor. The tool has a child from the start.
    script = STUBBORN.replace("$$,$!", "$$,$!,$PPID")
    g.workers["a"] = g.spawn("a", ["sh", "-c", 'sleep 100000 & echo $! >older; exec "$@"', "sh",
                                   cells.CHUBBY, "shards", "--kill-after", "0", g.path, "2", "--",
                                   "sh", "-c", script])
    killed, other = begun(g, 2)
    os.kill(int(killed.more.split(",")[-1]), signal.SIGKILL)
    assert begun(g, 3)[2].shard == killed.shard and not living(killed), living(killed)
    assert len(living(other)) == 3 and not processes.has_ended(int(g.get("older")))
    g.leave()
    os.kill(int(g.get("older")), signal.SIGKILL)


@case
def leftovers(c):
    """what a command leaves behind is stopped before the command runs again"""
    g = Group(c, 1)
    start(g, 'sleep 100000 & echo "begin 0 $CHUBBY_FENCING_TOKEN a $!" >>log; exit 127')
    assert not living(begun(g, 2)[0])
    g.wait_said("a", "shard-0: the command has exited with status 127")
    g.leave()


@case
def bystanders(c):
    """stopping a command does not read the other processes of the machine"""
    if not processes.proc(os.getpid(), "io") or not os.path.exists("/proc/thread-self/children"):
        raise cases.Skipped("this kernel does not count reads, or does not name children")
    g = Group(c, 1)
    worker = start(g, 'echo "begin 0 $CHUBBY_FENCING_TOKEN a -" >>log; exec sleep 100000',
                   "--lock-delay", "0")
    others = [subprocess.Popen(["sleep", "100000"]) for _ in range(200)]

    def reads():
        """Those of a child are added when it is collected."""
        return int(re.search(r"syscr: (\d+)", processes.proc(worker.pid, "io"))[1])
    begun(g, 1)
    before = reads()
    c.chubby("revoke", "--yes", f"{g.path}/shard-0")
    begun(g, 2)
    assert reads() - before < len(others), reads() - before
    for other in others:
        other.kill()
        other.wait()
    g.leave()


@case
def refusals(c):
    """wrong usage is refused at once, and a command that cannot be run ends the worker"""
    path = "/ls/local/refused"
    for count in "0", "1025", "many", "":
        c.refuses(64, "from 1 to 1024", "shards", path, count, "--", "true")
    c.refuses(64, "usage", "shards", path, "4")
    c.refuses(64, "usage", "shards", path, "4", "true")
    c.refuses(64, "usage", "shards", path, "--", "true")
    c.refuses(64, "no command", "shards", path, "4", "--")
    for name in "", "a/b", "..", "x" * 101, "a\nb":
        c.refuses(64, "name must be", "shards", "--name", name, path, "4", "--", "true")
    c.refuses(64, "256", "shards", "--address", "x" * 257, path, "4", "--", "true")
    c.refuses(2, "/ls/local/no", "shards", "/ls/local/no/group", "4", "--", "true")
    c.refuses(2, "no group of shards", "shards", path)
    c.refuses(2, "no group of shards", "shard-of", path, "key")
    c.refuses(69, c.loopback(9), "shards", "--timeout", "200ms", path, "4", "--", "true",
              servers=c.loopback(9))
    c.refuses(127, "No such file", "shards", path, "2", "--", "./no-such-program")
    c.refuses(126, "Permission denied", "shards", path, "2", "--", "/etc/passwd")
    c.refuses(64, "has 2 shards, not 4", "shards", path, "4", "--", "true")


@case
def who_has_which(c):
    """the table, its JSON and shard-of show the holders, and the shards that have nobody"""
    g = Group(c, 5)
    start(g, 'echo "begin $CHUBBY_SHARD $CHUBBY_FENCING_TOKEN a -" >>log; exec sleep 100000',
          "--name", "größe", "--address", "db1:80 \033[31m", "--lock-delay", "60")
    tokens = {line.shard: line.token for line in begun(g, 5)}
    key = "order-größe"
    k = int.from_bytes(hashlib.sha256(key.encode()).digest()[:8], "big") % 5
    # A lock further below is no shard of this group.
    c.chubby("mkdir", f"{g.path}/zz")
    c.hold_lock(f"{g.path}/zz/shard-{k}")
    assert c.chubby("shard-of", g.path, key).stdout == f"{k} db1:80 ?[31m\n"
    one = json.loads(c.chubby("shard-of", "--json", g.path, key).stdout)
    assert (one["shard"], one["address"], one["token"]) == (k, "db1:80 \033[31m", tokens[k]), one
    table = c.chubby("shards", g.path).stdout.splitlines()
    print(*table, sep="\n")
    assert table[0] == f"{g.path}: 5 shards, 1 worker; 0 without a holder" and len(table) == 7
    assert re.fullmatch(rf" +{k} +held +db1:80 \?\[31m +\S+ ?\S* +{tokens[k]} +größe", table[2 + k])

    c.chubby("revoke", "--yes", f"{g.path}/shard-{k}")
    r = c.chubby("shards", g.path, check=False)
    assert r.returncode == 1 and "; 1 without a holder" in r.stdout, r
    assert r.stdout.splitlines()[2 + k].split() == [str(k), "lock-delay", "-", "-", "-", "größe"]
    r = c.chubby("shard-of", g.path, key, check=False)
    assert (r.returncode, r.stdout) == (1, f"{k}\n") and "nobody" in r.stderr, r
    g.leave()
    view = g.view()
    assert (view["count"], view["unheld"], view["workers"]) == (5, 5, []), view
    assert view["shards"][k - 1] == {"shard": (k - 1) % 5, "state": "free", "address": None,
                                     "token": None, "holder": None, "assigned": None}, view
