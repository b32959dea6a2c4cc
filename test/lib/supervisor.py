"""Restarts the replicas of a production cell when they exit, as systemd does.

The only argument is a JSON object with a command for each data directory. Like `chubbyd dev`, this
program writes the files `pid` and `log` there, and stops all replicas when it receives SIGTERM.
"""
from __future__ import annotations

import json
import os
import pathlib
import signal
import subprocess
import sys
import time

RESTART_AFTER_S = 1  # RestartSec in deploy/chubbyd.service
POLL_S = 0.05


def start(directory: pathlib.Path, command: list[str]) -> subprocess.Popen[bytes]:
    with open(directory / "log", "ab") as log:
        replica = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                   cwd="/", umask=0o077)
    (directory / "pid.new").write_text(f"{replica.pid}\n", "ascii")
    os.replace(directory / "pid.new", directory / "pid")
    return replica


def main(commands: dict[str, list[str]]) -> None:
    terminated = []
    signal.signal(signal.SIGTERM, lambda *_: terminated.append(True))
    running: dict[str, subprocess.Popen[bytes]] = {}
    due = dict.fromkeys(commands, 0.0)
    while not terminated:
        for directory, command in commands.items():
            if directory not in running and time.monotonic() >= due[directory]:
                running[directory] = start(pathlib.Path(directory), command)
            elif directory in running and running[directory].poll() is not None:
                if (status := running.pop(directory).returncode) < 0:
                    print(f"{directory} was killed by signal {-status}", flush=True)
                due[directory] = time.monotonic() + RESTART_AFTER_S
        time.sleep(POLL_S)
    for replica in running.values():
        replica.terminate()
        replica.send_signal(signal.SIGCONT)
    for replica in running.values():
        replica.wait()


if __name__ == "__main__":
    main(json.loads(sys.argv[1]))
