package chubby;

import io.grpc.netty.shaded.io.netty.channel.Channel;
import java.net.SocketAddress;

/**
 * A bare TCP connect, which tells when a server is reachable again. A {@link Connection} needs
 * milliseconds of CPU time before it sends a packet, and then always starts a handshake.
 */
final class PathCheck {
    final long beganMs = Deadline.nowMs();
    /** When the server's machine accepted the connection, or -1. */
    volatile long passedMs = -1;
    volatile Throwable failure;

    private final Channel socket = Connection.tcpSocket();

    PathCheck(Cell cell, SocketAddress target) {
        cell.threads.loop().register(socket);
        socket.connect(target).addListener(result -> {
            passedMs = result.isSuccess() ? Deadline.nowMs() : -1;
            failure = result.cause();
            cell.wake();
            close();
        });
    }

    void close() {
        socket.close();
    }
}
