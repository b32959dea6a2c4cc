"""Snapshots of all disks of a cell that is run by hand."""
from __future__ import annotations

import shutil

from lib.cell import Cell


def take_snapshot(c: Cell) -> None:
    """Copies the directories while the replicas are paused, so it needs no election."""
    for i in c.first_machines():
        c.pause(i)
    for i in c.first_machines():
        shutil.copytree(c.directory(i), c.path("snapshot", str(i)))
    for i in c.first_machines():
        c.resume(i)


def roll_back(c: Cell) -> None:
    """Kills all replicas, and puts the snapshot in place. The caller starts them again."""
    c.kill(*c.first_machines())
    c.take_directories(c.path("snapshot"))
