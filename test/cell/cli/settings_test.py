"""Files of settings in the forms in which people and their editors save them: both programs read
them like clean ones, or name the file, the line and the cause. No cell is needed: a list of servers
and a data directory that are not there are named in the answers."""
import json
import os
import socket
import subprocess
import tempfile

from lib import cell as cells
from lib.cases import case


def silent(host):
    """An address of this test's own, where nothing listens."""
    s = socket.socket()
    s.bind((host, 0))
    sockets.append(s)
    return f"{host}:{s.getsockname()[1]}"


sockets = []
SERVERS = [silent(f"127.0.0.{i}") for i in range(101, 117)]
LONG_LIST = ",".join(SERVERS)  # more than 200 bytes
CELL = "berlin"
DATA = "/nonexistent/ba se/#1;x"
TOOL = f"servers = {LONG_LIST}\ncell = {CELL}\n"
DAEMON = f"[chubbyd]\ndata = \"{DATA}\"\nlease-ms = 300\n"


def lines(change):
    return lambda text: "\n".join(change(line) for line in text.splitlines()).encode()


def pair(name_change):
    """Changes names alone."""
    def change(line):
        name, equals, value = line.partition(" = ")
        return name_change(name) + equals + value
    return lines(change)


FORMS = {
    "as it is": str.encode,
    "indented": lines("  {}".format),
    "indented with tabs": lines("\t{}".format),
    "no last newline": lambda text: text.rstrip().encode(),
    "CR LF": lambda text: text.replace("\n", "\r\n").encode(),
    "CR": lambda text: text.replace("\n", "\r").encode(),
    "a mark": lambda text: text.encode("utf-8-sig"),
    "UTF-16 with a mark": lambda text: text.encode("utf-16"),
    "UTF-16": lambda text: text.encode("utf-16-le"),
    "UTF-16, the other way": lambda text: ("\ufeff" + text).encode("utf-16-be"),
    "blanks behind": lines("{} \t ".format),
    "no-break spaces": lambda text: text.replace(" = ", "\u00a0=\u00a0").encode(),
    "no-break spaces in a list": lambda text: text.replace(",", ",\u00a0").encode(),
    "tabs": lambda text: text.replace(" = ", "\t=\t").encode(),
    "no blanks": lambda text: text.replace(" = ", "=").encode(),
    "colons": lambda text: text.replace(" = ", ": ").encode(),
    "comments behind": lines("{}  # not a part of it".format),
    "comments in Latin-1": lambda text: "# f\u00fcr\n".encode("latin-1") + text.encode(),
    "capitals": pair(str.upper),
    "first letters": pair(str.capitalize),
    "underscores": pair(lambda name: name.replace("-", "_")),
    "the end of a DOS file": lambda text: text.encode() + b"\x1a",
}

TOOL_FORMS = {
    "in quotation marks": lines(lambda line: line.replace("= ", '= "') + '"'),
    "in single ones": lines(lambda line: line.replace("= ", "= '") + "'"),
    "under its section": lambda text: b"[Chubby]\n" + text.encode(),
    "wrapped": lambda text: text.replace(",", ",\n    ").encode(),
    "other programs' sections": lambda text: text.encode() + b"[chubbyd]\ndata = /x\n",
}


def tool(text):
    """What `chubby status` takes from a user's file: the servers and the cell, or its refusal."""
    with tempfile.TemporaryDirectory() as home:
        with open(os.path.join(home, "chubby.conf"), "wb") as f:
            f.write(text)
        r = subprocess.run([cells.CHUBBY, "status", "--json"], capture_output=True, text=True,
                           timeout=30, check=False,
                           env={"XDG_CONFIG_HOME": home, "PATH": os.environ["PATH"]})
    if r.returncode == 64:
        return r.stderr.replace(home, "")
    said = json.loads(r.stdout)
    return [x["address"] for x in said["replicas"]], said["cell"]


def daemon(text):
    """What `chubbyd run` says of the data directory that a file names."""
    with tempfile.NamedTemporaryFile() as f:
        f.write(text)
        f.flush()
        r = subprocess.run([cells.CHUBBYD, "run", "--config", f.name], capture_output=True,
                           text=True, timeout=30, check=False)
        return r.returncode, r.stderr.replace(f.name, "FILE")


@case
def forms():
    """every form in which editors and people save settings says the same to both programs"""
    wrong = []
    for name, change in {**FORMS, **TOOL_FORMS}.items():
        got = tool(change(TOOL))
        if got != (SERVERS, CELL):
            wrong.append(f"chubby, {name}: {str(got)[:200]}")
    for name, change in FORMS.items():
        status, said = daemon(change(DAEMON))
        # The data directory is not there; the setting behind it was read.
        if status != 1 or f"{DATA} holds no replica" not in said:
            wrong.append(f"chubbyd, {name}: status {status}, {said[:200]}")
    assert not wrong, "\n".join(wrong)


@case
def causes():
    """what cannot be understood is refused with status 64, the file, the line and the cause"""
    for text, words in {
            "cell = x\n  sell = y\n": ["line 2", '"sell"'],
            "cell\n": ["line 1", "key = value"],
            "cell = \u201cx\u201d": ["line 1", "typographic"],
            "cell = 'x": ["line 1", "not closed"],
            "\n\ntimeout = soon": ["line 3", "soon", "5s"],
            "cell = \0": ["line 1", "NUL"],
            "cell = " + "x" * 70000: ["line 1", "64 KiB"],
            "#" * 2000000: ["1 MiB"]}.items():
        said = tool(text.encode())
        assert isinstance(said, str), f"{text[:40]!r} was taken: {said}"
        for word in ["chubby: /chubby.conf", *words]:
            assert word in said, f"{text[:40]!r}: no {word!r} in {said!r}"
    for text, words in {
            "[chubbyd]\n  lease-ms = 300\n  leash = 1\n": ["line 3", '"leash"'],
            "[chubbyd]\n\tlease-ms = 300 400\n": ["line 2", "300 400"],
            "[chubbyd]\nbackup-directory =\n": ["line 2", "names nothing"],
            "[chubbyd]\ndata = \u201c/x\u201d": ["line 2", "typographic"],
            "data = /x": ["line 1", "[chubbyd]"]}.items():
        status, said = daemon(text.encode())
        assert status == 64, (text, status, said)
        for word in ["FILE", *words]:
            assert word in said, f"{text!r}: no {word!r} in {said!r}"


@case
def repeated():
    """a list may stand in several lines, and of another setting that does the last line counts"""
    got = tool("".join(f"servers = {server}\n" for server in SERVERS).encode() +
               f"cell = {CELL}\n".encode())
    assert got == (SERVERS, CELL), got
    text = f"[chubbyd]\ndata = /nonexistent/a\ndata = {DATA.split('#')[0]}\n" + \
        "".join(f"join = {server}\n" for server in SERVERS) + "advertise-peer = a:1\n"
    with tempfile.NamedTemporaryFile("w") as f:
        f.write(text)
        f.flush()

        def check(*options):
            r = subprocess.run([cells.CHUBBYD, "run", "--check", "--config", f.name, *options],
                               capture_output=True, text=True, timeout=30, check=False)
            return r.stdout, r.stderr
        said, complaints = check()
        assert f"it would ask {','.join(SERVERS)} to be" in said, said
        assert DATA.split("#")[0] in said, said
        assert "data appears more than once" in complaints, complaints
        assert "join" not in complaints, complaints
        # Flags win over the file, all of them.
        said, _ = check("--join", "b:1", "--join", "c:1")
        assert "it would ask b:1,c:1 to be" in said, said
