"""The Java library: its own tests, its fence, and the programs of its manual.

The conformance suite and the tests of shards have a row for it too.
"""
import contextlib
import os
import re
import subprocess
import sys
import tempfile

from lib import cases, java, ports, tutorial
from lib import cell as cells
from lib.cases import case, long_case, nightly_case

sys.path.insert(0, f"{cells.TOP}/test/cell/fencing")
from fences import install_older, storages  # noqa: E402

SOURCES = f"{cells.TOP}/libchubby/java"
ONLY = cases.option("only", "")  # one JUnit test, as CLASS#METHOD
START_S = 3 * cases.HANG_S  # A JVM needs long to start on a busy machine.


class Postgresql(storages.Postgresql):
    """The drivers for Java need a port."""

    port = 0

    def url(self):
        return f"postgresql://postgres@127.0.0.1:{self.port}/postgres"

    def jdbc(self):
        return f"jdbc:postgresql://127.0.0.1:{self.port}/postgres?user=postgres"

    def commands(self):
        prepare, server = super().commands()
        return [prepare, server + ["-p", str(self.port), "-c", "listen_addresses=127.0.0.1"]]


class Mariadb(storages.Mariadb):
    port = 0

    def jdbc(self):
        return f"jdbc:mariadb://127.0.0.1:{self.port}/demo?user=root&sslMode=disable"

    def commands(self):
        prepare, server = super().commands()
        server.remove("--skip-networking")
        return [prepare, server + [f"--port={self.port}", "--bind-address=127.0.0.1"]]


class Sqlite(storages.Sqlite):
    def jdbc(self):
        return f"jdbc:{self.url()}"


@contextlib.contextmanager
def database(kind, install=storages.Storage.install):
    with tempfile.TemporaryDirectory(prefix="chubby-java-") as room:
        db, base = kind(room, cells.CHUBBY), ports.free_base(ports.PER_BASE)
        db.port = base + 1
        try:
            with storages.server(db):
                install(db)
                yield db
        except storages.Missing as e:
            raise cases.Missing(str(e)) from None
        finally:
            ports.release_base(base)


def run(words, **how):
    r = subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                       errors="replace", timeout=600, check=False, **how)
    assert r.returncode == 0, r.stdout[-12000:]
    return r.stdout


def junit(module):
    env = {name: value for name, value in os.environ.items() if not name.startswith("CHUBBY_")}
    selection = (["--select-method", f"chubby.{ONLY}"] if ONLY else
                 ["--scan-class-path", java.class_path(module)[0]])
    said = run([*java.command("org.junit.platform.console.ConsoleLauncher", module), "execute",
                "--fail-if-no-tests", "--disable-banner", "--disable-ansi-colors",
                "--details-theme=ascii", *selection],
               cwd=f"{SOURCES}/{module}", env=dict(env, CHUBBYD=cells.CHUBBYD, CHUBBY=cells.CHUBBY,
                                                   CHUBBY_CELLS="", LC_ALL="C.UTF-8"))
    print(*re.findall(r"bytes for .*|\d+ tests successful", said), sep="\n")


@case
def client():
    """the tests of the client pass; the compiler and doclint have found nothing"""
    cases.needs("openssl")
    junit("client")


@case
def shedlock():
    """the tests of the provider for ShedLock pass"""
    junit("shedlock")


@case
def style():
    """Checkstyle finds nothing"""
    with java.alone():
        java.maven(cells.TOP, f"{java.ROOM}/style", "-N", "checkstyle:check")


def check_take(postgresql, *others):
    postgresql.create()
    with cells.Cell(1) as c:
        run([*java.command("chubby.programs.TakeCheck"), postgresql.jdbc(),
             *(db.jdbc() for db in others)], env=dict(c.env, CHUBBY_TIMEOUT=str(START_S)))


@case
def fences():
    """each database refuses an old token with StaleTokenException, and nothing else with it;
    take() evicts a paused holder in PostgreSQL, and refuses the other databases"""
    with database(Postgresql) as a, database(Mariadb) as b, database(Sqlite) as c:
        run([*java.command("chubby.programs.FenceCheck"), f"jdbc:sqlite:{c.room}/no-fence.db",
             a.jdbc(), b.jdbc(), c.jdbc()])
        check_take(a, b, c)


@nightly_case
def older_fence():
    """take() also evicts with a fence that has no take_fence"""
    with database(Postgresql, install_older) as db:
        check_take(db)


@case
def paused_leader():
    """the fence rejects the write of the paused leader in docs/tutorial.md"""
    jars = java.class_path()[1:]
    with java.alone() if cases.LONG else contextlib.nullcontext():
        tutorial.follow("Java", None if cases.LONG else jars, CHUBBY_TIMEOUT=str(START_S),
                        JAVA_TOOL_OPTIONS=" ".join(java.FLAGS))


@long_case
def spring():
    """two Spring programs with @SchedulerLock run a job once in each period, through a killed
    master"""
    command = java.command("chubby.shedlock.SpringJob", "shedlock")
    with cells.Cell(3, lease_ms=1000) as c:
        def lines():
            with open(c.path("runs"), encoding="utf-8") as f:
                return f.read().split()

        def periods():
            return [int(line) for line in lines() if line != "ready"]

        def wait_for_runs():
            count = len(periods()) + 3
            cells.wait_for("three runs", lambda: len(periods()) >= count, START_S)

        with open(c.path("runs"), "ab") as runs:
            programs = [subprocess.Popen(command, env=c.env, stdout=runs) for _ in range(2)]
        cells.wait_for("both programs", lambda: lines().count("ready") == 2, START_S)
        wait_for_runs()
        c.fail_over()
        wait_for_runs()
        seen = periods()
        assert len(set(seen)) == len(seen), cases.violated(f"a job ran twice in a period: {seen}")
        assert seen == list(range(seen[0], seen[0] + len(seen))), seen
        assert [program.poll() for program in programs] == [None, None]
