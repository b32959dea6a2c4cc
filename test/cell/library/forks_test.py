"""The library in programs that fork, run out of threads, or count their memory."""
import os
import re
import subprocess

from lib import cases
from lib import cell as cells
from lib.cases import case

FORKS = os.path.join(cells.BUILD, "test", "cell", "forks")
LIBRARY = os.path.join(cells.BUILD, "libchubby", "libchubby.so.0")
CHILDREN = int(os.environ.get("CHUBBY_FORKS", "120"))


def forks(c, *arguments):
    r = subprocess.run([FORKS, *map(str, arguments)], env=c.env, capture_output=True, text=True,
                       timeout=280)
    assert r.returncode == 0, f"forks {' '.join(map(str, arguments))}: {r.returncode}: {r.stderr}"
    return r.stdout


@case
def after_disconnecting():
    """a server that used the cell and disconnected can fork workers that use it"""
    with cells.Cell(replicas=1) as c:
        forks(c, "after", CHILDREN)


@case
def while_connected():
    """children of a connected process connect anew, and their parent keeps its lock"""
    with cells.Cell(replicas=1) as c:
        forks(c, "connected", CHILDREN)


@case
def costs():
    """a connection takes one thread and less than 4 MB"""
    with cells.Cell(replicas=1) as c:
        threads, kilobytes = map(int, forks(c, "costs").split())
        print(f"     {threads} thread, {kilobytes} kB")
        assert threads == 1, threads
        assert 0 < kilobytes < 4096, kilobytes


@case
def no_threads():
    """where the system gives no further thread, connecting fails with words and nothing else"""
    cases.needs_root("become a user whom the limit binds")
    with cells.Cell(replicas=1) as c:
        assert "no further thread" in forks(c, "threadless")


@case
def no_cxx():
    """the library brings no C++ into a program"""
    r = subprocess.run(["ldd", LIBRARY], capture_output=True, text=True, check=True)
    names = re.findall(r"^\s*(\S+)", r.stdout, re.M)
    assert names and not [n for n in names if re.search(r"stdc\+\+|absl|grpc|protobuf\.", n)], names
