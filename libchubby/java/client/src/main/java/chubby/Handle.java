package chubby;

import static java.lang.System.Logger.Level.WARNING;

import chubby.internal.Wire;
import chubby.internal.Wire.ServerEnvelope;
import com.google.protobuf.ByteString;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeoutException;

/**
 * An open node. Each attempt to take a lock has a Handle of its own, so closing it is the only way
 * back: from a grant, from the queue, and from a call whose answer has not come yet. The cell's
 * handle may then pass to another Handle: see {@link SpareHandles}. It belongs to the owner.
 */
final class Handle extends Recoverable {
    /** A constant exists before it is needed, whereas a literal is allocated at its first use. */
    private static final String EXPIRED = "the session's lease expired before the cell answered";
    static final String RELEASED = "the lock was released";

    /** For which lock the cell's handle may serve again, and how long. */
    record Reuse(String path, Deadline until) {
    }

    final Session session;
    final long number;
    ByteString id;
    long instance;
    /** The path whose lock this handle holds or requests, or null. */
    String lockPath;
    Wire.Grant grant;
    /** Why the lock is not held any more, or null. */
    volatile String loss;
    /** Runs when the lock is lost or the handle is closed, and again only if it throws. */
    Runnable onLoss;
    /** Null if the cell's handle serves only this attempt. */
    Reuse reuse;
    /** Set once the application has an ephemeral lock through this handle. */
    boolean isEphemeralLock;
    /** Set when the application gets the lock, and cleared if it releases the lock in time. */
    volatile boolean isInUse;
    /** The lock was lost because the lease expired here, and the cell may still keep it. */
    boolean hasLapsed;
    /** Null unless the holder wants to know when another client waits. */
    WaiterWatch waiterWatch;
    /** Null unless the client's observer must still be told of the end of the hold. */
    Observation observation;

    private Calls.Call call;
    private boolean wasRepeated;
    private boolean isEphemeral;
    private long ticket;
    /** Takes the end of the wait, while the handle is in the lock's queue. */
    private Calls.Outcome waiter;
    private Runnable delivery;
    /** The lease in which the grant was delivered, or null. */
    private volatile Lease lease;
    private final CompletableFuture<Void> closed = new CompletableFuture<>();
    /** Another thread has asked the owner to close the handle. */
    private volatile boolean mustClose;
    private boolean isClosing;
    /** A Throwable kept {@link #close} from starting its request. */
    private boolean owesClose;
    private boolean hasSuccessor;
    /** The application has lost the lock, and that is not logged yet. */
    private boolean owesWarning;

    Handle(Session session) {
        this(session, ++session.lastHandleNumber);
    }

    private Handle(Session session, long number) {
        this.session = session;
        this.number = number;
        session.handles.put(number, this);
    }

    /** Begins to open a node, from any thread. */
    static Handle beginOpen(Session session, Wire.OpenRequest.Builder request,
            CompletableFuture<ServerEnvelope> result) {
        return session.cell.call(() -> {
            Handle handle = new Handle(session);
            try {
                handle.open(request, Cell.completing(result));
                return handle;
            } catch (Throwable e) {
                handle.close();
                throw e;
            }
        });
    }

    /** Opens a node from another thread than the owner, and waits for that. */
    static Handle open(Session session, Wire.OpenRequest.Builder request, Deadline deadline)
            throws InterruptedException {
        if (Thread.interrupted()) {
            throw new InterruptedException();
        }
        CompletableFuture<ServerEnvelope> result = new CompletableFuture<>();
        Handle handle = beginOpen(session, request, result);
        try {
            deadline.await(result);
            return handle;
        } catch (TimeoutException e) {
            handle.close();
            throw session.unavailable();
        } catch (Throwable e) {
            handle.close();
            throw e;
        }
    }

    void open(Wire.OpenRequest.Builder request, Calls.Outcome outcome) {
        call(Request.open(request.setHandleNumber(number)), outcome);
    }

    /** Makes the handle's next call. Once the handle is being closed, no outcome comes. */
    void call(Request request, Calls.Outcome outcome) {
        Calls.Call started = session.calls.start(request, (answer, failure) -> {
            wasRepeated = call != null && call.wasRepeated();
            call = null;
            if (answer != null && answer.hasOpen()) {
                id = answer.getOpen().getHandle();
                instance = answer.getOpen().getStat().getInstance();
                isEphemeral = answer.getOpen().getStat().getEphemeral();
            }
            // A spare handle would keep an ephemeral node alive. The push that ends a wait could
            // come during the next attempt, and a repeated Acquire may have waited unnoticed.
            if (answer == null || wasRepeated || answer.getOpen().getStat().getEphemeral()
                    || answer.getAcquire().getTicket() != 0) {
                reuse = null;
            }
            if (isClosing) {
                sendClose();
            } else {
                outcome.accept(answer, failure);
            }
        });
        if (session.calls.isOpen(started)) {
            call = started;
        }
    }

    /** Waits in the lock's queue. The master pushes the end of the wait. */
    void queued(long given, Calls.Outcome outcome) {
        ticket = given;
        waiter = outcome;
        // The answer to a repetition may be older than the grant, whose push was lost.
        if (wasRepeated) {
            glance();
        }
    }

    boolean isHeldByApplication() {
        return grant != null && delivery == null && loss == null;
    }

    boolean isQueued() {
        return waiter != null;
    }

    /** Tells whether the handle holds or awaits a lock, or keeps an ephemeral node. */
    boolean needsLease() {
        return loss == null && (grant != null || isQueued() || isEphemeral);
    }

