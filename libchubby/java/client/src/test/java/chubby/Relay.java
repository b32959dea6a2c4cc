package chubby;

import chubby.internal.Wire;
import chubby.internal.Wire.ClientEnvelope;
import chubby.internal.Wire.ServerEnvelope;
import io.grpc.Attributes;
import io.grpc.Metadata;
import io.grpc.Server;
import io.grpc.ServerCall;
import io.grpc.ServerServiceDefinition;
import io.grpc.ServerTransportFilter;
import io.grpc.Status;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Predicate;

/** Stands before a cell of one replica, and lets a test lose, delay or refuse single messages. */
final class Relay implements AutoCloseable {
    /** Decides whether a request is passed on. */
    volatile Predicate<ClientEnvelope> passes = request -> true;
    volatile boolean losesPushes;
    /** Replaces the events of watches by the one that says that events were lost. */
    volatile boolean losesEvents;
    volatile boolean answersOldStreams;
    /** Ignores the acquire in an Open, as older cells do. */
    volatile boolean isOlder;
    /** If it is not 0, the cell seems to have a crowd of clients. */
    volatile int returnWithinMs;
    /** The most requests that one message has had. */
    volatile int largestBatch;
    /** The addresses of further relays, which seem to be the other replicas. */
    volatile List<String> others = List.of();
    /** If it is not null, the relay seems to be a follower of the master at this address. */
    volatile String follows;
    final AtomicInteger connections = new AtomicInteger();
    final AtomicInteger answers = new AtomicInteger();

    private final Threads threads = new Threads();
    private final Cell cell = new Cell(null, threads, "local");
    private volatile String replica;
    private final Server server;
    private ServerCall<byte[], byte[]> newest;
    private Link newestLink;

    Relay(String replica) throws IOException {
        this.replica = replica;
        cell.run(threads::start);
        server = NettyServerBuilder.forAddress(new InetSocketAddress("127.0.0.1", 0))
                .addTransportFilter(new ServerTransportFilter() {
                    @Override
                    public Attributes transportReady(Attributes attributes) {
                        connections.incrementAndGet();
                        return attributes;
                    }
                })
                .addService(ServerServiceDefinition.builder("chubby.v1.Chubby")
                        .addMethod(Link.SESSIONS, this::serve).build()).build().start();
    }

    String address() {
        return "127.0.0.1:" + server.getPort();
    }

    /** Refuses a request that is not passed on. */
    void refuse(ClientEnvelope request, Wire.Code code) {
        cell.run(() -> {
            answer(newest, ServerEnvelope.newBuilder().setCallId(request.getCallId())
                    .setError(Link.error(code, "the relay refuses")));
        });
    }

    /** Gives the first matching request to the test, instead of passing it on. */
    CompletableFuture<ClientEnvelope> withholdFirst(Predicate<ClientEnvelope> matches) {
        CompletableFuture<ClientEnvelope> withheld = new CompletableFuture<>();
        passes = request -> !matches.test(request) || !withheld.complete(request);
        return withheld;
    }

    /** Sends a withheld request to the cell. Returns the answer, which the client does not get. */
    ServerEnvelope deliver(ClientEnvelope request) throws Exception {
        CompletableFuture<ServerEnvelope> reply = new CompletableFuture<>();
        cell.run(() -> newestLink.send(request.toBuilder(), reply::complete));
        return reply.get().toBuilder().setCallId(request.getCallId()).build();
    }

    /** Sends the answer to a withheld request to the client. */
    void reply(ServerEnvelope reply) {
        cell.run(() -> answer(newest, reply.toBuilder()));
    }

    /** Leaves the existing streams open, but never answers on them again. */
    void mute() {
        cell.run(() -> newest = null);
    }

    void cut() {
        cell.run(() -> {
            newest.close(Status.UNAVAILABLE, new Metadata());
            newest = null;
        });
    }

    /** Puts another cell behind the relay's address. */
    void redirect(String other) {
        replica = other;
        cut();
    }

    private ServerCall.Listener<byte[]> serve(ServerCall<byte[], byte[]> call, Metadata headers) {
        Link link = new Link(cell, replica, cell.call(() -> cell.endpoint(replica).target()), null,
                why -> { });
        cell.run(() -> {
            newest = call;
            newestLink = link;
            link.onPush = push -> {
                if (!losesPushes) {
                    answer(call, push.toBuilder());
                }
            };
        });
        call.sendHeaders(new Metadata());
        call.request(Integer.MAX_VALUE);
        return new ServerCall.Listener<>() {
            @Override
            public void onMessage(byte[] bytes) {
                List<ClientEnvelope> requests = parse(bytes);
                largestBatch = Math.max(largestBatch, requests.size());
                requests.forEach(this::pass);
            }

            private void pass(ClientEnvelope request) {
                if (passes.test(request)) {
                    ClientEnvelope.Builder passed = request.toBuilder();
                    if (isOlder && passed.hasOpen()) {
                        passed.getOpenBuilder().clearAcquire();
                    }
                    cell.run(() -> {
                        link.send(passed, reply ->
                                answer(call, reply.toBuilder().setCallId(request.getCallId())));
                    });
                }
            }

            @Override
            public void onComplete() {
                onCancel();
            }

            @Override
            public void onCancel() {
                cell.run(link::close);
            }
        };
    }

    private static List<ClientEnvelope> parse(byte[] bytes) {
        try {
            List<ClientEnvelope> requests = new ArrayList<>();
            for (Wire.Lane part : Wire.Lanes.parseFrom(bytes).getLanesList()) {
                requests.add(ClientEnvelope.parseFrom(part.getEnvelope()));
            }
            return requests;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private void answer(ServerCall<byte[], byte[]> call, ServerEnvelope.Builder reply) {
        if (reply.hasFindMaster()) {
            reply.getFindMasterBuilder().setAddress(address()).clearServers().addServers(address())
                    .addAllServers(others);
            if (follows != null) {
                reply.getFindMasterBuilder().setAddress(follows).setSelf(false);
            }
        } else if (reply.hasCreateSession()) {
            reply.getCreateSessionBuilder().setReturnWithinMs(returnWithinMs);
        } else if (losesEvents && reply.getWatch().getEventsCount() > 0) {
            reply.getWatchBuilder().clearEvents().addEventsBuilder()
                    .setKind(Wire.EventKind.EVENT_LOST).setRevision(reply.getWatch().getRevision());
        } else if (reply.hasKeepAlive()) {
            Wire.KeepAliveReply.Builder alive =
                    reply.getKeepAliveBuilder().setReturnWithinMs(returnWithinMs);
            if (alive.getServersCount() > 0) {
                alive.clearServers().addServers(address()).addAllServers(others);
            }
        }
        if (call == newest || answersOldStreams) {
            call.sendMessage(Wire.Lanes.newBuilder().addLanes(Wire.Lane.newBuilder()
                    .setLane(Link.LANE).setEnvelope(reply.build().toByteString())).build()
                    .toByteArray());
            answers.incrementAndGet();
        }
    }

    @Override
    public void close() {
        server.shutdownNow();
        threads.close(Deadline.after(Checks.HANG));
    }
}
