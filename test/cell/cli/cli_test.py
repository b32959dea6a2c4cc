"""The command line tool: what each command says, in words and in JSON, and its exit status."""
import fcntl
import json
import os
import re
import shlex
import signal
import socket
import subprocess
import time

from lib import cell as cells
from lib import cases, processes, raw
from lib.cases import case

PATH = "/ls/local/cli"

cases.share(lambda: cells.Cell(replicas=3))


def json_of(c, *arguments, status=0, stdin=None):
    r = c.chubby(*arguments, "--json", check=False, stdin=stdin) if arguments[0] != "multi" else \
        c.chubby("multi", "--json", *arguments[1:], check=False, stdin=stdin)
    assert r.returncode == status, f"{arguments}: status {r.returncode}: {r.stdout}{r.stderr}"
    return json.loads(r.stdout)


def refused(c, status, *arguments, says="", stdin=None):
    r = c.chubby(*arguments, check=False, stdin=stdin)
    assert r.returncode == status, f"{arguments}: status {r.returncode}: {r.stdout}{r.stderr}"
    assert says in r.stderr, f"{arguments}: {says!r} is not in {r.stderr!r}"
    return r


def start(c, *arguments):
    return subprocess.Popen([cells.CHUBBY, *arguments], env=c.env, stdin=subprocess.DEVNULL,
                            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)


def held(c, path=PATH):
    return [h for lock in c.locks(path) for h in lock["holders"]]


def running(c, *options):
    """`chubby lock`, once its command runs. The cell shows a holder before that."""
    p = start(c, "lock", *options, PATH, "--", "sh", "-c", "echo; exec sleep 60")
    assert p.stdout.readline(), p.stderr.read()
    return p


@case
def usage(c):
    """words that are not understood: status 64, what is wrong, and the nearest that is right"""
    refused(c, 64, "lokc", says='there is no command "lokc"; did you mean lock?')
    for word, meant in ("unlock", "release"), ("unlock", "revoke"), ("get", "cat"):
        refused(c, 64, word, PATH, says=f"`chubby {meant}`")
    refused(c, 64, "sess", says="session")
    refused(c, 64, "zebra", says="`chubby help` lists them")
    r = refused(c, 64, "lock", "--tri", PATH, says="did you mean --try?")
    assert r.stderr.startswith("chubby lock: "), r.stderr
    refused(c, 64, "ls", "-x", says="chubby ls: ")
    refused(c, 64, "put", "--try", PATH, says="chubby put: ")
    refused(c, 64, "lock", "--lease", "0.5s", PATH, "true", says="from 1s to 60s")
    refused(c, 64, "lock", "--lease", "61", PATH, "true", says="from 1s to 60s")
    refused(c, 64, "lock", "--lock-delay", "61s", PATH, "true", says="up to 60s")
    refused(c, 64, "bench", "--clients", "1", says="2 to 256")
    refused(c, 64, "session", "kill", "1", says='"end" only')
    refused(c, 64, "session", "end", "first", says="not a session ID")
    refused(c, 64, "who", says="usage: chubby who")
    refused(c, 64, "lock", PATH, "--", says='no command behind "--"')
    refused(c, 64, "lock", PATH, "-E", says="-E wants a value")
    refused(c, 64, "lock", PATH, "--lease", says="--lease wants a value")
    refused(c, 64, "mkdir", "-p", "config", says="a path is /ls/CELL/NAME")
    refused(c, 64, "mkdir", "-p", "/ls/nope", says="this is cell local, not nope")
    c.chubby("mkdir", "-p", "/ls/local")
    refused(c, 64, "rm", "/ls/local", says="root stays")
    refused(c, 64, "ls", "/ls/nope", says="this is cell local, not nope")
    refused(c, 2, "locks", "/ls/local/nothing", says="not found")
    assert c.chubby("ls", "--cell", "").stdout == c.chubby("ls").stdout
    c.chubby("put", "/ls/local/twice", "1")
    c.chubby("put", "/ls/local/twice", "2")
    now = json_of(c, "stat", "/ls/local/twice")["contents_generation"]
    refused(c, 1, "put", "--generation", str(now + 1), "/ls/local/twice", "3",
            says=f"it is {now} now")
    for command in ["put", "/ls/local/nodir/x", "1"], ["lock", "/ls/local/nodir/x", "true"], \
            ["mkdir", "/ls/local/nodir/x"]:
        refused(c, 2, *command, says="`chubby mkdir -p /ls/local/nodir`")
    for command in "run", "init", "dev", "verify", "restore":
        r = subprocess.run([cells.CHUBBYD, command, "--nonsense"], capture_output=True, text=True,
                           timeout=30, check=False)
        assert r.returncode == 64 and r.stderr.startswith(f"chubbyd {command}: "), r


