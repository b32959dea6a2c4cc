"""The certificate authorities of the chart, in the cluster of cluster.py: loss, rotation and
existing issuers."""
import json
import pathlib
import re

from lib import cases
from lib.cases import case

import charts
import manual
from charts import CHART, Cell
from cluster import Refused, cluster
from issuer import ACCOUNT, API, renew
from pods import fetch
from rotation import new_authority, propagate, renew_all, rotate, secret_files

cases.story(cluster)
VALUES = ["--set", "applications={shop},gateway.enabled=true,gateway.replicas=1"]
PAGE = "docs/kubernetes/security.md"
AUTHORITY = "/api/v1/namespaces/cert-manager/secrets/chubby-berlin"


def certificate(name, issuer, uri=None):
    return {"apiVersion": API, "kind": "Certificate",
            "metadata": {"name": name, "namespace": "shop"},
            "spec": {"secretName": name, "uris": [uri or f"spiffe://berlin/ns/shop/{name}"],
                     "usages": ["client auth"], "isCA": False,
                     "issuerRef": {"kind": "ClusterIssuer", "name": issuer}}}


def refusal(call, *arguments):
    try:
        call(*arguments)
    except Refused as refused:
        return str(refused)
    return ""


def upgrade(cell, tls, refused=None):
    r = cell.helm("upgrade", "--reuse-values", "--set-json", f"tls={json.dumps(tls)}",
                  check=not refused)
    assert not refused or r.returncode != 0 and refused in r.stderr, r


def follow(cell, commands):
    commands, renewals = re.subn("cmctl .*", "", commands)
    cell.cluster.shell(commands)
    if renewals:
        renew_all(cell)


def application(c):
    return c.find("shop", "run=program")[0].containers[0]


def check_clients(cell):
    cell.chubby("handover", "--timeout", "2m")
    cell.check_holder()
    r = application(cell.cluster).run("chubby", "put", "/ls/berlin/ns/shop/file", "text")
    assert r.returncode == 0, r


@case
def lost_authority(c):
    """a lost CA is not replaced, with Helm or with `kubectl apply`, and can be restored"""
    c.namespaces("chubby", "shop")
    cell = Cell(c, "chubby")
    cell.helm("install", *VALUES, *charts.WAIT)
    cell.settle()
    cell.hold("chubby-administrator")
    c.create(certificate("program", "chubby-berlin"))
    cell.client("shop", "program", "program", "sleep", "infinity")

    follow(cell, *manual.blocks(PAGE, "Security on Kubernetes"))
    c.tool("kubectl", "-n", "cert-manager", "delete", "certificates,secrets", "--all")
    upgrade(cell, {}, refused="Restore the Secret cert-manager/chubby-berlin")
    text = cell.helm("template", *VALUES, "--show-only", "templates/certificates.yaml").stdout
    c.tool("kubectl", "apply", "-f", "-", text=text)
    c.wait_for("the refusal", lambda: "would not trust a new CA" in str(
        c.get(API, "Certificate", "cert-manager", "chubby-berlin").get("status")))
    assert not secret_files(c, "cert-manager", "chubby-berlin")

    follow(cell, *manual.blocks(PAGE, "Recover a lost CA"))
    for name, is_refused in ("tls.key", True), ("tls.crt", False):
        assert is_refused == bool(refusal(c.call, "PATCH", f"{AUTHORITY}?dryRun=All",
                                          {"data": {name: "AAAA"}}, ACCOUNT)), name
    upgrade(cell, {})
    renew_all(cell)
    propagate(c)
    check_clients(cell)


@case
def replaced_authority(c):
    """without any deployment, every replica reports a CA that somebody has overwritten"""
    def expect(value):
        renew(c, [c.get(API, "Certificate", "chubby", "chubby-clients-canary")])
        for pod in cell.replicas():
            pod.refresh_volumes()
        c.wait_for("the metric", lambda: all(
            f"\nchubby_issuer_broken {value}" in (fetch(pod.address, 7601, "/metrics") or "")
            for pod in cell.replicas()))

    cell, saved = Cell(c, "chubby"), c.call("GET", AUTHORITY)
    c.call("DELETE", AUTHORITY)
    new_authority(c, "cert-manager", "chubby-berlin")
    expect(1)
    c.wait_for("the doctor", lambda: "have been replaced" in cell.desk("chubby", "doctor").stdout)
    upgrade(cell, {}, refused="do not trust the CA")
    c.call("PATCH", AUTHORITY, {"data": saved["data"]})
    expect(0)


