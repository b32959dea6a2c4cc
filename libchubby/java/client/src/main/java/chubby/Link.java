package chubby;

import chubby.internal.Wire;
import chubby.internal.Wire.ClientEnvelope;
import chubby.internal.Wire.ServerEnvelope;
import com.google.protobuf.Any;
import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.UnknownFieldSet;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.ConnectivityState;
import io.grpc.KnownLength;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.SocketAddress;
import java.nio.file.Path;
import java.security.cert.CertificateException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;

/**
 * A connection of its own to one replica, with a Sessions stream. The network thread only parses
 * its messages. Apart from the constructor, all methods and all callbacks run on the owner.
 *
 * <p>A message costs both sides more than a request in it. So a request leaves at once only if the
 * link is idle. Otherwise it joins a batch. A thread that gets an answer often sends its next
 * request at once, so the batch leaves when each answer was followed by one, or after some
 * milliseconds: one, and one more for each eight requests that are expected.
 *
 * <p>The session uses the stream's first lane. A second one, the side lane, carries calls that may
 * have to be cancelled, because ending a lane is the only way to cancel a call.
 */
final class Link extends Recoverable {
    private static final Metadata.Key<byte[]> DETAILS =
            Metadata.Key.of("grpc-status-details-bin", Metadata.BINARY_BYTE_MARSHALLER);
    private static final int STATUS_DETAILS_FIELD = 3;
    private static final int BATCH_MAX_MS = 4;
    private static final int REQUESTS_IN_MS = 8;
    /** With one more request, a batch is still within the cell's limits for a message. */
    private static final int BATCH_BYTES = 256 * 1024;
    private static final int BATCH_REQUESTS = 1024;
    private static final long NEVER = -1;
    static final int LANE = 1;
    static final MethodDescriptor<byte[], byte[]> SESSIONS =
            MethodDescriptor.newBuilder(new Bytes(), new Bytes())
                    .setType(MethodDescriptor.MethodType.BIDI_STREAMING)
                    .setFullMethodName("chubby.v1.Chubby/Sessions").build();

    final String address;
    final SocketAddress target;
    /** When the last message arrived, or NEVER. */
    long heardMs = NEVER;
    Consumer<ServerEnvelope> onPush = push -> { };
    /** Sees each answer and push before it is handled. */
    Consumer<ServerEnvelope> onEnvelope = envelope -> { };
    /** Hears why the stream has ended, unless {@link #close} ended it. */
    Consumer<Wire.Error> onEnd;

    private final Cell cell;
    private final Connection connection;
    private final ClientCall<byte[], byte[]> stream;
    private final Map<Long, Consumer<ServerEnvelope>> unanswered = new HashMap<>();
    private final Wire.Lanes.Builder batch = Wire.Lanes.newBuilder();
    private int batchBytes;
    private boolean isIdle = true;
    /** Number of recent answers that no request has followed yet. */
    private int expected;
    private Owner.Timer timer;
    private long lastId;
    /** When the first message after the last received one was sent, or NEVER. */
    private long askedMs = NEVER;
    /** The connection has passed to another link, so this one must not close it. */
    private boolean hasSuccessor;
    private final Set<Long> onSideLane = new HashSet<>();
    private volatile long sideLane = LANE + 1;
    private volatile boolean isClosed;
    /** What has broken the link, or null. {@link #onEnd} hears of it during recovery. */
    private volatile Throwable failure;

    /** This reads files and may load much code, so it must not run on the owner. */
    Link(Cell cell, String address, SocketAddress target, Path tls, Consumer<Wire.Error> onEnd) {
        this(cell, address, target, new Connection(cell.threads.loop(), address, target, tls),
                onEnd);
    }

    private Link(Cell cell, String address, SocketAddress target, Connection connection,
            Consumer<Wire.Error> onEnd) {
        this.cell = cell;
        this.address = address;
        this.target = target;
        this.connection = connection;
        this.onEnd = onEnd;
        try {
            stream = connection.channel.newCall(SESSIONS, CallOptions.DEFAULT);
            stream.start(new Listener(), new Metadata());
            stream.request(Integer.MAX_VALUE);
        } catch (Throwable e) {
            abandon(e);
            throw e;
        }
    }

    /** Ends the stream, and returns a link with a new stream on the same connection. */
    Link reopen() {
        isClosed = true;
        stream.cancel("the session has left this stream", null);
        Link next = new Link(cell, address, target, connection, why -> { });
        next.heardMs = heardMs;
        hasSuccessor = true;
        return next;
    }

