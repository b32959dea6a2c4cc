"""The tool and C find cells by their names in the table of cells, and never use another one."""
import contextlib
import json
import os
import shlex

from lib import cases, several_cells
from lib import cell as cells
from lib.cases import case

CONFIG, LOCK_ALL = (os.path.join(cells.BUILD, "libchubby", "examples", f"example_{name}")
                    for name in ("config", "lock_all"))
USAGE = 64

cases.share(several_cells.pair)


def name_of(p, *options, **env):
    return json.loads(p.run("status", "--json", *options, **env))["cell"]


@contextlib.contextmanager
def listing(p, text):
    p.list(text)
    try:
        yield
    finally:
        p.list_both()


@case
def side_by_side(p):
    """paths, sequencers and --cell choose the cell, each with its own certificates"""
    for c in p.berlin, p.tokyo:
        path = f"/ls/{c.name}/city"
        p.run("multi", "-", stdin=f"create {path} {c.name}\n")
        assert c.chubby("cat", "/ls/local/city").stdout == p.run("cat", path) == c.name
        assert p.run("cat", "/ls/local/city", CHUBBY_CELL=c.name) == c.name
        assert name_of(p, "--cell", c.name) == c.name
        assert p.run(".complete", "cat", path[:-1]) == f"{path}\tfile\n"
        p.run("sessions", "--cell", c.name)
        p.run("acl", "get", path)
        p.run(f"cell={c.name}", program=CONFIG)
    p.run("queue", "put", "--", "/ls/tokyo/queue", "-job", CHUBBY_SERVERS=p.berlin.servers)
    assert p.run("queue", "take", "/ls/tokyo/queue", CHUBBY_SERVERS=p.berlin.servers) == "-job"
    assert p.run(".complete", "cat", "/ls/t").split("\t")[0] == "/ls/tokyo/"
    p.run("cat", "/ls/toyko/city", status=USAGE, says=f"no cell toyko in {p.file}")
    p.run("pki", "init", p.berlin.path("pki"), "--cell", "paris")


@case
def nested(p):
    """locks of one path in two cells nest, and each has its own fence name and sequencer"""
    tool = shlex.quote(cells.CHUBBY)
    script = (f'echo $CHUBBY_FENCE_NAME; {tool} check "$CHUBBY_SEQUENCER" && '
              f'{tool} check "$CHUBBY_OUTER_SEQUENCERS"')
    out = p.run("lock", "--cell", "berlin", "/ls/local/job", "--", cells.CHUBBY, "lock",
                "/ls/tokyo/job", "--", "sh", "-c", script, "/ls/paris/an-argument")
    assert [line.split()[:2] for line in out.splitlines()] == [
        ["/ls/tokyo/job"], ["valid:", "/ls/tokyo/job"], ["valid:", "/ls/berlin/job"]], out


@case
def one_cell_at_a_time(p):
    """a command with paths of two cells is refused, and does nothing"""
    two = {"status": USAGE, "says": "two cells, berlin and tokyo"}
    out = p.run("multi", "--json", "mkdir", "/ls/berlin/d", "mkdir", "/ls/tokyo/d", **two)
    assert json.loads(out) == {"done": False, "code": "WRONG_CELL"}
    p.run("stat", "/ls/berlin/d", status=2)
    p.run("/ls/berlin/a", "/ls/tokyo/a", program=LOCK_ALL, status=1, says=two["says"],
          CHUBBY_CELL="berlin")
    p.run("watch", "/ls/local/a", "/ls/tokyo/a", "--cell", "berlin", **two)
    p.run("multi", "--cell", "tokyo", "mkdir", "/ls/local/d", "mkdir", "/ls/tokyo/d/e")


@case
def precedence(p):
    """options, the environment and chubby.conf keep their meaning beside the table"""
    at_berlin, refused = p.berlin.servers, {"status": USAGE, "says": "this is cell berlin"}
    assert name_of(p, CHUBBY_SERVERS=at_berlin) == "berlin"
    assert name_of(p, "--cell", "tokyo", CHUBBY_SERVERS=at_berlin) == "tokyo"
    p.run("ls", "/ls/tokyo", "--servers", at_berlin, **refused)
    p.run("ls", "/ls/tokyo", CHUBBY_SERVERS=at_berlin, CHUBBY_CELL="tokyo", **refused)
    p.run("ls", "/ls/paris", CHUBBY_SERVERS=at_berlin, **refused)
    p.run("ls", "/ls/berlin", CHUBBY_TLS="/nowhere")
    p.run("ls", "/ls/tokyo", "--tls", "/nowhere", status=USAGE, says="/nowhere")
    p.run("cell=tokyo", "tls=/nowhere", program=CONFIG, status=1, says="/nowhere")
    with listing(p, p.entry(p.tokyo)):
        p.run("ls", "/ls/berlin", "--cell", "tokyo", CHUBBY_SERVERS=at_berlin)
    with open(p.berlin.path("chubby.conf"), "w", encoding="ascii") as f:
        f.write(f"servers = {at_berlin}\ncell = berlin\n")
    with listing(p, p.entry(p.berlin, servers=p.tokyo.servers) + p.entry(p.tokyo)):
        p.run("ls", "/ls/berlin")
        assert name_of(p, CHUBBY_CELL="tokyo", CHUBBY_CELLS="") == "tokyo"
    os.remove(f.name)


@case
def another_cell(p):
    """a cell with another id or name is refused, in sessions and in the calls of operators"""
    real = p.berlin.status()["cell_id"]
    with listing(p, p.entry(p.berlin, id="0" * 32) + f"[paris]\nservers = {p.berlin.servers}\n"):
        for words in (("put", "/ls/berlin/never", "x"), ("locks", "/ls/berlin"), ("status",),
                      ("history-limits",)):
            p.run("--cell", "berlin", *words, status=USAGE, says=f"a cell with the id {real}",
                  CHUBBY_SERVERS=p.berlin.servers)
        p.run("cell=berlin", program=CONFIG, status=1, says=f"a cell with the id {real}")
        p.run("put", "/ls/paris/never", "x", status=USAGE, says="this is cell berlin, not paris")
    p.run("stat", "/ls/berlin/never", status=2)
