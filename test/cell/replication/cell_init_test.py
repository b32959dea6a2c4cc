"""`chubby cell init` makes a cell of blank replicas, and at most one."""
import json
import os
import shutil
import subprocess
import urllib.error

from lib import cases
from lib import cell as cells
from lib.cases import case

from blank_cell import BlankCell, plan_of, step

cases.side_by_side(3)


@case
def made_once():
    """blank replicas wait; commands at once make one cell, and a later one changes nothing"""
    with BlankCell(tls=True) as c:
        c.start_blank()
        for i in c.first_machines():
            c.wait_logged(i, "is blank")
        cells.wait_for("the loop to turn", lambda: is_served(c, "/livez"))
        assert not is_served(c, "/healthz")
        c.refuses(69, "3 of 3 servers are blank", "status")
        c.refuses(77, "administrator", *c.command(), tls=c.certificate("client"))
        c.refuses(1, "cannot be replica 1", *c.command(2, 1, 3))
        assert not any(map(c.has_store, c.first_machines()))
        both = [subprocess.Popen([cells.CHUBBY, *c.command()], env=c.env, stdout=subprocess.PIPE)
                for _ in range(2)]
        said = [json.loads(p.communicate(timeout=90)[0]) for p in both]
        assert said[0]["cell_id"] == said[1]["cell_id"], cases.violated(f"two cells: {said}")
        assert any(s["made"] for s in said), said
        assert c.status()["cell_id"] == said[0]["cell_id"]
        before = c.token()
        assert c.init() == dict(said[0], made=False)
        assert c.token() > before
        assert not any(os.path.exists(c.path(str(i), "new-cell")) for i in c.first_machines())


def is_served(c, path):
    try:
        return c.page(1, path) == "ok\n"
    except urllib.error.URLError:
        return False


@case
def refused():
    """no cell is made of replicas that are missing, disagree, or are named twice"""
    with BlankCell() as c:
        c.start_blank(1, 2)
        c.start_blank(4, name="other")
        alias = c.clients_at(1).replace("127.0.0.1", "localhost")
        c.refuses(64, "are one replica", *c.command(1, 2), alias)
        c.refuses(64, "even number", *c.command(1, 2))
        c.refuses(64, "name all replicas", *c.command(1))
        c.refuses(1, "for the cell other", *c.command(1, 2, 4))
        c.refuses(69, "repeat the command", *c.command(), "--timeout", "1s")
        assert not any(map(c.has_store, (1, 2, 4)))
        c.stop(1, 4)
        c.start_blank(1, 3)
        assert c.init()["made"]
        c.wait_whole()
        peers = c.peers_at(2).replace("127.0.0.1", "localhost")
        c.refuses(64, "another name for", "member", "add", c.clients_at(5), peers,
                  servers=c.servers)
        c.refuses(64, "another name for", "member", "address", "3", "-", peers, servers=c.servers)


@case
def interrupted():
    """a reservation outlives a crash, keeps other cells away, and the next command finishes it"""
    with BlankCell() as c:
        c.start_blank(1, 2, 3, 4)
        plan = plan_of(c, 1, 2, 3)
        step(c, 2, "RESERVE", plan)
        c.kill(1, 2)
        c.start_blank(1, 2)
        c.refuses(1, "is reserved for a cell of other disks", *c.command(2, 3, 4))
        assert c.init(3, 1, 2)["cell_id"] == plan.cell_id.hex()

        # The same plan must not give a second empty store to a member that has lost its own.
        c.kill(3)
        for name in os.listdir(c.directory(3)):
            if name != "new-cell":
                os.unlink(c.path("3", name))
        c.start_blank(3)
        step(c, 3, "RESERVE", plan)
        step(c, 3, "MAKE", plan)
        c.refuses(1, "member replace", *c.command())
        assert not c.has_store(3)

        # Clients go on past the blank replica, and the advice works while it runs.
        servers = ",".join(map(c.clients_at, (3, 1, 2)))
        c.chubby("lock", "--timeout", "30s", "/ls/local/job", "--", "true", servers=servers)
        token = json.loads(c.chubby("member", "replace", "3", "--json", "--timeout", "30s",
                                    servers=servers).stdout)["token"]
        subprocess.run([cells.CHUBBYD, "join", "--data", c.directory(3), "--from", servers,
                        "--token", token], check=True, capture_output=True, timeout=90)
        assert c.has_store(3)


@case
def joining():
    """with `join`, a reserved replica finishes by itself, and a lost disk is admitted again"""
    with BlankCell(joining=True) as c:
        c.start_blank()
        plan = plan_of(c, 1, 2, 3)
        for i in 1, 2, 3:
            step(c, i, "RESERVE", plan)
        for i in 1, 2:
            step(c, i, "MAKE", plan)
        c.wait_whole()
        assert "admitted" not in c.log(3)
        c.kill(1)
        shutil.rmtree(c.directory(1))
        c.start_blank(1)
        c.wait_logged(1, "admitted as replica 1")
        c.wait_whole()
        assert not c.init()["made"]


@case
def quorum_suffices():
    """an existing cell needs only a quorum, and a certificate error is reported as such"""
    with BlankCell(tls=True) as c:
        c.start_blank()
        c.pki("init", c.path("other"), "--cell", "local")
        c.pki("issue", "administrator", "dev", "--pki", c.path("other"), "--out", c.path("foreign"))
        # First the tool rejects the replica's certificate, and then the replica rejects the tool's.
        for _ in range(2):
            said = c.refuses(77, "certificate error", *c.command(), tls=c.path("foreign"))
            assert "new-cell" not in said, said
            shutil.copy(c.tls_of("administrator") + "/ca.crt", c.path("foreign"))
        made = c.init()
        c.wait_whole()
        c.stop(1)
        r = c.chubby(*c.command())
        assert json.loads(r.stdout) == dict(made, made=False), r
        assert f"{c.clients_at(1)} is unavailable" in r.stderr, r
        c.refuses(69, "repeat the command", *c.command(1, 2, 2), "--timeout", "1s")
        c.kill(2)
        cells.wait_for("the command to fail without a quorum", lambda: c.chubby(
            *c.command(), "--timeout", "1s", check=False).returncode == 69)
