"""The examples of the recipe pages. Their programs are saved and their commands typed exactly as
printed. The output must be that of the page, except for tokens, job numbers and timestamps."""
import glob
import os
import re
import shlex
import tempfile

from lib import cell as cells
from lib.cases import case
from lib.cell import TOP
from tour_test import Shell, steps


def form(line):
    return re.sub(r"\d{16,}|\d{4}-\d\d-\d\dT[\d:]{8}Z", "*", line.rstrip("\n"))


def programs(page):
    """Returns the programs that the page says to save, by file name."""
    with open(os.path.join(TOP, page), encoding="utf-8") as f:
        text = f.read()
    found = dict(re.findall(r"(?s) as `([\w.-]+)`:\n\n```\w+\n(.*?)```", text))
    assert text.count("```") == 2 * (len(found) + text.count("```console\n")), \
        f"{page} has a block that is neither a console session nor a program to save"
    return found


def follow(name, order=list):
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
                           CHUBBY_LIBRARY=f"{build}/libchubby/libchubby.so"))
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
def node_layouts():
    """an election has the node that the page shows"""
    follow("recipes/node-layouts")


@case
def queue_workers():
    """a worker empties a queue"""
    follow("recipes/queue-workers")
