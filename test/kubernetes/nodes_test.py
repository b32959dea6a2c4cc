"""Holders in four languages keep their locks while the nodes of a cell fail and change. The cell
begins with the chart and the image of the release that --release names."""
import contextlib
import json
import time

from lib import cases, release
from lib.cases import case

import holders
import images
import manual
from charts import WAIT, Cell
from cluster import cluster

# Kubernetes needs 50 seconds to notice a dead node. Until then it sends DNS queries there.
OUTAGE_S = 2 * holders.DEFAULT_LEASE_MS / 1000 + 1


@cases.story
@contextlib.contextmanager
def site():
    release.needs_history(release.COMMIT)
    holders.prepare()
    with cluster(has_old_image=True) as c:
        c.namespaces("chubby", "shop")
        cell = Cell(c, "chubby")
        c.tool("helm", "-n", "chubby", "install", "chubby", images.released_chart(c.directory),
               "--set", "image.tag=old,applications={shop},minReadySeconds=1", *WAIT)
        cell.settle()
        yield cell, holders.Holders(cell)


def settle(cell, held):
    cell.cluster.wait_for("the rollout", lambda: held.check_no_loss() or cell.has_rolled())
    cell.settle()
    held.check()


def make_master(cell, pod):
    cell.chubby("handover", "to", str(int(pod.name.removeprefix("chubby-")) + 1), "--timeout=1m")


@case
def upgrade(site):
    """a rolling upgrade replaces the release's image in every replica"""
    def running_images():
        return {pod.containers[0].status()["imageID"] for pod in cell.replicas()}

    cell, held = site
    before = running_images()
    cell.cluster.shell(
        manual.blocks("docs/kubernetes/rollouts.md")[0].replace("VERSION", images.VERSION))
    settle(cell, held)
    assert not before & running_images()
    cell.chubby("upgrade", "finish")
    held.check()


@case
def power_failures(site):
    """each node in turn loses power while it has the master; two of them also have a DNS pod"""
    cell, held = site
    c, with_dns = cell.cluster, 0
    for pod in cell.replicas():
        servers = c.dns.settle()
        with_dns += any(server.node is pod.node for server in servers)
        make_master(cell, pod)
        held.check()
        pod.node.power_off()
        try:
            time.sleep(OUTAGE_S)
            held.check_sessions()
        finally:
            pod.node.boot()
        settle(cell, held)
    assert with_dns >= 2


@case
def drain(site):
    """the manual's command drains the master's node; its replica returns to its local volumes"""
    cell, held = site
    old = cell.replicas()[0]
    make_master(cell, old)
    cell.drain(old.node.name)
    assert not old.containers[0].runs()
    held.check()
    cell.cluster.tool("kubectl", "uncordon", old.node.name)
    settle(cell, held)
    new = cell.replicas()[0]
    assert new is not old and new.node is old.node


@case
def lost_node(site):
    """the procedure that `chubby doctor` names replaces a node that is lost with its volumes"""
    def advice():
        r = cell.desk("chubby", "doctor")
        return "does not answer" in r.stdout and r.stdout

    cell, held = site
    c = cell.cluster
    spare, = c.add_nodes("d")
    desk, = c.find("chubby", "app=chubby-desk")
    old = next(pod for pod in cell.replicas() if pod.node is not desk.node)
    make_master(cell, old)
    old.node.power_off()
    assert '"Replace a lost node" in docs/kubernetes/restore.md' in c.wait_for("the doctor", advice)
    for line in manual.commands("docs/kubernetes/restore.md", "Replace a lost node"):
        c.shell(line.replace("NODE", old.node.name).replace("chubby-1", old.name))
    settle(cell, held)
    new, = (pod for pod in cell.replicas() if pod.name == old.name)
    assert new.node is spare
    for pod in cell.replicas():
        cell.check_backup(pod.volume("backups"))
    make_master(cell, new)
    held.check()


@case
def growth(site):
    """the cell grows to five replicas, and the holders follow a master that is new to them"""
    cell, held = site
    cell.cluster.add_nodes("ab")
    cell.size = 5
    cell.helm("upgrade", "--reuse-values", "--set", "replicas=5")
    settle(cell, held)
    assert len(json.loads(cell.chubby("member", "--json"))) == 5
    make_master(cell, cell.replicas()[4])
    held.check()
