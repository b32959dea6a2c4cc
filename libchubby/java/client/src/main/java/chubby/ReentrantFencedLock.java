package chubby;

import chubby.ThreadHolds.Hold;
import chubby.ThreadHolds.Target;
import chubby.internal.Wire;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.Lock;

/**
 * A reentrant, thread-owned view of a distributed lock, from {@link ChubbyClient#asLock}. The views
 * of one client share their state, so a thread can lock through one and unlock through another.
 *
 * <p>Failures are {@link ChubbyException}s; {@code tryLock} returns false only if the lock is
 * taken. Unlike a local lock, this lock can be lost. Reentering it then fails with
 * {@link ErrorCode#LOCK_LOST}, and so does the last {@link #unlock()}. Until that call, other
 * threads that use this client's views remain excluded, but other clients do not.
 *
 * <p>A thread that holds a lock in shared mode cannot upgrade it: the attempt fails with
 * {@link ErrorCode#DEADLOCK}. An exclusive hold stays exclusive until its last unlock.
 */
public final class ReentrantFencedLock implements Lock {
    private final ChubbyClient client;
    private final ThreadHolds holds;
    private final Target target;
    private final String path;
    private final LockOptions options;
    private final boolean isShared;

    ReentrantFencedLock(ChubbyClient client, ThreadHolds holds, Cell cell, String path,
            LockOptions options) {
        this.client = client;
        this.holds = holds;
        this.path = path;
        this.options = options;
        target = Target.of(cell, path);
        isShared = options.request().getMode() == Wire.LockMode.LOCK_SHARED;
    }

    /** Waits for the lock. An interrupt is preserved, and moves the thread to the queue's end. */
    @Override
    public void lock() {
        acquireUninterruptibly(Deadline.NEVER);
    }

    @Override
    public void lockInterruptibly() throws InterruptedException {
        acquire(Deadline.NEVER);
    }

    /** Acquires the lock if it is free. It waits for the cell's answer, up to the call timeout. */
    @Override
    public boolean tryLock() {
        return acquireUninterruptibly(Deadline.after(Duration.ZERO));
    }

    @Override
    public boolean tryLock(long time, TimeUnit unit) throws InterruptedException {
        return acquire(Deadline.after(Duration.ofNanos(unit.toNanos(time))));
    }

    private boolean acquireUninterruptibly(Deadline deadline) {
        boolean wasInterrupted = false;
        try {
            while (true) {
                try {
                    return acquire(deadline);
                } catch (InterruptedException e) {
                    wasInterrupted = true;
                }
            }
        } finally {
            if (wasInterrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }

    private boolean acquire(Deadline deadline) throws InterruptedException {
        if (Thread.interrupted()) {
            throw new InterruptedException();
        }
        Optional<Hold> own = findOwn();
        if (own.isPresent()) {
            reenter(own.get());
            return true;
        }
        // Each thread queues in the cell, which keeps the order FIFO across all processes.
        while (true) {
            holds.checkOpen();
            FencedLock grant = deadline == Deadline.NEVER ? client.lock(path, options)
                    : client.tryLock(path, Duration.ofNanos(deadline.leftNs()), options)
                            .orElse(null);
            if (grant == null) {
                return false;
            }
            Hold blocker;
            try {
                blocker = holds.addUnlessBlocked(new Hold(target, grant, isShared));
            } catch (RuntimeException | Error e) {
                grant.close();
                throw e;
            }
            if (blocker == null) {
                return true;
            }
            // Another thread has lost this lock, but is still in its critical section.
            grant.close();
            try {
                deadline.await(blocker.ended);
            } catch (TimeoutException e) {
                return false;
            }
        }
    }

    private void reenter(Hold own) {
        if (!own.grant.isHeld()) {
            throw lost(own, "unlock it before locking it again");
        }
        if (own.isShared && !isShared) {
            throw new ChubbyException(ErrorCode.DEADLOCK, "this thread holds " + path
                    + " in shared mode: unlock it before locking it exclusively");
        }
        own.count++;
    }

    /**
     * Undoes one acquisition. The last call releases the lock like {@link FencedLock#close()}.
     *
     * @throws IllegalMonitorStateException if the current thread does not own the lock
     * @throws ChubbyException with {@link ErrorCode#LOCK_LOST} if this is the last call and the
     *     lock is known to be lost; the thread no longer owns the lock afterwards
     */
    @Override
    public void unlock() {
        Hold own = own();
        if (--own.count > 0) {
            return;
        }
        boolean wasHeld = own.grant.isHeld();
        // The hold is removed first, so that it cannot block the thread that gets the lock next.
        holds.remove(own);
        own.grant.close();
        if (!wasHeld) {
            throw lost(own, "another client may have changed the data that it protects");
        }
    }

    private static ChubbyException lost(Hold hold, String advice) {
        return new ChubbyException(ErrorCode.LOCK_LOST,
                "the lock " + hold.grant + " was lost: " + advice);
    }

    private Optional<Hold> findOwn() {
        return holds.of(target).stream().filter(hold -> hold.thread == Thread.currentThread())
                .findAny();
    }

    private Hold own() {
        return findOwn().orElseThrow(
                () -> new IllegalMonitorStateException("this thread has not locked " + path));
    }

    /**
     * Returns the current thread's grant, for fences and guarded writes. Do not close it.
     *
     * @return the grant, even if it has been lost
     * @throws IllegalMonitorStateException if the current thread does not own the lock
     */
    public FencedLock fencedLock() {
        return own().grant;
    }

    /**
     * Returns the current thread's fencing token. Reentering the lock does not change it.
     *
     * @return the token
     * @throws IllegalMonitorStateException if the current thread does not own the lock
     */
    public long token() {
        return fencedLock().token();
    }

    /**
     * Tells whether the current thread holds the lock. Do not make {@link #unlock()} depend on the
     * result, because a lost lock must be unlocked too.
     *
     * @return false if the thread has not locked it, or if the lock may be lost
     */
    public boolean isHeld() {
        return findOwn().filter(hold -> hold.grant.isHeld()).isPresent();
    }

    /**
     * Tells whether any thread holds the lock through a view of this client.
     *
     * @return false if no thread has locked it, or if the lock may be lost
     */
    public boolean isHeldByAnyThread() {
        return holds.of(target).stream().anyMatch(hold -> hold.grant.isHeld());
    }

    /** Throws {@link UnsupportedOperationException}. */
    @Override
    public Condition newCondition() {
        throw new UnsupportedOperationException(
                "a distributed lock has no conditions: use ChubbyClient.watch()");
    }

    /** Views are equal if they have the same client, path and mode. */
    @Override
    public boolean equals(Object other) {
        return other instanceof ReentrantFencedLock view && target.equals(view.target)
                && isShared == view.isShared;
    }

    @Override
    public int hashCode() {
        return path.hashCode();
    }

    @Override
    public String toString() {
        return path;
    }
}
