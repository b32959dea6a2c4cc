"""The programs of docs/any-language.md on a real cell: those that `chubby lock` starts, and
those in docs/examples, which speak stock gRPC."""
import concurrent.futures
import contextlib
import importlib.util
import os
import pty
import re
import shutil
import signal
import sqlite3
import subprocess
import sys
import tempfile
import threading

from lib import cases
from lib import cell as cells
from lib.cases import case
from lib.cell import TOP

EXAMPLE = os.path.join(TOP, "docs", "examples", "chubby_lock.py")
SAY = 'echo "$CHUBBY_FENCING_TOKEN $CHUBBY_SEQUENCER"; exec cat'


def start(c, path, script, *options):
    """The example, running a shell script under the lock; a proxy for the web is not for it. What
    this test itself ignores, SIGHUP under nohup say, is not ignored there."""
    return subprocess.Popen(
        ["env", "--default-signal", sys.executable, EXAMPLE, "--servers", c.servers, *options,
         path, "--", "sh", "-c", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
        stderr=subprocess.PIPE, text=True,
        env=dict(os.environ, http_proxy="http://127.0.0.1:9", no_proxy="", NO_PROXY=""))


def grant_of(p):
    """Token and sequencer, which SAY prints as soon as the lock is held."""
    token, sequencer = p.stdout.readline().split()
    return int(token), sequencer


def finish(p):
    """Ends the command; the example's own status."""
    _, err = p.communicate(timeout=30)
    assert p.returncode == 0, f"status {p.returncode}: {err}"


def standing(c, sequencer):
    return c.chubby("check", sequencer, check=False).returncode == 0


def waiters(c, path):
    locks = c.locks(path)
    return len(locks[0]["waiters"]) if locks else 0


@case
def one_after_the_other():
    """a second Python client waits for its ticket; its token is larger; the first one's is void"""
    with cells.Cell(replicas=3) as c:
        first = start(c, "/ls/local/job", SAY)
        token, sequencer = grant_of(first)
        assert standing(c, sequencer), sequencer
        second = start(c, "/ls/local/job", SAY)
        cells.wait_for("the second to queue", lambda: waiters(c, "/ls/local/job") == 1)
        finish(first)
        later, other = grant_of(second)
        assert later > token, (token, later)
        assert standing(c, other) and not standing(c, sequencer)
        finish(second)
        cells.wait_for("the lock to be free", lambda: c.locks("/ls/local/job") == [])
        third = start(c, "/ls/local/job", "exit 42")
        assert third.wait(30) == 42, third.stderr.read()
        shared = [start(c, "/ls/local/job", SAY, "--shared") for _ in range(2)]
        assert len({grant_of(p)[0] for p in shared}) == 1, "readers together have one token"
        for p in shared:
            finish(p)


@case
def failover():
    """kill -9 of the master: the holder keeps its lock, the waiter its place, both clients go on"""
    with cells.Cell(lease_ms=cells.SHORT_LEASE_MS) as c:
        holder = start(c, "/ls/local/job", SAY)
        token, sequencer = grant_of(holder)
        waiter = start(c, "/ls/local/job", SAY)
        cells.wait_for("the second to queue", lambda: waiters(c, "/ls/local/job") == 1)
        for _ in range(2):
            c.fail_over()
            cells.wait_for("the sequencer to be checked", lambda: standing(c, sequencer))
            assert waiters(c, "/ls/local/job") == 1 and holder.poll() is None
        finish(holder)
        later, other = grant_of(waiter)
        assert later > token and standing(c, other)
        finish(waiter)


@case
def same_number():
    """a numbered call that is sent again to the next master has no second effect"""
    sys.path.insert(0, os.path.dirname(EXAMPLE))
    import chubby_lock as chubby
    with cells.Cell(lease_ms=cells.SHORT_LEASE_MS) as c:
        session = chubby.Session(c.servers.split(","))
        handle = session.open("/ls/local/a", create=chubby.pb.OpenRequest.CREATE_MAY, write=True)
        write = chubby.pb.SetContentsRequest(handle=handle, contents=b"once")
        written = session.change("SetContents", write)

        # Each time as if the answer had been lost: the request as it was, to the next master.
        c.fail_over()
        assert session.call("SetContents", write) == written
        grant = session.acquire(handle)
        c.fail_over()
        acquire = chubby.pb.AcquireRequest(handle=handle, mode=chubby.pb.LOCK_EXCLUSIVE)
        acquire.header.session_id = session.id
        acquire.header.number = acquire.header.lowest_unanswered = session.number
        assert session.call("Acquire", acquire).grant == grant
        # The line has moved past it: its result may be forgotten, so it is refused.
        write.header.lowest_unanswered = session.number
        try:
            session.call("SetContents", write)
            raise AssertionError("a number below the line was taken")
        except chubby.Refused as e:
            assert e.code == chubby.pb.REQUEST_OUT_OF_WINDOW, e
        session.release(handle)
        header = chubby.pb.Header(session_id=session.id)
        session.closing.set()
        session.call("EndSession", chubby.pb.EndSessionRequest(header=header))
        try:
            session.call("GetStat", chubby.pb.GetStatRequest(header=header, handle=handle))
            raise AssertionError("an ended session was served")
        except chubby.Refused as e:
            assert e.code == chubby.pb.SESSION_EXPIRED, e


@case
def stopped_client():
    """a client that is stopped past its lease fails when it wakes, also if its command has ended"""
    with cells.Cell(replicas=3) as c:
        both = [start(c, "/ls/local/job", SAY),
                start(c, "/ls/local/other", SAY.replace("exec cat", "cat; echo ended"))]
        sequencers = [grant_of(p)[1] for p in both]
        for p in both:
            os.kill(p.pid, signal.SIGSTOP)
        for sequencer in sequencers:
            cells.wait_for("the session to expire", lambda s=sequencer: not standing(c, s), 40, 0.2)
        both[1].stdin.close()
        assert both[1].stdout.readline() == "ended\n"
        for p in both:
            os.kill(p.pid, signal.SIGCONT)
            assert p.wait(30) == 76, p.returncode
            assert "lost" in p.stderr.read()


@case
def revoked() -> None:
    """a revoked lock stops the command and says so, also if no KeepAlive was there to tell it"""
    with cells.Cell(replicas=1) as c:
        p = start(c, "/ls/local/job", SAY)
        grant_of(p)
        c.chubby("revoke", "--yes", "/ls/local/job")
        assert p.wait(60) == 76 and "revoked it" in p.stderr.read()

        p = start(c, "/ls/local/other", SAY)
        grant_of(p)
        p.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, p.pid, os.WSTOPPED)
        c.stop()
        c.start()
        c.chubby("revoke", "--yes", "/ls/local/other")
        p.send_signal(signal.SIGCONT)
        assert p.wait(60) == 76
        said = p.stderr.read()
        assert "revoked it" in said, said


