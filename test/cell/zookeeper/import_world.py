"""What the cases of import_test.py share: the source, the cell, and relays in front of them."""
import contextlib
import itertools
import json
import subprocess
import threading

from kazoo.client import KazooClient
from kazoo.security import OPEN_ACL_UNSAFE, make_digest_acl_credential

from lib import cases, ports
from lib.cell import CHUBBYD, wait_for
from lib.gateway import Gateway
from lib.relay import Relay
from lib.zookeeper import JAR, ZooKeeper

NODES = cases.option("nodes", 1200)
PATIENCE_S = 120 + NODES / 500
SUPER = "root:all"
SUPER_DIGEST = make_digest_acl_credential(*SUPER.split(":"))
# The class path of Debian's ZooKeeper lacks these parts of Netty, which TLS needs.
NETTY = [f"/usr/share/java/netty-{part}.jar"
         for part in ("codec", "resolver", "transport-native-unix-common")]
roots = (f"/ls/local/root{i}" for i in itertools.count())


def self_signed(path):
    """Writes a key and a certificate for localhost into one file."""
    cases.needs("openssl")
    with open(path, "wb") as f:
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                        "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=localhost", "-addext",
                        "subjectAltName=DNS:localhost", "-keyout", "-"],
                       check=True, stdout=f, stderr=subprocess.DEVNULL)
    return path


@contextlib.contextmanager
def secured(cell, properties):
    """Yields a ZooKeeper that has a SASL user, a TLS port, and room for large nodes."""
    pem, base = self_signed(cell.path("source.pem")), ports.free_base(1)
    with open(cell.path("jaas.conf"), "w", encoding="utf-8") as jaas:
        jaas.write("Server { org.apache.zookeeper.server.auth.DigestLoginModule required "
                   'user_kafka="secret"; };')
    z = ZooKeeper([*properties, f"ssl.keyStore.location={pem}", f"ssl.trustStore.location={pem}",
                   "ssl.hostnameVerification=false",
                   "serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory",
                   f"-Djava.security.auth.login.config={jaas.name}", "-Djute.maxbuffer=8000000"],
                  jars=":".join([JAR, *NETTY]),
                  settings=[f"secureClientPort={base + 1}", "secureClientPortAddress=127.0.0.1"])
    z.tls_port = base + 1
    try:
        with z:
            yield z
    finally:
        ports.release_base(base)


@contextlib.contextmanager
def client(address):
    zk = KazooClient(address, timeout=40, auth_data=[("digest", SUPER)])
    zk.start(PATIENCE_S)
    try:
        yield zk
    finally:
        zk.stop()
        zk.close()


def paths_of(zk):
    """Returns all paths outside /zookeeper, each parent before its children."""
    found, level = [], ["/"]
    while level:
        found += level
        listings = [(p, zk.get_children_async(p)) for p in level]
        level = [path for p, names in listings for name in names.get()
                 if (path := f"{p.rstrip('/')}/{name}") != "/zookeeper"]
    return found


def nodes_of(zk):
    """Returns the contents, the Stat and the ACL of each node."""
    asked = [(p, zk.get_async(p), zk.get_acls_async(p)) for p in paths_of(zk)]
    return {p: (*contents.get(), acl.get()[0]) for p, contents, acl in asked}


def without_zxids(nodes):
    return {p: (contents, stat._replace(czxid=0, mzxid=0, pzxid=0), acl)
            for p, (contents, stat, acl) in nodes.items()}


def in_batches(zk, operation, paths, *more):
    for first in range(0, len(paths), 1000):
        t = zk.transaction()
        for path in paths[first:first + 1000]:
            getattr(t, operation)(path, *more)
        assert not any(isinstance(r, Exception) for r in t.commit())