    boolean isUsable() {
        return !isDown() && connection.isIntact();
    }

    boolean hasAnswered() {
        return heardMs != NEVER;
    }

    boolean hasResponded() {
        return connection.hasResponded();
    }

    boolean isEstablished() {
        return connection.isEstablished();
    }

    /** Tells whether the server's machine has accepted the connection, but the server has not. */
    boolean isInHandshake() {
        return !hasAnswered() && isEstablished()
                && connection.channel.getState(false) != ConnectivityState.READY;
    }

    /** Returns how long the server has been silent since it was sent a request. */
    long silenceMs() {
        return askedMs == NEVER ? 0 : Deadline.nowMs() - askedMs;
    }

    /** The answers to earlier requests are ignored from now on. */
    void forgetCalls() {
        unanswered.clear();
    }

    void send(ClientEnvelope.Builder request, Consumer<ServerEnvelope> onAnswer) {
        send(LANE, request, onAnswer);
    }

    void sendOnSideLane(ClientEnvelope.Builder request, Consumer<ServerEnvelope> onAnswer) {
        onSideLane.add(lastId + 1);
        send(sideLane, request, answer -> {
            onSideLane.remove(answer.getCallId());
            onAnswer.accept(answer);
        });
    }

    int callsOnSideLane() {
        return onSideLane.size();
    }

    /** Cancels the calls on the side lane. Their callbacks never run. */
    void cancelSideLane() {
        onSideLane.forEach(unanswered::remove);
        onSideLane.clear();
        batch.addLanes(Wire.Lane.newBuilder().setLane(sideLane++).setEnd(true));
        flush();
    }

    private void send(long lane, ClientEnvelope.Builder request,
            Consumer<ServerEnvelope> onAnswer) {
        if (isDown()) {
            return;
        }
        unanswered.put(++lastId, onAnswer);
        ByteString envelope = request.setCallId(lastId).build().toByteString();
        batch.addLanes(Wire.Lane.newBuilder().setLane(lane).setEnvelope(envelope));
        batchBytes += envelope.size();
        boolean isLastExpected = expected == 1;
        expected = Math.max(0, expected - 1);
        if (isIdle || isLastExpected || batchBytes >= BATCH_BYTES
                || batch.getLanesCount() >= BATCH_REQUESTS) {
            flush();
        } else if (timer == null) {
            int delayMs = Math.min(BATCH_MAX_MS, 1 + expected / REQUESTS_IN_MS);
            timer = cell.later(delayMs, () -> {
                expected = 0;
                flush();
            });
        }
    }

    void flush() {
        if (timer != null) {
            cell.owner.cancel(timer);
            timer = null;
        }
        if (!isDown() && batch.getLanesCount() > 0) {
            byte[] message = batch.build().toByteArray();
            batch.clear();
            batchBytes = 0;
            isIdle = false;
            askedMs = askedMs == NEVER ? Deadline.nowMs() : askedMs;
            connection.checkIntact();
            stream.sendMessage(message);
        }
    }

    private void onOwner(Runnable task) {
        if (!isDown()) {
            cell.owner.post(() -> {
                try {
                    task.run();
                } catch (Throwable e) {
                    failed(e);
                }
            });
        }
    }

    private void receivedAll(List<ServerEnvelope> envelopes) {
        heardMs = Deadline.nowMs();
        askedMs = NEVER;
        // After several answers, several requests will follow.
        isIdle = envelopes.size() == 1;
        expected = isIdle ? 0 : expected + envelopes.size();
        envelopes.forEach(this::received);
        if (isIdle) {
            flush();
        }
    }

    private void received(ServerEnvelope envelope) {
        if (isDown()) {
            return;
        }
        onEnvelope.accept(envelope);
        Consumer<ServerEnvelope> onAnswer = unanswered.remove(envelope.getCallId());
        if (onAnswer != null) {
            onAnswer.accept(envelope);
        } else if (envelope.getCallId() == 0 && envelope.hasError()) {
            end(envelope.getError());
        } else if (envelope.getCallId() == 0) {
            onPush.accept(envelope);
        }
    }

    /** No callback runs afterwards. */
    void close() {
        isClosed = true;
        if (hasSuccessor) {
            return;
        }
        try {
            unanswered.clear();
            connection.channel.shutdownNow();
            connection.checkIntact();
        } catch (Throwable e) {
            abandon(e);
        }
    }

