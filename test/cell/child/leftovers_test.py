"""`chubby lock CMD` beside `flock FILE CMD`: what CMD leaves behind is under the lock, or named."""
import errno
import itertools
import os
import re
import signal
import subprocess
import tempfile

from lib import beside, cases
from lib import cell as cells
from lib.cases import case
from lib.processes import descendants, name_of, state_of, words_of

CELL = cells.Cell(replicas=1)
cases.share(lambda: CELL)

# Ends when somebody has opened and closed $GO, and by no signal that asks for it.
LEFT = """#!/bin/sh
trap "" HUP INT QUIT TERM
echo "left behind"
read x <"$GO"
"""
# How it is left behind.
STARTS = {
    "in the background": '"$LEFT" &',
    "in a process group of its own": 'set -m; "$LEFT" & set +m;',
    "in a session of its own": 'setsid "$LEFT" &',
    "as a daemon": '(setsid "$LEFT" &);',
}
# What ends the command.
ITSELF = "by itself"
KILLED = "killed"
TOLD = "asked through its wrapper"
ALL_TOLD = "asked with its process group"
ANSWERED = "asked, and ended in order"
STATUS = "with the status of a child that was killed"
LIMITED = "with the status of timeout(1)"


class Subject:
    """A command that leaves something behind, under a lock that somebody else waits for."""

    def __init__(self, name, start, end, options=(), flock=False):
        self.end = end
        self.flock = flock
        self.directory = tempfile.TemporaryDirectory()
        self.go, self.runs, file, left = (os.path.join(self.directory.name, x)
                                          for x in ("go", "runs", "file", "left"))
        os.mkfifo(self.go)
        for path, text in (self.runs, ""), (file, ""), (left, LEFT):
            with open(path, "w", encoding="utf-8") as f:
                f.write(text)
        os.chmod(left, 0o755)
        first = 'trap "exit 0" TERM; ' if end == ANSWERED else ""
        last = {ITSELF: "exit 0", STATUS: "exit 137", LIMITED: "exit 124"}.get(
            end, "exec sleep 600")
        # Whatever inherits descriptor 9 has a lock on $RUNS.
        script = f'{first}exec 9<"$RUNS"; flock -s 9; {start} echo $$; read x; {last}'
        env = dict(CELL.env, GO=self.go, RUNS=self.runs, LEFT=left)
        self.path = f"/ls/local/{name}"
        lock = [cells.CHUBBY, "lock", "--lock-delay", "0"]
        first, second = ([["flock", file]] * 2 if flock else
                         [[*lock, *options, self.path, "--"], [*lock, self.path, "--"]])
        self.process = subprocess.Popen(
            [*first, "bash", "-c", script], env=env, text=True, stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, start_new_session=True)
        said = {self.process.stdout.readline() for _ in range(2)}
        self.command = int((said - {"left behind\n"}).pop())
        # Finds out, once it has the lock, whether anything still runs.
        self.next = subprocess.Popen([*second, "flock", "-n", "-x", self.runs, "true"], env=env,
                                     stderr=subprocess.PIPE, text=True)
        if not flock:
            cells.wait_for("a waiter", lambda: any(
                x["waiter_count"] for x in CELL.locks(self.path)))

    def finish_command(self):
        if self.end == ANSWERED:
            # bash puts off its trap if the signal comes just before `read` begins to sleep.
            cells.wait_for("the command to read", lambda: state_of(self.command) == "S")
            os.killpg(self.process.pid, signal.SIGTERM)
            return
        self.process.stdin.write("\n")
        self.process.stdin.flush()
        if self.end in (ITSELF, STATUS, LIMITED):
            return
        cells.wait_for("sleep", lambda: name_of(self.command) == "sleep")
        if self.end == KILLED:
            os.kill(self.command, signal.SIGKILL)
        elif self.end == TOLD:
            os.kill(self.process.pid, signal.SIGTERM)
            if self.flock:  # which passes nothing on
                os.kill(self.command, signal.SIGTERM)
        else:
            os.killpg(self.process.pid, signal.SIGTERM)

    def let_go(self):
        """False while nobody waits for that."""
        try:
            os.close(os.open(self.go, os.O_WRONLY | os.O_NONBLOCK))
            return True
        except OSError as e:
            if e.errno != errno.ENXIO:
                raise
            return False

    def finish(self, awaited):
        """Whether the next holder met nobody; and what was said."""
        said = ""
        if awaited:
            said = self.process.stderr.readline()  # before that nothing is let go
        elif self.flock:
            cells.wait_for("the command's end", lambda: name_of(self.command) != "sleep")
        else:
            self.next.wait(30)
            self.process.wait(30)  # it names what is left after it has given the lock back
        cells.wait_for("what was left behind", self.let_go)
        alone = self.next.wait(30) == 0
        self.next.communicate()
        said += self.process.communicate(timeout=30)[1]
        self.directory.cleanup()
        return alone, said


