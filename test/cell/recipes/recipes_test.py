"""The recipes, from the command line and from C, and `chubby watch` and `chubby revoke`.

usage: test/cell/run recipes [--seconds N] [--seed N] [--under COMMAND] [CASE...]

--seconds and --seed are those of the storm; from 60 seconds on it is the long form. --under runs
the C program under a tool like valgrind.
"""
import contextlib
import json
import os
import pty
import re
import select
import shlex
import signal
import subprocess
import time

import job_storm
from lib import cases
from lib import cell as cells
from lib.cases import case

PROGRAM = os.path.join(cells.BUILD, "test", "cell", "recipes")
SECONDS = cases.option("seconds", 5)
UNDER = cases.option("under", "")
PATIENCE_S = 50  # less than the minute after which a wait looks again without an event


class Process:
    def __init__(self, env, words, stdin=subprocess.PIPE):
        self.p = subprocess.Popen(words, env=env, stdin=stdin, stdout=subprocess.PIPE,
                                  stderr=subprocess.PIPE, bufsize=0, start_new_session=True)

    def line(self):
        assert select.select([self.p.stdout], [], [], PATIENCE_S)[0], f"silent: {self.p.args}"
        line = self.p.stdout.readline().decode()
        assert line, f"{self.p.args} has ended: {self.p.stderr.read()}"
        return line[:-1]

    def until(self, last):
        """The lines before this one."""
        return list(iter(self.line, last))

    def tell(self, line=""):
        self.p.stdin.write(line.encode() + b"\n")

    def signal(self, number):
        os.killpg(self.p.pid, number)

    def end(self, status=0, seconds=PATIENCE_S):
        out, err = self.p.communicate(timeout=seconds)
        assert self.p.returncode == status, f"{self.p.args}: {self.p.returncode}: {out} {err}"
        return out.decode() + err.decode()


def one_replica():
    return cells.Cell(1)


def three_replicas():
    """Failovers must be quick beside the short leases of the sessions here."""
    return cells.Cell(3, lease_ms=cells.SHORT_LEASE_MS)


def begin(c, *arguments, program=(cells.CHUBBY,), **more):
    return Process(c.env, [*program, *arguments], **more)


def from_c(c, name):
    return begin(c, name, program=[*shlex.split(UNDER), PROGRAM])


def json_of(c, *arguments):
    return json.loads(c.chubby("--json", *arguments, check=False).stdout)


def await_line(c, path, count):
    cells.wait_for(f"{count} to wait in the line of {path}", lambda: len(c.line(path)) == count,
                   PATIENCE_S)


def await_lock(c, path, holders, waiters):
    cells.wait_for(f"{holders} to hold {path}, and {waiters} to wait", lambda: sum(
        (len(x["holders"]), x["waiter_count"]) == (holders, waiters)
        for x in c.locks(path)), PATIENCE_S)


def await_arrivals(c, path, count):
    cells.wait_for(f"{count} at {path}", lambda: c.chubby(
        "ls", path, check=False).stdout.count("waiter-") == count, PATIENCE_S)


def is_long():
    return SECONDS >= 60


def stays(what):
    """A command that prints, and ends with the status that it is told."""
    return ["--", "sh", "-c", f'echo "{what}"; read -r status; exit "$status"']


