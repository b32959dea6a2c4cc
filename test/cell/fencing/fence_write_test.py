"""`chubby fence write` never stores a part of the output of a producer that was stopped."""
import contextlib
import os
import pathlib
import signal
import subprocess
import tempfile

from lib import cases
from lib import cell as cells
from lib.cases import case
from lib.cell import CHUBBY

# The idle processes widen the gap between the signals for the producer and for its consumer. The
# consumer is a shell, because it acts on the end of its input sooner than a writer that syncs.
PIPELINE = """
mkfifo pipe || exec sleep 300
producer() { exec >pipe; echo half; exec sleep 300; }
[ $1 = command ] || producer &
for i in $(seq 40); do sleep 300 & done
sh -c 'read x; echo $$ $1 >ready; read x; : >cut' sh $PPID <pipe &
[ $1 != command ] || producer
wait
"""


@contextlib.contextmanager
def old_file():
    with tempfile.TemporaryDirectory() as room:
        path = pathlib.Path(room, "a")
        path.write_text("old\n")
        yield path
        assert not list(path.parent.glob("*.part-*"))


def write(path, *words, token=5, status=0, stdin=""):
    r = subprocess.run([CHUBBY, "fence", "write", "--token", str(token), path, *words], timeout=60,
                       input=stdin, capture_output=True, text=True, cwd=path.parent)
    assert r.returncode == status, r
    return r.stderr


def ready_pids(room):
    path = pathlib.Path(room, "ready")
    words = cells.wait_for("the command", lambda: path.exists() and path.read_text().split())
    return [int(word) for word in words]


@case
def only_after_success():
    """the output of a command replaces the file only if the command succeeds"""
    with old_file() as path:
        for script, status in (("echo half; exit 7", 7), ("echo half; kill -9 $$", 137),
                               ("sleep 300 2>&- & exit 1", 1)):
            assert "is unchanged" in write(path, "--", "sh", "-c", script, status=status)
        write(path, "--", "./absent", status=127)
        write(path, "--", path, status=126)
        write(path, "--", stdin="old\n")
        write(path, "echo", "new", status=64)
        write(path, "other", "--", "echo", status=64)
        r = subprocess.run(["sh", "-c", 'trap "" XFSZ; ulimit -f 1; exec "$@"', "sh", CHUBBY,
                            "fence", "write", "--token=5", path, "--", "seq", "1000"],
                           capture_output=True, text=True, timeout=60)
        assert r.returncode == 1 and "cannot write" in r.stderr, r
        assert path.read_text() == "old\n"
        large = "line\n" * 200_000
        assert write(path, "--", "cat", "a", "-", stdin=large) == ""
        assert path.read_text() == "old\n" + large
        write(path, "--", "sh", "-c", "(while kill -0 $$; do sleep 0.01; done; echo --json) &")
        assert path.read_text() == "--json\n"


@case
def fence_before_and_after():
    """the fence is passed before the command starts, and again before the file is replaced"""
    with old_file() as path:
        write(path, "--", "sh", "-c", '"$0" fence write --token 4 a; echo $?', CHUBBY)
        assert path.read_text() == "3\n"
        write(path, "--", "touch", "ran", token=4, status=3)
        assert not path.with_name("ran").exists()
        write(path, "--", "sh", "-c", '"$0" fence read --token 6 a; echo late', CHUBBY, status=3)
        assert path.read_text() == "3\n"


@case
def empty_contents():
    """empty contents are stored, with a warning only if they replace data"""
    for words in (), ("--", "true"):
        with old_file() as path:
            assert "now empty" in write(path, *words) and path.read_text() == ""
            assert write(path, *words) == write(path.with_name("new"), *words) == ""


@case
def graceful_producer():
    """an interrupted write stores nothing, although its command then exits with status 0"""
    script = "trap 'exit 0' TERM; echo half; echo $$ >ready; while :; do sleep 0.05; done"
    for send in os.kill, os.killpg:
        with old_file() as path:
            p = subprocess.Popen([CHUBBY, "fence", "write", "--token=5", path, "--", "sh", "-c",
                                  script], cwd=path.parent, start_new_session=True)
            producer, = ready_pids(path.parent)
            send(p.pid, signal.SIGTERM)
            assert p.wait(60) == -signal.SIGTERM and not os.path.exists(f"/proc/{producer}")
            assert path.read_text() == "old\n"


def consumer_saw_end(c, how, producer):
    with tempfile.TemporaryDirectory() as room:
        lock = f"/ls/local/{os.path.basename(room)}"
        words = ["shards", lock, "1"] if how in ("handover", "orphans") else ["lock", lock]
        script = ("trap '' TERM" if how == "sigkill" else "") + PIPELINE
        p = subprocess.Popen([CHUBBY, *words, "--kill-after=100ms", "--", "sh", "-c", script, "sh",
                              producer], cwd=room, env=c.env, stderr=subprocess.DEVNULL)
        consumer, supervisor = ready_pids(room)
        if how in ("lost", "sigkill"):
            c.chubby("revoke", "--yes", lock)
        elif how == "orphans":
            os.kill(supervisor, signal.SIGKILL)
        else:
            p.terminate()
        cells.wait_for("the consumer's end", lambda: not os.path.exists(f"/proc/{consumer}"))
        p.terminate()
        p.wait(60)
        return os.path.exists(f"{room}/cut")


@case
def stopped_pipelines():
    """however chubby stops a command, no consumer takes that for the end of its input"""
    ways = [(how, producer) for how in ("handover", "lost", "sigkill", "forwarded")
            for producer in ("child", "command")] + [("orphans", "child")]
    with cells.Cell(replicas=1) as c:
        cut = [way for way in ways * 2 if consumer_saw_end(c, *way)]
    assert not cut, cases.violated(cut)
