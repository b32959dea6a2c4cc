package chubby;

import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;

/**
 * A semaphore, whose holders may be programs in any language. Each slot is a {@link FencedLock}
 * with its own fencing tokens, and the path {@code PATH/slot-N}. Threads should share one object.
 */
public final class FencedSemaphore {
    static final int MAX_SLOTS = 256;
    /** Each waiter in the master's line is an open call, so further ones queue in the client. */
    private static final int MAX_IN_LINE = 32;

    final Cell cell;
    final String path;
    final int slots;
    final LockOptions options;

    private final Semaphore inLine = new Semaphore(MAX_IN_LINE, true);

    FencedSemaphore(Cell cell, String path, int slots, LockOptions options) {
        if (slots < 1 || slots > MAX_SLOTS) {
            throw new ChubbyException(ErrorCode.INVALID_ARGUMENT,
                    "a semaphore has 1 to " + MAX_SLOTS + " slots, not " + slots);
        }
        if (!options.isPlainExclusive()) {
            throw new ChubbyException(ErrorCode.INVALID_ARGUMENT,
                    "a semaphore accepts only an owner and a lock-delay as options");
        }
        this.cell = cell;
        this.path = path;
        this.slots = slots;
        this.options = options;
    }

    /**
     * Waits for a slot in the order of arrival, also through failovers, outages and new sessions.
     *
     * @return the slot; close it to release it
     * @throws InterruptedException if the thread is interrupted, which ends the wait
     */
    public FencedLock acquire() throws InterruptedException {
        return obtain(Deadline.NEVER).orElseThrow();
    }

    /**
     * Waits for a slot for a limited time. An empty result always means that the cell reported all
     * slots as taken. Each of its other steps may take up to the call timeout.
     *
     * @param timeout the longest wait; with zero it only takes a slot that is free
     * @return the slot, or nothing after the timeout
     * @throws InterruptedException if the thread is interrupted, which ends the wait
     */
    public Optional<FencedLock> tryAcquire(Duration timeout) throws InterruptedException {
        return obtain(Deadline.after(timeout));
    }

    private Optional<FencedLock> obtain(Deadline deadline) throws InterruptedException {
        Observation observation = Observation.begin(cell, path);
        long arrivedMs = Deadline.nowMs();
        boolean isInLine = false;
        try {
            isInLine = inLine.tryAcquire(deadline.leftNs(), TimeUnit.NANOSECONDS);
            FencedLock slot = cell.inSession(
                    session -> new Entrant(this, session, deadline, arrivedMs).enter());
            if (observation != null && slot != null) {
                cell.run(() -> observation.acquired(slot.handle));
            } else if (observation != null) {
                cell.run(() -> observation.failed("all slots are taken"));
            }
            return Optional.ofNullable(slot).map(FencedLock::handOver);
        } catch (InterruptedException | ChubbyException e) {
            if (observation != null) {
                cell.run(() -> observation.failed(e.toString()));
            }
            if (e instanceof ChubbyException refusal) {
                throw refusal.about(path);
            }
            throw e;
        } finally {
            inLine.release(isInLine ? 1 : 0);
        }
    }
}
