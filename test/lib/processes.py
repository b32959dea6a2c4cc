"""What /proc says about processes, and how a test ends those that it has started."""
import collections
import contextlib
import ctypes
import os
import signal
import sys
import time

PR_SET_CHILD_SUBREAPER = 36
ENDS_WITHIN_S = 10
supervisor = None


def tree():
    """The children of each process, in the order of their numbers."""
    found = collections.defaultdict(list)
    for pid in sorted(int(entry) for entry in os.listdir("/proc") if entry.isdigit()):
        fields = proc(pid, "stat").rpartition(") ")[2].split()
        if fields:
            found[int(fields[1])].append(pid)
    return found


def children(pid):
    return tree()[pid]


def descendants(pid, spare=()):
    """Leaves out the spared processes, and all that is below them."""
    below = tree()

    def walk(parent):
        return [p for child in below[parent] if child not in spare for p in (child, *walk(child))]
    return walk(pid)


def proc(pid, file):
    """A file of the process in /proc. It is empty if the process is gone, even during the read."""
    try:
        with open(f"/proc/{pid}/{file}", errors="replace") as f:
            return f.read()
    except (FileNotFoundError, ProcessLookupError):
        return ""


def name_of(pid):
    return proc(pid, "comm").strip() or None


def words_of(pid):
    """Its command line; None if it has ended, even if nobody has collected it yet."""
    return proc(pid, "cmdline").replace("\0", " ").strip() or None


def state_of(pid):
    """The kernel's letter for its state; empty if it is gone."""
    return proc(pid, "stat").rpartition(") ")[2][:1]


def has_ended(pid):
    """Also if nobody has collected it. Its files are open until its last thread has ended, which
    may be later than the first one."""
    status = proc(pid, "status")
    return not status or ("\nState:\tZ" in status and "\nThreads:\t1\n" in status)


def started(spare=()):
    """The living processes that this one has started. Under supervise() orphans are among them."""
    return {pid for pid in descendants(supervisor or os.getpid(), spare)
            if pid != os.getpid() and not has_ended(pid)}


def end_started(spare=()):
    """Kills them, and those that they start meanwhile."""
    spare = set(spare)
    deadline = time.monotonic() + ENDS_WITHIN_S
    while (left := started(spare)) and time.monotonic() < deadline:
        for pid in left:
            try:
                os.kill(pid, signal.SIGKILL)
            except ProcessLookupError:
                pass
            except PermissionError:  # sudo has started it
                spare.add(pid)


def supervise(report_time=False):
    """Returns in a child. The parent adopts and collects the orphans below it. When the child
    exits, or a signal comes, the parent ends what is left, and exits too."""
    global supervisor
    assert ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, ctypes.c_ulong(1), 0, 0, 0) == 0
    supervisor = None  # One that was inherited has other processes below it too.
    parent, child = os.getpid(), os.fork()
    if child == 0:
        supervisor = parent
        return
    for number in signal.SIGHUP, signal.SIGINT, signal.SIGTERM:
        if signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, lambda *_: end_started())
    while (ended := os.wait())[0] != child:
        pass
    end_started()
    with contextlib.suppress(ChildProcessError):
        while os.waitpid(-1, os.WNOHANG)[0]:
            pass
    if report_time:
        print(f"# {sum(os.times()[2:4]):.1f} s of processor time", file=sys.stderr)
    sys.exit(os.WEXITSTATUS(ended[1]) if os.WIFEXITED(ended[1]) else 128 + os.WTERMSIG(ended[1]))
