"""The driver for HTTP. It runs in the test's process, and starts a gateway for each trial."""
import asyncio
import json
import urllib.parse

from callers import Answer
from lib.http_gateway import HttpGateway

METHODS = {"claim": "PUT", "extend": "PATCH", "release": "DELETE"}
QUERY = {"id": ("id", "{}"), "ttl": ("for", "{}ms"), "wait": ("wait", "{}ms"),
         "owner": ("owner", "{}"), "shared": ("shared", "true"), "token": ("token", "{}"),
         "ephemeral": ("ephemeral", "true")}


class Gateways:
    async def start(self, env):
        pass

    async def stop(self):
        pass

    def caller(self, trial):
        return Caller(trial.stage.cell)


class Caller:
    def __init__(self, cell):
        self.gateway = HttpGateway(cell, started=False).__enter__()
        self.env, self.writer, self.claim = cell.env, None, None

    async def request(self, method, path, query):
        """Returns the status and the body, or None and the reason."""
        reader, self.writer = await asyncio.open_connection("127.0.0.1", self.gateway.port)
        self.writer.write(f"{method} /v1/claims{path}?{urllib.parse.urlencode(query)} HTTP/1.1\r\n"
                          f"Host: {self.gateway.address}\r\nConnection: close\r\n\r\n".encode())
        head, _, body = (await reader.read()).partition(b"\r\n\r\n")
        self.writer.close()
        return (int(head.split()[1]), json.loads(body)) if body else (None, "no response")

    async def call(self, verb, a):
        if verb == "connect":
            await asyncio.to_thread(self.gateway.start,
                                    env={**self.env, "CHUBBY_SERVERS": a["servers"]})
            return Answer("ok")
        if verb == "ping":
            return Answer(f"ok status={(await self.request('GET', '/ls/local/ping', {}))[0]}")
        if verb == "return":
            verb, a = "release", self.claim
        status, body = await self.request(METHODS[verb], a["path"], {
            QUERY[name][0]: QUERY[name][1].format(value) for name, value in a.items()
            if name in QUERY and value and (name != "wait" or verb == "claim")})
        if status != 200 or body.get("released") is False:
            is_busy = status == 409 and body["error"] == "BUSY"
            return Answer("busy" if is_busy else "lost" if status == 410
                          else f"failed {status} {body}")
        if verb != "claim":
            return Answer(f"ok left={body['left_ms']}" if verb == "extend" else "ok")
        self.claim = {"path": a["path"], "id": a["id"]}
        return Answer(f"granted token={body['token']} sequencer={body['sequencer']} "
                      f"fence={body['fence_name']} left={body['left_ms']} id={a['id']}")

    def cancel(self):
        self.writer.close()

    async def close(self):
        if self.writer:
            self.cancel()
        await asyncio.to_thread(self.gateway.__exit__, None, None, None)