@case
def revoked_client(c):
    """an upgrade that adds an application keeps an administrator's ACL change"""
    cell, acl = Cell(c, "chubby"), "/ls/berlin/acl/ns-shop"
    c.namespaces("bank")
    cell.chubby("put", acl, "spiffe://berlin/ns/shop/program")
    cell.helm("upgrade", "--reuse-values", "--set", "applications={shop,bank}")
    cell.settle()
    assert cell.chubby("cat", acl) == "spiffe://berlin/ns/shop/program"
    assert cell.chubby("cat", "/ls/berlin/acl/ns-bank") == "spiffe://berlin/ns/bank/*"


@case
def wrong_order(c):
    """Helm refuses the steps of a rotation in the wrong order, and values that cannot work"""
    cell, new = Cell(c, "chubby"), new_authority(c, "cert-manager", "early")
    upgrade(cell, {"clients": {"caSecret": "early"}}, refused="do not trust the CA")
    upgrade(cell, {"clients": {"caSecret": "early", "trustBundle": new}}, refused="Renew that")
    upgrade(cell, {"peers": {"issuer": {"name": "early"}}}, refused="before you change the issuer")
    for values, why in (("tls.peers.trustBundle=ca.crt", "schema"),
                        ("tls.peers.issuer.name=a,tls.clients.issuer.name=a", "different issuers"),
                        ("tls.peers.issuer.name=a,tls.peers.caSecret=a", "only one")):
        r = c.tool("helm", "template", CHART, "--set", values, check=False)
        assert r.returncode != 0 and why in r.stderr, r


@case
def documented_rotation(c):
    """the manual's commands rotate the CAs"""
    cell = Cell(c, "chubby")
    for commands in manual.blocks(PAGE, "Rotate the CAs"):
        follow(cell, commands)
        propagate(c)
    check_clients(cell)
    assert application(c).run("cat", "/tls/ca.crt").stdout == \
        pathlib.Path(c.directory, "client.crt").read_text(encoding="utf-8")


@case
def rotation(c):
    """a rotation restarts no replica, keeps a lock, and shuts out certificates of the old CA"""
    cell = Cell(c, "chubby")
    before = {pod.containers[0].pid() for pod in cell.replicas()}
    assert application(c).run("cp", "/tls/tls.crt", "/tls/tls.key", "/tmp").returncode == 0
    rotate(cell, after_step=lambda: check_clients(cell))
    assert before == {pod.containers[0].pid() for pod in cell.replicas()}
    r = application(c).run("sh", "-ec", "cp /tls/ca.crt /tmp; "
                           "chubby cat --tls /tmp /ls/berlin/ns/shop/file")
    assert r.returncode != 0 and "not among those" in r.stderr, r
    cell.settle()
    c.tool("kubectl", "-n", "chubby", "rollout", "status", "deployment/gateway")


@case
def existing_issuers(c):
    """a running cell moves to existing issuers, which the admission policy then guards"""
    cell, new, both = Cell(c, "chubby"), {}, {}
    for whose in "clients", "peers":
        new[whose] = new_authority(c, "cert-manager", whose)
        old = secret_files(c, "chubby", f"chubby-berlin-{whose}-trust")["ca.crt"].decode()
        both[whose] = {"trustBundle": old + new[whose]}
        c.create({"apiVersion": API, "kind": "ClusterIssuer", "metadata": {"name": whose},
                  "spec": {"ca": {"secretName": whose}}})
    upgrade(cell, both)
    propagate(c)
    upgrade(cell, {whose: {"caSecret": "", "issuer": {"kind": "ClusterIssuer", "name": whose}}
                   for whose in new})
    c.wait_for("the policy", lambda: "reserved" in refusal(
        c.create, certificate("a", "peers"), "?dryRun=All"))
    assert "uris must be" in refusal(
        c.create, certificate("a", "clients", "spiffe://berlin/administrator/a"))
    c.call("PATCH", f"/apis/{API}/namespaces/shop/certificates/program",
           certificate("program", "clients"))
    renew_all(cell)
    propagate(c)
    upgrade(cell, {whose: {"trustBundle": text} for whose, text in new.items()})
    propagate(c)
    check_clients(cell)
    cell.settle()
