"""Writes and deletes that the cell carries out only while a lock is held."""
from __future__ import annotations

import contextlib
import ctypes
from typing import Any, Awaitable, Callable

from . import _arguments as arguments
from . import _native as n
from . import _nodes as nodes
from ._arguments import Path
from ._attempt import Attempt, Call
from ._errors import ChubbyError, Code, Exists, LockLost, NotFound, NotHeld, error_of
from ._grant import Grant

# A guard makes one change together with the check of its lock, and returns the new revision.
Guard = Callable[[Attempt, n.Op], Awaitable[int]]

_LOSSES = (Code.GUARD_FAILED, Code.HANDLE_STALE, Code.HANDLE_CLOSED, Code.SESSION_EXPIRED)


def refusal(lock: str, op: n.Op) -> LockLost:
    return LockLost(f"The lock {lock} was lost, so {n.decode(op.path)} was not changed. Acquire "
                    "the lock again and check your work.")


async def under_grant(grant: Grant, a: Attempt, op: n.Op) -> int:
    handle, revision = grant.handle, n.u64()

    def require_unreleased() -> None:
        if grant.is_inherited or grant.is_released:
            raise NotHeld(f"{handle.path} is not held by this object: acquire it first.")

    def start(_pointer: object, call: Call, function: Callable[..., int], *rest: object) -> None:
        # This runs under the handle's mutex, because the next hold may reuse the handle.
        require_unreleased()
        call.start(function, *rest)

    require_unreleased()
    grant.note_user()
    if handle.session.is_over:
        raise refusal(handle.path, op)
    a.join(handle.session)
    ops = (n.Op * 2)(n.Op(kind=n.GUARD_HOLDER, handle=handle.pointer), op)
    try:
        await a.call(lambda *rest: handle.use(start, *rest), "multi",
                     (handle.session.cell, ops, 2), revision, None, writes=True)
    except ChubbyError as error:
        if error.code in _LOSSES:
            raise refusal(handle.path, op) from None
        raise
    return revision.value


async def under_token(lock: str, token: int, a: Attempt, op: n.Op) -> int:
    """Is for an exclusive lock that another session holds."""
    ops = (n.Op * 2)(n.Op(kind=n.GUARD_TOKEN, path=n.encode(lock), number=token), op)
    revision = n.u64()
    try:
        await a.ask("multi", (ops, 2), revision, None, writes=True)
    except ChubbyError as error:
        if error.code is Code.GUARD_FAILED:
            raise refusal(lock, op) from None
        raise
    return revision.value


def _path_in_cell(client: Any, path: Path) -> str:
    """A cell refuses the names of other cells, but would take `local` for its own."""
    text = arguments.path(path)
    if text.startswith("/ls/local/") and client._part_of is not None:
        raise error_of(Code.WRONG_CELL, f"A lock cannot guard {text} in another cell: use a path "
                       f"that begins with /ls/{client._settings['cell']}.")
    return text


async def write(client: Any, guard: Guard, path: Path, value: bytes, version: int) -> int:
    a, path, value = client._attempt(), _path_in_cell(client, path), n.as_bytes(value)
    data = ctypes.create_string_buffer(value)
    file = {"path": n.encode(path), "data": ctypes.addressof(data), "size_bytes": len(value)}
    generation = nodes.expected(path, version)
    while True:
        try:
            return await guard(a, n.Op(kind=n.OP_WRITE, number=generation, **file))
        except NotFound:
            if generation:
                raise
        with contextlib.suppress(Exists):
            return await guard(a, n.Op(kind=n.OP_CREATE, **file))


async def delete(client: Any, guard: Guard, path: Path, version: int) -> None:
    await nodes.delete_by(guard, client._attempt(), _path_in_cell(client, path), version,
                          client._session)
