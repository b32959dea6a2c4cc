"""The examples of the recipe pages. Their programs are saved and their commands typed exactly as
printed. The output must be that of the page, except for tokens, job numbers and timestamps."""
import contextlib
import glob
import os
import re
import shlex
import subprocess
import tempfile
from pathlib import Path

from lib import cases
from lib import cell as cells
from lib.cases import case, nightly_case
from lib.cell import TOP, wait_for
from tour_test import Shell, steps


def form(line):
    line = re.sub(r" at \S+, pid \d+|(?<=Z) \(\d+s\)", " *", line)
    return re.sub(r"\d{16,}|\d{4}-\d\d-\d\dT[\d:]{8}Z", "*", line.rstrip("\n"))


def programs(page):
    """Returns the programs that the page says to save, by file name. A systemd excerpt must come
    from the example unit, which systemd_test.py runs."""
    with open(os.path.join(TOP, page), encoding="utf-8") as f:
        text = f.read()
    found = dict(re.findall(r"(?s) as `([\w.-]+)`:\n\n```\w+\n(.*?)```", text))
    excerpts = re.findall(r"(?s)```ini\n(.*?)```", text)
    with open(os.path.join(TOP, "deploy/examples/billing.service"), encoding="utf-8") as f:
        assert set("".join(excerpts).splitlines()) <= set(f.read().splitlines()), excerpts
    assert text.count("```") == 2 * (len(found) + len(excerpts) + text.count("```console\n")), \
        f"{page} has a block that is neither a console session nor a program to save"
    return found


def follow(name, order=list, **environment):
    page = f"docs/{name}.md"
    commands = list(steps(page))
    assert commands, page
    with cells.Cell(replicas=1) as c, tempfile.TemporaryDirectory() as directory:
        for file, text in programs(page).items():
            assert any(file in command for command, _ in commands), f"{page} never runs {file}"
            with open(os.path.join(directory, file), "w", encoding="utf-8") as f:
                f.write(text)
        build = os.path.abspath(cells.BUILD)
        shell = Shell(dict(c.env, PATH=f"{build}/cli:{os.environ['PATH']}",
                           PYTHONPATH=os.path.join(TOP, "libchubby", "python"),
                           CHUBBY_LIBRARY=f"{build}/libchubby/libchubby.so", **environment))
        # The last step finds surplus output, and processes that the page leaves running.
        for command, shown in [(f"cd {shlex.quote(directory)}", []), *commands,
                               ("wait; echo end", ["end"])]:
            status, said = shell.type(command, len(shown))
            assert status == 0 and order(map(form, said)) == order(map(form, shown)), \
                f"$ {command}\nstatus {status}\n{''.join(said)}"


@case
def overview():
    """the overview's example works, and every recipe page has a case here"""
    follow("recipes")
    for page in glob.glob(os.path.join(TOP, "docs", "recipes", "*.md")):
        assert os.path.basename(page)[:-3].replace("-", "_") in globals(), f"{page} has no case"


@case
def locks():
    """the guide to locks acquires a lock, finds it busy, and handles its loss"""
    follow("locks")


@case
def leader_election():
    """a standby takes over from a leader that stops"""
    follow("recipes/leader-election")


@case
def semaphore():
    """a third download waits for one of two slots, and a resize adds a slot"""
    follow("recipes/semaphore")


@case
def queue():
    """a job that keeps failing moves to the dead-letter list"""
    follow("recipes/queue")


@case
def barrier():
    """participants continue together, and a lone participant times out"""
    follow("recipes/barrier")


@case
def shards():
    """shards move when a worker joins and leaves"""
    follow("recipes/shards", order=sorted)  # The commands of the shards run concurrently.


@case
def configuration():
    """readers reload after each change, and survive the file's deletion"""
    follow("recipes/configuration")


@case
def service_discovery():
    """members appear and disappear, and HAProxy accepts the generated configuration"""
    cases.needs("haproxy")
    follow("recipes/service-discovery")