@case
def election():
    """an election: followers see each leader, over a failover, and never a dead or deposed one"""
    path = "/ls/local/e"
    with three_replicas() as c:
        c.refuses(1, "nobody leads", "leader", path)
        follower = begin(c, "leader", "--follow", path)
        assert follower.line() == ""
        a = begin(c, "elect", "--lock-delay", "0", "--address", "a\x1b[2J", path, *stays("a"))
        assert a.line() == "a" and follower.line() == "a?[2J"
        assert json_of(c, "leader", path)["address"] == "a\x1b[2J"
        c.refuses(75, "another candidate leads", "elect", "--try", path, "true")
        r = c.briefly("elect", "-E", "7", path, "true")
        assert r.returncode == 7 and "timed out" in r.stderr, r
        b = begin(c, "elect", "--address", "b", path, *stays("$CHUBBY_FENCING_TOKEN"))
        await_lock(c, path, 1, 1)
        c.fail_over()
        c.chubby("revoke", "--yes", "--reason", "it is slow", path)
        assert "revoked it: it is slow" in a.p.stderr.readline().decode()
        a.p.wait(PATIENCE_S)
        a.end(76)
        assert set(follower.until("b")) <= {""}
        assert json_of(c, "leader", path) == {"path": path, "address": "b", "token": int(b.line())}
        b.tell("5")
        b.end(5)
        assert follower.line() == ""
        # The address is gone with the session, while the lock-delay still keeps others out.
        dying = begin(c, "elect", "--lease", "3", "--lock-delay", "60", "--address", "c", path)
        assert follower.line() == "c"
        dying.signal(signal.SIGKILL)
        assert follower.line() == ""
        assert json_of(c, "leader", path) == {"path": path, "address": None, "token": None}


@case
def semaphore():
    """a semaphore: N are inside, others follow in order, and nobody brings another N"""
    path = "/ls/local/s"
    with three_replicas() as c:
        def user(*more):
            return begin(c, "lock", "--slots", "2", *more, path,
                           *stays("$CHUBBY_SLOT $CHUBBY_LOCK_PATH $CHUBBY_FENCING_TOKEN"))
        first = user()
        slot, lock, token = first.line().split()
        assert (slot, lock) == ("1", path + "/slot-1")
        second = user()
        assert second.line().startswith("2 ")
        c.refuses(75, "all slots are taken", "lock", "--slots", "2", "--try", path, "true")
        c.refuses(64, "is 2, not 3", "lock", "--slots", "3", path, "true")
        c.refuses(1, "slots", "rm", "-r", path)
        c.refuses(64, "is 2, not 3", "lock", "--slots", "3", path, "true")
        third = user()
        await_line(c, path, 1)
        c.fail_over()
        # This one dies while it waits, and must not leave its lock-delay on the slot.
        dying = user("--lease", "3", "--lock-delay", "60")
        await_line(c, path, 2)
        # It is stopped, so that it cannot overtake a waiter that the failover has delayed.
        dying.signal(signal.SIGSTOP)
        first.tell("0")
        first.end()
        slot, _, later = third.line().split()
        assert slot == "1" and int(later) > int(token)
        dying.signal(signal.SIGKILL)
        second.tell("0")
        second.end()
        last = user()
        assert last.line().startswith("2 ")
        await_line(c, path, 0)
        waiting = user()
        await_line(c, path, 1)
        waiting.p.terminate()
        waiting.end(-signal.SIGTERM)
        for p in third, last:
            p.tell("0")
            p.end()


