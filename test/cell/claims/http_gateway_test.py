"""The HTTP API for claims: its methods, bad input, secrets, limits and failovers."""
import concurrent.futures
import contextlib
import functools
import http.client
import json
import os
import pathlib
import re
import resource
import shutil
import signal
import socket
import ssl
import time
import types
import urllib.parse

from lib import cases
from lib import zookeeper_wire as zk
from lib.cases import case, long_case
from lib.cell import Cell, needs_plain_build, wait_for
from lib.http_gateway import HttpGateway, response_of

ID, SECRET, OTHER = "private-id", "secret-0123456789", "secret-9876543210"
GET = b"GET /v1/claims/ls/local/raw HTTP/1.1\r\nHost: localhost\r\n"
PUT = b"PUT /v1/claims/ls/local/raw?id=private-id&for=1h HTTP/1.1\r\nHost: localhost\r\n"
CHUNKED = b"Transfer-Encoding: chunked\r\n\r\n"


@cases.share
@contextlib.contextmanager
def served():
    with Cell(1, tls=True, name="prod") as c, HttpGateway(c) as g:
        yield types.SimpleNamespace(cell=c, gateway=g)


def ok(result):
    assert result[0] == 200, result
    return result[1]


def wait_queued(g, path, count):
    wait_for(f"{count} waiters", lambda: ok(g.call("GET", path))["waiter_count"] == count)


def sent(g, data):
    connection = socket.create_connection(("127.0.0.1", g.port), cases.HANG_S)
    connection.sendall(data)
    return connection


def received(connection):
    with connection, http.client.HTTPResponse(connection) as response:
        response.begin()
        return response.status, json.load(response)


def replace(path, text):
    pathlib.Path(path + ".new").write_bytes(text.encode())
    os.rename(path + ".new", path)
    return path


def bearer(secret):
    return {"Authorization": f"Bearer {secret}"}


@case
def methods(s):
    """each method is idempotent, and only the holder's id extends or releases a claim"""
    g, path = s.gateway, "/ls/local/deploy"
    assert ok(g.call("GET", path))["holders"] == []
    first, again = (ok(g.call("PUT", path, id=ID, life="30m", owner='a "b"')) for _ in range(2))
    assert first["token"] == again["token"] and first["fence_name"] == "/ls/prod/deploy"
    assert again["already_held"] and 1700_000 < first["left_ms"] <= 1800_000
    for more in {}, {"wait": "50ms"}:
        status, body = g.call("PUT", path, id="other", life=60, **more)
        assert (status, body["error"]) == (409, "BUSY") and ID not in str(body)
    assert g.call("PATCH", path, id="other", life=60)[0] == 410
    assert g.call("PATCH", path, id=ID, life=60, token=1)[0] == 410
    assert ok(g.call("PATCH", path, id=ID, life="7d", token=first["token"]))["left_ms"] > 5e8
    assert not ok(g.call("DELETE", path, id="stranger"))["released"]
    holder, = ok(g.call("GET", path))["holders"]
    assert (holder["token"], holder["owner"]) == (first["token"], 'a "b"') and ID not in str(holder)
    assert [ok(g.call("DELETE", path, id=ID))["released"] for _ in range(2)] == [True, False]
    for name in "ab":
        assert ok(g.call("PUT", path + "2", id=name, life=60, shared=True))["mode"] == "shared"
    assert "paths" in ok(received(sent(g, b"GET /v1/openapi.json HTTP/1.0\r\n\r\n")))
    wait_for("readiness", lambda: g.page("/readyz")[0] == 200)


@case
def spellings(s):
    """a URL names the same lock as the tool does, and its id and mode keep their meaning"""
    g, name = s.gateway, "Build-c++ a@b=c&d;e,f:g%41%2F\\~?#\u00e9e\u0301. "
    path = f"/ls/local/{name}"
    s.cell.chubby("claim", path, "--id", "tool", "--for", "1h")
    for unescaped in "/", "/+@=&;,:":
        url = urllib.parse.quote(path, safe=unescaped)
        assert g.call("PUT", url, id=ID, life=60)[0] == 409, cases.violated(f"{url}: two holders")
        assert len(ok(g.call("GET", url))["holders"]) == 1, url
    assert ok(g.call("PUT", f"{url}2", id=name, life=60))["fence_name"] == f"/ls/prod/{name}2"
    for other in (name.lower(), name.strip(), name.replace("+", " "), name.replace("%41", "A"),
                  *(name.partition(mark)[0] for mark in "=&;?#")):
        assert not ok(g.call("DELETE", f"{url}2", id=other))["released"], cases.violated(other)
    assert ok(g.call("DELETE", f"{url}2?id={urllib.parse.quote(name, safe='=;?')}"))["released"]
    for mode, words in ("exclusive", "false False 0"), ("shared", "true True 1"):
        for word in words.split():
            grant = ok(g.call("PUT", f"/ls/local/mode-{word}", id=ID, life=60, shared=word))
            assert grant["mode"] == mode, cases.violated(f"shared={word}: {grant}")


