"""Our jars work in applications that use Spring Boot and ShedLock."""
import functools
import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import zipfile

from lib import cases, java
from lib import cell as cells
from lib.cases import case

BOOT = "4.2.1"
# Only a version that differs from our default shows whose choice Maven keeps.
SHEDLOCKS = "7.0.0", "7.12.0"
FILES = f"{cells.TOP}/test/java/spring"
PAGE = pathlib.Path(cells.TOP, "docs/spring.md").read_text(encoding="utf-8")
DEPENDENCIES = "org.apache.maven.plugins:maven-dependency-plugin:3.11.0"
START_S = 6 * cases.HANG_S


def run(words, **how):
    r = subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                       errors="replace", timeout=600, check=False, **how)
    assert r.returncode == 0, r.stdout[-12000:]
    return r.stdout


@functools.cache
def jars():
    """Returns the class path of an application: our two jars, and Spring Boot's starters."""
    listing = pathlib.Path(java.ROOM, "spring-boot-starters")
    with java.alone():
        java.maven(cells.TOP, java.ROOM, "-f", FILES, f"-Dboot.version={BOOT}",
                   "dependency:build-classpath", f"-Dmdep.outputFile={listing}")
        starters = listing.read_text(encoding="utf-8").strip().split(":")
    return [java.class_path("spring-boot")[1], java.class_path()[1], *starters]


def command(paths, *words):
    return ["java", *java.FLAGS, "-cp", ":".join(paths), *words]


def compile_in(directory, paths, *sources):
    run(["javac", *(f"-J{flag}" for flag in java.FLAGS), "-proc:none", "-cp", ":".join(paths),
         "-d", ".", *sources], cwd=directory)


@case
def contract():
    """the tests of the registry and the auto-configuration pass with Spring Boot's starters"""
    tests, *others = java.class_path("spring-boot")
    junit = [jar for jar in others if re.match("junit|opentest4j", os.path.basename(jar))]
    env = {name: value for name, value in os.environ.items() if not name.startswith("CHUBBY_")}
    said = run(command([tests, *jars(), *junit], "org.junit.platform.console.ConsoleLauncher",
                       "execute", "--fail-if-no-tests", "--disable-ansi-colors",
                       "--scan-class-path", tests),
               env=dict(env, CHUBBYD=cells.CHUBBYD, CHUBBY=cells.CHUBBY, CHUBBY_CELLS=""))
    print(*re.findall(r"\d+ tests successful", said))


@case
def documented_versions():
    """the manual names the versions that this file tests"""
    boot, oldest, newest = (version.rpartition(".")[0] for version in (BOOT, *SHEDLOCKS))
    assert f"tested with Spring Boot {boot}, and with ShedLock {oldest} and {newest}." in PAGE


@case
def shedlock_versions():
    """Maven keeps the application's ShedLock beside our provider, and a job runs with it"""
    for version in SHEDLOCKS:
        listing = pathlib.Path(java.ROOM, f"shedlock-{version}")
        with tempfile.TemporaryDirectory() as top, java.alone():
            shutil.copytree(f"{cells.TOP}/libchubby/java", f"{top}/libchubby/java",
                            ignore=shutil.ignore_patterns("src", "target"))
            shutil.copytree(f"{FILES}/shedlock", f"{top}/libchubby/java/app")
            parent = pathlib.Path(top, "libchubby/java/pom.xml")
            parent.write_text(parent.read_text("utf-8").replace(
                "</modules>", "<module>app</module></modules>"), "utf-8")
            ours = re.search("<version>(.*)</version>", parent.read_text("utf-8"))[1]
            java.maven(top, top, f"-Down.shedlock={version}", f"-Down.chubby={ours}", "-pl", "app",
                       "-am", f"{DEPENDENCIES}:tree", f"-DoutputFile={listing}")
            assert f"shedlock-core:jar:{version}:" in listing.read_text("utf-8")
            for name in "core", "spring":
                java.maven(top, top, "-N", f"{DEPENDENCIES}:copy",
                           f"-Dartifact=net.javacrumbs.shedlock:shedlock-{name}:{version}",
                           f"-DoutputDirectory={listing}.d")
        paths = [*java.class_path("shedlock")[:2], f"{listing}.d/*", *jars()]
        with cells.Cell(1) as c, subprocess.Popen(
                command(paths, "chubby.shedlock.SpringJob"),
                env=dict(c.env, CHUBBY_TIMEOUT=str(START_S)), stdout=subprocess.PIPE,
                text=True) as job:
            has_run = any(line.strip().isdigit() for line in job.stdout)
            job.kill()
            assert has_run and c.chubby("ls", "/ls/local/shedlock").stdout


