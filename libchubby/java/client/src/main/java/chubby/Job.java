package chubby;

import static java.lang.System.Logger.Level.INFO;
import static java.lang.System.Logger.Level.WARNING;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;

/**
 * One run of a leader's or shard's callback under its lock. Every job ends in the same order:
 * signal the callback, wait for it to return, release the lock, and complete {@link #finished}.
 * {@link Term} documents when the callback is interrupted.
 *
 * <p>The job's monitor guards each interrupt, so none arrives after the callback has returned. The
 * owner never takes that monitor, and no thread waits for the owner while it holds it.
 */
final class Job {
    /** Time in which a callback that polls can notice a stop request without an interrupt. */
    private static final int NOTICE_MS = 500;
    private static final ThreadLocal<Job> CURRENT = new ThreadLocal<>();

    interface Callback {
        void run() throws Exception;
    }

    interface GuardedChange<T> {
        T run() throws InterruptedException;
    }

    /** The state of the job when its callback returned. The failure may be null. */
    record Result(boolean wasStopped, boolean wasLost, Throwable failure) {
    }

    final FencedLock lock;
    final CompletableFuture<Result> finished = new CompletableFuture<>();

    private final Lifecycle lifecycle;
    private final Threads threads;
    private final CountDownLatch signal = new CountDownLatch(1);
    private volatile Thread thread;
    private volatile boolean mustStop;
    /** Whether the callback's own thread has ever called {@link #isActive}. */
    private volatile boolean polls;
    private boolean hasNoticed;
    private boolean wasInterrupted;
    private boolean isOverdue;
    private boolean isShielded;
    private boolean isInterruptDeferred;
    private Owner.Timer timer;

    Job(Lifecycle lifecycle, FencedLock lock) {
        this.lifecycle = lifecycle;
        this.lock = lock;
        threads = lock.handle.session.cell.threads;
    }

    /** Logs an interrupted change of a stopping callback, because it may be the checkpoint. */
    static void changeWasInterrupted(String path) {
        Job job = CURRENT.get();
        if (job != null && job.mustStop) {
            Threads.LOG.log(WARNING, "the change of " + path + " was interrupted while the work on "
                    + job.lock + " was stopping: call isActive() before a final checkpoint");
        }
    }

    /** Clears the current thread's interrupt, unless its job has also interrupted it. */
    static void clearInterruptUnlessStopping() {
        Job job = CURRENT.get();
        if (job == null) {
            Thread.interrupted();
            return;
        }
        synchronized (job) {
            if (!job.wasInterrupted) {
                Thread.interrupted();
            }
        }
    }

    /**
     * Defers the interrupt of a graceful stop until the change has ended, because the change may be
     * a checkpoint in a finally block. A callback that does not poll needs the interrupt to stop.
     */
    static <T> T shielded(GuardedChange<T> change) throws InterruptedException {
        Job job = CURRENT.get();
        if (job == null || !job.polls) {
            return change.run();
        }
        job.beginShield();
        try {
            return change.run();
        } finally {
            job.endShield();
        }
    }

    private synchronized void beginShield() {
        isShielded = true;
        isInterruptDeferred = withdrawInterrupt();
    }

    private synchronized void endShield() {
        isShielded = false;
        if (isInterruptDeferred) {
            interruptOnce();
        }
    }

    void start(Callback callback) {
        try {
            lock.addListener(this::lockEnded);
            threads.run(() -> run(callback));
        } catch (RuntimeException | Error e) {
            mustStop = true;
            finish(new Result(false, false, e));
        }
    }

    boolean isCurrentThread() {
        return thread == Thread.currentThread();
    }

    boolean isActive() {
        if (!polls && isCurrentThread()) {
            polls = true;
        }
        if (!lock.isHeld()) {
            return false;
        }
        if (!mustStop) {
            return true;
        }
        if (isCurrentThread()) {
            notice();
        }
        return false;
    }

    boolean pause(Duration time) throws InterruptedException {
        try {
            if (isActive()) {
                signal.await(Deadline.after(time).leftNs(), TimeUnit.NANOSECONDS);
            }
        } catch (InterruptedException e) {
            if (!isCurrentThread() || signal.getCount() > 0) {
                throw e;
            }
            Thread.currentThread().interrupt();
        }
        return isActive();
    }

    /** The callback now knows that it must stop, so an interrupt would only harm its checkpoint. */
    private synchronized void notice() {
        hasNoticed = true;
        withdrawInterrupt();
    }

    /** Clears a pending interrupt of a graceful stop, and returns whether there was one. */
    private boolean withdrawInterrupt() {
        if (!isOverdue && wasInterrupted && Thread.interrupted()) {
            wasInterrupted = false;
            return true;
        }
        return false;
    }

    /** Asks the callback to return. The lock stays held until it has. */
    synchronized void stop() {
        if (mustStop) {
            return;
        }
        mustStop = true;
        signal.countDown();
        if (thread == null) {
            return;
        }
        long overdueMs = Deadline.after(lifecycle.stopTimeout).leftNs() / 2_000_000;
        long noticeMs = Math.min(NOTICE_MS, overdueMs);
        if (!polls && !isCurrentThread()) {
            interruptOnce();
        }
        later(noticeMs, () -> {
            if (!hasNoticed) {
                interruptOnce();
            }
            later(overdueMs - noticeMs, () -> {
                isOverdue = true;
                interruptOnce();
            });
        });
    }

    /** An interrupt can block while it closes a channel, so the owner does not send it. */
    private void later(long delayMs, Runnable step) {
        timer = threads.owner.later(delayMs, () -> threads.signal(() -> {
            synchronized (this) {
                if (thread != null) {
                    step.run();
                }
            }
        }));
    }

    private void interruptOnce() {
        if (isShielded && !isOverdue) {
            isInterruptDeferred = true;
        } else if (!wasInterrupted) {
            wasInterrupted = true;
            thread.interrupt();
        }
    }

    private void lockEnded() {
        boolean isLost = !lock.wasReleased();
        synchronized (this) {
            signal.countDown();
            if (isLost && thread != null) {
                isOverdue = true;
                wasInterrupted = true;
                thread.interrupt();
            }
        }
    }

    private void run(Callback callback) {
        Throwable failure = null;
        try {
            if (!lifecycle.add(this)) {
                stop();
            }
            synchronized (this) {
                thread = Thread.currentThread();
            }
            CURRENT.set(this);
            if (!mustStop && lock.isHeld()) {
                callback.run();
            }
        } catch (Throwable e) {
            failure = e;
        }
        synchronized (this) {
            thread = null;
            Thread.interrupted();
            threads.owner.cancel(timer);
        }
        CURRENT.remove();
        boolean isLost = !lock.isHeld() && !lock.wasReleased();
        try {
            if (failure instanceof InterruptedException && mustStop && polls && !isLost) {
                Threads.LOG.log(INFO, "the work on " + lock + " was stopped by an interrupt: if it"
                        + " saves a final checkpoint, do so in a finally block");
            }
            isLost = isLost || isRevoked(failure);
        } finally {
            finish(new Result(mustStop, isLost, failure));
        }
    }

    /** A fence can reject the token before the news of the revocation reaches this client. */
    private boolean isRevoked(Throwable failure) {
        if (mustStop || !(failure instanceof StaleTokenException) || lock.wasReleased()) {
            return false;
        }
        try {
            return !lock.isConfirmedByCell();
        } catch (ChubbyException | InterruptedException e) {
            return !lock.isHeld();
        }
    }

    private void finish(Result result) {
        try {
            lock.release();
        } finally {
            lifecycle.remove(this);
            finished.complete(result);
        }
    }
}
