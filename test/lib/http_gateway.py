"""Runs `chubbyd gateway --http` in front of a test's cell."""
from __future__ import annotations

import contextlib
import http.client
import json
import ssl
import urllib.parse
from typing import Any

from lib import cases
from lib.gateway import Gateway


class HttpGateway(Gateway):
    """A Gateway that serves the HTTP API at `address`, instead of ZooKeeper's protocol."""

    serves = "serves HTTP clients at"
    tls: ssl.SSLContext | None = None  # Set this for a gateway with --http-tls.

    def command(self) -> list[str]:
        words = super().command()
        words[words.index("--zookeeper")] = "--http"
        return words

    def url(self, path: str) -> str:
        return f"http{'s' if self.tls else ''}://{self.address}/v1/claims{path}"

    def connect(self) -> http.client.HTTPConnection:
        if self.tls:
            return http.client.HTTPSConnection(self.address, timeout=cases.HANG_S, context=self.tls)
        return http.client.HTTPConnection(self.address, timeout=cases.HANG_S)

    def send(self, method: str, path: str, headers: dict[str, str] | None = None,
             **query: Any) -> http.client.HTTPConnection:
        """Sends a request for a lock, without waiting. `life` stands for the parameter `for`."""
        text = urllib.parse.urlencode({"for" if k == "life" else k: v for k, v in query.items()})
        connection = self.connect()
        connection.request(method, f"/v1/claims{path}{'?' if text else ''}{text}",
                           headers=headers or {})
        return connection

    def call(self, method: str, path: str, headers: dict[str, str] | None = None,
             **query: Any) -> tuple[int, Any]:
        return response_of(self.send(method, path, headers, **query))


def response_of(connection: http.client.HTTPConnection) -> tuple[int, Any]:
    """Returns the status and the decoded body, and closes the connection."""
    with contextlib.closing(connection):
        response = connection.getresponse()
        assert response.getheader("Content-Type") == "application/json"
        return response.status, json.load(response)