@case
def invalid_members():
    """members with unusable addresses do not block the HAProxy configuration"""
    cases.needs("haproxy")
    script = programs("docs/recipes/service-discovery.md")["haproxy.sh"]
    # The resolver rejects the overlong name without sending a query.
    values = ["a" * 300 + ":80", "a..b:80", ".:80", "a:0", "a:65536", "a b", "127.0.0.1:9001"]
    with tempfile.TemporaryDirectory() as directory:
        subprocess.run(["sh", "-c", script], cwd=directory, check=True, text=True,
                       input="".join(f"name\t{v}\n" for v in values), stdout=subprocess.DEVNULL)
        assert "server 127.0.0.1:9001" in Path(directory, "haproxy.cfg").read_text("utf-8")


@case
def vanished_members():
    """a watch logs that it keeps a vanished member, and drops it without a further change"""
    with cells.Cell(replicas=1) as c, \
            subprocess.Popen([cells.CHUBBY, "members", "--watch", "--keep-vanished", "200ms",
                              "/ls/local/web"], env=c.env, text=True, stdout=subprocess.PIPE,
                             stderr=subprocess.PIPE) as watch:
        try:
            assert watch.stdout.readline() == "\n"
            with subprocess.Popen([cells.CHUBBY, "register", "/ls/local/web", "a", "--", "cat"],
                                  env=c.env, stdin=subprocess.PIPE):
                assert watch.stdout.read(5) == "a\ta\n\n"
            assert watch.stdout.readline() == "\n"
        finally:
            watch.terminate()
        assert re.findall("; (.*) the vanished", watch.stderr.read()) == \
            ["keeping", "no longer keeping"]


@case
def node_layouts():
    """an election has the node that the page shows"""
    follow("recipes/node-layouts")


@case
def queue_workers():
    """a worker empties a queue"""
    follow("recipes/queue-workers")


@case
def failover():
    """the lock of a program that crashes under `chubby reap` is free immediately"""
    follow("failover")


@contextlib.contextmanager
def two_cells():
    with cells.Cell(1, name="berlin", by_hand=True) as berlin, \
            cells.Cell(1, name="tokyo", by_hand=True) as tokyo:
        table = Path(berlin.path("cells.conf"))
        table.write_text("".join(f"[{c.name}]\nservers = {c.servers}\ntls = none\n"
                                 for c in (berlin, tokyo)), encoding="utf-8")
        yield berlin, tokyo, str(table)


@case
def copy_between_cells():
    """a file's changes reach another cell, which keeps its copy after a deletion"""
    with two_cells() as (_, _, table):
        follow("recipes/copy-between-cells", CHUBBY_CELLS=table)


@nightly_case
def copy_through_outages():
    """a file is copied exactly, even if it is empty or binary, and after outages of either cell"""
    with two_cells() as (berlin, tokyo, table):
        def put(contents):
            subprocess.run(["chubby", "put", "/ls/berlin/config", "-"], input=contents, env=env,
                           check=True)

        def arrives(contents):
            wait_for("the copy", lambda: contents == subprocess.check_output(
                ["chubby", "cat", "/ls/tokyo/config"], env=env))

        env = dict(berlin.env, CHUBBY_CELLS=table, TMPDIR=berlin.data,
                   PATH=f"{os.path.abspath(cells.BUILD)}/cli:{os.environ['PATH']}")
        script = programs("docs/recipes/copy-between-cells.md")["copy.sh"]
        log = Path(berlin.path("copy.log"))
        tokyo.chubby("put", "/ls/local/config", "outdated")
        with log.open("wb") as output:
            subprocess.Popen(["chubby", "watch", "--now", "/ls/berlin/config", "--", "env",
                              "CHUBBY_TIMEOUT=1", "sh", "-c", script, "sh", "/ls/tokyo/config"],
                             env=env, stdout=subprocess.DEVNULL, stderr=output)
        for contents in b"", bytes(range(256)) * 1024:
            put(contents)
            arrives(contents)
        tokyo.stop(1)
        put(b"while the destination is down\n")
        wait_for("a failed copy", log.read_bytes)
        tokyo.start(1)
        arrives(b"while the destination is down\n")
        berlin.stop(1)
        berlin.start(1)
        put(b"after the source has returned")
        arrives(b"after the source has returned")
