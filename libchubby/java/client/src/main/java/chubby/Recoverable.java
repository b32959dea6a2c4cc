package chubby;

/**
 * An object whose work a Throwable, such as an OutOfMemoryError, can cut short at any point. The
 * code that catches the Throwable may be unable to allocate, so it only sets fields and calls
 * {@link Owner#recoverLater}. The owner then finishes the work.
 *
 * <p>A request that must not get lost, such as closing a lock, takes the same path: its thread sets
 * a volatile field and calls {@link Owner#advance}.
 */
abstract class Recoverable {
    /** The owner's recovery queue is linked through these fields. */
    Recoverable nextToRecover;
    volatile int awaitsRecovery;

    /** Does whatever is left to do. The owner repeats it until it returns normally. */
    abstract void recover();
}
