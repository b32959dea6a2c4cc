"""Installs the npm packages that docs/node.md names, below the build directory."""
from __future__ import annotations

import fcntl
import os
import re
import subprocess

from . import cases
from .cell import BUILD, TOP

ROOM = os.path.join(BUILD, "test", "cell", "node")


def install() -> str:
    """Returns the directory that contains node_modules."""
    cases.needs("npm")
    with open(f"{TOP}/docs/node.md", encoding="utf-8") as f:
        command = re.findall(r"(?m)^npm install .*$", f.read())[0].split()
    os.makedirs(ROOM, exist_ok=True)
    with open(os.path.join(ROOM, "installing"), "w", encoding="utf-8") as turn:
        fcntl.flock(turn, fcntl.LOCK_EX)
        if subprocess.run([*command, "--silent", "--no-audit", "--no-fund", "--ignore-scripts",
                           "--prefer-offline", "--no-package-lock", "--save-exact"], cwd=ROOM,
                          timeout=120, check=False).returncode != 0:
            raise cases.Skipped("npm reaches no packages")
    return ROOM
