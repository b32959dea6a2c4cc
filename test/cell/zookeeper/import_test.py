"""`chubbyd import-zookeeper` with a real ZooKeeper as its source. The cases share the source and
the cell, and each has a root of its own."""
import contextlib
import glob
import os
import re
import signal
import socket
import struct
import subprocess

from lib import cases
from lib.cases import case
from lib.cell import CHUBBYD, TOP, Cell, wait_for
from lib.relay import Relay
from lib.zookeeper import ZooKeeper

try:
    from kazoo.protocol.serialization import Create
    from kazoo.security import ACL, OPEN_ACL_UNSAFE, READ_ACL_UNSAFE, Id, make_digest_acl
except ImportError:
    cases.exit_skipped("import", cases.Missing("python3-kazoo is not installed"))
from import_world import (NODES, PATIENCE_S, SUPER, SUPER_DIGEST, Gate, Trap, World, client, ended,
                          in_batches, nodes_of, port_of, reasons, roots, secured, self_signed,
                          without_zxids)


@cases.share
@contextlib.contextmanager
def world():
    properties = [f"DigestAuthenticationProvider.superDigest={SUPER_DIGEST}",
                  "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
                  "extendedTypesEnabled=true"]
    with Cell(3) as c, secured(c, properties) as z, client(z.address) as zk:
        yield World(c, z, zk)


def create_special(zk, path, opcode, flags, tail=b""):
    """Makes a kind of node that kazoo does not know."""
    class Special(Create):
        type = opcode

        def serialize(self):
            return super().serialize() + tail
    result = zk.handler.async_result()
    zk._call(Special(path, b"", OPEN_ACL_UNSAFE, flags), result)
    result.get()


