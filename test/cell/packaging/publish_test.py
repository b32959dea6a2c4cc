"""`chubbyd dev --insecure-publish`, with the command and the ports of the example compose file.

The test has its own network namespace. A server that listens only on 127.0.0.1 does not answer at
OUTSIDE, so that address stands for a container's address.
"""
import contextlib
import os
import socket
import subprocess
import tempfile
import urllib.request

import yaml

from lib import cases, names_world
from lib import cell as cells
from lib import zookeeper_wire as zk
from lib.cases import case

OUTSIDE = "127.0.0.2"
with open(f"{cells.TOP}/deploy/examples/compose.yaml", encoding="utf-8") as file:
    SERVICE = yaml.safe_load(file)["services"]["chubby"]
PORTS = [int(mapping.split(":")[-1]) for mapping in SERVICE["ports"]]

cases.share(names_world.world)


def is_open(host, port):
    with socket.socket() as s:
        return s.connect_ex((host, port)) == 0


@contextlib.contextmanager
def development_cell(data, *more, without=None):
    """Gives the log of the supervisor."""
    words = [data if word == "/var/lib/chubby" else word for word in SERVICE["command"].split()
             if word != without]
    with tempfile.TemporaryFile("w+") as log, \
            subprocess.Popen([cells.CHUBBYD, *words, *more], stderr=log) as p:
        try:
            cells.wait_for("all ports", lambda: all(is_open("127.0.0.1", n) for n in PORTS))
            log.seek(0)
            yield log.read()
        finally:
            p.terminate()


def http(method, url, **headers):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        return opener.open(urllib.request.Request(url, method=method, headers=headers)).status
    except urllib.error.HTTPError as error:
        return error.code


@case
def published():
    """all client ports serve other hosts after a warning, but only while the option is given"""
    env = {"PATH": f"{os.path.dirname(cells.CHUBBY)}:{os.environ['PATH']}"}
    claim = f"http://{OUTSIDE}:7480/v1/claims/ls/local/deploy?id=1&for=1m"
    with tempfile.TemporaryDirectory() as data:
        with development_cell(data) as log:
            assert "anyone who can reach them can read and change all data" in log, log
            subprocess.run(["chubby", "lock", "--servers", OUTSIDE, "/ls/local/a", "--", "true"],
                           env=env, check=True)
            subprocess.run(SERVICE["healthcheck"]["test"][1:], env=env, check=True,
                           stdout=subprocess.DEVNULL)
            assert http("GET", f"http://{OUTSIDE}:7601/", Host="chubby:7601") == 200
            assert http("PUT", claim, Origin="http://shop.test") == 403
            assert http("PUT", claim, Host="chubby:7480") == 200
            cells.wait_for("the gateway", lambda: zk.word(f"{OUTSIDE}:2181", "isro") == "rw")
            with zk.Client(f"{OUTSIDE}:2181") as client:
                client.create("/a", b"")
            assert not is_open(OUTSIDE, 7501), "the peer port is published"
        with development_cell(data, without="--insecure-publish"):
            assert [port for port in PORTS if is_open(OUTSIDE, port)] == []


@case
def with_tls():
    """with TLS, the published HTTP API still requires its secret"""
    with tempfile.TemporaryDirectory() as data, development_cell(data, "--tls"):
        assert all(is_open(OUTSIDE, port) for port in PORTS)
        r = subprocess.run(["curl", "-sk", "--noproxy", "*", "-o", os.devnull, "-w", "%{http_code}",
                            f"https://{OUTSIDE}:7480/v1/claims/ls/local/a"], capture_output=True,
                           text=True, check=True)
        assert r.stdout == "401", r.stdout