@case
def watched() -> None:
    """the page's watch shows each value, also one that was written while it had no master"""
    program = os.path.join(os.path.dirname(EXAMPLE), "chubby_watch.py")
    with open(program, encoding="utf-8") as f:
        assert page()[3] in f.read(), "the page shows another program"
    with cells.Cell(replicas=3, lease_ms=cells.SHORT_LEASE_MS) as c:
        p = subprocess.Popen(["timeout", "--foreground", "120", sys.executable, program,
                              "/ls/local/settings"], env=c.env, stdout=subprocess.PIPE, text=True)

        def shows(value: str) -> None:
            assert value + "\n" in p.stdout, f"it ended without {value}"

        try:
            shows("(none)")
            c.chubby("put", "/ls/local/settings", "first")
            shows("first")
            with open(f"/proc/{p.pid}/task/{p.pid}/children", encoding="ascii") as f:
                watcher = int(f.read())
            for value in ("second", "third"):
                c.settle()
                os.kill(watcher, signal.SIGSTOP)
                try:
                    c.fail_over()
                    c.chubby("put", "/ls/local/settings", value)
                finally:
                    os.kill(watcher, signal.SIGCONT)
                shows(value)
            c.chubby("rm", "/ls/local/settings")
            shows("(none)")
        finally:
            p.terminate()
            p.communicate(timeout=30)
        r = subprocess.run([sys.executable, program, "settings"], env=c.env, capture_output=True,
                           text=True, timeout=60, check=False)
        assert r.returncode == 1 and "path" in r.stderr and "Traceback" not in r.stderr, r


# A shell that leaves two processes behind, one in a session of its own. Each of them has the file
# locked as long as it runs.
LEAVES = 'exec 9>"{file}"; flock 9; (setsid sleep 601 &); sleep 602 & echo ready; {then}'


