"""What fence_nfs_test.py runs inside the guest: nfs_scenes.py SCENE [ARGUMENT...]"""
import contextlib
import itertools
import os
import pathlib
import signal
import subprocess
import sys
import threading
import time

import contention
from lib import cases
from lib import cell as cells

COUNTERS = contention.counters()
SAFE = "3-uncached", "4"
LEASE_S = 10
numbers = itertools.count()


def new_file(kind):
    """Returns the paths of a missing file for the clients a and b, and for the server."""
    directory = f"d{next(numbers)}"
    os.mkdir(f"/mnt/disk/{directory}")
    return [pathlib.Path("/mnt", mount, directory, "state")
            for mount in (f"a-{kind}", f"b-{kind}", "disk")]


def start(who, *words, **how):
    return subprocess.Popen([*COUNTERS[who], *map(str, words)], stdout=subprocess.PIPE,
                            stderr=subprocess.PIPE, text=True, **how)


def finish(process, status=0):
    out, err = process.communicate()
    assert process.returncode == status, (process.args, process.returncode, out, err)
    return out, err


def run(who, *words, status=0, **how):
    return finish(start(who, *words, **how), status)


def fresh_reads():
    for kind, who in itertools.product(SAFE, COUNTERS):
        a, b, _ = new_file(kind)
        run(who, "read", a, 1, status=2)
        run(who, "write", b, 2, "two")
        assert run(who, "read", a, 3) == ("two", ""), cases.violated((kind, who))
        tokens = itertools.count(4)
        for path in a, "state", "./state", f"{a.parent}/./state":
            token = next(tokens)
            for _ in range(2):  # This fills the client's caches.
                run(who, "read", path, token, cwd=a.parent)
                a.parent.stat()
            with open(b, "rb"):
                run(who, "write", b, token := next(tokens), token)
                assert run(who, "read", path, next(tokens), cwd=a.parent)[0] == str(token), \
                    cases.violated((kind, who, path))


def warnings():
    for kind, remedy in ("3", "lookupcache=none"), ("3-nolock", "nolock"), ("4-nocto", "nocto"):
        a, _, _ = new_file(kind)
        assert run("c", "write", a, 1, "one") == ("", "")
        for who, words in itertools.product(("python", "tool"), (["read"], ["write", "one"])):
            warning, = run(who, words[0], a, 1, *words[1:])[1].splitlines()
            assert remedy in warning and "A directory of files" in warning, warning


def temporary_files():
    old = "state.part-Ab3dEf", "state.part-0123456789ab", "state.part-123456"
    others = f"other.part-abcdef.{1:020}", f"state.part-abcdef.{1:020}.fence", "state.part-a.1"
    smaller, equal, larger = (f"state.part-abcdef.{token:020}" for token in (4, 5, 6))
    for who in COUNTERS:
        a, _, disk = new_file("4")
        run(who, "write", a, 1, "one")
        for name in *old, *others, smaller, equal, larger:
            disk.with_name(name).touch()
        before = set(os.listdir(disk.parent))
        name = disk.with_name("state.fence-name")
        name.write_text("/ls/local/other\n")
        assert start(who, "read", a, 9).wait() != 0 and set(os.listdir(disk.parent)) == before
        name.write_text(contention.LOCK + "\n")
        run(who, "read", a, 5)
        assert before - set(os.listdir(disk.parent)) == {smaller}, who
        # This user may not remove the files of the next smaller token.
        disk.with_name("state.fence").chmod(0o666)
        assert run(who, "read", a, 7, user=1000, cwd="/")[0] == "one"
        assert disk.with_name(larger).exists()
        longest = a.with_name("x" * 237)
        run(who, "write", longest, 1, "long")
        assert run(who, "read", longest, 2)[0] == "long"


def is_stopped(process):
    return pathlib.Path(f"/proc/{process.pid}/stat").read_text().rpartition(") ")[2][0] == "T"


def cut_off(kind):
    """Each kind of writer is cut off just before its rename, and each kind follows it."""
    shim = dict(os.environ, LD_PRELOAD=f"{cells.BUILD}/test/cell/librename_shim.so")
    pairs = list(itertools.product(COUNTERS, repeat=2))
    files = [new_file(kind) for _ in pairs]
    for a, _, _ in files:
        run("c", "write", a, 1, "first")
    formers = [start(who, "write", a, 1, "late", env=shim) for (who, _), (a, _, _) in
               zip(pairs, files)]
    cells.wait_for("the writers", lambda: all(map(is_stopped, formers)), 4 * cases.HANG_S)
    subprocess.run(["cut_off", "a"], check=True)
    for former in formers:
        former.send_signal(signal.SIGCONT)
    readers = [start(who, "read", b, 2) for (_, who), (_, b, _) in zip(pairs, files)]
    # NFS 3 keeps the lock for as long as its owner is cut off.
    with contextlib.suppress(subprocess.TimeoutExpired):
        for reader in readers:
            reader.wait(None if kind == "4" else 2 * LEASE_S)
    subprocess.run(["reconnect", "a"], check=True)
    for pair, former, reader, (_, _, disk) in zip(pairs, formers, readers, files):
        former.wait()
        assert finish(reader)[0] == disk.read_text(), cases.violated(f"a late write: {pair}")
        assert disk.read_text() == ("first" if kind == "4" else "late")
        assert ("is too old" in finish(former, 3 if kind == "4" else 0)[1]) == (kind == "4")
        assert not list(disk.parent.glob("*.part-*"))


@contextlib.contextmanager
def cell():
    with subprocess.Popen([cells.CHUBBYD, "dev", "--data", "/run/cell", "--replicas", "1"],
                          stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as daemon:
        try:
            cells.wait_for("the cell", lambda: os.path.exists("/run/cell/env"), 4 * cases.HANG_S)
            servers = subprocess.check_output(
                ["sh", "-c", '. /run/cell/env; echo "$CHUBBY_SERVERS"'], text=True)
            yield dict(os.environ, CHUBBY_SERVERS=servers.strip())
        finally:
            daemon.terminate()


def contending(kind):
    a, b, disk = new_file(kind)
    disk.write_text("0")
    with cell() as env:
        largest = contention.contend(env, {
            f"{who} on {client}": [*command, "count", path] for who, command in COUNTERS.items()
            for client, path in (("a", a), ("b", b))}, updates=600, readers=[a, b])
    assert int(disk.read_text()) >= largest, cases.violated("the last update was lost")


def directory(kind, program):
    def cuts():
        for client in "a", "b":
            time.sleep(LEASE_S / 2)
            subprocess.run(["cut_off", client], check=True)
            time.sleep(2.5 * LEASE_S)
            subprocess.run(["reconnect", client], check=True)

    a, b, disk = (path.parent for path in new_file(kind))
    loop = """while [ ! -e "$2" ]; do "$0" "$1" </dev/null 2>&1 |
        sed -n 's/^wrote //p; s/.*was lost.*/stale/p'; done"""
    cutter = threading.Thread(target=cuts)
    with cell() as env:
        cutter.start()
        largest = contention.contend(
            env, {f"{path}, {i}": ["sh", "-c", loop, program, path]
                  for path in (a, b) for i in (1, 2)},
            updates=150, readers=[f"{a}/*", f"{b}/*"], goes_on=cutter.is_alive)
        cutter.join()
        said = subprocess.check_output([program, a], env=env, stdin=subprocess.DEVNULL, text=True)
    assert int(said.split()[1]) > largest, cases.violated("the last update was lost")
    assert len(list(disk.glob("[0-9]*"))) == 1, os.listdir(disk)


globals()[sys.argv[1]](*sys.argv[2:])
