"""What a daemon refuses to start on, and what it starts on without taking part: each with a
sentence that names the thing."""
import json
import os
import resource
import shutil
import signal
import socket
import sqlite3
import subprocess
import urllib.error
import urllib.request

from lib import cell as cells
from lib.replica_files import stop, votes
from lib.room import Room, small_disk, unhealthy

NOBODY = 65534
SHIM = os.path.join(cells.BUILD, "test", "cell", "libclock_shim.so")


def healthy(port, host="127.0.0.1"):
    try:
        with urllib.request.urlopen(f"http://{host}:{port}/healthz", timeout=2) as page:
            return page.status == 200
    except OSError:
        return False


def settings():
    """settings that are none, or unsafe together: status 64, and the sentence names the setting"""
    with Room() as room:
        data = room.init("a", 1)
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
            room.refused(64, *words, data=data, options=options)
        for text, words in {
                "[chubbyd]\nlease = 3\n": ["line 2", "lease"],
                "lease-ms = 400\n": ["line 1", "[chubbyd]"],
                "[other]\nlease-ms = 400\n": ["line 2", "other"],
                "[chubbyd]\nlease-ms\n": ["line 2", "key = value"],
                "[chubbyd]\n\nlease-ms = many\n": ["line 3", "many"],
                "[chubbyd]\nheartbeat-ms = 200\n": ["heartbeat-ms", "lease-ms"]}.items():
            with open(room.path("conf"), "w", encoding="utf-8") as f:
                f.write(text)
            room.refused(64, *words, data=data, options=("--config", room.path("conf")))
        room.refused(64, "--data", options=())
        room.refused(64, "need a port each", "a:7401", data=data,
                     options=("--listen", "a:7401", "--listen-peer", "a:7401"))
        for flag in ("--listen", "--listen-peer", "--listen-web"):
            room.refused(64, "nonsense", "port is missing", data=data, options=(flag, "nonsense"))
            room.refused(64, "stands in brackets", data=data, options=(flag, "::1:7401"))
            room.refused(64, flag[2:], "one address", "0.0.0.0", data=data,
                         options=(flag, "127.0.0.1:7401,127.0.0.2:7401"))
            way_out = "--plaintext-web-beyond" if flag == "--listen-web" else "--tls"
            room.refused(1, f"0.0.0.0:{room.base}", "loopback", "plain", way_out,
                         data=data, options=(flag, f"0.0.0.0:{room.base}"))


def directories():
    """directories that hold nothing, or may not be written, or hold what a newer version wrote"""
    with Room() as room:
        os.chmod(room.at, 0o755)
        room.refused(1, room.path("none"), "chubbyd init", data=room.path("none"))
        # genesis_fork: a blank disk joins its cell, and does not start a second one.
        os.mkdir(room.path("empty"))
        room.refused(1, room.path("empty"), "join", data=room.path("empty"))
        assert os.listdir(room.path("empty")) == [], "an empty directory was made a replica's"
        with open(room.path("file"), "w", encoding="utf-8"):
            room.refused(1, room.path("file"), data=room.path("file"))
        for name in ("log.db", "state.db"):
            data = room.init(f"newer-{name}", 1)
            db = sqlite3.connect(os.path.join(data, name))
            db.execute("PRAGMA user_version = 99")
            db.close()
            room.refused(1, name, "schema version 99", data=data)
        other = room.init("other", 2)
        for name in ("log.db", "promise"):
            data = room.init(f"mixed-{name}", 1)
            shutil.copy(os.path.join(other, name), data)
            room.refused(1, f"{data}: these files belong to different replicas", "log.db",
                         "promise", "another cell", "nothing was changed", data=data)
        # Not refused: what state.db holds can be made anew.
        data = room.init("mixed", 1)
        shutil.copy(os.path.join(other, "state.db"), data)
        with open(room.path("said"), "w", encoding="utf-8") as said:
            room.start(data, said)
        cells.wait_for("the replica", lambda: healthy(room.base + 201))
        with open(room.path("said"), encoding="utf-8") as f:
            assert "state.db belongs to another" in f.read()
        data = room.init("locked", 1)
        who = {"user": NOBODY, "group": NOBODY} if os.getuid() == 0 else {}
        os.chmod(room.path("locked"), 0o755)
        for name in os.listdir(data):
            os.chmod(os.path.join(data, name), 0o444)
        os.chmod(data, 0o555)
        # Where the files are another user's, the command that gives them to this one.
        help_words = ["belong to user root", f"as root: chown -R nobody {data}"] if who else []
        if who:  # the directory as root's `chubbyd init` or `chubbyd join` leaves it
            room.refused(1, data, "ermission denied", *help_words, data=data, **who)
            room.refused(1, "ermission denied", *help_words, data=data, **who,
                         options=["--join", "127.0.0.1:1", "--advertise-peer", "127.0.0.1:2"])
        room.refused(1, data, "ermission denied", *help_words, data=data, **who)


