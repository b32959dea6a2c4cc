"""`chubby lock CMD` beside CMD: the same signals reach it once, and it ends alike."""
import os
import re
import signal
import subprocess
import threading
import time

from lib import beside, cases
from lib import cell as cells
from lib.beside import alike
from lib.cases import case
from lib.processes import children, descendants, name_of, proc, state_of

CELL = cells.Cell(replicas=1)
cases.share(lambda: CELL)
ALL = sorted(signal.valid_signals() - {signal.SIGKILL, signal.SIGSTOP, signal.SIGRTMAX})
NOTHING = {signal.SIGCHLD, signal.SIGCONT, signal.SIGURG, signal.SIGWINCH, signal.SIGTSTP,
           signal.SIGTTIN, signal.SIGTTOU}
OWN_GROUP = {"process_group": 0}
SERVICE = {"start_new_session": True}


def to_process(s, numbers):
    for i, number in enumerate(numbers, 1):
        os.kill(s.pid, number)
        s.wait_told(i)


def to_group(s, numbers):
    for i, number in enumerate(numbers, 1):
        os.killpg(os.getpgid(s.pid), number)
        s.wait_told(i)


@case
def each_signal():
    """each signal, sent to the process or to its group, reaches the command once and in order"""
    every = [beside.name(n) for n in ALL]
    assert alike(CELL, to_process, ALL, **OWN_GROUP) == every
    assert alike(CELL, to_group, ALL, **OWN_GROUP) == every


@case
def ignored():
    """what is ignored or blocked at the start is so for the command, and ends nothing"""
    quiet = [signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGPIPE, signal.SIGTERM,
             signal.SIGUSR1, signal.SIGCHLD, signal.SIGTSTP, signal.SIGWINCH]

    def tell(s):
        for number in quiet:
            os.kill(s.pid, number)
            os.killpg(os.getpgid(s.pid), number)

    env = ["env", "--ignore-signal=" + ",".join(n.name[3:] for n in quiet), "--block-signal=ALRM"]
    assert alike(CELL, tell, before=env, **OWN_GROUP) == []
    assert alike(CELL, tell, before=["env", "--default-signal", *env], **SERVICE) == []


@case
def ended_by():
    """a signal that ends the command ends `chubby lock`, whoever of them it was sent to"""
    def start(wrapper):
        return subprocess.Popen([*wrapper, "sh", "-c", "ulimit -c 0; echo; exec sleep 60"],
                                env=CELL.env, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                                process_group=0)

    kinds = os.kill, os.killpg
    ends = [(number, kind) for number in ALL if number not in NOTHING for kind in kinds]
    for some in ends[:40], ends[40:]:
        running = [(number, kind, start([]), start([cells.CHUBBY, "lock", f"/ls/local/e{i}"]))
                   for i, (number, kind) in enumerate(some)]
        for number, kind, *both in running:
            for p in both:
                assert p.stdout.readline() == b"\n"
                kind(p.pid, number)
        for number, kind, *both in running:
            said = [(p.communicate(timeout=30)[1], p.returncode) for p in both]
            assert said[0] == said[1] == (b"", -number), (number, kind, said)


@case
def without_terminal():
    """under nohup and setsid"""
    def hang_up(s):
        os.killpg(s.pid, signal.SIGHUP)
        os.kill(s.pid, signal.SIGHUP)

    assert alike(CELL, hang_up, before=["nohup"], **OWN_GROUP) == []
    for tell in to_process, to_group:
        assert alike(CELL, tell, [1, 15], before=["setsid"]) == ["SIGHUP", "SIGTERM"]


@case
def time_out():
    """timeout(1) tells both its child and their group: the command hears it once"""
    def happens(s):
        # Until it sleeps, it may not know its child yet.
        cells.wait_for("timeout to wait", lambda: state_of(s.process.pid) == "S")
        os.kill(s.process.pid, signal.SIGALRM)  # what its own timer sends to it
        cells.wait_for("both", lambda: {"SIGTERM", "SIGCONT"} <= set(s.log.told()))

    heard = [beside.outcome(beside.Subject(CELL, wrapped, ["timeout", "60"], 1), happens)
             for wrapped in (False, True)]
    # Alone it hears of it twice if it is quick between the two.
    assert set(heard[0][1]) == set(heard[1][1]) and heard[0][2] == heard[1][2] == 124, heard
    assert sorted(heard[1][1]) == ["SIGCONT", "SIGTERM"], heard