@case
def queue():
    """a queue: a job stays until a command succeeds, and comes back from a worker that dies"""
    path = "/ls/local/q"
    with three_replicas() as c:
        def worker(*more):
            return begin(c, "queue", "take", *more, path, "--", "sh", "-c",
                           'echo "$(cat) $CHUBBY_FENCING_TOKEN"; exec sleep 600')
        c.refuses(2, "not found (`chubby queue put` makes", "queue", "list", path)
        c.refuses(64, "with `chubby queue configure`", "queue", "take", "--max-tries", "3", path)
        c.refuses(64, "PATH VALUE|- (chubby help", "queue", "put", path)
        c.refuses(75, "no job is free", "queue", "take", "--try", path)
        idle = begin(c, "queue", "take", path, "--", "sh", "-c", 'cat; echo " $CHUBBY_JOB"')
        await_line(c, path, 1)
        # The worker would create the directory again, without its ACL.
        c.refuses(1, "workers wait", "rm", "-r", path)
        c.refuses(1, "clients wait", "rm", path)
        c.fail_over()
        number = json_of(c, "queue", "put", path, "-5")["job"]
        assert idle.end() == f"-5 {number}\n"
        c.chubby("queue", "put", path, "-", stdin="a\0b")
        c.chubby("queue", "put", path, "second")
        c.refuses(3, "", "queue", "take", path, "--", "sh", "-c", "exit 3")
        c.refuses(127, "no-such-program", "queue", "take", path, "--", "no-such-program")
        assert json_of(c, "queue", "take", path)["contents"] == "a\0b"
        dying = worker("--lease", "3", "--lock-delay", "500ms")
        job, token = dying.line().split()
        [listed] = json_of(c, "queue", "list", path)["jobs"]
        assert job == "second" and listed["taken"] and listed["size_bytes"] == 6, listed
        assert re.fullmatch(rf"taken +\S+ +6 {listed['path']}\n",
                            c.chubby("queue", "list", path).stdout)
        heir = worker("--lock-delay", "0")
        await_line(c, path, 1)
        dying.signal(signal.SIGKILL)
        job, later = heir.line().split()
        assert job == "second" and int(later) > int(token)
        last = begin(c, "queue", "take", path)
        await_line(c, path, 1)
        c.chubby("revoke", "--yes", listed["path"])
        heir.end(76)
        assert last.end() == "second"
        assert json_of(c, "queue", "list", path)["jobs"] == []


@case
def stopped_worker():
    """a job goes back if its worker was told to stop, even if the command then ends with 0"""
    path = "/ls/local/q"
    with one_replica() as c:
        def worker():
            p = begin(c, "queue", "take", path, "--", "sh", "-c",
                        'trap "echo told" TERM; trap "exit 0" USR1; echo in; '
                        'for i in $(seq 1000); do sleep 0.05; done; exit 1')
            assert p.line() == "in"
            return p
        c.chubby("queue", "put", path, "job")
        p = worker()
        p.p.terminate()
        assert p.line() == "told"
        p.p.send_signal(signal.SIGUSR1)
        assert "goes back" in p.end(-signal.SIGTERM)
        assert [job["taken"] for job in json_of(c, "queue", "list", path)["jobs"]] == [False]
        # SIGUSR1 alone does not ask a program to end.
        p = worker()
        p.p.send_signal(signal.SIGUSR1)
        p.end()
        assert json_of(c, "queue", "list", path)["jobs"] == []


@case
def nesting():
    """a recipe below a command that holds what it needs says so, and does not wait in silence"""
    with one_replica() as c:
        one = ["lock", "--slots", "1", "/ls/local/one", "--"]
        two = ["lock", "--slots", "2", "/ls/local/two", "--"]
        elect = ["elect", "/ls/local/e", "--"]
        take = ["queue", "take", "/ls/local/q", "--"]
        c.chubby("mkdir", "/ls/local/q")
        for outer, inner in [(one, one), ([*two, cells.CHUBBY, *two], two), (elect, elect),
                             (["lock", "/ls/local/one", "--"], one),
                             (["lock", "/ls/local/q", "--"], take)]:
            c.refuses(64, "neither would ever go on", *outer, cells.CHUBBY, *inner, "true")
        assert c.chubby(*two, cells.CHUBBY, *two, "true").stderr == ""
        p = begin(c, *one, cells.CHUBBY, "lock", "--timeout", "10m", *one[1:], "true")
        assert b"only when that one has exited" in p.p.stderr.readline()
        p.p.terminate()
        p.end(-signal.SIGTERM)


@case
def revoked_number():
    """a semaphore gets no other N while a user is inside, even if its file `slots` is removed"""
    path = "/ls/local/s"
    with one_replica() as c:
        def user():
            return begin(c, "lock", "--slots", "1", "--lock-delay", "0", path, *stays("in"))
        inside = user()
        inside.line()
        waiting = user()
        await_line(c, path, 1)
        c.chubby("revoke", "--yes", path + "/slots")
        c.refuses(1, "slot-1 stays", "rm", "-r", path)
        c.refuses(1, "slot-1 is in use", "lock", "--slots", "2", "--try", path, "true")
        inside.tell("0")
        inside.end()
        assert "was removed" in waiting.end(76)
        c.chubby("lock", "--slots", "2", path, "true")


