"""A proxy between one client and the cell, which can stop at the Nth request or answer.

lib/relay.py sees only bytes. This proxy reads HTTP/2 frames, and passes each envelope of a Sessions
stream as its own message, so that the count does not depend on how the envelopes were batched. The
messages that open and renew a session are not counted.
"""
import asyncio
import contextlib
import struct

from lib.raw import pb

PREFACE_BYTES, FRAME_HEAD_BYTES, MESSAGE_HEAD_BYTES = 24, 9, 5
DATA, HEADERS, END_STREAM = 0, 1, 1
OF_SESSION = "find_master", "create_session", "keep_alive", "end_session"
LONG_POLLS = "watch", "offer", "wait"


def data_frame(stream, payload, flags=0):
    return struct.pack(">I", len(payload))[1:] + struct.pack(">BBI", DATA, flags, stream) + payload


def message_frame(stream, message):
    return data_frame(stream, struct.pack(">BI", 0, len(message)) + message)


class Gate:
    """One direction of all connections. As in TCP, nothing overtakes a message that is stopped."""

    def __init__(self, reached):
        self.reached, self.open = reached, asyncio.Event()
        self.steps_left = 0
        self.open.set()

    def count(self):
        self.steps_left -= 1
        if self.steps_left == 0:
            self.open.clear()
            self.reached.set()


class Connection:
    def __init__(self, proxy):
        self.proxy = proxy
        self.lane_streams = set()
        self.counted = set()  # the calls whose answers are steps
        self.pending = set()  # the calls that the cell answers without waiting for anything

    def requests(self, stream, message):
        """Yields the parts of a message, and whether each is a step."""
        lanes = pb.Lanes.FromString(message).lanes
        if not any(lane.lane for lane in lanes):  # a unary call, which counts if it has a path
            if b"/ls/" in message:
                self.counted.add(stream)
                self.pending.add(stream)
            yield message, stream in self.counted
            return
        self.lane_streams.add(stream)
        for lane in lanes:
            envelope = pb.ClientEnvelope.FromString(lane.envelope)
            kind, call = envelope.WhichOneof("request"), (lane.lane, envelope.call_id)
            is_step = kind is not None and kind not in OF_SESSION
            if is_step:
                self.proxy.last_request = getattr(envelope, kind)
                self.counted.add(call)
                if kind not in LONG_POLLS and not envelope.claim.wait_ms:
                    self.pending.add(call)
            yield pb.Lanes(lanes=[lane]).SerializeToString(), is_step

    def is_answer(self, call):
        is_step = call in self.counted
        self.counted.discard(call)
        self.pending.discard(call)
        return is_step

    def answers(self, stream, message):
        if stream not in self.lane_streams:
            yield message, self.is_answer(stream)
            return
        for lane in pb.Lanes.FromString(message).lanes:
            envelope = pb.ServerEnvelope.FromString(lane.envelope)
            if self.proxy.hides_losses and envelope.call_id == 0 and any(
                    event.kind == pb.EVENT_LOCK_LOST for event in envelope.watch.events):
                continue
            is_step = self.is_answer((lane.lane, envelope.call_id))
            yield (pb.Lanes(lanes=[lane]).SerializeToString(),
                   is_step or envelope.HasField("wait_ended"))

    def frames(self, buffer, unfinished, parts_of):
        """Takes the complete frames out of the buffer. Yields those to pass on, and whether each
        is a step. `unfinished` has the beginning of the next message of each stream."""
        while len(buffer) >= (size := FRAME_HEAD_BYTES + int.from_bytes(buffer[:3])):
            frame = bytes(buffer[:size])
            del buffer[:size]
            kind, flags, stream = struct.unpack_from(">BBI", frame, 3)
            if kind != DATA:  # A unary call that is refused has only headers as its answer.
                yield frame, kind == HEADERS and self.is_answer(stream)
                continue
            data = unfinished.pop(stream, b"") + frame[FRAME_HEAD_BYTES:]
            while len(data) >= (end := MESSAGE_HEAD_BYTES + int.from_bytes(data[1:5])):
                for part, is_step in parts_of(stream, data[MESSAGE_HEAD_BYTES:end]):
                    yield message_frame(stream, part), is_step
                data = data[end:]
            unfinished[stream] = data
            if flags & END_STREAM:
                yield data_frame(stream, b"", END_STREAM), False

    async def carry(self, reader, writer, parts_of, gate):
        buffer, unfinished, passed = bytearray(), {}, []

        def flush():
            if not writer.is_closing():
                writer.write(b"".join(passed))
            passed.clear()

        with contextlib.closing(writer), contextlib.suppress(EOFError, OSError):
            if gate is self.proxy.requests:
                writer.write(await reader.readexactly(PREFACE_BYTES))
            while not writer.is_closing() and (data := await reader.read(1 << 16)):
                buffer += data
                for frame, is_step in self.frames(buffer, unfinished, parts_of):
                    if is_step:
                        gate.count()
                    if not gate.open.is_set():
                        flush()
                        await gate.open.wait()
                    passed.append(frame)
                flush()


class Proxy:
    def __init__(self, cell_port):
        self.cell_port = cell_port
        self.reached = asyncio.Event()
        self.requests, self.answers = Gate(self.reached), Gate(self.reached)
        self.hides_losses = False  # The client is not told that a lock was revoked.
        self.last_request = None  # of a Sessions stream
        self.connections = {}

    async def start(self):
        self.server = await asyncio.start_server(self.serve, "127.0.0.1", 0)
        self.address = f"127.0.0.1:{self.server.sockets[0].getsockname()[1]}"

    async def serve(self, from_client, to_client):
        from_cell, to_cell = await asyncio.open_connection("127.0.0.1", self.cell_port)
        c = Connection(self)
        self.connections[c] = to_client, to_cell
        try:
            await asyncio.gather(c.carry(from_client, to_cell, c.requests, self.requests),
                                 c.carry(from_cell, to_client, c.answers, self.answers))
        finally:
            del self.connections[c]

    def stop_at(self, gate, step):
        """Counts from 1, beginning with the next request. `reached` is set at that step."""
        for c in self.connections:
            c.counted.clear()
        self.reached.clear()
        gate.steps_left = step

    def is_quiet(self):
        return not any(c.pending for c in self.connections)

    def resume(self):
        for gate in self.requests, self.answers:
            gate.steps_left = 0
            gate.open.set()

    def disconnect(self):
        """Breaks the connections, and so loses what was stopped. New connections work."""
        for writers in self.connections.values():
            for writer in writers:
                writer.transport.abort()
        self.resume()

    def close(self):
        self.server.close()
        self.disconnect()
