package chubby;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/**
 * One grant of a lock. It belongs to no thread, and it is not reentrant: a second call for the
 * same path waits like a stranger's.
 *
 * <p>A lock can be lost, and then stays lost. Close it in any case: until then the cell may keep
 * it for this client. A process can be paused between {@link #isHeld()} and its next step, so the
 * storage must check {@link #token()}; see {@link JdbcFence}.
 */
public final class FencedLock implements AutoCloseable {
    private static final Duration RELEASE_TIME = Duration.ofSeconds(3);

    final Handle handle;
    /** The file that names a leader, or null. */
    Handle announcement;

    private final String path;
    private final Cell cell;
    private CompletableFuture<String> lost;
    private boolean wasReleased;

    FencedLock(Handle handle, String path) {
        this.handle = handle;
        this.path = path;
        cell = handle.session.cell;
    }

    /**
     * Returns the fencing token, which is larger for each new exclusive holder of this lock.
     *
     * @return the token; it never changes, not even after a loss
     */
    public long token() {
        return handle.grant.getFencingToken();
    }

    /**
     * Returns a text that others can give to {@link ChubbyClient#checkSequencer}.
     *
     * @return the sequencer of this grant
     */
    public String sequencer() {
        return handle.grant.getSequencer().toStringUtf8();
    }

    /**
     * Returns the path that was locked.
     *
     * @return the path as it was given
     */
    public String path() {
        return path;
    }

    /**
     * Returns the name of this lock for a fence.
     *
     * @return the path with the cell's real name in place of {@code local}
     */
    public String fenceName() {
        return "/ls/" + Names.cellOfSequencer(sequencer())
                + path.substring("/ls/".length() + Names.cellOf(path).length());
    }

    /**
     * Tells whether the lock is held. This looks at the clock, so it is right after a pause too.
     *
     * @return false, and then for ever, if the lock may be lost or was closed
     */
    public boolean isHeld() {
        synchronized (cell) {
            handle.session.checkLease();
            return handle.loss == null;
        }
    }

    /**
     * Returns a stage that completes when the lock may be lost. If the cell is out of reach, that
     * is before the cell can give the lock to another. Its actions do not delay the client.
     *
     * @return a stage with the reason, which is cancelled if the lock is closed before a loss
     */
    public CompletionStage<String> whenLost() {
        synchronized (cell) {
            if (lost == null) {
                CompletableFuture<String> stage = new CompletableFuture<>();
                if (isHeld()) {
                    handle.onLoss = () -> cell.threads.run(() -> settle(stage));
                } else {
                    settle(stage);
                }
                lost = stage;
            }
            return lost.minimalCompletionStage();
        }
    }

    private void settle(CompletableFuture<String> stage) {
        if (wasReleased) {
            stage.cancel(false);
        } else {
            stage.complete(handle.loss);
        }
    }

    boolean wasReleased() {
        synchronized (cell) {
            return wasReleased;
        }
    }

    CompletableFuture<Void> release() {
        synchronized (cell) {
            wasReleased |= isHeld();
            if (announcement != null) {
                announcement.close();
            }
            return handle.close();
        }
    }

    /**
     * Releases the lock, also in an interrupted thread. If the cell has not answered after three
     * seconds, this returns, and the client goes on trying. It may be called again.
     */
    @Override
    public void close() {
        Deadline.after(RELEASE_TIME).awaitQuietly(release());
    }

    @Override
    public String toString() {
        return path + " with token " + token();
    }
}
