"""A file that refuses old fencing tokens. docs/fences.md has the format of its fence.

The C library and `chubby fence` take the same steps, so all can share one file.
libchubby/file_fence/file_fence.h explains those for network file systems.
"""
from __future__ import annotations

import contextlib
import errno
import fcntl
import os
import re
import stat
import time
from typing import Callable, Protocol, TypeVar

from ._arguments import Seconds, seconds
from ._errors import LockLost
from ._native import as_bytes
from ._network_files import is_on_network, warn_if_unsafe

DIGITS = 20
TOKEN_MAX = 2**63 - 1
POLL_S = 0.002
STORED_TOKEN = re.compile(rb"[0-9]{%d}\n" % DIGITS)
NAME = re.compile(r"/ls/([a-z0-9._-]{1,63})((?:/(?!\.\.?(?:/|\Z))[^/\0-\x1f\x7f-\x9f]+){0,128})")
NAME_MAX_BYTES = len("/ls/") + 63 + 1024

T = TypeVar("T")


class StaleToken(LockLost):
    """The storage has seen a larger token, so somebody else has got the lock since."""


class Held(Protocol):
    """A hold of a lock, a slot, a term or a job."""

    @property
    def token(self) -> int: ...

    @property
    def fence_name(self) -> str: ...


def _wrapping_lock(token: int) -> str | None:
    """Returns the lock of the `chubby lock` that runs this program, if the token is that one's."""
    name = os.environ.get("CHUBBY_FENCE_NAME")
    is_its = name and os.environ.get("CHUBBY_FENCING_TOKEN") == str(token)
    return _checked_name(name) if name and is_its else None