@case
def barrier():
    """a barrier: the dead and those who left do not count, the stopped miss nothing"""
    path = "/ls/local/b"
    with three_replicas() as c:
        stopped = begin(c, "barrier", "--lease", "60", path, "3")
        dying = begin(c, "barrier", "--lease", "3", path, "3")
        await_arrivals(c, path, 2)
        c.refuses(64, "for 3 participants, not 4", "barrier", path, "4")
        dying.signal(signal.SIGKILL)
        await_arrivals(c, path, 1)
        assert json.loads(c.briefly("barrier", "--json", path, "3").stdout)["opened"] is False
        interrupted = begin(c, "barrier", path, "3")
        await_arrivals(c, path, 2)
        interrupted.p.terminate()
        interrupted.end(-signal.SIGTERM)
        c.refuses(75, "fewer than 3", "barrier", "--timeout", "0", path, "3")
        second = begin(c, "barrier", path, "3")
        await_arrivals(c, path, 2)
        c.fail_over()
        assert second.p.poll() is None and stopped.p.poll() is None
        stopped.signal(signal.SIGSTOP)
        assert json_of(c, "barrier", path, "3") == {"path": path, "count": 3, "opened": True}
        second.end()
        for count in 3, 2:
            for p in [begin(c, "barrier", path, str(count)) for _ in range(2 * count)]:
                p.end()
        stopped.signal(signal.SIGCONT)
        stopped.end()


@case
def reloading():
    """configuration: C and a command get the newest contents, over deletion and a failover"""
    path = "/ls/local/data"
    with three_replicas() as c:
        c.chubby("put", path, "one")
        program = from_c(c, "data")
        command = begin(c, "watch", "--now", path, "--", "sh", "-c",
                          'echo "$CHUBBY_EVENT $(cat)"; exit 1')
        assert (program.line(), command.line()) == ("one", "present one")
        c.chubby("rm", path)
        assert (program.line(), command.line()) == ("none", "deleted ")
        c.fail_over()
        c.chubby("put", path, "two")
        assert program.line() == "two"
        # A master that was started again may not know the changes, and then the state is told.
        line = command.line()
        assert line in ("created two", "present two"), line
        c.chubby("put", path, "last")
        assert program.end() == "last\n"
        assert command.line() == "written last"
        command.p.terminate()
        assert "status 1; the next change runs it again" in command.end(-signal.SIGTERM)


@case
def watching():
    """chubby watch shows or counts each change, ends on the last one, and passes signals on"""
    with one_replica() as c:
        c.chubby("multi", "mkdir", "/ls/local/w", "create", "/ls/local/w/n", "0",
                 "mkdir", "/ls/local/w/d", "create", "/ls/local/w/d/deep", "x")
        w = begin(c, "watch", "--now", "--json", "/ls/local/w")
        assert [json.loads(w.line())["path"][9:] for _ in range(3)] == ["/w", "/w/d", "/w/n"]
        writer = begin(c, "-ec", 'for i in $(seq 100); do "$0" multi write /ls/local/w/n "$i" '
                         'create /ls/local/w/t x delete /ls/local/w/t; done; '
                         '"$0" mkdir /ls/local/w/end', cells.CHUBBY, program=["sh"])
        lines = list(iter(lambda: (x := json.loads(w.line()))["path"][-3:] != "end" and x, False))
        writer.end()
        for name, changes in ("n", 100), ("t", 200):
            own = [x for x in lines if x["path"] == "/ls/local/w/" + name]
            assert sum(1 + x["missed"] for x in own) == changes, own
            assert own[-1].get("contents") == "100" or own[-1]["event"] == "deleted", own[-1]
        trapping = begin(c, "watch", "--now", "/ls/local/w/n", "--", "sh", "-c",
                           'trap "echo told; exit" TERM; cat; echo; while :; do sleep 0.05; done')
        assert trapping.line() == "100"
        trapping.p.terminate()
        assert trapping.end(-signal.SIGTERM) == "told\n"
        c.refuses(127, "no-such-program", "watch", "--now", "/ls/local/w/n", "--",
                  "no-such-program")


