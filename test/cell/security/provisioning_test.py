"""Automated provisioning: `chubby acl init` keeps an administrator's changes, and replicas notice
a replaced certificate authority."""
import datetime
import json
import os
import pathlib

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from lib import cell as cells
from lib.cases import case

ROOT = "/ls/local"
EVERYBODY = "spiffe://local/client/*"


def initialize(c, path, acl):
    return json.loads(c.chubby("acl", "init", "--json", path, EVERYBODY, "--read", acl, "--write",
                               acl, "--change", "administer").stdout)["initialized"]


@case
def acls():
    """`acl init` completes an interrupted run, and does not undo any way of revoking access"""
    def may_write(path):
        return json.loads(c.chubby("acl", "check", "--json", path,
                                   "spiffe://local/client/a").stdout)["write"]["allowed"]

    with cells.Cell(1, tls=True) as c:
        assert initialize(c, ROOT, "root") and may_write(ROOT)
        assert not may_write(f"{ROOT}/acl") and not may_write(f"{ROOT}/acl/.initialized/root")
        c.chubby("acl", "set", ROOT, "--read", "", "--write", "", "--change", "")
        assert not initialize(c, ROOT, "root")
        c.chubby("mkdir", f"{ROOT}/edited")
        for name, commands in {"edited": ["put {acl} nobody"], "deleted": ["rm {acl}"],
                               "renamed": ["acl set {path} --write administer"],
                               "both": ["rm {acl}", "rm {path}"]}.items():
            path = f"{ROOT}/{name}"
            assert initialize(c, path, name) and may_write(path), name
            for command in commands:
                c.chubby(*command.format(path=path, acl=f"{ROOT}/acl/{name}").split())
            assert initialize(c, path, name) == (name == "both") and not may_write(path), name

        c.chubby("put", f"{ROOT}/acl/prepared", "nobody")
        assert initialize(c, f"{ROOT}/prepared", "prepared") and not may_write(f"{ROOT}/prepared")
        # An older chart created this directory, and an administrator deleted its ACL file.
        c.chubby("mkdir", f"{ROOT}/old")
        c.chubby("put", f"{ROOT}/acl/old", EVERYBODY)
        c.chubby("acl", "set", f"{ROOT}/old", "--write", "old")
        c.chubby("rm", f"{ROOT}/acl/old")
        assert not initialize(c, f"{ROOT}/old", "old") and not may_write(f"{ROOT}/old")
        for words in (["--read=a"], ["-r", "--read=a", "--write=a", "--change=a"],
                      [EVERYBODY, "--read=a", "--write=", "--change=a"],
                      [EVERYBODY, "--read=a", "--write=administer", "--change=a"]):
            assert c.chubby("acl", "init", f"{ROOT}/a", *words, check=False).returncode == 64, words


SHOP = f"{ROOT}/shop"
NAMES = ("--read=shop", "--write=shop", "--change=administer")
PROTECT = "--protect-existing"


def secure(c, *options, status=0, **how):
    r = c.chubby("acl", "init", "--json", SHOP, *NAMES, *options, check=False, **how)
    assert r.returncode == status, r
    return json.loads(r.stdout)


def access_notes(c, **how):
    report = json.loads(c.chubby("doctor", "--json", "--timeout=20s", check=False, **how).stdout)
    return " ".join(f["finding"] for f in report["findings"]
                    if (f["about"], f["verdict"]) == ("access", "note"))


def names_of(c, path):
    acl = json.loads(c.chubby("acl", "get", "--json", f"{SHOP}/{path}").stdout)
    return acl["read"], acl["write"], acl["change"]