@case
def help_example(c):
    """--help begins with an example that works"""
    label, program, *arguments = c.chubby("--help").stdout.splitlines()[2].split()
    assert (label, program) == ("Example:", "chubby")
    assert c.chubby(*arguments).stdout == "alone\n"


@case
def help_of_each(c):
    """--help of each command says its options, and nothing on standard error"""
    overview = c.chubby("help").stdout
    names = [line.split()[0] for line in overview.splitlines() if line.startswith("  ")]
    assert len(names) >= 17, overview
    for name in names:
        r = c.chubby(name, "--help")
        assert r.stdout == c.chubby("help", name).stdout and not r.stderr, r
        assert r.stdout.startswith(f"usage: chubby {name} "), r.stdout
        offered = c.chubby(".complete", name, "--").stdout.split("\n")
        for option in (line.split("\t")[0] for line in offered if line):
            assert option in r.stdout, f"{name}: {option}"
        assert max(map(len, r.stdout.splitlines())) <= 90, name
        assert not any(line.endswith(" ") for line in r.stdout.splitlines()), name


@case
def status(c):
    """status: any one replica leads to all; another cell, and each kind of silence, is named"""
    for server in c.servers.split(","):
        r = json_of(c, "status", "--servers", server)
        assert r["master"] and r["answering"] == 3, r
        assert {x["state"] for x in r["replicas"]} == {"master", "follower"}, r
    refused(c, 64, "status", "--cell", "nope", says="this is cell local, not nope")
    with cells.Cell(1, name="other", tls=False) as other:
        at = other.servers
        refused(c, 64, "status", "--servers", f"{c.servers},{at}",
                says=f"two cells: {c.servers.split(',')[0]} of local, {at} of other")
    with socket.create_server(("127.0.0.1", 0)) as mute, socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        for at, says in ((f"127.0.0.1:{mute.getsockname()[1]}", "accepted the connection"),
                         (f"127.0.0.1:{free.getsockname()[1]}", "nothing listens there"),
                         ("nowhere.invalid:7401", "cannot be resolved")):
            r = refused(c, 69, "status", "--servers", at, says="none of 1 servers")
            assert says in r.stdout and "start the missing" not in r.stderr, r
        # As typed in an encoding of old.
        r = json_of(c, "status", "--cell", "caf\udce9", "--servers",
                    f"caf\udce9:1,127.0.0.1:{free.getsockname()[1]}", status=69)
        assert r["cell"] == "caf\u00e9", r
        assert [x["address"] for x in r["replicas"]][0] == "caf\u00e9:1", r


@case
def member(c):
    """member: a refusal says how to go on; an election is waited for"""
    r = refused(c, 75, "member", "replace", "1", "--timeout", "3", says="stop it before")
    assert "chubby locks" not in r.stderr, r
    refused(c, 64, "member", "add", "127.0.0.1:0", "127.0.0.1:2", says="from 1 to 65535")
    refused(c, 64, "member", "add", "0.0.0.0:1", "127.0.0.1:2", says="nobody can call it")
    refused(c, 64, "member", "address", "1", "lock1:1", "lock1:1", says="need a port each")
    place = "127.0.0.1:1", "127.0.0.1:2"
    new = json_of(c, "member", "add", *place)["replica"]
    refused(c, 64, "member", "add", *place,
            says=f"`chubby member replace {new}` prints a new token")
    refused(c, 64, "member", "add", "127.0.0.1:3", place[0], says=f"replica {new} has this address")
    assert json_of(c, "member", "replace", str(new), "--timeout", "30")["token"]
    c.chubby("member", "remove", str(new))
    c.kill(c.wait_master())
    c.chubby("member")
    c.settle()


