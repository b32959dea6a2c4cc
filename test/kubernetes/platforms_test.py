"""The chart in an IPv6-only cluster, with the commands of its README and the values of
docs/kubernetes/platforms.md."""
import functools
import json
import os
import re

from lib import cases
from lib.cases import case

import manual
from charts import EXAMPLES, WAIT, Cell
from cluster import cluster
from cluster_dns import resolve
from pods import fetch

cases.story(functools.partial(cluster, ipv6=True))
README = "deploy/helm/chubby/README.md"
ASSIGNED = 1000680000
RESTRICTED = {"spec": {"containers": [{"name": "trial", "securityContext": {
    "allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}, "runAsNonRoot": True,
    "seccompProfile": {"type": "RuntimeDefault"}}}]}}


def follow(c, block):
    """Runs the commands of an example."""
    c.shell(block.replace("REGISTRY/", ""))


def assign_user(c, namespace):
    """Gives new pods a user and an fsGroup during their admission, as OpenShift does."""
    api, name = "admissionregistration.k8s.io/v1beta1", {"name": "assigned-user"}
    c.create({"apiVersion": api, "kind": "MutatingAdmissionPolicy", "metadata": name, "spec": {
        "reinvocationPolicy": "Never",
        "matchConstraints": {
            "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": namespace}},
            "resourceRules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"],
                               "resources": ["pods"]}]},
        "mutations": [{"patchType": "ApplyConfiguration", "applyConfiguration": {"expression": (
            "Object{spec: Object.spec{securityContext: Object.spec.securityContext{"
            f"runAsUser: {ASSIGNED}, fsGroup: {ASSIGNED}" "}}}")}}]}})
    c.create({"apiVersion": api, "kind": "MutatingAdmissionPolicyBinding", "metadata": name,
              "spec": {"policyName": name["name"]}})
    c.wait_for("the policy", lambda: str(ASSIGNED) in c.tool(
        "kubectl", "-n", namespace, "run", "trial", "--image=chubby", "--dry-run=server", "-o=json",
        "--overrides=" + json.dumps(RESTRICTED), "--override-type=strategic", check=False).stdout)


@case
def empty_cluster(c):
    """the README's first commands work in an empty cluster, whose pods have only IPv6 addresses"""
    follow(c, manual.blocks(README)[0])
    cell = Cell(c, "chubby")
    assert cell.token() > 0 and [":" in pod.address for pod in cell.replicas()] == [True] * 3


@case
def application(c):
    """the README's commands add an application, and the leader example serves over IPv6"""
    follow(c, next(b for b in manual.blocks(README) if "create namespace shop" in b))
    c.tool("kubectl", "apply", "-f", f"{EXAMPLES}/leader.yaml")
    c.tool("kubectl", "-n", "shop", "rollout", "status", "deployment/billing")
    address = Cell(c, "chubby").chubby("leader", "/ls/berlin/ns/shop/billing")
    leader, = (p for p in c.find("shop", "app") if address == f"[{p.address}]:8080\n")
    service = c.get("v1", "Service", "shop", "billing")["spec"]["clusterIP"]
    answer = c.wait_for("the Service", lambda: fetch(service, 80, "/"))
    assert answer == f"billing in {leader.name}\n", answer
    c.tool("kubectl", "-n", "shop", "delete", "deployment", "billing")
    c.tool("helm", "-n", "chubby", "uninstall", "chubby")


@case
def constrained(c):
    """with the manual's values, all pods run on one node, under a quota, as an assigned user"""
    c.namespaces("team")
    assign_user(c, "team")
    c.tool("kubectl", "-n", "team", "create", "quota", "team",
           "--hard=limits.cpu=10,limits.memory=8Gi,requests.cpu=2,requests.memory=2Gi")
    c.wait_for("the quota", lambda: c.get("v1", "ResourceQuota", "team", "team")["status"])
    values = c.write("platform.yaml", "nodeSelector: {kubernetes.io/hostname: node-0}\n"
                     + "".join(manual.blocks("docs/kubernetes/platforms.md", language="yaml")))
    cell = Cell(c, "team", "tokyo")
    cell.helm("install", "--values", values, "--set",
              "cell=tokyo,gateway.enabled=true,gateway.tls=false,backups.every=1m", *WAIT)
    c.tool("helm", "-n", "team", "test", "chubby")
    for part in "manifest", "hooks":
        text = c.tool("helm", "-n", "team", "get", part, "chubby").stdout
        assert "runAsNonRoot" in text and not re.search("runAsUser|runAsGroup|fsGroup:", text), text
    assert {os.stat(f"{p.volume('data')}/data").st_uid for p in cell.replicas()} == {ASSIGNED}
    c.wait_for("a gateway", lambda: cell.desk(
        "sh", "-c", "(echo ruok; sleep 1) | nc zookeeper.team.svc 2181").stdout == "imok")
    cell.check_backup(*(pod.volume("backups") for pod in cell.replicas()))


@case
def stale_names(c):
    """the DNS cache, on which other tests rely, returns a replaced pod's old address"""
    def resolved():
        return {resolve(pod.address, "chubby-0.replicas.team.svc") for pod in servers}

    cell, servers = Cell(c, "team", "tokyo"), c.dns.settle()
    old = cell.replicas()[0]
    address = old.address
    c.dns.cache(3600)
    c.call("DELETE", old.path)
    new, = c.wait_for("a new pod", lambda: [p for p in cell.replicas() if p.name == old.name])
    cell.settle()
    assert resolved() == {address} != {new.address}
    c.dns.cache(0)
    c.wait_for("the new address", lambda: resolved() == {new.address})
