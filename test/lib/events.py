"""Runs the program `events` (events/events.c), and does to its cell what it asks for.

A line of the program has steps with " ; " between them: `chubby WORD...`, or the name of an action.
With `away` before them the program is stopped meanwhile, so that it hears nothing of them.
"""
import os
import signal
import subprocess
from typing import Callable, Mapping

from lib import cell as cells

PROGRAM = os.path.join(cells.BUILD, "test", "cell", "events")


def carry_out(p: subprocess.Popen, line: str, actions: Mapping[str, Callable]) -> None:
    if line.startswith("away "):
        p.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, p.pid, os.WSTOPPED)
    for step in line.removeprefix("away ").split(" ; "):
        name, *words = step.split()
        actions[name](*words)
    p.send_signal(signal.SIGCONT)


def drive(mode: str, env: Mapping[str, str], program: str = PROGRAM, **actions: Callable) -> None:
    """Fails with the program's complaint. The program ends by itself if it hangs."""
    with subprocess.Popen([program, mode], env=env, text=True, stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE) as p:
        try:
            for line in p.stdout:
                carry_out(p, line, actions)
                p.stdin.write("done\n")
                p.stdin.flush()
            complaint = p.communicate(timeout=60)[1]
        finally:
            p.kill()
    assert p.returncode == 0, f"{program} {mode}: status {p.returncode}: {complaint}"
