"""Transactions over several nodes."""
from __future__ import annotations

import ctypes
import dataclasses
from typing import Any, Sequence

from . import _arguments as arguments
from . import _native as n
from ._arguments import Path
from ._errors import ChubbyError, Code, error_of


@dataclasses.dataclass(frozen=True)
class Op:
    """A guard or a change for Client.multi(). Make it with one of the class methods."""

    kind: int
    path: str
    number: int = 0
    value: bytes = b""
    node_kind: int = 0

    @classmethod
    def if_exists(cls, path: Path) -> Op:
        return cls(n.GUARD_EXISTS, arguments.path(path))

    @classmethod
    def if_absent(cls, path: Path) -> Op:
        return cls(n.GUARD_ABSENT, arguments.path(path))

    @classmethod
    def if_version(cls, path: Path, version: int) -> Op:
        """Holds if the file has this Stat.version."""
        return cls(n.GUARD_GENERATION, arguments.path(path), version)

    @classmethod
    def if_token(cls, path: Path, token: int) -> Op:
        """Holds while the node's lock is held with this fencing token."""
        if token <= 0:
            raise ValueError(f"A fencing token is positive, not {token}: pass hold.token.")
        return cls(n.GUARD_TOKEN, arguments.path(path), token)

    @classmethod
    def create(cls, path: Path, value: bytes = b"") -> Op:
        """Creates a file. Its directory must exist, or be created by an earlier op."""
        return cls(n.OP_CREATE, arguments.path(path), value=n.as_bytes(value))

    @classmethod
    def mkdir(cls, path: Path) -> Op:
        return cls(n.OP_CREATE, arguments.path(path), node_kind=n.DIR)

    @classmethod
    def set(cls, path: Path, value: bytes) -> Op:
        """Replaces the contents of an existing file."""
        return cls(n.OP_WRITE, arguments.path(path), value=n.as_bytes(value))

    @classmethod
    def delete(cls, path: Path) -> Op:
        """Deletes a file or an empty directory. A holder in this client loses its lock."""
        return cls(n.OP_DELETE, arguments.path(path))


def _native(op: Op) -> n.Op:
    return n.Op(kind=op.kind, path=n.encode(op.path), number=op.number, node_kind=op.node_kind,
                data=ctypes.cast(ctypes.c_char_p(op.value or None), n.pointer),
                size_bytes=len(op.value))


async def multi(client: Any, ops: Sequence[Op]) -> int:
    if not ops or not all(isinstance(op, Op) for op in ops):
        raise TypeError("Pass one or more chubby.Op as separate arguments: multi(*ops).")
    part = client._for_path(ops[0].path)
    # The cell would take `local` to mean itself, so it cannot check this.
    if any(client._for_path(op.path) is not part for op in ops):
        raise error_of(Code.WRONG_CELL, "All paths of a transaction must be in one cell.")
    a, revision, index = part._attempt(), n.u64(), n.size(len(ops))
    try:
        await a.ask("multi", ((n.Op * len(ops))(*map(_native, ops)), len(ops)), revision, index,
                    writes=True)
    except ChubbyError as error:
        if index.value < len(ops):
            error.failed_op = index.value
            error.args = (f"{ops[index.value].path}: {error}",)
        raise
    for op in ops:
        if op.kind == n.OP_DELETE:
            a.session.ephemerals.pop(op.path, None)
    return revision.value
