"""What `record` stores in a cell. Each scene returns its part of expected.json, and
checks.py has a check with the same name. A new kind of stored data needs a new scene."""
from __future__ import annotations

import json
import sqlite3
import subprocess
from contextlib import closing
from typing import Any, Callable

from lib import zookeeper_wire
from lib.cell import wait_for
from recording import ROOT, ZNODES, read_znodes

# The holders are killed with the cell. The test has this long until their sessions expire.
LEASE = "--lease", "60s"
FOREVER = "sleep", "infinity"
GATEWAY = "127.0.0.1:2181"
STAYING: list[Any] = []  # processes and connections that last until the cell is killed


def chubby(*arguments: str, stdin: bytes = b"", status: int = 0) -> str:
    """Runs the release's tool. Each byte of its output becomes one character."""
    r = subprocess.run(["chubby", *arguments], input=stdin, capture_output=True, check=False)
    assert r.returncode == status, r
    return r.stdout.decode("latin-1")


def ask(*arguments: str, status: int = 0) -> Any:
    return json.loads(chubby(*arguments, "--json", status=status))


def stay(*command: str) -> subprocess.Popen[str]:
    STAYING.append(subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                    text=True))
    return STAYING[-1]


def hold(*arguments: str) -> dict[str, Any]:
    """Starts a command of the tool that holds a lock, and returns the sequencer and the token."""
    holder = stay("chubby", *arguments, *LEASE, "--", "sh", "-c",
                  'echo "$CHUBBY_SEQUENCER $CHUBBY_FENCING_TOKEN"; exec sleep infinity')
    assert holder.stdout
    sequencer, token = holder.stdout.readline().split()
    return {"sequencer": sequencer, "token": int(token)}


def lock_once(path: str) -> int:
    return int(chubby("lock", path, "--", "printenv", "CHUBBY_FENCING_TOKEN"))


def files() -> None:
    chubby("mkdir", f"{ROOT}/files")
    chubby("mkdir", f"{ROOT}/files/empty-directory")
    for name, contents in ("empty", b""), ("text", "Zürich\n".encode()), \
            ("binary", bytes(range(256))), ("largest", b"01234567" * (32 << 10)), \
            ("rewritten", b"first"), ("rewritten", b"second"), ("deleted", b"gone"):
        chubby("put", f"{ROOT}/files/{name}", "-", stdin=contents)
    chubby("rm", f"{ROOT}/files/deleted")
    chubby("multi", "absent", f"{ROOT}/files/deleted", "create", f"{ROOT}/files/one", "1",
           "create", f"{ROOT}/files/two", "2")


def acl() -> dict[str, Any]:
    directory = f"{ROOT}/protected"
    chubby("mkdir", f"{ROOT}/acl")
    chubby("put", f"{ROOT}/acl/readers", "spiffe://local/client/reader\n@writers\n")
    chubby("put", f"{ROOT}/acl/writers", "spiffe://local/client/writer\n")
    chubby("mkdir", directory)
    chubby("acl", "set", directory, "--read", "readers", "--write", "writers", "--change",
           "administer")
    chubby("put", f"{directory}/file", "protected")
    return {"answer": ask("acl", "get", f"{directory}/file"), "reader": "reader",
            "writer": "writer"}


def quota() -> dict[str, Any]:
    chubby("quota", "--size", "1M", "--nodes", "100", f"{ROOT}/files")
    return {"quotas": ask("quota")["quotas"]}


def history() -> dict[str, Any]:
    path = f"{ROOT}/nightly"
    chubby("history-limits", "--age", "90d")
    chubby("lock", "--owner", "first run", path, "--", "true")
    chubby("lock", path, "--", "false", status=1)
    hold("lock", "--lock-delay", "0", path)
    chubby("revoke", "--yes", "--reason", "it hangs", path)
    STAYING[-1].wait()
    return {"path": path, "holds": ask("history", path)["holds"],
            "age_ms": ask("history-limits")["age_ms"]}


def held_lock() -> dict[str, Any]:
    path = f"{ROOT}/held"
    held = hold("lock", path)
    stay("chubby", "lock", *LEASE, path, "--", *FOREVER)
    wait_for("the waiter", lambda: ask("who", path)["waiters"])
    who = ask("who", path)
    return {"path": path, **held, "holders": who["holders"], "waiters": who["waiters"]}


def claim() -> dict[str, Any]:
    path = f"{ROOT}/claimed"
    answer = ask("claim", path, "--for", "24h", "--id", "run-41")
    return {"path": path, "id": "run-41", "token": answer["token"],
            "sequencer": answer["sequencer"]}


