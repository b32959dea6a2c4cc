"""In the cluster of cluster.py: the commands of docs/kubernetes/restore.md recover a cell."""
import os
import re

from lib import cases
from lib.cases import case

import manual
from charts import WAIT, Cell
from cluster import cluster

cases.story(cluster)
SHOP = ["--set", "applications={shop}"]


def commands(heading):
    return [line for line in manual.commands("docs/kubernetes/restore.md", heading)
            if line.startswith(("kubectl", "helm"))]


def run(c, *lines):
    """All redirections of backups use one file. A restored cell grants locks without waiting."""
    for line in lines:
        if "deploy/desk" in line:
            Cell(c, line.split()[2]).desk("true")
        line = re.sub(r"(?<=[<>])\w+\.backup", "saved.backup", line)
        c.shell(line.replace("--from-backup", "--lock-wait=0 --from-backup"))


def check(cell, value, token):
    cell.settle()
    assert cell.chubby("cat", "/ls/berlin/ns/shop/value") == value, \
        cases.violated("a write was lost")
    assert cell.token() > token, cases.violated("the token did not grow")


def setup_logged(c, words):
    c.wait_for("the setup Job to fail", lambda: any(
        words in pod.containers[0].log() for pod in c.pods()
        if pod.name.startswith("chubby-setup")))


@case
def latest(c):
    """after all data volumes are deleted, the Job refuses, and one command restores the backup"""
    cell = Cell(c, "chubby")
    c.namespaces("chubby", "shop")
    cell.helm("install", *SHOP, "--set", "backups.every=1m", *WAIT)
    cell.settle()
    cell.chubby("put", "/ls/berlin/ns/shop/value", "scheduled")
    directory = cell.replicas()[0].volume("backups")

    def is_saved(name):
        with open(f"{directory}/{name}", "rb") as f:
            return b"scheduled" in f.read()
    c.wait_for("a backup", lambda: any(is_saved(name) for name in os.listdir(directory)
                                       if name.endswith(".backup")))
    token = cell.token()
    volumes, pods, restore = commands("Restore the latest backup")
    run(c, volumes, pods, *commands("Rerun the setup Job"))
    setup_logged(c, "--from-backup latest")
    run(c, restore)
    check(cell, "scheduled", token)


@case
def survivor(c):
    """one surviving volume restores what no backup contains"""
    cell = Cell(c, "chubby")
    cell.chubby("put", "/ls/berlin/ns/shop/value", "survived")
    token = cell.token()
    volumes, pods, _ = commands("Restore the latest backup")
    *save, restore = commands("Recover from one surviving volume")
    run(c, volumes.replace(" data-chubby-1", ""), pods)
    c.wait_for("the survivor", lambda: re.search(
        "^cell berlin: no master: 1 of 3", cell.desk("chubby", "status").stdout))
    run(c, *save, volumes, pods, restore)
    check(cell, "survived", token)


@case
def new_installation(c):
    """with awaitRestore, an installation without any volume waits for a backup from outside"""
    cell = Cell(c, "chubby")
    token = cell.token()
    run(c, "helm uninstall chubby -n chubby --wait", "kubectl -n chubby delete pvc --all")
    c.wait_for("the pods to end", lambda: not c.all("v1", "Pod", "chubby"))
    cell.helm("install", *SHOP, "--set", "awaitRestore=true")
    setup_logged(c, "none of 3")
    run(c, commands("Restore a specific backup")[-1])
    check(cell, "survived", token)


@case
def other_namespace(c) -> None:
    """the cell moves to another namespace, and the applications keep their CA"""
    def authority() -> str:
        return c.tool("kubectl", "-n", "cert-manager", "get", "secret", "chubby-berlin",
                      "-o", "jsonpath={.data}").stdout
    token, before = Cell(c, "chubby").token(), authority()
    uninstall, delete, create, *move = commands("Move to another namespace")
    run(c, "helm get values chubby -n chubby -o yaml >values.yaml", uninstall, delete, create)
    cell = Cell(c, "locks")
    assert "Move to another namespace" in cell.helm("install", *SHOP, check=False).stderr
    run(c, *move, commands("Restore a specific backup")[-1].replace("-n chubby", "-n locks"))
    check(cell, "survived", token)
    assert authority() == before