@case
def revoking():
    """chubby revoke asks, and takes the lock only from the holder that it has shown"""
    path = "/ls/local/r"
    with one_replica() as c, contextlib.ExitStack() as terminals:
        def asked():
            keyboard, terminal = pty.openpty()
            for fd in keyboard, terminal:
                terminals.callback(os.close, fd)
            p = begin(c, "revoke", path, stdin=terminal)
            assert b"is held by pid" in p.p.stderr.readline()
            return p, keyboard
        first = begin(c, "lock", path, *stays("in"))
        first.line()
        second = begin(c, "lock", path, "--", "sh", "-c", "echo in; exec sleep 600")
        p, keyboard = asked()
        os.write(keyboard, b"n\n")
        assert "nothing was changed" in p.end(1)
        p, keyboard = asked()
        first.tell("0")
        second.line()
        os.write(keyboard, b"y\n")
        assert "meanwhile" in p.end(1)
        p, keyboard = asked()
        os.write(keyboard, b"y\n")
        p.end()
        assert "revoked it" in second.end(76)
        c.refuses(1, "", "revoke", "--yes", "--json", path)


@cases.long_case
def patience():
    """waiters still hear after minutes of silence, and after minutes without a cell"""
    with one_replica() as idle, one_replica() as away:
        listeners = {}
        for c in idle, away:
            listeners[c] = (begin(c, "leader", "--follow", "/ls/local/e"), from_c(c, "data"),
                            begin(c, "watch", "--now", "/ls/local/data"))
            c.chubby("put", "/ls/local/data", "one")
            assert listeners[c][0].line() == "" and listeners[c][1].until("one") in ([], ["none"])
            assert listeners[c][2].line().endswith(" one")
        worker = begin(idle, "queue", "take", "/ls/local/q")
        participant = begin(idle, "barrier", "/ls/local/b", "2")
        away.pause(1)
        # This is longer than a held call, the life of an idle session, and the grace period.
        until = time.monotonic() + 130
        cells.wait_for("the silence to end", lambda: time.monotonic() > until, 140, 1)
        away.resume(1)
        for c, (follower, program, watch) in listeners.items():
            c.wait_master()
            if c is away:
                assert program.line() == "trouble"
            begin(c, "elect", "--address", "late", "/ls/local/e")
            c.chubby("put", "/ls/local/data", "last")
            assert follower.line() == "late" and watch.line().endswith(" last")
            assert program.end() in ("last\n", "one\nlast\n")
        idle.chubby("queue", "put", "/ls/local/q", "late")
        idle.chubby("barrier", "/ls/local/b", "2")
        assert (worker.end(), participant.end()) == ("late", "")