@case
def ahead_of_time():
    """an application that Spring has processed ahead of time has the health indicator"""
    paths = [".", "classes", "resources", *jars()]
    with cells.Cell(1) as c:
        room = pathlib.Path(c.path("application"))
        room.mkdir()
        compile_in(room, paths, f"{FILES}/Processed.java")
        run(command(paths, "org.springframework.boot.SpringApplicationAotProcessor",
                    "shop.Processed", "sources", "resources", "classes", "shop", "app"), cwd=room)
        compile_in(room, paths, *(room / "sources").rglob("*.java"))
        said = run(command(paths, "-Dspring.aot.enabled=true", "-Dchubby.health.timeout=60s",
                           "shop.Processed"),
                   cwd=room, env=dict(c.env, CHUBBY_TIMEOUT=str(START_S)))
        assert "AOT-processed" in said and "chubby is UP" in said, said


@case
def documented_properties():
    """the manual lists exactly the properties that the jar describes to IDEs"""
    with zipfile.ZipFile(java.class_path("spring-boot")[1]) as jar:
        metadata = json.loads(jar.read("META-INF/spring-configuration-metadata.json"))
    names = {entry["name"] for entry in metadata["properties"]} | {"chubby.enabled"}
    section = PAGE.partition("\n## Properties\n")[2].partition("\n## ")[0]
    assert names == set(re.findall(r"(?m)^\| `(chubby\.\S+)`", section)), names


def follow_manual(has_own_bean):
    shop, bean = re.findall(r"(?s)```java\n(.*?)```", PAGE)
    properties = re.search(r"(?s)```properties\n(.*?)```", PAGE).group(1)
    if has_own_bean:
        shop = shop.replace("import", "import chubby.ChubbyClient;\nimport", 1)
        shop = shop.replace("@Bean", bean + "@Bean")
    paths = jars()
    with cells.Cell(1) as c:
        room = pathlib.Path(c.path("application"))
        room.mkdir()
        (room / "Shop.java").write_text(shop, encoding="utf-8")
        (room / "application.properties").write_text(
            re.sub("servers=.*", f"servers={c.servers}", properties), encoding="utf-8")
        compile_in(room, paths, "Shop.java", f"{FILES}/Typed.java")
        env = dict(c.env, CHUBBY_TIMEOUT=str(START_S))
        del env["CHUBBY_SERVERS"]
        said = run(command([".", *paths], "shop.Shop"), cwd=room, env=env)
        assert f"(v{BOOT})" in said and re.search(r"fencing token \d+", said), said
        assert "DistributedLock works" in said, said
        assert c.chubby("ls", "/ls/local/orders" if has_own_bean else "/ls/local/shop").stdout == ""


@case
def manual():
    """the examples of docs/spring.md run as printed"""
    follow_manual(has_own_bean=True)
    if cases.LONG:
        follow_manual(has_own_bean=False)


@case
def without_optional_starters():
    """the client needs neither Actuator nor Spring Integration, and uses the table of cells even
    though Spring binds CHUBBY_SERVERS to a property"""
    optional = "actuator|health|metrics|micrometer-(core|jakarta)|integration|spring-tx"
    paths = [jar for jar in jars() if not re.search(optional, os.path.basename(jar))]
    with cells.Cell(1, tls=False) as home, cells.Cell(1, name="far", tls=False) as far:
        table = pathlib.Path(home.path("cells"))
        table.write_text(f"[far]\nservers = {far.servers}\n", encoding="utf-8")
        run(command([java.class_path("spring-boot")[0], *paths], "chubby.spring.ClientOnly",
                    "/ls/far/file"),
            env=dict(home.env, CHUBBY_CELLS=str(table), CHUBBY_TIMEOUT=str(START_S)))
        assert far.chubby("cat", "/ls/far/file").stdout == "x"


