"""Holds file locks or PostgreSQL's advisory locks for test/bench/takeover.

usage: local_holder.py flock DIRECTORY
       local_holder.py postgresql URL

The program supports the commands lock and close of test/lib/holders.py.
"""
import fcntl
import importlib
import os
import sys
from typing import Any


def flock(directory: str, name: str) -> Any:
    file = open(os.path.join(directory, name), "wb")
    fcntl.flock(file, fcntl.LOCK_EX)
    return file


def postgresql(url: str, name: str) -> Any:
    connection = importlib.import_module("psycopg2").connect(url)
    connection.autocommit = True
    connection.cursor().execute("SELECT pg_advisory_lock(hashtext(%s))", [name])
    return connection


lock = {"flock": flock, "postgresql": postgresql}[sys.argv[1]]
held = []
for line in sys.stdin:
    if line.startswith("lock "):
        held.append(lock(sys.argv[2], os.path.basename(line.strip())))
    else:
        held.pop().close()
    os.write(1, b"ok\n")
