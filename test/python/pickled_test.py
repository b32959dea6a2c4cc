"""A pickled client reaches the cell that its parent would, whatever the child's environment is."""
import contextlib
import os
import pickle
import subprocess
import sys
import tempfile
from pathlib import Path
from unittest import mock

import world

import chubby
from lib import cases, several_cells
from lib.cases import case

NAMES = "CHUBBY_SERVERS", "CHUBBY_CELL", "CHUBBY_TLS", "CHUBBY_CELLS", "XDG_CONFIG_HOME", "HOME"
CHILD = """
import chubby, os, pickle, subprocess, sys, threading
clients = pickle.load(sys.stdin.buffer)

def cell_of(client, path="/ls/local/job"):
    with client.lock(path) as hold:
        return hold.fence_name.split("/")[2]

def variables():
    return sorted(subprocess.check_output(["/usr/bin/env"]).splitlines())

before = variables()
exec(sys.argv[1])
assert variables() == before
"""


@cases.share
@contextlib.contextmanager
def two_cells():
    """Only tokyo needs certificates."""
    with several_cells.pair() as p:
        yield p


@contextlib.contextmanager
def environment(variables):
    others = {name: value for name, value in os.environ.items() if name not in NAMES}
    with mock.patch.dict(os.environ, {**others, **variables}, clear=True):
        yield


def direct(cell):
    return {"CHUBBY_SERVERS": cell.servers, "CHUBBY_CELL": cell.name,
            "CHUBBY_TLS": cell.env.get("CHUBBY_TLS", "")}


def pickled(variables):
    with environment(variables):
        return pickle.dumps([chubby.Client()])


def in_child(data, variables, source="print(cell_of(clients[0]))"):
    with environment(variables):
        r = subprocess.run([sys.executable, "-c", CHILD, source], input=data, check=False,
                           capture_output=True, timeout=world.PATIENCE_S)
    assert r.returncode == 0, r.stderr.decode()
    return r.stdout.decode().split()


@case
def default_cell(p):
    """variables count whether the parent has set them or not, and other clients keep the child's"""
    both = "print(cell_of(clients[0]), cell_of(chubby.Client()))"
    assert in_child(pickled(direct(p.tokyo)), direct(p.berlin), both) == ["tokyo", "berlin"]
    only_servers = pickled({"CHUBBY_SERVERS": p.berlin.servers})
    assert in_child(only_servers, direct(p.tokyo), both) == ["berlin", "tokyo"]


@case
def table_of_cells(p):
    """the parent's table still chooses the cell of each path, and its certificates"""
    data = pickled({**direct(p.berlin), "CHUBBY_CELLS": p.file})
    for stale in {}, {"CHUBBY_CELLS": os.devnull}:
        assert in_child(data, {**direct(p.berlin), **stale}, """
print(cell_of(clients[0]), cell_of(clients[0], "/ls/tokyo/job"))""") == ["berlin", "tokyo"]


@case
def files_of_the_user(p):
    """a parent that has no variables of chubby passes on its chubby.conf"""
    with tempfile.TemporaryDirectory() as home:
        Path(home, ".config").mkdir()
        Path(home, ".config/chubby.conf").write_text(f"servers = {p.berlin.servers}\n")
        for variables in {"HOME": home}, {"XDG_CONFIG_HOME": f"{home}/.config"}:
            assert in_child(pickled(variables), direct(p.tokyo)) == ["berlin"]


@case
def another_machine(p):
    """a child that cannot reach the parent's chubby.conf reads its own"""
    with tempfile.TemporaryDirectory() as own:
        with tempfile.TemporaryDirectory() as parents:
            for directory in own, parents:
                Path(directory, "chubby.conf").write_text(f"servers = {p.berlin.servers}\n")
            data = pickled({"XDG_CONFIG_HOME": parents})
        assert in_child(data, {"XDG_CONFIG_HOME": own}) == ["berlin"]


@case
def changed_environment(p):
    """an open session decides, and a worker follows a client that has moved to another cell"""
    with environment(direct(p.berlin)), chubby.Client() as client:
        client.ping(world.PATIENCE_S)
        os.environ.update(direct(p.tokyo))
        while_open = pickle.dumps(client)
        client.close()
        data = pickle.dumps([while_open, pickle.dumps(client)])
    assert in_child(data, direct(p.tokyo), """
print(*(cell_of(pickle.loads(each)) for each in clients))""") == ["berlin", "tokyo"]


@case
def shards(p):
    """shards use the parent's cell, while other clients and subprocesses keep the child's"""
    assert in_child(pickled(direct(p.tokyo)), direct(p.berlin), """
def work(shard):
    print(shard.fence_name.split("/")[2], cell_of(clients[0]))
    print(cell_of(chubby.Client()), variables() == before)
    group.leave()

group = clients[0].shards("/ls/local/group", 1)
group.run(work)
print(cell_of(chubby.Client()))""") == ["tokyo", "tokyo", "berlin", "True", "berlin"]


@case
def side_by_side(p):
    """threads that connect at once each get the cell of their own client"""
    assert in_child(pickled(direct(p.tokyo)), direct(p.berlin), """
def connect(client, found):
    for _ in range(20):
        with client:
            found.add(cell_of(client))

found = set(), set()
threads = [threading.Thread(target=connect, args=each)
           for each in zip((clients[0], chubby.Client()), found)]
threading.excepthook = lambda failure: print(failure.exc_value)
for step in threading.Thread.start, threading.Thread.join:
    list(map(step, threads))
print(*found[0], *found[1])""") == ["tokyo", "berlin"]
