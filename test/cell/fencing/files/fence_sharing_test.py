"""The C library, Python and the tool share a local fenced file, also with the previous release.

A shim makes them take their steps for NFS. fence_nfs_test.py shows that these suffice on real NFS.
"""
import collections
import itertools
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile

import contention
from lib import cases, processes, release
from lib import cell as cells

# Patterns, formats and the parser of temporary names must all take this name literally.
ODD_NAME = ".a+b (é) [1]*%s{0}\\.part-1.state"
READS, CHANGES = "openat,read,pread64", "flock,write,pwrite64,fsync,fdatasync,/^rename"
LOCK_ERRORS = "ENOLCK", "EOPNOTSUPP", "ENOSYS", "EINVAL", "EBADF", "EIO", "EINTR"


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


def rename_late(writer, reader, path, given, token):
    """`given` is the path as both programs get it, in the file's directory."""
    path.write_text("first")
    former = subprocess.Popen([*writer, "write", given, str(token), "late"], text=True,
                              env=as_on_nfs("rename"), stderr=subprocess.PIPE, cwd=path.parent)
    cells.wait_for("the rename", lambda: processes.state_of(former.pid) == "T")
    # The copy has no file lock, like the fence of a client whose NFS lease has expired.
    os.replace(shutil.copy(f"{path}.fence", path.with_name("copy")), f"{path}.fence")
    seen = subprocess.check_output([*reader, "read", given, str(token + 1)], env=as_on_nfs(),
                                   text=True, cwd=path.parent)
    former.send_signal(signal.SIGCONT)
    said = former.communicate(timeout=cases.HANG_S)[1]
    assert path.read_text() == seen == "first", cases.violated(("a late write", writer, reader))
    assert former.returncode == 3 and "is too old" in said, (writer, said)


@cases.case
def late_rename():
    """on NFS, a writer that has lost its file lock cannot rename after its successor's read"""
    counters = contention.counters().values()
    for writer, reader in itertools.product(counters, repeat=2):
        with tempfile.TemporaryDirectory(prefix=ODD_NAME) as room:
            path = pathlib.Path(room, ODD_NAME)
            rename_late(writer, reader, path, path, 2**63 - 2)
    for counter in counters:
        with tempfile.TemporaryDirectory() as room:
            rename_late(counter, counter, pathlib.Path(room, "state"), "state", 9)


def traced(command, words, steps, *options):
    """Uses a file that has seen token 5. Returns the result, the file's contents afterwards, and
    the system calls in its directory, each with its name and its number among its kind."""
    with tempfile.TemporaryDirectory() as room:
        path = pathlib.Path(room, "state")
        for suffix, text in (("", "first"), (".fence", f"{5:020}\n"),
                             (".fence-name", contention.LOCK + "\n")):
            pathlib.Path(f"{path}{suffix}").write_text(text)
            if steps == READS:  # The number of reads of other files differs between runs.
                options += ("-P", f"{path}{suffix}")
        r = subprocess.run(["strace", "-y", "-e", f"trace={steps}", *options, *command, words[0],
                            path, *words[1:]], env=as_on_nfs(), capture_output=True, text=True,
                           timeout=cases.HANG_S, check=False)
        counts, calls = collections.Counter(), []
        for line, name in re.findall(r"(?m)^((\w+)\(.*)", r.stderr):
            counts[name] += 1
            if room in line:
                calls.append((name, counts[name], line))
        return r, path.read_text(), calls


@cases.case
def failed_steps():
    """the library and the tool stop at any system call that fails, and never go on without the
    file lock"""
    cases.needs("strace")
    for who, words, steps in itertools.product(
            ("c", "tool"), (["read", "6"], ["write", "6", "new"]), (READS, CHANGES)):
        command = contention.counters()[who]
        r, _, calls = traced(command, words, steps)
        assert r.returncode == 0 and {"flock", "pread64"} & {call[0] for call in calls}, r
        contents = "first"
        for name, number, line in calls:
            for error in [] if "LOCK_UN" in line else LOCK_ERRORS if name == "flock" else ["EIO"]:
                r, after, made = traced(command, words, steps, "-e",
                                        f"inject={name}:error={error}:when={number}")
                at, = (i for i, call in enumerate(made) if "INJECTED" in call[2])
                if error == "EINTR":
                    assert "LOCK_EX" in made[at + 1][2], (who, r.stderr)
                else:
                    assert (r.returncode, after) == (1, contents), (who, made[at], r.returncode)
            if name.startswith("rename") and '/state"' in line:
                contents = "new"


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
    """the same holds together with the tool and the Python package of the previous release"""
    tool = f"{release.built()}/cli/chubby"
    with cells.Cell(replicas=1) as c:
        archive = subprocess.check_output([*release.GIT, "archive", release.COMMIT,
                                           "libchubby/python"])
        subprocess.run(["tar", "-x", "-C", c.data], input=archive, check=True)
        old = contention.counters(tool, f"{c.data}/libchubby/python")
        share(c, contention.counters() | {"old tool": old["tool"], "old python": old["python"]})
