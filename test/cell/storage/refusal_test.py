"""What a daemon refuses to start on, and what it starts on without taking part: each with a
sentence that names the thing."""
import ctypes
import errno
import json
import os
import resource
import shutil
import signal
import socket
import sqlite3
import subprocess

from lib import cases
from lib import cell as cells
from lib.cases import case
from lib.replica_files import small_disk, votes
from lib.replica import unhealthy

NOBODY = 65534
SHIM = os.path.join(cells.BUILD, "test", "cell", "libclock_shim.so")


def room():
    """A cell of one replica that is not started. The cases make further directories beside it."""
    return cells.Cell(1, by_hand=True, started=False, lease_ms=cells.SHORT_LEASE_MS)


def init(c, name, machine):
    """The directory of another cell of one replica, at the ports of that machine."""
    where = ",".join(c.loopback(offset + machine) for offset in (0, 100, 200))
    subprocess.run([cells.CHUBBYD, "init", "--cell", "local", "--replica", f"1={where}", "--out",
                    c.path(name)], check=True, stdout=subprocess.DEVNULL)
    return c.path(name, "1")


def start(data, *options, **how):
    return subprocess.Popen([cells.CHUBBYD, "run", "--data", data, *options],
                            **{"stderr": subprocess.DEVNULL, **how})


def refused(status, *words, data=None, options=(), **how):
    """Must end at once, with this status and a sentence that has all these words."""
    command = [cells.CHUBBYD, "run"] + (["--data", data] if data else []) + list(options)
    r = subprocess.run(command, capture_output=True, text=True, timeout=30, **how)
    assert r.returncode == status, f"{command}: status {r.returncode}: {r.stderr}"
    missing = [w for w in words if w not in r.stderr]
    assert not missing, f"{command}: no {missing} in: {r.stderr}"


def healthy(port, host="127.0.0.1"):
    try:
        with cells.DIRECT.open(f"http://{host}:{port}/healthz", timeout=2) as page:
            return page.status == 200
    except OSError:
        return False


@case
def settings():
    """settings that are none, or unsafe together: status 64, and the sentence names the setting"""
    with room() as c:
        data = init(c, "a", 1)
        for options, words in {
                ("--nope", "1"): ["--nope"], ("extra",): ["extra"],
                ("--lease-ms",): ["lease-ms"], ("--lease-ms", "abc"): ["lease-ms", "abc"],
                ("--lease-ms", "-1"): ["lease-ms", "-1"], ("--lease-ms", "99"): ["lease-ms", "100"],
                ("--lease-ms", "10001"): ["lease-ms", "10000"],
                ("--lease-ms", "99999999999999999999"): ["lease-ms"],
                ("--heartbeat-ms", "134"): ["heartbeat-ms", "third of lease-ms"],
                ("--heartbeat-ms", "0"): ["heartbeat-ms"], ("--drift-ppm", "0"): ["drift-ppm"],
                ("--drift-ppm", "200001"): ["drift-ppm"], ("--log-level", "loud"): ["loud"],
                ("--insecure-plaintext-beyond-loopback", "maybe"): ["maybe", "yes or no"],
                ("--advertise", "::1:7401"): ["advertise", "brackets"],
                ("--advertise", "0.0.0.0:7401"): ["advertise", "nobody can call it"],
                ("--config", "/none"): ["/none", "No such file"]}.items():
            refused(64, *words, data=data, options=options)
        for text, words in {
                "[chubbyd]\nlease = 3\n": ["line 2", "lease"],
                "lease-ms = 400\n": ["line 1", "[chubbyd]"],
                "[other]\nlease-ms = 400\n": ["line 2", "other"],
                "[chubbyd]\nlease-ms\n": ["line 2", "key = value"],
                "[chubbyd]\n\nlease-ms = many\n": ["line 3", "many"],
                "[chubbyd]\nheartbeat-ms = 200\n": ["heartbeat-ms", "lease-ms"]}.items():
            with open(c.path("conf"), "w", encoding="utf-8") as f:
                f.write(text)
            refused(64, *words, data=data, options=("--config", c.path("conf")))
        refused(64, "--data", options=())
        refused(64, "need a port each", "a:7401", data=data,
                     options=("--listen", "a:7401", "--listen-peer", "a:7401"))
        for flag in ("--listen", "--listen-peer", "--listen-web"):
            refused(64, "nonsense", "port is missing", data=data, options=(flag, "nonsense"))
            refused(64, "goes in brackets", data=data, options=(flag, "::1:7401"))
            refused(64, flag[2:], "one address", "0.0.0.0", data=data,
                         options=(flag, "127.0.0.1:7401,127.0.0.2:7401"))
            way_out = "--plaintext-web-beyond" if flag == "--listen-web" else "--tls"
            refused(1, f"0.0.0.0:{c.base}", "loopback", "plain", way_out,
                         data=data, options=(flag, f"0.0.0.0:{c.base}"))


