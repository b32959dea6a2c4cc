package chubby;

import io.grpc.ChannelCredentials;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.netty.shaded.io.netty.channel.Channel;
import io.grpc.netty.shaded.io.netty.channel.ChannelDuplexHandler;
import io.grpc.netty.shaded.io.netty.channel.ChannelException;
import io.grpc.netty.shaded.io.netty.channel.ChannelHandlerContext;
import io.grpc.netty.shaded.io.netty.channel.ChannelOption;
import io.grpc.netty.shaded.io.netty.channel.ChannelPromise;
import io.grpc.netty.shaded.io.netty.channel.epoll.Epoll;
import io.grpc.netty.shaded.io.netty.channel.epoll.EpollChannelOption;
import io.grpc.netty.shaded.io.netty.channel.epoll.EpollDomainSocketChannel;
import io.grpc.netty.shaded.io.netty.channel.epoll.EpollSocketChannel;
import io.grpc.netty.shaded.io.netty.channel.socket.nio.NioDomainSocketChannel;
import io.grpc.netty.shaded.io.netty.channel.socket.nio.NioSocketChannel;
import io.grpc.netty.shaded.io.netty.channel.unix.DomainSocketAddress;
import io.grpc.netty.shaded.io.netty.channel.unix.IntegerUnixChannelOption;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslHandler;
import java.net.SocketAddress;
import java.net.UnixDomainSocketAddress;
import java.nio.file.Path;

/**
 * A gRPC channel to one resolved address. It does not use gRPC's name resolvers or thread pools, so
 * reconnecting does not need a new thread.
 */
final class Connection {
    /** Stands in for a server name that Java's URI and TLS classes reject. */
    private static final String ANY_AUTHORITY = "chubby";
    private static final int IPPROTO_TCP = 6;
    private static final ChannelOption<Integer> THIN_LINEAR_TIMEOUTS =
            new IntegerUnixChannelOption("TCP_THIN_LINEAR_TIMEOUTS", IPPROTO_TCP, 16);
    private static final ChannelOption<Integer> RTO_MAX =
            new IntegerUnixChannelOption("TCP_RTO_MAX_MS", IPPROTO_TCP, 44);
    private static final int RETRANSMIT_MS = 1000;
    private static final int GIVE_UP_MS = 120_000;
    /**
     * A fixed window saves the ping by which gRPC would measure the connection after a message.
     * This is the largest size to which gRPC would adjust it.
     */
    private static final int WINDOW_BYTES = 8 << 20;

    final ManagedChannel channel;

    private final EventLoop loop;
    private final int earlierFailures;
    private final int handshakeMs;
    private volatile Channel socket;
    private volatile boolean hasResponded;

    /** Watches a socket until the server's first bytes arrive. */
    private final class Greeting extends ChannelDuplexHandler {
        /**
         * gRPC has no setting for Netty's handshake timeout of 10 seconds. Netty starts that timer
         * right after it has written the first message of the handshake.
         */
        @Override
        public void write(ChannelHandlerContext context, Object message, ChannelPromise promise) {
            SslHandler tls = context.pipeline().get(SslHandler.class);
            if (tls != null) {
                tls.setHandshakeTimeoutMillis(handshakeMs);
            }
            context.write(message, promise);
        }

        @Override
        public void channelRead(ChannelHandlerContext context, Object message) {
            hasResponded = true;
            context.pipeline().remove(this);
            context.fireChannelRead(message);
        }
    }

    /** The server's certificate must name the host in {@code address}, whatever the target is. */
    Connection(EventLoop loop, String address, SocketAddress target, Path tls) {
        this(loop, address, target, tls, Standbys.GREETING_MS);
    }

    Connection(EventLoop loop, String address, SocketAddress target, Path tls, int handshakeMs) {
        this.loop = loop;
        this.handshakeMs = handshakeMs;
        earlierFailures = loop.failures;
        boolean isUnix = target instanceof UnixDomainSocketAddress;
        boolean isIrregular = isUnix || ServerNameCheck.isNeededFor(Route.hostOf(address));
        ChannelCredentials credentials = tls == null || isUnix ? InsecureChannelCredentials.create()
                : Tls.credentials(tls, isIrregular ? Route.hostOf(address) : null);
        SocketAddress peer =
                isUnix && Epoll.isAvailable() ? new DomainSocketAddress(target.toString()) : target;
        try {
            channel = NettyChannelBuilder.forAddress(peer, credentials)
                    .overrideAuthority(isIrregular ? ANY_AUTHORITY : address).eventLoopGroup(loop)
                    .channelFactory(() -> openSocket(isUnix), peer.getClass())
                    .withOption(ChannelOption.SO_KEEPALIVE, isUnix ? null : true)
                    .flowControlWindow(WINDOW_BYTES)
                    .directExecutor().offloadExecutor(Runnable::run).disableRetry()
                    .disableServiceConfigLookUp().proxyDetector(server -> null).build();
        } catch (RuntimeException e) {
            throw new ChubbyException(ErrorCode.INVALID_ARGUMENT,
                    "gRPC cannot connect to " + address + ": " + e, e);
        }
    }

    private Channel openSocket(boolean isUnix) {
        socket = !isUnix ? tcpSocket() : Epoll.isAvailable() ? new EpollDomainSocketChannel()
                : new NioDomainSocketChannel();
        socket.pipeline().addFirst(new Greeting());
        return socket;
    }

    /** TCP's exponential backoff would keep a connection silent for long after an outage. */
    static Channel tcpSocket() {
        if (!Epoll.isAvailable()) {
            return new NioSocketChannel();
        }
        Channel tcp = new EpollSocketChannel();
        if (trySet(tcp, RTO_MAX, RETRANSMIT_MS)) {
            // With the cap alone, Linux would give up the connection after about 14 seconds.
            trySet(tcp, EpollChannelOption.TCP_USER_TIMEOUT, GIVE_UP_MS);
        } else {
            trySet(tcp, THIN_LINEAR_TIMEOUTS, 1);
        }
        return tcp;
    }

    private static boolean trySet(Channel tcp, ChannelOption<Integer> option, int value) {
        try {
            return tcp.config().setOption(option, value);
        } catch (ChannelException e) {
            return false;
        }
    }

    /** Tells whether the server's machine has accepted the connection, and has not closed it. */
    boolean isEstablished() {
        Channel open = socket;
        return open != null && open.isActive();
    }

    /** Tells whether the server's process has sent anything. */
    boolean hasResponded() {
        return hasResponded;
    }

    boolean isIntact() {
        return loop.failures == earlierFailures;
    }

    /** Throws if a failure on the network thread may have lost a message of this connection. */
    void checkIntact() {
        if (!isIntact()) {
            throw new IllegalStateException("the network thread failed", loop.lastFailure);
        }
    }

    /** After a failure, gRPC may be unable to close its socket, so this bypasses gRPC. */
    void closeSocket() {
        Channel open = socket;
        if (open != null && open.isRegistered() && !loop.isShuttingDown()) {
            loop.execute(() -> open.unsafe().close(open.voidPromise()));
        }
    }
}