def outcomes(end, options=(), flock=False, awaited=False):
    """For each way to leave something behind."""
    subjects = {start: Subject(f"left-{i}", text, end, options, flock)
                for i, (start, text) in enumerate(STARTS.items())}
    for s in subjects.values():
        s.finish_command()
    return {start: (*s.finish(awaited), s) for start, s in subjects.items()}


@case
def beside_flock():
    """the lock is free when nothing is left, where flock(1) says so too: after a signal, whoever
    got it, after a time limit, and with --wait-for-all after each end"""
    for end in KILLED, TOLD, ALL_TOLD, ANSWERED, STATUS, LIMITED, ITSELF:
        theirs = outcomes(end, flock=True)
        ours = outcomes(end, ["--wait-for-all"] if end == ITSELF else [], awaited=True)
        for start in STARTS:
            alone, said, s = ours[start]
            assert alone and theirs[start][0], f"{start}, {end}: {alone}, {theirs[start][0]}"
            assert "still run" in said and s.path in said, f"{start}, {end}: {said}"
            want = {ITSELF: 0, ANSWERED: 0, STATUS: 137, LIMITED: 124,
                    KILLED: -signal.SIGKILL}.get(end, -signal.SIGTERM)
            assert s.process.returncode == want, f"{start}, {end}: {s.process.returncode}"


@case
def services():
    """a command that ends by itself may leave a service: the lock is free at once, and the service
    is named"""
    for start, (alone, said, s) in outcomes(ITSELF).items():
        assert not alone, f"{start}: the next one had to wait"
        assert s.process.returncode == 0 and "was released" in said, f"{start}: {said}"
        assert re.search(r"process \d+ \(left\)", said), f"{start}: {said}"


def lock(path, script, *options, before=(), **more):
    return subprocess.Popen([*before, cells.CHUBBY, "lock", "--lock-delay", "0", *options,
                             f"/ls/local/{path}", "--", "sh", "-c", script], env=CELL.env,
                            text=True, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                            start_new_session=True, **more)


@case
def told_too():
    """whoever asks the wrapper alone asks those that the command leaves behind as well, but nobody
    in another session"""
    p = lock("told", "sleep 601 & setsid sleep 602 & echo; wait")
    p.stdout.readline()
    below = {words: beside.await_below(p.pid, words) for words in ("sleep 601", "sleep 602")}
    os.kill(p.pid, signal.SIGTERM)
    said = p.stderr.readline()
    assert f"process {below['sleep 602']} (sleep) still runs" in said, said
    assert words_of(below["sleep 601"]) is None, "the other one was not told"
    # What the message says does end it.
    subprocess.run(["sh", "-c", re.search(r"\((kill [\d ]+) stops it\)", said)[1]], check=True)
    assert p.wait(30) == -signal.SIGTERM
    p.communicate()


@case
def told_after_time_limit():
    """after a time limit, a signal reaches what is awaited in any process group"""
    for tell in os.kill, os.killpg:
        p = lock("limited", "setsid sleep 606 & exit 124")
        assert "still run" in p.stderr.readline()
        tell(p.pid, signal.SIGTERM)
        p.communicate(timeout=30)
        assert p.returncode == 124


@case
def job_after_time_limit():
    """a job that ran into its time limit uses an attempt, even if its worker is then stopped"""
    CELL.chubby("queue", "put", "/ls/local/jobs", "job")
    take = ["queue", "take", "/ls/local/jobs", "--", "sh", "-c"]
    with subprocess.Popen([cells.CHUBBY, *take, "sleep 607 & exit 124"], env=CELL.env, text=True,
                          stderr=subprocess.PIPE) as p:
        assert "still run" in p.stderr.readline()
        p.terminate()
        assert p.wait(30) == 124
    assert CELL.chubby(*take, "echo $CHUBBY_TRY").stdout == "2\n"


