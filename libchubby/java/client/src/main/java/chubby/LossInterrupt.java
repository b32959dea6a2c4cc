package chubby;

import java.lang.ref.WeakReference;

/** Interrupts the thread that created it when a lock is lost, unless the lock was closed first. */
final class LossInterrupt {
    /** The reference is weak, so that a pooled thread does not retain this class loader. */
    private static final ThreadLocal<WeakReference<Flag>> FLAGS = new ThreadLocal<>();

    /** A thread has one interrupt flag, which all of its locks share. */
    private static final class Flag {
        /** The number of locks that are lost and not yet closed. */
        int losses;
        boolean wasSetByLoss;
    }

    final Thread thread = Thread.currentThread();

    private final Flag flag = currentFlag();
    private boolean isCancelled;
    private boolean isLost;

    private static Flag currentFlag() {
        WeakReference<Flag> known = FLAGS.get();
        Flag flag = known == null ? null : known.get();
        if (flag == null) {
            flag = new Flag();
            FLAGS.set(new WeakReference<>(flag));
        }
        return flag;
    }

    void send() {
        synchronized (flag) {
            if (isCancelled || isLost) {
                return;
            }
            // A pending interrupt from the application must be preserved.
            flag.wasSetByLoss = !thread.isInterrupted() || flag.losses > 0 && flag.wasSetByLoss;
            isLost = true;
            flag.losses++;
            thread.interrupt();
        }
    }

    /** Clears the interrupt, unless another lock or a callback of the thread still needs it. */
    void cancel() {
        synchronized (flag) {
            if (isLost && !isCancelled) {
                flag.losses--;
            }
            isCancelled = true;
            if (isLost && flag.losses == 0 && flag.wasSetByLoss
                    && thread == Thread.currentThread()) {
                flag.wasSetByLoss = false;
                Job.clearInterruptUnlessStopping();
            }
        }
    }
}