@case
def directories():
    """directories that hold nothing, or may not be written, or hold what a newer version wrote"""
    with room() as c:
        os.chmod(c.data, 0o755)
        refused(1, c.path("none"), "chubbyd init", data=c.path("none"))
        # genesis_fork: a blank disk joins its cell, and does not start a second one.
        os.mkdir(c.path("empty"))
        refused(1, c.path("empty"), "join", data=c.path("empty"))
        assert os.listdir(c.path("empty")) == [], "an empty directory was made a replica's"
        with open(c.path("file"), "w", encoding="utf-8"):
            refused(1, c.path("file"), data=c.path("file"))
        for name in ("log.db", "state.db"):
            data = init(c, f"newer-{name}", 1)
            db = sqlite3.connect(os.path.join(data, name))
            db.execute("PRAGMA user_version = 99")
            db.close()
            refused(1, name, "schema version 99", data=data)
        other = init(c, "other", 2)
        for name in ("log.db", "promise"):
            data = init(c, f"mixed-{name}", 1)
            shutil.copy(os.path.join(other, name), data)
            refused(1, f"{data}: these files belong to different replicas", "log.db",
                         "promise", "another cell", "nothing was changed", data=data)
        # Not refused: what state.db holds can be made anew.
        data = init(c, "mixed", 1)
        shutil.copy(os.path.join(other, "state.db"), data)
        with open(c.path("said"), "w", encoding="utf-8") as said:
            start(data, stderr=said)
        cells.wait_for("the replica", lambda: healthy(c.base + 201))
        with open(c.path("said"), encoding="utf-8") as f:
            assert "state.db belongs to another" in f.read()
        data = init(c, "locked", 1)
        who = {"user": NOBODY, "group": NOBODY} if os.getuid() == 0 else {}
        os.chmod(c.path("locked"), 0o755)
        for name in os.listdir(data):
            os.chmod(os.path.join(data, name), 0o444)
        os.chmod(data, 0o555)
        # Where the files are another user's, the command that gives them to this one.
        help_words = ["belong to user root", f"as root: chown -R nobody {data}"] if who else []
        if who:  # the directory as root's `chubbyd init` or `chubbyd join` leaves it
            refused(1, data, "ermission denied", *help_words, data=data, **who)
            refused(1, "ermission denied", *help_words, data=data, **who,
                         options=["--join", "127.0.0.1:1", "--advertise-peer", "127.0.0.1:2"])
        refused(1, data, "ermission denied", *help_words, data=data, **who)


@case
def clocks():
    """clocks that no lease can be measured with, and wall clocks that are plainly unset"""
    def shim(**settings):
        return dict(os.environ, **cells.preloading(SHIM),
                    **{f"CLOCK_SHIM_{name}": value for name, value in settings.items()})
    with room() as c:
        data = init(c, "a", 1)
        refused(1, "wall clock", "1970-01-01", "set the clock", data=data,
                     env=shim(WALL_S="9"))
        refused(1, "wall clock", "2026-01-01", "was made on", data=data,
                     env=shim(WALL_S="1767225700"))
        refused(1, "wall clock", "2286", data=data, env=shim(WALL_S="10000000000"))
        refused(1, "stands still", data=data, env=shim(STILL="1"))
        # One that nothing explains is no clock to trust: the replica stops by itself.
        with open(c.path("said"), "w+", encoding="utf-8") as said:
            p = start(data, stderr=said, env=shim(STEER_PPM="150000", STEER_AFTER_S="2"))
            cells.wait_for("the replica", lambda: healthy(c.base + 201))
            assert p.wait(timeout=40) == 1
            said.seek(0)
            assert "this replica stops: the hardware's counter ran" in said.read()
        # init says it too, before it makes anything.
        r = subprocess.run([cells.CHUBBYD, "init", "--cell", "local", "--replica",
                            "1=127.0.0.1:1,127.0.0.1:2", "--out", c.path("b")],
                           capture_output=True, text=True, env=shim(WALL_S="9"), timeout=30)
        assert r.returncode == 1 and "1970-01-01" in r.stderr, r.stderr
        assert not os.path.exists(c.path("b")), "a cell was made by a wrong clock"