@case
def nothing_works_on() -> None:
    """the lock is given back when all that the command started has ended, whatever ended it"""
    with cells.Cell(replicas=1) as c:
        for then, why, status in (("sleep 603; echo next", signal.SIGTERM, -signal.SIGTERM),
                                  ("exit 3", "ended", 3), ("sleep 603; echo next", "lost", 76)):
            file = os.path.join(c.data, f"locked-{why}")
            first = start(c, "/ls/local/job", LEAVES.format(file=file, then=then))
            assert first.stdout.readline() == "ready\n"
            # The second command and the look below may meet, so both ask for a shared lock.
            second = start(c, "/ls/local/job", f"flock --shared --nonblock '{file}' echo alone")
            if why == signal.SIGTERM:
                cells.wait_for("the second to queue", lambda: waiters(c, "/ls/local/job") == 1)
                first.send_signal(why)
            elif why == "lost":
                holder = c.locks("/ls/local/job")[0]["holders"][0]
                c.chubby("session", "end", str(holder["session"]))
            assert first.wait(30) == status, (why, first.stderr.read())
            assert first.stdout.read() == "", "the shell went on to its next command"
            subprocess.run(["flock", "--shared", "--nonblock", file, "true"], check=True)
            if why == "lost":
                second.terminate()  # it would wait for the lock-delay
            out, err = second.communicate(timeout=30)
            assert out == ("" if why == "lost" else "alone\n"), (why, out, err)


@case
def stubborn() -> None:
    """what does not act on SIGTERM, or is stopped, is ended all the same"""
    with cells.Cell(replicas=1) as c:
        p = start(c, "/ls/local/job",
                  "(trap '' TERM; sleep 601) & sleep 602 & kill -STOP $!; echo ready; exit 0")
        assert p.stdout.readline() == "ready\n"
        assert p.wait(30) == 0, p.stderr.read()
        assert p.stdout.read() == "" and c.locks("/ls/local/job") == []


COUNT = """trap 'n=$((n + 1)); echo told' INT
trap 'echo "$n"; exit 7' TERM
echo ready; while :; do sleep 0.05; done"""


