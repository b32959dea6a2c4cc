package chubby;

import chubby.internal.Wire;
import java.time.Duration;

/**
 * How a lock is taken. Options are immutable, as in
 * {@code LockOptions.exclusive().withOwner("order 4711")}.
 */
public final class LockOptions {
    private static final LockOptions EXCLUSIVE = new LockOptions(
            Wire.AcquireRequest.newBuilder().setMode(Wire.LockMode.LOCK_EXCLUSIVE));
    private static final LockOptions SHARED = new LockOptions(
            Wire.AcquireRequest.newBuilder().setMode(Wire.LockMode.LOCK_SHARED));

    private final Wire.AcquireRequest request;

    private LockOptions(Wire.AcquireRequest.Builder request) {
        this.request = request.build();
    }

    Wire.AcquireRequest.Builder request() {
        return request.toBuilder();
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
     * Sets a text that {@code chubby who} shows.
     *
     * @param owner at most 256 bytes
     * @return the changed options
     */
    public LockOptions withOwner(String owner) {
        return new LockOptions(
                request().setOwner(Names.text("an owner", owner, Names.OWNER_MAX_BYTES)));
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
        return new LockOptions(request().setLockDelayMs((int) delay.toMillis()));
    }

    /**
     * Lets a wait fail with {@link ErrorCode#DEADLOCK} if it would close a cycle of clients that
     * wait for each other. The cell sees clients, and not their threads.
     *
     * @return the changed options
     */
    public LockOptions refusingDeadlock() {
        return new LockOptions(request().setRefuseDeadlock(true));
    }
}