def clocks():
    """clocks that no lease can be measured with, and wall clocks that are plainly unset"""
    def shim(**settings):
        return dict(os.environ, LD_PRELOAD=SHIM,
                    **{f"CLOCK_SHIM_{name}": value for name, value in settings.items()})
    with Room() as room:
        data = room.init("a", 1)
        room.refused(1, "wall clock", "1970-01-01", "set the clock", data=data,
                     env=shim(WALL_S="9"))
        room.refused(1, "wall clock", "2026-01-01", "was made on", data=data,
                     env=shim(WALL_S="1767225700"))
        room.refused(1, "wall clock", "2286", data=data, env=shim(WALL_S="10000000000"))
        room.refused(1, "stands still", data=data, env=shim(STILL="1"))
        # One that nothing explains is no clock to trust: the replica stops by itself.
        with open(room.path("said"), "w+", encoding="utf-8") as said:
            p = subprocess.Popen([cells.CHUBBYD, "run", "--data", data], stderr=said,
                                 env=shim(STEER_PPM="150000", STEER_AFTER_S="2"))
            room.running.append(p)
            cells.wait_for("the replica", lambda: healthy(room.base + 201))
            assert p.wait(timeout=40) == 1
            said.seek(0)
            assert "this replica stops: the hardware's counter ran" in said.read()
        # init says it too, before it makes anything.
        r = subprocess.run([cells.CHUBBYD, "init", "--cell", "local", "--replica",
                            "1=127.0.0.1:1,127.0.0.1:2", "--out", room.path("b")],
                           capture_output=True, text=True, env=shim(WALL_S="9"), timeout=20)
        assert r.returncode == 1 and "1970-01-01" in r.stderr, r.stderr
        assert not os.path.exists(room.path("b")), "a cell was made by a wrong clock"


def web_alone():
    """pages for a monitoring system elsewhere, by IPv6 too, open nothing but themselves"""
    with Room() as room:
        alone = ("--plaintext-web-beyond-loopback", "yes")
        web, data = room.base + 201, room.init("a", 1)
        for flag in ("--listen", "--listen-peer"):
            room.refused(1, "beyond loopback", data=data, options=(
                *alone, flag, f"0.0.0.0:{room.base}"))
        rows = [("localhost", "localhost", ()), ("0.0.0.0", "127.0.0.1", alone),
                ("0.0.0.0", "127.0.0.1", ("--insecure-plaintext-beyond-loopback", "yes"))]
        if os.path.exists("/proc/net/if_inet6"):
            rows += [("[::1]", "[::1]", ()), ("[::]", "[::1]", alone)]
        for host, asked, options in rows:
            p = subprocess.Popen([cells.CHUBBYD, "run", "--data", data, "--listen-web",
                                  f"{host}:{web}", *options], stderr=subprocess.DEVNULL)
            room.running.append(p)
            cells.wait_for(f"the page at {asked}", lambda: healthy(web, asked), 10)
            p.terminate()
            assert p.wait(20) == 0


