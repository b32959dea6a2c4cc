"""The Java client's jar works inside other applications, and does not disturb them.

Each application in hosts/ takes a lock over TLS and over a Unix socket.
"""
import contextlib
import functools
import os
import re
import subprocess
import tempfile
import urllib.request
import zipfile
from pathlib import Path
from xml.etree import ElementTree

from lib import cases, java, ports
from lib import cell as cells
from lib.cases import case

HOSTS = Path(cells.TOP, "test/java/hosts")
OUTPUT = Path(java.ROOM, "hosts")
START_S = 3 * cases.HANG_S  # A JVM needs long to start on a busy machine.


def jar():
    return java.class_path()[1]


def run(*words, **how):
    r = subprocess.run(words, capture_output=True, text=True, errors="replace", timeout=300,
                       check=False, **how)
    assert r.returncode == 0, r.stdout[-4000:] + r.stderr[-8000:]
    return r.stdout.splitlines()


@functools.lru_cache(maxsize=None)
def application():
    """Builds all hosts, and returns the path that holds App and the client."""
    client = jar()
    with java.alone():
        run("javac", *(f"-J{flag}" for flag in java.FLAGS), "-p", client, "-d", OUTPUT / "app",
            *HOSTS.glob("app/*.java"))
        run("jar", "-cf", OUTPUT / "app.jar", "-C", OUTPUT / "app", ".")
        java.maven(cells.TOP, str(OUTPUT), "-f", str(HOSTS), f"-Dchubby.jar={client}", "package",
                   "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:build-classpath",
                   "-Dmdep.outputFile=${project.build.directory}/classpath")
    return f"{OUTPUT}/app.jar:{client}"


def check_host(*words, own_calls=0, module="null"):
    with tempfile.TemporaryDirectory(prefix="chubby-java-") as room, \
            cells.Cell(1, ["--listen-unix", f"{room}/socket"], tls=True,
                       lease_ms=cells.DEFAULTS) as c:
        addresses = [c.env["CHUBBY_SERVERS"], f"unix:{room}/socket"]
        said = run("java", *java.FLAGS, *words, *addresses,
                   env=dict(c.env, CHUBBY_TIMEOUT=str(START_S)))
    expected = {*(f"{a} held: true" for a in addresses), "native TLS: true", f"module: {module}"}
    assert expected <= set(said) and said.count("own call: true") == own_calls, said


def check_beside(host, program, *options):
    ours = application()
    theirs = (OUTPUT / host / "classpath").read_text("utf-8").strip()
    check_host(*options, "-cp", f"{ours}:{theirs}", HOSTS / program, own_calls=2)


@contextlib.contextmanager
def etcd():
    cases.needs("etcd")
    base = ports.free_base(ports.PER_BASE)
    url, peer = (f"http://127.0.0.1:{base + offset}" for offset in (1, 2))

    def is_healthy():
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with contextlib.suppress(OSError), opener.open(f"{url}/health", timeout=5) as reply:
            return b"true" in reply.read()
        return False

    with tempfile.TemporaryDirectory(prefix="chubby-etcd-") as room, subprocess.Popen(
            ["etcd", "--data-dir", room, "--logger=zap", "--log-level=error", "--unsafe-no-fsync",
             "--listen-client-urls", url, "--advertise-client-urls", url,
             "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
             "--initial-cluster", f"default={peer}"]) as server:
        try:
            cells.wait_for("etcd", is_healthy, START_S)
            yield url
        finally:
            server.kill()
            ports.release_base(base)


@case
def contents():
    """no file in the jar can collide with an application's, and the licenses are included"""
    ours = re.compile(r"chubby/|META-INF/(MANIFEST\.MF|(maven/|services/|native/(lib)?)?chubby)")
    with zipfile.ZipFile(jar()) as archive:
        names = [name for name in archive.namelist() if not name.endswith("/")]
        foreign = [name for name in names if not ours.match(name)]
        assert not foreign, foreign[:20]
        notice = archive.read("META-INF/chubby-client/NOTICE.txt").decode()
    cited = {f"META-INF/chubby-client/{name}" for name in re.findall(r"\S+\.txt", notice)}
    assert cited and cited <= set(names), cited
    libraries = set(re.findall(r"chubby/internal/(?:io|com/google)/(\w+)/", "\n".join(names)))
    assert libraries == {"grpc", "perfmark", "protobuf", "gson", "common", "thirdparty"}, \
        f"the jar now contains {libraries}: update NOTICE.txt and this list"


@case
def sources_and_license():
    """each module has a source jar, and both of its jars contain the license"""
    for module in "client", "shedlock", "spring-boot":
        binary = Path(java.class_path(module)[1])
        sources = binary.parent / "sources" / f"{binary.stem}-sources.jar"
        for file in binary, sources:
            with zipfile.ZipFile(file) as archive:
                text = archive.read(f"META-INF/chubby-{module}/LICENSE")
            assert text == Path(cells.TOP, "LICENSE").read_bytes(), file
        top = Path(cells.TOP, "libchubby/java", module, "src/main/java")
        expected = {str(path.relative_to(top)) for path in top.rglob("*.java")}
        with zipfile.ZipFile(sources) as archive:
            assert expected and expected <= set(archive.namelist()), sources


@case
def declared_license():
    """the POM of each module inherits the license from a parent that a repository can resolve"""
    top = Path(cells.TOP, "libchubby/java")
    parent = ElementTree.parse(top / "pom.xml")
    assert parent.findtext("{*}licenses/{*}license/{*}name") == "Apache-2.0"
    parents = [[ElementTree.parse(pom).findtext(f"{{*}}parent/{{*}}{field}")
                for field in ("groupId", "artifactId")] for pom in top.glob("*/pom.xml")]
    assert parents == [["chubby", "chubby-parent"]] * 4, parents


@case
def no_dependencies():
    """the build leaves one jar, and a module of the same build inherits nothing else from it"""
    assert list(Path(jar()).parent.glob("*.jar")) == [Path(jar())]
    needed = java.class_path("shedlock")[2:]
    assert any(os.path.samefile(path, jar()) for path in needed), needed
    assert not [path for path in needed for group in java.BUNDLED if group in path], needed


@case
def old_grpc():
    """the client and the application's own calls work beside grpc-netty 1.68"""
    check_beside("grpc-old", "GrpcHost.java")


@case
def new_grpc():
    """the client and the application's own calls work beside the newest gRPC and protobuf"""
    check_beside("grpc-new", "GrpcHost.java")


@case
def jetcd():
    """the client works beside jetcd, which continues to read and write in etcd"""
    with etcd() as url:
        check_beside("jetcd", "JetcdHost.java", f"-Detcd={url}")


@case
def shaded():
    """the client works in a jar that the shade plugin has built without merging service files"""
    application()
    check_host("-cp", OUTPUT / "shaded.jar", "app.App")


@case
def module_path():
    """the client works as the module `chubby`"""
    check_host("-p", application(), "-m", "app/app.App", module="chubby")
