"""The C library, Python and the tool share a local fenced file, also with those of 0.8.0.

A shim makes them take their steps for NFS. fence_nfs_test.py shows that these suffice on real NFS.
"""
import itertools
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile

from lib import cases, processes
from lib import cell as cells

cases.OPTIONS.setdefault("release", "0.8.0")
import contention  # noqa: E402
from lib import release  # noqa: E402


def share(c, commands):
    path = pathlib.Path(c.data, "state")
    path.write_text("0")
    largest = contention.contend(c.env, {name: [*command, "count", path]
                                         for name, command in commands.items()},
                                 updates=3000 if cases.RELEASE else 300, readers=[path])
    assert int(path.read_text()) >= largest, cases.violated("the last update was lost")


@cases.case
def this_release():
    """no update is lost, although the writers are paused and lose their lock"""
    with cells.Cell(replicas=1) as c:
        share(c, contention.counters())


def as_on_nfs(*shims):
    cells.needs_plain_build("Python cannot load the library")
    return dict(os.environ, LD_PRELOAD=" ".join(
        f"{cells.BUILD}/test/cell/lib{name}_shim.so" for name in ("nfs", *shims)))


@cases.case
def late_rename():
    """on NFS, a writer that has lost its file lock cannot rename after its successor's read"""
    for (who, writer), reader in itertools.product(contention.counters().items(),
                                                   contention.counters().values()):
        with tempfile.TemporaryDirectory() as room:
            path = pathlib.Path(room, "state")
            path.write_text("first")
            former = subprocess.Popen([*writer, "write", path, "1", "late"], text=True,
                                      env=as_on_nfs("rename"), stderr=subprocess.PIPE)
            cells.wait_for("the rename", lambda: processes.state_of(former.pid) == "T")
            # The copy has no file lock, like the fence of a client whose NFS lease has expired.
            os.replace(shutil.copy(f"{path}.fence", f"{room}/copy"), f"{path}.fence")
            seen = subprocess.check_output([*reader, "read", path, "2"], env=as_on_nfs(), text=True)
            former.send_signal(signal.SIGCONT)
            said = former.communicate(timeout=cases.HANG_S)[1]
            assert path.read_text() == seen == "first", cases.violated(f"a late write of {who}")
            assert former.returncode == 3 and "is too old" in said, (who, said)


@cases.case
def fresh_names():
    """on NFS, a reader opens the directory under the file lock, which refreshes its cached names"""
    cases.needs("strace")
    for who, reader in contention.counters().items():
        with tempfile.TemporaryDirectory() as room:
            path = pathlib.Path(room, "state")
            path.write_text("first")
            calls = subprocess.run(
                ["strace", "-f", "-e", "trace=flock,openat", *reader, "read", path, "1"],
                env=as_on_nfs(), capture_output=True, text=True, check=True).stderr
            steps = re.findall(r'LOCK_EX|(?<=openat\()\d+, "\."|/state"', calls)
            assert [step.split()[-1] for step in steps[:3]] == ["LOCK_EX", '"."', '/state"'], (
                who, steps)


@cases.nightly_case
def earlier_release():
    """the same holds together with the tool and the Python package of the earlier release"""
    tool = f"{release.built()}/cli/chubby"
    with cells.Cell(replicas=1) as c:
        archive = subprocess.check_output([*release.GIT, "archive", release.COMMIT,
                                           "libchubby/python"])
        subprocess.run(["tar", "-x", "-C", c.data], input=archive, check=True)
        old = contention.counters(tool, f"{c.data}/libchubby/python")
        share(c, contention.counters() | {"old tool": old["tool"], "old python": old["python"]})
