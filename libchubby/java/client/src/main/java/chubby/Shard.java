package chubby;

import java.time.Duration;

/**
 * A shard on which this process works. See {@link Shards#run}. Its work is stopped and interrupted
 * by the same rules as that of a leader's {@link Term}.
 */
public final class Shard {
    private final int number;
    private final Job job;

    Shard(int number, Job job) {
        this.number = number;
        this.job = job;
    }

    /**
     * Tells which shard this is.
     *
     * @return its number, from 0
     */
    public int number() {
        return number;
    }

    /**
     * Returns the shard's lock, for its token. The worker closes it when the work has returned.
     *
     * @return the lock; during a hand-over it is still held, so the work may save its state
     */
    public FencedLock lock() {
        return job.lock;
    }

    /**
     * Tells whether the work should go on.
     *
     * @return false, and then for ever, if the shard is lost or is to be handed over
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
