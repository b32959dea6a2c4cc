"""The manual's commands that start a gateway and a container's replica, at their default ports in
a private network namespace. No container engine runs: directories stand in for the volumes."""
import contextlib
import os
import re
import shlex
import socket
import subprocess
import tempfile

from lib import cases, names_world
from lib import cell as cells
from lib.cases import case

ENV = {name: value for name, value in os.environ.items() if not name.startswith("CHUBBY_")}

cases.share(names_world.world_with_names)


def command(page, pattern):
    with open(f"{cells.TOP}/docs/{page}", encoding="utf-8") as f:
        line, = re.findall(rf"(?m)^ *{pattern}.*", f.read().replace("\\\n", ""))
    return shlex.split(line, comments=True)


@contextlib.contextmanager
def daemon(*words):
    with subprocess.Popen([cells.CHUBBYD, *words], env=ENV) as process:
        try:
            yield process
        finally:
            process.terminate()


def tool(*words, **env):
    return subprocess.check_output([cells.CHUBBY, *words], env=ENV | env, text=True,
                                   timeout=2 * cases.HANG_S)


def wait_listening(process, port):
    def listens():
        assert process.poll() is None, f"{process.args} exited with {process.returncode}"
        with socket.socket() as s:
            return s.connect_ex(("127.0.0.1", port)) == 0

    cells.wait_for(f"port {port}", listens)


@case
def container():
    """the container's command accepts an empty volume, and serves its cell again after a restart"""
    words = command("containers.md", "podman run .*--network host")
    assert words[words.index("--restart") + 1] == "always"
    volumes = tuple(words[i + 1].split(":")[1] for i, word in enumerate(words) if word == "-v")
    with tempfile.TemporaryDirectory() as root:
        arguments = [root + word if word.startswith(volumes) else word
                     for word in words[words.index("run", 2):]]
        os.makedirs(f"{root}/var/lib/chubby", 0o700)
        tool("pki", "init", f"{root}/ca", "--cell", "berlin")
        for who, out in (["replica", "1", "127.0.1.1"], "tls"), (["administrator", "me"], "me"):
            tool("pki", "issue", *who, "--pki", f"{root}/ca", "--out", f"{root}/{out}")
        env = {"CHUBBY_TLS": f"{root}/me", "CHUBBY_CELL": "berlin",
               "CHUBBY_SERVERS": "127.0.1.1:7401"}
        with daemon(*arguments) as replica:
            wait_listening(replica, 7401)
            tool("cell", "init", "--single", env["CHUBBY_SERVERS"], **env)
            tool("put", "--timeout", "30s", "/ls/berlin/first", "kept", **env)
        with daemon(*arguments):
            assert tool("cat", "--timeout", "30s", "/ls/berlin/first", **env) == "kept"


@case
def gateway():
    """the gateway's command reaches the cell, creates its root, and listens on ZooKeeper's port"""
    words = command("zookeeper.md", "chubbyd gateway ")
    names_world.names().hosts({f"chubby-{i}": f"127.0.0.{i}" for i in (1, 2, 3)})
    with tempfile.TemporaryDirectory() as data, \
            daemon("dev", "--data", data, "--replicas", "1") as cell:
        wait_listening(cell, 7401)
        with daemon(*words[1:]) as process:
            wait_listening(process, 2181)
            tool("wait", "--timeout", "30s", "/ls/local/zookeeper", CHUBBY_SERVERS="127.0.0.1:7401")