def once_per() -> dict[str, Any]:
    path, period = f"{ROOT}/once", "168h"
    assert chubby("lock", "--once-per", period, path, "--", "echo", "ran") == "ran\n"
    return {"path": path, "period": period}


def semaphore() -> dict[str, Any]:
    path = f"{ROOT}/semaphore"
    hold("lock", "--slots", "2", path)
    return {"path": path, "slots": 2, "taken": 1}


def election() -> dict[str, Any]:
    path, address = f"{ROOT}/election", "leader.example:80"
    return {"path": path, "address": address, **hold("elect", "--address", address, path)}


def barrier() -> dict[str, Any]:
    """One pair has passed, and one participant waits for another."""
    path = f"{ROOT}/barrier"
    first = stay("chubby", "barrier", path, "2")
    chubby("barrier", path, "2")
    assert first.wait() == 0
    stay("chubby", "barrier", *LEASE, path, "2")
    wait_for("the participant", lambda: "waiter-" in chubby("ls", path))
    return {"path": path, "count": 2}


def queue() -> dict[str, Any]:
    """A worker holds the first job, and the others wait."""
    path, waiting = f"{ROOT}/queue", ["second job", "third job"]
    for job in "finished job", "first job", *waiting:
        chubby("queue", "put", path, job)
    assert chubby("queue", "take", path, "--", "cat") == "finished job"
    hold("queue", "take", path)
    return {"path": path, "taken": 1, "waiting": waiting}


def retries() -> dict[str, Any]:
    """One job has used both attempts, and another has used one."""
    path = f"{ROOT}/retries"
    policy = ask("queue", "configure", "--max-tries", "2", "--pause", "2s", path)
    for job, failures in ("dead-letter job", 2), ("failed job", 1):
        chubby("queue", "put", path, job)
        for _ in range(failures):
            chubby("queue", "take", path, "--", "false", status=1)
    # In some releases, a worker that finds only a job in backoff leaves further nodes.
    chubby("queue", "take", "--try", path, "--", "false", status=75)
    return {"path": path, "policy": policy, "dead": "dead-letter job", "failed": "failed job"}


def shards() -> dict[str, Any]:
    path = f"{ROOT}/shards"
    worker = stay("chubby", "shards", *LEASE, "--name", "worker", path, "2", "--", "sh", "-c",
                  "echo; exec sleep infinity")
    assert worker.stdout and worker.stdout.readline() and worker.stdout.readline()
    return {"path": path, "count": 2, "key": "key", "answer": ask("shard-of", path, "key")}


def service() -> dict[str, Any]:
    path = f"{ROOT}/service"
    member = stay("chubby", "register", *LEASE, path, "member.example:80", "--", "sh", "-c",
                  "echo; exec sleep infinity")
    assert member.stdout and member.stdout.readline()
    return {"path": path, "output": chubby("members", path)}


def connect_to_gateway() -> zookeeper_wire.Client | None:
    try:
        return zookeeper_wire.Client(GATEWAY)
    except (ConnectionError, zookeeper_wire.Closed):
        return None


def znodes() -> dict[str, Any]:
    stay("chubbyd", "gateway", "--zookeeper", GATEWAY, "--zookeeper-root", ZNODES)
    client = wait_for("the gateway", connect_to_gateway)
    STAYING.append(client)
    secret = "app:not a secret"
    client.auth(secret)
    client.create("/app", b"first")
    client.set("/app", b"second")
    client.create("/app/private", bytes(range(256)), rights=[(31, "auth", "")])
    client.create("/app/item-", b"numbered", zookeeper_wire.NUMBERED)
    client.create("/app/alive", b"ephemeral", zookeeper_wire.EPHEMERAL)
    return {"secret": secret, "znodes": read_znodes(client)}


def fenced_file() -> dict[str, Any]:
    path = f"{ROOT}/file-writer"
    token = chubby("lock", path, "--", "sh", "-c",
                   "echo fenced | chubby fence write fenced && echo $CHUBBY_FENCING_TOKEN")
    return {"path": path, "file": "fenced", "contents": "fenced\n", "token": int(token)}


def sqlite_fence() -> dict[str, Any]:
    path = f"{ROOT}/database-writer"
    token = lock_once(path)
    chubby("fence", "install", "sqlite:fenced.db")
    with closing(sqlite3.connect("fenced.db")) as db, db:
        db.execute("INSERT INTO chubby_fence VALUES (?, ?)", (path, token))
    return {"path": path, "file": "fenced.db", "token": token}


SCENES: list[Callable[[], Any]] = [
    files, acl, quota, history, held_lock, claim, once_per, semaphore, election, barrier, queue,
    retries, shards, service, znodes, fenced_file, sqlite_fence]
