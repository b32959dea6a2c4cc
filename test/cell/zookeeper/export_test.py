"""`chubbyd export-zookeeper` writes a snapshot from which a real ZooKeeper ensemble continues."""
import contextlib
import os
import re
import shutil
import subprocess
from typing import Any, Iterator

from lib import cases, ports
from lib.cases import case
from lib.cell import CHUBBYD, TOP, Cell, wait_for
from lib.zookeeper import JAR, STARTS_WITHIN_S, Server, needs_zookeeper

try:
    from kazoo.security import READ_ACL_UNSAFE, make_digest_acl
except ImportError:
    cases.exit_skipped("export", cases.Missing("python3-kazoo is not installed"))
from import_world import (PATIENCE_S, SUPER, SUPER_DIGEST, Gate, World, client, ended, in_batches,
                          nodes_of, reasons, roots)


@cases.share
@contextlib.contextmanager
def world() -> Iterator[World]:
    with Cell(1) as c:
        yield World(c, None, None)


def export(*words: str) -> "subprocess.Popen[str]":
    return subprocess.Popen([CHUBBYD, "export-zookeeper", "--json", *words], text=True,
                            stdout=subprocess.PIPE, stderr=subprocess.PIPE)


@contextlib.contextmanager
def ensemble(directory: str, exported: str) -> Iterator[Any]:
    """Yields three ZooKeeper servers that have started from copies of the export."""
    servers = Server(directory, [f"DigestAuthenticationProvider.superDigest={SUPER_DIGEST}",
                                 "-Djute.maxbuffer=4000000"], JAR)
    servers.replicas, base = 3, ports.free_base(9)
    try:
        servers.prepare([base + i for i in range(1, 10)])
        for i in range(3):
            shutil.copytree(f"{exported}/version-2", f"{directory}/data-{i}/version-2")
            servers.start_member(i)
        wait_for("the ensemble", servers.is_ready, STARTS_WITHIN_S)
        yield servers
    except BaseException:
        servers.tell_logs()
        raise
    finally:
        servers.stop()
        ports.release_base(base)


@case
def three_servers(w: World) -> None:
    """every server has the same nodes, and counters and zxids continue, also after a failover"""
    needs_zookeeper()
    w.root, out = next(roots), w.cell.path("exported")
    with w.gateway() as g, client(g.address) as zk:
        zk.set("/", b"top")
        zk.create("/null", None, READ_ACL_UNSAFE)
        zk.create("/null/é 漢字", os.urandom(3 << 20))
        zk.create("/private", b"p")
        zk.set_acls("/private", [make_digest_acl("ann", "secret", all=True)])
        zk.create("/blocks")
        in_batches(zk, "create", [f"/null/{i}" for i in range(300)])
        for _ in range(7):
            zk.set("/blocks", b"written")
            zk.delete(zk.create("/blocks/block-", ephemeral=True, sequence=True))
        zk.create("/private/member", ephemeral=True)
        result = ended(export("--digest-file", w.file("super", SUPER), g.address, out),
                       0, "exported")
        assert result["ephemeral_nodes"] == 1 and "jute.maxbuffer" in result["said"], result
        assert os.listdir(out) == ["version-2"] and os.path.isfile(result["snapshot"])
        expected, last_zxid = nodes_of(zk), zk.last_zxid
    del expected["/private/member"]
    contents, stat, acl = expected["/private"]
    expected["/private"] = contents, stat._replace(numChildren=0, cversion=2), acl

    with ensemble(w.cell.path("ensemble"), out) as servers:
        addresses = servers.servers.split(",")
        for i, address in enumerate(addresses):
            with client(address) as zk:
                assert i > 0 or nodes_of(zk) == expected
                assert zk.get("/private") == expected["/private"][:2]
                assert sorted(zk.get_children("/zookeeper")) == ["config", "quota"]
                path = zk.create("/blocks/block-", ephemeral=True, sequence=True)
                assert path == f"/blocks/block-{7 + i:010}" and zk.exists(path).czxid > last_zxid
        leader = servers.leader()
        servers.kill_member(leader)
        servers.reap_member(leader)
        servers.start_member(leader)
        wait_for("the ensemble", servers.is_ready, STARTS_WITHIN_S)
        with client(addresses[leader]) as zk:
            assert zk.create("/blocks/block-", sequence=True) == f"/blocks/block-{10:010}"


@case
def refusals(w: World) -> None:
    """an unreadable node, a change between the passes and existing data leave no snapshot"""
    w.root, out = next(roots), w.cell.path("refused")
    with w.gateway() as g, client(g.address) as zk:
        zk.create("/private", b"p", [make_digest_acl("ann", "secret", all=True)])
        assert reasons(ended(export(g.address, out), 1, "refused")) == {"/private": "unreadable"}
        zk.delete("/private")
        with Gate(g.address) as gate:
            p = export("--timeout", "10m", f"127.0.0.1:{gate.port}", out)
            wait_for("the second pass", lambda: gate.accepted == 2, PATIENCE_S)
            zk.delete(zk.create("/block-", sequence=True))
            gate.passable.set()
            assert reasons(ended(p, 75, "changed")) == {"/": "changed"}
        assert os.listdir(out) == []
        ended(export(g.address, out), 0, "exported")
        assert "already exists" in ended(export(g.address, out), 1, "failed")["message"]
        assert "cannot write" in ended(export(g.address, w.file("file", "")), 1, "failed")["said"]
        for words in [], [g.address], ["nowhere", out], ["--what", g.address, out]:
            p = export(*words)
            assert "see --help" in p.communicate(timeout=PATIENCE_S)[1] and p.returncode == 64
    with open(f"{TOP}/daemon/chubbyd-export-zookeeper.8", encoding="utf-8") as f:
        assert set(re.findall(r"Fl -([a-z-]+)", f.read())) == set(
            re.findall(r"(?m)^  --([a-z-]+)", export("--help").communicate()[0]))
