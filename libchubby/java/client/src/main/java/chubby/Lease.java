package chubby;

import java.util.concurrent.atomic.AtomicLong;

/**
 * One uninterrupted period of a session's lease. A lock is held only within one such period.
 *
 * <p>Any thread can check it without waiting or allocating. The first thread that sees it expire
 * ends it atomically, so a concurrent renewal cannot revive a lock that was reported as lost.
 */
final class Lease {
    private static final long OVER = Long.MIN_VALUE;

    private final AtomicLong endMs;
    private volatile long endUnixMs;

    Lease(long endMs, long endUnixMs) {
        this.endMs = new AtomicLong(endMs);
        this.endUnixMs = endUnixMs;
    }

    /**
     * Returns the remaining time, or 0 from its expiry on. The monotonic clock stands still while
     * the machine sleeps, so the wall clock counts too.
     */
    long leftMs() {
        for (long end = endMs.get(); end != OVER; end = endMs.get()) {
            long leftMs = Math.min(end - Deadline.nowMs(), endUnixMs - System.currentTimeMillis());
            if (leftMs > 0) {
                return leftMs;
            }
            endMs.compareAndSet(end, OVER);
        }
        return 0;
    }

    /** Returns false if the lease has expired. Only the owner calls this. */
    boolean extend(long newEndMs, long newEndUnixMs) {
        long end = endMs.get();
        if (leftMs() == 0) {
            return false;
        }
        endUnixMs = newEndUnixMs;
        return endMs.compareAndSet(end, newEndMs);
    }

    void end() {
        endMs.set(OVER);
    }
}
