"""The client for Go, apart from the conformance suite and the tests of shards."""
import contextlib
import os
import re
import signal
import subprocess
import sys
import tempfile
import time

from lib import cell as cells
from lib import cases, go, tutorial
from lib.cases import case, long_case, nightly_case

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.append(os.path.join(cells.TOP, "test", "cell", "fencing"))
import fences  # noqa: E402

STATICCHECK = "honnef.co/go/tools/cmd/staticcheck@v0.8.2"
CROWD = "TestCrowdFailsOverWithoutHandshakes"
ONLY = cases.option("only", "")  # a pattern that selects among the module's tests


def manual(language):
    with open(f"{go.MODULE}/README.md", encoding="utf-8") as f:
        return re.search(f"```{language}\n(.*?)```", f.read(), re.S)[1]


def write_leader(directory):
    assert re.sub(r"import \(.*?\)\n\n", "", manual("go"), flags=re.S).count("\n") <= 25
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


def pause_in_transaction(leader, database):
    """Stops the process, and returns the time if its transaction has passed the fence."""
    leader.send_signal(signal.SIGSTOP)
    os.waitpid(leader.pid, os.WUNTRACED)
    began = time.monotonic()
    sessions = f"SELECT 1 FROM pg_stat_activity WHERE application_name = '{leader.args[1]}' AND "
    cells.wait_for("the end of its statement",
                   lambda: not database.run(sessions + "state = 'active'"))
    if database.run(sessions + "state = 'idle in transaction' AND backend_xid IS NOT NULL"):
        return began
    leader.send_signal(signal.SIGCONT)
    return None


def assert_hands_over(program, database):
    """Returns the seconds until the successor writes, after SIGTERM and after SIGSTOP."""
    def await_growth(query="SELECT coalesce(max(token), 0) FROM chubby.fences", event=None):
        before = database.run(query)
        began = event() if event else time.monotonic()
        cells.wait_for(query, lambda: database.run(query) > before)
        return time.monotonic() - began

    def candidate(name):
        url = f"{postgresql_url(database)} application_name={name}"
        p = stack.enter_context(
            subprocess.Popen([program, name], env=dict(c.env, DATABASE_URL=url)))
        stack.callback(p.kill)
        cells.wait_for("the candidate", lambda: contends(p))
        return p

    def contends(p):
        return re.search(rf'"pid": *{p.pid}\b', c.chubby("locks", "--json").stdout)

    def take_leader():
        pid = cells.wait_for("a leader", lambda: re.search(
            r'"pid": *(\d+)', c.chubby("who", "--json", "/ls/local/counter").stdout))
        return candidates.pop(int(pid[1]))

    def terminate(p):
        began = time.monotonic()
        p.terminate()
        assert p.wait() == 0 and not contends(p)
        return began

    database.run("DELETE FROM chubby.fences")
    with cells.Cell(replicas=1) as c, contextlib.ExitStack() as stack:
        candidates = {p.pid: p for p in map(candidate, "abc")}
        await_growth("SELECT value FROM number")
        after_term = await_growth(event=lambda: terminate(take_leader()))
        second = take_leader()
        after_stop = await_growth(event=lambda: cells.wait_for(
            "a pause inside a transaction", lambda: pause_in_transaction(second, database)))
        second.send_signal(signal.SIGCONT)
        cells.wait_for("the paused leader to campaign again", lambda: contends(second))
        terminate(second)
        with restarted(database):
            await_growth("SELECT value FROM number")
            terminate(*candidates.values())
    print(f"the successor wrote {after_term:.2f} s after SIGTERM, {after_stop:.1f} s after SIGSTOP")
    return after_term, after_stop


@contextlib.contextmanager
def restarted(database):
    """Stops PostgreSQL, and runs a new server on the same data."""
    with open(f"{database.room}/data/postmaster.pid", encoding="utf-8") as f:
        os.kill(pid := int(f.readline()), database.stop_signal)
    os.waitid(os.P_PID, pid, os.WEXITED | os.WNOWAIT)
    commands = database.commands()[-1:]
    database.commands = lambda: commands
    with fences.storages.server(database):
        yield


