"""The files of a replica: it is stopped, a file is spoilt, and what was set aside is looked at."""
import json
import os
import signal

from lib import cell as cells


def path(c, replica, name):
    return os.path.join(c.data, str(replica), name)


def flip(file):
    """A bit of every hundredth byte, but for what says that this is a database."""
    with open(file, "r+b") as f:
        data = bytearray(f.read())
        for at in range(200, len(data), 100):
            data[at] ^= 8
        f.seek(0)
        f.write(data)


def aside(c, replica):
    """What was set aside: the names of the files, by directory."""
    home = os.path.join(c.data, str(replica))
    return {d: sorted(os.listdir(os.path.join(home, d))) for d in sorted(os.listdir(home))
            if d.startswith("damaged-")}


def ended(pid):
    """Nobody waits for it while restarts are held. Its files are open until its last thread has
    ended, which may be later than the first one."""
    with open(f"/proc/{pid}/stat", encoding="utf-8") as f:
        state = f.read().rpartition(")")[2].split()[0]
    return state == "Z" and len(os.listdir(f"/proc/{pid}/task")) == 1


def stop(c, *victims, how=signal.SIGTERM):
    """With SIGTERM as an operator does: all that was written is in the main files then."""
    c.hold_restarts()
    pids = [c.pid(v) for v in victims]
    for pid in pids:
        os.kill(pid, how)
    for pid in pids:
        cells.wait_for("the replica to end", lambda: ended(pid))


def votes(c, replica):
    r = c.chubby("member", "--json", check=False)  # there may be no master for a moment
    return r.returncode == 0 and any(m["replica"] == replica and m["voting"]
                                     for m in json.loads(r.stdout))
