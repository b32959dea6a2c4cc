package chubby;

import java.util.concurrent.atomic.AtomicReference;

/**
 * One uninterrupted period of a session's lease. A lock is held only within one such period.
 *
 * <p>Any thread can check it without waiting or allocating. The first thread that sees it expire
 * ends it atomically, so a concurrent renewal cannot revive a lock that was reported as lost.
 */
final class Lease {
    private final AtomicReference<Moment> end;

    /** With null, the lease has already expired. */
    Lease(Moment end) {
        this.end = new AtomicReference<>(end);
    }

    /** Returns the remaining time, or 0 from its expiry on. */
    long leftMs() {
        for (Moment known = end.get(); known != null; known = end.get()) {
            long leftMs = known.leftMs();
            if (leftMs > 0) {
                return leftMs;
            }
            end.compareAndSet(known, null);
        }
        return 0;
    }

    /** Returns false if the lease has expired. Only the owner calls this. */
    boolean extend(Moment newEnd) {
        Moment known = end.get();
        return leftMs() > 0 && end.compareAndSet(known, newEnd);
    }

    void end() {
        end.set(null);
    }
}
