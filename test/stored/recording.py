"""What the recorder and the test share: the place of the recordings, and how znodes are read."""
from __future__ import annotations

from pathlib import Path
from typing import Any

from lib import zookeeper_wire

RECORDINGS = Path(__file__).resolve().parent / "recordings"
ROOT = "/ls/local"
ZNODES = f"{ROOT}/zookeeper"


def read_znodes(client: zookeeper_wire.Client, path: str = "/app") -> dict[str, Any]:
    """Returns the data, metadata and ACL of the znode and of all its descendants."""
    data, stat = client.get(path)
    r = client.call(zookeeper_wire.GET_ACL, zookeeper_wire.text(path))
    acl = [[r.number(), r.text(), r.text()] for _ in range(r.number())]
    znodes = {path: {"data": data.hex(), "acl": acl, **stat._asdict()}}
    for child in client.children(path):
        znodes.update(read_znodes(client, f"{path}/{child}"))
    return znodes
