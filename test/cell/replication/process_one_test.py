"""The programs answer probes, and stop on SIGTERM, as process 1 of a container."""
import os
import signal
import socket
import subprocess
import tempfile
import urllib.error

from lib import cases, processes
from lib import cell as cells
from lib.cases import case

FIRST = ["unshare", "--pid", "--fork", "--mount-proc", "--kill-child"]


def terminate(container):
    [first] = processes.children(container.pid)
    os.kill(first, signal.SIGTERM)
    return container.wait(cases.HANG_S)


def probe(c, i, path):
    try:
        c.page(i, path)
    except urllib.error.HTTPError as e:
        return e.code
    return 200


@case
def waiting_replica():
    """a replica that waits for admission is alive but not ready, and stops on SIGTERM"""
    cases.needs_permission(*FIRST)
    with cells.Cell(3, joining=True) as c:
        c.kill(2)
        c.lose_disk(3)
        c.inside = lambda i: FIRST
        c.start(3)
        try:
            c.wait_logged(3, "to be admitted")
            assert [probe(c, 3, p) for p in ("/livez", "/healthz", "/readyz")] == [200, 503, 503]
            assert terminate(c.running[3]) == 128 + signal.SIGTERM
        finally:
            c.kill(3)


@case
def waiting_commands():
    """commands that wait for a silent server stop on SIGTERM, and leave no partial file"""
    cases.needs_permission(*FIRST)
    for command in ("cat /ls/local/a", "watch /ls/local/a", "wait /ls/local/a", "lock /ls/local/a",
                    "leader /ls/local/a", "queue take /ls/local/a -- true", "backup file",
                    "cell init --single SERVER", "status", "handover",
                    "member can-stop --wait 1"):
        with socket.create_server(("127.0.0.1", 0)) as server, \
                tempfile.TemporaryDirectory() as directory:
            server.settimeout(cases.HANG_S)
            address = f"127.0.0.1:{server.getsockname()[1]}"
            container = subprocess.Popen(
                [*FIRST, os.path.abspath(cells.CHUBBY), "--servers", address, "--timeout", "1h",
                 *command.replace("SERVER", address).split()], cwd=directory)
            with server.accept()[0]:
                assert terminate(container) in (0, 128 + signal.SIGTERM), command
            assert not os.listdir(directory), command
