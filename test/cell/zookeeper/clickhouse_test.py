"""ClickHouse, which has a client of its own in C++, replicates a table through gateways."""
import os
import subprocess
import urllib.error

from lib import cases, ports
from lib.cases import case
from lib.cell import DIRECT, Cell, wait_for
from lib.gateway import Gateway

SERVER = "/usr/sbin/clickhouse-server"
# The file is also that of the users. Nothing is taken from /etc.
SETTINGS = """<yandex>
<logger><level>information</level><log>{room}/log</log></logger>
<path>{room}/</path><mark_cache_size>5368709120</mark_cache_size>
<listen_host>127.0.0.1</listen_host><http_port>{port}</http_port><tcp_port>{tcp_port}</tcp_port>
<interserver_http_host>127.0.0.1</interserver_http_host>
<interserver_http_port>{peer_port}</interserver_http_port>
<zookeeper>{nodes}</zookeeper>
<profiles><default/></profiles><quotas><default/></quotas>
<users><default><password/><profile>default</profile><quota>default</quota>
<networks><ip>127.0.0.1</ip></networks></default></users>
</yandex>"""


class Replica:
    def __init__(self, room, port, gateways):
        self.port = port
        nodes = "".join("<node><host>{}</host><port>{}</port></node>".format(*g.address.split(":"))
                        for g in gateways)
        os.mkdir(room)
        with open(f"{room}/config.xml", "w", encoding="utf-8") as f:
            f.write(SETTINGS.format(room=room, port=port, peer_port=port + 100, tcp_port=port + 200,
                                    nodes=nodes))
        subprocess.Popen([SERVER, f"--config-file={room}/config.xml"], cwd=room,
                         stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def ask(self, query):
        """Repeats the query until it works. ClickHouse takes a new session after each lost
        connection, and stores a repeated block only once."""
        trouble = []

        def answer():
            try:
                with DIRECT.open(f"http://127.0.0.1:{self.port}/", query.encode(), 60) as r:
                    return [r.read().decode().split()]
            except OSError as e:
                trouble[:] = [e.read() if isinstance(e, urllib.error.HTTPError) else e]
                return None
        return wait_for((query, trouble), answer, 120)[0]


@case
def replicated_table():
    """two replicas get each row once, and change their table, while gateways and the
    master are killed"""
    if not os.path.exists(SERVER):
        raise cases.Skipped("clickhouse-server is not installed; only Debian 12 has it")
    with Cell(3) as c, Gateway(c) as first, Gateway(c) as second:
        base = ports.free_base(2)
        replicas = [Replica(c.path(f"clickhouse-{i}"), base + i, (first, second)) for i in (1, 2)]
        for i, replica in enumerate(replicas):
            replica.ask("CREATE TABLE t (n UInt32) "
                        f"ENGINE = ReplicatedMergeTree('/t', 'r{i}') ORDER BY n "
                        "SETTINGS zookeeper_session_expiration_check_period = 1")
        # Version 18.16 misses new columns once it has lost a connection, also at ZooKeeper.
        replicas[1].ask("ALTER TABLE t ADD COLUMN more String")
        rows = []

        def assert_both_have_rows():
            wanted = [str(n) for n in rows]
            for replica in replicas:
                wait_for("all rows", lambda: replica.ask("SELECT n FROM t ORDER BY n") == wanted,
                         120)

        for fault in first.kill, first.start, second.kill, second.start, c.fail_over:
            fault()
            for n in range(len(rows), len(rows) + 10):
                for replica in replicas:
                    replica.ask(f"INSERT INTO t (n) VALUES ({n})")
                rows.append(n)
            assert_both_have_rows()
        replicas[0].ask("ALTER TABLE t DELETE WHERE n % 2 = 1")
        rows = rows[::2]
        assert_both_have_rows()
        assert replicas[0].ask("SELECT count() FROM t WHERE more = ''") == [str(len(rows))]
        for replica in replicas:
            replica.ask("DROP TABLE t")
        assert "t" not in c.chubby("ls", "/ls/local/zookeeper").stdout.replace("/", " ").split()
