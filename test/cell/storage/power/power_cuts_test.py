"""A cell and two fenced files on ext4 keep what they acknowledged when their machine loses power.

The machine is the User Mode Linux guest of the NFS tests, and a power cut kills its kernel.
power_guest.py runs inside it, and describes the records in the ledger.
"""
from __future__ import annotations

import collections
import contextlib
import fcntl
import os
import pathlib
import platform
import random
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator

from lib import cases
from lib import cell as cells
from lib.cases import case

HERE = os.path.dirname(os.path.abspath(__file__))
GUEST = f"{cells.TOP}/test/cell/fencing/files/guest"
CUTS = cases.option("cuts", 20, nightly=50)
BOOT_S = 10 * cases.HANG_S  # The first boot may have to download the guest.


class Machine:
    """A guest whose disk, and whose ledger of acknowledged operations, outlast its boots."""

    def __init__(self, room: str, replicas: int, unsynced: str | None) -> None:
        self.room = pathlib.Path(room)
        self.chance = random.Random(cases.seed())
        self.replicas, self.boots = replicas, 0
        self.ledger: list[str] = []
        self.env = {"PYTHONPATH": f"{cells.TOP}/test:{cells.TOP}/libchubby/python",
                    "CHUBBY_BUILD": cells.BUILD,
                    "CHUBBY_LIBRARY": f"{cells.BUILD}/libchubby/libchubby.so"}
        # The guest cannot store bytecode on the host, and would compile its imports at every boot.
        self.env["PYTHONPYCACHEPREFIX"] = f"{room}/bytecode"
        subprocess.run([sys.executable, "-c", "import power_guest"], cwd=HERE, check=True,
                       env=dict(os.environ, **self.env, PYTHONDONTWRITEBYTECODE=""))
        if unsynced:
            self.env |= cells.preloading(f"{cells.BUILD}/test/cell/libno_sync_shim.so", {})
            self.env["NO_SYNC"] = unsynced
        subprocess.run(["/sbin/mkfs.ext4", "-q", self.room / "disk", "1G"],
                       stdout=subprocess.DEVNULL, check=True)

    def output(self) -> str:
        return (self.room / "output").read_text(errors="replace")

    def records(self) -> list[str]:
        """Returns the records of this boot. A cut can leave the last line incomplete."""
        return [line[2:] for line in self.output().split("\n")[:-1] if line.startswith("@ ")]

    def lost(self) -> list[str]:
        return [line.removeprefix("lost ") for line in self.ledger if line.startswith("lost ")]

    @contextlib.contextmanager
    def boot(self, mode: str) -> Iterator[subprocess.Popen[bytes]]:
        """The end of the block cuts the power."""
        self.boots += 1
        (self.room / "ledger").write_text("".join(f"{line}\n" for line in self.ledger))
        with open(self.room / "output", "wb") as output:
            guest = subprocess.Popen(
                [GUEST, "--disk", self.room / "disk", f"{cells.BUILD}/test/cell/nfs-guest", "env",
                 *(f"{name}={value}" for name, value in self.env.items()), sys.executable, "-B",
                 f"{HERE}/power_guest.py", self.room / "ledger", str(self.boots),
                 str(self.replicas), mode],
                stdout=output, stderr=subprocess.STDOUT)
        try:
            yield guest
        finally:
            guest.terminate()
            guest.wait()
            # The guest's I/O process holds this lock until its last write has ended.
            with open(self.room / "disk", "r+b") as disk:
                fcntl.lockf(disk, fcntl.LOCK_EX)
            self.ledger += self.records()

    def assert_status(self, status: int | None, expected: int | None) -> None:
        if status == expected:
            return
        said = "\n".join(line for line in self.output().splitlines()
                         if not line.startswith("@ ") or line.startswith("@ lost"))
        if status == 77:
            raise cases.Missing(f"the guest's packages cannot be downloaded: {said[-300:]}")
        cases.assert_timely("lib.cases.Late" not in said, said)
        raise AssertionError(f"boot {self.boots} has ended with status {status}:\n{said}")

    def cut_after(self, is_ready: Callable[[list[str]], bool]) -> None:
        """Boots, and cuts the power at a random moment within a second of the condition."""
        with self.boot("load") as guest:
            cells.wait_for(f"the progress of boot {self.boots}",
                           lambda: guest.poll() is not None or is_ready(self.records()), BOOT_S)
            time.sleep(self.chance.random())
            self.assert_status(guest.poll(), None)

    def audit(self) -> None:
        with self.boot("audit") as guest:
            self.assert_status(guest.wait(BOOT_S), 0)
        assert self.records()[-1] == "checked", self.output()


def is_starting(records: list[str]) -> bool:
    return "started" in records


def is_loaded(records: list[str]) -> bool:
    """Every worker has had two operations acknowledged."""
    return all(sum(line.startswith(start) for line in records) >= 2
               for start in ("write ", "claim ", "file c ", "file python "))


@contextlib.contextmanager
def machine(replicas: int, unsynced: str | None = None) -> Iterator[Machine]:
    """`unsynced` removes the syncs of the files whose paths contain this text."""
    cases.needs("apt-get", "ip", "/sbin/mkfs.ext4")
    cells.needs_plain_build("Python cannot load")
    if platform.machine() != "x86_64":
        raise cases.Skipped("User Mode Linux needs x86-64")
    with tempfile.TemporaryDirectory() as room:
        yield Machine(room, replicas, unsynced)


def losses_without_sync(unsynced: str) -> list[str]:
    with machine(1, unsynced) as m:
        m.cut_after(is_loaded)
        m.audit()
        print(f"without the syncs of *{unsynced}*, the cut has lost",
              dict(collections.Counter(line.split()[0] for line in m.lost())))
        return m.lost()


def assert_survives(replicas: int, cuts: int) -> None:
    with machine(replicas) as m:
        for cut in range(1, cuts + 1):
            m.cut_after(is_loaded)
            if cut % 10 == 1:
                m.cut_after(is_starting)
            assert not m.lost(), cases.violated(f"lost before cut {cut}: {m.lost()}")
        m.audit()
        assert not m.lost(), cases.violated(f"lost at the end: {m.lost()}")
        print(f"{m.boots - 1} cuts;",
              dict(collections.Counter(line.split()[0] for line in m.ledger)))


@case
def one_replica() -> None:
    """every acknowledged write, lock and token survives, although no peer can repair a loss"""
    assert_survives(1, CUTS)


@case
def three_replicas() -> None:
    """the same holds if three replicas lose power together, and all of them vote again"""
    assert_survives(3, max(CUTS // 10, 1))


@case
def unsynced_log() -> None:
    """if the replica does not sync its log, the test finds lost writes and locks"""
    unseen = {"write", "claim"}
    # A cut just after the replica has saved its state loses nothing, even without a log.
    for _ in range(5):
        unseen -= {line.split()[0] for line in losses_without_sync("/log.db")}
        if not unseen:
            break
    assert not unseen, f"five cuts have not lost any {unseen}"


@case
def unsynced_fence() -> None:
    """if the fences do not sync their tokens, the test finds that both admit a stale holder"""
    lost = losses_without_sync(".fence")
    assert {line.rpartition(" ")[0] for line in lost} == {"fence c", "fence python"}, lost


@case
def unsynced_contents() -> None:
    """if fenced files are renamed without a sync, the test finds that both lose their contents"""
    lost = losses_without_sync(".part-")
    assert {line.rpartition(" ")[0] for line in lost} == {"file c", "file python"}, lost