@case
def existing_nodes():
    """open descendants are reported, and protected without replacing an ACL or ending a lock"""
    with cells.Cell(1, tls=True) as c:
        c.chubby("mkdir", "-p", f"{SHOP}/partly/deep")
        for batch in range(10):  # more than one page of a listing
            c.chubby("multi", *(word for i in range(60)
                                for word in ("create", f"{SHOP}/f{batch}-{i}", "")))
        c.chubby("acl", "set", f"{SHOP}/partly", "--write=administer")
        told = secure(c, EVERYBODY)
        assert (told["open_below"], told["protected_below"]) == (602, 0), told
        assert told["open_paths"][0] == f"{SHOP}/f0-0" and len(told["open_paths"]) == 10, told
        assert PROTECT in c.chubby("acl", "init", SHOP, *NAMES).stderr
        assert "--recursive" not in c.chubby("acl", "set", ROOT, *NAMES).stderr
        assert "602 nodes are open" in access_notes(c)

        # The directory's actual ACLs count, and not those of a repeated command.
        told = json.loads(c.chubby(
            "lock", "--ephemeral", f"{SHOP}/partly/deep/lock", "--", "sh", "-ec",
            '"$0" "$@"; "$0" check "$CHUBBY_SEQUENCER" >&2', cells.CHUBBY, "acl", "init", "--json",
            SHOP, "--read=a", "--write=a", "--change=a", PROTECT).stdout)
        assert [told[f"{n}_below"] for n in ("protected", "open", "different")] == [603, 0, 1], told
        assert names_of(c, "f9-9") == ("shop", "shop", "administer")
        for path in "partly", "partly/deep":
            assert names_of(c, path) == ("shop", "administer", "administer"), path
        assert secure(c, PROTECT)["protected_below"] == 0 and access_notes(c) == ""
        for verb, path in ("init", ROOT), ("set", SHOP):
            assert c.chubby("acl", verb, path, *NAMES, PROTECT, check=False).returncode == 64


@case
def inaccessible_nodes():
    """nodes that the caller may not read or change are reported, and the others are protected"""
    with cells.Cell(1, tls=True) as c:
        ann = c.path("ann")
        c.pki("issue", "client", "ann", "--pki", c.tls_of("authority"), "--out", ann)
        for path in "hidden/child", "fixed/child":
            c.chubby("mkdir", "-p", f"{SHOP}/{path}")
        secure(c, EVERYBODY)
        c.chubby("put", f"{ROOT}/acl/look", EVERYBODY)
        c.chubby("acl", "set", SHOP, "--change=shop")
        c.chubby("acl", "set", f"{SHOP}/hidden", "--read=administer")
        c.chubby("acl", "set", f"{SHOP}/fixed", "--change=administer")
        assert not secure(c, tls=ann)["checked_all"]
        assert "not all nodes were checked" in access_notes(c, tls=ann)
        told = secure(c, PROTECT, tls=ann, status=77)
        assert told["protected_below"] == 1, told
        assert told["open_paths"] == [f"{SHOP}/fixed", f"{SHOP}/hidden"], told
        told = secure(c, PROTECT)
        assert told["protected_below"] == 3 and told["checked_all"], told


def canary_of(authority, days_left):
    key = serialization.load_pem_private_key(pathlib.Path(f"{authority}.key").read_bytes(), None)
    issuer = x509.load_pem_x509_certificate(pathlib.Path(f"{authority}.crt").read_bytes())
    end = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(days_left)
    names = x509.SubjectAlternativeName([x509.UniformResourceIdentifier("spiffe://local/canary")])
    return x509.CertificateBuilder(
        issuer.subject, x509.Name([]), key.public_key(), 1, end - datetime.timedelta(2), end
    ).add_extension(names, True).sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM)


@case
def canary():
    """a foreign, expired or damaged canary appears in the metrics, the log and `doctor`"""
    def expect(port, text, words=None):
        pathlib.Path(c.path("new")).write_bytes(text)
        os.rename(c.path("new"), f"{c.tls_of(1)}/{port}-port/canary.crt")
        cells.wait_for("the metric", lambda: c.metrics(1)["issuer_broken"] == bool(words))
        if words:
            c.wait_logged(1, words)
            cells.wait_for(words, lambda: words in c.chubby("doctor", check=False).stdout)
            assert c.chubby("doctor", check=False).returncode == 1

    with cells.Cell(1, tls=True) as c:
        own, other = c.tls_of("authority"), c.path("other")
        c.pki("init", other, "--cell", "local")
        expect("client", canary_of(f"{other}/clients-ca", 1), "CA for clients may have been")
        expect("client", canary_of(f"{own}/clients-ca", -1), "has stopped renewing")
        expect("client", canary_of(f"{own}/clients-ca", 1))
        expect("peer", b"damaged", "CA for peers may have been")
        c.chubby("put", f"{ROOT}/file", "the replica still serves")
        os.rename(f"{other}/peers-ca.crt", f"{c.tls_of(1)}/peer-port/ca.crt")
        c.wait_logged(1, "shares no CA with its previous version")