def contention():
    """a second daemon on one directory, and ports that another process has"""
    with Room() as room:
        first, second = room.init("first", 1), room.init("second", 2)
        room.start(first)
        cells.wait_for("the first daemon", lambda: healthy(room.base + 201))
        room.refused(1, "another daemon uses", first, data=first)
        for offset, flag in {0: "--listen", 100: "--listen-peer", 200: "--listen-web"}.items():
            address = f"127.0.0.1:{room.base + offset + 1}"
            room.refused(1, address, "ddress already in use", data=second, options=(flag, address))
        assert healthy(room.base + 201), "the first daemon was disturbed"
        # Refused is not spoiled: with its own ports the second one starts.
        room.start(second)
        cells.wait_for("the second daemon", lambda: healthy(room.base + 202))


def beginnings():
    """chubbyd dev and init: ports of somebody else, options that no replica takes, and an even
    number of replicas are refused with the reason, and nothing is left running"""
    with Room() as room, socket.socket() as other:
        def dev(*options):
            r = subprocess.run([cells.CHUBBYD, "dev", "--data", room.path("dev"), "--replicas",
                                "1", "--port", str(room.base), *options], capture_output=True,
                               text=True, timeout=60, check=False)
            assert r.returncode == 1, f"status {r.returncode}: {r.stderr}"
            return r.stderr
        other.bind(("127.0.0.1", room.base + 101))
        other.listen()
        said = dev()
        assert f"port {room.base + 101} is taken" in said and "--port BASE" in said, said
        assert not os.path.exists(room.path("dev", "env")), "it tells where somebody else is"
        assert not os.path.exists(room.path("dev", "1")), "a cell was made for taken ports"
        other.close()
        said = dev("--", "--lease-ms", "1")
        assert "failed 3 times" in said and "lease-ms" in said, said
        r = subprocess.run([cells.CHUBBYD, "init", "--cell", "local", "--out", room.path("two"),
                            "--replica", "1=127.0.0.1:1,127.0.0.1:2", "--replica",
                            "2=127.0.0.1:3,127.0.0.1:4"], capture_output=True, text=True,
                           timeout=20, check=False)
        assert r.returncode == 64 and "even number" in r.stderr, r
        assert not os.path.exists(room.path("two")), "an even cell was made"
        # What `run` could not use is refused before the cell is made, which happens once.
        for wrong, says in {"::1:1,[::1]:2": "stands in brackets", "a:1,b": "port is missing",
                            "a:1,b:2,c:x": "a port is a number", "a:1,b c:2": "without blanks",
                            "[a]:1,b:2": "no IPv6 address", "0.0.0.0:1,a:2": "nobody can call",
                            "a:1,[::]:2": "nobody can call", "a:0,a:2": "nobody can call",
                            "a:1,a:1": "a port each", "a:1,a:2,a:2": "a port each",
                            "a:1,a:2;b:1,a:2": "have the same address, a:2",
                            "a:1,a:2;b:1,A:1": "have the same address, A:1"}.items():
            replicas = [f"--replica={i}={where}" for i, where in enumerate(wrong.split(";"), 1)]
            r = subprocess.run([cells.CHUBBYD, "init", "--cell", "local", "--out", room.path("no"),
                                *replicas], capture_output=True, text=True, timeout=20,
                               check=False)
            assert r.returncode == 64 and says in r.stderr, r
            assert not os.path.exists(room.path("no")), "a cell was made that cannot run"


