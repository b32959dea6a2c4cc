"""What scripts, crontabs and units do with `chubby`, and would not notice: a lock taken twice, a
variable that is not set, a password among the arguments, a socket that is not the command's."""
import glob
import json
import os
import signal
import socket
import subprocess

from lib import cases
from lib import cell as cells
from lib.cases import case

CELL = cells.Cell(replicas=1)
cases.share(lambda: CELL)
BIN = os.path.dirname(cells.CHUBBY)


def script(text, shell="sh", **more):
    """Runs it as cron does."""
    env = dict(CELL.env, PATH=f"{BIN}:{os.environ['PATH']}")
    return subprocess.run([shell, "-c", text], env=env, text=True, capture_output=True,
                          timeout=30, check=False, stdin=subprocess.DEVNULL, **more)


LOCK = "chubby lock --lock-delay 0"


@case
def twice():
    """a lock that a script takes again below itself is refused where that would wait for ever"""
    refused = {
        "the command": f"{LOCK} /ls/local/a -- {LOCK} /ls/local/a -- echo runs",
        "a script": f"{LOCK} /ls/local/a -- sh -c '{LOCK} /ls/local/a -- echo runs; exit $?'",
        "around another lock":
            f"{LOCK} /ls/local/a -- {LOCK} /ls/local/b -- {LOCK} /ls/local/a -- echo runs",
        "in a list": f"{LOCK} /ls/local/a -- bash -c "
                     f"'true && {LOCK} /ls/local/a -- echo runs || exit 64'",
        "without a command": f"{LOCK} /ls/local/a -- {LOCK} /ls/local/a",
        "shared below exclusive": f"{LOCK} /ls/local/a -- {LOCK} --shared /ls/local/a -- echo runs",
    }
    for what, text in refused.items():
        r = script(text)
        assert (r.returncode, r.stdout) == (64, "") and "holds the same lock" in r.stderr, (what, r)


@case
def twice_in_turn():
    """the same lock below itself works as ever where it can: behind the first, shared, another one,
    or for as long as --timeout says"""
    allowed = {
        "in the background": f"{LOCK} /ls/local/a -- sh -c '{LOCK} /ls/local/a -- echo runs & "
                             "until chubby locks /ls/local/a | grep -q waiting; do :; done'",
        "both shared": f"{LOCK} --shared /ls/local/a -- {LOCK} --shared /ls/local/a -- echo runs",
        "another lock": f"{LOCK} /ls/local/a -- {LOCK} /ls/local/b -- echo runs",
        "after it": f"{LOCK} /ls/local/a -- sh -c 'env >env'; "
                    f"env $(grep ^CHUBBY_ env) {LOCK} /ls/local/a -- echo runs",
    }
    for what, text in allowed.items():
        r = script(text, cwd=CELL.data)
        assert (r.returncode, r.stdout) == (0, "runs\n"), (what, r)
        assert ("holds the same lock" in r.stderr) == (what == "in the background"), (what, r)
    r = cells.briefly(lambda timeout: script(
        f"{LOCK} /ls/local/a -- {LOCK} --timeout {timeout} /ls/local/a -- echo runs"))
    assert r.returncode == 75 and "holds the same lock" in r.stderr, r
    r = script(f"{LOCK} /ls/local/a -- {LOCK} --try /ls/local/a -- echo runs")
    assert r.returncode == 75 and "busy" in r.stderr, r


