"""Clients, nodes and locks come and go for ever: what the replicas need does not grow.

usage: test/cell/run bounded [--seconds N] [--keep-slots N] [--clients N]
"""
import os
import re
import subprocess
import time

from lib import cases
from lib import cell as cells
from lib.cases import case

COME_AND_GO = os.path.join(cells.BUILD, "test", "cell", "come_and_go")
SECONDS = cases.option("seconds", 45.0)
KEEP_SLOTS = cases.option("keep-slots", 2000)
CLIENTS = cases.option("clients", 4)
# What a long run may need more than its own middle: memory is given back in pieces.
GROWTH = 1.1
SLACK_BYTES = 4 << 20


def memory_bytes(pid):
    with open(f"/proc/{pid}/status", encoding="utf-8") as f:
        return int(re.search(r"^VmRSS:\s+(\d+) kB$", f.read(), re.M).group(1)) << 10


def disk_bytes(directory):
    total = 0
    for home, _, names in os.walk(directory):
        for name in names:
            try:
                total += os.stat(os.path.join(home, name)).st_blocks * 512
            except FileNotFoundError:  # removed meanwhile
                pass
    return total


def needs(c):
    """By what is needed and by replica."""
    pids = {i: c.pid(i) for i in range(1, c.replicas + 1)}
    return {("memory", i): memory_bytes(pid) for i, pid in pids.items()} | {
        ("descriptors", i): len(os.listdir(f"/proc/{pid}/fd")) for i, pid in pids.items()} | {
        ("disk", i): disk_bytes(os.path.join(c.data, str(i))) for i in pids}


def observe(c, seconds):
    samples, begin = [], time.monotonic()
    while time.monotonic() < begin + seconds:
        samples.append(needs(c))
        time.sleep(min(1.0, seconds / 60))
    return samples


def judge(samples):
    """The last third beside the one before; the first fills logs and caches."""
    third = len(samples) // 3
    grown = []
    for what in samples[0]:
        before = max(s[what] for s in samples[third:2 * third])
        after = max(s[what] for s in samples[2 * third:])
        slack = SLACK_BYTES if what[0] != "descriptors" else 8
        if after > before * GROWTH + slack:
            grown.append(f"{what[0]} of replica {what[1]}: {before} -> {after}")
    assert not grown, "; ".join(grown)
    most = {kind: max(s[what] for s in samples[third:] for what in s if what[0] == kind)
            for kind in ("memory", "disk", "descriptors")}
    return (f"at most {most['memory'] >> 20} MiB of memory, {most['disk'] >> 20} MiB of disk and "
            f"{most['descriptors']} descriptors a replica")


@case
def bounded():
    """what a replica needs stays the same while clients, nodes and locks come and go"""
    with cells.Cell(options=("--keep-slots", str(KEEP_SLOTS))) as c:
        clients = [subprocess.Popen([COME_AND_GO, c.servers, str(i)], stdout=subprocess.PIPE,
                                    stderr=subprocess.PIPE, text=True) for i in range(CLIENTS)]
        samples = observe(c, SECONDS)
        for p in clients:
            p.terminate()
        lives = sum(int(finished(p)) for p in clients)
        cells.wait_for("nothing to be left of them", lambda: nothing_left(c))
        revision = c.settle()[0]["revision"]
        print(f"     {lives} clients, {revision} revisions: {judge(samples)}", flush=True)


def finished(client):
    out, err = client.communicate(timeout=60)
    assert client.returncode == 0, err
    return out


def nothing_left(c):
    return c.chubby("ls", "/ls/local").stdout == ""
