"""Debian's Patroni, unchanged, with two PostgreSQL servers and two gateways."""
import contextlib
import glob
import json
import os
import pwd
import signal
import subprocess
import tempfile
import urllib.request

from lib import cases, ports
from lib.cases import case
from lib.cell import CHUBBYD, DIRECT, Cell, wait_for
from lib.gateway import Gateway
from lib.zookeeper import ZooKeeper

MASTERS = cases.option("masters", 2, nightly=10)
GATEWAYS = cases.option("gateways", 1, nightly=5)
PATIENCE_S = 150
# A leader demotes itself when it has not reached ZooKeeper for `retry_timeout`.
TIMES = {"ttl": 24, "loop_wait": 2, "retry_timeout": 11}
LEASE_MS = 1500
SCOPE = "/service/shop"
INITDB = max(glob.glob("/usr/lib/postgresql/*/bin/initdb"), default=None)

try:
    import psutil
    import psycopg2
    from kazoo.client import KazooClient
    from kazoo.exceptions import NoNodeError
    from kazoo.retry import KazooRetry
except ImportError as missing:
    cases.exit_skipped("patroni", cases.Missing(f"{missing.name} is not installed"))

cases.side_by_side(2)


class Member:
    """One Patroni with its PostgreSQL. Both have only this directory, and loopback."""

    def __init__(self, name, room, port):
        self.name, self.port, self.api = name, port, f"127.0.0.1:{port + 100}"
        self.room = os.path.join(room, name)
        self.patroni = None
        self.user = {}
        os.mkdir(self.room)
        if os.getuid() == 0:  # PostgreSQL refuses to run as root.
            nobody = pwd.getpwnam("nobody")
            os.chown(self.room, nobody.pw_uid, nobody.pw_gid)
            self.user = {"user": nobody.pw_uid, "group": nobody.pw_gid, "extra_groups": []}

    def start(self, hosts):
        at = f"127.0.0.1:{self.port}"
        settings = {
            "scope": os.path.basename(SCOPE), "name": self.name,
            "zookeeper": {"hosts": hosts},
            "restapi": {"listen": self.api, "connect_address": self.api},
            "watchdog": {"mode": "off"},
            "bootstrap": {"dcs": TIMES, "initdb": ["no-sync", "no-locale", {"auth": "trust"}]},
            "postgresql": {
                "listen": at, "connect_address": at, "data_dir": f"{self.room}/data",
                "bin_dir": os.path.dirname(INITDB),
                "pgpass": f"{self.room}/pgpass",
                "authentication": {"superuser": {"username": "postgres", "password": "s"},
                                   "replication": {"username": "copier", "password": "r"}},
                "basebackup": ["no-sync", {"checkpoint": "fast"}],
                "parameters": {"unix_socket_directories": self.room, "fsync": "off",
                               "shared_buffers": "8MB", "dynamic_shared_memory_type": "mmap"}}}
        with open(f"{self.room}/patroni.yml", "w", encoding="utf-8") as f:
            json.dump(settings, f)
            os.fchmod(f.fileno(), 0o644)
        with open(f"{self.room}/log", "ab") as log:
            self.patroni = subprocess.Popen(
                ["/usr/bin/patroni", "patroni.yml"], cwd=self.room, stdin=subprocess.DEVNULL,
                stdout=log, stderr=log, env={"PATH": "/usr/bin:/bin", "HOME": self.room},
                **self.user)

    def die(self):
        """PostgreSQL gets SIGQUIT, which is as sudden as SIGKILL, and leaves no shared memory."""
        if self.patroni:
            self.patroni.kill()
            self.patroni.wait()
        self.patroni = None
        with contextlib.suppress(FileNotFoundError, ValueError, psutil.NoSuchProcess):
            with open(f"{self.room}/data/postmaster.pid", encoding="ascii") as f:
                postmaster = psutil.Process(int(f.readline()))
            postmaster.send_signal(signal.SIGQUIT)
            postmaster.wait(PATIENCE_S)

    def log(self):
        with contextlib.suppress(FileNotFoundError), open(f"{self.room}/log", "rb") as f:
            return f.read().decode(errors="replace")
        return ""

    def ask(self, path, body=None, method=None):
        """Returns the answer of Patroni's HTTP port, or None."""
        request = urllib.request.Request(f"http://{self.api}{path}", method=method,
                                         data=body and json.dumps(body).encode())
        try:
            with DIRECT.open(request, timeout=PATIENCE_S) as answer:
                return answer.read().decode()
        except OSError:
            return None

    def state(self):
        return json.loads(self.ask("/patroni") or "{}")

    def connect(self):
        db = psycopg2.connect(host="127.0.0.1", port=self.port, user="postgres", dbname="postgres")
        db.autocommit = True
        return db

    def has_rows(self, count):
        try:
            with contextlib.closing(self.connect()) as db:
                return run(db, "SELECT count(*) FROM orders") == count
        except psycopg2.Error:
            return False

    def peers(self):
        return {f"{c.raddr.ip}:{c.raddr.port}"
                for c in psutil.Process(self.patroni.pid).connections() if c.raddr}


def run(db, statement):
    with db.cursor() as cursor:
        cursor.execute(statement)
        return cursor.fetchone()[0] if cursor.description else None