@case
def no_value():
    """`chubby put PATH $value` without a value empties no file, and takes no list of a loop"""
    for shell in "sh", "bash":
        CELL.chubby("put", "/ls/local/full", "threads = 4")
        r = script("chubby put /ls/local/full $value", shell)
        assert r.returncode == 64 and "the contents stay" in r.stderr, r
        assert CELL.chubby("cat", "/ls/local/full").stdout == "threads = 4"
        lines = r"'/ls/local/one 1\n/ls/local/two\n/ls/local/three 3\n'"
        loop = 'while read -r path value; do chubby put "$path" $value; done'
        for text in f"printf {lines} | {loop}", f"printf {lines} >list; {loop} <list":
            r = script(text, shell, cwd=CELL.data)
            assert "a list that the shell is reading" in r.stderr, r
            assert [CELL.chubby("cat", f"/ls/local/{x}", check=False).stdout
                    for x in ("one", "two", "three")] == ["1", "", "3"], text
            CELL.chubby("rm", "/ls/local/one")
            CELL.chubby("rm", "/ls/local/three")


@case
def values_from_input():
    """what is meant for it `chubby put PATH` reads as ever, and an empty file is made and stays"""
    for text, want in {
            "echo 1 | chubby put /ls/local/in": "1\n",
            "echo 2 | sh -c 'chubby put /ls/local/in; true'": "2\n",
            "echo 3 | { x=$(id -u); chubby put /ls/local/in; }": "3\n",
            "echo 4 >v; chubby put /ls/local/in <v": "4\n",
            "printf 'x\\n5' | { read -r x; chubby put /ls/local/in -; }": "5",
            "chubby put /ls/local/in - </dev/null": "",
            "chubby put /ls/local/in </dev/null": "",
            "chubby put /ls/local/new </dev/null": "",
            "chubby put /ls/local/in 6; chubby put /ls/local/in ''": "",
    }.items():
        r = script(text, cwd=CELL.data)
        path = "/ls/local/new" if "new" in text else "/ls/local/in"
        assert (r.returncode, r.stderr) == (0, ""), (text, r)
        assert CELL.chubby("cat", path).stdout == want, text


@case
def stale_generation():
    """`chubby put --generation` writes only that generation, wherever the value comes from"""
    def generation():
        return json.loads(CELL.chubby("stat", "--json", path).stdout)["contents_generation"]

    def put(number, value):
        return script(f"chubby put --generation {number} {path} {value}")

    path, values = "/ls/local/swapped", ("", "-", "''", "new", "<<END\nnew\nEND")
    CELL.chubby("put", path, "old")
    for value in values:
        stale = generation()
        CELL.chubby("put", path, "")
        current = generation()
        r = put(stale, value)
        assert r.returncode == 1 and f"it is {current} now" in r.stderr, (value, r)
        assert put(current, value).returncode == 0, value
    stale = generation()
    CELL.chubby("rm", path)
    assert [put(stale, value).returncode for value in values] == [2] * len(values)


def holder(path, *command, options=()):
    """What others see of who holds the lock."""
    with subprocess.Popen([cells.CHUBBY, "lock", "--lock-delay", "0", *options,
                           f"/ls/local/{path}", "--", *command], env=CELL.env) as p:
        found = cells.wait_for("the holder", lambda: [
            x["holders"][0] for x in CELL.locks(f"/ls/local/{path}") if x["holders"]])
        p.terminate()
    return found[0]["command"]


@case
def secrets():
    """nobody sees or stores the arguments of a command, unless that is asked for"""
    command = ["sh", "-c", "exec sleep 60", "dump", "--password=hunter2"]
    assert holder("secret", *command) == "chubby lock: sh"
    assert holder("secret", os.path.join("/bin", "sleep"), "60") == "chubby lock: sleep"
    for path in [backup(), *glob.glob(f"{CELL.data}/*/*.db*")]:
        assert "hunter2" not in contents(path), path
    assert holder("secret", *command, options=["--full-command"]) == \
        "chubby lock -- sh -c exec sleep 60 dump --password=hunter2"


def backup():
    path = f"{CELL.data}/backup"
    CELL.chubby("backup", "--force", path)
    return path


def contents(path):
    with open(path, encoding="latin-1") as f:
        return f.read()


