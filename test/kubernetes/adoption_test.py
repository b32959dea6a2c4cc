"""In the cluster of cluster.py: a cell of five replicas, and the way from the plain manifests
to the chart."""
import functools
import re

from lib import cases
from lib.cases import case
from lib.cell import TOP

from charts import CHART, Cell
from cluster import cluster

# The zones differ in size, so that replicas are not spread evenly by chance.
cases.story(functools.partial(cluster, "aaabbc"))
ADOPT = ["--take-ownership", "--server-side=false", "--set", "backups.storage.size=",
         "--set", "applications={shop}", "--set", "minReadySeconds=1"]
tokens = []


@case
def five(c):
    """`helm install` makes a cell of five replicas, with at most two in a zone"""
    c.namespaces("five")
    cell = Cell(c, "five", "tokyo", 5)
    cell.helm("install", "--set", "cell=tokyo,replicas=5,spread.zones=required")
    cell.settle()
    assert cell.token() > 0
    assert sorted(pod.node.zone for pod in cell.replicas()) == list("aabbc")
    c.tool("helm", "-n", "five", "uninstall", "chubby")


@case
def plain(c):
    """the plain manifests create a cell, in which a client holds a lock"""
    c.namespaces("chubby", "shop")
    cell = Cell(c, "chubby")
    c.tool("kubectl", "apply", "-f", f"{TOP}/deploy/kubernetes")
    c.call("PATCH", "/apis/apps/v1/namespaces/chubby/statefulsets/chubby",
           {"spec": {"minReadySeconds": 1}})
    c.create({"apiVersion": "cert-manager.io/v1", "kind": "Certificate",
              "metadata": {"name": "old", "namespace": "chubby"},
              "spec": {"secretName": "old", "uris": ["spiffe://berlin/client/old"],
                       "usages": ["client auth"], "issuerRef": {"name": "chubby-clients"}}})
    cell.settle()
    cell.hold("old")
    assert cell.peer_addresses() == [f"chubby-{i}.chubby.svc:7501" for i in range(3)]
    assert [len(pod.containers) for pod in cell.replicas()] == [1, 1, 1]
    cell.check_holder()
    cell.check_backup(*(f"{pod.volume('data')}/backups" for pod in cell.replicas()))
    tokens.append(cell.token())


@case
def chart(c):
    """the chart takes that cell over, but only with its authority; old clients keep their locks and
    rights, and an application gets a lock"""
    cell = Cell(c, "chubby")
    r = cell.helm("install", *ADOPT, check=False)
    assert r.returncode != 0 and "copy the secret" in r.stderr, r
    with open(f"{CHART}/README.md", encoding="utf-8") as f:
        c.tool("sh", "-ec", re.search(r"(?s)kubectl -n chubby get secret.*?-f -", f.read())[0])
    cell.helm("install", *ADOPT)
    cell.settle()
    cell.check_holder()
    assert cell.token() > tokens[0]
    r = c.find("chubby", "run=holder")[0].containers[0].run(
        "chubby", "lock", "/ls/berlin/new", "--", "true")
    assert r.returncode == 0, r
    c.tool("kubectl", "apply", "-f", f"{TOP}/deploy/kubernetes/examples/cronjob.yaml")
    c.tool("kubectl", "-n", "shop", "create", "job", "now", "--from=cronjob/report")
    c.finish("shop", "now")
    cell.helm("upgrade", *ADOPT[2:], "--set", "image.tag=next", "--dry-run=server")
