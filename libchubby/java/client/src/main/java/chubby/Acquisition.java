package chubby;

import chubby.internal.Wire;
import chubby.internal.Wire.ServerEnvelope;
import com.google.protobuf.ByteString;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeoutException;

/**
 * The way to one grant: Open, Acquire, and the wait. It begins again if its session expires, its
 * node is deleted, or the grant is lost before the caller has it. It needs no thread, because each
 * answer starts the next step on the owner. For an ephemeral lock, the Open contains the Acquire.
 * If a step throws, the attempt is closed and begins again too.
 */
final class Acquisition extends Recoverable {
    private static final Duration PROBE_INTERVAL = Duration.ofMillis(250);

    final CompletableFuture<FencedLock> result = new CompletableFuture<>();
    final Wire.OpenRequest.Builder open;
    final Wire.AcquireRequest.Builder acquire;
    /** The sequencer of another lock, which must be held when this one is asked for. */
    ByteString guard = ByteString.EMPTY;
    /** If set, the acquisition fails where it would begin again. */
    Session onlySession;
    /** Null unless the client's observer is to be told of the result. */
    Observation observation;

    private final Cell cell;
    private Handle handle;
    private boolean isQueued;
    private boolean usesSpares;
    private volatile boolean isCancelled;
    /** Completes when the cell has queued the request, or the result is known. */
    private final CompletableFuture<Void> verdict = new CompletableFuture<>();
    /** The future that the application has, or null. */
    private LockFuture shown;

    Acquisition(Cell cell, String path, LockOptions options) {
        this.cell = cell;
        open = Wire.OpenRequest.newBuilder().setPath(path).setWrite(true)
                .setCreate(Wire.OpenRequest.Create.CREATE_MAY);
        acquire = options.request();
    }

    /** For a lock of the application, whose {@link #open} stays as it is. */
    static Acquisition ofLock(Cell cell, String path, LockOptions options) {
        Acquisition acquisition = new Acquisition(cell, path, options);
        acquisition.observation = Observation.begin(cell, path);
        acquisition.usesSpares = !options.isEphemeral;
        acquisition.open.setEphemeral(options.isEphemeral);
        return acquisition;
    }

    /** For a caller that awaits the result. It waits here only if the session has to be started. */
    Acquisition start() {
        if (cell.liveSession() != null) {
            cell.owner.advance(this);
        } else {
            cell.run(this::beginOrCancel);
        }
        return this;
    }

    private void beginOrCancel() {
        try {
            begin();
        } catch (Throwable e) {
            cancel();
            throw e;
        }
    }

    /** Returns a future whose actions run on a worker thread. Completing it ends the wait. */
    CompletableFuture<FencedLock> startAsync() {
        shown = new LockFuture(cell.threads, this::cancel);
        // Waiting for the owner keeps a fast caller from filling its queue.
        cell.run(this::beginOrCancel);
        return shown;
    }

    private void begin() {
        isQueued = false;
        try {
            Session session = onlySession != null ? onlySession : cell.session();
            handle = usesSpares ? session.spares.take(open.getPath()) : new Handle(session);
            handle.lockPath = open.getPath();
            if (open.getEphemeral()) {
                handle.open(open.setAcquire(acquireOnOpen()), guarded(this::openedEphemeral));
            } else if (handle.id == null) {
                handle.open(open, guarded(this::opened));
            } else {
                opened(null, null);
            }
        } catch (ChubbyException e) {
            fail(e);
        }
    }

    private Calls.Outcome guarded(Calls.Outcome step) {
        return (answer, failure) -> {
            try {
                step.accept(answer, failure);
            } catch (Throwable e) {
                cell.owner.recoverLater(this, e);
            }
        };
    }

    @Override
    void recover() {
        if (isCancelled) {
            if (handle != null) {
                handle.close();
            }
            result.cancel(false);
            verdict.complete(null);
            reportFailure("the wait was given up");
        } else if (result.isDone()) {
            // This keeps the result, and wakes the waiters that were not reached.
            result.cancel(false);
            publish();
        } else if (handle == null) {
            begin();
        } else {
            failed(new ChubbyException(ErrorCode.LOCK_LOST, "the attempt failed locally"));
        }
    }

    private void publish() {
        verdict.complete(null);
        if (shown != null) {
            cell.threads.signal(this::show);
        }
    }

    private void show() {
        Throwable failure = result.handle((lock, thrown) -> thrown).join();
        if (failure != null) {
            shown.completeExceptionally(failure);
        } else if (!shown.grant(result.join())) {
            result.join().release();
        }
    }

    /** Leaves the queue, or gives a grant back that the caller has not taken. */
    void cancel() {
        isCancelled = true;
        cell.owner.advance(this);
    }

    /** Returns null only if the cell has said that the lock is taken. */
    FencedLock await(Deadline deadline) throws InterruptedException {
        FencedLock lock = null;
        try {
            lock = awaitGrant(deadline);
        } catch (ChubbyException e) {
            e.unless(ErrorCode.BUSY);
        } finally {
            if (lock == null) {
                cancel();
            }
        }
        return lock;
    }

    private FencedLock awaitGrant(Deadline deadline) throws InterruptedException {
        if (deadline != Deadline.NEVER && !acquire.getTryOnly()) {
            awaitVerdict(deadline);
        }
        while (true) {
            try {
                return deadline.await(result);
            } catch (TimeoutException e) {
                if (cell.call(this::isTaken)) {
                    return null;
                }
            }
        }
    }

