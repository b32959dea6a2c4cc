#!/usr/bin/env python3
"""Prints a file of a Chubby cell, and again after each change, also when the master changes.

usage: CHUBBY_SERVERS=HOST:PORT,... chubby_watch.py PATH

It takes the compiled .proto files and the settings for TLS from chubby_lock.py, and needs no
session. docs/any-language.md explains it.
"""
import os
import sys
import time
from typing import Any

from chubby_lock import Session, grpc, may_repeat, pb, refusal_of, rpc

OPTIONS = [("grpc.max_reconnect_backoff_ms", 1000), ("grpc.enable_http_proxy", 0)]
replicas = [rpc.ChubbyStub(Session.channel(address, OPTIONS))
            for address in os.environ.get("CHUBBY_SERVERS", "127.0.0.1:7401").split(",")]


def ask(method: str, request: Any) -> Any:
    """Tries the replicas in turn until the master answers. None: there is no such file."""
    while True:
        try:
            return getattr(replicas[0], method)(request, timeout=7)
        except grpc.RpcError as failure:
            if failure.code() == grpc.StatusCode.NOT_FOUND:
                return None
            if not may_repeat(failure, refusal_of(failure)):
                sys.exit(f"chubby_watch.py: {failure.details()}")
        replicas.append(replicas.pop(0))
        time.sleep(0.05)


def follow(path: str) -> None:
    told = ask("Watch", pb.WatchRequest(path=path, wait_ms=1))  # only for its revision
    while True:
        file = ask("Read", pb.ReadRequest(path=path))
        print(file.contents.decode(errors="replace") if file else "(none)", flush=True)
        while True:  # until there is an event; each kind means "read again", also EVENT_LOST
            told = ask("Watch", pb.WatchRequest(path=path, after=told.revision, wait_ms=5000))
            if told.events:
                break


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit("usage: chubby_watch.py PATH")
    follow(sys.argv[1])
