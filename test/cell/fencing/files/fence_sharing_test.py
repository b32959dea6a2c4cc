"""The C library, Python and the tool share a local fenced file, also with those of 0.8.0."""
import pathlib
import subprocess

from lib import cases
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