class Cluster:
    """Two members, and a client of ZooKeeper that looks at their nodes."""

    def __init__(self, room, base):
        self.members = [Member(name, room, base + i) for i, name in enumerate(("ann", "bob"), 1)]
        self.zk, self.db, self.leader, self.rows = None, None, None, 0

    def start(self, *hosts):
        self.zk = KazooClient(",".join(hosts), timeout=40,
                              connection_retry=KazooRetry(max_tries=-1, max_delay=0.5),
                              command_retry=KazooRetry(max_tries=-1, max_delay=0.5,
                                                       deadline=PATIENCE_S))
        self.zk.start(PATIENCE_S)
        for m in self.members:
            m.start(list(hosts))

    def node(self, name):
        try:
            return self.zk.retry(self.zk.get, f"{SCOPE}/{name}")
        except NoNodeError:
            return b"", None

    def await_leader(self, *candidates):
        """Connects to the one that leads. That connection does not survive a demotion."""
        def leader():
            return next((m for m in candidates if self.node("leader")[0] == m.name.encode() and
                         m.ask("/primary")), None)
        self.leader = wait_for("a leader", leader, PATIENCE_S, 0.3)
        self.db = self.leader.connect()
        wait_for("its promotion", lambda: not run(self.db, "SELECT pg_is_in_recovery()"),
                 PATIENCE_S, 0.3)
        run(self.db, "CREATE TABLE IF NOT EXISTS orders (n int)")

    def follower(self):
        return next(m for m in self.members if m is not self.leader)

    def timeline(self):
        return int(run(self.db, "SELECT pg_walfile_name(pg_current_wal_lsn())")[:8], 16)

    def write(self):
        """Adds a row, and waits until each member that runs has it."""
        run(self.db, "INSERT INTO orders VALUES (1)")
        self.rows += 1
        for m in self.members:
            wait_for(f"the row at {m.name}", lambda: not m.patroni or m.has_rows(self.rows),
                     PATIENCE_S, 0.3)

    def goes_on(self):
        """Writes, and waits until the leader has published that position in its node `status`."""
        self.write()
        position = run(self.db, "SELECT pg_current_wal_flush_lsn() - '0/0'")
        wait_for("the leader to publish its position",
                 lambda: json.loads(self.node("status")[0] or "{}").get("optime", 0) >= position,
                 PATIENCE_S, 0.3)

    def leave(self):
        self.zk.stop()
        self.zk.close()


@contextlib.contextmanager
def patroni():
    cases.needs("patroni")
    if not INITDB:
        raise cases.Missing("postgresql is not installed")
    base = ports.free_base(2)
    with tempfile.TemporaryDirectory(prefix="chubby-patroni-") as room:
        os.chmod(room, 0o755)
        cluster = Cluster(room, base)
        try:
            yield cluster
        except BaseException:
            for m in cluster.members:
                print(f"-- {m.name}", *m.log().splitlines()[-40:], sep="\n")
            raise
        finally:
            for m in cluster.members:
                m.die()
            if cluster.zk:
                cluster.leave()
            ports.release_base(base)


@case
def keeps_its_leader():
    """the leader stays through killed masters and gateways, and is replaced when it dies"""
    with Cell(3, lease_ms=LEASE_MS) as c, Gateway(c) as one, Gateway(c) as two, patroni() as p:
        p.start(one.address, two.address)
        p.await_leader(*p.members)
        p.goes_on()
        before = p.node("leader"), p.timeline()
        for i in range(max(MASTERS, GATEWAYS)):
            if i < MASTERS:
                c.fail_over()
                p.goes_on()
            if i < GATEWAYS:
                used = wait_for("the leader's gateway", lambda: next(
                    (g for g in (one, two) if g.address in p.leader.peers()), None))
                used.kill()
                p.goes_on()
                used.start()
            # The Stat has the session, and the zxid at which the node was made.
            assert (p.node("leader"), p.timeline()) == before
        assert "demot" not in p.leader.log().lower()

        heir = p.follower()
        p.leader.die()
        p.await_leader(heir)
        p.goes_on()
        assert p.timeline() == before[1] + 1


@case
def moves_from_zookeeper():
    """a cluster moves over by the steps of the manual while PostgreSQL runs, and switches over"""
    with Cell(3, lease_ms=LEASE_MS) as c, Gateway(c) as g, patroni() as p:
        with ZooKeeper() as z:
            p.start(z.address)
            p.await_leader(*p.members)
            p.goes_on()
            leader, timeline = p.leader, p.timeline()
            settings = {"pause": True, "maximum_lag_on_failover": 7654321}
            assert leader.ask("/config", settings, "PATCH")
            for m in p.members:
                wait_for("the pause", lambda: m.state().get("pause"), PATIENCE_S, 0.3)
            for m in p.members:
                m.patroni.terminate()
            for m in p.members:
                m.patroni.wait(PATIENCE_S)
            system, (config, stat) = p.node("initialize")[0], p.node("config")
            p.leave()
            subprocess.run([CHUBBYD, "import-zookeeper", "--quiet", z.address], env=c.env,
                           stdout=subprocess.DEVNULL, check=True, timeout=PATIENCE_S)

        p.start(g.address)
        assert p.node("initialize")[0] == system and p.node("config")[0] == config
        assert p.node("config")[1].version == stat.version > 0
        wait_for("the leader", lambda: p.node("leader")[0] == leader.name.encode(), PATIENCE_S, 0.3)
        resumed = wait_for("the resume", lambda: leader.ask("/config", {"pause": None}, "PATCH"),
                           PATIENCE_S, 0.3)
        assert json.loads(resumed)["maximum_lag_on_failover"] == 7654321
        for m in p.members:
            wait_for("the end of the pause", lambda: m.state().get("state") == "running" and
                     not m.state().get("pause"), PATIENCE_S, 0.3)
        p.goes_on()  # on the connection from before the move
        assert p.timeline() == timeline

        heir = p.follower()
        wait_for("the switchover", lambda: p.node("leader")[0] == heir.name.encode() or leader.ask(
            "/switchover", {"leader": leader.name, "candidate": heir.name}), PATIENCE_S, 1)
        p.await_leader(heir)
        p.goes_on()
        assert p.timeline() == timeline + 1
