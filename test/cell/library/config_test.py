"""Settings as text, chubby_config_set(): the session is opened with them, in every form in which
people write them; what cannot be meant is refused with a sentence."""
import os
import pathlib
import re
import subprocess
import tempfile

from lib import cases
from lib import cell as cells
from lib.cases import case

EXAMPLE = os.path.join(cells.BUILD, "libchubby", "examples", "example_config")


def connect(c, *settings, environment=None):
    """The milliseconds that are left of the session's lease, or the refusal."""
    r = subprocess.run([EXAMPLE, *settings], env={**c.env, **(environment or {})},
                       capture_output=True, text=True, timeout=60, check=False)
    if r.returncode != 0:
        return r.stderr
    return int(re.fullmatch(r"(\d+) ms of the lease left\n", r.stdout)[1])


@case
def forms():
    """a lease of 20 s is one in every form"""
    with cells.Cell(replicas=1) as c:
        for setting in ("lease=20s", "lease=20", "lease=20000ms", " Lease = 20s ",
                        "LEASE=\t20s", "lease=\u00a020s"):
            left = connect(c, setting)
            assert isinstance(left, int) and 12000 < left <= 20000, f"{setting!r}: {left}"
        # The last value counts, and an empty one is none.
        left = connect(c, "lease=60s", "lease=20s")
        assert 12000 < left <= 20000, left
        for settings in ([], ["lease=60s", "lease="], ["lease=60s", "lease"]):
            left = connect(c, *settings)
            assert 0 < left <= 12000, (settings, left)


@case
def places():
    """the configuration wins over the environment, which counts for what it leaves open"""
    with cells.Cell(replicas=1) as c:
        nowhere = {"CHUBBY_SERVERS": "127.0.0.1:1"}
        assert isinstance(connect(c, f"servers={c.servers}", environment=nowhere), int)
        assert "127.0.0.1:1" in connect(c, "timeout=300ms", environment=nowhere)
        assert "127.0.0.1:1" in connect(c, "connect=300ms", "servers=127.0.0.1:1")
        assert "cell" in connect(c, "cell=elsewhere")
        assert isinstance(connect(c, "cell=local", environment={"CHUBBY_CELL": "elsewhere"}), int)


@case
def settings_file():
    """chubby.conf counts only where neither servers nor a cell are named, and if it is valid"""
    with cells.Cell(replicas=1) as c, tempfile.TemporaryDirectory() as home:
        conf = pathlib.Path(home, "chubby.conf")

        def attempt(*settings, **environment):
            unset = {"XDG_CONFIG_HOME": home, "CHUBBY_SERVERS": "", "CHUBBY_CELL": ""}
            return connect(c, *settings, environment=unset | environment)

        for encoding in "utf-8", "utf-8-sig", "utf-16":
            conf.write_text(f'[Chubby]\r\nServers = "{c.servers}"\r\n', encoding)
            assert isinstance(attempt(), int), encoding
        conf.write_text(f"servers = {c.servers}\ncell = elsewhere\n")
        assert "elsewhere" in attempt()
        conf.write_text(f"servers = {c.servers}\ntls = /of-the-file\n")
        assert "/of-the-file" in attempt()
        assert "/of-the-shell" in attempt(CHUBBY_TLS="/of-the-shell")
        assert isinstance(attempt(f"servers={c.servers}"), int)
        assert isinstance(attempt(CHUBBY_SERVERS=c.servers), int)
        # Missing certificates stop these attempts before they reach the default ports.
        conf.write_text("servers = a:b\n")
        assert "a:b" in attempt("tls=/absent")
        assert "/absent" in attempt("tls=/absent", "cell=local")
        assert "/absent" in attempt("tls=/absent", CHUBBY_CELL="local")
        conf.write_text("servers = a:b\nnonsense\n")
        assert "/absent" in attempt("tls=/absent")
        conf.unlink()
        os.mkfifo(conf)
        assert "/absent" in attempt("tls=/absent")


@case
def invalid_file():
    """a typo in the user's file does not lead to the system's cell, and the error names it"""
    isolated = ["unshare", "--mount", "--net", "sh", "-ec", "mount -t tmpfs none /etc; "
                'mkdir /etc/chubby; echo servers=127.0.0.1:9 >/etc/chubby/chubby.conf; "$@"', "sh"]
    cases.needs_permission(*isolated)
    with tempfile.TemporaryDirectory() as home:
        for text, is_valid in ("timeout = 1s", True), ("severs = 127.0.0.1:8", False):
            pathlib.Path(home, "chubby.conf").write_text(text, "utf-8")
            said = subprocess.run([*isolated, EXAMPLE, "connect=300ms"], capture_output=True,
                                  env={"XDG_CONFIG_HOME": home, "PATH": os.environ["PATH"]},
                                  text=True, timeout=60, check=False).stderr
            assert ("127.0.0.1:9" in said) == is_valid, said
            assert (f"{home}/chubby.conf, line 1" in said) != is_valid, said


@case
def no_tls():
    """`none` disables TLS in the library and the tool, unless it is a directory"""
    with cells.Cell(replicas=1, tls=False) as c, tempfile.TemporaryDirectory() as home:
        assert isinstance(connect(c, "tls=none", environment={"CHUBBY_TLS": "/absent"}), int)
        assert isinstance(connect(c, environment={"CHUBBY_TLS": "None"}), int)
        pathlib.Path(home, "chubby.conf").write_text("tls = none", "utf-8")
        for status in 0, 64:
            r = subprocess.run([os.path.abspath(cells.CHUBBY), "ls"], cwd=home, capture_output=True,
                               env=c.env | {"XDG_CONFIG_HOME": home}, timeout=60, check=False)
            assert r.returncode == status, r
            pathlib.Path(home, "none").mkdir(exist_ok=True)


@case
def refusals():
    """a name and a value that cannot be meant are refused with what would be right"""
    with cells.Cell(replicas=1) as c:
        for setting, words in {"leash=5s": ['"leash"', "known are", "lease"],
                               "lease=soon": ["lease = soon", "from 1s to 60s"],
                               "lease=61s": ["from 1s to 60s"],
                               "timeout=0": ["timeout = 0", "250ms"],
                               "servers=lock1:": ["lock1", "host:port"],
                               "cell=a b": ["a b", "a-z"]}.items():
            said = connect(c, setting)
            for word in ["config: ", *words]:
                assert isinstance(said, str) and word in said, f"{setting}: no {word!r}: {said!r}"