@case
def web_alone():
    """pages for a monitoring system elsewhere, by IPv6 too, open nothing but themselves"""
    with room() as c:
        alone = ("--plaintext-web-beyond-loopback", "yes")
        web, data = c.base + 201, init(c, "a", 1)
        for flag in ("--listen", "--listen-peer"):
            refused(1, "beyond loopback", data=data, options=(
                *alone, flag, f"0.0.0.0:{c.base}"))
        rows = [("localhost", "localhost", ()), ("0.0.0.0", "127.0.0.1", alone),
                ("0.0.0.0", "127.0.0.1", ("--insecure-plaintext-beyond-loopback", "yes"))]
        if os.path.exists("/proc/net/if_inet6"):
            rows += [("[::1]", "[::1]", ()), ("[::]", "[::1]", alone)]
        for host, asked, options in rows:
            p = start(data, "--listen-web", f"{host}:{web}", *options)
            cells.wait_for(f"the page at {asked}", lambda: healthy(web, asked), 10)
            p.terminate()
            assert p.wait(30) == 0


def disable_ipv6():
    """Makes socket(AF_INET6) fail in this process, as on a kernel booted with ipv6.disable=1."""
    class Comparison(ctypes.Structure):
        _fields_ = [("argument", ctypes.c_uint), ("operator", ctypes.c_int),
                    ("value", ctypes.c_uint64), ("unused", ctypes.c_uint64)]

    allow, fail, equal = 0x7fff0000, 0x50000 | errno.EAFNOSUPPORT, 4
    seccomp = ctypes.CDLL("libseccomp.so.2")
    seccomp.seccomp_init.restype = ctypes.c_void_p
    rules = ctypes.c_void_p(seccomp.seccomp_init(allow))
    assert seccomp.seccomp_rule_add_array(
        rules, fail, seccomp.seccomp_syscall_resolve_name(b"socket"), 1,
        ctypes.byref(Comparison(0, equal, socket.AF_INET6))) == 0
    assert seccomp.seccomp_load(rules) == 0


@case
def without_ipv6():
    """on a kernel without IPv6, [::1] is refused, and [::] means every IPv4 address"""
    with room() as c:
        data = init(c, "a", 1)
        refused(1, "not supported", data=data, options=("--listen", f"[::1]:{c.base + 1}"),
                preexec_fn=disable_ipv6)
        ports = {"--listen": c.base + 1, "--listen-peer": c.base + 101,
                 "--listen-web": c.base + 201}
        p = start(data, "--insecure-plaintext-beyond-loopback=yes",
                  *(f"{flag}=[::]:{port}" for flag, port in ports.items()), preexec_fn=disable_ipv6)
        cells.wait_for("the daemon", lambda: healthy(c.base + 201))
        for port in ports.values():
            socket.create_connection(("127.0.0.1", port)).close()
        p.terminate()
        assert p.wait(30) == 0


@case
def contention():
    """a second daemon on one directory, and ports that another process has"""
    with room() as c:
        first, second = init(c, "first", 1), init(c, "second", 2)
        start(first)
        cells.wait_for("the first daemon", lambda: healthy(c.base + 201))
        refused(1, "another daemon uses", first, data=first)
        for offset, flag in {0: "--listen", 100: "--listen-peer", 200: "--listen-web"}.items():
            address = f"127.0.0.1:{c.base + offset + 1}"
            refused(1, address, "ddress already in use", data=second, options=(flag, address))
        assert healthy(c.base + 201), "the first daemon was disturbed"
        # Refused is not spoiled: with its own ports the second one starts.
        start(second)
        cells.wait_for("the second daemon", lambda: healthy(c.base + 202))


