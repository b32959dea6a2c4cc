"""Kafka, Pulsar's metadata store, Dubbo and Solr use three gateways while the master is killed."""
import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import tempfile
import urllib.request

from lib import cases, java, java_programs, ports
from lib.cases import case
from lib.cell import DIRECT, Cell, wait_for
from lib.gateway import Gateway

PROGRAMS = pathlib.Path(__file__).resolve().parent / "programs"
SOLR = "apache-solr=9.10.1"
FRAME_BYTES = 4 << 20
JAAS = """Client { org.apache.zookeeper.server.auth.DigestLoginModule required
    username="kafka" password="secret"; };"""


class Ensemble(contextlib.ExitStack):
    """A cell, three gateways, and a directory and ports for the program."""

    def __enter__(self):
        self.room = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory()))
        self.port = ports.free_base(2) + 1
        self.callback(ports.release_base, self.port - 1)
        return self

    def start(self, *flags):
        self.cell = self.enter_context(Cell(3))
        self.gateways = [self.enter_context(Gateway(self.cell, *flags)) for _ in range(3)]
        self.addresses = ",".join(g.address for g in self.gateways)

    def spawn(self, *command, **how):
        log = self.room / "output"
        with log.open("ab") as output:
            process = subprocess.Popen(command, cwd=self.room, stdin=subprocess.DEVNULL,
                                       stdout=output, stderr=output, **how)

        @self.push
        def stop(failure, *_):
            process.kill()
            process.wait(cases.HANG_S)
            if failure:
                print(log.read_text(errors="replace")[-6000:])
        return process

    def run(self, name, *options):
        """Runs programs/NAME/Main.java, and kills a master whenever it asks for that."""
        process = self.spawn(
            *java_programs.launcher(PROGRAMS / name, PROGRAMS / "Trial.java"), "-ea:...",
            f"-Duser.home={self.room}", f"-Dgateways={self.addresses}", f"-Dport={self.port}",
            *options, "Main")
        request, kills = self.room / "kill-master", 0
        while True:
            wait_for(name, lambda: request.exists() or process.poll() is not None, 600)
            if not request.exists():
                break
            self.cell.fail_over()
            request.unlink()
            kills += 1
        assert process.returncode == 0 and kills > 0, (process.returncode, kills)


@case
def kafka():
    """brokers authenticate with SASL and protect their znodes; the controller outlives a master"""
    with Ensemble() as e:
        (e.room / "jaas").write_text(JAAS)
        (e.room / "users").touch(0o600)
        (e.room / "users").write_text("kafka = secret\n")
        e.start("--sasl-users", str(e.room / "users"))
        e.run("kafka", "-Djava.security.auth.login.config=jaas")
        attempt = e.gateways[0].kazoo().transaction()
        attempt.set_data("/kafka/brokers/topics/orders", b"")
        assert [type(result).__name__ for result in attempt.commit()] == ["NoAuthError"]


@case
def pulsar():
    """12 MB of batched writes and reads, their notifications, and a leader election"""
    with Ensemble() as e:
        # Pulsar's scripts raise jute.maxbuffer for ZooKeeper too, because batches exceed 1 MB.
        e.start("--max-frame-bytes", str(FRAME_BYTES))
        e.run("pulsar", "-Djute.maxbuffer=10485760")


@case
def dubbo():
    """a consumer finds a provider that registered with the previous master"""
    with Ensemble() as e:
        e.start()
        e.run("dubbo")


def installed_solr():
    home = pathlib.Path(java.ROOM, SOLR.replace("=", "-"))
    if not (home / "bin/solr").exists():
        cases.needs("micromamba")
        subprocess.run(["micromamba", "create", "-q", "-y", "-p", home, "--override-channels",
                        "-c", "conda-forge", "--no-deps", SOLR], check=True)
    return home


@case
def solr():
    """a configuration with a 2 MB file, a collection, and a green ZooKeeper status page"""
    home = installed_solr()
    with Ensemble() as e:
        def ask(path, body=None):
            request = urllib.request.Request(
                f"http://127.0.0.1:{e.port}/solr/{path}", body and json.dumps(body).encode(),
                {"Content-Type": "application/json"})
            with DIRECT.open(request, timeout=300) as answer:
                return json.load(answer)

        def is_green():
            with contextlib.suppress(OSError):
                return ask("admin/zookeeper/status")["zkStatus"]["status"] == "green"
            return False

        e.start("--max-frame-bytes", str(FRAME_BYTES))
        options = f"-XX:TieredStopAtLevel=1 -Djute.maxbuffer={FRAME_BYTES}"
        env = dict(os.environ, SOLR_PID_DIR=e.room, SOLR_LOGS_DIR=e.room, SOLR_HOST="127.0.0.1",
                   SOLR_OPTS=options, SOLR_TOOL_OPTS=options, STOP_PORT=str(e.port + 1))
        shutil.copytree(next(home.glob("**/configsets/_default/conf")), e.room / "conf")
        (e.room / "conf/synonyms.txt").write_text(
            "".join(f"product{i},article{i}\n" for i in range(85000)))
        assert e.spawn(home / "bin/solr", "zk", "upconfig", "-n", "shop", "-d", e.room / "conf",
                       "-z", e.addresses, env=env).wait(300) == 0
        e.spawn(home / "bin/solr", "start", "-f", "-c", "--force", "-p", str(e.port),
                "--solr-home", e.room, "-z", e.addresses, env=env)
        wait_for("a green status page", is_green, 300, 1)
        e.cell.fail_over()
        ask("admin/collections?action=CREATE&name=shop&numShards=1&collection.configName=shop")
        e.cell.fail_over()
        ask("shop/update?commit=true", [{"id": "1", "name_t": "product84999"}])
        assert ask("shop/select?q=name_t:article84999")["response"]["numFound"] == 1
        wait_for("a green status page", is_green, 60, 1)