@case
def waiting(s):
    """a waiter gets its full time to live, unless it has hung up"""
    g, path = s.gateway, "/ls/local/queue"
    ok(g.call("PUT", path, id="a", life="1h"))
    stays = g.send("PUT", path, id="b", life="1h", wait=60)
    wait_queued(g, path, 1)
    leaves = g.send("PUT", path, id="c", life="1h", wait=60)
    wait_queued(g, path, 2)
    g.wait_metric("http_waiters", 2)
    leaves.close()
    g.wait_metric("http_waiters", 1)
    ok(g.call("DELETE", path, id="a"))
    grant = ok(response_of(stays))
    assert grant["left_ms"] > 3400_000 and not grant["already_held"]
    ok(g.call("DELETE", path, id="b"))
    s.cell.settle()
    assert all(h["left_ms"] < 11_000 for h in ok(g.call("GET", path))["holders"])


@case
def paused_gateway(s):
    """a waiter that hangs up while its gateway is paused does not get its full time to live"""
    path = "/ls/local/paused"
    ok(s.gateway.call("PUT", path, id="a", life="1h"))
    with HttpGateway(s.cell) as g:
        waiter = g.send("PUT", path, id="b", life="1h", wait=60)
        wait_queued(g, path, 1)
        g.wait_metric("http_waiters", 1)
        os.kill(g.pid, signal.SIGSTOP)
        os.waitpid(g.pid, os.WUNTRACED)
        ok(s.gateway.call("DELETE", path, id="a"))
        s.cell.settle()
        waiter.close()
        os.kill(g.pid, signal.SIGCONT)
        g.wait_metric("http_waiters", 0)
        holders = ok(g.call("GET", path))["holders"]
        assert all(h["left_ms"] < 11_000 for h in holders), holders


@case
def latency(s):
    """the histogram counts requests by method, except for invalid ones and those that waited"""
    def series(suffix):
        pattern = rf'(?m)^chubby_gateway_http_request_seconds_{suffix} (\S+)$'
        return {m: float(n) for m, n in re.findall(pattern, g.page("/metrics")[1])}

    path = "/ls/local/latency"
    with HttpGateway(s.cell) as g:
        ok(g.call("PUT", path, id="a", life="1h", wait=60))
        assert g.call("PUT", path, id="b", life=5)[0] == 409
        assert g.call("PATCH", path)[0] == 400
        waiter = g.send("PUT", path, id="b", life="1h", wait=60)
        wait_queued(s.gateway, path, 1)
        ok(s.gateway.call("DELETE", path, id="a"))
        ok(response_of(waiter))
        assert g.call("PUT", path, id="c", life=5, wait="50ms")[0] == 409
        ok(g.call("DELETE", path, id="b"))
        counts = r'count\{method="(\w+)"\}'
        wait_for("the last request", lambda: series(counts)["DELETE"] == 1)
        assert series(counts) == {"GET": 0, "PUT": 2, "PATCH": 0, "DELETE": 1}
        assert series(r'bucket\{method="(\w+)",le="\+Inf"\}') == series(counts)
        assert series(r'sum\{method="(\w+)"\}')["PUT"] > 0


@case
def bad_parameters(s):
    """an invalid path or parameter gets an error that names it"""
    for url, words in [
            ("x?for=5", "`id`"), ("x?id=&for=5", "unset"), ("x?id&for=5", "empty"),
            (f"x?id={'i' * 129}&for=5", "128"), ("x?id=a%00b&for=5", "NUL"), ("x?id=%", "percent"),
            ("x?id=%ff", "UTF-8"), ("x?id=%4g", "percent"), ("x?id=a&id=b", "once"),
            ("x?id=a", "`for`"), ("x?for=999ms", "1s"), ("x?for=8d", "7d"), ("x?for=-1", "`for`"),
            ("x?wait=61", "60s"), ("x?shared=2", "true"), ("x?ttl=5", "only"), ("x/", "slash"),
            (f"x?owner={'o' * 257}", "256"), ("a/%2e%2e/b", '".."'), ("a%00b", "NUL")]:
        status, body = s.gateway.call("PUT", "/ls/local/" + url)
        assert status == 400 and words in body["message"], (url, status, body)
    assert s.gateway.call("PATCH", "/ls/local/x", id=ID, life=5, token=0)[0] == 400
    assert s.gateway.call("PUT", "/ls/elsewhere/x", id=ID, life=5)[0] == 400
    assert s.gateway.call("POST", "/ls/local/x", id=ID, life=5)[0] == 405