@case
def lock_options(c):
    """lock: --lease is granted, --shared shares, --try and --timeout give up with 75"""
    def gives_up(timeout):
        began, timeout_s = time.monotonic(), int(timeout[:-2]) / 1000
        r = c.chubby("lock", "--timeout", timeout, PATH, "--", "true", check=False)
        assert time.monotonic() - began >= timeout_s, r
        cases.within(timeout_s + 7.5, time.monotonic() - began, "giving up")
        return r

    a = start(c, "lock", "--shared", "--lease", "5s", PATH, "--", "sleep", "60")
    b = start(c, "lock", "--shared", PATH, "--", "sleep", "60")
    try:
        cells.wait_for("two shared holders", lambda: len(held(c)) == 2)
        assert {h["mode"] for h in held(c)} == {"shared"}
        leases = {s["pid"]: s["lease_ms"] for s in json_of(c, "sessions")["sessions"]}
        assert leases[a.pid] == 5000 and leases[b.pid] == 12000, leases
        refused(c, 75, "lock", "--try", PATH, "--", "true")
        assert cells.briefly(gives_up).returncode == 75
    finally:
        for p in a, b:
            p.terminate()
            p.communicate(timeout=30)


@case
def who(c):
    """who: status 0 and the holder with pid, command and token; 1 if free; 2 if there is no node"""
    refused(c, 2, "who", "/ls/local/nothing", says="not found")
    c.chubby("put", "/ls/local/never", "x")
    r = json_of(c, "who", "/ls/local/never", status=1)
    assert r["held"] is False and r["holders"] == [] and r["mode"] == "free", r
    p = start(c, "lock", PATH, "--", "sleep", "60")
    w = None
    try:
        cells.wait_for("the lock to be held", lambda: held(c))
        w = start(c, "lock", PATH, "--", "true")
        r = cells.wait_for("a waiter", lambda: next(
            (x for x in [json_of(c, "who", PATH)] if x["waiter_count"] == 1), None))
        holder, waiter = r["holders"][0], r["waiters"][0]
        assert r["held"] is True and r["path"] == PATH and r["mode"] == "exclusive", r
        assert holder["pid"] == p.pid and holder["command"] == "chubby lock: sleep", holder
        assert holder["host"] and holder["principal"] and holder["token"] > 0, holder
        assert 0 <= holder["age_ms"] < 60000 and waiter["pid"] == w.pid, r
        text = c.chubby("who", PATH).stdout
        for word in f"pid {p.pid}", f"pid {w.pid}", "sleep", f"token {holder['token']}", \
                "waiting":
            assert word in text, text
        # The same as `locks` says of it.
        assert c.locks(PATH)[0]["holders"][0]["token"] == holder["token"]
    finally:
        p.terminate()
        p.communicate(timeout=30)
        if w:
            w.communicate(timeout=30)
    assert c.chubby("who", PATH, check=False).returncode == 1


@case
def check(c):
    """check: 0 while the lock is held, 3 afterwards; a wrong --cell is another mistake"""
    r = c.chubby("lock", PATH, "--", "sh", "-c",
                 f'{shlex.quote(cells.CHUBBY)} check "$CHUBBY_SEQUENCER" >&2; '
                 'echo "$CHUBBY_SEQUENCER"')
    sequencer = r.stdout.strip()
    assert r.stderr.startswith("valid: "), r
    assert json_of(c, "check", sequencer, status=3)["valid"] is False
    refused(c, 3, "check", sequencer + "/", says="not a sequencer")
    refused(c, 3, "check", "x" * 5000, says="too long")
    refused(c, 64, "check", "--cell", "nope", sequencer, says="this is cell local, not nope")


@case
def printable(c):
    """what other people's processes are called moves no cursor, in words and in JSON"""
    bad = "\u009b31m\x7f\u202e"
    p = start(c, "lock", "--full-command", PATH, "--", "sh", "-c", "exec sleep 60", bad)
    try:
        cells.wait_for("the lock to be held", lambda: held(c))
        for words in ["sessions"], ["locks"], ["sessions", "--json"], ["locks", "--json"]:
            said = c.chubby(*words).stdout
            assert "31m" in said and not set(said) & set("\u009b\x7f\u202e"), (words, said)
        assert held(c)[0]["command"].endswith(bad), held(c)
    finally:
        p.terminate()
        p.communicate(timeout=30)


@case
def unread(c):
    """a reader that has seen enough is no news; a full disk is"""
    c.chubby("put", "/ls/local/twice", "2")
    read, write = os.pipe()
    os.close(read)
    with os.fdopen(write, "w") as gone, open("/dev/full", "w", encoding="utf-8") as full:
        for words in ["ls"], ["ls", "--json"], ["cat", "/ls/local/twice"]:
            for to, says in (gone, ""), (full, "chubby: standard output: cannot write\n"):
                r = subprocess.run([cells.CHUBBY, *words], env=c.env, stdout=to, check=False,
                                   stderr=subprocess.PIPE, text=True, timeout=60)
                assert r.returncode == 1 and r.stderr == says, (words, r)


