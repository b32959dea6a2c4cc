package chubby;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/** The threads of a client. The application's code never runs on the timer's thread. */
final class Threads {
    static final System.Logger LOG = System.getLogger("chubby");

    private final Set<Thread> made = ConcurrentHashMap.newKeySet();
    private final ExecutorService pool =
            Executors.newCachedThreadPool(work -> make(work, "chubby-worker"));
    private final ScheduledThreadPoolExecutor timer = new ScheduledThreadPoolExecutor(1,
            work -> make(work, "chubby-timer"), new ThreadPoolExecutor.DiscardPolicy());

    Threads() {
        timer.setRemoveOnCancelPolicy(true);
    }

    private Thread make(Runnable work, String name) {
        Thread thread = new Thread(work, name);
        thread.setDaemon(true);
        made.removeIf(old -> old.getState() == Thread.State.TERMINATED);
        made.add(thread);
        return thread;
    }

    /** Runs work that may block. Once the client is closed, the calling thread runs it. */
    void run(Runnable work) {
        try {
            pool.execute(work);
        } catch (RejectedExecutionException e) {
            work.run();
        }
    }

    /** Runs a short step later, with the monitor of {@code lock}. */
    Future<?> later(long delayMs, Object lock, Runnable step) {
        return timer.schedule(() -> {
            synchronized (lock) {
                step.run();
            }
        }, delayMs, TimeUnit.MILLISECONDS);
    }

    void close(Deadline deadline) {
        timer.shutdownNow();
        pool.shutdown();
        try {
            for (Thread thread : made) {
                if (thread != Thread.currentThread()) {
                    TimeUnit.NANOSECONDS.timedJoin(thread, deadline.leftNs());
                }
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
