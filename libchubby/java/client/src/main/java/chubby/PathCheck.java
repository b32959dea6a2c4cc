package chubby;

import io.grpc.netty.shaded.io.netty.channel.Channel;
import java.net.SocketAddress;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * A bare TCP connect, which tells when a server is reachable again. A {@link Connection} needs
 * milliseconds of CPU time before it sends a packet, and then always starts a handshake.
 */
final class PathCheck {
    final long beganMs = Deadline.nowMs();
    /** When the server's machine accepted the connection, or -1. */
    volatile long passedMs = -1;
    volatile Throwable failure;

    private final List<Channel> sockets;
    private final AtomicInteger failures = new AtomicInteger();

    /** The check passes if any of the server's addresses accepts a connection. */
    PathCheck(Cell cell, List<SocketAddress> targets) {
        sockets = targets.stream().map(target -> Connection.tcpSocket()).toList();
        sockets.forEach(cell.threads.loop()::register);
        for (int i = 0; i < targets.size(); i++) {
            sockets.get(i).connect(targets.get(i)).addListener(result -> {
                if (result.isSuccess() && passedMs < 0) {
                    passedMs = Deadline.nowMs();
                    close();
                } else if (!result.isSuccess() && failures.incrementAndGet() == sockets.size()) {
                    failure = result.cause();
                    close();
                }
                cell.wake();
            });
        }
    }

    void close() {
        sockets.forEach(Channel::close);
    }
}