@case
def signals():
    """a signal ends the command, or the wait for the lock, and the lock is free when all is over"""
    with cells.Cell(replicas=1) as c:
        for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
            holder = start(c, "/ls/local/job", SAY)
            _, sequencer = grant_of(holder)
            waiter = None
            if number == signal.SIGTERM:
                waiter = start(c, "/ls/local/job", SAY)
                cells.wait_for("the second to queue", lambda: waiters(c, "/ls/local/job") == 1)
            for p in filter(None, (waiter, holder)):
                p.send_signal(number)
                status = p.wait(30)
                err = p.stderr.read()
                assert status == -number and "Traceback" not in err, (status, err)
                assert waiters(c, "/ls/local/job") == 0 and standing(c, sequencer) == (p is waiter)
            assert c.locks("/ls/local/job") == [], "the lock is kept"
        # nohup: the command outlives the hangup, and its own status counts.
        p = subprocess.Popen(["env", "--ignore-signal=HUP,CHLD", sys.executable, EXAMPLE,
                              "--servers", c.servers, "/ls/local/job", "--", "sh", "-c",
                              SAY.replace("exec ", "") + "; exit 3"],
                             stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        grant_of(p)
        p.send_signal(signal.SIGHUP)
        assert p.communicate(timeout=30) == ("", None) and p.returncode == 3, p.returncode


@case
def terminal():
    """Ctrl-C reaches the command once: the terminal sends it to the whole group"""
    with cells.Cell(replicas=1) as c:
        pid, terminal = pty.fork()
        if pid == 0:
            os.execvp("env", ["env", "--default-signal", sys.executable, EXAMPLE, "--servers",
                              c.servers, "/ls/local/job", "--", "sh", "-c", COUNT])
        with os.fdopen(terminal, "r+b", buffering=0) as t:
            said = b""

            def until(mark):
                nonlocal said
                while mark not in said:
                    said += t.read(4096)

            until(b"ready")
            t.write(b"\x03")
            until(b"told")
            os.kill(pid, signal.SIGTERM)
            _, status = os.waitpid(pid, 0)
            assert os.waitstatus_to_exitcode(status) == 7, (status, said)
            try:
                until(b"nothing more")
            except OSError:  # the end of a terminal
                pass
            assert said.count(b"told") == 1, said


@case
def what_users_get_wrong():
    """no such command, or one that cannot run: a sentence, and the lock is free; missing files"""
    with cells.Cell(replicas=1) as c:
        for command, status in {"/nonexistent/job": 127, "/etc/passwd": 126}.items():
            p = subprocess.run([sys.executable, EXAMPLE, "--servers", c.servers, "/ls/local/job",
                                "--", command], capture_output=True, text=True, timeout=30,
                               check=False)
            assert p.returncode == status, (p.returncode, p.stderr)
            assert f"cannot run {command}" in p.stderr and "Traceback" not in p.stderr, p.stderr
            assert c.locks("/ls/local/job") == [], "the lock is kept"
            sessions = c.chubby("sessions", "--json").stdout
            assert "chubby_lock" not in sessions, sessions
    for changed, says in {"CHUBBY_PROTO": "set CHUBBY_PROTO", "PATH": "protobuf-compiler",
                          "CHUBBY_TLS": "/nonexistent/ca.crt"}.items():
        p = subprocess.run([sys.executable, EXAMPLE, "/ls/local/job", "--", "true"],
                           env={**os.environ, changed: "/nonexistent"}, capture_output=True,
                           text=True, timeout=30, check=False)
        assert p.returncode == 1 and "Traceback" not in p.stderr, p.stderr
        assert says in p.stderr, p.stderr


@case
def installed() -> None:
    """it finds the .proto files where the package has them"""
    with tempfile.TemporaryDirectory() as room:
        share = os.path.join(room, "share")
        examples = os.path.join(share, "doc", "libchubby-dev", "examples")
        shutil.copytree(os.path.dirname(EXAMPLE), examples)
        shutil.copytree(os.path.join(TOP, "proto", "chubby", "v1"),
                        os.path.join(share, "chubby", "proto", "chubby", "v1"))
        env = {k: v for k, v in os.environ.items() if k != "CHUBBY_PROTO"}
        said = subprocess.run(
            [sys.executable, "-c", "import chubby_lock; print(chubby_lock.PROTO)"], cwd=examples,
            env=env, capture_output=True, text=True, timeout=60, check=True).stdout
        assert os.path.realpath(said.strip()) == os.path.join(
            os.path.realpath(share), "chubby", "proto"), said


@case
def beside_package() -> None:
    """it works where our Python package is installed, and leaves the name `chubby` to that"""
    env = dict(os.environ, CHUBBY_LIBRARY=os.path.join(cells.BUILD, "libchubby", "libchubby.so"),
               PYTHONPATH=os.path.join(TOP, "libchubby", "python"))
    subprocess.run([sys.executable, "-c", "import chubby_lock, chubby; chubby.Client"], env=env,
                   cwd=os.path.dirname(EXAMPLE), timeout=60, check=True)


# ---- programs that know nothing of the cell ------------------------------------------------------

def page() -> list[str]:
    """The programs in Python that docs/any-language.md shows."""
    with open(os.path.join(TOP, "docs", "any-language.md"), encoding="utf-8") as f:
        return re.findall(r"(?ms)^```python\n(.*?)^```", f.read())


@case
def under_the_tool() -> None:
    """the page's program takes the lock by itself, and its storage turns away an old holder"""
    with cells.Cell(replicas=1) as c:
        tools = f"{os.path.dirname(cells.CHUBBY)}:{os.environ['PATH']}"
        env = dict(c.env, PATH=tools)
        count, database = os.path.join(c.data, "count"), os.path.join(c.data, "counter.db")
        with open(count, "w", encoding="utf-8") as f:
            f.write(page()[0])
        several = [subprocess.Popen([sys.executable, count, database], env=env) for _ in range(5)]
        assert [p.wait(60) for p in several] == [0] * 5
        old = subprocess.run([sys.executable, count, database], capture_output=True, text=True,
                             check=False, env=dict(env, CHUBBY_LOCK_PATH="/ls/local/counter",
                                                   CHUBBY_FENCE_NAME="/ls/local/counter",
                                                   CHUBBY_FENCING_TOKEN="1"))
        assert old.returncode == 1 and "somebody else" in old.stderr, old
        db = sqlite3.connect(database)
        assert db.execute("SELECT max(value) FROM counter").fetchone() == (5,)
        db.close()


@case
def for_a_while() -> None:
    """the page's process that holds a lock for another one: with a token, and until that ends"""
    with cells.Cell(replicas=1) as c:
        work = "print(token, flush=True); input(); assert holder.poll() is None"
        program = page()[1].replace("...", work, 1)
        script = f"import subprocess\n{program}\nassert holder.returncode == 0\n"
        tools = f"{os.path.dirname(cells.CHUBBY)}:{os.environ['PATH']}"
        tokens = []
        for ends in "in order", "killed":
            p = subprocess.Popen([sys.executable, "-c", script], env=dict(c.env, PATH=tools),
                                 stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
            tokens.append(int(p.stdout.readline()))
            assert c.locks("/ls/local/job")[0]["holders"]
            if ends == "killed":
                p.kill()
                p.communicate(timeout=30)
            else:
                p.communicate("\n", timeout=30)
                assert p.returncode == 0
            cells.wait_for("the lock to be free", lambda: c.locks("/ls/local/job") == [],
                           cases.bound(5, 20))  # A dead holder would keep it for 22 s.
        assert tokens[0] < tokens[1], tokens


@case
def later_version():
    """a refusal whose code came later means what its gRPC status says, and is told by its number"""
    spec = importlib.util.spec_from_file_location("chubby_lock", EXAMPLE)
    example = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(example)
    grpc, pb = example.grpc, example.pb
    later = [grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.FAILED_PRECONDITION]

    class Later(example.rpc.ChubbyServicer):
        def FindMaster(self, request, context):
            return pb.FindMasterReply(**{"self": True})

        def CreateSession(self, request, context):
            error = pb.Error(message="wait for the moon")
            error.MergeFromString(b"\x08\xe7\x07")  # code 999
            refusal = example.refusal_pb.Refusal()
            refusal.details.add(type_url="type.googleapis.com/chubby.v1.Error",
                                value=error.SerializeToString())
            context.set_trailing_metadata(
                (("grpc-status-details-bin", refusal.SerializeToString()),))
            context.abort(later.pop(0), "later")

    server = grpc.server(concurrent.futures.ThreadPoolExecutor(4))
    example.rpc.add_ChubbyServicer_to_server(Later(), server)
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    try:
        example.Session([f"127.0.0.1:{port}"])
        raise AssertionError("a session was made")
    except example.Refused as refused:
        assert str(refused) == "999: wait for the moon", refused
    finally:
        server.stop(None).wait()
    assert not later, "it did not ask again"


@contextlib.contextmanager
def session_with(keep_alive):
    """The example as a module, and a session of it with a mock of a master. `keep_alive` says what
    becomes of each KeepAlive: "answer", "hold" or "lose"."""
    spec = importlib.util.spec_from_file_location("chubby_lock", EXAMPLE)
    example = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(example)
    pb, over = example.pb, threading.Event()

    class Master(example.rpc.ChubbyServicer):
        def FindMaster(self, request, context):
            return pb.FindMasterReply(**{"self": True})

        def CreateSession(self, request, context):
            return pb.CreateSessionReply(session_id=1, epoch=1, lease_ms=60000)

        def KeepAlive(self, request, context):
            fate = keep_alive(request)
            if fate == "lose":
                context.abort(example.grpc.StatusCode.UNAVAILABLE, "as if a cable had been pulled")
            if fate == "hold":
                over.wait(60)
            return pb.KeepAliveReply(epoch=1, left_ms=60000)

        def GetStat(self, request, context):
            return pb.GetStatReply(revision=7)

        def EndSession(self, request, context):
            return pb.EndSessionReply()

    server = example.grpc.server(concurrent.futures.ThreadPoolExecutor(4))
    example.rpc.add_ChubbyServicer_to_server(Master(), server)
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    try:
        session = example.Session([f"127.0.0.1:{port}"])
        yield example, session
        session.close()
    finally:
        over.set()
        server.stop(None).wait()


@case
def master_given_up():
    """a call goes on when the thread that renews the lease gives up the master meanwhile"""
    with session_with(lambda request: "hold") as (example, session):
        real_now = example.now

        def now():
            session.master = None
            return real_now()

        example.now = now
        assert session.call("GetStat", example.pb.GetStatRequest()).revision == 7
        example.now = real_now


@case
def lost_renewal():
    """the KeepAlive after one whose answer was lost asks for an answer at once"""
    asked = []

    def keep_alive(request):
        asked.append(request.immediate)
        return ["answer", "lose", "hold"][min(len(asked), 3) - 1]

    with session_with(keep_alive):
        cells.wait_for("three KeepAlives", lambda: len(asked) == 3)
    assert asked == [True, False, True], asked
