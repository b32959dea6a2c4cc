"""The chart in an IPv6-only cluster, with the commands of its README and the values of
docs/kubernetes/platforms.md."""
import functools
import os
import re
import shlex

from lib import cases
from lib.cases import case
from lib.cell import TOP

from charts import CHART, EXAMPLES, WAIT, Cell
from cluster import cluster
from probes import fetch

cases.story(functools.partial(cluster, ipv6=True))
ASSIGNED = 1000680000


def blocks(path, language):
    with open(path, encoding="utf-8") as f:
        return re.findall(rf"(?ms)^```{language}\n(.*?)^```", f.read())


def follow(c, block):
    """Runs the commands of an example."""
    for line in block.replace("\\\n", "").splitlines():
        words = [CHART if word == "deploy/helm/chubby" else word for word in shlex.split(line)]
        if "deploy/desk" in words:
            Cell(c, "chubby").chubby(*words[words.index("--") + 2:])
        else:
            c.tool(*words)


@case
def empty_cluster(c):
    """the README's first commands work in an empty cluster, whose pods have only IPv6 addresses"""
    follow(c, blocks(f"{CHART}/README.md", "sh")[0])
    cell = Cell(c, "chubby")
    assert cell.token() > 0 and [":" in pod.address for pod in cell.replicas()] == [True] * 3


@case
def application(c):
    """the README's commands add an application, and the leader example serves over IPv6"""
    follow(c, next(b for b in blocks(f"{CHART}/README.md", "sh") if "create namespace shop" in b))
    c.tool("kubectl", "apply", "-f", f"{EXAMPLES}/leader.yaml")
    c.tool("kubectl", "-n", "shop", "rollout", "status", "deployment/billing")
    address = Cell(c, "chubby").chubby("leader", "/ls/berlin/ns/shop/billing")
    leader, = (p for p in c.kubelet.find("shop", "app") if address == f"[{p.address}]:8080\n")
    service = c.get("v1", "Service", "shop", "billing")["spec"]["clusterIP"]
    answer = c.wait_for("the Service", lambda: fetch(service, 80, "/"))
    assert answer == f"billing in {leader.name}\n", answer
    c.tool("kubectl", "-n", "shop", "delete", "deployment", "billing")
    c.tool("helm", "-n", "chubby", "uninstall", "chubby")


@case
def constrained(c):
    """with the manual's values, all pods run on one node, under a quota, as an assigned user"""
    c.namespaces("team")
    c.kubelet.assigned_users["team"] = {"runAsUser": ASSIGNED, "fsGroup": ASSIGNED}
    c.tool("kubectl", "-n", "team", "create", "quota", "team",
           "--hard=limits.cpu=10,limits.memory=8Gi,requests.cpu=2,requests.memory=2Gi")
    c.wait_for("the quota", lambda: c.get("v1", "ResourceQuota", "team", "team")["status"])
    values = c.write("platform.yaml", "nodeSelector: {kubernetes.io/hostname: node-0}\n"
                     + "".join(blocks(f"{TOP}/docs/kubernetes/platforms.md", "yaml")))
    cell = Cell(c, "team", "tokyo")
    cell.helm("install", "--values", values, "--set",
              "cell=tokyo,gateway.enabled=true,gateway.tls=false,backups.every=1m", *WAIT)
    c.tool("helm", "-n", "team", "test", "chubby")
    for pod in list(c.kubelet.pods.values()):
        assert pod.namespace != "team" or not re.search("runAsUser|runAsGroup|fsGroup'",
                                                        str(pod.spec)), pod.spec
    assert {os.stat(f"{p.volumes['data']}/data").st_uid for p in cell.replicas()} == {ASSIGNED}
    c.wait_for("a gateway", lambda: cell.desk(
        "sh", "-c", "(echo ruok; sleep 1) | nc zookeeper.team.svc 2181").stdout == "imok")
    cell.check_backup(*(pod.volumes["backups"] for pod in cell.replicas()))


@case
def stale_names(c):
    """the simulated DNS cache, on which other tests rely, returns a replaced pod's old address"""
    def resolved():
        return cell.desk("nslookup", "-type=AAAA", name).stdout.split()[-1]

    cell, name = Cell(c, "team", "tokyo"), "chubby-0.replicas.team.svc"
    old = cell.replicas()[0]
    c.kubelet.names.cache(3600)
    c.call("DELETE", old.path)
    c.wait_for("a new address", lambda: c.kubelet.names.dns.get(name, old.address) != old.address)
    assert resolved() == old.address
    c.kubelet.names.cache(0)
    assert resolved() == c.kubelet.names.dns[name]