@case
def deleted():
    """a backup has nothing of a file that was removed, nor of a session that has ended"""
    CELL.chubby("put", "/ls/local/deleted", "hunter3 " * 1000)
    assert "hunter4" in holder("deleted", "sh", "-c", "exec sleep 60", "hunter4",
                               options=["--full-command"])
    # The session's end may come later than its client's.
    cells.wait_for("its end", lambda: "hunter4" not in CELL.chubby("sessions").stdout)
    assert "hunter3" in contents(backup())
    CELL.chubby("rm", "/ls/local/deleted")
    left = contents(backup())
    assert "hunter3" not in left and "hunter4" not in left


@case
def letters():
    """a word that is no UTF-8, or is cut within a letter, leaves the others legible"""
    full = ["--full-command"]
    assert holder("letters", "sh", "-c", "exec sleep 60", b"caf\xe9", options=full) == \
        "chubby lock -- sh -c exec sleep 60 caf?"
    name = os.path.join(os.fsencode(CELL.data), b"caf\xe9")
    os.symlink("/bin/sleep", name)
    assert holder("letters", name, "60") == "chubby lock: caf?"
    long = holder("letters", "sh", "-c", "exec sleep 60", "\u00e9" * 200, options=full)
    assert long.startswith("chubby lock -- sh -c exec sleep 60 \u00e9\u00e9"), long


SERVER = """
import os, socket
assert os.environ["LISTEN_PID"] == os.environ["WATCHDOG_PID"] == str(os.getpid()), os.environ
assert "LISTEN_PIDFDID" not in os.environ
with socket.socket(fileno=3) as s:
    s.accept()[0].sendall(b"served")
"""


@case
def service():
    """under a service manager the sockets and the watchdog are the command's, and nobody else's"""
    with socket.socket() as s:
        s.bind(("127.0.0.1", 0))
        s.listen()
        for inner in [], [cells.CHUBBY, "lock", "/ls/local/inner", "--"]:
            with subprocess.Popen(
                    ["bash", "-c", f'export LISTEN_PID=$$ WATCHDOG_PID=$$; exec 3<&{s.fileno()}; '
                     'exec "$@"', "sh", cells.CHUBBY, "lock", "/ls/local/service", "--", *inner,
                     "python3", "-c", SERVER], pass_fds=[s.fileno()],
                    env=dict(CELL.env, LISTEN_FDS="1", WATCHDOG_USEC="30000000",
                             LISTEN_PIDFDID="7")) as p:
                with socket.create_connection(s.getsockname(), timeout=30) as c:
                    assert c.recv(10) == b"served"
                assert p.wait(30) == 0
    others = dict(CELL.env, LISTEN_PID="1", WATCHDOG_PID="1x", LISTEN_PIDFDID="7")
    r = subprocess.run([cells.CHUBBY, "lock", "/ls/local/service", "--", "sh", "-c",
                        "echo $LISTEN_PID $WATCHDOG_PID $LISTEN_PIDFDID"], env=others, text=True,
                       capture_output=True, timeout=30, check=True)
    assert r.stdout == "1 1x 7\n", r


@case
def who():
    """the manual's question whether a lock is free has no answer where no cell answers"""
    with open(os.path.join(cells.TOP, "cli", "chubby.1"),
              encoding="utf-8") as f:
        line = next(x for x in f if x.startswith("if chubby who "))
    assert script(line).stdout.endswith("free\n")
    CELL.chubby("put", "/ls/local/job", "")
    assert script(line).stdout.endswith("free\n")
    with subprocess.Popen([cells.CHUBBY, "lock", "/ls/local/job"], env=CELL.env,
                          stdout=subprocess.PIPE) as p:
        p.stdout.readline()
        assert script(line).stdout.endswith("busy\n")
        p.send_signal(signal.SIGINT)
    r = script("export CHUBBY_SERVERS=127.0.0.1:1 CHUBBY_TIMEOUT=1s; " + line)
    assert r.stdout == "" and "chubby" in r.stderr, r