@case
def words():
    """wrong words are refused with advice; completion; numbered nodes of chubby multi"""
    with one_replica() as c:
        c.chubby("put", "/ls/local/file", "x")
        for said, *arguments in [
                ("1 to 256", "lock", "--slots", "0", "/ls/local/x", "true"),
                ("combined", "lock", "--slots", "2", "--shared", "/ls/local/x", "true"),
                ("1 to 1024", "elect", "--address", "", "/ls/local/x", "true"),
                ("1 to 1000", "barrier", "/ls/local/x", "many"),
                ("put, take or list", "queue", "pop", "/ls/local/x"),
                ("usage", "queue", "put", "/ls/local/x"),
                ("usage", "queue", "put", "--try", "/ls/local/x", "job"),
                ("usage", "queue", "take", "/ls/local/x", "true"),
                ("no command", "queue", "take", "/ls/local/x", "--"),
                ("no command", "watch", "/ls/local/x", "/ls/local/y", "--"),
                ("255 bytes", "revoke", "--yes", "--reason", "x" * 256, "/ls/local/x"),
                ("path", "barrier", "nowhere", "2")]:
            c.refuses(64, said, *arguments)
        for path, status, said in ("file", 1, "take another path"), ("no/x", 2, "mkdir -p"):
            path = "/ls/local/" + path
            c.refuses(status, said, "elect", path, "true")
            c.refuses(status, said, "lock", "--slots", "2", path, "true")
            c.refuses(status, said, "queue", "put", path, "job")
            c.refuses(status, said, "barrier", path, "1")
        c.chubby("lock", "--slots", "2", "/ls/local/s", "true")
        c.chubby("barrier", "/ls/local/b", "1")
        for status, said, *arguments in [
                (64, "the cell's root", "queue", "put", "/ls/local", "job"),
                (64, "the cell's root", "barrier", "/ls/local", "1"),
                (64, "of a semaphore", "queue", "put", "/ls/local/s", "job"),
                (64, "of a barrier", "queue", "put", "/ls/local/b", "job"),
                (2, "/ls/local/none: not found", "revoke", "--yes", "/ls/local/none"),
                (64, "begin after the slash", "multi", "create-numbered", "/ls/local/s/", "x"),
                (1, "this is a file", "leader", "/ls/local/file")]:
            c.refuses(status, said, *arguments)
        for path in "/ls/local/s", "/ls/local/b":  # only the first was ever locked
            c.refuses(1, f"`chubby locks {path}`", "who", path)
            c.refuses(1, f"`chubby locks {path}`", "revoke", "--yes", path)
        assert c.chubby("who", "/ls/local/s/slot-1", check=False).stderr == ""
        for command, option, said in [("queue", "try", "no job"), ("lock", "try", "lock is busy"),
                                      ("watch", "json", "each line"),
                                      ("leader", "json", "each line")]:
            [line] = re.findall(rf"(?m)^  --{option} .*", c.chubby("help", command).stdout)
            assert said in line, line
        for offered, *line in [("take\t", "queue", "t"),
                               ("/ls/local/file\t", "queue", "take", "/ls/local/f"),
                               (".command 5\n", "queue", "take", "/ls/local/x", "--", ""),
                               (".command 4\n", "watch", "/ls/local/x", "--", "")]:
            assert c.chubby(".complete", *line).stdout.startswith(offered), line
        assert (json_of(c, "put", "/ls/local/new", "x")["contents_generation"]
                == json_of(c, "stat", "/ls/local/new")["contents_generation"]
                == json_of(c, "stat", "/ls/local/new")["instance"])  # it was never empty
        made = c.chubby("multi", "create-numbered", "/ls/local/n-", "a").stdout.strip()
        [later] = json_of(c, "multi", "create-numbered", "/ls/local/n-", "b")["numbered"]
        assert re.fullmatch(r"/ls/local/n-\d{20}", made) and later > made
        assert c.chubby("cat", later).stdout == "b"


@case
def counted_arrival():
    """from C: a participant that the barrier has counted goes on, also if refused or cancelled"""
    with one_replica() as c:
        for name in "counted", "cancelled-arrival":
            from_c(c, name).end()


@case
def outdated_listings():
    """from C: a barrier and a semaphore admit no more than they may, whatever a listing missed"""
    with one_replica() as c:
        for name in "pages", "shrunk-meanwhile":
            from_c(c, name).end()


