"""In the cluster of cluster.py: the procedures of docs/kubernetes/resize.md."""
import functools
import json

from lib import cases
from lib.cases import case

import manual
from charts import Cell
from cluster import cluster

cases.story(functools.partial(cluster, "abcab"))
# The longer master lease tolerates a test machine that also runs the whole control plane.
VALUES = ["--set", "minReadySeconds=1,settings.lease-ms=3000",
          "--set", "settings.heartbeat-ms=300"]
first_pods = []


def follow(c, words):
    """Runs the manual's block of commands that contains these words."""
    block, = (b for b in manual.blocks("docs/kubernetes/resize.md") if words in b)
    c.shell(block)


def apply(c, replicas):
    text = Cell(c, "chubby").helm("template", "--skip-tests", "--kube-version=1.34.0", *VALUES,
                                  "--set", f"storage.size=20Gi,replicas={replicas}").stdout
    c.tool("kubectl", "apply", "-f", "-", text=text)


def pods(c):
    return [p["metadata"]["uid"] for p in c.all("v1", "Pod", "chubby", "app=chubby")]


def wait_logged(c, words):
    c.wait_for(words, lambda: any(words in pod.containers[0].log()
                                  for pod in c.find("chubby", "app=chubby-resize")))


def check(c, size):
    cell = Cell(c, "chubby", size=size)
    wait_logged(c, f"the cell has {size} replicas")
    cell.settle()
    c.wait_for("the surplus pods to end", lambda: len(pods(c)) == size)
    assert len(json.loads(cell.chubby("member", "--json"))) == size
    assert pods(c)[:3] == first_pods
    cell.check_holder()


@case
def grow(c):
    """`helm upgrade` grows the cell without a restart, and a holder keeps its lock"""
    c.namespaces("chubby")
    cell = Cell(c, "chubby")
    cell.helm("install", *VALUES)
    cell.settle()
    cell.hold("chubby-administrator")
    first_pods.extend(pods(c))
    follow(c, "replicas=5")
    check(c, 5)


@case
def roll_back(c):
    """`helm rollback` shrinks the cell, even if the master must leave"""
    Cell(c, "chubby").chubby("handover", "to", "5")
    c.tool("helm", "-n", "chubby", "rollback", "chubby")
    check(c, 3)


@case
def volumes(c):
    """the manual's steps enlarge the claims and their template without a restart"""
    follow(c, "patch")
    follow(c, "orphan")
    check(c, 3)
    claims = c.all("v1", "PersistentVolumeClaim", "chubby") + \
        c.get("apps/v1", "StatefulSet", "chubby", "chubby")["spec"]["volumeClaimTemplates"]
    assert [claim["spec"]["resources"]["requests"]["storage"] for claim in claims
            if claim["metadata"]["name"].startswith("data")] == ["20Gi"] * 6


@case
def applied(c):
    """`kubectl apply` returns to earlier sizes, with the volumes of the removed replicas"""
    for size in 5, 3:
        apply(c, size)
        check(c, size)


@case
def without_policy(c):
    """seven replicas shrink to three even if four pods are told to stop at once"""
    c.add_nodes("ca")
    apply(c, 7)
    check(c, 7)
    c.tool("kubectl", "delete", "validatingadmissionpolicybinding", "chubby-berlin.rollout")
    c.tool("kubectl", "-n", "chubby", "scale", "statefulset", "chubby", "--replicas=3")
    c.wait_for("all pods to end that the quorum can spare", lambda: len(pods(c)) == 4)
    apply(c, 3)
    check(c, 3)


@case
def canceled(c):
    """a resize says that it waits for a pod that has no node, and the old value cancels it"""
    used = {pod.node.name for pod in Cell(c, "chubby").replicas()}
    c.tool("kubectl", "cordon", *(c.nodes.keys() - used))
    apply(c, 7)
    wait_logged(c, "waiting for chubby-3")
    apply(c, 3)
    check(c, 3)
