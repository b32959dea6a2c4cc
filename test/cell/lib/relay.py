"""A relay in front of a server, for what stands between clients and cells: a load balancer that
forgets connections without closing them, and a distance."""
import contextlib
import socket
import threading
import time
import weakref


class Relay:
    """Listens on 127.0.0.1:port and carries bytes to and from 127.0.0.1:to, each way `delay_s`
    late. The kernel has greeted the client before we hear of it: with `greets` that costs the time
    that it would cost with the server itself. With `rate` so many bytes a second pass each way, of
    all connections together. With `cut` a connection ends, once, after so many bytes that came from
    the server.

    While `deaf` is set, what the server sends is lost. `cut_read` is like `cut`, and counts the
    reads from the server: the one that brings it to 0 is lost."""

    def __init__(self, to, port=0, delay_s=0.0, greets=False, rate=None, host="127.0.0.1",
                 cut=None):
        self.to, self.delay_s, self.greets, self.rate = to, delay_s, greets, rate
        self.cut, self.cut_read, self.deaf = cut, 0, False
        self.sockets = weakref.WeakSet()
        self.free = {True: 0.0, False: 0.0}  # when the line is, to the server and back
        self.line = threading.Lock()
        self.open = threading.Event()  # while it is clear, bytes wait, and connections hang
        self.open.set()
        self.generation = 0
        self.accepted = 0
        self.listener = socket.create_server((host, port))
        self.port = self.listener.getsockname()[1]
        threading.Thread(target=self.accept, daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.open.set()
        self.listener.shutdown(socket.SHUT_RDWR)  # who waits in accept() keeps the port else
        self.listener.close()

    def forget(self):
        """Connections that are open now carry nothing any more; nobody is told."""
        self.generation += 1

    def mend(self):
        """Breaks the connections that are open now, with what waits in them. New ones work."""
        self.deaf = False
        with self.line:
            sockets = list(self.sockets)
        for s in sockets:
            with contextlib.suppress(OSError):
                s.shutdown(socket.SHUT_RDWR)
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
            server = socket.create_connection(("127.0.0.1", self.to))
        except OSError:
            client.close()
            return
        with self.line:
            self.sockets.update((client, server))
        for a, b in ((client, server), (server, client)):
            if self.rate:
                a.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16384)
            b.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threading.Thread(target=self.carry, args=(a, b, self.generation, a is client),
                             daemon=True).start()

    def pass_slowly(self, size, there):
        with self.line:
            self.free[there] = max(self.free[there], time.monotonic()) + size / self.rate
            until = self.free[there]
        time.sleep(max(0.0, until - time.monotonic()))

    def carry(self, a, b, generation, there):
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
                        b.sendall(data)
                except OSError:
                    return

        threading.Thread(target=send, daemon=True).start()
        has_gap = False
        while True:
            try:
                data = a.recv(4096 if self.rate else 65536)
            except OSError:
                data = b""
            if self.rate:
                self.pass_slowly(len(data), there)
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
                queue.append((time.monotonic() + self.delay_s, data))
                more.notify()
            if data == b"":
                return
