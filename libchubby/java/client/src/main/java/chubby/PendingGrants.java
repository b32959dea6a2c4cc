package chubby;

import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;

/**
 * The futures whose grant has arrived, but whose callbacks have not started. A stage that is added
 * to such a future must not wait for those callbacks. Because allOf() and anyOf() call no method of
 * the future, one timer per client looks for new stages.
 */
final class PendingGrants extends Recoverable {
    private static final long CHECK_INTERVAL_MS = 100;

    private final Threads threads;
    private final Queue<LockFuture> futures = new ConcurrentLinkedQueue<>();
    private boolean isTimerSet;
    private volatile boolean isClosed;

    PendingGrants(Threads threads) {
        this.threads = threads;
    }

    void add(LockFuture future) {
        futures.add(future);
        if (isClosed) {
            future.deliver();
        } else {
            threads.owner.advance(this);
        }
    }

    @Override
    void recover() {
        if (!isTimerSet && !futures.isEmpty()) {
            threads.owner.later(CHECK_INTERVAL_MS, this::check);
            isTimerSet = true;
        }
    }

    private void check() {
        isTimerSet = false;
        futures.removeIf(LockFuture::recheck);
        recover();
    }

    /** Delivers all grants. A closed client has no timers, and no locks to release. */
    void close() {
        isClosed = true;
        for (LockFuture future : futures) {
            if (!future.isDone()) {
                threads.signal(future::deliver);
            }
        }
    }
}
