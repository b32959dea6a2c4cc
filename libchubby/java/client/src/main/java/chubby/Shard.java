package chubby;

/** A shard on which this process works. See {@link Shards#run}. */
public final class Shard {
    private final int number;
    private final FencedLock lock;
    private Thread thread;
    private boolean mustStop;

    Shard(int number, FencedLock lock) {
        this.number = number;
        this.lock = lock;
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
        return lock;
    }

    /**
     * Tells whether the work should go on.
     *
     * @return false, and then for ever, if the shard is lost or is to be handed over
     */
    public synchronized boolean isActive() {
        return !mustStop && lock.isHeld();
    }

    synchronized void stop() {
        if (!mustStop && thread != null) {
            thread.interrupt();
        }
        mustStop = true;
    }

    /** Runs the work in this thread. */
    void run(Shards.Work work) throws Exception {
        synchronized (this) {
            if (!isActive()) {
                return;
            }
            thread = Thread.currentThread();
        }
        try {
            work.run(this);
        } finally {
            synchronized (this) {
                thread = null;
                Thread.interrupted();
            }
        }
    }
}
