package chubby;

import chubby.internal.Wire;
import chubby.internal.Wire.ClientEnvelope;
import chubby.internal.Wire.Header;
import chubby.internal.Wire.ServerEnvelope;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;

/**
 * The calls of a session. Each is sent until a master has answered it, and a change keeps its
 * number meanwhile. Everything here runs on the owner, unless it says otherwise.
 */
final class Calls {
    /** The cell remembers the answers to so many numbers. */
    private static final int WINDOW = 64;
    /** A master refuses more than some hundred calls of a session at once. */
    private static final int IN_FLIGHT_MAX = 128;
    /** The most watches for which a caller may be waiting. */
    private static final int HELD_MAX = 512;
    /** A master refuses more than 1,024 open calls on a lane, even a KeepAlive. */
    private static final int HELD_ON_MAIN_LANE_MAX = 256;
    private static final int HELD_ON_SIDE_LANE_MAX = 640;
    private static final int AGAIN_MS = 20;
    /** Time in which an earlier sending of a change has taken effect, if it ever does. */
    private static final Duration PATIENCE = Duration.ofSeconds(3);

    static final ServerEnvelope CANCELLED = ServerEnvelope.getDefaultInstance();

    /** Takes an answer or a failure; the other is null. It is repeated if it throws. */
    interface Outcome {
        void accept(ServerEnvelope answer, ChubbyException failure);
    }

    final class Call extends Recoverable {
        final Request request;
        /** Nobody is waiting for this held call, so it may end with {@link Calls#CANCELLED}. */
        volatile boolean isIdle;
        private final Outcome outcome;
        private long number;
        /** Number of times that it was sent and may have arrived. */
        private int sendings;
        private Link sentOn;
        /** The limit of the cell that refused its last sending, or null. */
        private ChubbyException limit;
        private Deadline patience;
        private boolean isOnSideLane;
        /** The thread that waits for the answer, or null. */
        private Thread caller;
        private Deadline deadline;
        private boolean wasStarted;
        private volatile boolean isAbandoned;
        private ServerEnvelope answer;
        private ChubbyException failure;

        private Call(Request request, Outcome outcome) {
            this.request = request;
            this.outcome = outcome;
        }

        boolean wasSent() {
            return sendings > 0;
        }

        boolean wasRepeated() {
            return sendings > 1;
        }

        /** Tells whether the caller will abandon this call as soon as its thread runs. */
        private boolean isUnwanted() {
            return isAbandoned
                    || caller != null && (caller.isInterrupted() || deadline.hasPassed());
        }

        @Override
        void recover() {
            if (isAbandoned) {
                forget(this);
            } else if (!wasStarted) {
                start(this);
            } else {
                outcome.accept(answer, failure);
            }
        }
    }

    private final Session session;
    private final Set<Call> open = new LinkedHashSet<>();
    private final Set<Call> beyondWindow = new LinkedHashSet<>();
    private final Set<Call> beyondFlight = new LinkedHashSet<>();
    private final TreeSet<Long> unanswered = new TreeSet<>();
    private long lastNumber;
    private int inFlight;
    /** Number of calls that the master holds on the main lane, with those that were withdrawn. */
    private int held;

    Calls(Session session) {
        this.session = session;
    }

    /**
     * If the session has ended, the outcome comes before this method returns. If this method
     * throws, the call was not started.
     */
    Call start(Request request, Outcome outcome) {
        return start(new Call(request, outcome));
    }

    /**
     * Enqueues a call from another thread. It is not sent or resent after that thread's interrupt
     * or deadline.
     */
    Call submit(Request request, Deadline deadline, Outcome outcome) {
        Call call = new Call(request, outcome);
        call.caller = Thread.currentThread();
        call.deadline = deadline;
        session.cell.owner.advance(call);
        return call;
    }

    /** Gives up a call from any thread, even while the heap is full. */
    void abandon(Call call) {
        call.isAbandoned = true;
        session.cell.owner.advance(call);
    }

