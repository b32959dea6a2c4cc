"""A small client of ZooKeeper's protocol. It does nothing by itself: no pings, no reconnects."""
from __future__ import annotations

import collections
import socket
import ssl
import struct
from typing import Any, Iterable, NamedTuple

from lib import cases

CREATE, DELETE, EXISTS, GET_DATA, SET_DATA, GET_ACL, SET_ACL, GET_CHILDREN, SYNC = range(1, 10)
PING, MULTI, CLOSE, AUTH, SET_WATCHES, ADD_WATCH, WHO_AM_I = 11, 14, -11, 100, 101, 106, 107
FIXED_XIDS = {PING: -2, AUTH: -4, SET_WATCHES: -8}
EPHEMERAL, NUMBERED = 1, 2
CREATED, DELETED, WRITTEN, CHILDREN_CHANGED = range(1, 5)
NO_NODE, NO_AUTH, BAD_VERSION, NODE_EXISTS = -101, -102, -103, -110
OPEN_ACL = ((31, "world", "anyone"),)


class Closed(Exception):
    """The server has closed the connection."""


class Refused(Exception):
    def __init__(self, error: int) -> None:
        super().__init__(f"ZooKeeper's error {error}")
        self.error = error


class Stat(NamedTuple):
    czxid: int
    mzxid: int
    ctime: int
    mtime: int
    version: int
    cversion: int
    aversion: int
    owner: int
    size: int
    children: int
    pzxid: int


def number(n: int) -> bytes:
    return struct.pack(">i", n)


def text(value: str | bytes) -> bytes:
    data = value.encode() if isinstance(value, str) else value
    return number(len(data)) + data


def texts(values: Iterable[str]) -> bytes:
    parts = [text(v) for v in values]
    return number(len(parts)) + b"".join(parts)


def acl(entries: Iterable[tuple[int, str, str]]) -> bytes:
    parts = [number(bits) + text(scheme) + text(who) for bits, scheme, who in entries]
    return number(len(parts)) + b"".join(parts)


class Reader:
    def __init__(self, data: bytes) -> None:
        self.data, self.at = data, 0

    def take(self, form: str) -> tuple[Any, ...]:
        values = struct.unpack_from(">" + form, self.data, self.at)
        self.at += struct.calcsize(">" + form)
        return values

    def number(self) -> int:
        return int(self.take("i")[0])

    def bytes(self) -> Any:
        return self.take(f"{max(self.number(), 0)}s")[0]

    def text(self) -> str:
        return str(self.bytes().decode())

    def stat(self) -> Stat:
        return Stat(*self.take("qqqqiiiqiiq"))


def dial(address: str, tls: ssl.SSLContext | None = None, source: str = "") -> socket.socket:
    """`source` is another address of loopback to come from."""
    host, _, port = address.rpartition(":")
    s = socket.create_connection((host, int(port)), cases.HANG_S, (source, 0) if source else None)
    try:
        s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return tls.wrap_socket(s, server_hostname=host) if tls else s
    except BaseException:
        s.close()
        raise


def rest_of(s: socket.socket) -> bytes:
    """Reads until the server closes the connection."""
    parts = []
    try:
        while part := s.recv(1 << 16):
            parts.append(part)
    except (ConnectionResetError, ssl.SSLError):
        pass
    return b"".join(parts)


def word(address: str, letters: str, tls: ssl.SSLContext | None = None) -> str:
    """Returns the answer to a four-letter word."""
    with dial(address, tls) as s:
        s.sendall(letters.encode())
        return rest_of(s).decode()


