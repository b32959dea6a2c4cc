"""The recipes of an earlier tool beside those of this one, in a cell of this version.

usage: test/cell/run old_tool --release 44dc892 [CASE...]
"""
import json
import os
import subprocess

from lib import cases, release
from lib import cell as cells
from lib.cases import case

STAY = ["--", "sh", "-c", 'echo "in $CHUBBY_SLOT"; read -r _; true']

cases.share(lambda: cells.Cell(1))


def old():
    return os.path.join(release.built(), "cli", "chubby")


def begin(c, tool, *arguments):
    return subprocess.Popen([tool, *arguments], env=c.env, text=True, stdin=subprocess.PIPE,
                            stdout=subprocess.PIPE, stderr=subprocess.PIPE)


def end(process):
    out = process.communicate(timeout=120)[0]
    return process.returncode, out


@case
def semaphore(c):
    """old users stay inside when the count shrinks, and enter only where the new count allows it"""
    path = "/ls/local/s"

    def user(tool, count, slot):
        p = begin(c, tool, "lock", "--slots", count, path, *STAY)
        assert p.stdout.readline() == f"in {slot}\n"
        return p

    def attempt(tool, count):
        return end(begin(c, tool, "lock", "--try", "--slots", count, path, "true"))[0]

    inside = [user(old(), "3", 1), user(cells.CHUBBY, "3", 2), user(old(), "3", 3)]
    waiter = begin(c, old(), "lock", "--slots", "3", path, *STAY)
    cells.wait_for("the waiter", lambda: c.locks(path + "/slot-3")[0]["waiter_count"] == 1)
    c.chubby("semaphore", path, "2")
    assert end(inside[0])[0] == 0 and end(waiter) == (64, "")
    assert [attempt(old(), "2"), attempt(old(), "3"), attempt(cells.CHUBBY, "3")] == [64, 64, 75]
    assert end(inside[2])[0] == 0 and attempt(cells.CHUBBY, "3") == 0
    last = user(old(), "2", 1)
    assert [attempt(old(), "2"), attempt(old(), "3")] == [75, 64]
    c.chubby("semaphore", path, "3")
    assert attempt(old(), "3") == end(last)[0] == end(inside[1])[0] == 0


@case
def queue(c):
    """old and new workers finish each job once and one at a time, and leave no records behind"""
    path, tools = "/ls/local/q", [old(), cells.CHUBBY]
    # A job fails twice. Its directory shows if two workers have it at once.
    job = ('read -r job; cd "$0"; mkdir "in-$job" || echo "$job" >>together; echo >>"tries-$job"; '
           'tries=$(wc -l <"tries-$job"); rmdir "in-$job"; [ "$tries" = 3 ] && echo "$job" >>done')
    loop = 'for i in $(seq 999); do "$0" queue take --try "$1" -- sh -c "$2" "$3"; ' \
           '[ $? != 75 ] || break; done'
    for i in range(150):
        assert end(begin(c, tools[i % 2], "queue", "put", path, str(i)))[0] == 0
    c.chubby("queue", "configure", "--max-tries", "3", "--pause", "0", path)
    for worker in [begin(c, "sh", "-c", loop, tool, path, job, c.path()) for tool in tools * 2]:
        end(worker)
    end(begin(c, "sh", "-c", loop, cells.CHUBBY, path, job, c.path()))
    with open(c.path("done"), encoding="ascii") as f:
        done = sorted(map(int, f))
    assert len(set(done)) == len(done) and not os.path.exists(c.path("together")), \
        cases.violated("a job was done twice, or by two workers at once")
    assert done == list(range(150))
    assert end(begin(c, old(), "queue", "list", path)) == (0, "")
    entries = json.loads(c.chubby("ls", "--json", path).stdout)["entries"]
    assert not any(x["child_count"] for x in entries), entries


@case
def barrier(c):
    """old and new participants open a barrier for each other"""
    path = "/ls/local/b"
    for first, second in (old(), cells.CHUBBY), (cells.CHUBBY, old()):
        both = [begin(c, tool, "barrier", path, "2") for tool in (first, second)]
        assert [end(p)[0] for p in both] == [0, 0]
