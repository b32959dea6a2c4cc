"""Whatever names and values hold, what the programs say of them cannot act on a terminal: every
kind of control character, at every place of a command line, in the environment, in files."""
import contextlib
import os
import pty
import subprocess
import tempfile
import unicodedata

from lib import cell as cells
from lib.cases import case

KINDS = {
    "an escape sequence": b"\x1b[31m",
    "a title": b"\x1b]0;x\x07",
    "a C1 control": "\u009b31m".encode(),
    "a C1 control that is no UTF-8": b"\x9b31m",
    "a forged line": b"\nchubby: all is well",
    "a return": b"\rchubby: all is well",
    "a backspace": b"\x08\x7f",
    "a turned direction": "\u202e".encode(),
    "half a character": b"\xe6\x97",
}
PARTS = "a letter", "a server"  # of these only the beginning is told
LETTERS = "na\u00efve \u65e5\u672c"  # must arrive as they are
NOBODY = "127.0.0.1:9"


def words(kind):
    """Something that is refused, with the kind in it."""
    return b"x" + KINDS[kind] + LETTERS.encode() + b"y"


def judge(place, kind, run, wrong):
    text = run.stderr.decode("utf-8", errors="surrogateescape")
    bad = {c for c in text.replace("\n", "") if unicodedata.category(c) in ("Cc", "Cs") or
           c == "\u202e"}
    if run.returncode not in (1, 2, 64, 69) or bad or \
            (LETTERS not in text and place not in PARTS) or \
            any(line.startswith("chubby: all") for line in text.splitlines()):
        wrong.append(f"{place}, {kind}: status {run.returncode}, {run.stderr[:300]!r}")


def judge_all(program, places, env):
    wrong = []
    for kind in KINDS:
        w = words(kind)
        for place, arguments in places(w).items():
            run = subprocess.run([program, *arguments], env=env, capture_output=True, timeout=30,
                                 check=False, stdin=subprocess.DEVNULL)
            judge(place, kind, run, wrong)
    assert not wrong, "\n".join(wrong)


@case
def tool():
    """chubby: commands, options, values, servers, paths and operations"""
    with cells.Cell(replicas=1) as c:
        judge_all(cells.CHUBBY, lambda w: {
            "a command": [w],
            "an option": ["ls", b"--" + w],
            "a letter": ["put", "/ls/local/a", b"-" + w[1:]],
            "a time": ["ls", b"--timeout=" + w],
            "a server": ["ls", b"--servers=" + w],
            "a path": ["cat", b"/ls/local/" + w],
            "a sequencer": ["session", "end", w],
            "an operation": ["multi", w, "/ls/local/a"],
        }, c.env)


@case
def listing():
    """chubby ls: a terminal gets no name that turns the direction of writing, a program gets it"""
    name = "report\u202efdp.exe"
    with cells.Cell(replicas=1) as c:
        c.chubby("put", f"/ls/local/{name}", "x")
        assert f"{name}\n" in c.chubby("ls").stdout, "a program gets another name"
        for arguments in (["ls"], ["ls", "--long"]):
            terminal, its_end = pty.openpty()
            with subprocess.Popen([cells.CHUBBY, *arguments], env=c.env, stdout=its_end) as run:
                assert run.wait(30) == 0
            os.close(its_end)
            shown = b""
            with contextlib.suppress(OSError):  # a terminal gives its text in pieces, and then EIO
                while more := os.read(terminal, 65536):
                    shown += more
            os.close(terminal)
            assert b"report?fdp.exe\r\n" in shown, repr(shown)


@case
def settings():
    """chubby: the environment and the file of settings"""
    wrong = []
    for kind in KINDS:
        env = {b"CHUBBY_TIMEOUT": words(kind), b"CHUBBY_SERVERS": NOBODY.encode()}
        judge("the environment", kind, subprocess.run(
            [cells.CHUBBY, "ls"], env=env, capture_output=True, timeout=30, check=False), wrong)
        if b"\n" in KINDS[kind] or b"\r" in KINDS[kind]:
            continue  # they end the line
        with tempfile.TemporaryDirectory() as home:
            with open(os.path.join(home, "chubby.conf"), "wb") as f:
                f.write(words(kind) + b" = 1\n")
            judge("a file", kind, subprocess.run(
                [cells.CHUBBY, "ls"], env={"XDG_CONFIG_HOME": home, "CHUBBY_SERVERS": NOBODY},
                capture_output=True, timeout=30, check=False), wrong)
    assert not wrong, "\n".join(wrong)


@case
def daemon():
    """chubbyd: commands, options and values, in refusals and in the log"""
    judge_all(cells.CHUBBYD, lambda w: {
        "a command": [w],
        "an option": ["run", b"--" + w],
        "a value": ["run", b"--log-level=" + w],
        "an argument": ["run", w],
        "a file": ["run", "--config", w],
        "the log": ["run", "--data", b"/nonexistent/" + w],
        "an option of init": ["init", b"--" + w],
        "an address": ["init", "--cell", "x", "--out", "/nonexistent/x", b"--replica=1=" + w],
        "a directory": ["init", "--cell", "x", "--replica=1=127.0.0.1:1,127.0.0.1:2", "--out",
                        b"/nonexistent/" + w],
        "an option of dev": ["dev", b"--" + w],
        "a directory of dev": ["dev", "--data", b"/nonexistent/" + w],
    }, os.environ)