@case
def resizing():
    """chubby semaphore shows and changes the count, and nested commands go by the new one"""
    path = "/ls/local/s"
    with one_replica() as c:
        one, two = (["lock", "--slots", count, path, "--", cells.CHUBBY] for count in "12")
        c.refuses(2, "not found (`chubby lock --slots N", "semaphore", path)
        c.refuses(64, "1 to 256", "semaphore", path, "0")
        c.chubby("mkdir", "-p", "/ls/local/group/members")
        c.chubby("put", "/ls/local/group/shards", "4")
        c.refuses(64, "a group of shards", "semaphore", "/ls/local/group", "8")
        assert c.chubby(*one, "semaphore", path, "2").stdout == "2 slots, 1 taken\n"
        said = c.chubby(*one, *one, "semaphore", "--json", path, "1").stdout
        assert json.loads(said) == {"path": path, "slots": 1, "taken": 2}
        c.refuses(64, "neither would ever go on", *two, *two, "version")


@case
def named_participant():
    """a participant that has stopped and comes again under its name counts once"""
    path = "/ls/local/b"
    with one_replica() as c:
        c.refuses(64, "1 to 256 bytes", "barrier", "--name", "", path, "2")
        killed = begin(c, "barrier", "--lease", "60", "--name", "a", path, "2")
        await_arrivals(c, path, 1)
        killed.signal(signal.SIGSTOP)
        c.refuses(75, "fewer than 2", "barrier", "--name", "a", "--timeout", "0", path, "2")
        again = begin(c, "barrier", "--name", "a", path, "2")
        await_arrivals(c, path, 2)
        c.chubby("barrier", "--name", "b", path, "2")
        again.end()
        killed.signal(signal.SIGKILL)


@case
def threads():
    """from C: slots and barriers under contention, lost locks, bad arguments"""
    with one_replica() as c:
        for name in "slots", "phases", "held-jobs", "refusals":
            from_c(c, name).end(seconds=300)
        for name in "revoked-job", "deposed":
            p = from_c(c, name)
            c.chubby("revoke", "--yes", p.line())
            p.tell()
            p.end()
        p = from_c(c, "all-slots")
        p.line()
        await_line(c, "/ls/local/wide", 1)
        p.tell()
        p.end()


@case
def cancelling():
    """from C: another thread ends each kind of wait, and nothing of it stays in the cell"""
    with one_replica() as c:
        p = from_c(c, "cancel")
        p.line()
        await_lock(c, "/ls/local/c-election", 1, 1)
        await_line(c, "/ls/local/c-slots", 1)
        await_line(c, "/ls/local/c-queue", 1)
        await_arrivals(c, "/ls/local/c-barrier", 1)
        p.tell()
        assert p.line() == "cancelled"
        cells.wait_for("only the leader and the first user to be left", lambda: sorted(
            (x["path"][10:], len(x["holders"]), x["waiter_count"]) for x in c.locks()) == [
                ("c-election", 1, 0), ("c-slots/slot-1", 1, 0), ("c-slots/slots", 1, 0)])
        await_arrivals(c, "/ls/local/c-barrier", 0)
        await_line(c, "/ls/local/c-slots", 0)
        await_line(c, "/ls/local/c-queue", 0)
        p.tell()
        p.end()


@case
def many_jobs():
    """20 workers do 400 jobs (long: 5,000), each once, with no listing and few lost races"""
    with one_replica() as c:
        counted = json.loads(from_c(c, "most-jobs" if is_long() else "many-jobs").end(seconds=600))
        print("    ", counted)
        assert counted["listed"] == 0, counted
        assert counted["acquires"] < 1.5 * counted["jobs"], counted
        assert json_of(c, "queue", "list", "/ls/local/many")["jobs"] == []
        c.refuses(75, "no job", "queue", "take", "--try", "/ls/local/many")
        assert c.chubby("ls", "/ls/local/many").stdout.count("batch-") == 1


@case
def storm():
    """while masters and workers die, no job is lost or done twice, and at most 5 are inside"""
    with three_replicas() as c:
        counts = job_storm.Storm(c, cases.seed()).run(SECONDS)
    print("    ", counts)
    if is_long():
        assert counts["most inside"] == job_storm.SLOTS, counts
        assert counts["masters killed"] >= 5 and counts["of them inside"] >= 5, counts
