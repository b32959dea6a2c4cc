"""A local file that refuses old fencing tokens. docs/fencing.md has the format of its fence.

`chubby fence read` and `chubby fence write` take the same steps, so both can share one file.
"""
from __future__ import annotations

import contextlib
import fcntl
import os
import re
import stat
import time
from typing import Iterator

from ._errors import LockLost
from ._native import as_bytes

DIGITS = 20
TOKEN_MAX = 2**63 - 1
POLL_S = 0.002
STORED_TOKEN = re.compile(rb"[0-9]{%d}\n" % DIGITS)


class StaleToken(LockLost):
    """The storage has seen a larger token, so somebody else has got the lock since."""


class FencedFile:
    """A file whose readers and writers show their fencing token. It needs no cell.

    A call waits up to `timeout` seconds for another process that is inside the fence, and then
    raises TimeoutError. Threads may share the object.
    """

    def __init__(self, path: str | os.PathLike[str], timeout: float = 10) -> None:
        if not os.fspath(path):
            raise ValueError("The name of the file is empty.")
        # A later change of the working directory must not lead to another file.
        self.path = os.fspath(path) if os.path.isabs(path) else os.path.join(os.getcwd(), path)
        self.timeout = timeout
        self._fence = self.path + ".fence"

    def read(self, token: int) -> bytes:
        """Returns the contents. From now on the file refuses smaller tokens.

        The token is kept even if the file does not exist yet, which raises FileNotFoundError.
        """
        _check(token)
        self._status()
        with self._passed(token):
            file = open(self.path, "rb")
        # Writers replace the file, so a slow reader need not keep them out.
        with file:
            return file.read()

    def write(self, token: int, data: bytes) -> None:
        """Replaces the whole file in one step, and returns when that is on the disk."""
        _check(token)
        data = as_bytes(data)
        old = self._status()
        part = f"{self.path}.part-{os.urandom(6).hex()}"
        fd = os.open(part, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o666 if old is None else 0o600)
        try:
            # The contents reach the disk before anybody has to wait for this process.
            with open(fd, "wb") as file:
                file.write(data)
                file.flush()
                if old is not None:
                    _give_rights(fd, old)
                os.fsync(fd)
            with self._passed(token):
                os.rename(part, self.path)
                self._sync_directory()
        except BaseException:
            with contextlib.suppress(OSError):
                os.unlink(part)
            raise

    def _status(self) -> os.stat_result | None:
        """Refuses a symbolic link, which would give the file a second name and a second fence."""
        try:
            status = os.lstat(self.path)
        except FileNotFoundError:
            return None
        if not stat.S_ISREG(status.st_mode):
            raise OSError(f"{self.path} is a link or no ordinary file, and cannot have a fence.")
        return status

    @contextlib.contextmanager
    def _passed(self, token: int) -> Iterator[None]:
        """Refuses the token, or makes it the largest one. Nobody else passes meanwhile."""
        fd = os.open(self._fence, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, 0o666)
        try:
            self._lock(fd)
            self._raise_to(fd, token)
            yield
        finally:
            try:
                # Closing is not enough, because a child that was forked meanwhile shares the lock.
                fcntl.flock(fd, fcntl.LOCK_UN)
            finally:
                os.close(fd)

    def _lock(self, fd: int) -> None:
        until = time.monotonic() + self.timeout
        while True:
            try:
                fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
                return
            except BlockingIOError:
                if time.monotonic() >= until:
                    raise TimeoutError(f"{self._fence} is still locked by another process, which "
                                       "may be stopped.") from None
            time.sleep(POLL_S)

    def _raise_to(self, fd: int, token: int) -> None:
        stored = os.pread(fd, DIGITS + 2, 0)
        if stored and not STORED_TOKEN.fullmatch(stored):
            raise OSError(f"{self._fence} holds no token: it is damaged, or belongs to another "
                          "program.")
        seen = int(stored or 0)
        if token < seen:
            raise StaleToken(f"fencing token {token} is too old: {self._fence} has seen {seen}")
        if token == seen:
            return
        if os.pwrite(fd, b"%0*d\n" % (DIGITS, token), 0) != DIGITS + 1:
            raise OSError(f"{self._fence} cannot be written: the disk may be full.")
        os.fdatasync(fd)
        if not stored:
            self._sync_directory()

    def _sync_directory(self) -> None:
        fd = os.open(os.path.dirname(self.path), os.O_RDONLY | os.O_DIRECTORY)
        try:
            os.fsync(fd)
        finally:
            os.close(fd)


def _check(token: int) -> None:
    if isinstance(token, bool) or not isinstance(token, int):
        raise TypeError(f"A fencing token is an int, not {type(token).__name__}.")
    if not 1 <= token <= TOKEN_MAX:
        raise ValueError(f"{token} is no fencing token: use `token` of a lock or a term.")


def _give_rights(fd: int, old: os.stat_result) -> None:
    """Gives the new file the mode of the old one, and its owner and group where that is allowed."""
    mode = old.st_mode & 0o777
    try:
        os.fchown(fd, old.st_uid, old.st_gid)
    except OSError:
        try:
            os.fchown(fd, -1, old.st_gid)
        except OSError:
            mode &= ~stat.S_IRWXG  # The rights of the old group must not go to another group.
    os.fchmod(fd, mode)