    private Call start(Call call) {
        try {
            open.add(call);
        } catch (Throwable e) {
            open.remove(call);
            throw e;
        }
        call.wasStarted = true;
        if (session.ended != null) {
            finish(call, null, session.ended);
        } else if (session.readyLink() == null) {
            session.wake();
        } else {
            send(call);
        }
        return call;
    }

    /**
     * Forgets a call. A change that was sent is not sent again, since it could then replace what
     * its caller has written meanwhile.
     */
    void withdraw(Call call) {
        open.remove(call);
        try {
            unanswered.remove(call.number);
            sendQueued();
        } catch (Throwable e) {
            session.failed(e);
        }
    }

    /** Withdraws a call, and makes sure that it does not leave with a later batch. */
    private void forget(Call call) {
        withdraw(call);
        try {
            beyondWindow.remove(call);
            beyondFlight.remove(call);
            if (call.sentOn != null) {
                call.sentOn.flush();
            }
        } catch (Throwable e) {
            session.failed(e);
        }
    }

    /** Returns a limit of the cell that delays a change, or null. */
    ChubbyException limit() {
        return open.stream().map(call -> call.limit).filter(limit -> limit != null).findAny()
                .orElse(null);
    }

    boolean isOpen(Call call) {
        return open.contains(call);
    }

    boolean areAllHeld() {
        return open.stream().allMatch(call -> call.request.kind() == Request.Kind.HELD
                || call.request.kind() == Request.Kind.GLANCE);
    }

    /** Sends all calls on a new link. */
    void sendAll() {
        inFlight = 0;
        held = 0;
        beyondWindow.clear();
        beyondFlight.clear();
        // A Throwable on the old link may have left this set out of date.
        unanswered.clear();
        for (Call call : open) {
            if (call.number != 0) {
                unanswered.add(call.number);
            }
        }
        new ArrayList<>(open).forEach(this::send);
    }

    void failAll(ChubbyException why) {
        new ArrayList<>(open).forEach(call -> finish(call, null, why));
    }

    private boolean hasRoom() {
        return unanswered.isEmpty() || lastNumber + 1 < unanswered.first() + WINDOW;
    }

    private void send(Call call) {
        Link link = session.readyLink();
        try {
            if (link != null && call.sentOn != link && open.contains(call) && !call.isUnwanted()) {
                send(call, link);
            }
        } catch (Throwable e) {
            session.failed(e);
        }
    }

    /**
     * Makes room for a held call on the side lane, unless too many callers are waiting. Watches
     * that their application has dropped would otherwise fill the lane.
     */
    private boolean makeRoomOnSideLane(Link link) {
        List<Call> sent = open.stream().filter(call -> call.sentOn == link
                && call.request.kind() == Request.Kind.HELD).toList();
        if (sent.stream().filter(call -> !call.isIdle).count() >= HELD_MAX) {
            return false;
        }
        if (link.callsOnSideLane() >= HELD_ON_SIDE_LANE_MAX) {
            link.cancelSideLane();
            for (Call call : sent) {
                if (call.isOnSideLane && call.isIdle) {
                    finish(call, CANCELLED, null);
                } else if (call.isOnSideLane) {
                    call.sentOn = null;
                    send(call);
                }
            }
        }
        return true;
    }

