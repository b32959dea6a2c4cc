"""deploy/quickstart: its cells are each one's own. What it builds is there already."""
import contextlib
import os
import re
import shutil
import socket
import subprocess
import tempfile

from lib import cases, ports
from lib import cell as cells
from lib import zookeeper_wire as zk
from lib.cases import case
from lib.cell import TOP

QUICKSTART = os.path.join(TOP, "deploy", "quickstart")


@cases.share
@contextlib.contextmanager
def usual_build():
    if cells.BUILD != os.path.join(TOP, "build"):
        raise cases.Skipped("the quickstart uses the directory build, and this is another one")
    yield


def start(data, *options):
    return subprocess.Popen([QUICKSTART, "--data", data, *options], stdout=subprocess.PIPE,
                            stderr=subprocess.STDOUT, text=True)


def within(data, script):
    """What a shell prints that has sourced the cell's env."""
    r = subprocess.run(["sh", "-c", f". '{data}/env' && {script}"], capture_output=True, text=True,
                       timeout=60, check=False)
    assert r.returncode == 0, (script, r.stderr)
    return r.stdout.strip()


@case
def at_once():
    """four started at one moment have ports of their own, also for gateways; each env leads home"""
    top = tempfile.mkdtemp(prefix="chubby-quickstart-")
    places = [os.path.join(top, str(i)) for i in range(4)]
    try:
        for p in [start(place, "--zookeeper", "--http") for place in places]:
            said, _ = p.communicate(timeout=120)
            assert p.returncode == 0 and "Programs for ZooKeeper connect to" in said, said
        servers = [s for place in places for s in within(place, "echo $CHUBBY_SERVERS").split(",")]
        assert len(set(servers)) == 20, servers
        for place in places:
            within(place, f"chubby put /ls/local/home {place}")
        for place in places:
            assert within(place, "chubby cat /ls/local/home") == place
            address = within(place, "echo $CHUBBY_ZOOKEEPER")
            cells.wait_for("the gateway", lambda: zk.word(address, "isro") == "rw")
            with zk.Client(address) as client:
                client.create("/home", place.encode())
            assert within(place, "chubby cat /ls/local/zookeeper/home") == place
            within(place, 'curl -fsS --noproxy "*" -X PUT '
                          f'"$CHUBBY_HTTP/v1/claims/ls/local/home?id=1&for=1h&owner={place}"')
            assert place in within(place, "chubby who --json /ls/local/home")
    finally:
        for place in places:
            subprocess.run([QUICKSTART, "--stop", "--data", place], check=True,
                           stdout=subprocess.DEVNULL)
        left = [place for place in places if os.path.exists(os.path.join(place, "env"))]
        shutil.rmtree(top)
    assert left == [], "what leads to a cell that is over will lead to another one's"


@case
def taken():
    """with ports of somebody else it says so, and its advice works: another --port"""
    top = tempfile.mkdtemp(prefix="chubby-quickstart-")
    base, other = ports.free_base(5), ports.free_base(5)
    with socket.create_server(("127.0.0.1", base + 3)):
        p = start(top, f"--port={base}")
        said, _ = p.communicate(timeout=120)
    try:
        assert p.returncode == 1 and f"port {base + 3} is taken" in said, said
        option = re.search(r"(--port) BASE", said).group(1)
        p = start(top, option, str(other))
        said, _ = p.communicate(timeout=120)
        assert p.returncode == 0 and f"127.0.0.1:{other + 1}" in said, said
    finally:
        subprocess.run([QUICKSTART, "--stop", "--data", top], check=True,
                       stdout=subprocess.DEVNULL)
        shutil.rmtree(top)


@case
def with_tls():
    """--tls, in a directory with a blank: the lines that it prints are all that others need"""
    top = tempfile.mkdtemp(prefix="chubby quickstart-")
    try:
        p = start(top, "--tls")
        said, _ = p.communicate(timeout=120)
        assert p.returncode == 0, said
        env = re.search(r"(?m)^  (\. .*)$", said).group(1)
        line = re.search(r"export CHUBBY_TLS=.*", said).group(0)
        within(top, f"{env} && unset CHUBBY_TLS && ! chubby ls --timeout 2s && {line} && chubby ls")
    finally:
        subprocess.run([QUICKSTART, "--stop", "--data", top], check=True,
                       stdout=subprocess.DEVNULL)
        shutil.rmtree(top)