class World:
    def __init__(self, cell, source, zk):
        self.cell, self.source, self.zk = cell, source, zk
        self.root = None

    def anew(self, *paths):
        """Leaves only these nodes in the source, and chooses a new root."""
        self.zk.set_acls("/", OPEN_ACL_UNSAFE)
        in_batches(self.zk, "delete", paths_of(self.zk)[:0:-1])
        for path in paths:
            self.zk.create(path, path.encode())
        self.root = next(roots)

    def file(self, name, text, encoding="utf-8"):
        with open(self.cell.path(name), "w", encoding=encoding) as f:
            f.write(text)
        return f.name

    def start(self, *words, cell=None):
        command = [CHUBBYD, "import-zookeeper", "--zookeeper-root", self.root, *words]
        return subprocess.Popen(command, env=(cell or self.cell).env, stdout=subprocess.PIPE,
                                stderr=subprocess.PIPE, text=True)

    def run(self, status, outcome, *words):
        return ended(self.start("--json", *words), status, outcome)

    def has_root(self):
        return self.cell.chubby("stat", self.root, check=False).returncode == 0

    def names(self, path=""):
        return self.cell.chubby("ls", self.root + path).stdout.replace("/", "").split()

    def gateway(self, cell=None):
        settings = self.file("gateway.conf", f"[gateway]\nsuper-digest = {SUPER_DIGEST}\n"
                             "max-frame-bytes = 4194304\n")
        return Gateway(cell or self.cell, "--config", settings, "--zookeeper-root", self.root)

    def assert_copied(self, cell=None):
        with self.gateway(cell) as g, client(g.address) as copy:
            assert without_zxids(nodes_of(copy)) == without_zxids(nodes_of(self.zk))
            assert not copy.exists("/zookeeper/import")

    def assert_undone(self):
        assert self.names() == ["zookeeper"] and "import" not in self.names("/zookeeper")

    @contextlib.contextmanager
    def held(self, subtree=""):
        """Yields an import that has written all nodes, and checks the source when it is let go."""
        with Gate(self.source.address) as gate:
            p = self.start("--json", "--timeout", "10m", f"127.0.0.1:{gate.port}{subtree}")
            wait_for("the second pass", lambda: gate.accepted == 2 or p.poll() is not None,
                     PATIENCE_S)
            assert p.poll() is None, p.communicate()
            p.let_go = gate.passable.set
            try:
                yield p
            finally:
                gate.passable.set()


class Gate(Relay):
    """Holds every connection after the first."""

    def __init__(self, address):
        self.passable = threading.Event()
        super().__init__(port_of(address))

    def connect(self, peer):
        if self.accepted > 1:
            self.passable.wait()
        super().connect(peer)


def port_of(address):
    return int(address.rpartition(":")[2])


def ended(p, status, outcome):
    """Returns the JSON of the import, with its standard error as "said"."""
    out, err = p.communicate(timeout=PATIENCE_S)
    assert p.returncode == status and json.loads(out)["outcome"] == outcome, (p, out, err)
    return dict(json.loads(out), said=err)


def reasons(result):
    for r in result["refusals"]:
        assert f"{r['path']}: {r['message']}" in result["said"], result
    return {r["path"]: r["reason"] for r in result["refusals"]}


class Trap(Relay):
    """Stands before a replica. All traps lose answers as soon as a request has the next bait."""

    def __init__(self, to, traps, baits):
        self.traps, self.baits = traps, baits
        super().__init__(to)

    def carry(self, a, b, generation, there, link):
        super().carry(Tapped(a, self.look) if there else a, b, generation, there, link)

    def look(self, data):
        if self.baits and self.baits[0] in data:
            for trap in self.traps:
                trap.deaf = True


class Tapped:
    """A socket that shows what it receives, each piece with the end of the one before."""

    def __init__(self, connection, look):
        self.connection, self.look, self.tail = connection, look, b""

    def recv(self, size):
        data = self.connection.recv(size)
        self.look(self.tail + data)
        self.tail = (self.tail + data)[-32:]
        return data