    /** Closes the link without allocating. Any thread may call this. */
    void abandon(Throwable cause) {
        isClosed = true;
        cell.owner.recoverLater(this, cause);
    }

    /** A message may be lost or half handled, so nothing that follows it can be trusted. */
    private void failed(Throwable cause) {
        if (!isDown()) {
            failure = cause;
            cell.owner.recoverLater(this, cause);
        }
    }

    private boolean isDown() {
        return isClosed || failure != null;
    }

    @Override
    void recover() {
        if (failure != null) {
            end(error(Wire.Code.UNAVAILABLE, Names.cut(failure.toString(), 200)));
        }
        if (!hasSuccessor) {
            connection.closeSocket();
            connection.channel.shutdownNow();
        }
    }

    static Wire.Error error(Wire.Code code, String message) {
        return Wire.Error.newBuilder().setCode(code).setMessage(message).build();
    }

    private void end(Wire.Error why) {
        if (!isClosed) {
            isClosed = true;
            try {
                onEnd.accept(why);
            } catch (Throwable e) {
                cell.failed(e);
            }
            close();
        }
    }

    private static Wire.Error errorOf(Status status, Metadata trailers) {
        try {
            byte[] details = trailers.get(DETAILS);
            for (ByteString bytes : UnknownFieldSet.parseFrom(details != null ? details
                    : new byte[0]).getField(STATUS_DETAILS_FIELD).getLengthDelimitedList()) {
                Any detail = Any.parseFrom(bytes);
                if (detail.getTypeUrl().endsWith("/chubby.v1.Error")) {
                    return Wire.Error.parseFrom(detail.getValue());
                }
            }
        } catch (InvalidProtocolBufferException e) {
            // The status has to do.
        }
        String why = status.getDescription() != null ? status.getDescription()
                : "the connection has ended";
        for (Throwable cause = status.getCause(); cause != null; cause = cause.getCause()) {
            if (cause instanceof CertificateException) {
                return error(Wire.Code.UNAUTHENTICATED, "the server's certificate is refused; "
                        + "check ca.crt and the name of the host: " + cause.getMessage());
            }
            why = cause.getMessage() != null ? cause.getMessage() : why;
        }
        return error(Wire.Code.UNAVAILABLE, Names.cut(why, 200));
    }

    private final class Listener extends ClientCall.Listener<byte[]> {
        @Override
        public void onMessage(byte[] message) {
            try {
                connection.checkIntact();
                handle(message);
            } catch (Throwable e) {
                failed(e);
            }
        }

        private void handle(byte[] message) {
            List<ServerEnvelope> envelopes = new ArrayList<>();
            try {
                for (Wire.Lane part : Wire.Lanes.parseFrom(message).getLanesList()) {
                    if (part.getLane() != LANE && part.getLane() != sideLane) {
                        continue;
                    }
                    if (!part.getEnvelope().isEmpty()) {
                        envelopes.add(ServerEnvelope.parseFrom(part.getEnvelope()));
                    }
                    if (part.getEnd()) {
                        envelopes.add(ServerEnvelope.newBuilder().setError(error(
                                Wire.Code.UNAVAILABLE, "the server has ended the stream")).build());
                    }
                }
            } catch (InvalidProtocolBufferException e) {
                onClose(Status.INTERNAL.withCause(e), new Metadata());
                return;
            }
            onOwner(() -> receivedAll(envelopes));
        }

        @Override
        public void onClose(Status status, Metadata trailers) {
            try {
                if (status.getCause() instanceof VirtualMachineError cause) {
                    throw cause;
                }
                // gRPC may call this from within send(), whose caller is not ready for it.
                onOwner(() -> end(errorOf(status, trailers)));
            } catch (Throwable e) {
                failed(e);
            }
        }
    }

    private static final class Bytes implements MethodDescriptor.Marshaller<byte[]> {
        @Override
        public InputStream stream(byte[] message) {
            return new ByteArrayInputStream(message);
        }

        @Override
        public byte[] parse(InputStream in) {
            try {
                return in instanceof KnownLength ? in.readNBytes(in.available())
                        : in.readAllBytes();
            } catch (IOException e) {
                throw Status.INTERNAL.withCause(e).asRuntimeException();
            }
        }
    }
}