class Client:
    """Connects, and begins a session, or goes on with that of `resumes`. `timeout_ms` is 0 then if
    it has expired. With `greets=False` the test calls greet() and greeted()."""

    def __init__(self, address: str, timeout_ms: int = 40000, *, resumes: Client | None = None,
                 tls: ssl.SSLContext | None = None, source: str = "", greets: bool = True) -> None:
        self.timeout_ms, self.xid = timeout_ms, 0
        self.session: int = resumes.session if resumes else 0
        self.password: bytes = resumes.password if resumes else bytes(16)
        self.zxid: int = resumes.zxid if resumes else 0
        self.events: collections.deque[tuple[int, str]] = collections.deque()
        self.socket = dial(address, tls, source)
        try:
            if greets:
                self.greet()
                self.greeted()
        except BaseException:
            self.socket.close()
            raise

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: Any) -> None:
        """Drops the connection. Only close() ends the session."""
        self.socket.close()

    # -- frames ------------------------------------------------------------------------------

    def send(self, data: bytes) -> None:
        try:
            self.socket.sendall(data)
        except (BrokenPipeError, ConnectionResetError, ssl.SSLError) as e:
            raise Closed from e

    def receive(self, size: int) -> bytes:
        data = b""
        try:
            while len(data) < size and (part := self.socket.recv(size - len(data))):
                data += part
        except (ConnectionResetError, ssl.SSLError) as e:
            raise Closed from e
        if len(data) < size:
            raise Closed
        return data

    def frame(self) -> Reader:
        return Reader(self.receive(Reader(self.receive(4)).number()))

    def greet(self) -> None:
        self.send(text(struct.pack(">iqiq", 0, self.zxid, self.timeout_ms, self.session) +
                       text(self.password) + b"\0"))

    def greeted(self) -> None:
        r = self.frame()
        _, self.timeout_ms, self.session = r.take("iiq")
        self.password = r.bytes()

    def request(self, opcode: int, body: bytes = b"") -> bytes:
        """Returns the frame of the next request, for send()."""
        self.xid += 1
        return text(number(FIXED_XIDS.get(opcode, self.xid)) + number(opcode) + body)

    def take_frame(self) -> tuple[int, Reader] | None:
        """Returns the error and the body of an answer, or keeps an event."""
        r = self.frame()
        xid, zxid, error = r.take("iqi")
        if xid == -1:
            self.events.append((r.take("ii")[0], r.text()))
            return None
        self.zxid = max(self.zxid, zxid)
        return error, r

    def answer(self) -> Reader:
        """Returns the body of the next answer, or raises its error."""
        while (got := self.take_frame()) is None:
            pass
        if got[0] != 0:
            raise Refused(got[0])
        return got[1]

    def call(self, opcode: int, body: bytes = b"") -> Reader:
        self.send(self.request(opcode, body))
        return self.answer()

    def event(self) -> tuple[int, str]:
        """Returns the kind and the path of the next event."""
        while not self.events:
            assert self.take_frame() is None, "an answer came in place of an event"
        return self.events.popleft()

    # -- requests ----------------------------------------------------------------------------

    def create(self, path: str, data: bytes = b"", flags: int = 0,
               rights: Iterable[tuple[int, str, str]] = OPEN_ACL) -> str:
        return self.call(CREATE, text(path) + text(data) + acl(rights) + number(flags)).text()

    def delete(self, path: str, version: int = -1) -> None:
        self.call(DELETE, text(path) + number(version))

    def exists(self, path: str, watch: bool = False) -> Stat | None:
        try:
            return self.call(EXISTS, text(path) + bytes([watch])).stat()
        except Refused as e:
            if e.error != NO_NODE:
                raise
            return None

    def get(self, path: str, watch: bool = False) -> tuple[bytes, Stat]:
        r = self.call(GET_DATA, text(path) + bytes([watch]))
        return r.bytes(), r.stat()

    def set(self, path: str, data: bytes, version: int = -1) -> Stat:
        return self.call(SET_DATA, text(path) + text(data) + number(version)).stat()

    def children(self, path: str, watch: bool = False) -> list[str]:
        r = self.call(GET_CHILDREN, text(path) + bytes([watch]))
        return sorted(r.text() for _ in range(r.number()))

    def set_watches(self, data: Iterable[str] = (), missing: Iterable[str] = (),
                    children: Iterable[str] = ()) -> None:
        self.call(SET_WATCHES, struct.pack(">q", self.zxid) + texts(data) + texts(missing) +
                  texts(children))

    def auth(self, secret: str) -> None:
        self.call(AUTH, number(0) + text("digest") + text(secret))

    def who_am_i(self) -> list[tuple[str, str]]:
        r = self.call(WHO_AM_I)
        return sorted((r.text(), r.text()) for _ in range(r.number()))

    def ping(self) -> None:
        self.call(PING)

    def close(self) -> None:
        self.call(CLOSE)
        self.socket.close()
