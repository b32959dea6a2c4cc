"""`chubbyd gateway` as a process: its start and its refusals, its life beside other gateways and a
cell that fails, its settings and its reports."""
import base64
import contextlib
import hashlib
import json
import os
import re
import signal
import socket
import subprocess
import tempfile
import time

from lib import cases, ports, processes
from lib import zookeeper_wire as zk
from lib.cases import case
from lib.cell import CHUBBYD, Cell, wait_for
from lib.gateway import SERVES, Gateway


def refusal(gateway):
    """Returns the status and the last words of a gateway that is not to start."""
    r = subprocess.run(gateway.command(), env=gateway.cell.env, capture_output=True, text=True,
                       timeout=cases.HANG_S, check=False)
    ports.release_base(gateway.base)
    return r.returncode, r.stderr.splitlines()[-1]


def is_closed(client):
    """The client pings, since the gateway learns of some ends only when it renews the session."""
    try:
        client.ping()
    except zk.Closed:
        return True
    return False


@case
def wrong_settings():
    """wrong settings are refused with status 64 and their cause, and --check needs no cell"""
    base = ports.free_base(1)
    with tempfile.TemporaryDirectory() as directory:
        def check(*flags, text="[gateway]\n"):
            with open(f"{directory}/conf", "w", encoding="utf-8") as f:
                f.write(text)
            return subprocess.run(
                [CHUBBYD, "gateway", "--check", "--servers", f"127.0.0.1:{base + 1}", "--config",
                 f"{directory}/conf", *flags], env={}, capture_output=True, text=True,
                timeout=cases.HANG_S, check=False)
        everywhere = ["--zookeeper", f"0.0.0.0:{base + 101}"]
        for flags, words in [
                (everywhere, "--zookeeper-tls DIR, or --insecure-plaintext-beyond-loopback yes"),
                (["--listen-web", f"0.0.0.0:{base + 201}"], "--plaintext-web-beyond-loopback"),
                (["--zookeeper", "2181"], 'zookeeper: "2181"'),
                (["--zookeeper-root", "/zookeeper"], 'zookeeper-root: "/zookeeper"'),
                (["--zookeeper-root", "/ls/local"], "below the top"),
                (["--zookeeper-root", "/ls/a/z", "--cell", "b"], "is not in the cell b"),
                (["--zookeeper-tls", directory], "tls.crt"),
                (["--tls", directory], "tls: "),
                (["--servers", "a:b"], "servers: "),
                (["--min-session-timeout", "50s"], "max-session-timeout is 50 to 120 seconds"),
                (["--max-session-timeout", "3m"], "to 120 seconds, not 180"),
                (["--max-connections", "0"], "max-connections is 1 to"),
                (["--super-digest", "a:b"], "belongs into the file"),
                (["--zookeper", "auto"], "--zookeper"),
                (["auto"], '"auto" is not understood')]:
            r = check(*flags)
            assert r.returncode == 64 and words in r.stderr, (flags, r)
        for text, words in [("[chubbyd]\ncell = a\n", "line 2: settings belong under [gateway]"),
                            ("[gateway]\ndata = /a\n", 'there is no setting "data"'),
                            ("[gateway]\nsuper-digest = root:hunter2\n", "USER:HASH")]:
            r = check(text=text)
            assert r.returncode == 64 and words in r.stderr and "hunter2" not in r.stderr, r
        assert check(*everywhere, "--insecure-plaintext-beyond-loopback", "yes").returncode == 0
        assert check("--max-watches", "5", text="[gateway]\nmax-watches = 0\n").returncode == 0


