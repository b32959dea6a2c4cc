"""Cancelled waits behind real nginx and HAProxy, with the settings that docs/http.md gives."""
import concurrent.futures
import contextlib
import http.client
import os
import random
import re
import socket
import subprocess
import time
import uuid
from pathlib import Path

from lib import cases, ports
from lib import cell as cells
from lib.cases import case
from lib.http_gateway import HttpGateway, response_of

MANUAL = Path(cells.TOP, "docs", "http.md").read_text(encoding="utf-8")
NGINX = """daemon off; master_process off; pid {directory}/pid; error_log stderr; events {{}}
http {{
    client_body_temp_path {directory}; proxy_temp_path {directory}; fastcgi_temp_path {directory};
    uwsgi_temp_path {directory}; scgi_temp_path {directory};
    upstream localhost {{ server {0.address}; server {1.address}; }}
    server {{ listen 127.0.0.1:{port}; {settings} location / {{ proxy_pass http://localhost; }} }}
}}
"""
HAPROXY = """global
    maxconn 200
listen claims
    mode http
    bind 127.0.0.1:{port}
    timeout connect 5s
    timeout client 80s
{settings}
    server a {0.address}
    server b {1.address}
"""
os.environ["PATH"] += ":/usr/sbin"


@cases.share
@contextlib.contextmanager
def gateways():
    cases.needs("nginx", "haproxy")
    with cells.Cell(3, lease_ms=1000) as c, HttpGateway(c) as a, HttpGateway(c) as b:
        yield a, b


def settings_of(proxy):
    rows = re.search(r"\| nginx \| HAProxy \|\n.*\n((?:\|.*\n)+)", MANUAL)[1].splitlines()
    column = {"nginx": 2, "haproxy": 3}[proxy]
    return [setting for row in rows for setting in re.findall("`(.*?)`", row.split("|")[column])]


@contextlib.contextmanager
def running(proxy, pair, without=None):
    """Yields the proxy's port."""
    def listens():
        assert process.poll() is None, f"{proxy} exited with {process.returncode}"
        with socket.socket() as s:
            return s.connect_ex(("127.0.0.1", base + 1)) == 0

    base = ports.free_base(1)
    directory = Path(pair[0].cell.path(f"{proxy}-{base}"))
    directory.mkdir(exist_ok=True)
    settings = "\n".join(s for s in settings_of(proxy) if s != without)
    text, flags = (NGINX, ["-e", "stderr", "-c"]) if proxy == "nginx" else (HAPROXY, ["-db", "-f"])
    (directory / "config").write_text(
        text.format(*pair, port=base + 1, directory=directory, settings=settings))
    with subprocess.Popen([proxy, *flags, directory / "config"]) as process:
        try:
            cells.wait_for(proxy, listens)
            yield base + 1
        finally:
            process.kill()
            ports.release_base(base)


def send(port, method, target, timeout_s=cases.HANG_S):
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=timeout_s)
    connection.request(method, "/v1/claims" + target)
    return connection


def call(*arguments):
    return response_of(send(*arguments))


def check_killed_waiter(port, pair, path):
    assert call(port, "PUT", f"{path}?id=first&for=1h")[0] == 200
    waiter = send(port, "PUT", f"{path}?id=killed&for=1h&wait=60s")
    cells.wait_for("the waiter", lambda: call(port, "GET", path)[1]["waiter_count"] == 1)

    def waiting():
        return any("\nchubby_gateway_http_waiters 0\n" not in g.page("/metrics")[1] for g in pair)

    cells.wait_for("the gateway to count the waiter", waiting)
    waiter.close()
    cells.wait_for("the gateway to notice the hang-up", lambda: not waiting())
    call(port, "DELETE", f"{path}?id=first")
    began = time.monotonic()
    assert call(port, "PUT", f"{path}?id=next&for=1h&wait=20s")[0] == 200
    cases.within(1, time.monotonic() - began, "passing the killed waiter")


def check_released_waits(port, path):
    """Callers give up at random times, and then release. Returns when 60 have done so."""
    def work(seed):
        chance = random.Random(seed)
        while len(cancelled) < 60:
            name = uuid.uuid4().hex
            try:
                call(port, "PUT", f"{path}?id={name}&owner={name}&for=1h&wait=10s",
                     chance.uniform(0.1, 0.3))
                time.sleep(0.06)  # This is the work under the lock.
            except TimeoutError:
                cancelled.append(name)
            if call(port, "DELETE", f"{path}?id={name}")[1]["released"]:
                released.add(name)
            ended = set(released)
            lock = call(port, "GET", path)[1]
            returned = ended & {party["owner"] for party in lock["holders"] + lock["waiters"]}
            assert not returned, cases.violated("a released claim has returned")

    cancelled, released = [], set()
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        list(pool.map(work, range(cases.seed(), cases.seed() + 6)))


@case
def nginx(pair):
    """behind nginx, neither a killed nor a released waiter gets the lock"""
    with running("nginx", pair) as port:
        check_killed_waiter(port, pair, "/ls/local/nginx-killed")
        check_released_waits(port, "/ls/local/nginx-released")


@case
def haproxy(pair):
    """the same holds behind HAProxy"""
    with running("haproxy", pair) as port:
        check_killed_waiter(port, pair, "/ls/local/haproxy-killed")
        check_released_waits(port, "/ls/local/haproxy-released")


@case
def open_requests(pair):
    """a release ends a wait even if HAProxy keeps the abandoned request open"""
    with running("haproxy", pair, without="option abortonclose") as port:
        check_released_waits(port, "/ls/local/open")