@case
def beginnings():
    """chubbyd dev and init: ports of somebody else, options that no replica takes, and an even
    number of replicas are refused with the reason, and nothing is left running"""
    with room() as c, socket.socket() as other:
        def dev(*options):
            r = subprocess.run([cells.CHUBBYD, "dev", "--data", c.path("dev"), "--replicas",
                                "1", "--port", str(c.base), *options], capture_output=True,
                               text=True, timeout=60, check=False)
            assert r.returncode == 1, f"status {r.returncode}: {r.stderr}"
            return r.stderr
        other.bind(("127.0.0.1", c.base + 101))
        other.listen()
        said = dev()
        assert f"port {c.base + 101} is taken" in said and "--port BASE" in said, said
        assert not os.path.exists(c.path("dev", "env")), "it tells where somebody else is"
        assert not os.path.exists(c.path("dev", "1")), "a cell was made for taken ports"
        other.close()
        said = dev("--", "--lease-ms", "1")
        assert "failed 3 times" in said and "lease-ms" in said, said
        r = subprocess.run([cells.CHUBBYD, "init", "--cell", "local", "--out", c.path("two"),
                            "--replica", "1=127.0.0.1:1,127.0.0.1:2", "--replica",
                            "2=127.0.0.1:3,127.0.0.1:4"], capture_output=True, text=True,
                           timeout=30, check=False)
        assert r.returncode == 64 and "even number" in r.stderr, r
        assert not os.path.exists(c.path("two")), "an even cell was made"
        # What `run` could not use is refused before the cell is made, which happens once.
        for wrong, says in {"::1:1,[::1]:2": "goes in brackets", "a:1,b": "port is missing",
                            "a:1,b:2,c:x": "a port is a number", "a:1,b c:2": "without blanks",
                            "[a]:1,b:2": "no IPv6 address", "0.0.0.0:1,a:2": "nobody can call",
                            "a:1,[::]:2": "nobody can call", "a:0,a:2": "nobody can call",
                            "a:1,a:1": "a port each", "a:1,a:2,a:2": "a port each",
                            "a:1,a:2;b:1,a:2": "have the same address, a:2",
                            "a:1,a:2;b:1,A:1": "have the same address, A:1"}.items():
            replicas = [f"--replica={i}={where}" for i, where in enumerate(wrong.split(";"), 1)]
            r = subprocess.run([cells.CHUBBYD, "init", "--cell", "local", "--out", c.path("no"),
                                *replicas], capture_output=True, text=True, timeout=30,
                               check=False)
            assert r.returncode == 64 and says in r.stderr, r
            assert not os.path.exists(c.path("no")), "a cell was made that cannot run"


@case
def second_try():
    """`chubbyd init` on a full disk leaves nothing that is in the way when there is room"""
    with room() as c:
        command = [cells.CHUBBYD, "init", "--cell", "local", "--out", c.path("new"),
                   *(f"--replica={i}=127.0.0.1:{i},127.0.0.1:1{i}" for i in (1, 2, 3))]
        r = subprocess.run(command, capture_output=True, text=True, timeout=30, check=False,
                           preexec_fn=small_disk)
        assert r.returncode == 1 and not os.path.exists(c.path("new")), r
        os.mkdir(c.path("new"))
        for _ in range(2):  # also into a directory that is there, which stays
            r = subprocess.run(command, capture_output=True, text=True, timeout=30, check=False,
                               preexec_fn=small_disk)
            assert r.returncode == 1 and os.listdir(c.path("new")) == [], r
        subprocess.run(command, capture_output=True, timeout=30, check=True)
        # Nor does a second cell, which is refused, take anything from the first.
        assert subprocess.run(command, capture_output=True, timeout=30, check=False).returncode == 1
        assert sorted(os.listdir(c.path("new"))) == ["1", "2", "3"]


@case
def used_in_vain():
    """a directory that cannot be made, or a full disk, costs no token"""
    with cells.Cell(replicas=1) as c:
        r = json.loads(c.chubby("member", "add", f"127.0.0.1:{c.base + 2}",
                                f"127.0.0.1:{c.base + 102}", "--json").stdout)

        def join(data, **how):
            return subprocess.run([cells.CHUBBYD, "join", "--data", data, "--from", r["from"],
                                   "--token", r["token"]], capture_output=True, text=True,
                                  timeout=60, check=False, **how)
        with open(c.path("file"), "w", encoding="utf-8"):
            pass
        for data, says in ((c.path("no", "parent"), "No such file"),
                           (c.path("file"), "Not a directory")):
            said = join(data)
            assert said.returncode == 1 and data in said.stderr and says in said.stderr, said
        said = join(c.path("full"), preexec_fn=small_disk)
        assert said.returncode == 1 and "File too large" in said.stderr, said
        said = join(c.path("good"))
        assert said.returncode == 0, said.stderr


@case
def no_writes():
    """a disk that takes no writes any more: the replica tells why as the system does, not SQLite"""
    with room() as c:
        most = resource.getrlimit(resource.RLIMIT_FSIZE)[1]
        c.start(1, stderr=subprocess.DEVNULL,
                preexec_fn=lambda: signal.signal(signal.SIGXFSZ, signal.SIG_IGN))
        c.settle()

        def put(timeout):
            return c.chubby("put", "/ls/local/a", "1", "--timeout", timeout, check=False).stderr

        def told():
            """A client that is slow may give up before the replica has tried to write."""
            assert put("1s")
            return "File too large" in unhealthy(c, 1)
        resource.prlimit(c.pid(1), resource.RLIMIT_FSIZE, (4096, most))
        cells.wait_for("the cause", told)
        resource.prlimit(c.pid(1), resource.RLIMIT_FSIZE, (most, most))
        said = put("20s")
        assert not said, said