def second_try():
    """`chubbyd init` on a full disk leaves nothing that is in the way when there is room"""
    with Room() as room:
        command = [cells.CHUBBYD, "init", "--cell", "local", "--out", room.path("new"),
                   *(f"--replica={i}=127.0.0.1:{i},127.0.0.1:1{i}" for i in (1, 2, 3))]
        r = subprocess.run(command, capture_output=True, text=True, timeout=20, check=False,
                           preexec_fn=small_disk)
        assert r.returncode == 1 and not os.path.exists(room.path("new")), r
        os.mkdir(room.path("new"))
        for _ in range(2):  # also into a directory that is there, which stays
            r = subprocess.run(command, capture_output=True, text=True, timeout=20, check=False,
                               preexec_fn=small_disk)
            assert r.returncode == 1 and os.listdir(room.path("new")) == [], r
        subprocess.run(command, capture_output=True, timeout=20, check=True)
        # Nor does a second cell, which is refused, take anything from the first.
        assert subprocess.run(command, capture_output=True, timeout=20, check=False).returncode == 1
        assert sorted(os.listdir(room.path("new"))) == ["1", "2", "3"]


def used_in_vain():
    """a directory that cannot be made, or a full disk, costs no token"""
    with Room() as room, cells.Cell(replicas=1) as c:
        r = json.loads(c.chubby("member", "add", f"127.0.0.1:{room.base + 1}",
                                f"127.0.0.1:{room.base + 101}", "--json").stdout)

        def join(data, **how):
            return subprocess.run([cells.CHUBBYD, "join", "--data", data, "--from", r["from"],
                                   "--token", r["token"]], capture_output=True, text=True,
                                  timeout=60, check=False, **how)
        with open(room.path("file"), "w", encoding="utf-8"):
            pass
        for data, says in ((room.path("no", "parent"), "No such file"),
                           (room.path("file"), "Not a directory")):
            said = join(data)
            assert said.returncode == 1 and data in said.stderr and says in said.stderr, said
        said = join(room.path("full"), preexec_fn=small_disk)
        assert said.returncode == 1 and "File too large" in said.stderr, said
        said = join(room.path("good"))
        assert said.returncode == 0, said.stderr


def no_writes():
    """a disk that takes no writes any more: the replica tells why as the system does, not SQLite"""
    with Room() as room:
        most = resource.getrlimit(resource.RLIMIT_FSIZE)[1]
        p = subprocess.Popen([cells.CHUBBYD, "run", "--data", room.init("a", 1)],
                             stderr=subprocess.DEVNULL,
                             preexec_fn=lambda: signal.signal(signal.SIGXFSZ, signal.SIG_IGN))
        room.running.append(p)
        cells.wait_for("the replica", lambda: healthy(room.base + 201))

        def put(timeout):
            r = subprocess.run(
                [cells.CHUBBY, "put", "/ls/local/a", "1", "--timeout", timeout], check=False,
                env=dict(os.environ, CHUBBY_SERVERS=f"127.0.0.1:{room.base + 1}",
                         CHUBBY_CELL="local"), capture_output=True, text=True, timeout=60)
            return r.stderr

        def told():
            """A client that is slow may give up before the replica has tried to write."""
            assert put("1s")
            return "File too large" in unhealthy(room.base + 201)
        resource.prlimit(p.pid, resource.RLIMIT_FSIZE, (4096, most))
        cells.wait_for("the cause", told)
        resource.prlimit(p.pid, resource.RLIMIT_FSIZE, (most, most))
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


def damage():
    """damaged files: the log names them, and the replica comes back by itself"""
    with cells.Cell() as c:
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
            stop(c, victim, how=signal.SIGKILL)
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
            assert c.chubby("cat", "/ls/local/a").stdout == what
            # Until then another replica's state may be on its way, which replaces the file.
            cells.wait_for("its vote", lambda: votes(c, victim), 60)
        c.wait_alike()


def fold(path):
    """Takes what stands in the write-ahead log into the database, so that its damage counts."""
    db = sqlite3.connect(path)
    db.execute("PRAGMA wal_checkpoint(TRUNCATE)")
    db.close()


if __name__ == "__main__":
    cells.run(settings, directories, clocks, web_alone, contention, beginnings, second_try,
              used_in_vain, no_writes, damage)
