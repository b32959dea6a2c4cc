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


def newest(c):
    return max(r["revision"] for r in c.status()["replicas"])