def flip(path, part):
    """Flips a byte in each page of the file, from `part` of its length on."""
    with open(path, "r+b") as f:
        size = os.path.getsize(path)
        for at in range(int(size * part), size, 509):
            f.seek(at)
            byte = f.read(1)
            f.seek(at)
            f.write(bytes([byte[0] ^ 0x55]))


def cut(path):
    os.truncate(path, os.path.getsize(path) // 2)


# What is done to a file of replica's directory -> a word that the sentence must have.
DAMAGE = {
    "log.db flipped": ("log.db", lambda d: flip(d + "/log.db", 0)),
    "log.db flipped in its second half": ("log.db", lambda d: flip(d + "/log.db", 0.5)),
    "log.db cut": ("log.db", lambda d: cut(d + "/log.db")),
    "log.db gone": ("log.db", lambda d: os.remove(d + "/log.db")),
    "the promise flipped": ("promise", lambda d: flip(d + "/promise", 0)),
    "the promise cut to nothing": ("promise", lambda d: os.truncate(d + "/promise", 0)),
    "the promise gone": ("promise", lambda d: os.remove(d + "/promise")),
    "state.db flipped": ("state.db", lambda d: flip(d + "/state.db", 0)),
    "state.db cut": ("state.db", lambda d: cut(d + "/state.db")),
}


def word_of(c, replica):
    """What the replica says about itself; None while it does not answer."""
    r = c.chubby("status", "--json", "--servers", f"127.0.0.1:{c.base + replica}", check=False)
    try:
        own = [x for x in json.loads(r.stdout)["replicas"] if x["id"] == replica]
    except (ValueError, KeyError):
        return None
    return own[0] if own and own[0].get("state") not in (None, "unknown", "unreachable") else None


def log_of(c, replica, after):
    with open(os.path.join(c.data, str(replica), "log"), errors="replace") as f:
        f.seek(after)
        return f.read()


@case
def damage():
    """damaged files: the log names them, and the replica comes back by itself"""
    with cells.Cell(lease_ms=cells.SHORT_LEASE_MS) as c:
        c.chubby("put", "/ls/local/a", "1")
        victim = c.master() % 5 + 1
        data = os.path.join(c.data, str(victim))
        for i in range(30):
            c.chubby("put", f"/ls/local/f{i}", "x" * 3000)
        # The state is written now and then: wait until the file holds some of it.
        cells.wait_for("the state to be written",
                       lambda: os.path.getsize(data + "/state.db") > 40000 or
                       os.path.getsize(data + "/state.db-wal") > 40000)
        for what, (word, harm) in DAMAGE.items():
            old = c.pid(victim)
            c.stop(victim, how=signal.SIGKILL)
            for name in ("log.db-wal", "log.db-shm", "state.db-wal", "state.db-shm"):
                if word + "-" in name and os.path.exists(os.path.join(data, name)):
                    fold(os.path.join(data, word))
            mark = os.path.getsize(os.path.join(data, "log"))
            harm(data)
            c.allow_restarts()
            cells.wait_for("the replica's return", lambda: c.pid(victim) != old)
            cells.wait_for(f"{what}: a word of the replica", lambda: word_of(c, victim))
            said = log_of(c, victim, mark)
            assert word in said and ("ERROR" in said or "WARNING" in said), f"{what}: {said}"
            cells.wait_for("the replica to be healed", lambda: healthy(c.base + 200 + victim))
            # It may be healthy, and start anew once more with the state of another replica.
            cells.wait_for(f"{what}: the status to tell", lambda: "damaged-" in (
                word_of(c, victim) or {}).get("trouble", ""))
            c.chubby("put", "/ls/local/a", what)
            assert c.chubby("cat", "/ls/local/a").stdout == what, cases.violated("a write was lost")
            # Until then another replica's state may be on its way, which replaces the file.
            cells.wait_for("its vote", lambda: votes(c, victim), 60)
        c.settle()


def fold(path):
    """Takes what stands in the write-ahead log into the database, so that its damage counts."""
    db = sqlite3.connect(path)
    db.execute("PRAGMA wal_checkpoint(TRUNCATE)")
    db.close()
