package chubby;

/**
 * An object whose work a Throwable, such as an OutOfMemoryError, can cut short at any point. The
 * code that catches the Throwable may be unable to allocate, so it only sets fields and calls
 * {@link Threads#recoverLater}. The timer's thread then finishes the work.
 */
abstract class Recoverable {
    /** The timer's queue is linked through these fields, and its monitor guards them. */
    Recoverable nextToRecover;
    boolean awaitsRecovery;

    /** Called without a monitor, and again until it returns normally. It must not block. */
    abstract void recover();
}
