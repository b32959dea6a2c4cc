"""The log stays within its share of a small volume, and deletions return disk space and memory."""
import concurrent.futures
import contextlib
import importlib
import os
import shutil
import sys
import threading

from lib import cases, names_world
from lib import cell as cells
from lib.cases import case

MIB = 1 << 20
VALUE = os.urandom(256 << 10)


@cases.share
def world():
    """Each small volume is a mount of its own."""
    cases.needs("mount")
    cells.needs_plain_build("Python loads the library, and the test measures memory")
    os.environ["CHUBBY_LIBRARY"] = os.path.join(cells.BUILD, "libchubby", "libchubby.so")
    sys.path.insert(0, os.path.join(cells.TOP, "libchubby", "python"))
    return names_world.world()


def library():
    """The import fails in a build with sanitizers, so it comes after the check for them."""
    return importlib.import_module("chubby")


@contextlib.contextmanager
def small_volumes(c, size_bytes):
    """Moves the directories of a stopped cell to volumes of that size."""
    with contextlib.ExitStack() as stack:
        for i in c.first_machines():
            data = c.directory(i)
            os.rename(data, data + ".old")
            os.mkdir(data)
            names_world.run("mount", "-t", "tmpfs", "-o", f"size={size_bytes}", "tmpfs", data)
            stack.callback(names_world.run, "umount", "--lazy", data)
            shutil.copytree(data + ".old", data, dirs_exist_ok=True)
        stack.callback(c.stop)
        yield


def size_of(c, i, name):
    """Returns the size of a database with its write-ahead log."""
    total = 0
    for suffix in "", "-wal":
        with contextlib.suppress(FileNotFoundError):
            total += os.path.getsize(os.path.join(c.directory(i), name + suffix))
    return total


def resident_bytes(c, i):
    with open(f"/proc/{c.pid(i)}/statm", encoding="ascii") as f:
        return int(f.read().split()[1]) * os.sysconf("SC_PAGE_SIZE")


def fill(client, count, value=VALUE):
    client.ensure_path("/ls/local/app")
    for n in range(count):
        client.create(f"/ls/local/app/{n}", value)


@case
def endless_writer():
    """rewritten and refused files never fill a volume, and a follower catches up meanwhile"""
    volume = 150 * MIB
    with cells.Cell(3, by_hand=True, started=False) as c, small_volumes(c, volume):
        c.start()
        follower = c.wait_master() % 3 + 1
        sizes, done = [], threading.Event()

        def write(version):
            with library().Client(c.servers) as client:
                while not done.is_set():
                    with contextlib.suppress(library().GenerationMismatch):
                        client.set("/ls/local/app/0", VALUE, version)
                    sizes.append(max(size_of(c, i, "log.db") for i in c.first_machines()))

        def has_caught_up():
            slot = c.metrics(c.wait_master())["trimmed_slot"]
            with contextlib.suppress(OSError, KeyError):
                return c.metrics(follower)["applied_slot"] > slot + 20

        with library().Client(c.servers) as client:
            fill(client, 40)
        c.stop(follower)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            writers = [pool.submit(write, version) for version in (-1, -1, 1 << 30, 1 << 30)]
            try:
                cells.wait_for("200 writes", lambda: len(sizes) >= 200)
                c.start(follower)
                cells.wait_for("the follower", has_caught_up)
            finally:
                done.set()
        for writer in writers:
            writer.result()
        c.settle()
        print(f"{len(sizes)} writes; the largest log had {max(sizes) / MIB:.1f} MiB")
        assert max(sizes) <= volume / 4
        assert "fetching a snapshot" in c.log(follower)


@case
def deletions():
    """disk space and memory return to the system after files are deleted"""
    value = VALUE[:64 << 10]  # small enough to be allocated on the heap
    with cells.Cell(1, by_hand=True, started=False) as c, small_volumes(c, 1024 * MIB):
        c.start()
        with library().Client(c.servers) as client:
            fill(client, 1000, value)
            client.create("/ls/local/survivor", value)  # keeps the end of the heap in use
        cells.wait_for("the save", lambda: size_of(c, 1, "state.db") > 62 * MIB)
        full = resident_bytes(c, 1)
        c.chubby("rm", "-r", "/ls/local/app")
        cells.wait_for("a small state", lambda: size_of(c, 1, "state.db") < 8 * MIB)
        cells.wait_for("a small log", lambda: size_of(c, 1, "log.db") < 50 * MIB)
        cells.wait_for("less memory", lambda: resident_bytes(c, 1) < full - 48 * MIB)
        c.kill(1)
        c.start()
        with library().Client(c.servers) as client:
            assert client.get("/ls/local/survivor")[0] == value


@case
def nearly_full():
    """a replica whose log and state leave 2 MiB free starts, trims its log, and can delete"""
    with cells.Cell(1, by_hand=True) as c:
        with library().Client(c.servers) as client:
            fill(client, 100)
        c.stop()
        volume = size_of(c, 1, "log.db") + size_of(c, 1, "state.db") + 2 * MIB
        with small_volumes(c, volume):
            c.start()
            cells.wait_for("a small log", lambda: size_of(c, 1, "log.db") < volume / 4)
            c.chubby("rm", "-r", "/ls/local/app")
            cells.wait_for("a small state", lambda: size_of(c, 1, "state.db") < 8 * MIB)
            assert "disk is full" not in c.log(1)