@case
def torn_output(c):
    """a pipe that does not wait takes a part: status 0 means that it took all"""
    c.chubby("mkdir", "/ls/local/torn")
    for i in range(0, 320, 64):
        c.chubby("multi", "-", stdin="".join(f"create /ls/local/torn/{k:032} ''\n"
                                             for k in range(i, i + 64)))
    whole = len(c.chubby("ls", "-l", "/ls/local/torn").stdout)
    for _ in range(10):
        read, write = os.pipe()
        fcntl.fcntl(write, fcntl.F_SETPIPE_SZ, 4096)
        os.set_blocking(write, False)
        with subprocess.Popen([cells.CHUBBY, "ls", "-l", "/ls/local/torn"], env=c.env,
                              stdout=write, stderr=subprocess.DEVNULL) as p:
            os.close(write)
            got = sum(len(x) for x in iter(lambda: os.read(read, 1024), b""))
            os.close(read)
            assert (p.wait(60) == 0) == (got == whole), (p.returncode, got, whole)


@case
def many_waiters(c):
    """locks: waiters in the order in which they came, and how many more there are"""
    connection = raw.Raw(raw.master_of(c.servers))
    user = raw.User(connection)
    try:
        handles = [user.open("/ls/local/queue") for _ in range(77)]
        for h in handles:
            user.acquire(h)
        lock = c.locks("/ls/local/queue")[0]
        assert lock["waiter_count"] == 76 and len(lock["waiters"]) == 64, lock
        tickets = [w["ticket"] for w in lock["waiters"]]
        assert tickets == sorted(tickets) and len(set(tickets)) == 64, tickets
        assert [w["handle"] for w in lock["waiters"]] == list(range(2, 66)), lock["waiters"]
        text = c.chubby("locks", "/ls/local/queue").stdout
        assert "and 12 more waiting" in text and text.count("  waiting ") == 64, text
    finally:
        user.end()
        connection.close()


@case
def many_sessions(c):
    """sessions: more than a page of them, each once; with pid, command, lease, left and counts"""
    connection = raw.Raw(raw.master_of(c.servers))
    users = []
    p = start(c, "lock", PATH, "--", "sleep", "60")
    try:
        users = [raw.User(connection) for _ in range(300)]
        cells.wait_for("the lock to be held", lambda: held(c))
        sessions = json_of(c, "sessions")["sessions"]
        ids = [s["session"] for s in sessions]
        assert ids == sorted(set(ids)) and {u.id for u in users} <= set(ids), len(ids)
        mine = next(s for s in sessions if s["pid"] == p.pid)
        assert mine["locks"] == 1 and mine["handles"] == 1 and "sleep" in mine["command"], mine
        assert 0 < mine["left_ms"] <= mine["lease_ms"] == 12000 and mine["host"], mine
        lines = c.chubby("sessions").stdout.splitlines()
        assert len(lines) == len(ids) + 1 and lines[0].startswith("SESSION"), lines[:2]
        who = lines[0].index("WHO")
        assert all(len(line[:who].split()) == 7 and line[who - 2:who] == "  "
                   for line in lines), lines[:2]
    finally:
        for u in users:
            u.end()
        connection.close()
        p.terminate()
        p.communicate(timeout=30)


@case
def session_end(c):
    """session end: the holder's command is stopped with 76 at once, and the next one waits for the
    lock-delay; ended again it is not found"""
    p = running(c, "--lock-delay", "3s", "--lease", "60s")
    mine = held(c)[0]
    began = time.monotonic()
    r = json_of(c, "session", "end", str(mine["session"]))
    assert r["session"] == mine["session"] and r["pid"] == p.pid, r
    left = r["held"][0].pop("lock_delay_left_ms")
    cases.assert_if_in_time(0 < left <= 3000, time.monotonic() - began, 3, r)
    assert r["held"] == [{"path": PATH, "mode": "exclusive", "token": mine["token"],
                          "taken": False}], r
    _, err = p.communicate(timeout=30)
    took = time.monotonic() - began
    assert p.returncode == 76 and "is lost" in err, (p.returncode, err)
    assert "ended by an operator" in err, err
    cases.within(10, took, "stopping the command")
    refused(c, 2, "session", "end", str(mine["session"]), says="no session")
    c.chubby("lock", PATH, "--", "true")
    assert time.monotonic() - began >= 3, "the lock-delay was cut short"
    p = start(c, "lock", "--lock-delay", "0", PATH, "--", "sleep", "60")
    mine = cells.wait_for("the lock to be held", lambda: held(c))[0]
    text = c.chubby("session", "end", str(mine["session"])).stdout
    assert PATH in text and f"pid {p.pid}" in text and f"token {mine['token']}" in text, text
    assert "free now" in text and "lock-delay" not in text, text
    p.communicate(timeout=30)