class Application:
    """Runs ManyKeys.java."""

    def __init__(self, c, name):
        self.log = pathlib.Path(c.path(f"holds-{name}"))
        self.output = pathlib.Path(c.path(f"output-{name}"))
        self.rounds = 0
        with self.output.open("wb") as output:
            # These flags make System.gc() remove all garbage, so that a leak is not masked.
            self.process = subprocess.Popen(
                command([java.class_path("spring-boot")[0], *jars()], "-Xmx96m",
                        "-XX:MarkSweepDeadRatio=0", "-XX:SoftRefLRUPolicyMSPerMB=0",
                        "-Dchubby.lease=60s", "chubby.spring.ManyKeys", str(self.log)),
                env=dict(c.env, CHUBBY_TIMEOUT=str(START_S)), stdin=subprocess.PIPE,
                stdout=output, stderr=output, text=True)

    def lock_keys(self, first, end):
        self.rounds += 1
        print(first, end, file=self.process.stdin, flush=True)

    def heaps(self):
        said = self.output.read_text(encoding="utf-8", errors="replace")
        assert self.process.poll() is None, said[-8000:]
        return [int(size) for size in re.findall(r"heap (\d+)\n", said)]

    def is_idle(self):
        return len(self.heaps()) == self.rounds

    def finish(self):
        """Returns the key, start, end and token of each hold."""
        self.process.stdin.close()
        assert self.process.wait(START_S) == 0
        return [tuple(map(int, line.split()))
                for line in self.log.read_text(encoding="utf-8").splitlines()]


def lock_through_failover(c, applications, first, end):
    # Holding one key ensures that neither application finishes before the master is killed.
    blocker = c.hold_lock(f"/ls/local/spring-locks/order%2F{first}", "--ephemeral",
                          "--lock-delay", "0")
    sizes = {a: a.log.stat().st_size for a in applications}
    for application in applications:
        application.lock_keys(first, end)
    cells.wait_for("the first holds", lambda: all(
        a.log.stat().st_size > size for a, size in sizes.items()), START_S)
    c.fail_over()
    blocker.terminate()
    cells.wait_for("all keys", lambda: all(a.is_idle() for a in applications), 600)


@cases.nightly_case
def many_keys():
    """two applications lock the same keys while masters are killed: holds do not overlap, no node
    remains, and the heaps do not grow"""
    bounds = range(0, 100_001, 10_000) if cases.LONG else (0, 500, 2500)
    with cells.Cell(3, lease_ms=1000) as c:
        c.chubby("mkdir", "/ls/local/spring-locks")
        applications = [Application(c, name) for name in ("a", "b")]
        cells.wait_for("both applications", lambda: all(
            a.is_idle() and a.log.exists() for a in applications), START_S)
        for first, end in zip(bounds, bounds[1:]):
            lock_through_failover(c, applications, first, end)
        # The sessions are still open, so their end cannot hide a leaked handle.
        cells.wait_for("no node", lambda: not c.chubby("ls", "/ls/local/spring-locks").stdout)
        holds = []
        for application in applications:
            heaps = application.heaps()
            print("live heap in KiB:", *(size // 1024 for size in heaps))
            assert heaps[-1] - heaps[0] < 512 * 1024, heaps
            own = application.finish()
            assert {hold[0] for hold in own} == set(range(-3, bounds[-1]))
            holds += own
        holds.sort()
        for earlier, later in zip(holds, holds[1:]):
            if earlier[0] == later[0]:
                assert earlier[2] <= later[1] and earlier[3] < later[3], \
                    cases.violated((earlier, later))
        print(f"{len(holds)} holds of {bounds[-1]} keys, {len(bounds) - 1} masters killed")