@case
def roots():
    """a user's node is no root, roots share nothing, and a port that is taken is named"""
    with Cell(1) as c:
        c.chubby("put", "/ls/local/zookeeper", "-", stdin="mine")
        status, words = refusal(Gateway(c))
        assert status == 64 and "--zookeeper-root" in words, words
        assert c.chubby("cat", "/ls/local/zookeeper").stdout == "mine"
        status, words = refusal(Gateway(c, "--zookeeper-root", "/ls/local/no/parent"))
        assert status == 1 and "/ls/local/no/parent" in words, words
        with Gateway(c, "--zookeeper-root", "/ls/local/a") as a, \
                Gateway(c, "--zookeeper-root", "/ls/local/b", "--zookeeper", "auto") as b:
            chosen = re.search(SERVES + r" (127\.0\.0\.1:\d+) ", b.log())[1]
            with zk.Client(a.address) as one, zk.Client(chosen) as other:
                one.create("/x", b"of a")
                assert other.children("/") == ["zookeeper"]
            assert c.chubby("cat", "/ls/local/a/x").stdout == "of a"
            status, words = refusal(Gateway(c, "--zookeeper", a.address))
            assert status == 1 and f"cannot listen on {a.address}" in words, words


@case
def waits_for_the_cell():
    """without a cell the gateway lives, is not ready, and says why; systemd hears when it serves"""
    with Cell(1, started=False) as c, Gateway(c, started=False) as g, \
            socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(c.path("notify"))
        systemd.settimeout(cases.HANG_S)
        g.start(wait=False, env=dict(c.env, NOTIFY_SOCKET=c.path("notify"),
                                     WATCHDOG_USEC="30000000"))
        assert systemd.recv(1000) == b"STATUS=the gateway waits for the cell\n"
        g.wait_logged("not ready: ")
        assert c.servers in g.log(), g.log()
        status, words = g.page("/healthz")
        assert status == 503 and c.servers in words, words
        assert g.page("/livez") == (200, "ok\n") and g.metrics()["ready"] == 0
        assert (zk.word(g.address, "ruok"), zk.word(g.address, "isro")) == ("imok", "null")
        with contextlib.suppress(zk.Closed):
            zk.Client(g.address)
            raise AssertionError("a client got a session")
        c.start()
        while b"READY=1" not in (message := systemd.recv(1000)):
            pass
        assert b"STATUS=Serves." in message and b"WATCHDOG=1" in systemd.recv(1000), message
        assert g.page("/healthz") == (200, "ok\n")
        with zk.Client(g.address) as client:
            client.create("/a")
        systemd.setblocking(False)
        with contextlib.suppress(BlockingIOError):  # A full queue would drop the last message.
            while systemd.recv(1000):
                pass
        g.stop()
        while b"STOPPING=1" not in systemd.recv(1000):
            pass


@case
def sessions_move():
    """a session goes on at another gateway, with its nodes, and is told what it has missed"""
    with Cell(1) as c, Gateway(c) as a, Gateway(c) as b, zk.Client(b.address) as other:
        first = zk.Client(a.address)
        first.create("/mine", flags=zk.EPHEMERAL)
        first.create("/watched")
        first.get("/watched", watch=True)
        a.kill()
        other.set("/watched", b"meanwhile")
        second = zk.Client(b.address, resumes=first)
        second.set_watches(data=["/watched"])
        assert second.event() == (zk.WRITTEN, "/watched")
        assert other.exists("/mine", watch=True).owner == second.session == first.session
        a.start()
        third = zk.Client(a.address, resumes=second)
        wait_for("the connection that was left to be closed", lambda: is_closed(second))
        b.wait_logged(f"session 0x{third.session:x} (moved)")
        a.stop()  # Unlike a close, this leaves the session.
        last = zk.Client(b.address, resumes=third)
        assert last.exists("/mine") and not other.events
        last.close()
        assert other.event() == (zk.DELETED, "/mine")
        assert zk.Client(b.address, resumes=last).timeout_ms == 0


@case
def killed_master():
    """clients keep their connections, watches and the order of their writes when the master dies"""
    with Cell(3) as c, Gateway(c) as g, zk.Client(g.address) as writer, \
            zk.Client(g.address) as watcher:
        writer.create("/n")
        assert not watcher.exists("/done", watch=True)
        master = c.wait_master()
        writer.send(b"".join(writer.request(zk.SET_DATA, zk.text("/n") + zk.text("x") +
                                            zk.number(version)) for version in range(1000)))
        assert writer.answer().stat().version == 1
        c.kill(master)
        assert [writer.answer().stat().version for _ in range(999)] == list(range(2, 1001)), \
            cases.violated("a write was lost, repeated or reordered")
        writer.create("/done")
        assert watcher.event() == (zk.CREATED, "/done")
        assert "disconnected" not in g.log(), g.log()


