"""A relay in front of a server, for what stands between clients and cells: a load balancer that
forgets connections without closing them, and a distance."""
import contextlib
import socket
import threading
import time
import weakref


class Link:
    """One direction of a network path, shared by all its connections. A test may change the
    attributes at any time.

      delay_s   the one-way delay
      rate      the bandwidth in bytes a second; None: unlimited
      mtu       a wrong MTU: a burst of more bytes is lost at each retransmission, so it blocks its
                connection in this direction until the MTU is corrected. None: any size passes;
                0: nothing passes
      carried   counts the bytes that were transmitted
    """

    # So much may wait for transmission, so that a late thread does not leave the link idle.
    QUEUE_S = 0.02

    def __init__(self, delay_s=0.0, rate=None):
        self.delay_s, self.rate, self.mtu, self.carried = delay_s, rate, None, 0
        self.free_at = 0.0
        self.mutex = threading.Lock()

    def read_size(self):
        """Small reads let the connections of a thin link take turns."""
        rate, mtu = self.rate, self.mtu
        return max(min(int(rate / 200), 65536) if rate else 65536, 4096, (mtu or 0) + 1)

    def blocks(self, size):
        mtu = self.mtu
        return mtu is not None and (size > mtu or mtu == 0)

    def transmit(self, size):
        """Waits for room in the link's queue. Returns the time at which the bytes arrive."""
        rate = self.rate
        with self.mutex:
            self.carried += size
            sent_at = max(self.free_at, time.monotonic()) + (size / rate if rate else 0)
            self.free_at = sent_at
        if (wait_s := sent_at - self.QUEUE_S - time.monotonic()) > 0:
            time.sleep(wait_s)
        return sent_at + self.delay_s


class LateRequest:
    """Plaintext that a relay keeps back, as a kernel does that must retransmit it. The client's end
    of that connection carries nothing more."""

    def __init__(self, marker, skip):
        self.marker, self.skip = marker, skip
        self.server = self.data = None
        self.was_delivered, self.answered = False, threading.Event()

    def takes(self, server, data):
        if self.server is None and self.marker in data:
            self.skip -= 1
            if self.skip < 0:
                self.server, self.data = server, data
        return server is self.server

    def deliver(self, timeout_s):
        """Returns when the server has answered."""
        assert self.server, "no request was kept back"
        self.was_delivered = True
        self.server.sendall(self.data)
        assert self.answered.wait(timeout_s), "the late request got no answer"