class FencedFile:
    """A file whose readers and writers show their fencing token. It needs no cell.

    Give the calls a hold. The file then remembers its lock, and raises ValueError for a hold of
    another one. A bare token counts as one of `lock`, or of the `chubby lock` that has given it.
    Otherwise its lock is not checked.

    A call waits up to `timeout` seconds for another process that is inside the fence, and then
    raises TimeoutError. Threads may share the object.
    """

    def __init__(self, path: str | os.PathLike[str], timeout: Seconds = 10, *,
                 lock: str | None = None) -> None:
        if not os.fspath(path):
            raise ValueError("The name of the file is empty.")
        # A later change of the working directory must not lead to another file.
        self.path = os.fspath(path) if os.path.isabs(path) else os.path.join(os.getcwd(), path)
        self.timeout = seconds("timeout", timeout)
        self.lock = None if lock is None else _checked_name(lock)
        self._fence = self.path + ".fence"
        # Earlier programs refuse a fence that has anything but a token.
        self._name_path = self.path + ".fence-name"

    def read(self, token: int | Held) -> bytes:
        """Returns the contents. From now on the file refuses smaller tokens.

        The token is kept even if the file does not exist yet, which raises FileNotFoundError.
        """
        number, name = self._identify(token)
        _occupy_standard_descriptors()
        self._status()
        is_network = self._is_on_network()
        # An earlier call may have written this token, and failed before it was on the disk.
        file = self._pass(number, name, is_network, lambda: open(self.path, "rb"), always_sync=True)
        # Writers replace the file, so a slow reader need not keep them out.
        with file:
            return file.read()

    def write(self, token: int | Held, data: bytes) -> None:
        """Replaces the whole file in one step, and returns when that is on the disk."""
        number, name = self._identify(token)
        data = as_bytes(data)
        _occupy_standard_descriptors()
        old = self._status()
        is_network = self._is_on_network()
        part = f"{self.path}.part-{os.urandom(6).hex()}"
        labelled = f"{part}.{number:0{DIGITS}d}"
        fd = os.open(part, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o666 if old is None else 0o600)
        try:
            # The contents reach the disk before anybody has to wait for this process.
            with open(fd, "wb") as file:
                file.write(data)
                file.flush()
                # The client may have cached an earlier file, until it created the temporary one.
                old = (self._status() or old) if is_network else old
                if old is not None:
                    _give_rights(fd, old)
                os.fsync(fd)
            is_labelled = is_network and _label(part, labelled)
            self._pass(number, name, is_network,
                       lambda: self._replace_by(labelled if is_labelled else part, is_labelled),
                       always_sync=False)
        except BaseException:
            for leftover in part, labelled:
                with contextlib.suppress(OSError):
                    os.unlink(leftover)
            raise

    def _identify(self, given: int | Held) -> tuple[int, str | None]:
        """Returns the token, and the name of its lock if that is known."""
        # A test with isinstance() or hasattr() would read the token twice.
        token = getattr(given, "token", given)
        if isinstance(token, bool) or not isinstance(token, int):
            raise TypeError(f"A fencing token is an int or a hold, not {type(token).__name__}.")
        if not 1 <= token <= TOKEN_MAX:
            raise ValueError(f"{token} is no fencing token: use `token` of a lock or a term.")
        if isinstance(given, int):
            return token, self.lock or _wrapping_lock(token)
        name = _checked_name(given.fence_name)
        if self.lock is not None and not _names_match(self.lock, name):
            raise ValueError(f"{self.path} is guarded by the lock {self.lock}, not by {name}.")
        return token, name

    def _status(self) -> os.stat_result | None:
        """Refuses a symbolic link, which would give the file a second name and a second fence."""
        try:
            status = os.lstat(self.path)
        except FileNotFoundError:
            return None
        if not stat.S_ISREG(status.st_mode):
            raise OSError(f"{self.path} is a link or no ordinary file, and cannot have a fence.")
        return status

    def _is_on_network(self) -> bool:
        is_network = is_on_network(os.path.dirname(self.path))
        if is_network:
            warn_if_unsafe(self.path)
        return is_network

    def _pass(self, token: int, name: str | None, is_network: bool, step: Callable[[], T],
              always_sync: bool) -> T:
        """Refuses the token, or makes it the largest one and takes the step, with the fence locked.

        A context manager in Python would leave the fence locked after an unlucky Ctrl-C.
        """
        with open(self._fence, "r+b", buffering=0, opener=_open_fence) as fence:
            try:
                self._lock(fence.fileno())
                if is_network:
                    self._refresh_names()
                if self._raise_to(fence.fileno(), token, name, is_network) or always_sync:
                    os.fdatasync(fence.fileno())
                return step()
            finally:
                # Closing is not enough, because a child that was forked meanwhile shares the lock.
                fcntl.flock(fence, fcntl.LOCK_UN)

    def _lock(self, fd: int) -> None:
        until = time.monotonic() + self.timeout
        while True:
            try:
                fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
                return
            except BlockingIOError:
                if time.monotonic() >= until:
                    raise TimeoutError(f"{self._fence} is still locked by another process, which "
                                       "may be suspended.") from None
            time.sleep(POLL_S)

    def _refresh_names(self) -> None:
        """Opening the directory makes NFS check its cached names with the server.

        Linux skips that check for a path that ends with "/.", but never for "." alone.
        """
        flags = getattr(os, "O_PATH", os.O_RDONLY) | os.O_DIRECTORY  # Some builds lack O_PATH.
        with contextlib.suppress(OSError):
            place = os.open(os.path.dirname(self.path), flags)
            try:
                os.close(os.open(".", os.O_RDONLY | os.O_DIRECTORY, dir_fd=place))
            finally:
                os.close(place)

    def _raise_to(self, fd: int, token: int, name: str | None, is_network: bool) -> bool:
        """Returns whether the token is new."""
        stored = os.pread(fd, DIGITS + 2, 0)
        if stored and not STORED_TOKEN.fullmatch(stored):
            raise OSError(f"{self._fence} holds no token: it is damaged, or belongs to another "
                          "program.")
        seen = int(stored or 0)
        if seen == 0:
            # Whoever deletes the token wants a new fence, perhaps for a new cell.
            with contextlib.suppress(OSError):
                os.unlink(self._name_path)
        guard = None if name is None else self._read_name()
        if name is not None and guard is not None and not _names_match(guard, name):
            raise ValueError(f"{self.path} is guarded by the lock {guard}, not by {name}: use that "
                             f"lock, or delete {self._name_path} when none of its holders is left.")
        if token < seen:
            raise StaleToken(f"fencing token {token} is too old: {self._fence} has seen {seen}")
        if name is not None and guard is None:
            self._write_name(name)
        if token == seen:
            return False
        if is_network:
            self._remove_older_parts(token)
        if not stored:
            self._sync_directory()
        if os.pwrite(fd, b"%0*d\n" % (DIGITS, token), 0) != DIGITS + 1:
            raise OSError(f"{self._fence} cannot be written: the disk may be full.")
        return True

    def _read_name(self) -> str | None:
        """Returns None if there is no name, or if its writer did not get as far as the newline."""
        try:
            fd = os.open(self._name_path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK)
        except OSError as error:
            if error.errno in (errno.ENOENT, errno.ENAMETOOLONG):
                return None
            raise
        try:
            line, newline, more = os.read(fd, NAME_MAX_BYTES + 2).partition(b"\n")
        finally:
            os.close(fd)
        if not newline:
            return None
        with contextlib.suppress(ValueError):
            if not more:
                return _checked_name(line.decode())
        raise OSError(f"{self._name_path} holds no name of a lock: it is damaged, or belongs to "
                      "another program.")

    def _write_name(self, name: str) -> None:
        with contextlib.suppress(OSError):
            os.unlink(self._name_path)
        try:
            fd = os.open(self._name_path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o644)
        except OSError as error:
            # A reader need not be able to make files here. It leaves the name to the next writer.
            if error.errno in (errno.EACCES, errno.EROFS, errno.ENAMETOOLONG):
                return
            raise
        with open(fd, "wb") as file:
            # Everybody who passes the fence must read the name, whatever the umask is.
            with contextlib.suppress(OSError):
                os.fchmod(fd, 0o644)
            file.write(name.encode() + b"\n")
            file.flush()
            os.fsync(fd)
        self._sync_directory()

    def _remove_older_parts(self, token: int) -> None:
        """Makes the late rename of a former holder fail, as far as this process may."""
        directory, file = os.path.split(self.path)
        labelled = re.compile(rf"{re.escape(file)}\.part-[0-9a-z]+\.([0-9]{{{DIGITS}}})")
        with contextlib.suppress(OSError):
            for entry in os.listdir(directory):
                found = labelled.fullmatch(entry)
                if found and int(found[1]) < token:
                    with contextlib.suppress(OSError):
                        os.unlink(os.path.join(directory, entry))

    def _replace_by(self, part: str, is_labelled: bool) -> None:
        try:
            os.rename(part, self.path)
        except OSError as error:
            if is_labelled and error.errno in (errno.ENOENT, errno.ESTALE):
                raise StaleToken(f"fencing token {int(part[-DIGITS:])} is too old: a later holder "
                                 f"has removed the temporary file {part}") from None
            raise
        self._sync_directory()

    def _sync_directory(self) -> None:
        fd = os.open(os.path.dirname(self.path), os.O_RDONLY | os.O_DIRECTORY)
        try:
            os.fsync(fd)
        finally:
            os.close(fd)


