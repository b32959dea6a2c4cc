package chubby;

import java.time.Duration;

/**
 * One period of leadership, as passed to the callback of {@link Election#lead}.
 *
 * <p>If the lock is lost, {@link #isActive()} becomes false and the callback's thread is
 * interrupted. In a graceful stop, {@code isActive()} becomes false but the lock stays held until
 * the callback returns, so the callback can save a final checkpoint. The interrupt is then only a
 * fallback:
 *
 * <ul>
 *   <li>A callback that has never called {@code isActive()} is interrupted immediately.
 *   <li>Any other callback is interrupted if it does not call {@code isActive()} within 500 ms.
 *       That interrupt does not affect {@link FencedLock#write} and {@link FencedLock#delete}.
 *   <li>When {@code isActive()} returns false on the callback's thread, it clears that interrupt if
 *       it is pending, and postpones it until half of the
 *       {@linkplain ChubbyClient.Builder#stopTimeout stop timeout} has passed.
 * </ul>
 *
 * <p>The thread is never interrupted after the callback has returned.
 */
public final class Term {
    private final Job job;

    Term(Job job) {
        this.job = job;
    }

    /**
     * Returns the leader's lock. The client releases it after the callback has returned.
     *
     * @return the lock, for its fencing token and for guarded writes
     */
    public FencedLock lock() {
        return job.lock;
    }

    /**
     * Tells whether the work should continue.
     *
     * @return false, permanently, once the lock is lost or the leader is asked to stop
     */
    public boolean isActive() {
        return job.isActive();
    }

    /**
     * Sleeps, but returns early when the work should stop.
     *
     * @param time the longest wait
     * @return the result of {@link #isActive()}
     * @throws InterruptedException if the application interrupts the thread
     */
    public boolean pause(Duration time) throws InterruptedException {
        return job.pause(time);
    }
}
