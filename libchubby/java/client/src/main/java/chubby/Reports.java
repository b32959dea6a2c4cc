package chubby;

import static java.lang.System.Logger.Level.WARNING;

import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;

/** Runs the owner's log messages or observer calls in order, on one worker thread at a time. */
final class Reports {
    private static final int WAITING_MAX = 65_536;

    private final Threads threads;
    private final Queue<Runnable> waiting = new ConcurrentLinkedQueue<>();
    private final AtomicInteger size = new AtomicInteger();
    private final AtomicBoolean isDraining = new AtomicBoolean();
    private final AtomicBoolean hasDropped = new AtomicBoolean();

    Reports(Threads threads) {
        this.threads = threads;
    }

    /** It is repeated after an OutOfMemoryError, which may duplicate a report. */
    void add(Runnable report) {
        if (size.get() >= WAITING_MAX) {
            hasDropped.set(true);
            return;
        }
        waiting.add(report);
        size.incrementAndGet();
        if (isDraining.compareAndSet(false, true)) {
            try {
                threads.run(this::drain);
            } catch (Throwable e) {
                isDraining.set(false);
                throw e;
            }
        }
    }

    private void drain() {
        do {
            try {
                for (Runnable report = waiting.poll(); report != null; report = waiting.poll()) {
                    size.decrementAndGet();
                    run(report);
                }
            } finally {
                isDraining.set(false);
            }
        } while (!waiting.isEmpty() && isDraining.compareAndSet(false, true));
    }

    private void run(Runnable report) {
        try {
            report.run();
        } catch (Throwable e) {
            Threads.LOG.log(WARNING, "the lock observer has failed", e);
        }
        if (hasDropped.getAndSet(false)) {
            Threads.LOG.log(WARNING, "events were dropped, because the lock observer is too slow");
        }
    }
}