    /** Asks whether the wait has ended or a waiter has come, because a push may be lost. */
    void glance() {
        if (waiterWatch != null) {
            waiterWatch.ask();
        }
        if (waiter != null && call == null) {
            call(Request.glance(id, ticket), (answer, failure) -> {
                if (failure == null || failure.code() != ErrorCode.DEADLINE_EXCEEDED) {
                    endWait(answer, failure);
                }
            });
        }
    }

    void endWait(ServerEnvelope answer, ChubbyException failure) {
        Calls.Outcome outcome = waiter;
        waiter = null;
        if (outcome != null) {
            outcome.accept(answer, failure);
        }
    }

    /** Runs {@code next} when it is known whether the grant still stands: while the lease runs. */
    void granted(Wire.Grant given, Runnable next) {
        grant = given;
        delivery = next;
        deliver();
    }

    void deliver() {
        if (delivery != null
                && (loss != null || session.checkLease() && !session.deletions.withholds(this))) {
            Runnable next = delivery;
            delivery = null;
            lease = session.lease;
            next.run();
        }
    }

    /** Delivers a grant that no cell has given, for {@link TestLock}. */
    void holdUnder(Lease endless) {
        lease = endless;
    }

    /** Tells any thread whether the lock is held, without waiting or allocating. */
    boolean isHeld() {
        return lease != null && lease.leftMs() > 0 && loss == null;
    }

    /** Tells any thread why {@link #isHeld} was false. */
    String whyLost() {
        return loss != null ? loss : whyLeaseEnded();
    }

    private String whyLeaseEnded() {
        String refusal = session.certificateRefusal;
        return refusal != null ? refusal : EXPIRED;
    }

    /** Like {@link #isHeld}, but also announces the loss if the lease has expired. */
    boolean checkHeld() {
        if (lease != null && loss == null && lease.leftMs() == 0) {
            hasLapsed = true;
            lose(session.ended != null ? session.ended.getMessage() : whyLeaseEnded());
        }
        return lease != null && loss == null;
    }

    /** Tells whether the request that gives the lock back must report a loss to the history. */
    boolean mustReportLoss() {
        return hasLapsed && isInUse;
    }

    void lose(String why) {
        if (loss == null) {
            owesWarning = lease != null && !RELEASED.equals(why) && !session.cell.isClosed;
            loss = why;
            try {
                announceLoss();
            } catch (Throwable e) {
                session.cell.owner.recoverLater(this, e);
            }
        }
    }

    private void announceLoss() {
        if (onLoss != null) {
            onLoss.run();
            onLoss = null;
        }
        deliver();
        // The wait ends with the session, or with a grant that was revoked unheard.
        if (waiter != null) {
            endWait(null, session.ended != null ? session.ended
                    : new ChubbyException(ErrorCode.LOCK_LOST, loss));
        }
        reportEnd();
    }

    /** Tells the log and the observer, if the hold has ended. */
    void reportEnd() {
        if (owesWarning) {
            session.cell.threads.reports.add(() -> Threads.LOG.log(WARNING, "lost the lock "
                    + lockPath + " with token " + grant.getFencingToken() + ": " + loss));
            owesWarning = false;
        }
        if (observation != null && loss != null) {
            observation.ended(RELEASED.equals(loss) ? null : loss);
            observation = null;
        }
    }

    @Override
    void recover() {
        if (mustClose) {
            close();
        }
        announceLoss();
        if (owesClose) {
            startClose(false);
            owesClose = false;
        }
    }

    void nameIfHeld(Wire.KeepAliveRequest.Builder request) {
        // A lapsed lock is named too, so that it is not reported if the cell has revoked it.
        if (grant != null && (loss == null || hasLapsed)) {
            request.addHeld(Wire.HeldLock.newBuilder().setInstance(instance)
                    .setHandleNumber(number).setRevision(grant.getRevision()));
        }
    }

    /**
     * Begins to close the handle, which goes on through failovers. Any thread may call this, even
     * repeatedly or while the heap is full.
     */
    CompletableFuture<Void> close() {
        if (!session.cell.owner.isCurrent()) {
            mustClose = true;
            session.cell.owner.advance(this);
            return closed;
        }
        if (isClosing) {
            return closed;
        }
        isClosing = true;
        checkHeld();
        boolean isHeld = grant != null && loss == null;
        delivery = null;
        waiter = null;
        lose(RELEASED);
        try {
            startClose(isHeld);
        } catch (Throwable e) {
            owesClose = true;
            session.cell.owner.recoverLater(this, e);
        }
        return closed;
    }

    private void startClose(boolean isHeld) {
        // An Open or an Acquire that was sent must be answered first. Otherwise its
        // repetition could take the lock after the Close.
        if (call != null && (!call.wasSent() || call.request.kind() == Request.Kind.GLANCE)) {
            session.calls.withdraw(call);
            call = null;
        }
        if (call == null && isHeld && session.spares.mayServeAgain(this)) {
            session.calls.start(Request.release(id), this::released);
        } else if (call == null) {
            sendClose();
        }
    }

    /**
     * A release that succeeds proves that the grant was not lost. So no news of a loss can come
     * that the next grant would take for its own.
     */
    private void released(ServerEnvelope answer, ChubbyException failure) {
        if (failure != null) {
            sendClose();
            return;
        }
        if (!hasSuccessor) {
            Handle next = new Handle(session, number);
            hasSuccessor = true;
            next.id = id;
            next.instance = instance;
            next.reuse = reuse;
            session.spares.keep(next);
        }
        closed.complete(null);
    }

    private void sendClose() {
        Calls.Outcome forget = (answer, failure) -> {
            session.handles.remove(number);
            closed.complete(null);
        };
        if (id == null) {
            forget.accept(null, null);
        } else {
            session.calls.start(Request.close(id, mustReportLoss()), forget);
        }
    }
}
