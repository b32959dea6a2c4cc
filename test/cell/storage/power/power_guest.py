"""One boot of the guest of power_cuts_test.py: power_guest.py LEDGER BOOT REPLICAS load|audit

It starts a cell on the guest's disk, and checks the records of earlier boots in the file LEDGER.
`load` checks the records that are new, and then works until the power fails. `audit` checks all
records, and exits.

A record is a line `@ KIND WORD...` on the standard output, which is a file of the host. It is
printed only after the operation was acknowledged.

  write PATH               the cell has created this file
  claim SEQUENCER          the cell has granted a lock that is never released
  token WHO TOKEN          the cell has granted the lock of WHO's fenced file
  fence WHO TOKEN          that file was read with the token, and must now refuse smaller ones
  file WHO TOKEN           that file was replaced with the token's contents
  started                  the replicas are starting
  lost KIND WORD...        this earlier record no longer holds
  checked                  the check is complete
"""
from __future__ import annotations

import concurrent.futures
import contextlib
import hashlib
import itertools
import json
import os
import pathlib
import subprocess
import sys
import traceback
from collections.abc import Callable

import chubby
from lib import cases
from lib import cell as cells

DISK = pathlib.Path("/mnt/disk")
WAIT_S = 4 * cases.HANG_S
STALE = 3  # the exit status of fence_counter for a token that is too old


def record(*words: object) -> None:
    os.write(1, " ".join(map(str, ("@", *words))).encode() + b"\n")


def contents(name: str) -> bytes:
    """Returns a value that can be verified from its first word, and spans several disk blocks."""
    return f"{name} {hashlib.shake_128(name.encode()).hexdigest(4500)}".encode()


# ---- the fenced files, of which one uses the C library and one the Python client -----------------

def fence_counter(verb: str, *words: str) -> int:
    return subprocess.run([f"{cells.BUILD}/test/cell/fence_counter", verb, DISK / "c", *words],
                          capture_output=True, check=False).returncode


def fence_admits(who: str, token: int) -> bool:
    if who == "c":
        status = fence_counter("read", str(token))
        assert status in (0, 2, STALE), status  # 2: the file does not exist yet
        return status != STALE
    try:
        with contextlib.suppress(FileNotFoundError):
            chubby.FencedFile(DISK / who).read(token)
    except chubby.StaleToken:
        return False
    return True


def fence_write(who: str, token: int) -> None:
    if who == "c":
        assert fence_counter("write", str(token), contents(str(token)).decode()) == 0
    else:
        chubby.FencedFile(DISK / who).write(token, contents(str(token)))


# ---- the cell ------------------------------------------------------------------------------------

def start_cell(count: int, is_new: bool) -> str:
    """Returns the addresses of the replicas, once all of them vote."""
    addresses = {i: f"127.0.0.1:{7400 + i}" for i in range(1, count + 1)}
    servers = ",".join(addresses.values())
    if is_new:
        subprocess.run([cells.CHUBBYD, "init", "--cell", "local", "--out", DISK / "cell",
                        *(f"--replica={i}={address},127.0.0.1:{7500 + i}"
                          for i, address in addresses.items())],
                       stdout=subprocess.DEVNULL, check=True)
    replicas = [subprocess.Popen([cells.CHUBBYD, "run", "--data", DISK / "cell" / str(i),
                                  "--lease-ms", "1500", "--heartbeat-ms", "500"])
                for i in addresses]
    record("started")

    def all_vote() -> bool:
        assert all(replica.poll() is None for replica in replicas), "a replica has exited"
        status = subprocess.run([cells.CHUBBY, "status", "--json", "--servers", servers],
                                capture_output=True, check=False).stdout
        return bool(status) and cells.is_whole(json.loads(status), count)

    cells.wait_for("all replicas vote", all_vote, WAIT_S, interval=1)
    return servers


def new_token(client: chubby.Client, who: str) -> int:
    """If the power fails before the release, the claim expires soon after the next boot."""
    claim = client.claim(f"/ls/local/lock-{who}", 1, timeout=WAIT_S)
    client.release(claim.path, claim.id)
    return claim.token


# ---- the check -----------------------------------------------------------------------------------

def holds(client: chubby.Client, kind: str, name: str, token: str = "") -> bool:
    if kind == "write":
        return client.exists(name) is not None and client.get(name)[0] == contents(name)
    if kind == "claim":
        return client.check_sequencer(name)
    if kind == "token":
        return new_token(client, name) > int(token)
    if kind == "fence":
        return not fence_admits(name, int(token) - 1)
    # A later write may have succeeded without an acknowledgement, but it must be complete.
    found = (DISK / name).read_bytes() if (DISK / name).exists() else b""
    writer = found.partition(b" ")[0]
    return writer.isdigit() and int(writer) >= int(token) and found == contents(writer.decode())


def check(client: chubby.Client, ledger: list[list[str]], is_audit: bool) -> None:
    checked = max((i for i, words in enumerate(ledger) if words == ["checked"]), default=0)
    in_cell = [words for words in ledger[0 if is_audit else checked:]
               if words[0] in ("write", "claim")]
    # Tokens grow, so the last record of each kind implies the earlier ones.
    last = {(words[0], words[1]): words for words in ledger
            if words[0] in ("token", "fence", "file")}
    for words in *in_cell, *last.values():
        if not holds(client, *words):
            record("lost", *words)
    record("checked")


# ---- the load ------------------------------------------------------------------------------------

def load(client: chubby.Client, boot: str) -> None:
    numbers = itertools.count()
    pathlib.Path("/run/loaded").touch()  # for no_sync_shim.c

    def write() -> None:
        path = f"/ls/local/file-{boot}-{next(numbers)}"
        client.create(path, contents(path))
        record("write", path)

    def claim() -> None:
        record("claim", client.claim(f"/ls/local/held-{boot}-{next(numbers)}", 86400).sequencer)

    def update(who: str) -> None:
        token = new_token(client, who)
        record("token", who, token)
        assert fence_admits(who, token), cases.violated(f"the fence refuses the new token {token}")
        record("fence", who, token)
        fence_write(who, token)
        record("file", who, token)

    def repeat(step: Callable[..., None], *arguments: str) -> None:
        while True:
            step(*arguments)

    pool = concurrent.futures.ThreadPoolExecutor(5)
    workers = [pool.submit(repeat, write), pool.submit(repeat, write), pool.submit(repeat, claim),
               pool.submit(repeat, update, "c"), pool.submit(repeat, update, "python")]
    next(concurrent.futures.as_completed(workers)).result()


def main(ledger_path: str, boot: str, replicas: str, mode: str) -> None:
    ledger = [line.split() for line in pathlib.Path(ledger_path).read_text().splitlines()]
    servers = start_cell(int(replicas), is_new=not ledger)
    client = chubby.Client(servers, lease=60, connect_timeout=WAIT_S)
    check(client, ledger, is_audit=mode == "audit")
    if mode == "load":
        load(client, boot)


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except Exception:  # A normal exit would wait for the other workers, which never end.
        traceback.print_exc()
        os._exit(1)
