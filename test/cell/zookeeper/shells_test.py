"""ZooKeeper's own shells, in Java and in C, at a gateway."""
import contextlib
import re
import subprocess
import tempfile

from lib import cases, java
from lib.cases import case
from lib.cell import Cell, wait_for
from lib.gateway import Gateway
from lib.zookeeper import JAR, needs_zookeeper

C_SHELL = "/usr/lib/zookeeper/bin/cli_mt"
MANY = 1100  # `deleteall` sends multis of 1,000 operations.

# Each command, and what the shell must say before it says what the next one wants.
JAVA_DIALOGUE = [
    ("ls /", r"^\[zookeeper\]"),
    ("create /shop open", "^Created /shop$"),
    ("create /shop again", "^Node already exists: /shop$"),
    ("create -s /shop/order-", "^Created /shop/order-0000000000$"),
    ("get /shop/order-0000000000", "^null$"),
    ("create -e /shop/clerk", "^Created /shop/clerk$"),
    ("create /shop/clerk/hat", "^Ephemerals cannot have children"),
    ("create -c /shop/shelf", "^Created /shop/shelf$"),
    ("set -v 0 /shop closed", ""),
    ("set -v 0 /shop gone", "^version No is not valid"),
    ("get -s /shop", r"^closed\n(.*\n)*cversion = 3\ndataVersion = 1\n(.*\n)*numChildren = 3$"),
    ("delete /shop", "^Node not empty: /shop$"),
    ("addWatch -m PERSISTENT_RECURSIVE /shop", ""),
    ("set /shop/clerk busy", ""),
    ("removewatches /shop -a", ""),
    ("addauth digest anna:secret", ""),
    ("whoami", "^digest: anna$"),
    ("setAcl /shop/clerk auth::cdra", ""),
    ("getAcl /shop/clerk", r"^'digest,'anna:\S{28}\n: cdra$"),
    ("set /shop/clerk idle", "^Insufficient permission|^Authentication is not valid"),
    ("getEphemerals /shop", r"^\[/shop/clerk\]$"),
    ("config", ""),
    ("listquota /shop", "does not exist"),
    ("sync /shop", "^Sync is OK$"),
    *((f"create /shop/shelf/{i}", f"^Created /shop/shelf/{i}$") for i in range(MANY)),
    ("getAllChildrenNumber /shop", f"^{MANY + 3}$"),
    ("deleteall /shop", ""),
    ("stat /shop", "^Node does not exist: /shop$"),
    ("quit", ""),
]
C_DIALOGUE = [
    ("create /c", r"\[/c\]: rc = 0"),
    ("create +es /c/n-", "name = /c/n-0000000000"),
    ("set /c from-c", "version=1"),
    ("get /c", "value_len = 6\nfrom-c"),
    ("ls /c", "\tn-0000000000"),
    ("delete /c", "/c: rc = -111"),
]


@cases.share
@contextlib.contextmanager
def gateway():
    with Cell(1) as c, Gateway(c) as g:
        yield g


def read(path):
    with open(path, encoding="utf-8", errors="replace") as f:
        return f.read()


@case
def in_java(g):
    """zkCli's commands do what they do at ZooKeeper"""
    needs_zookeeper()
    said = subprocess.run(
        ["java", *java.FLAGS, "-cp", JAR, "org.apache.zookeeper.ZooKeeperMain", "-server",
         g.address], input="".join(f"{command}\n" for command, _ in JAVA_DIALOGUE), text=True,
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=240, check=False).stdout
    # Another thread prints the events, at any place.
    assert "NodeDataChanged path:/shop/clerk" in said, said[:4000]
    rest = re.sub(r"\nWATCHER::\n\n|WatchedEvent .*\n", "", said)
    for command, wanted in JAVA_DIALOGUE:
        found = re.search(wanted, rest, re.M)
        assert found, f"after `{command}` the shell said:\n{rest[:2000]}"
        rest = rest[found.end():]


@case
def in_c(g):
    """cli_mt creates, writes, reads and lists"""
    cases.needs(C_SHELL)
    with tempfile.NamedTemporaryFile() as output:
        shell = subprocess.Popen([C_SHELL, g.address], stdin=subprocess.PIPE, stdout=output,
                                 stderr=output, bufsize=0)
        for command, wanted in [("", "CONNECTED_STATE"), *C_DIALOGUE]:
            shell.stdin.write(f"{command}\n".encode() if command else b"")
            wait_for(f"the answer to `{command}`", lambda: re.search(wanted, read(output.name)))
        shell.communicate(b"quit\n", cases.HANG_S)
