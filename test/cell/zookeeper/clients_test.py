"""ZooKeeper's clients for Go, Node.js and C at gateways, while these and the master are killed.

Each program in clients/ gets the addresses, and opens two sessions. It goes through the features of
its library, makes an ephemeral node, sets a watch, and prints "ready". A line on its input says
that a fault is over: it then checks that its session, its node, its rights and its watch have
lasted, and is ready again. At the end of its input it closes a session, and sees the node go.
"""
import contextlib
import os
import select
import subprocess
import tempfile

from lib import cases, go
from lib.cases import case
from lib.cell import BUILD, Cell
from lib.gateway import Gateway

CLIENTS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "clients")
ROOM = os.path.join(BUILD, "test", "cell", "zookeeper-clients")
C_CLIENT = os.path.join(BUILD, "test", "cell", "zookeeper_client")
NODE_PACKAGES = "node-zookeeper-client@1.1.3", "async@3.2.6", "underscore@1.13.8"

cases.side_by_side(3)


def wait_ready(program):
    assert select.select([program.stdout], [], [], 2 * cases.HANG_S)[0], "the client hangs"
    assert program.stdout.readline() == b"ready\n", "the client has failed"


@contextlib.contextmanager
def client(command, gateways):
    """Starts the program, and adds its standard error to any failure."""
    with tempfile.TemporaryFile("a+", errors="replace") as errors:
        try:
            yield subprocess.Popen([*command, ",".join(g.address for g in gateways)], cwd=ROOM,
                                   stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors,
                                   bufsize=0)
        except (AssertionError, BrokenPipeError, subprocess.TimeoutExpired) as failure:
            errors.seek(0)
            raise AssertionError(f"{failure}; its stderr:\n{errors.read()[-6000:]}") from failure


def survives_faults(*command):
    # The library for C skips every second address, so of two it may try the dead one for ever.
    with Cell(3) as c, Gateway(c) as first, Gateway(c) as second, Gateway(c) as third, \
            client(command, gateways := (first, second, third)) as program:
        wait_ready(program)
        for gateway in gateways:
            gateway.kill()
            program.stdin.write(b"\n")
            wait_ready(program)
            gateway.start()
        c.fail_over()
        program.stdin.write(b"\n")
        wait_ready(program)
        program.stdin.close()
        assert program.wait(cases.HANG_S) == 0, f"the client exited with {program.returncode}"


@case
def in_go():
    """go-zookeeper/zk works, with its lock and its health checks"""
    os.makedirs(ROOM, exist_ok=True)
    go.run("go", "build", "-o", f"{ROOM}/go-client", ".", cwd=f"{CLIENTS}/go")
    # All Go builds have the race detector, but a data race in this library is not a gateway bug.
    survives_faults("env", "GORACE=exitcode=0 atexit_sleep_ms=0", f"{ROOM}/go-client")


@case
def in_node():
    """node-zookeeper-client works"""
    cases.needs("node", "npm")
    os.makedirs(ROOM, exist_ok=True)
    if subprocess.run(["npm", "install", "--prefix", ".", *NODE_PACKAGES, "--silent", "--no-audit",
                       "--no-fund", "--ignore-scripts", "--prefer-offline", "--no-package-lock"],
                      cwd=ROOM, timeout=240, check=False).returncode != 0:
        raise cases.Skipped("npm reaches no packages")
    survives_faults("node", f"{CLIENTS}/client.mjs")


@case
def in_c():
    """ZooKeeper's library for C works"""
    cases.needs(C_CLIENT)  # It is built if libzookeeper-mt-dev is installed.
    os.makedirs(ROOM, exist_ok=True)
    survives_faults(C_CLIENT)