@case
def own_session_ends():
    """a gateway that loses its session disconnects its clients, and serves them with a new one"""
    with Cell(1) as c, Gateway(c) as g:
        before = zk.Client(g.address)
        before.create("/mine", flags=zk.EPHEMERAL)
        sessions = json.loads(c.chubby("sessions", "--json").stdout)["sessions"]
        own, = [s for s in sessions if s["command"] == "chubbyd gateway"]
        c.chubby("session", "end", str(own["session"]))
        assert zk.rest_of(before.socket) == b""
        g.wait_logged(SERVES, 2)
        with zk.Client(g.address, resumes=before) as after:
            assert after.exists("/mine").owner == before.session
        g.wait_metric("sessions_lost_total", 1)


@case
def guest_ended_by_its_logged_number():
    """an operator ends a client's session by the hexadecimal number that logs show"""
    with Cell(1) as c, Gateway(c) as g, zk.Client(g.address) as other:
        client = zk.Client(g.address)
        client.create("/mine", flags=zk.EPHEMERAL)
        for wrong in "0x", "0x0", f"0x{client.session:x}g", f"0x1{client.session:016x}":
            assert c.chubby("session", "end", wrong, check=False).returncode == 64, wrong
        said = c.chubby("session", "end", f"0x{client.session:x}").stdout
        assert f"session {client.session} is ended" in said, said
        assert "mine" not in c.chubby("ls", "/ls/local/zookeeper").stdout
        other.create("/mine")
        client.socket.close()


@case
def settings():
    """the file gives the super user and the timeouts, and SIGHUP changes what may change"""
    with Cell(1) as c:
        def write(more):
            digest = base64.b64encode(hashlib.sha1(b"root:secret").digest()).decode()
            with open(c.path("gateway.conf"), "w", encoding="utf-8") as f:
                f.write(f"[gateway]\nsuper-digest = root:{digest}\nservers = {c.servers}\n"
                        f"min-session-timeout = 30s\nmax-session-timeout = 1m\n{more}")
        write("")
        with Gateway(c, "--config", c.path("gateway.conf"), started=False) as g:
            g.start(env=dict(c.env, CHUBBY_SERVERS="not an address"))
            owner, root = zk.Client(g.address, 1), zk.Client(g.address, 10**6)
            assert (owner.timeout_ms, root.timeout_ms) == (30000, 60000)
            owner.auth("anna:hers")
            owner.create("/private", b"text", rights=[(31, "auth", "")])
            root.auth("root:wrong")
            try:
                raise AssertionError(root.get("/private"))
            except zk.Refused as e:
                assert e.error == zk.NO_AUTH
            root.auth("root:secret")
            assert root.get("/private")[0] == b"text"
            write("max-connections = 7\nmax-connections-per-address = 2\nmax-watches = 9\n")
            os.kill(g.pid, signal.SIGHUP)
            g.wait_logged("only with a restart: max-watches")
            g.wait_metric("connections_limit", 7)
            owner.socket.close()
            g.wait_metric("disconnects_total:gone", 1)
            with zk.Client(g.address, greets=False) as third:
                third.greet()
                g.wait_logged("(sessions): ")
            write("max-connections = many\n")
            os.kill(g.pid, signal.SIGHUP)
            g.wait_logged("the settings stay as they were")
            assert g.metrics()["connections_limit"] == 7
            root.ping()


