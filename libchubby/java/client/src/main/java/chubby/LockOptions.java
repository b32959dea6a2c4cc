package chubby;

import chubby.internal.Wire;
import java.time.Duration;

/**
 * How a lock is taken. Options are immutable, as in
 * {@code LockOptions.exclusive().withOwner("order 4711")}.
 */
public final class LockOptions {
    private static final LockOptions EXCLUSIVE = new LockOptions(
            Wire.AcquireRequest.newBuilder().setMode(Wire.LockMode.LOCK_EXCLUSIVE), false);
    private static final LockOptions SHARED = new LockOptions(
            Wire.AcquireRequest.newBuilder().setMode(Wire.LockMode.LOCK_SHARED), false);

    final boolean isEphemeral;

    private final Wire.AcquireRequest request;

    private LockOptions(Wire.AcquireRequest.Builder request, boolean isEphemeral) {
        this.request = request.build();
        this.isEphemeral = isEphemeral;
    }

    Wire.AcquireRequest.Builder request() {
        return request.toBuilder();
    }

    boolean isPlainExclusive() {
        return request.getMode() == Wire.LockMode.LOCK_EXCLUSIVE && !isEphemeral
                && !request.getRefuseDeadlock();
    }

    /**
     * Asks for a lock that nobody else holds meanwhile. This is the default.
     *
     * @return the options
     */
    public static LockOptions exclusive() {
        return EXCLUSIVE;
    }

    /**
     * Asks for a lock that others may share. They all have one token, so they should only read.
     *
     * @return the options
     */
    public static LockOptions shared() {
        return SHARED;
    }

    /**
     * Creates the lock's node as an ephemeral file, which the cell deletes when the lock has no
     * holder, waiter or lock-delay. Use {@code LockOptions.exclusive().ephemeral()} for one lock
     * per order, user or other key. Acquiring and releasing take one request each.
     *
     * <p>An existing persistent node stays persistent, and so do the parent directories. An
     * {@link Election} rejects this option.
     *
     * @return the changed options
     */
    public LockOptions ephemeral() {
        return new LockOptions(request(), true);
    }

    /**
     * Sets a text that {@code chubby who} shows.
     *
     * @param owner at most 256 bytes
     * @return the changed options
     */
    public LockOptions withOwner(String owner) {
        return new LockOptions(
                request().setOwner(Names.text("an owner", owner, Names.OWNER_MAX_BYTES)),
                isEphemeral);
    }

    /**
     * Sets how long nobody gets the lock after the holder's session has expired.
     *
     * @param delay 0 to 60 seconds; the default is 15
     * @return the changed options
     */
    public LockOptions withLockDelay(Duration delay) {
        if (delay.isNegative() || delay.compareTo(Duration.ofMinutes(1)) > 0) {
            throw new ChubbyException(ErrorCode.INVALID_ARGUMENT,
                    "a lock-delay must be 0 to 60 seconds");
        }
        return new LockOptions(request().setLockDelayMs((int) delay.toMillis()), isEphemeral);
    }

    /**
     * Lets a wait fail with {@link ErrorCode#DEADLOCK} if it would close a cycle of clients that
     * wait for each other. The cell sees clients, and not their threads.
     *
     * @return the changed options
     */
    public LockOptions refusingDeadlock() {
        return new LockOptions(request().setRefuseDeadlock(true), isEphemeral);
    }
}
