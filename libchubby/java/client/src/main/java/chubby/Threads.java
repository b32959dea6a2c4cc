package chubby;

import java.util.LinkedList;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;

/**
 * The threads of a client. The application's code never runs on the timer's thread while the client
 * is open. Work for which no thread can be started waits until one can.
 */
final class Threads extends Recoverable {
    static final System.Logger LOG = new Log();

    private final Set<Thread> made = ConcurrentHashMap.newKeySet();
    private final ExecutorService pool =
            Executors.newCachedThreadPool(work -> make(work, "chubby-worker"));
    private final Timer timer = new Timer(work -> make(work, "chubby-timer"), this::report);
    /** These queues are linked lists because an ArrayDeque that fails to grow loses its items. */
    private final Queue<Runnable> waitingWork = new LinkedList<>();
    private final Queue<Runnable> waitingSignals = new LinkedList<>();
    private EventLoop loop;
    private boolean hasReserve;
    private boolean isClosed;

    /** An idempotent action that is repeated until it returns normally. */
    private final class Repeated extends Recoverable implements Runnable {
        private final Runnable action;

        Repeated(Runnable action) {
            this.action = action;
        }

        @Override
        public void run() {
            try {
                action.run();
            } catch (Throwable e) {
                recoverLater(this, e);
            }
        }

        @Override
        void recover() {
            dispatch(this, waitingSignals);
        }
    }

    private Thread make(Runnable work, String name) {
        Thread thread = new Thread(work, name) {
            @Override
            public void start() {
                try {
                    super.start();
                } catch (Throwable e) {
                    made.remove(this);
                    throw e;
                }
            }
        };
        thread.setDaemon(true);
        made.removeIf(old -> old.getState() == Thread.State.TERMINATED);
        made.add(thread);
        return thread;
    }

    /** Starts the timer's thread, without which nothing would recover from a later failure. */
    void start() {
        try {
            timer.start();
        } catch (OutOfMemoryError e) {
            throw new ChubbyException(ErrorCode.RESOURCE_EXHAUSTED, "the client cannot start its "
                    + "threads: raise the process's thread or memory limit, and try again", e);
        }
    }

    /**
     * Runs work that may block. Once the client is closed, the calling thread runs it. If this
     * throws OutOfMemoryError, the work was not accepted.
     */
    void run(Runnable work) {
        dispatch(work, waitingWork);
    }

    /** Runs an idempotent notification like {@link #run}, and repeats it if it throws. */
    void signal(Runnable notification) {
        dispatch(new Repeated(notification), waitingSignals);
    }

    /** Sets a thread aside that runs notifications while no other thread can be started. */
    synchronized void reserveForSignals() {
        if (!hasReserve) {
            run(this::standBy);
            hasReserve = true;
        }
    }

    private void dispatch(Runnable work, Queue<Runnable> waiting) {
        synchronized (this) {
            if (!waiting.isEmpty()) {
                waiting.add(work);
                return;
            }
        }
        try {
            pool.execute(work);
        } catch (RejectedExecutionException e) {
            work.run();
        } catch (Throwable e) {
            start();
            synchronized (this) {
                waiting.add(work);
                notifyAll();
            }
            recoverLater(this, e);
        }
    }

    private void standBy() {
        for (Runnable next = awaitSignal(); next != null; next = awaitSignal()) {
            next.run();
        }
    }

    private synchronized Runnable awaitSignal() {
        while (waitingSignals.isEmpty() && !isClosed) {
            try {
                wait();
            } catch (InterruptedException | OutOfMemoryError e) {
                // Only closing the client ends this thread.
            }
        }
        return waitingSignals.poll();
    }

    @Override
    void recover() {
        for (Runnable rejected = startWaiting(); rejected != null; rejected = startWaiting()) {
            rejected.run();
        }
    }

    /** Starts all waiting work. Once the client is closed, it returns the next item instead. */
    private synchronized Runnable startWaiting() {
        while (true) {
            Queue<Runnable> waiting = waitingSignals.isEmpty() ? waitingWork : waitingSignals;
            if (waiting.isEmpty() || isClosed) {
                return waiting.poll();
            }
            pool.execute(waiting.peek());
            waiting.remove();
        }
    }

    /** Does not allocate, so it also works while the heap is full. */
    void recoverLater(Recoverable broken, Throwable cause) {
        timer.recoverLater(broken, cause);
    }

    private void report(Throwable cause) {
        run(() -> LOG.log(System.Logger.Level.WARNING, "the client is resuming after an error; "
                + "check the process's memory and thread limits", cause));
    }

    /** Runs a short step later, with the monitor of {@code lock}, and again if it throws. */
    Future<?> later(long delayMs, Object lock, Runnable step) {
        return timer.schedule(delayMs, new Repeated(() -> {
            synchronized (lock) {
                step.run();
            }
        }));
    }

    /** Returns the network thread. The first call loads Netty, so it must not hold a monitor. */
    EventLoop loop() {
        synchronized (this) {
            if (loop != null) {
                return loop;
            }
        }
        EventLoop spare = EventLoop.acquire();
        try {
            synchronized (this) {
                if (isClosed) {
                    throw Cell.closed();
                }
                if (loop == null) {
                    loop = spare;
                    spare = null;
                }
                return loop;
            }
        } finally {
            if (spare != null) {
                spare.release();
            }
        }
    }

    void close(Deadline deadline) {
        EventLoop used;
        synchronized (this) {
            isClosed = true;
            used = loop;
            loop = null;
            notifyAll();
        }
        timer.close();
        pool.shutdown();
        if (used != null) {
            used.release();
        }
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
