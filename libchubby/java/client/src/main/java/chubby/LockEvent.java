package chubby;

import java.time.Duration;

/**
 * The end of a wait or a hold, for a {@link LockObserver}.
 *
 * @param kind how it has ended
 * @param path the lock, the semaphore or the election
 * @param duration how long the wait or the hold has lasted
 * @param token the fencing token, or 0 if the lock was not acquired
 * @param reason why the lock was not acquired or was lost; otherwise empty
 */
public record LockEvent(Kind kind, String path, Duration duration, long token, String reason) {
    /** Each wait ends with one of the first two, and each hold with one of the last two. */
    public enum Kind {
        /** The lock was granted. */
        ACQUIRED,
        /** The lock was busy, or the wait has failed or was cancelled. */
        NOT_ACQUIRED,
        /** The application has closed the lock. */
        RELEASED,
        /** The lock was lost, or the client was closed while it was held. */
        LOST
    }
}