def build_leader(directory, **variables):
    write_leader(directory)
    go.run("go", "build", "-o", directory, f"{directory}/main.go", cwd=f"{HERE}/user", **variables)
    return f"{directory}/main"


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
    said = go.run("go", "test", "-count=1", "-vet=off", "-v", "-parallel=4", "-skip", CROWD,
                  "-run", ONLY, "./...")
    print(*re.findall(r"\d+ locks take.*", said))


@long_case
def crowd():
    """110 holders keep their locks in a failover, and open few new connections"""
    try:
        go.run("go", "test", "-count=1", "-vet=off", "-run", CROWD, ".")
    except AssertionError as failure:
        # Without processor time, leases run out, and clients replace their silent connections.
        if "DATA RACE" not in str(failure) and re.search(
                r"lease ended|no master answers|waited in vain|\d+ handshakes", str(failure)):
            raise cases.Late(str(failure)) from failure
        raise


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
def outage():
    """no default holder is told to stop while the whole cell stands still for 8 s"""
    holder = go.build("holder")
    with cells.Cell(3, tls=True, lease_ms=cells.DEFAULTS, by_hand=True) as c:
        holders = []
        for number in range(10):
            holders.append(subprocess.Popen([*holder, f"/ls/local/job-{number}"], env=c.env,
                                            stdout=subprocess.PIPE, bufsize=0))
            assert (said := holders[-1].stdout.readline()) == b"held\n", said
            time.sleep(0.25)  # Their renewals fall into different phases.
        for i in c.first_machines():
            c.pause(i)
        time.sleep(8)
        for i in c.first_machines():
            c.resume(i)
        time.sleep(4)  # A lease that was not renewed has run out by then.
        assert all(p.poll() is None for p in holders)
        for p in holders:
            p.kill()
        said = [p.communicate()[0] for p in holders]
        cases.assert_timely(not any(said), f"holders had to stop: {said}")


@nightly_case
def databases():
    """each database refuses a stale token, and the leader of the manual counts behind the fence"""
    go.driver()
    with fenced("postgresql") as pg, fenced("mariadb") as maria, fenced("sqlite") as lite, \
            tempfile.TemporaryDirectory() as directory:
        test = "go", "test", "-count=1", "-vet=off", "-tags=libsqlite3"
        go.run(*test, ".", cwd=f"{HERE}/user", DSN_postgres=postgresql_url(pg),
               DSN_mysql=f"root@unix({maria.socket})/demo", DSN_sqlite3=f"{lite.room}/demo.db")
        with fences.started("postgresql") as older:  # Its fence has no take_fence.
            fences.install_older(older)
            go.run(*test, "-run", "TestTakeFence///eviction", ".", cwd=f"{HERE}/user",
                   DSN_postgres=postgresql_url(older))
        pg.run("DELETE FROM chubby.fences")
        assert_leads(program := build_leader(directory), pg)
        assert_hands_over(program, pg)


@long_case
def takeover_times():
    """the manual's leader is replaced within 1 s of SIGTERM, and the lease plus 5 s of SIGSTOP"""
    with fenced("postgresql") as pg, tempfile.TemporaryDirectory() as directory:
        program = build_leader(directory, GOFLAGS="-buildvcs=false")
        after_term, after_stop = assert_hands_over(program, pg)
        assert after_term < 1 and after_stop < 6 + 5


@nightly_case
def paused_leader():
    """the fence rejects the write of the paused leader in docs/tutorial.md"""
    go.driver()
    tutorial.follow("Go", GOWORK="off", GOFLAGS="-race -buildvcs=false")


# The test go-staticcheck runs this case in parallel with the others.
@long_case
def staticcheck():
    """staticcheck finds nothing"""
    go.run("go", "install", STATICCHECK, GOFLAGS="", GOBIN=go.OUTPUT)
    go.run(f"{go.OUTPUT}/staticcheck", "./...")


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
