package chubby;

import java.util.PriorityQueue;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicIntegerFieldUpdater;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.atomic.AtomicReferenceFieldUpdater;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * The thread that owns the state of a client's sessions. It runs their timers, their recovery, and
 * the tasks that other threads enqueue. No Throwable ends it, and it does not allocate while it
 * waits.
 *
 * <p>The owner must never wait for a monitor or lock that an application thread can take. The JVM
 * may pass such a lock to a virtual thread that has no carrier, and the lease would expire
 * meanwhile. The queues are therefore lock-free, and tasks neither block nor log.
 *
 * <p>Before the first session and after the client is closed, there is no thread and no lease. A
 * thread that enqueues a task then acts as the owner, unless another one already does.
 */
final class Owner {
    static final long RECOVERY_PAUSE_NS = 100_000_000;

    private static final int HEADROOM_BYTES = 256 * 1024;
    /** A VarHandle would allocate at its first use, which may be when the heap is full. */
    private static final AtomicReferenceFieldUpdater<Owner, Recoverable> NEWEST_TO_RECOVER =
            AtomicReferenceFieldUpdater.newUpdater(Owner.class, Recoverable.class,
                    "newestToRecover");
    private static final AtomicIntegerFieldUpdater<Recoverable> AWAITS_RECOVERY =
            AtomicIntegerFieldUpdater.newUpdater(Recoverable.class, "awaitsRecovery");
    private static volatile byte[] headroom;

    /** A delayed action, which is repeated if it throws. */
    final class Timer extends Recoverable implements Comparable<Timer> {
        private final Runnable action;
        private final long dueNs;
        private boolean wasSet;
        private volatile boolean isCancelled;

        private Timer(Runnable action, long dueNs) {
            this.action = action;
            this.dueNs = dueNs;
        }

        @Override
        void recover() {
            if (isCancelled || isClosed) {
                return;
            }
            if (wasSet) {
                action.run();
            } else {
                start();
                timers.add(this);
                wasSet = true;
            }
        }

        @Override
        public int compareTo(Timer other) {
            return Long.signum(dueNs - other.dueNs);
        }
    }

    /** A task whose caller waits for the result. */
    private static final class Awaited<T> implements Runnable {
        private final Thread caller = Thread.currentThread();
        private final Supplier<T> task;
        private T result;
        private Throwable failure;
        private volatile boolean isDone;

        Awaited(Supplier<T> task) {
            this.task = task;
        }

        @Override
        public void run() {
            try {
                result = task.get();
            } catch (Throwable e) {
                failure = e;
            }
            isDone = true;
            LockSupport.unpark(caller);
        }

        T await() {
            boolean wasInterrupted = false;
            while (!isDone) {
                wasInterrupted |= Thread.interrupted();
                LockSupport.park(this);
            }
            if (wasInterrupted) {
                caller.interrupt();
            }
            if (failure == null) {
                return result;
            } else if (failure instanceof Error error) {
                throw error;
            }
            throw failure instanceof ChubbyException own ? own.here() : (RuntimeException) failure;
        }
    }

    private final Queue<Runnable> tasks = new ConcurrentLinkedQueue<>();
    /** The thread that may use the state now, or null. */
    private final AtomicReference<Thread> acting = new AtomicReference<>();
    private final PriorityQueue<Timer> timers = new PriorityQueue<>();
    private final ThreadFactory factory;
    private final Consumer<Throwable> onRecovered;
    private volatile Thread thread;
    private volatile Recoverable newestToRecover;
    private volatile Throwable unreported;
    private boolean isRecoveryPlanned;
    private long recoverAtNs;
    private boolean isClosed;

