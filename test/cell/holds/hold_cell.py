"""Runs the programs of this folder, and does what they ask for."""
import json
import os
import subprocess

from lib import cell as cells

# This variable runs the programs of a build with sanitizers against the plain daemon and tool.
PROGRAMS = os.environ.get("CHUBBY_HOLD_BUILD", cells.BUILD)


def program(name):
    return os.path.join(PROGRAMS, "test", "cell", name)


def sessions(c, pid):
    listed = json.loads(c.chubby("sessions", "--json").stdout)["sessions"]
    return [s for s in listed if s["pid"] == pid]


def end_sessions(c, pid):
    for s in sessions(c, pid):
        r = c.chubby("session", "end", str(s["session"]), check=False)
        assert r.returncode == 0 or s["session"] not in [t["session"] for t in sessions(c, pid)], r


def play(c, name, *arguments, stall=None, **environment):
    """Each line that the program prints names an action, or a condition to wait for."""
    def shows(text, *words):
        cells.wait_for(f"{text} in {words}", lambda: text in c.chubby(*words, check=False).stdout)

    def exits(statuses, *words):
        cells.wait_for(f"status {statuses} of {words}", lambda: str(
            c.chubby(*words, check=False).returncode) in statuses.split(","))

    def has_sessions(count):
        cells.wait_for(f"{count} sessions", lambda: len(sessions(c, p.pid)) == int(count))

    def is_idle():
        return not any(lock["holders"] or lock["waiters"] for lock in c.locks()) and \
            not any(s["handles"] for s in sessions(c, p.pid))

    actions = {"shows": shows, "exits": exits, "sessions": has_sessions, "print": print,
               "idle": lambda: cells.wait_for("no holder, waiter or handle", is_idle),
               "end": lambda: end_sessions(c, p.pid), "kill": lambda: c.kill(1), "start": c.start,
               "freeze": lambda: c.pause(1), "thaw": lambda: c.resume(1), "stall": stall}
    p = subprocess.Popen([program(name), *map(str, arguments)], env=dict(c.env, **environment),
                         stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    for line in p.stdout:
        action, *rest = line.split()
        actions[action](*rest)
        print(file=p.stdin, flush=True)
    assert p.wait() == 0, f"{name} {arguments} exited with status {p.returncode}"