@case
def bad_requests(s):
    """oversized and malformed requests, and those of web pages, get JSON errors and do nothing"""
    g = s.gateway
    for expected, data in [
            (414, b"GET /" + b"a" * 100_000), (431, PUT + b"X: " + b"a" * 100_000),
            (431, PUT + b"X: a\r\n" * 200), (431, b"GET /?" + b"&" * 2000),
            (413, PUT + b"Content-Length: 9000000000\r\n\r\n" + b"a" * 100_000),
            (413, PUT + b"Content-Length: 0\r\nContent-Length: 5\r\n\r\n"),
            (413, PUT + CHUNKED + b"2\r\n{}\r\n"), (400, PUT + b"Content-Length: x\r\n\r\n"),
            (400, PUT + b"no colon\r\n\r\n"), (400, b"hello\r\n\r\n"), (400, b"\x16\x03\x01"),
            (400, b"GET / HTTP/9.9\r\n\r\n"), (404, b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n"),
            (400, PUT + b"A: b\r\n c\r\n\r\n"), (400, PUT + b": b\r\n\r\n"),
            (400, PUT + b"Content-Length : 5\r\n\r\n"), (400, PUT + CHUNKED + b"0x\r\n\r\n"),
            (413, PUT + CHUNKED + b"02\r\n{}\r\n0\r\n\r\n"),
            (403, PUT + b"Origin: null\r\n\r\n"), (403, GET + b"Sec-Fetch-Site: same-site\r\n\r\n"),
            (403, PUT.replace(b"localhost", b"127.0.0.1.example") + b"\r\n")]:
        status, body = received(sent(g, data))
        assert status == expected and body["message"], (data[:150], status, body)
    assert ok(g.call("GET", "/ls/local/raw"))["holders"] == []
    assert ID not in g.log()


@case
def framing(s):
    """requests may be pipelined, reach both size limits, or have an empty chunked body"""
    largest = (GET + b"X: a\r\n" * 97 + b"Y: ").ljust(7996, b"a") + b"\r\n\r\n"
    requests = [GET + b"\r\n", GET + CHUNKED + b"0\r\n\r\n", largest] * 5
    with sent(s.gateway, b"".join(requests) + GET + b"Connection: close\r\n\r\n") as connection:
        text = connection.makefile("rb").read()
    assert re.findall(rb"HTTP/1.1 (\d+)", text) == [b"200"] * 16, text


@case
def persistence(s):
    """the version and the Connection header decide whether a connection serves another request"""
    old = GET.replace(b"1.1", b"1.0")
    for data, header, count in [
            (GET + b"\r\n", None, 2), (GET + b"connection: TE, Close\r\n\r\n", "close", 1),
            (old + b"\r\n", "close", 1), (old + b"Connection: keep-alive\r\n\r\n", "Keep-Alive", 2),
            (GET + b"Content-Length: 0\r\n\r\n", None, 2),
            (GET + b"Content-Length: 0\r\n" + CHUNKED + b"0\r\n\r\n", "close", 1)]:
        with sent(s.gateway, data + old + b"\r\n") as connection:
            stream = connection.makefile("rb")
            assert stream.readline() == b"HTTP/1.1 200 OK\r\n", data
            headers = http.client.parse_headers(stream)
            assert headers["Connection"] == header and headers["Date"].endswith(" GMT"), data
            assert 1 + stream.read().count(b"HTTP/1.1 200") == count, data


@case
def head_and_continue(s):
    """HEAD gets no body, and a client that expects 100 Continue gets it before its last chunk"""
    with sent(s.gateway, GET.replace(b"GET", b"HEAD") + b"\r\n") as connection:
        stream = connection.makefile("rb")
        assert stream.readline() == b"HTTP/1.1 200 OK\r\n"
        size = int(http.client.parse_headers(stream)["Content-Length"])
        connection.sendall(GET + b"Expect: 100-continue\r\n" + CHUNKED)
        assert stream.readline() + stream.readline() == b"HTTP/1.1 100 Continue\r\n\r\n"
        connection.sendall(b"0;a=b\r\nX: y\r\n\r\n")
        assert stream.readline() == b"HTTP/1.1 200 OK\r\n"
        http.client.parse_headers(stream)
        assert json.loads(stream.read(size))["holders"] == []


@case
def secrets(s):
    """a secret is confined to its directory and its own ids; secrets and certificates reload"""
    c, path = s.cell, "/ls/local/ci/x"
    c.chubby("mkdir", "/ls/local/ci")
    own = shutil.copytree(c.tls_of("1/client-port"), c.path("https"))
    authority = shutil.move(f"{own}/ca.crt", c.path("https-ca.crt"))  # Only clients need it.
    file = replace(c.path("secrets"), f"\ufeff# Jobs\r\nci\t/ls/prod/ci/ {SECRET} # new\r\n"
                   f"all /ls/local {OTHER}\nfar /ls/far {OTHER}x")
    with HttpGateway(c, "--http-tls", own, "--http-secrets", file) as g:
        assert "https://" in g.call("GET", path)[1]["message"]
        g.tls = ssl.create_default_context(cafile=authority)
        for headers in None, bearer(SECRET[:-1]), bearer(""):
            assert g.call("GET", path, headers)[0] == 401
        for outside in "/ls/local/cix", "/ls/local", "/ls/far/ci/x", "/ls/local/ci%252Fx":
            assert g.call("GET", outside, bearer(SECRET))[0] == 403, outside
        assert g.call("GET", path, bearer(OTHER + "x"))[1]["error"] == "WRONG_CELL"
        ok(g.call("PUT", path, bearer(SECRET), id=ID, life="1h"))
        assert not ok(g.call("DELETE", path, bearer(OTHER), id=ID))["released"]
        assert ok(g.call("GET", path, bearer(OTHER)))["holders"][0]["host"] == "ci"
        renewed = c.certificate("short", "replica", "1", "127.0.0.1", "--days", "2")
        for name in "tls.key", "tls.crt":
            os.rename(f"{renewed}/client-port/{name}", f"{own}/{name}")
        replace(file, f"ci /ls/local/ci {SECRET}2\n")
        wait_for("the revocation", lambda: g.call("GET", path, bearer(SECRET))[0] == 401)
        assert g.metrics()["http_secrets_load_failed"] == 0
        replace(file, f"ci {SECRET} /ls/local/ci\n")
        g.wait_logged("the HTTP secrets stay as they were")
        g.wait_metric("http_secrets_load_failed", 1)
        wait_for("the renewal", lambda: g.metrics()["certificate_expires_seconds"] <= 2 * 86400)
        assert "ca.crt" not in g.log()
        assert ok(g.call("DELETE", path, bearer(SECRET + "2"), id=ID))["released"]
        replace(file, f"ci /ls/local/ci {SECRET}2\n")
        g.wait_metric("http_secrets_load_failed", 0)
        assert not re.search(f"{ID}|secret-", g.log() + c.log(1) + g.page("/metrics")[1])


@case
def settings(s):
    """unsafe or incomplete settings are refused at the start"""
    good = f"a /ls/local {SECRET}\n"
    for text, words in [(None, "--http-secrets"), (good, "--http-tls"), ("", "no secrets"),
                        ("a /ls/local short", "line 1"), (good * 2, "same secret")]:
        flags = ["--http-secrets", replace(s.cell.path("bad"), text)] if text is not None else []
        with HttpGateway(s.cell, "--check", *flags, started=False) as g:
            if words.startswith("--"):
                g.address = f"0.0.0.0:{g.port}"
            assert words in g.refusal(), g.log()


@case
def limits(s):
    """stalled clients and a full queue do not lock out others; a stop answers waiters with 503"""
    path = "/ls/local/limits"
    with HttpGateway(s.cell, "--max-connections", "20", "--http-max-waiters", "1",
                     "--zookeeper", "auto") as g, contextlib.ExitStack() as stack:
        ok(g.call("PUT", path, id="a", life="1h"))
        waiter = g.send("PUT", path, id="b", life="1h", wait=60)
        wait_queued(g, path, 1)
        for data in [b"", GET] * 12:
            stack.enter_context(sent(g, data))
        assert g.call("PUT", path, id="c", life=5, wait=60)[0] == 429
        ok(g.call("PUT", path + "-free", id="c", life=5, wait=60))
        g.wait_logged("serves ZooKeeper's clients")
        zk.Client(re.search(r"ZooKeeper's clients at (\S+)", g.log())[1]).ping()
        g.stop()
        assert response_of(waiter)[0] == 503


@case
def stalled_backlog(s):
    """a client is served although far more stalled connections than the limit came before it"""
    with HttpGateway(s.cell, "--max-connections", "1") as g, contextlib.ExitStack() as stack:
        for data in [b"", GET] * 200:
            stack.enter_context(sent(g, data))
        ok(g.call("GET", "/ls/local/raw"))


@case
def waiter_shares(s):
    """one bearer cannot use up the waiting requests of the others"""
    path = "/ls/local/shares"
    file = replace(s.cell.path("shares"), f"a {path} {SECRET}\nb {path} {OTHER}\n")
    ok(s.gateway.call("PUT", path, id="holder", life="1h"))
    with HttpGateway(s.cell, "--http-secrets", file, "--http-max-waiters", "10") as g:
        crowd = [g.send("PUT", path, bearer(SECRET), id=i, life=5, wait=60) for i in range(9)]
        wait_queued(s.gateway, path, 9)
        assert g.call("PUT", path, bearer(SECRET), id="x", life=5, wait="1ms")[0] == 429
        assert g.call("PUT", path, bearer(OTHER), id="x", life=5, wait="1ms")[0] == 409
        for waiter in crowd:
            waiter.close()


@cases.nightly_case
def impatient_clients(s):
    """a lock recovers although every client that has to wait soon hangs up"""
    path = "/ls/local/impatient"
    ok(s.gateway.call("PUT", path, id="slow", life=3))
    for i in range(100):
        waiter = s.gateway.send("PUT", path, id=i, life=30, wait=50)
        waiter.sock.settimeout(0.75)  # This does not divide the 10 seconds of a place.
        with contextlib.suppress(TimeoutError):
            ok(response_of(waiter))
            return
    raise AssertionError("abandoned waiters pass the lock among themselves")


@case
def failover(_):
    """open requests and new ones succeed across a failover"""
    path = "/ls/local/x"
    with Cell(3, by_hand=True) as c, HttpGateway(c) as g:
        first = ok(g.call("PUT", path, id="a", life="1h"))
        waiter = g.send("PUT", path, id="b", life="1h", wait=60)
        wait_queued(g, path, 1)
        c.kill(c.wait_master())
        ok(g.call("PUT", path + "2", id="a", life="1h", wait=60))
        ok(g.call("PATCH", path, id="a", life="1h", token=first["token"]))
        ok(g.call("DELETE", path, id="a"))
        assert int(ok(response_of(waiter))["token"]) > int(first["token"]), \
            cases.violated("the token did not grow")


@long_case
def outage(_):
    """without a cell requests get 503; the gateway recovers, and stays ready while it is idle"""
    with Cell(1, by_hand=True) as c, HttpGateway(c) as g:
        c.stop(1)
        stalled = sent(g, GET)
        assert g.call("PUT", "/ls/local/x", id="a", life=5)[0] == 503
        assert received(stalled)[0] == 408
        wait_for("the gateway to be unready", lambda: g.page("/readyz")[0] == 503)
        g.stop()
        g.start(wait=False)
        g.wait_logged("HTTP is not ready")
        c.start(1)
        g.wait_logged(g.serves, 2)
        log = g.log()
        time.sleep(80)  # The cell ends idle sessions after a minute.
        ok(g.call("PUT", "/ls/local/x", id="a", life=5))
        assert g.log() == log


def shared_claim(g, path, number):
    return g.send("PUT", path, id=number, life=60, wait=60, shared=True)


@long_case
def many_waiters(s):
    """5,000 waiters keep their places and need less than 200 MB"""
    needs_plain_build("it measures memory")
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    path = "/ls/local/crowd"
    with HttpGateway(s.cell) as g:
        ok(g.call("PUT", path, id="holder", life="1h"))
        send = functools.partial(shared_claim, g, path)
        with concurrent.futures.ThreadPoolExecutor(32) as pool:
            crowd = list(pool.map(send, range(5000)))
        wait_queued(g, path, 5000)
        time.sleep(12)  # A place that is not renewed expires after 10 seconds.
        assert ok(g.call("GET", path))["waiter_count"] == 5000
        ok(g.call("DELETE", path, id="holder"))
        for waiter in crowd:
            ok(response_of(waiter))
        status = pathlib.Path(f"/proc/{g.pid}/status").read_text(encoding="ascii")
        peak_mb = int(re.search(r"VmHWM:\s*(\d+)", status)[1]) * 1024 / 1e6
        print(f"peak memory: {peak_mb:.0f} MB")
        assert peak_mb < 200