def names_below(pid):
    return [name_of(child) for child in descendants(pid)]


@case
def second_signal():
    """a second signal reaches what was left behind, once: from a terminal, and from `kill`"""
    worker = 'trap "echo told" TERM; while :; do sleep 0.05; done'
    script = f"exec 2>/dev/null; sh -c '{worker}' & echo ready; "
    for tell, end in itertools.product((os.killpg, os.kill), ("wait", "exit 124")):
        p = lock("second", script + end)
        assert p.stdout.readline() == "ready\n"
        cells.wait_for("the worker", lambda: "sleep" in names_below(p.pid))
        said = "" if end == "wait" else p.stderr.readline()
        for _ in range(2):
            tell(p.pid, signal.SIGTERM)
            assert p.stdout.readline() == "told\n"
        said = said or p.stderr.readline()
        assert "still run" in said, said
        assert p.poll() is None
        os.kill(p.pid, signal.SIGUSR1)  # means nothing to them
        os.killpg(p.pid, signal.SIGALRM)
        assert p.stdout.readline() == "", "it was told too often"
        p.communicate(timeout=30)


@case
def lost_meanwhile():
    """when the lock is lost while something is awaited, that is stopped: status 76"""
    p = lock("lost", "setsid sleep 603 & echo; wait", "--kill-after", "1s")
    p.stdout.readline()
    worker = beside.await_below(p.pid, "sleep 603")
    os.kill(p.pid, signal.SIGTERM)
    assert "still run" in p.stderr.readline()
    holder = CELL.locks("/ls/local/lost")[0]["holders"][0]["session"]
    CELL.chubby("session", "end", str(holder))
    _, said = p.communicate(timeout=30)
    assert p.returncode == 76 and "stopping what it started" in said, said
    assert words_of(worker) is None


@case
def nothing_left():
    """a command that leaves nothing ends as ever, and nobody says anything"""
    for options in [], ["--wait-for-all"]:
        p = lock("nothing", "sleep 0.01 & sleep 0.02 & wait; exit 3", *options)
        out, err = p.communicate(timeout=30)
        assert (p.returncode, out, err) == (3, "", ""), (p.returncode, out, err)


@case
def others():
    """a child that the caller had before is not the command's: nobody waits for it"""
    p = subprocess.Popen(
        ["sh", "-c", 'sleep 604 & exec "$@"', "sh", cells.CHUBBY, "lock", "--wait-for-all",
         "/ls/local/others", "--", "sh", "-c", "echo $PPID"], env=CELL.env, text=True,
        stdout=subprocess.PIPE, stderr=subprocess.PIPE, start_new_session=True)
    try:
        assert int(p.stdout.readline()) == p.pid
        assert p.wait(30) == 0
    finally:
        os.killpg(p.pid, signal.SIGKILL)
    assert p.communicate(timeout=30)[1] == ""


@case
def hidden():
    """another user's process, which /proc may hide, is awaited as well"""
    # Root without these rights stands for an ordinary user, who may use sudo.
    rights = "-kill,-sys_ptrace"
    hides = ["unshare", "--mount", "sh", "-c", 'mount --make-rprivate / && '
             'mount -t proc -o hidepid=2 proc /proc && exec "$@"', "sh", "setpriv",
             "--regid=65534", "--clear-groups", f"--bounding-set={rights}", f"--inh-caps={rights}"]
    nobody = "setpriv --reuid=65534 --regid=65534 --clear-groups"
    cases.needs_permission(*hides, *nobody.split())
    p = lock("hidden", f"{nobody} sleep 605 & echo; wait", before=hides)
    p.stdout.readline()
    worker = cells.wait_for("the worker", lambda: [
        pid for pid in descendants(p.pid) if words_of(pid) == "sleep 605"])[0]
    os.kill(p.pid, signal.SIGTERM)
    said = p.stderr.readline()
    assert "something that the command started still runs" in said, said
    assert p.poll() is None and words_of(worker) is not None
    os.kill(worker, signal.SIGKILL)
    assert p.wait(30) == -signal.SIGTERM
    p.communicate()
