"""The client for Go, apart from the conformance suite and the tests of shards."""
import contextlib
import os
import re
import shutil
import subprocess
import sys
import tempfile

from lib import cell as cells
from lib import go, tutorial
from lib.cases import case, long_case

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.append(os.path.join(cells.TOP, "test", "cell", "fencing"))
import fences  # noqa: E402

STATICCHECK = "honnef.co/go/tools/cmd/staticcheck@v0.8.2"
NEWEST_GRPC = "google.golang.org/grpc@v1.85.0"


def manual(language):
    with open(f"{go.MODULE}/README.md", encoding="utf-8") as f:
        return re.search(f"```{language}\n(.*?)```", f.read(), re.S)[1]


def write_leader(directory):
    assert manual("go").partition("func main")[2].count("\n") <= 20
    with open(f"{directory}/main.go", "w", encoding="utf-8") as f:
        f.write(manual("go"))


def postgresql_url(database):
    return f"host={database.room} user=postgres dbname=postgres sslmode=disable"


def assert_leads(program, database):
    """The program counts behind the fence, and again after its lead was revoked."""
    def token():
        return database.run("SELECT coalesce(max(token), 0) FROM chubby.fences")[0][0]

    def value():
        return database.run("SELECT value FROM number")[0][0]

    with cells.Cell(replicas=1) as c:
        leader = subprocess.Popen([program], env=dict(c.env, DATABASE_URL=postgresql_url(database)))
        first = cells.wait_for("a token", token)
        assert c.chubby("leader", "/ls/local/counter").stdout == "my-address\n"
        c.chubby("revoke", "--yes", "/ls/local/counter")
        cells.wait_for("a newer token", lambda: token() > first)
        before = value()
        cells.wait_for("further counts", lambda: value() > before)
        leader.kill()
        leader.wait()


@contextlib.contextmanager
def fenced(kind):
    with fences.started(kind) as database:
        database.install()
        yield database


@case
def generated():
    """the generated code is that of today's protocol"""
    go.run("./generate", "--check")


@case
def vet():
    """gofmt and go vet find nothing"""
    go.driver()
    assert go.run("gofmt", "-l", ".", HERE) == ""
    go.run("go", "vet", "./...")


@case
def own_tests():
    """the module's tests pass on real cells, under the race detector"""
    go.driver()
    said = go.run("go", "test", "-count=1", "-vet=off", "-v", "-parallel=4", ".")
    print(*re.findall(r"\d+ locks take.*", said))


@case
def sockets():
    """a client goes by its user only if it names sockets alone, and else by its certificate"""
    with cells.Cell(replicas=1, tls=True, by_hand=True, started=False) as c:
        c.start(1, options=("--listen-unix", c.path("socket")))
        c.settle()
        names, socket = [], "unix:" + c.path("socket")
        for servers in socket, f"{socket},{c.servers}", c.servers:
            with subprocess.Popen(go.driver(), stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                  env=dict(c.env, CHUBBY_SERVERS=servers, LEASE_MS="60000"),
                                  text=True) as driver:
                print("lock a /ls/local/job", file=driver.stdin, flush=True)
                assert "granted" in driver.stdout.readline() + driver.stdout.readline()
                said = c.chubby("who", "--json", "/ls/local/job").stdout
                names += re.findall(r'"principal": *"(.*?)"', said)
        assert len(names) == 3 and names[0] != names[1] == names[2], names


@case
def databases():
    """each database refuses a stale token, and the leader of the manual counts behind the fence"""
    go.driver()
    with fenced("postgresql") as pg, fenced("mariadb") as maria, fenced("sqlite") as lite, \
            tempfile.TemporaryDirectory() as directory:
        go.run("go", "test", "-count=1", "-vet=off", "-tags=libsqlite3", ".", cwd=f"{HERE}/user",
               DSN_postgres=postgresql_url(pg), DSN_mysql=f"root@unix({maria.socket})/demo",
               DSN_sqlite3=f"{lite.room}/demo.db")
        pg.run("DELETE FROM chubby.fences")
        write_leader(directory)
        go.run("go", "build", "-o", directory, f"{directory}/main.go", cwd=f"{HERE}/user")
        assert_leads(f"{directory}/main", pg)


@case
def paused_leader():
    """the fence rejects the write of the paused leader in docs/tutorial.md"""
    go.driver()
    tutorial.follow("Go", GOWORK="off", GOFLAGS="-race -buildvcs=false")


@case
def staticcheck():
    """staticcheck finds nothing"""
    go.run("go", "install", STATICCHECK, GOFLAGS="", GOBIN=go.OUTPUT)
    go.run(f"{go.OUTPUT}/staticcheck", "./...")


@long_case
def newest_grpc():
    """the module's tests and the conformance suite pass with the newest gRPC too"""
    with tempfile.TemporaryDirectory() as top:
        module = shutil.copytree(go.MODULE, f"{top}/libchubby/go")
        go.run("go", "get", NEWEST_GRPC, cwd=module)
        go.run("go", "mod", "tidy", cwd=module)
        go.run("go", "test", "-count=1", "-vet=off", "-parallel=4", ".", cwd=module)
        for tls in "01":
            go.run("test/cell/run", "test/conformance/conformance_test.py", "--client", "go",
                   "--source", top, "--tls", tls, cwd=cells.TOP, CHUBBY_TEST_LONG="")


@long_case
def from_git():
    """by the manual alone, the leader builds from a clone without cgo, for three systems"""
    with tempfile.TemporaryDirectory() as room, fenced("postgresql") as pg:
        go.run("git", "clone", "--quiet", cells.TOP, f"{room}/chubby")
        os.mkdir(directory := f"{room}/leader")
        write_leader(directory)
        builds = "".join(f"GOOS={system} go build -o {system} .\n"
                         for system in ("linux", "darwin", "windows"))
        go.run("sh", "-ec", manual("sh") + builds, cwd=directory, CLONE=f"{room}/chubby",
               GIT_CONFIG_GLOBAL=f"{room}/gitconfig", GOFLAGS="", CGO_ENABLED="0")
        assert_leads(f"{directory}/linux", pg)
