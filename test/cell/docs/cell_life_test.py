"""The manual's commands for the life of a production cell, as printed and in order, with TLS."""
import json
import re
from pathlib import Path

from machines import UID, machines

from lib import cases, names_world
from lib import cell as cells
from lib.cases import case

cases.share(names_world.world)


def blocks(page, heading):
    text = Path(cells.TOP, "docs", page).read_text(encoding="utf-8")
    section, = re.findall(rf"(?ms)^#+ {re.escape(heading)}\n(.*?)(?=^##|\Z)", text)
    found = re.findall(r"(?ms)^ *```sh\n(.*?)^ *```", section)
    assert found, (page, heading)
    return found


def follow(world, page, heading):
    return "".join(world.run(block) for block in blocks(page, heading))


def findings(world, about):
    report = json.loads(world.attempt("chubby doctor --json").stdout)
    return [f["verdict"] for f in report["findings"] if f["about"] == about]


def await_members(world, ids):
    def are_healthy():
        r = world.attempt("chubby status --json")
        replicas = json.loads(r.stdout).get("replicas", []) if r.returncode == 0 else []
        return sorted(x["id"] for x in replicas if x["state"] in ("master", "follower")) == ids

    cells.wait_for(f"the replicas {ids}", are_healthy, 120)


def check_isolation(world):
    assert world.run("chubby cat --tls shop /ls/berlin/shop/data") == "kept"
    for refused in "cat --tls stranger /ls/berlin/shop/data", "mkdir --tls shop /ls/berlin/other":
        assert world.attempt("chubby " + refused).returncode == 77, refused
    for team, other, path in (("shop", "billing", "shop/old/data"),
                              ("shop", "billing", "shop/data"),
                              ("billing", "shop", "billing/data")):
        for command in "cat {}", "put {} kept", "lock --timeout 2m {} -- true":
            words = "chubby " + command.format("--tls {} /ls/berlin/" + path)
            assert world.attempt(words.format(other)).returncode == 77, (other, words)
            world.run(words.format(team))
    assert "/ls/berlin/shop" in world.run("chubby quota")


@case
def life():
    """set up a cell, secure its data, replace a machine, and restore the last scheduled backup"""
    if Path("/proc/self/uid_map").read_text(encoding="ascii").split()[2] == "1":
        raise cases.Skipped("the replicas run as another user, which needs root")
    cells.needs_plain_build("the programs are copied to other machines")
    with machines([f"10.0.0.{i}" for i in (1, 2, 3, 4)]) as world:
        assert "alone\n" in follow(world, "install.md", "Set up a three-replica cell")
        assert findings(world, "access") == ["note"]
        world.run("chubby mkdir -p /ls/berlin/shop/old\n"
                  "chubby mkdir /ls/berlin/billing\n"
                  "chubby put /ls/berlin/shop/old/data kept\n"
                  "chubby put /ls/berlin/billing/data kept")
        follow(world, "install.md", "Prepare the cell for production")
        await_members(world, [1, 2, 3])
        settings = re.findall(r"(?m)^([\w-]+) =",
                              world.run("ssh root@10.0.0.1 cat /etc/chubby/chubbyd.conf"))
        assert "tls-web" in settings and len(settings) == len(set(settings)), settings
        assert findings(world, "access") == ["note"], "the nodes of shop are still open"

        assert "ready\n" in follow(world, "teams.md", "Create the certificate, directory and quota")
        assert findings(world, "access") == ["ok"]
        world.run("chubby put --tls shop /ls/berlin/shop/data kept\n"
                  "chubby pki issue client stranger --pki ca --out stranger")
        check_isolation(world)

        follow(world, "membership.md", "Add or replace a machine")
        await_members(world, [1, 3, 4])
        # The new machine makes its first backup at once, and that one has the team's data.
        cells.wait_for("a backup on the new machine", lambda: [
            file for file in (world.at / "10.0.0.4/var/backups/chubby").glob("*.backup")
            if file.stat().st_uid == UID], 120)
        token = 'chubby lock --tls shop --timeout 2m /ls/berlin/shop/deploy -- ' \
            'printenv CHUBBY_FENCING_TOKEN'
        before = int(world.run(token))

        follow(world, "backup.md", "Restore a backup")
        await_members(world, [1, 3, 4])
        check_isolation(world)
        assert int(world.run(token)) > before
