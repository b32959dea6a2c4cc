"""What a replica of a running cell tells of itself."""
import urllib.error

from lib import cell as cells


def count(c, replica, text):
    return c.log(replica).count(text)


def replica_status(c, replica):
    return next((r for r in c.status()["replicas"] if r["id"] == replica), None)


def back(c, victim, target, seconds=60):
    cells.wait_for("the replica to be back", lambda: (
        lambda r: r and r["revision"] >= target and r["state"] in ("follower", "master"))(
            replica_status(c, victim)), seconds, 0.1)


def newest(c):
    return max(r["revision"] for r in c.status()["replicas"])


def unhealthy(c, replica):
    """Why the replica says that it takes no part; empty if it does not."""
    try:
        c.page(replica, "/healthz")
        return ""
    except urllib.error.HTTPError as e:
        return e.read().decode() if e.code == 503 else ""
    except OSError:
        return ""
