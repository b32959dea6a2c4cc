"""`chubby reap` never reports a living holder, and does report dead ones, in seeded rounds with
holders in four languages.

rounds.py describes a round. The options are --rounds, --seed and --languages.
"""
import contextlib
import ctypes
import fcntl
import pathlib
import shutil
import signal
import subprocess
import tempfile

from lib import cases, holders, processes
from lib.cases import case
from lib.cell import Cell, needs_plain_build
from lib.raw import pb
from rounds import AS_USER, NAMESPACE, NOBODY, FalseReport, Rounds

ROUNDS = cases.option("rounds", 10000 if cases.LONG else 100)
LANGUAGES = cases.option("languages", ",".join(holders.LANGUAGES)).split(",")
CLONE_NEWNS = 0x20000


@contextlib.contextmanager
def prepared(languages, planted=None):
    cases.needs_root("run holders as another user")
    cases.needs_permission(*NAMESPACE)
    needs_plain_build("Python cannot load")
    # In a private mount namespace, the tmpfs cannot outlive the test.
    assert ctypes.CDLL(None).unshare(CLONE_NEWNS) == 0
    subprocess.run(["mount", "--make-rprivate", "/"], check=True)
    cases.needs_permission(*AS_USER[NOBODY])
    with tempfile.TemporaryDirectory(prefix="chubby-rounds-") as room:
        # The short run shares the compiled packages of the other Go tests, which detect races.
        commands = {name: holders.command(name, room, not cases.LONG) for name in languages}
        (disk := pathlib.Path(room)).chmod(0o755)
        (small := disk / "small").mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=640k,nr_inodes=160", "tmpfs", small],
                       check=True)
        try:
            cell = Cell(1, tls=False, web=False)
            if shutil.disk_usage("/dev/shm").free > 2 << 30:  # Syncs would dominate the run time.
                cell.data = tempfile.mkdtemp(prefix="chubby-cell-", dir="/dev/shm")
            with cell:
                yield Rounds(cell, commands, small, disk, planted)
        finally:
            subprocess.run(["umount", "--lazy", small], check=True)


@case
def disturbances():
    """no disturbance gets a living holder reported, and every provable death is reported"""
    with prepared(LANGUAGES) as rounds:
        rounds.run(ROUNDS)
    print(*(f"{count:6} {what}" for what, count in sorted(rounds.counts.items())), sep="\n")
    for name in "reports printed", *(f"deaths reported in {language}" for language in LANGUAGES):
        assert rounds.counts[name], f"there were no {name}"


def assert_caught(seems_dead):
    def unsafe_reaper(rounds, directory):
        for number, session in rounds.sessions().items():
            for path in directory.glob(f"*-{number}"):
                with contextlib.suppress(BlockingIOError, FileNotFoundError), path.open() as file:
                    if file.read() and seems_dead(file, session):
                        cell_id, nonce, _ = path.name.split("-")
                        rounds.raw.good("ReportDeath", pb.ReportDeathRequest(
                            cell_id=bytes.fromhex(cell_id), session_id=number,
                            nonce=int(nonce, 16)))

    with prepared(["C"], unsafe_reaper) as rounds:
        try:
            rounds.run(1000)
        except FalseReport:
            print(f"caught in round {rounds.counts['rounds'] + 1}: {rounds.trace[-1]}")
        else:
            raise AssertionError("the unsafe reaper was not caught")


@case
def planted_trust_in_copies():
    """the rounds catch a reaper that takes a file lease, but ignores the file's identity"""
    signal.signal(signal.SIGIO, lambda *_: None)  # The kernel sends it when it breaks a lease.
    assert_caught(lambda file, _: fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_RDLCK) == 0)


@case
def planted_trust_in_pids():
    """the rounds catch a reaper that checks whether the session's process ID still exists"""
    assert_caught(lambda _, session: processes.has_ended(session.pid))
