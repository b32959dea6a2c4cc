"""`chubby lock` on real machines: who started it, what it may stop, how it ends."""
import os
import signal
import subprocess
import tempfile
import time

from lib import beside, cases, ports
from lib import cell as cells
from lib.cases import case
from lib.processes import children, descendants, name_of, state_of, words_of

CELL = cells.Cell(replicas=1)
cases.share(lambda: CELL)
NOBODY = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"]
# A container's process 1.
FIRST = ["unshare", "--pid", "--fork", "--mount-proc", "--kill-child"]
NO_PROC = ["unshare", "--mount", "sh", "-c",
           'mount --make-rprivate / && mount -t tmpfs none /proc && exec "$@"', "sh"]


def lock(path, *command, before=(), options=(), **more):
    return subprocess.Popen([*before, cells.CHUBBY, "lock", "--lock-delay", "0", *options,
                             f"/ls/local/{path}", *command], env=CELL.env, text=True,
                            **{"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, **more})


def held(path):
    return any(x["holders"] for x in CELL.locks(f"/ls/local/{path}"))


def waits(path):
    return any(x["waiter_count"] for x in CELL.locks(f"/ls/local/{path}"))


def lose(path):
    """As an operator does it."""
    session = CELL.locks(f"/ls/local/{path}")[0]["holders"][0]["session"]
    CELL.chubby("session", "end", str(session))


def ends(p, status, says=""):
    _, err = p.communicate(timeout=30)
    assert p.returncode == status and says in err, f"status {p.returncode}, not {status}: {err}"
    return err


@case
def sigchld_ignored():
    """who starts it may ignore SIGCHLD: the end of the command, and of a replica, is noticed"""
    env = ["env", "--ignore-signal=CHLD"]
    ends(lock("a", "sh", "-c", "exit 3", before=env), 3)
    with tempfile.TemporaryDirectory() as data:
        base = ports.free_base(1)
        dev = subprocess.Popen([*env, cells.CHUBBYD, "dev", "--data", data, "--replicas", "1",
                                "--port", str(base)], stderr=subprocess.DEVNULL)

        def replica():
            """Its process, once it is there."""
            try:
                with open(os.path.join(data, "1", "pid")) as f:
                    return int(f.read() or 0)
            except FileNotFoundError:
                return 0

        try:
            first = cells.wait_for("a replica", replica)
            os.kill(first, signal.SIGKILL)
            cells.wait_for("another one", lambda: replica() not in (0, first))
        finally:
            dev.terminate()
            dev.wait(30)
            ports.release_base(base)


def interrupt_waits(before, status):
    silent = ["--servers", "127.0.0.1:1", "--timeout", "60"]
    holder = lock("b", stdout=subprocess.PIPE)
    assert holder.stdout.readline()
    for options in silent, []:
        p = lock("b", "true", before=before, options=options)
        pid = p.pid
        if before:
            pid = cells.wait_for("process 1", lambda: children(p.pid))[0]
        if options:
            cells.wait_for("signals to be taken", lambda: takes(pid, signal.SIGTERM))
        else:
            cells.wait_for("a waiter", lambda: waits("b"))
        began = time.monotonic()
        os.kill(pid, signal.SIGTERM)
        ends(p, status)
        cases.within(5, time.monotonic() - began, "its exit")
    assert not waits("b")
    holder.terminate()
    ends(holder, 0)  # interrupted, as it says


@case
def interrupted_while_waiting():
    """a signal ends the wait for the cell and for the lock, in order"""
    interrupt_waits([], -signal.SIGTERM)


@case
def interrupted_as_process_1():
    """the same holds for process 1"""
    cases.needs_permission(*FIRST)
    interrupt_waits(FIRST, 128 + signal.SIGTERM)


@case
def interrupted_once_per():
    """process 1 hears a signal also while it asks the cell for the time of the run"""
    cases.needs_permission(*FIRST)
    p = lock("b", "true", before=FIRST,
             options=["--once-per", "1h", "--servers", "127.0.0.1:1", "--timeout", "60"])
    first = cells.wait_for("process 1", lambda: children(p.pid))[0]
    cells.wait_for("signals to be caught", lambda: takes(first, signal.SIGTERM, "SigCgt"))
    os.kill(first, signal.SIGTERM)
    ends(p, 128 + signal.SIGTERM)


def takes(pid, number, how="SigBlk"):
    """Whether it has blocked the signal, to take it by itself, or catches it."""
    if name_of(pid) != "chubby":  # unshare blocks SIGTERM too, while it starts its child
        return False
    with open(f"/proc/{pid}/status") as f:
        mask = next(line for line in f if line.startswith(how)).split()[1]
    return int(mask, 16) >> (number - 1) & 1


@case
def stays_in_its_group():
    """it never leaves its process group, also where a namespace hides who leads that"""
    cases.needs_permission(*FIRST)
    p = lock("b", "sleep", "66", before=FIRST)
    first = cells.wait_for("process 1", lambda: children(p.pid))[0]
    cells.wait_for("the command", lambda: "sleep" in names_below(first))
    os.kill(first, signal.SIGWINCH)  # does nothing but pass on
    command = next(pid for pid in children(first) if name_of(pid) == "sleep")
    assert os.getpgid(first) == os.getpgid(command) == os.getpgid(p.pid)
    os.kill(first, signal.SIGTERM)
    ends(p, 128 + signal.SIGTERM)
    assert not held("b")


@case
def collects_orphans():
    """process 1 collects what others left behind, while it waits and while it holds"""
    cases.needs_permission(*FIRST)
    holder = lock("c")
    assert holder.stdout.readline()
    orphans = '(sleep 0.1 &); exec "$@"'
    p = lock("c", "sh", "-c", "(sleep 0.1 &); sleep 60", before=[*FIRST, "sh", "-c", orphans, "sh"])
    cells.wait_for("a waiter", lambda: waits("c"))
    first = children(p.pid)[0]
    cells.wait_for("no children", lambda: not children(first))
    holder.terminate()
    ends(holder, 0)
    cells.wait_for("the command", lambda: "sleep" in names_below(first))
    cells.wait_for("the orphan's end", lambda: names_below(first).count("sleep") == 1)
    os.kill(first, signal.SIGTERM)
    ends(p, 128 + signal.SIGTERM)


@case
def another_user():
    """a command that may not be stopped is named, and waited for"""
    # Root without the right to signal others stands for an ordinary user with sudo.
    weak = ["setpriv", "--bounding-set=-kill", "--inh-caps=-kill"]
    cases.needs_permission(*weak, *NOBODY)
    p = lock("d", *NOBODY, "sleep", "60", before=weak, options=["--kill-after", "100ms"])
    cells.wait_for("the command", lambda: held("d") and "sleep" in names_below(p.pid))
    command = next(pid for pid in children(p.pid) if name_of(pid) == "sleep")
    os.kill(p.pid, signal.SIGTERM)
    assert "cannot pass signal 15" in p.stderr.readline()
    lose("d")
    assert "the lock is lost" in p.stderr.readline()
    assert f"cannot stop process {command} (sleep)" in p.stderr.readline()
    assert p.poll() is None
    os.kill(command, signal.SIGKILL)
    ends(p, 76)


def names_below(pid):
    return [name_of(child) for child in descendants(pid)]


@case
def without_proc():
    """without /proc the command starts, and is stopped with its process group"""
    cases.needs_permission(*NO_PROC)
    ends(lock("e", "sh", "-c", "exit 4", before=NO_PROC), 4)
    p = lock("e", "sh", "-c", "sleep 60; true", before=NO_PROC, process_group=0,
             options=["--kill-after", "20s"])
    cells.wait_for("the command", lambda: held("e") and "sleep" in names_below(p.pid))
    lose("e")
    ends(p, 76, "stopping the command")


@case
def stops_everything():
    """when the lock is lost all that the command started is stopped, and nothing else"""
    # The first descendant ignores SIGTERM, and so outlives the command.
    p = lock("f", "sh", "-c", "(trap '' TERM; sleep 60 &); (setsid sleep 61 &); sleep 62; true",
             process_group=0, options=["--kill-after", "1s"],
             before=["sh", "-c", 'sleep 63 & exec "$@"', "sh"])
    cells.wait_for("the command", lambda: names_below(p.pid).count("sleep") == 4)
    below = descendants(p.pid)
    other = beside.await_below(p.pid, "sleep 63")
    lose("f")
    p.wait(30)
    assert p.returncode == 76
    assert [pid for pid in below if name_of(pid) == "sleep" and words_of(pid)] == [other]
    os.kill(other, signal.SIGKILL)
    p.communicate(timeout=30)


@case
def wrapped_pids():
    """the same holds after the pids have wrapped around, also for what outlives the command"""
    def next_pids(last):
        # The pause puts the later processes into another tick of the kernel's start times.
        return f"sleep 0.02; echo {last} >/proc/sys/kernel/ns_last_pid"

    cases.needs_permission(*FIRST, "sh", "-c", next_pids(100))
    # Process 1 outlives the tool, because its exit would kill everything.
    before = [*FIRST, "sh", "-c", '"$@" 2>&1; echo "status $?"; read x', "sh",
              "sh", "-c", f'{next_pids(3000)}; sleep 63 & {next_pids(2000)}; exec "$@"', "sh"]
    script = (f"(sleep 59 &); {next_pids(1000)}; (trap '' TERM; sleep 60 &); (setsid sleep 61 &); "
              "echo ready; ")
    for last, options in ("sleep 62; true", []), ("true", ["--wait-for-all"]):
        p = lock("wrapped", "sh", "-c", script + last, before=before, stdin=subprocess.PIPE,
                 options=["--kill-after", "100ms", *options])
        assert p.stdout.readline() == "ready\n"
        assert not options or "still run" in p.stdout.readline()
        for seconds in 59, 60, 61, 63:
            beside.await_below(p.pid, f"sleep {seconds}")
        lose("wrapped")
        assert next(line for line in p.stdout if line.startswith("status")) == "status 76\n"
        left = [words_of(pid) for pid in descendants(p.pid) if name_of(pid) == "sleep"]
        assert list(filter(None, left)) == ["sleep 63"], left
        p.communicate("\n", timeout=30)


@case
def nobody_reads():
    """a lost lock stops the command although nobody reads what is said about it"""
    reads, writes = os.pipe()
    p = lock("j", "sleep", "64", stderr=writes)
    cells.wait_for("the command", lambda: "sleep" in names_below(p.pid))
    os.set_blocking(writes, False)
    try:
        while True:
            os.write(writes, bytes(4096))
    except BlockingIOError:
        os.set_blocking(writes, True)
    lose("j")
    assert p.wait(30) == 76
    os.close(reads)
    os.close(writes)


@case
def stopped_alone():
    """a command that is stopped alone, and may be continued alone, is watched on"""
    # In a group that a shell watches: the kernel stops no other with this signal.
    p = lock("k", "sleep", "65", process_group=0)
    cells.wait_for("the command", lambda: "sleep" in names_below(p.pid))
    command = next(pid for pid in children(p.pid) if name_of(pid) == "sleep")
    os.kill(command, signal.SIGTSTP)
    cells.wait_for("it to stop", lambda: state_of(command) == "T")
    lose("k")
    ends(p, 76)


@case
def stopped_alone_after_all():
    """the same holds right after the whole group was stopped, and the wrapper alone continued"""
    p = lock("k2", "sleep", "66", process_group=0)
    command = beside.await_below(p.pid, "sleep 66")
    os.killpg(p.pid, signal.SIGTSTP)
    cells.wait_for("both to stop", lambda: state_of(p.pid) == state_of(command) == "T")
    os.kill(p.pid, signal.SIGCONT)
    cells.wait_for("the command to go on", lambda: state_of(command) != "T")
    os.kill(command, signal.SIGTSTP)
    cells.wait_for("it to stop", lambda: state_of(command) == "T")
    lose("k2")
    ends(p, 76)


@case
def lost_unseen():
    """a command that ended after its lock was lost is no success, whoever slept meanwhile"""
    p = lock("l", "cat", options=["--lease", "3s"], stdin=subprocess.PIPE)
    cells.wait_for("the command", lambda: held("l") and "cat" in names_below(p.pid))
    command = next(pid for pid in children(p.pid) if name_of(pid) == "cat")
    os.kill(p.pid, signal.SIGSTOP)
    cells.wait_for("the lock to be free", lambda: not held("l"))
    p.stdin.close()
    p.stdin = None
    cells.wait_for("the command's end", lambda: state_of(command) == "Z")
    os.kill(p.pid, signal.SIGCONT)
    ends(p, 76, "lost")


@case
def silent_cell():
    """a cell that falls silent is no busy lock"""
    holder = lock("m")
    assert holder.stdout.readline()
    p = lock("m", "true", options=["--lease", "3s", "--timeout", "7s", "-E", "0"])
    cells.wait_for("a waiter", lambda: waits("m"))
    CELL.pause(1)
    status = p.wait(30)
    CELL.resume(1)
    assert status not in (0, None), status
    p.communicate()
    holder.terminate()
    holder.communicate(timeout=30)


@case
def parent_gone():
    """without a command it ends with who started it, unless that is not meant"""
    script = 'echo $$; "$@" >/dev/null & read x; true'

    def outlives(before, *command, options=(), seconds=1.5):
        """Whether it still has the lock so long after its parent was killed."""
        parent = lock("g", *command, options=options, stdin=subprocess.PIPE,
                      before=["sh", "-c", script, "sh", *before])
        cells.wait_for("the lock to be held", lambda: held("g"))
        holder = CELL.locks("/ls/local/g")[0]["holders"][0]["pid"]
        parent.kill()
        parent.wait()
        try:
            cells.wait_for("the lock to be free", lambda: not held("g"), seconds)
            return False
        except AssertionError:
            os.kill(holder, signal.SIGTERM)
            cells.wait_for("the lock to be free", lambda: not held("g"))
            return True

    assert not outlives([], seconds=30)
    assert outlives([], options=["--outlive-parent"])
    assert outlives(["nohup"]) and outlives(["setsid"])
    assert outlives([], "sleep", "60")
    assert not outlives([], "sleep", "60", options=["--die-with-parent"], seconds=30)
    assert not outlives(["nohup"], options=["--die-with-parent"], seconds=30)


@case
def conflict():
    """a busy lock has a status of its own if it is given one, and no other failure has it"""
    holder = lock("h")
    assert holder.stdout.readline()
    ends(lock("h", "true", options=["--try"]), 75, "busy")
    ends(lock("h", "true", options=["--try", "-E", "9"]), 9, "busy")
    assert ends(lock("h", "true", options=["--try", "--quiet"]), 75) == ""
    ends(lock("missing/h", "true", options=["--try", "--quiet"]), 2, "missing")
    CELL.briefly("lock", "--conflict-exit-code", "0", "/ls/local/h", "true").check_returncode()
    ends(lock("i", "sh", "-c", "exit 75", options=["-E", "9"]), 75)
    ends(lock("i", "true", options=["-E", "9", "--servers", "127.0.0.1:1", "--timeout", "1"]), 69)
    ends(lock("i", "true", options=["-E", "256"]), 64, "from 0 to 255")
    holder.terminate()
    ends(holder, 0)
