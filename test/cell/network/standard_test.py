"""What every gRPC server has: health and reflection, for load balancers, probes and tools that know
nothing of chubby. The messages are made by hand, as those who have no .proto files would."""
import os
import queue
import threading

import grpc

from lib import cell as cells
from lib import raw
from lib.cases import case

SERVING, NOT_SERVING, SERVICE_UNKNOWN = b"\x08\x01", b"\x08\x02", b"\x08\x03"
MASTER = "chubby.v1.Chubby"


def text(number, value):
    """A field that is a string."""
    data = value if isinstance(value, bytes) else value.encode()
    assert len(data) < 128
    return bytes([number << 3 | 2, len(data)]) + data


def fields(data):
    """(number, bytes) of each field that has a length."""
    at = 0

    def number():
        nonlocal at
        value = shift = 0
        while True:
            byte = data[at]
            at += 1
            value |= (byte & 127) << shift
            shift += 7
            if byte < 128:
                return value

    found = []
    while at < len(data):
        key = number()
        value = number()
        if key & 7 == 2:
            found.append((key >> 3, data[at:at + value]))
            at += value
    return found


def channel(cell, replica, certificate=None):
    address = f"127.0.0.1:{cell.base + replica}"
    if not cell.tls:
        return raw.channel(address)
    with open(os.path.join(cell.data, "tls", "administrator", "ca.crt"), "rb") as f:
        return raw.channel(address, credentials=grpc.ssl_channel_credentials(f.read()))


def check(c, service):
    return c.unary_unary("/grpc.health.v1.Health/Check")(
        text(1, service) if service else b"", timeout=30)


def refusal(call):
    try:
        call()
    except grpc.RpcError as e:
        return e.code()
    raise AssertionError("it was not refused")


def reflect(c, version, *questions):
    call = c.stream_stream(
        f"/grpc.reflection.{version}.ServerReflection/ServerReflectionInfo")
    return [dict(fields(answer)) for answer in call(iter(questions), timeout=30)]


def watcher(c, service):
    """What is said of the service, in order; then the status."""
    said = queue.Queue()

    def watch():
        try:
            for answer in c.unary_stream("/grpc.health.v1.Health/Watch")(text(1, service)):
                said.put(answer)
        except grpc.RpcError as e:
            said.put(e.code())
    threading.Thread(target=watch, daemon=True).start()
    return said


@case
def health():
    """Health is SERVING at each replica of a cell with a master, and of the master's at it alone"""
    with cells.Cell(3) as cell:
        master = cell.wait_master()
        channels = {i: channel(cell, i) for i in (1, 2, 3)}
        for i, c in channels.items():
            cells.wait_for("the replica to take part", lambda: check(c, "") == SERVING)
            assert check(c, "process") == SERVING
            assert check(c, MASTER) == (SERVING if i == master else NOT_SERVING), i
            assert refusal(lambda: check(c, "nobody")) == grpc.StatusCode.NOT_FOUND
            assert refusal(lambda: c.unary_unary("/grpc.health.v1.Health/Check")(
                b"\xff\xff\xff")) == grpc.StatusCode.INVALID_ARGUMENT
        other = 1 + master % 3
        old, new = watcher(channels[master], MASTER), watcher(channels[other], MASTER)
        nobody = watcher(channels[other], "nobody")
        assert old.get(timeout=30) == SERVING
        assert new.get(timeout=30) == NOT_SERVING
        assert nobody.get(timeout=30) == SERVICE_UNKNOWN
        third = ({1, 2, 3} - {master, other}).pop()
        cell.hold_restarts()
        cell.kill(third)
        os.kill(cell.pid(master), 15)
        assert old.get(timeout=30) == NOT_SERVING, "who ends is to be left alone first"
        assert old.get(timeout=30) == grpc.StatusCode.UNAVAILABLE
        c = channels[other]
        cells.wait_for("it to notice that it is alone", lambda: check(c, "") == NOT_SERVING)
        assert check(c, "process") == SERVING, "a restart would not help it"
        cell.allow_restarts()
        cells.wait_for("the majority to be back", lambda: check(c, "") == SERVING)


@case
def reflection():
    """Reflection lists the services, and describes each with what it needs"""
    with cells.Cell(1) as cell:
        c = channel(cell, 1)
        for version in ("v1", "v1alpha"):
            listed, described, missing, file = reflect(
                c, version, text(7, "*"), text(4, "chubby.v1.Chubby.Open"),
                text(4, "chubby.v1.Nothing"), text(3, "chubby/v1/admin.proto"))
            names = {dict(fields(s))[1].decode() for _, s in fields(listed[6])}
            assert names == {"chubby.v1.Chubby", "chubby.v1.Admin", "grpc.health.v1.Health",
                             "grpc.reflection.v1.ServerReflection",
                             "grpc.reflection.v1alpha.ServerReflection"}, names
            assert listed[2] == text(7, "*"), "the question comes back"
            descriptor = fields(described[4])[0][1]
            assert (1, b"chubby/v1/chubby.proto") in fields(descriptor)
            assert (2, b"chubby.v1") in fields(descriptor)
            assert 7 in missing and 4 not in missing
            assert b"RevokeLock" in file[4]
        assert refusal(lambda: reflect(c, "v1", b"\xff\xff")) == grpc.StatusCode.INVALID_ARGUMENT
        assert refusal(lambda: c.unary_unary("/grpc.health.v1.Health/Other")(b"")) == \
            grpc.StatusCode.UNIMPLEMENTED


@case
def two_names() -> None:
    """either name of the method closes a handle and frees its lock; reflection has both"""
    with cells.Cell(1) as cell:
        connection = raw.Raw(cell.servers)
        user = raw.User(connection)
        for name in "CloseHandle", "Close":
            handle = user.open("/ls/local/job")
            user.acquire(handle)
            assert cell.locks("/ls/local/job")
            closed = connection.bytes(f"/chubby.v1.Chubby/{name}", raw.pb.CloseRequest(
                header=user.header(), handle=handle).SerializeToString())
            assert closed.code == "OK", closed
            assert cell.locks("/ls/local/job") == []
            described, = reflect(channel(cell, 1), "v1", text(4, f"chubby.v1.Chubby.{name}"))
            assert 4 in described and 7 not in described, name
        connection.close()


@case
def certificates():
    """Who shows no certificate may ask for the health, and for nothing else"""
    with cells.Cell(1, tls=True) as cell:
        c = channel(cell, 1)
        assert check(c, "") == SERVING
        assert reflect(c, "v1", text(7, "*"))
        assert refusal(lambda: c.unary_unary("/chubby.v1.Chubby/FindMaster")(b"")) == \
            grpc.StatusCode.UNAUTHENTICATED