@case
def lock_delay(c):
    """locks: what is left of a lock-delay, less and less; --try says that it is one"""
    path = "/ls/local/delayed"
    p = start(c, "lock", "--lock-delay", "60s", path, "--", "sleep", "60")
    mine = cells.wait_for("the lock to be held", lambda: held(c, path))[0]
    c.chubby("session", "end", str(mine["session"]))
    p.communicate(timeout=30)
    first = c.locks(path)[0]
    assert first["lock_delay_ms"] == 60000 and 0 < first["lock_delay_left_ms"] <= 60000, first
    cells.wait_for("less to be left", lambda: c.locks(path)[0]["lock_delay_left_ms"] <
                   first["lock_delay_left_ms"] - 200)
    # A new master, which a busy machine may bring, begins it anew.
    cells.wait_for("the same in words", lambda: re.search(
        r"in lock-delay of 60\.0 s, [1-5]\d\.\d s left", c.chubby("locks", path).stdout))
    said = refused(c, 75, "lock", "--try", path, "--", "true").stderr
    assert re.search(r"lock-delay expires in [1-5]\d", said), said


@case
def multi(c):
    """multi: all or nothing, from arguments and from input; the one that failed is named"""
    c.chubby("put", "/ls/local/m", "1")
    r = json_of(c, "multi", "exists", "/ls/local/m", "absent", "/ls/local/n", "--", "write",
                "/ls/local/m", "two words", "create", "/ls/local/n", "--json", "mkdir",
                "/ls/local/d")
    assert r["done"] is True and r["revision"] > 0, r
    assert c.chubby("cat", "/ls/local/m").stdout == "two words"
    assert c.chubby("cat", "/ls/local/n").stdout == "--json"
    assert json_of(c, "stat", "/ls/local/d")["kind"] == "directory"
    generation = json_of(c, "stat", "/ls/local/m")["contents_generation"]
    refused(c, 1, "multi", "generation", "/ls/local/m", str(generation + 1), "delete",
            "/ls/local/n", says=f"number 1 of 2, generation /ls/local/m {generation + 1}")
    refused(c, 2, "multi", "delete", "/ls/local/n", "delete", "/ls/local/nothing",
            says="number 2 of 2, delete /ls/local/nothing: not found")
    assert c.chubby("cat", "/ls/local/n").stdout == "--json", "a failed one left a trace"
    text = f"""# the first line is a comment
generation /ls/local/m {generation}

write /ls/local/m "a\\t\\"b\\"\\x21\\n"
create '/ls/local/with blanks' ''
delete /ls/local/n
"""
    assert json_of(c, "multi", "-", stdin=text)["done"] is True
    assert c.chubby("cat", "/ls/local/m").stdout == 'a\t"b"!\n'
    assert c.chubby("cat", "/ls/local/with blanks").stdout == ""
    r = json_of(c, "multi", "-", stdin=text, status=1)
    assert r == {"done": False, "code": "GUARD_FAILED", "failed": 1}, r
    refused(c, 1, "multi", "-", stdin=text, says="line 2, generation /ls/local/m")
    c.chubby("multi", "write", "/ls/local/m", "-", stdin="from input\n")
    assert c.chubby("cat", "/ls/local/m").stdout == "from input\n"
    for words, says in ((["write", "/ls/local/m"], "write wants PATH CONTENTS"),
                        (["exist", "/ls/local/m"], "did you mean exists?"),
                        (["delete", "m"], "paths begin with /ls/"),
                        (["token", "/ls/local/m", "x"], "is no number"),
                        (["delete", "/ls/local/m", "exists", "/ls/local/d"], "guards come before"),
                        (["exists", "/ls/local/m"] * 65, "more than 64")):
        refused(c, 64, "multi", *words, says=says)
    for text, says in (("delete /ls/local/m x\n", "line 1: \"x\" is one word too many"),
                       ("exists /ls/local/m\nwrite /ls/local/m 'x\n", "line 2: a quote is not"),
                       ('write /ls/local/m "\\q"', "line 1: behind a backslash"),
                       ("\n", "neither")):
        refused(c, 64, "multi", "-", stdin=text, says=says)
    p = start(c, "lock", PATH, "--", "sleep", "60")
    mine = cells.wait_for("the lock to be held", lambda: held(c))[0]
    guards = ["holder", PATH, str(mine["session"]), "token", PATH, str(mine["token"])]
    c.chubby("multi", *guards, "write", PATH, "guarded")
    p.terminate()
    p.communicate(timeout=30)
    refused(c, 1, "multi", *guards, "write", PATH, "late", says="does not hold")
    assert c.chubby("cat", PATH).stdout == "guarded"


