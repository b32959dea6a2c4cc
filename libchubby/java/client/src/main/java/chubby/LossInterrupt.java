package chubby;

/** Interrupts the thread that created it when a lock is lost, unless the lock was closed first. */
final class LossInterrupt {
    final Thread thread = Thread.currentThread();

    private boolean isCancelled;
    private boolean wasSent;

    synchronized void send() {
        // An interrupt that is already pending belongs to the application, and must be preserved.
        if (!isCancelled && !thread.isInterrupted()) {
            wasSent = true;
            thread.interrupt();
        }
    }

    synchronized void cancel() {
        isCancelled = true;
        if (wasSent && thread == Thread.currentThread()) {
            wasSent = false;
            Thread.interrupted();
        }
    }
}
