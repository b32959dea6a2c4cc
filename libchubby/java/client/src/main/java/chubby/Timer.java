package chubby;

import java.util.PriorityQueue;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;

/**
 * The thread that runs a client's delayed steps and its recovery. The JDK's scheduled executor
 * allocates while it waits, so a full heap can end its thread. No Throwable ends this one.
 */
final class Timer {
    static final long RECOVERY_PAUSE_NS = 100_000_000;

    private static final int HEADROOM_BYTES = 256 * 1024;
    private static volatile byte[] headroom;

    private final class Step extends FutureTask<Void> implements Comparable<Step> {
        private final Runnable action;
        private final long dueNs;

        Step(Runnable action, long dueNs) {
            super(action, null);
            this.action = action;
            this.dueNs = dueNs;
        }

        @Override
        public void run() {
            action.run();
            set(null);
        }

        @Override
        public boolean cancel(boolean mayInterrupt) {
            synchronized (Timer.this) {
                steps.remove(this);
            }
            return super.cancel(false);
        }

        @Override
        public int compareTo(Step other) {
            return Long.signum(dueNs - other.dueNs);
        }
    }

    private final PriorityQueue<Step> steps = new PriorityQueue<>();
    private final ThreadFactory factory;
    private final Consumer<Throwable> onRecovered;
    private Thread thread;
    private Recoverable firstToRecover;
    private Recoverable lastToRecover;
    private long recoverAtNs;
    private Throwable unreported;
    private boolean isClosed;

    Timer(ThreadFactory factory, Consumer<Throwable> onRecovered) {
        this.factory = factory;
        this.onRecovered = onRecovered;
    }

    /**
     * Throws OutOfMemoryError while the heap is almost full. Recovery uses classes for the first
     * time, and a class whose initializer runs out of memory can never be used again.
     */
    static void requireHeadroom() {
        headroom = new byte[HEADROOM_BYTES];
        headroom = null;
    }

    synchronized void start() {
        if (thread == null && !isClosed) {
            Thread made = factory.newThread(this::run);
            made.start();
            thread = made;
        }
    }

    /** The action must handle its own failures. */
    synchronized Future<?> schedule(long delayMs, Runnable action) {
        long delayNs = Math.min(TimeUnit.MILLISECONDS.toNanos(delayMs), Long.MAX_VALUE / 2);
        Step step = new Step(action, System.nanoTime() + Math.max(0, delayNs));
        if (!isClosed) {
            start();
            steps.add(step);
            if (steps.peek() == step) {
                LockSupport.unpark(thread);
            }
        }
        return step;
    }

    synchronized void recoverLater(Recoverable broken, Throwable cause) {
        unreported = unreported != null ? unreported : cause;
        if (broken.awaitsRecovery) {
            return;
        }
        broken.awaitsRecovery = true;
        if (firstToRecover == null) {
            firstToRecover = broken;
            recoverAtNs = System.nanoTime() + RECOVERY_PAUSE_NS;
            LockSupport.unpark(thread);
        } else {
            lastToRecover.nextToRecover = broken;
        }
        lastToRecover = broken;
    }

    /** Drops the steps. The thread ends once nothing is left to recover. */
    synchronized void close() {
        isClosed = true;
        steps.clear();
        LockSupport.unpark(thread);
    }

    private void run() {
        while (true) {
            try {
                if (!runNext()) {
                    return;
                }
            } catch (Throwable e) {
                // Whatever is unfinished is still in the queue for recovery.
            }
        }
    }

    private boolean runNext() {
        long waitNs = Long.MAX_VALUE;
        Step due = null;
        Recoverable last = null;
        synchronized (this) {
            long nowNs = System.nanoTime();
            if (firstToRecover != null) {
                waitNs = recoverAtNs - nowNs;
            } else if (isClosed) {
                return false;
            }
            if (waitNs <= 0) {
                last = lastToRecover;
            } else if (!steps.isEmpty()) {
                waitNs = Math.min(waitNs, steps.peek().dueNs - nowNs);
                due = waitNs <= 0 ? steps.poll() : null;
            }
        }
        if (last != null) {
            recoverUpTo(last);
        } else if (due != null) {
            due.run();
        } else {
            Thread.interrupted();
            LockSupport.parkNanos(waitNs);
        }
        return true;
    }

    private void recoverUpTo(Recoverable last) {
        Throwable cause = null;
        try {
            requireHeadroom();
            for (Recoverable broken = null; broken != last; ) {
                broken = takeFirstToRecover();
                try {
                    broken.recover();
                } catch (Throwable e) {
                    recoverLater(broken, e);
                }
            }
        } finally {
            synchronized (this) {
                recoverAtNs = System.nanoTime() + RECOVERY_PAUSE_NS;
                if (firstToRecover == null) {
                    cause = unreported;
                    unreported = null;
                }
            }
        }
        if (cause != null) {
            onRecovered.accept(cause);
        }
    }

    private synchronized Recoverable takeFirstToRecover() {
        Recoverable first = firstToRecover;
        firstToRecover = first.nextToRecover;
        lastToRecover = firstToRecover == null ? null : lastToRecover;
        first.nextToRecover = null;
        first.awaitsRecovery = false;
        return first;
    }
}