    /** Judges a timeout. Returns false if there is a result, and throws if the cell is silent. */
    private boolean isTaken() {
        if (result.isDone()) {
            return false;
        }
        Session session = session();
        // An attempt that has just begun again, as after the deletion of an ephemeral node, has
        // already waited in the queue.
        boolean wasTaken =
                isQueued || verdict.isDone() && session.state() == ConnectionState.CONNECTED;
        if (!wasTaken || handle.session.isOverdue()) {
            throw session.unavailable();
        }
        return true;
    }

    /** There is no handle yet if a full heap has delayed the start. */
    private Session session() {
        return handle != null ? handle.session : cell.session();
    }

    /**
     * A timeout may be shorter than a round trip. So this waits for the cell's first answer beyond
     * the deadline, while the cell is responsive and up to the call timeout.
     */
    private void awaitVerdict(Deadline deadline) throws InterruptedException {
        long beganMs = Deadline.nowMs();
        Deadline latest = cell.callDeadline();
        while (true) {
            Deadline next = Deadline.after(PROBE_INTERVAL);
            try {
                (deadline.hasPassed() || next.leftNs() < deadline.leftNs() ? next : deadline)
                        .await(verdict);
                return;
            } catch (TimeoutException e) {
                if (deadline.hasPassed() && (latest.hasPassed()
                        || !cell.call(() -> session().isResponsive(beganMs)))) {
                    return;
                }
                if (next.hasPassed()) {
                    cell.run(() -> session().probe());
                }
            }
        }
    }

    private Wire.OpenAcquire.Builder acquireOnOpen() {
        Wire.OpenAcquire.Builder result = Wire.OpenAcquire.newBuilder().setMode(acquire.getMode())
                .setTryOnly(acquire.getTryOnly()).setOwner(acquire.getOwner())
                .setRefuseDeadlock(acquire.getRefuseDeadlock());
        return acquire.hasLockDelayMs() ? result.setLockDelayMs(acquire.getLockDelayMs()) : result;
    }

    private void openedEphemeral(ServerEnvelope answer, ChubbyException failure) {
        if (failure == null && answer.getOpen().hasGrant()) {
            handle.granted(answer.getOpen().getGrant(), this::deliver);
        } else if (failure == null && answer.getOpen().getTicket() != 0) {
            queued(answer.getOpen().getTicket());
        } else {
            // Older cells only open the node.
            opened(answer, failure);
        }
    }

    private void opened(ServerEnvelope answer, ChubbyException failure) {
        if (failure == null) {
            handle.call(Request.acquire(acquire.setHandle(handle.id), guard),
                    guarded(this::answered));
        } else if (failure.code() == ErrorCode.PERMISSION_DENIED && open.getRead()) {
            // Only a WaiterWatch needs read access.
            open.setRead(false);
            handle.close();
            begin();
        } else if (failure.code() != ErrorCode.NOT_FOUND || onlySession != null) {
            failed(failure);
        } else if (Names.parentOf(open.getPath()) != null) {
            makeDirectory(Names.parentOf(open.getPath()));
        } else {
            // The root always exists, so an ephemeral node was deleted during the request.
            failed(new ChubbyException(ErrorCode.NODE_DELETED, failure.getMessage()));
        }
    }

    /** Makes the first missing directory, and begins again. */
    private void makeDirectory(String path) {
        handle.call(Nodes.directory(path), guarded((answer, failure) -> {
            if (failure == null || failure.code() == ErrorCode.EXISTS) {
                handle.close();
                begin();
            } else if (failure.code() == ErrorCode.NOT_FOUND && Names.parentOf(path) != null) {
                makeDirectory(Names.parentOf(path));
            } else {
                failed(failure);
            }
        }));
    }

    private void answered(ServerEnvelope answer, ChubbyException failure) {
        if (failure != null) {
            failed(failure);
        } else if (answer.getAcquire().hasGrant()) {
            handle.granted(answer.getAcquire().getGrant(), this::deliver);
        } else {
            queued(answer.getAcquire().getTicket());
        }
    }

    private void queued(long ticket) {
        if (handle.loss != null) {
            deliver();
        } else {
            isQueued = true;
            handle.queued(ticket, guarded(this::waited));
            verdict.complete(null);
        }
    }

    private void waited(ServerEnvelope answer, ChubbyException failure) {
        if (failure != null) {
            failed(failure);
        } else {
            handle.granted(answer.hasWait() ? answer.getWait().getGrant()
                    : answer.getWaitEnded().getGrant(), this::deliver);
        }
    }

    private void deliver() {
        try {
            if (handle.loss != null) {
                failed(new ChubbyException(ErrorCode.LOCK_LOST, handle.loss));
            } else {
                handle.isEphemeralLock = open.getEphemeral();
                if (observation != null) {
                    observation.acquired(handle);
                }
                result.complete(new FencedLock(handle, open.getPath()));
                publish();
            }
        } catch (Throwable e) {
            cell.owner.recoverLater(this, e);
        }
    }

    private void failed(ChubbyException why) {
        handle.close();
        if (cell.isClosed) {
            fail(Cell.closed());
        } else if (onlySession == null && (why.code() == ErrorCode.SESSION_EXPIRED
                || why.code() == ErrorCode.NODE_DELETED || why.code() == ErrorCode.LOCK_LOST)) {
            begin();
        } else {
            fail(why);
        }
    }

    private void fail(ChubbyException why) {
        result.completeExceptionally(why);
        publish();
        reportFailure(why.getMessage());
    }

    private void reportFailure(String why) {
        if (observation != null) {
            observation.failed(why);
        }
    }
}
