package chubby;

import chubby.internal.Wire;
import chubby.internal.Wire.ClientEnvelope;
import chubby.internal.Wire.Header;
import chubby.internal.Wire.MultiOp;
import com.google.protobuf.ByteString;
import java.util.List;
import java.util.Collection;
import java.util.function.BiConsumer;
import java.util.function.Consumer;

/**
 * A request without its header, which is made each time that it is sent.
 *
 * @param kind decides how the session treats it
 * @param writer puts the request with the given header into an envelope
 * @param onAnswer sees the answer to each sending, even after the call was abandoned
 */
record Request(Kind kind, BiConsumer<ClientEnvelope.Builder, Header.Builder> writer,
        Consumer<Wire.ServerEnvelope> onAnswer) {
    Request(Kind kind, BiConsumer<ClientEnvelope.Builder, Header.Builder> writer) {
        this(kind, writer, answer -> { });
    }

    enum Kind {
        /** It changes nothing that a repetition could change again. */
        PLAIN,
        /** It has a number, and so takes effect once. */
        CHANGE,
        /** The master holds it, so nobody expects an answer soon. */
        HELD,
        /** The master holds it for a queued claim, outside the limit of open calls. */
        QUEUED,
        /** It asks about a lock in the background, for example after the session had no link. */
        GLANCE,
        /** It gives something back, so a limit only delays it. */
        RELEASE
    }

    static Request open(Wire.OpenRequest.Builder open) {
        boolean creates = open.getCreate() != Wire.OpenRequest.Create.CREATE_NEVER;
        return new Request(creates ? Kind.CHANGE : Kind.PLAIN,
                (envelope, header) -> envelope.setOpen(open.setHeader(header)));
    }

    static Request close(ByteString handle, boolean wasLost) {
        return new Request(Kind.RELEASE, (envelope, header) -> {
            Wire.CloseRequest.Builder close =
                    Wire.CloseRequest.newBuilder().setHeader(header).setHandle(handle);
            envelope.setClose(wasLost ? close.setReport(lossReport()) : close);
        });
    }

    private static Wire.HoldReport.Builder lossReport() {
        return Wire.HoldReport.newBuilder().setLost(true);
    }

    static Request acquire(Wire.AcquireRequest.Builder acquire, ByteString guard) {
        return new Request(Kind.CHANGE, (envelope, header) ->
                envelope.setAcquire(acquire.setHeader(header.setGuardSequencer(guard))));
    }

    static Request release(ByteString handle) {
        return new Request(Kind.CHANGE, (envelope, header) -> envelope.setRelease(
                Wire.ReleaseRequest.newBuilder().setHeader(header).setHandle(handle)));
    }

    static Request glance(ByteString handle, long ticket) {
        return new Request(Kind.GLANCE, (envelope, header) -> envelope.setWait(Wire.WaitRequest
                .newBuilder().setHeader(header).setHandle(handle).setTicket(ticket).setWaitMs(1)));
    }

    static Request read(String path) {
        return new Request(Kind.PLAIN, (envelope, header) ->
                envelope.setRead(Wire.ReadRequest.newBuilder().setHeader(header).setPath(path)));
    }

    static Request readDir(ByteString handle, String after) {
        return new Request(Kind.PLAIN, (envelope, header) -> envelope.setReadDir(Wire.ReadDirRequest
                .newBuilder().setHeader(header).setHandle(handle).setAfter(after)));
    }

    /** Without a revision to begin after, it asks only for the present one. */
    static Request watch(String path, long after) {
        return new Request(after == 0 ? Kind.PLAIN : Kind.HELD, (envelope, header) ->
                envelope.setWatch(Wire.WatchRequest.newBuilder().setHeader(header).setPath(path)
                        .setAfter(after).setWaitMs(after == 0 ? 1 : 30_000)));
    }

    static Request watchWaiters(ByteString handle) {
        return new Request(Kind.GLANCE, (envelope, header) ->
                envelope.setWatch(Wire.WatchRequest.newBuilder().setHeader(header).setHandle(handle)
                        .addEvents(Wire.EventKind.EVENT_CONFLICTING_LOCK_REQUEST)));
    }

    /** Confirms that the pushed events have arrived, so that the master sends further ones. */
    static Request acknowledge(long revision) {
        return new Request(Kind.GLANCE, (envelope, header) -> envelope.setWatch(
                Wire.WatchRequest.newBuilder().setHeader(header).setAfter(revision)));
    }

    static Request check(String sequencer) {
        return new Request(Kind.PLAIN, (envelope, header) -> envelope.setCheckSequencer(Wire
                .CheckSequencerRequest.newBuilder()
                .setSequencer(ByteString.copyFromUtf8(sequencer))));
    }

    static Request contenders(String path, ByteString after) {
        return new Request(Kind.PLAIN, (envelope, header) -> envelope.setContenders(Wire
                .ContendersRequest.newBuilder().setHeader(header).setPath(path).setAfter(after)));
    }

    /** The time since the arrival keeps the waiter's place, also with a new master. */
    static Request offer(Wire.OfferRequest.Builder offer, long arrivedMs) {
        return new Request(offer.getWaitMs() > 0 ? Kind.HELD : Kind.PLAIN, (envelope, header) ->
                envelope.setOffer(offer.setHeader(header)
                        .setWaitedMs(Deadline.nowMs() - arrivedMs)));
    }

    static MultiOp.Builder op(MultiOp.Kind kind, String path) {
        return MultiOp.newBuilder().setKind(kind).setPath(path);
    }

    static Request multi(MultiOp.Builder... ops) {
        Wire.MultiRequest.Builder multi = Wire.MultiRequest.newBuilder();
        List.of(ops).forEach(multi::addOps);
        return new Request(Kind.CHANGE,
                (envelope, header) -> envelope.setMulti(multi.setHeader(header)));
    }

    static Request deleteIfUnused(ByteString handle) {
        return new Request(Kind.CHANGE, (envelope, header) -> envelope.setDelete(
                Wire.DeleteRequest.newBuilder().setHeader(header).setHandleIfUnused(handle)));
    }

    /** Makes the cell refuse this request unless the sequencer's grant still stands. */
    Request guardedBy(ByteString sequencer) {
        return new Request(kind,
                (envelope, header) -> writer.accept(envelope, header.setGuardSequencer(sequencer)));
    }

    /** The report covers all locks that are left, so each attempt decides it again. */
    static Request endSession(Collection<Handle> handles) {
        return new Request(Kind.RELEASE, (envelope, header) -> {
            Wire.EndSessionRequest.Builder end =
                    Wire.EndSessionRequest.newBuilder().setHeader(header);
            boolean wasLost = handles.stream().anyMatch(Handle::mustReportLoss);
            envelope.setEndSession(wasLost ? end.setReport(lossReport()) : end);
        });
    }
}