class Relay:
    """Listens on 127.0.0.1:port and carries bytes to and from 127.0.0.1:to, each way `delay_s`
    late. The kernel has greeted the client before we hear of it: with `greets` that costs the time
    that it would cost with the server itself. With `rate` so many bytes a second pass each way, of
    all connections together. With `cut` a connection ends, once, after so many bytes that came from
    the server.

    While `deaf` is set, what the server sends is lost. `cut_read` is like `cut`, and counts the
    reads from the server: the one that brings it to 0 is lost.

    `links` replaces `delay_s` and `rate`. It takes the IP address of a client, and returns the
    Link to the server and the Link back."""

    def __init__(self, to, port=0, delay_s=0.0, greets=False, rate=None, host="127.0.0.1",
                 cut=None, links=None):
        self.to, self.delay_s, self.greets = to, delay_s, greets
        self.cut, self.cut_read, self.deaf = cut, 0, False
        self.sockets = weakref.WeakSet()
        both_ways = Link(delay_s, rate), Link(delay_s, rate)
        self.links = links or (lambda _: both_ways)
        self.receive_buffer = 65536 if links else 16384 if rate else None
        self.closed = threading.Event()
        self.line = threading.Lock()
        self.open = threading.Event()  # while it is clear, bytes wait, and connections hang
        self.open.set()
        self.generation = 0
        self.late = []
        self.stall = None
        self.accepted = 0
        self.returned = 0  # bytes to the clients
        self.listener = socket.create_server((host, port))
        if links:  # With the huge segments of loopback, a small receive buffer stalls TCP.
            self.listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1460)
        self.port = self.listener.getsockname()[1]
        threading.Thread(target=self.accept, daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.closed.set()
        self.open.set()
        self.listener.shutdown(socket.SHUT_RDWR)  # who waits in accept() keeps the port else
        self.listener.close()

    def forget(self):
        """Connections that are open now carry nothing any more; nobody is told."""
        self.generation += 1

    def delay(self, marker, skip=0):
        """Keeps back the next request that contains these bytes, after `skip` such requests."""
        self.late.append(LateRequest(marker, skip))
        return self.late[-1]

    def stall_at(self, marker, skip=0):
        """Clears `open` just before the request that delay() would keep back. Nothing is lost."""
        self.stall = LateRequest(marker, skip)

    def mend(self):
        """Breaks the connections that are open now, with what waits in them. New ones work."""
        with self.line:
            for s in list(self.sockets):
                with contextlib.suppress(OSError):
                    s.shutdown(socket.SHUT_RDWR)
            self.deaf = False  # Any earlier, an answer that is to be lost could still pass.
        self.open.set()

    def accept(self):
        while True:
            try:
                client, _ = self.listener.accept()
            except OSError:
                return
            self.accepted += 1
            if self.greets:
                threading.Timer(3 * self.delay_s, self.connect, (client,)).start()
            else:
                self.connect(client)

    def connect(self, client):
        try:
            there, back = self.links(client.getpeername()[0])
            server = socket.create_connection(("127.0.0.1", self.to))
        except OSError:
            client.close()
            return
        with self.line:
            self.sockets.update((client, server))
        for a, b, link in ((client, server, there), (server, client, back)):
            if self.receive_buffer:
                a.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, self.receive_buffer)
            b.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threading.Thread(target=self.carry, args=(a, b, self.generation, a is client, link),
                             daemon=True).start()

    def carry(self, a, b, generation, there, link):
        """Bytes wait in a queue of their own, so that a distance costs time and no throughput."""
        queue, more = [], threading.Condition()

        def send():
            while True:
                with more:
                    while not queue:
                        more.wait()
                    at, data = queue.pop(0)
                with more:
                    more.wait_for(lambda: False, max(0.0, at - time.monotonic()))
                self.open.wait()
                try:
                    if not data:
                        b.shutdown(socket.SHUT_WR)
                        return
                    if generation == self.generation:
                        self.returned += 0 if there else len(data)
                        b.sendall(data)
                except OSError:
                    return

        threading.Thread(target=send, daemon=True).start()
        has_gap = False
        while True:
            try:
                data = a.recv(link.read_size())
            except OSError:
                data = b""
            for late in self.late:
                if a is late.server and late.was_delivered:
                    late.answered.set()
            if there and any(late.takes(b, data) for late in self.late):
                return
            if there and (stall := self.stall) and stall.takes(b, data):
                self.stall = None
                self.open.clear()
            while link.blocks(len(data)):
                if self.closed.wait(0.05):
                    break
            arrives_at = link.transmit(len(data))
            if data and not there and self.cut_read:
                self.cut_read -= 1
                if self.cut_read == 0:
                    data = b""
                    with contextlib.suppress(OSError):
                        b.shutdown(socket.SHUT_RDWR)
            if data and not there and (self.deaf or has_gap):
                has_gap = True
                continue
            if self.cut and not there:
                self.cut = max(0, self.cut - len(data))
                if self.cut == 0:
                    a.shutdown(socket.SHUT_RDWR)
                    b.shutdown(socket.SHUT_RDWR)
                    return
            if data == b"" and generation != self.generation:
                return  # who forgot it passes its end on to nobody either
            with more:
                queue.append((arrives_at, data))
                more.notify()
            if data == b"":
                return
