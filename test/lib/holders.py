"""Builds and controls the lock holders in test/cell/reap/holders, one for each language.

A holder's arguments are its lease and its lock-delay in seconds. It reads commands from standard
input, and answers each with "ok":

  lock PATH          Opens a new client, and waits for the lock.
  close              Closes the newest client.
  reopen FILE        Opens and closes a file, which would drop a POSIX lock on it.
  spawn              Runs another program.
  ping               Does nothing.
  collect            Drops all references to its clients and locks, and collects garbage. Not in C.

Only C and Python have these:

  fork               Forks a child that closes the inherited clients and exits normally.
  continue-in-fork   Forks. The child takes over the commands, and the parent waits.
  daemonize          Continues as a daemon, whose parent exits.
"""
from __future__ import annotations

import functools
import os
import select
import socket
import struct
import subprocess
import sys
from typing import Any

from lib import go, java
from lib.cell import BUILD, TOP

LANGUAGES = ["C", "Python", "Go", "Java"]
SOURCES = f"{TOP}/test/cell/reap/holders"
CREDENTIALS = struct.Struct("iII")
ANSWER_WITHIN_S = 120


@functools.lru_cache(maxsize=None)
def command(language: str, room: str, detects_races: bool = False) -> list[str]:
    """Builds the holder in the directory `room`, and returns its command without arguments."""
    if language == "C":
        return [f"{BUILD}/test/cell/reap_holder"]
    if language == "Python":
        return ["env", "-u", "PYTHONDONTWRITEBYTECODE", f"PYTHONPYCACHEPREFIX={room}/python",
                f"PYTHONPATH={TOP}/libchubby/python",
                f"CHUBBY_LIBRARY={BUILD}/libchubby/libchubby.so.0", sys.executable,
                f"{SOURCES}/holder.py"]
    if language == "Go":
        go.run("go", "build", f"-race={detects_races}", "-ldflags=-w", "-o", f"{room}/holder",
               f"{SOURCES}/holder.go")
        return ["env", "GORACE=halt_on_error=1", f"{room}/holder"]
    return java_command(f"{SOURCES}/Holder.java", ":".join(java.class_path()[1:]), room)


def java_command(source: str, jars: str, room: str) -> list[str]:
    subprocess.run(["javac", *(f"-J{flag}" for flag in java.FLAGS), "-proc:none", "-cp", jars,
                    "-d", room, source], check=True)
    return ["java", *java.FLAGS, "-cp", f"{room}:{jars}", os.path.basename(source)[:-len(".java")]]


class Holder:
    """A running holder. `pid` is the process that answered last. The kernel supplies that number,
    so it is also correct under a wrapper, after a fork, and across PID namespaces."""

    def __init__(self, words: list[str], **how: Any) -> None:
        self.socket, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
        self.socket.settimeout(ANSWER_WITHIN_S)
        with theirs:
            self.process = subprocess.Popen(words, stdin=theirs, stdout=theirs, **how)
        self.pid = self.process.pid

    def send(self, line: str) -> None:
        self.socket.send(f"{line}\n".encode())

    def answers_within(self, seconds: float) -> bool:
        return bool(select.select([self.socket], [], [], seconds)[0])

    def receive(self) -> None:
        answer, control, *_ = self.socket.recvmsg(4096, socket.CMSG_SPACE(CREDENTIALS.size))
        assert answer == b"ok\n", f"{self.process.args} failed: {answer!r}"
        self.pid = CREDENTIALS.unpack(control[0][2])[0]

    def ask(self, line: str) -> None:
        self.send(line)
        self.receive()
