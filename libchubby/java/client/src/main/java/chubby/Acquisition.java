package chubby;

import chubby.internal.Wire;
import chubby.internal.Wire.ServerEnvelope;
import com.google.protobuf.ByteString;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeoutException;

/**
 * The way to one grant: Open, Acquire, and the wait. It begins again if its session expires, its
 * node is deleted, or the grant is lost before the caller has it. It needs no thread, because each
 * answer starts the next step, with the monitor of the cell. For an ephemeral lock, the Open
 * contains the Acquire.
 */
final class Acquisition {
    final CompletableFuture<FencedLock> result = new CompletableFuture<>();
    final Wire.OpenRequest.Builder open;
    final Wire.AcquireRequest.Builder acquire;
    /** The sequencer of another lock, which must be held when this one is asked for. */
    ByteString guard = ByteString.EMPTY;
    /** If set, the acquisition fails where it would begin again. */
    Session onlySession;

    private final Cell cell;
    private Handle handle;
    private boolean isQueued;
    private boolean usesSpares;

    Acquisition(Cell cell, String path, LockOptions options) {
        this.cell = cell;
        open = Wire.OpenRequest.newBuilder().setPath(path).setWrite(true)
                .setCreate(Wire.OpenRequest.Create.CREATE_MAY);
        acquire = options.request();
    }

    /** For a lock of the application, whose {@link #open} stays as it is. */
    static Acquisition ofLock(Cell cell, String path, LockOptions options) {
        Acquisition acquisition = new Acquisition(cell, path, options);
        acquisition.usesSpares = !options.isEphemeral;
        acquisition.open.setEphemeral(options.isEphemeral);
        return acquisition;
    }

    Acquisition start() {
        synchronized (cell) {
            try {
                Session session = onlySession != null ? onlySession : cell.session();
                handle = usesSpares ? session.spares.take(open.getPath()) : new Handle(session);
                handle.lockPath = open.getPath();
                if (open.getEphemeral()) {
                    handle.open(open.setAcquire(acquireOnOpen()), this::openedEphemeral);
                } else if (handle.id == null) {
                    handle.open(open, this::opened);
                } else {
                    opened(null, null);
                }
            } catch (ChubbyException e) {
                result.completeExceptionally(e);
            }
            return this;
        }
    }

    /** Leaves the queue, or gives a grant back that the caller has not taken. */
    void cancel() {
        synchronized (cell) {
            result.cancel(false);
            if (handle != null) {
                handle.close();
            }
        }
    }

    /** Returns null if the lock was not free in time. */
    FencedLock await(Deadline deadline) throws InterruptedException {
        try {
            return deadline.await(result);
        } catch (InterruptedException e) {
            cancel();
            throw e;
        } catch (TimeoutException e) {
            synchronized (cell) {
                cancel();
                if (acquire.getTryOnly() || !isQueued && handle.session.isHindered()) {
                    throw handle.session.unavailable();
                }
                return null;
            }
        } catch (ChubbyException e) {
            e.unless(ErrorCode.BUSY);
            return null;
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
            handle.call(Request.acquire(acquire.setHandle(handle.id), guard), this::answered);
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
        handle.call(Nodes.directory(path), (answer, failure) -> {
            if (failure == null || failure.code() == ErrorCode.EXISTS) {
                handle.close();
                start();
            } else if (failure.code() == ErrorCode.NOT_FOUND && Names.parentOf(path) != null) {
                makeDirectory(Names.parentOf(path));
            } else {
                failed(failure);
            }
        });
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
            handle.queued(ticket, this::waited);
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
        if (handle.loss != null) {
            failed(new ChubbyException(ErrorCode.LOCK_LOST, handle.loss));
        } else {
            handle.isEphemeralLock = open.getEphemeral();
            result.complete(new FencedLock(handle, open.getPath()));
        }
    }

    private void failed(ChubbyException why) {
        handle.close();
        if (cell.isClosed) {
            result.completeExceptionally(Cell.closed());
        } else if (onlySession == null && (why.code() == ErrorCode.SESSION_EXPIRED
                || why.code() == ErrorCode.NODE_DELETED || why.code() == ErrorCode.LOCK_LOST)) {
            start();
        } else {
            result.completeExceptionally(why);
        }
    }
}