    private void send(Call call, Link link) {
        boolean isHeld = call.request.kind() == Request.Kind.HELD;
        boolean counts = !isHeld && call.request.kind() != Request.Kind.QUEUED;
        if (counts && inFlight >= IN_FLIGHT_MAX) {
            beyondFlight.add(call);
            return;
        }
        call.isOnSideLane = isHeld && held >= HELD_ON_MAIN_LANE_MAX;
        if (call.isOnSideLane && !makeRoomOnSideLane(link)) {
            finish(call, null, new ChubbyException(ErrorCode.RESOURCE_EXHAUSTED, HELD_MAX
                    + " watches of a client may wait in a cell: watch a directory, or use another"
                    + " client"));
            return;
        }
        Header.Builder header = session.header();
        if (call.request.kind() == Request.Kind.CHANGE) {
            if (call.number == 0 && !hasRoom()) {
                beyondWindow.add(call);
                return;
            }
            if (call.number == 0) {
                call.number = ++lastNumber;
                unanswered.add(call.number);
            }
            header.setNumber(call.number).setLowestUnanswered(unanswered.first());
        }
        ClientEnvelope.Builder envelope = ClientEnvelope.newBuilder();
        call.request.writer().accept(envelope, header);
        call.sendings++;
        call.sentOn = link;
        if (call.isOnSideLane) {
            link.sendOnSideLane(envelope, answer -> answered(call, answer));
            return;
        }
        inFlight += counts ? 1 : 0;
        held += isHeld ? 1 : 0;
        link.send(envelope, answer -> {
            inFlight -= counts ? 1 : 0;
            held -= isHeld ? 1 : 0;
            answered(call, answer);
            sendQueued();
        });
    }

    private void sendQueued() {
        while (session.readyLink() != null && inFlight < IN_FLIGHT_MAX) {
            Set<Call> queue = !beyondWindow.isEmpty() && hasRoom() ? beyondWindow : beyondFlight;
            if (queue.isEmpty()) {
                return;
            }
            Call first = queue.iterator().next();
            queue.remove(first);
            send(first);
        }
    }

    private static Wire.Stamp stampOf(ServerEnvelope answer) {
        return answer.hasError() ? answer.getError().getStamp()
                : answer.hasClaim() ? answer.getClaim().getStamp()
                : answer.hasExtend() ? answer.getExtend().getStamp()
                : answer.getUnclaim().getStamp();
    }

    private void answered(Call call, ServerEnvelope answer) {
        call.sentOn = null;
        Wire.Stamp stamp = stampOf(answer);
        if (stamp.getEpoch() != 0) {
            session.cell.claimStamp = stamp;
        }
        call.request.onAnswer().accept(answer);
        if (!answer.hasError()) {
            finish(call, answer, null);
            return;
        }
        Wire.Error error = answer.getError();
        ErrorCode code = ChubbyException.codeOf(error);
        Request.Kind kind = call.request.kind();
        if (code != ErrorCode.RESOURCE_EXHAUSTED || kind != Request.Kind.CHANGE) {
            call.limit = null;
        } else if (call.limit == null) {
            call.limit = ChubbyException.of(error);
            call.patience = Deadline.after(PATIENCE);
        }
        if (error.hasStamp()) {
            call.sendings--;
            send(call);
        } else if (error.getCode() == Wire.Code.NOT_MASTER
                || error.getCode() == Wire.Code.EPOCH_CHANGED) {
            session.dropLink(error);
        } else if (code == ErrorCode.SESSION_EXPIRED) {
            call.sendings--;
            session.end(ChubbyException.of(error));
        } else if (code == ErrorCode.UNAVAILABLE || code == ErrorCode.RESOURCE_EXHAUSTED
                && (kind == Request.Kind.GLANCE || kind == Request.Kind.RELEASE
                        || call.limit != null && call.wasRepeated()
                                && !call.patience.hasPassed())) {
            // A limit says nothing about an earlier sending, which may have taken effect.
            session.cell.later(Math.max(AGAIN_MS, error.getRetryAfterMs()), () -> send(call));
        } else {
            finish(call, null, ChubbyException.of(error));
        }
    }

    private void finish(Call call, ServerEnvelope answer, ChubbyException failure) {
        if (open.contains(call)) {
            withdraw(call);
            try {
                call.outcome.accept(answer, failure);
            } catch (Throwable e) {
                call.answer = answer;
                call.failure = failure;
                session.cell.owner.recoverLater(call, e);
            }
        }
    }
}