def _label(part: str, labelled: str) -> bool:
    """Returns False for a file whose name leaves no room for the token. It can still be written."""
    try:
        os.rename(part, labelled)
    except OSError as error:
        if error.errno != errno.ENAMETOOLONG:
            raise
        return False
    return True


def _checked_name(name: str) -> str:
    if not isinstance(name, str):
        raise TypeError(f"The name of a lock is a str, not {type(name).__name__}.")
    found = NAME.fullmatch(name)
    if (found is None or len(found[2].encode()) > 1024
            or any(len(part) > 255 for part in found[2].encode().split(b"/"))):
        raise ValueError(f"{name!r} is not the full path of a lock, such as /ls/local/job.")
    return name


def _names_match(one: str, other: str) -> bool:
    """Without a cell nobody knows which one "local" is, so it matches each."""
    a, b = one.split("/")[2:], other.split("/")[2:]
    return a[1:] == b[1:] and (a[0] == b[0] or "local" in (a[0], b[0]))


def _occupy_standard_descriptors() -> None:
    """Keeps our files from the number of a closed standard error, to which any thread may write."""
    for fd in range(3):
        try:
            fcntl.fcntl(fd, fcntl.F_GETFD)
        except OSError:
            os.open(os.devnull, os.O_RDONLY)


def _open_fence(path: str, flags: int) -> int:
    try:
        return os.open(path, flags | os.O_CREAT | os.O_NOFOLLOW, 0o666)
    except FileNotFoundError:
        # The caller of read() would take FileNotFoundError to mean that its token is kept.
        raise OSError(f"{path} cannot be made: create its directory first.") from None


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