@case
def reports():
    """the metrics and the four-letter words count what clients do"""
    with Cell(1) as c, Gateway(c) as g, zk.Client(g.address) as client:
        client.create("/a")
        client.get("/a", watch=True)
        client.children("/a", watch=True)
        client.set("/a", b"new")
        client.ping()
        g.wait_metric("pings_total", 1)
        wanted = {"ready": 1, "connections": 1, "watches": 1, "open_requests": 0, "reads_total": 2,
                  "writes_total": 2, "events_total": 1, "frames_received_total": 6,
                  "frames_sent_total": 7, "request_seconds_count": 6}
        assert wanted.items() <= g.metrics().items(), g.metrics()
        assert g.page("/")[0] == g.page("/status.json")[0] == 404
        assert zk.word(g.address, "isro") == "rw"
        assert "zk_watch_count\t1\n" in zk.word(g.address, "mntr")
        assert f"clientPort={g.port}\n" in zk.word(g.address, "conf")
        assert f"host.name={socket.gethostname()}\n" in zk.word(g.address, "envi")
        assert f" /127.0.0.1:{client.socket.getsockname()[1]}[" in zk.word(g.address, "stat")
        with zk.dial(g.address) as s:  # as `echo srvr | nc` does it
            s.sendall(b"srvr\n")
            s.shutdown(socket.SHUT_WR)
            assert b"\nMode: standalone\n" in zk.rest_of(s)


@case
def hasty_close():
    """requests count although their client closes its socket without waiting for the answers"""
    with Cell(1) as c, Gateway(c) as g, zk.Client(g.address) as other:
        hasty = zk.Client(g.address)
        hasty.create("/mine", flags=zk.EPHEMERAL)
        other.exists("/mine", watch=True)
        # The close has to wait for the read, and the gateway finds the end of the bytes meanwhile.
        os.kill(g.pid, signal.SIGSTOP)
        hasty.send(hasty.request(zk.SYNC, zk.text("/")) + hasty.request(zk.CLOSE))
        hasty.socket.shutdown(socket.SHUT_WR)
        began = time.monotonic()
        os.kill(g.pid, signal.SIGCONT)
        zk.rest_of(hasty.socket)
        cases.assert_if_in_time(not other.exists("/mine"), time.monotonic() - began, 1,
                                "its session has ended")


@case
def answers_before_a_close():
    """a client gets the answers before its close, although they do not fit into the socket"""
    with Cell(1) as c, Gateway(c) as g, zk.Client(g.address) as other, \
            zk.Client(g.address) as slow:
        slow.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
        slow.create("/mine", bytes(1020000), zk.EPHEMERAL)
        other.exists("/mine", watch=True)
        began = time.monotonic()
        slow.send(b"".join(slow.request(zk.GET_DATA, zk.text("/mine") + b"\0") for _ in range(4)) +
                  slow.request(zk.CLOSE))
        assert other.event() == (zk.DELETED, "/mine")
        other.ping()
        size = len(zk.rest_of(slow.socket))
        cases.assert_if_in_time(size == 4 * 1020092 + 20, time.monotonic() - began, 1, size)


@case
def dev():
    """`chubbyd dev --zookeeper` runs a gateway, restarts it, and has it at later starts too"""
    base = ports.free_base(2)
    address = f"127.0.0.1:{base + 2}"
    with tempfile.TemporaryDirectory() as data:
        def client():
            with contextlib.suppress(OSError, zk.Closed):
                return zk.Client(address)
            return None
        for flags in ["--replicas", "1", "--port", str(base), f"--zookeeper={base + 2}"], []:
            with subprocess.Popen([CHUBBYD, "dev", "--data", data, *flags],
                                  env=dict(os.environ, CHUBBY_TLS=f"{data}/of-another-cell"),
                                  stderr=subprocess.DEVNULL) as p:
                try:
                    wait_for("the gateway", client).create("/n", flags=zk.NUMBERED)
                    with open(f"{data}/env", encoding="utf-8") as f:
                        assert f"export CHUBBY_ZOOKEEPER='{address}'\n" in f.read()
                    with open(f"{data}/gateway/pid", encoding="utf-8") as f:
                        pid = int(f.read())
                    os.kill(pid, signal.SIGKILL)
                    wait_for("its end", lambda: processes.has_ended(pid))
                    assert len(wait_for("its restart", client).children("/")) == (2 if flags else 3)
                finally:
                    p.terminate()
            assert p.returncode == 0 and not client()