def told_in_time(scenario, *arguments, **options):
    """alike(), for a sender that tells all processes within moments. This test may lose its
    processor meanwhile: the scenario gets a list, in which it notes whether it was late."""
    for _ in range(20):
        late = []
        try:
            return alike(CELL, scenario, late, *arguments, **options)
        except AssertionError:
            if not any(late):
                raise
    raise cases.Late("this machine is too busy to tell several processes in time")


@case
def services():
    """a service manager tells the main process alone, or it first and then each other one"""
    def mixed(s):
        to_process(s, [signal.SIGTERM, signal.SIGCONT])

    def control_group(s, late, gap_s, number):
        main = s.process.pid
        everybody = main, *descendants(main)
        began = time.monotonic()
        for pid in everybody:
            os.kill(pid, number)
            os.kill(pid, signal.SIGCONT)
            if pid == main:
                threading.Event().wait(gap_s)  # it reads who else is there
        late.append(time.monotonic() - began > gap_s + 0.02)
        s.wait_told(2)

    assert alike(CELL, mixed, **SERVICE) == ["SIGTERM", "SIGCONT"]
    in_shell = {"before": ["sh", "-c", 'trap : TERM USR1; "$@"; exit $?', "sh"], "below": 1}
    for number in signal.SIGTERM, signal.SIGUSR1:
        for gap_s in 0, 0.01:
            for shell in {}, in_shell:
                told = told_in_time(control_group, gap_s, number, **SERVICE, **shell)
                assert sorted(told) == sorted([number.name, "SIGCONT"]), told


@case
def by_words():
    """who looks for the command by its words, as `pkill -f` does, tells it once"""
    def tell(s, late):
        found = [pid for pid in (s.process.pid, *descendants(s.process.pid))
                 if s.log.path in proc(pid, "cmdline")]
        began = time.monotonic()
        for pid in found:
            os.kill(pid, signal.SIGTERM)
        late.append(time.monotonic() - began > 0.02)
        s.wait_told(1)

    assert told_in_time(tell, **SERVICE) == ["SIGTERM"]


def witness_of(s):
    """The process that tells `chubby lock` which signals the group got; False without one."""
    return s.wrapped and cells.wait_for("the witness", lambda: next(
        (pid for pid in children(s.pid) if name_of(pid) == "signal-witness"), 0))


@case
def late_witness():
    """a signal to the group is not passed on, even if the witness is slow to say that it saw it"""
    def tell(s, late):
        witness = witness_of(s)
        to_process(s, [signal.SIGHUP])
        began = time.monotonic()
        os.killpg(s.pid, signal.SIGUSR1)
        if witness:
            cells.wait_for("the witness to take it", lambda: re.search(
                r"ShdPnd:\s0+\n", proc(witness, "status")), interval=0)
            os.kill(witness, signal.SIGSTOP)
            threading.Event().wait(0.3)  # This is the fault: the witness is late by so much.
            os.kill(witness, signal.SIGCONT)
        late.append(time.monotonic() - began > 0.6)

    assert told_in_time(tell, **OWN_GROUP) == ["SIGHUP", "SIGUSR1"]


@case
def stopped_witness():
    """a witness that stays stopped delays the first signal, and not each one"""
    def tell(s):
        if s.wrapped:
            os.kill(witness_of(s), signal.SIGSTOP)
        for _ in range(60):  # a second for each is more than wait_told() allows
            os.kill(s.pid, signal.SIGRTMIN)
        s.wait_told(60)

    assert alike(CELL, tell, **OWN_GROUP) == ["SIGRTMIN"] * 60


@case
def process_1():
    """as process 1 of a container"""
    first = ["unshare", "--pid", "--fork", "--mount-proc", "--kill-child", "setsid"]
    cases.needs_permission(*first)
    for tell in to_process, to_group:
        told = alike(CELL, tell, [1, 2, 15], before=first, below=1, **OWN_GROUP)
        assert told == ["SIGHUP", "SIGINT", "SIGTERM"]


@case
def sudo():
    """sudo, around it or under it, passes on what it hears"""
    command = ["sudo", "-n", "--preserve-env=CHUBBY_SERVERS"]
    cases.needs_permission(*command)
    for where in "before", "inside":
        told = alike(CELL, to_process, [1, 15], last=signal.SIGUSR2, **{where: command}, **SERVICE)
        assert told == ["SIGHUP", "SIGTERM"], told