@case
def copies(w):
    """each node has its contents, Stat and ACL, and numbered children go on; the source stays"""
    w.anew("/app", "/app/queue", "/app/a name, é and 漢字", "/many", "/zookeeperx")
    zk, ann = w.zk, make_digest_acl("ann", "secret", all=True)
    zk.create("/app/null", None)
    zk.create("/app/empty", b"")
    zk.create("/app/large", os.urandom(1024000))
    zk.create("/app/large/too", os.urandom(3 << 20))
    zk.create("/app/private", b"p", [ann, ACL(1, Id("ip", "10.1.2.3"))])
    zk.create("/app/private/closed", b"c", READ_ACL_UNSAFE)
    zk.create("/app/private/closed/child", b"")
    zk.create("/" + "n" * 8191)
    zk.ensure_path("/d" * 130)
    create_special(zk, "/app/container", 19, 4)
    create_special(zk, "/app/mortal", 21, 5, struct.pack("!q", 3600000))
    for _ in range(7):
        zk.set("/app", os.urandom(3))
        zk.delete(zk.create("/app/queue/job-", sequence=True))
    zk.create("/app/queue/job-", sequence=True)
    zk.set("/", b"top")
    for path in "/", "/app/queue":
        zk.set_acls(path, [ann, ACL(5, Id("world", "anyone"))])
    in_batches(zk, "create", [f"/many/{i}" for i in range(min(NODES // 100, 1000))])
    in_batches(zk, "create", [f"/many/{i % min(NODES // 100, 1000)}/{i}" for i in range(NODES)],
               b"x" * 100)
    before = nodes_of(zk)
    words = ["--digest-file", w.file("digests", "bob:other\r\n\n \t\n  # readers\r  ann:secret"),
             w.source.address]

    assert w.run(0, "fits", "--dry-run", *words)["nodes"] == len(before) and not w.has_root()
    p = w.start(*words)
    out, err = p.communicate(timeout=PATIENCE_S)
    assert p.returncode == 0 and out.startswith(f"imported {len(before)} nodes"), (out, err)
    assert "writing the nodes" in err and "ephemeral" not in err, err
    assert nodes_of(zk) == before
    with w.gateway() as g, client(g.address) as copy:
        after = nodes_of(copy)
        assert without_zxids(after) == without_zxids(before)
        assert after["/app/null"][0] is None and after["/app/empty"][0] == b""
        assert min(stat.czxid for _, stat, _ in after.values()) > zk.last_zxid
        in_order = [before[p][1].czxid for p in sorted(after, key=lambda p: after[p][1].czxid)]
        assert in_order == sorted(in_order)
        for prefix in "/app/queue/job-", "/top-", "/app/empty/":
            assert copy.create(prefix, sequence=True) == zk.create(prefix, sequence=True)

    assert "--zookeeper-root" in w.run(1, "not_empty", *words)["said"]
    w.run(0, "no_remains", "--remove-remains")
    assert "app" in w.names()


@case
def does_not_fit(w):
    """all nodes that do not fit are named in one run, and nothing is written"""
    w.anew("/fine")
    zk, ann = w.zk, make_digest_acl("ann", "secret", all=True)
    expected = {"/" + "n" * 2047: "path"}  # The report shows only the start of a long path.
    zk.ensure_path("/" + "n" * 8192 + "/below")
    zk.create("/large", bytes((4 << 20) + 1))
    acls = {"/sasl": [*OPEN_ACL_UNSAFE, ACL(31, Id("sasl", "kafka"))],
            "/range": [*OPEN_ACL_UNSAFE, ACL(31, Id("ip", "010.0.0.0/8"))],
            "/crowd": OPEN_ACL_UNSAFE + [make_digest_acl(f"u{i}", "p", True) for i in range(30)],
            "/private": [ann], "/hidden": [ann, *READ_ACL_UNSAFE],
            "/blind": [ACL(16, Id("world", "anyone"))]}
    for path, acl in acls.items():
        zk.create(path, b"", acl)
    zk.create("/" + "e" * 9000, ephemeral=True)
    zk.create("/fine/private", b"", [ann], ephemeral=True)
    expected |= {"/large": "contents", "/range": "acl",
                 "/crowd": "acl", "/private": "unreadable", "/hidden": "unreadable",
                 "/blind": "unreadable"}

    result = w.run(1, "does_not_fit", w.source.address)
    assert reasons(result) == expected and result["ephemeral_nodes"] == 2, result
    assert "sasl:kafka" not in result["said"] and "ip:010.0.0.0/8" in result["said"]
    for saved in (SUPER, "utf-8-sig"), (f"# the administrator\r\n{SUPER}\r\n", "utf-16"):
        digests = w.file("digests", *saved)
        result = w.run(1, "does_not_fit", "--digest-file", digests, w.source.address)
        assert reasons(result) == {p: r for p, r in expected.items() if r != "unreadable"}
    in_batches(zk, "create", [f"/fine/{i:08192}" for i in range(200)])
    result = w.run(1, "does_not_fit", "--dry-run", w.source.address)
    assert len(result["refusals"]) == 100 and result["refused_nodes"] == len(expected) + 200
    assert not w.has_root()


@case
def changes(w):
    """each kind of change in the source undoes the import; a client that only comes or goes not"""
    w.anew("/written", "/deleted", "/anew", "/acl", "/parent", "/counted", "/same")
    zk = w.zk
    with w.gateway() as g:
        with client(g.address) as copy:
            copy.set("/", b"mine")
            before = nodes_of(copy)
        with w.held() as p:
            wait_for("the gateway to refuse clients", lambda: g.page("/healthz")[0] != 200)
            zk.set("/written", b"/written")
            zk.delete("/deleted")
            zk.delete("/anew")
            zk.create("/anew", b"/anew")
            zk.set_acls("/acl", OPEN_ACL_UNSAFE)
            zk.create("/parent/new")
            zk.delete(zk.create("/counted/lock-", ephemeral=True, sequence=True))
            p.let_go()
            result = ended(p, 75, "changed")
        assert set(reasons(result)) == {"/", "/written", "/deleted", "/anew", "/acl", "/parent",
                                        "/counted"} and not result["remains"], result
        wait_for("the gateway to serve", lambda: g.page("/healthz")[0] == 200)
        with client(g.address) as copy:
            assert without_zxids(nodes_of(copy)) == without_zxids(before)

    with contextlib.ExitStack() as stack:
        stack.enter_context(client(w.source.address)).create("/same/member", ephemeral=True)
        with w.held() as p:
            stack.close()
            with client(w.source.address) as health_check:
                health_check.exists("/")
            p.let_go()
            result = ended(p, 0, "imported")
    assert result["ephemeral_nodes"] == 1 and "1 ephemeral node is left out" in result["said"]
    w.assert_copied()


@case
def subtree(w):
    """one subtree is copied with its ancestors, while the rest changes and would not fit"""
    w.anew("/apps", "/apps/a", "/apps/a/x", "/apps/ab", "/" + "n" * 9000)
    w.zk.set_acls("/apps", READ_ACL_UNSAFE)
    w.zk.create("/member", ephemeral=True)
    for path in "/apps/none", "/member":
        assert reasons(w.run(1, "does_not_fit", w.source.address + path)) == {path: "missing"}
    with w.held("/apps/a") as p:
        w.zk.create("/apps/a/y")
        p.let_go()
        assert reasons(ended(p, 75, "changed")) == {"/apps/a": "changed"}
    with w.held("/apps/a") as p:
        w.zk.create("/apps/b")
        w.zk.set("/", b"changed")
        p.let_go()
        assert ended(p, 0, "imported")["ephemeral_nodes"] == 0
    with w.gateway() as g, client(g.address) as copy:
        source, copied = without_zxids(nodes_of(w.zk)), without_zxids(nodes_of(copy))
    assert copied.pop("/") and copied.pop("/apps")[2] == READ_ACL_UNSAFE
    assert copied == {path: source[path] for path in ("/apps/a", "/apps/a/x", "/apps/a/y")}


@case
def tls_and_sasl(w):
    """the import verifies the source's certificate and name, and authenticates in both ways"""
    w.anew()
    w.zk.create("/kafka", os.urandom(500000), [ACL(31, Id("sasl", "kafka"))])
    at, own = f"localhost:{w.source.tls_port}", w.cell.path("source.pem")
    tls = ["--source-cert", own, "--source-key", own, "--source-ca"]
    assert reasons(w.run(1, "does_not_fit", *tls, own, at)) == {"/kafka": "unreadable"}
    for words in ([self_signed(w.cell.path("stranger.pem")), at],
                  [own, at.replace("localhost", "127.0.0.1")]):
        assert "not trusted" in w.run(77, "failed", *tls, *words)["message"]
    assert "password" in w.run(77, "failed", "--sasl-file", w.file("user", "kafka = wrong\n"),
                               w.source.address)["message"]
    w.run(0, "imported", "--sasl-file", w.file("user", "kafka = secret\n"), *tls, own, at)
    w.assert_copied()


@case
def signals(w):
    """SIGINT and SIGTERM undo the import, also of a directory that exceeds one message"""
    w.anew("/a", "/a/b")
    in_batches(w.zk, "create", [f"/a/{i:08000}" for i in range(300)])
    for number in signal.SIGINT, signal.SIGTERM:
        with w.held() as p:
            assert w.names() == ["a", "zookeeper"]
            p.send_signal(number)
            assert not ended(p, -number, "interrupted")["remains"]
        w.assert_undone()


@case
def killed_or_second(w):
    """a second import gives up while the first lives, and removes the remains of a killed one"""
    w.anew("/a", "/a/b", "/c", "/gone")
    # The listings of these two directories do not fit into one answer.
    many = [f"/{parent}/{i:0255}" for parent in ("c", "gone") for i in range(2100)]
    in_batches(w.zk, "create", many)
    repeated, cleaned = w.root, next(roots)
    with w.held() as p:
        p.kill()
    w.root = cleaned
    with w.held() as p:
        p.kill()
    in_batches(w.zk, "delete", [*many, "/gone"])
    assert w.run(0, "fits", "--dry-run", w.source.address)["remains"]
    # The next three run side by side, since each must wait for a lease.
    cleaning = w.start("--json", "--remove-remains")
    w.root = repeated
    repeating = w.start("--json", w.source.address)
    w.root = next(roots)
    with w.held() as first:
        w.run(75, "busy", w.source.address)
        third = w.start("--json", w.source.address)
        wait_for("the third to wait", lambda: "waiting" in third.stderr.readline())
        first.let_go()
        ended(first, 0, "imported")
    if third.wait(PATIENCE_S) == 75:
        raise cases.Late("the first import has ended late")
    ended(third, 1, "not_empty")
    w.assert_copied()

    for p in cleaning, repeating:
        if p.wait(PATIENCE_S) == 75:
            raise cases.Late("the cell has ended the guest of a killed import late")
    ended(cleaning, 0, "removed")
    w.root = cleaned
    w.assert_undone()
    ended(repeating, 0, "imported")
    w.root = repeated
    w.assert_copied()


@case
def lost_answers(w):
    """a killed master, or a restart of the whole cell, after a change was applied does no harm"""
    w.anew()
    # Each node needs a change of its own. The bait is at its end, since the rest of a request may
    # wait for the replica's flow control.
    for name in "one", "two", "three", "four":
        w.zk.create(f"/{name}", bytes(600000) + b"bait " + name.encode())
    w.zk.set("/", b"bait last")
    traps, baits = [], []
    c = Cell(3, forwarded=True, addresses=lambda i: (f"127.0.0.1:{traps[i - 1].port}", None))
    with contextlib.ExitStack() as stack:
        traps += [stack.enter_context(Trap(c.base + i, traps, baits)) for i in (1, 2, 3)]
        stack.enter_context(c)
        others = c.metrics(1)["nodes"] + 2  # with the root, and /zookeeper

        def lose(nodes, fault):
            """The change that leaves so many nodes of the import is applied, and not answered."""
            wait_for("the change", lambda: traps[0].deaf and all(
                c.metrics(i)["nodes"] == others + nodes for i in (1, 2, 3)))
            fault()
            baits.pop(0)
            for trap in traps:
                trap.mend()

        def kill_master():
            master = next(i for i in (1, 2, 3) if c.metrics(i)["is_master"])
            c.kill(master)
            c.start(master)

        def restart():
            c.stop(1, 2, 3)
            c.start(1, 2, 3)

        def start():
            return w.start("--json", "--timeout", "2m", w.source.address, cell=c)

        baits += [b"bait two"]
        p = start()
        lose(2 + 2, lambda: p.send_signal(signal.SIGINT))
        assert not ended(p, -signal.SIGINT, "interrupted")["remains"]
        wait_for("the cell to be empty", lambda: c.metrics(1)["nodes"] == others)

        baits += [b"bait one", b"bait three", b"bait last"]
        p = start()
        lose(2 + 1, kill_master)
        lose(2 + 3, restart)
        lose(4, restart)
        ended(p, 0, "imported")
        w.assert_copied(c)


@case
def failing_source(w):
    """the import goes on at the next server, and undoes its work when none answers"""
    w.anew("/a")
    in_batches(w.zk, "create", [f"/a/{i}" for i in range(300)])
    with socket.socket() as closed, Relay(port_of(w.source.address), cut=20000) as relay:
        closed.bind(("127.0.0.1", 0))
        w.run(0, "imported", f"127.0.0.1:{closed.getsockname()[1]},localhost:{relay.port}")
        assert relay.cut == 0
    w.assert_copied()

    w.root = next(roots)
    with Gate(w.source.address) as gate:
        p = w.start("--json", "--timeout", "4s", f"127.0.0.1:{gate.port}")
        result = ended(p, 69, "failed")
        gate.passable.set()
    if "checking" not in result["said"] or result["remains"]:
        raise cases.Late("the import has given up too early")
    assert f"127.0.0.1:{gate.port}: it does not answer" in result["message"], result
    w.assert_undone()


@case
def wrong_calls(w):
    """wrong options, a server that is no ZooKeeper, no cell, and a user's own node as the root"""
    w.anew("/a")
    at = w.source.address
    for words in ([], [at, at], ["nowhere"], [f"{at}/a/"], [f"{at},"], [",".join([at] * 17)],
                  [f"{at}/zookeeper"], ["--source-cert", "x", at],
                  ["--source-ca", w.file("ca", "text"), at],
                  ["--sasl-file", w.file("users", "a = b\nc = d\n"), at],
                  ["--timeout", "0", at], ["--what", at], ["--remove-remains", at],
                  ["--zookeeper-root", "/ls/local", at], ["--zookeeper-root", "x", at],
                  ["--digest-file", w.cell.path("missing"), at],
                  ["--digest-file", w.file("digests", "a:b\npassword\n"), at],
                  ["--digest-file", w.file("large", "a:b\n" * 20000), at]):
        p = w.start(*words)
        out, err = p.communicate(timeout=PATIENCE_S)
        assert (p.returncode, out) == (64, "") and "see --help" in err, (words, err)
    with open(f"{TOP}/daemon/chubbyd-import-zookeeper.8", encoding="utf-8") as f:
        assert set(re.findall(r"Fl -([a-z-]+)", f.read())) == set(
            re.findall(r"(?m)^  --([a-z-]+)", w.start("--help").communicate()[0]))

    with socket.create_server(("127.0.0.1", 0)) as web:
        web.settimeout(PATIENCE_S)
        p = w.start("--json", f"127.0.0.1:{web.getsockname()[1]}")
        with web.accept()[0] as peer:
            peer.sendall(b"HTTP/1.1 400 Bad Request\r\n\r\n")
            assert "ZooKeeper's protocol" in ended(p, 1, "failed")["message"]
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        nobody = f"127.0.0.1:{closed.getsockname()[1]}"
        assert nobody in w.run(69, "failed", "--servers", nobody, "--timeout", "1s", at)["message"]
    w.cell.chubby("mkdir", w.root)
    assert "--zookeeper-root" in w.run(1, "failed", at)["message"] and not w.names()
    w.root += "/missing/root"
    w.run(2, "failed", at)


@case
def dry_run_checks_room(w):
    """a dry run predicts whether the nodes fit into a quota, and checks the capacity"""
    w.anew("/a")
    in_batches(w.zk, "create", [f"/a/{i}" for i in range(100)], bytes(20000))
    with Cell(1) as c:
        def dry_run(status, outcome):
            return ended(w.start("--json", "--dry-run", w.source.address, cell=c), status, outcome)

        with w.gateway(c):
            pass
        c.chubby("quota", w.root, "--nodes", "103")  # The gateway has created three nodes.
        assert "chubby quota" in dry_run(1, "does_not_fit")["message"]
        c.chubby("quota", w.root, "--nodes", "104", "--size", "1M")
        assert w.root in dry_run(1, "does_not_fit")["message"]
        c.chubby("quota", w.root, "--size", "3M")
        assert "cannot check" not in dry_run(0, "fits")["said"]
        c.chubby("capacity", "--size", "2M")
        assert "chubby capacity" in dry_run(1, "does_not_fit")["message"]


@case
def dry_run_of_live_source(w):
    """a dry run accepts a node that is written all the time"""
    w.anew("/offset")
    p = w.start("--json", "--dry-run", w.source.address)
    while p.poll() is None:
        for write in [w.zk.set_async("/offset", b"1") for _ in range(50)]:
            write.get()
    assert ended(p, 0, "fits")["nodes"] == 2


@case
def served_root(w):
    """by default the import uses the gateways' root, and warns if that has nodes already"""
    w.anew("/app")
    with Cell(1) as c, w.gateway(c):
        def run():
            return ended(subprocess.Popen(
                [CHUBBYD, "import-zookeeper", "--json", w.source.address], env=c.env, text=True,
                stdout=subprocess.PIPE, stderr=subprocess.PIPE), 0, "imported")

        assert run()["root"] == w.root and c.chubby("cat", f"{w.root}/app").stdout == "/app"
        second = run()
        assert second["root"] == "/ls/local/zookeeper" and w.root in second["said"], second


@case
def zxid_ahead(w):
    """a source whose zxid is above the cell's revision is refused"""
    w.root = next(roots)
    with ZooKeeper() as z:
        z.stop()
        # ZooKeeper takes its zxid from the name of its newest snapshot.
        snapshot, = glob.glob(f"{z.server.directory}/data-0/version-2/snapshot.*")
        os.rename(snapshot, f"{os.path.dirname(snapshot)}/snapshot.{1 << 60:x}")
        z.start()
        result = w.run(1, "does_not_fit", z.address)
    assert result["zxid"] > 1 << 60 and "above the cell's revision" in result["message"], result
    assert not w.has_root()
