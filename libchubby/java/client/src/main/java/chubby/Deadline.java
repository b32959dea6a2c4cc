package chubby;

import java.time.Duration;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** A moment on the monotonic clock. */
record Deadline(long atNs) {
    private static final Duration CENTURY = Duration.ofDays(36500);
    private static final long ORIGIN_NS = System.nanoTime();

    static final Deadline NEVER = after(CENTURY);

    static Deadline after(Duration time) {
        long ns = time.isNegative() ? 0 : (time.compareTo(CENTURY) < 0 ? time : CENTURY).toNanos();
        return new Deadline(System.nanoTime() + ns);
    }

    /** Returns the monotonic clock, which begins at 0. */
    static long nowMs() {
        return (System.nanoTime() - ORIGIN_NS) / 1_000_000;
    }

    long leftNs() {
        return atNs - System.nanoTime();
    }

    boolean hasPassed() {
        return leftNs() <= 0;
    }

    /** Waits for a result of the library, which can only fail with a ChubbyException. */
    <T> T await(Future<T> result) throws InterruptedException, TimeoutException {
        try {
            return result.get(leftNs(), TimeUnit.NANOSECONDS);
        } catch (ExecutionException e) {
            throw ((ChubbyException) e.getCause()).here();
        }
    }
}