@case
def bench(c):
    """bench: five parts with rates and ordered percentiles, and nothing is left of it"""
    r = json_of(c, "bench", "--seconds", "1", "--clients", "3")
    assert r["seconds"] == 1 and r["clients"] == 3, r
    assert [p["name"] for p in r["parts"]] == ["one_client", "own_locks", "one_lock", "writes",
                                               "reads"], r
    for part, of in zip(r["parts"], ("acquire", "acquire", "wait", "write", "read")):
        s = part[of]
        assert part["count"] > 0 and part["per_second"] > 0, part
        assert 0 < s["p50_ms"] <= s["p99_ms"] <= s["longest_ms"], part
        assert s["count"] >= part["count"], part
        assert part["elapsed_ms"] >= 1000, part
        assert abs(part["per_second"] * part["elapsed_ms"] / 1000 - part["count"]) \
            <= 1 + part["count"] / 1000, part
    assert r["parts"][0]["clients"] == 1 and r["parts"][0]["release"]["count"] > 0, r
    p = start(c, "bench", "--seconds", "20")
    cells.wait_for("its nodes", lambda: "bench-" in c.chubby("ls").stdout)
    p.send_signal(signal.SIGINT)
    out, err = p.communicate(timeout=60)
    assert p.returncode == 128 + signal.SIGINT and out == "", (p.returncode, out)
    assert "loading the cell" in err, err
    cells.wait_for("its nodes to be gone", lambda: "bench-" not in c.chubby("ls").stdout)


@case
def first_look():
    """status: as soon as five replicas take part, two may fail; one that is dead is not counted"""
    with cells.Cell(replicas=5, started=False) as c:
        c.start_dev()

        def up():
            r = c.status()
            states = sorted(x["state"] for x in r["replicas"])
            return r if states == ["follower"] * 4 + ["master"] else None
        r = cells.wait_for("five replicas that take part", up, interval=0)
        assert r["tolerates"] == 2, r
        c.hold_restarts()
        dead = next(x["id"] for x in r["replicas"] if x["state"] == "follower")
        c.kill(dead)
        r = cells.wait_for("the dead one to be missed",
                           lambda: next((r for r in [c.status()] if r["tolerates"] == 1), None))
        assert {x["state"] for x in r["replicas"] if x["id"] == dead} == {"unreachable"}, r
        c.pause(next(x["id"] for x in r["replicas"] if x["state"] == "follower"))
        r = c.status()  # the master heard it a moment ago
        assert r["tolerates"] == 0, r
        c.allow_restarts()


@case
def stopped_cell():
    """a silent cell: the command is stopped at the local end of its lease, also one that ignores
    SIGTERM, and the status is 76"""
    with cells.Cell(replicas=3) as c:
        marks = os.path.join(c.data, "marks")
        stubborn = f"trap 'echo term >>{marks}' TERM; echo; while :; do sleep 0.1; done"
        p = start(c, "lock", "--lease", "4s", "--kill-after", "1s", PATH, "--", "sh", "-c",
                  stubborn)
        assert p.stdout.readline(), p.stderr.read()  # the trap is set
        began = time.monotonic()
        c.hold_restarts()
        for i in 1, 2, 3:
            c.pause(i)
        try:
            p.communicate(timeout=30)
            took = time.monotonic() - began
        finally:
            for i in 1, 2, 3:
                c.resume(i)
            c.allow_restarts()
        assert p.returncode == 76, p.returncode
        with open(marks) as f:
            assert "term" in f.read()
        # At most the lease, then the grace between the signals.
        assert took >= 1, took
        cases.within(12, took, "stopping the command")


@case
def wrapper_killed():
    """the command dies with its wrapper, even by kill -9"""
    with cells.Cell(replicas=1) as c:
        p = start(c, "lock", PATH, "--", "sh", "-c", "echo $$; exec sleep 60")
        child = int(p.stdout.readline())
        p.kill()
        p.wait(30)
        cells.wait_for("the command to die", lambda: processes.has_ended(child))
