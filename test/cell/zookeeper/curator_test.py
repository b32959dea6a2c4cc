"""Curator's recipes, while masters and gateways are killed. curator/Recipes.java checks them."""
import contextlib
import json
import subprocess
import types

from lib import cases
from lib.cases import case
from lib.cell import Cell, wait_for
from lib.gateway import Gateway

import curator

KILLS = cases.option("kills", 2, nightly=20)
SHOWN = "/ls/local/zookeeper/shown/"
MODES = {"mutex": "exclusive", "read": "shared", "write": "exclusive", "latch": "exclusive"}


@cases.story
@contextlib.contextmanager
def running():
    command = curator.command("Recipes")
    with Cell(3, by_hand=True, lease_ms=1000) as c, Gateway(c) as first, Gateway(c) as second, \
            open(c.path("curator"), "w", encoding="utf-8") as log:
        program = subprocess.Popen([*command, f"{first.address},{second.address}"], text=True,
                                   stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log)

        def ask(line):
            with contextlib.suppress(BrokenPipeError):  # Its last line says why it has exited.
                print(line, file=program.stdin, flush=True)
            answer = program.stdout.readline()
            assert answer and not answer.startswith("failed"), f"{answer.strip()}; see {log.name}"
            return answer
        yield types.SimpleNamespace(cell=c, gateways=[first, second], ask=ask, czxids=None)


def check_shown(w):
    locks = {x["path"].removeprefix(SHOWN): x for x in w.cell.locks()
             if x["path"].startswith(SHOWN)}
    assert locks.keys() == MODES.keys() == w.czxids.keys(), locks
    for name, lock in locks.items():
        # Shared holders have one token, as they do in every lock of a cell.
        tokens = w.czxids[name][:1] * (2 if name == "read" else 1)
        assert [h["token"] for h in lock["holders"]] == tokens, (lock, w.czxids)
        assert {h["mode"] for h in lock["holders"]} == {MODES[name]}, lock
        assert len(lock["waiters"]) == (name == "mutex"), lock
    assert locks["latch"]["holders"][0]["owner"] == "the leader", locks["latch"]


@case
def shown(w):
    """`chubby locks` shows Curator's locks and their waiters, with the czxid as the token"""
    w.czxids = json.loads(w.ask("hold"))
    check_shown(w)


@case
def killed(w):
    """mutex, read-write lock, latch, semaphore, cache and transactions go on, and stay right"""
    w.ask("rounds")
    for kill in range(KILLS):
        w.cell.fail_over()
        w.ask("rounds")
        # The clients must move to the other gateway, with their locks and watches.
        gateway = w.gateways[kill % 2]
        gateway.kill()
        w.ask("rounds")
        gateway.start()
    check_shown(w)


@case
def finished(w):
    """no addition or transfer is lost, the caches equal the tree, and closing frees all locks"""
    counts = json.loads(w.ask("finish"))
    print(counts)
    assert counts["suspensions"] >= 3 or KILLS < 2, "each client must have lost its gateway"
    wait_for("no lock to be left", lambda: not w.cell.locks())