    Owner(ThreadFactory factory, Consumer<Throwable> onRecovered) {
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

    // ---- for any thread ----

    boolean isCurrent() {
        return acting.get() == Thread.currentThread();
    }

    /** Enqueues a task that handles its own failures. If this throws, the task was not accepted. */
    void post(Runnable task) {
        tasks.add(task);
        Thread own = thread;
        if (own != null) {
            LockSupport.unpark(own);
        } else {
            runWithoutThread();
        }
    }

    /**
     * Runs a task after those that are enqueued, and returns or throws what it does. The wait is
     * short, so an interrupt does not end it, and stays pending. The owner runs the task at once.
     */
    <T> T call(Supplier<T> task) {
        if (isCurrent()) {
            return task.get();
        }
        Awaited<T> awaited = new Awaited<>(task);
        post(awaited);
        return awaited.await();
    }

    /** Enqueues {@link Recoverable#recover}. While the heap is full, it runs later instead. */
    void advance(Recoverable changed) {
        try {
            post(() -> attempt(changed));
        } catch (Throwable e) {
            recoverLater(changed, e);
        }
    }

    /** Does not allocate, so it also works while the heap is full. */
    void recoverLater(Recoverable broken, Throwable cause) {
        if (unreported == null) {
            unreported = cause;
        }
        if (AWAITS_RECOVERY.compareAndSet(broken, 0, 1)) {
            do {
                broken.nextToRecover = newestToRecover;
            } while (!NEWEST_TO_RECOVER.compareAndSet(this, broken.nextToRecover, broken));
            LockSupport.unpark(thread);
        }
    }

    /** Runs a short action later, unless the client is closed by then. */
    Timer later(long delayMs, Runnable action) {
        long delayNs = Math.min(TimeUnit.MILLISECONDS.toNanos(delayMs), Long.MAX_VALUE / 2);
        Timer timer = new Timer(action, System.nanoTime() + Math.max(0, delayNs));
        if (isCurrent()) {
            timer.recover();
        } else {
            advance(timer);
        }
        return timer;
    }

    /** The timer may be null. */
    void cancel(Timer timer) {
        if (timer != null) {
            timer.isCancelled = true;
            if (isCurrent()) {
                timers.remove(timer);
            }
        }
    }

    // ---- for the owner ----

    void start() {
        if (thread == null && !isClosed) {
            Thread made = factory.newThread(this::run);
            made.start();
            thread = made;
        }
    }

    /** Drops the timers. The thread ends once nothing is left to run or to recover. */
    void close() {
        isClosed = true;
        timers.clear();
    }

    private void runWithoutThread() {
        while (thread == null && !tasks.isEmpty()
                && acting.compareAndSet(null, Thread.currentThread())) {
            try {
                runTask();
            } finally {
                acting.set(null);
                LockSupport.unpark(thread);
            }
        }
    }

    private void run() {
        while (!acting.compareAndSet(null, Thread.currentThread())) {
            LockSupport.parkNanos(RECOVERY_PAUSE_NS);
        }
        while (true) {
            try {
                if (!runNext()) {
                    break;
                }
            } catch (Throwable e) {
                // Whatever is unfinished is still in the queue for recovery.
            }
        }
        thread = null;
        acting.set(null);
        runWithoutThread();
    }

    /** Timers and tasks take turns, so a backlog of calls does not delay the lease's timers. */
    private boolean runNext() {
        long nowNs = System.nanoTime();
        if (newestToRecover != null && !isRecoveryPlanned) {
            isRecoveryPlanned = true;
            recoverAtNs = nowNs + RECOVERY_PAUSE_NS;
        }
        long recoveryNs = isRecoveryPlanned ? recoverAtNs - nowNs : Long.MAX_VALUE;
        long timerNs = timers.isEmpty() ? Long.MAX_VALUE : timers.peek().dueNs - nowNs;
        if (recoveryNs <= 0) {
            isRecoveryPlanned = false;
            recoverAll();
        } else if (timerNs <= 0) {
            attempt(timers.poll());
            runTask();
        } else if (!runTask()) {
            if (isClosed && newestToRecover == null) {
                return false;
            }
            Thread.interrupted();
            LockSupport.parkNanos(Math.min(recoveryNs, timerNs));
        }
        return true;
    }

    private boolean runTask() {
        Runnable task = tasks.poll();
        if (task != null) {
            task.run();
        }
        return task != null;
    }

    private void attempt(Recoverable unfinished) {
        try {
            unfinished.recover();
        } catch (Throwable e) {
            recoverLater(unfinished, e);
        }
    }

    private void recoverAll() {
        requireHeadroom();
        Recoverable oldest = null;
        for (Recoverable rest = NEWEST_TO_RECOVER.getAndSet(this, null); rest != null; ) {
            Recoverable moved = rest;
            rest = moved.nextToRecover;
            moved.nextToRecover = oldest;
            oldest = moved;
        }
        while (oldest != null) {
            Recoverable broken = oldest;
            oldest = broken.nextToRecover;
            broken.nextToRecover = null;
            broken.awaitsRecovery = 0;
            attempt(broken);
        }
        Throwable cause = unreported;
        if (newestToRecover == null && cause != null) {
            unreported = null;
            onRecovered.accept(cause);
        }
    }
}
