"""What a replica of a running cell tells of itself: its log, its status, its metrics."""
import os
import re
import urllib.request

from lib import cell as cells

# Options for a test that counts on who is the master. With the usual lease of 400 ms a busy machine
# changes the master by itself now and then.
STEADY = ("--lease-ms", "2000")


def metrics_text(c, replica):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(f"http://127.0.0.1:{c.base + 200 + replica}/metrics", timeout=10) as answer:
        return answer.read().decode()


def metrics(c, replica):
    text = metrics_text(c, replica)
    return {name: int(value) for name, value in re.findall(r"^chubby_(\w+) (\d+)$", text, re.M)}


def log_text(c, replica):
    with open(os.path.join(c.data, str(replica), "log"), errors="replace") as f:
        return f.read()


def count(c, replica, text):
    return log_text(c, replica).count(text)


def replica_status(c, replica):
    return next((r for r in c.status()["replicas"] if r["id"] == replica), None)


def back(c, victim, target, seconds=60):
    cells.wait_for("the replica to be back", lambda: (
        lambda r: r and r["revision"] >= target and r["state"] in ("follower", "master"))(
            replica_status(c, victim)), seconds, 0.1)


def stand_still(c, replica):
    """Pauses the replica, and waits for that: its threads go on until each has had the signal."""
    def runs(task):
        try:
            with open(f"{tasks}/{task}/stat", encoding="utf-8") as f:
                return f.read().rpartition(")")[2].split()[0] != "T"
        except OSError:  # the thread has ended
            return False
    tasks = f"/proc/{c.pid(replica)}/task"
    c.pause(replica)
    cells.wait_for("the replica to stand still", lambda: not any(map(runs, os.listdir(tasks))))


def newest(c):
    return max(r["revision"] for r in c.status()["replicas"])
