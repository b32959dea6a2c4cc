package chubby;

import java.util.LinkedList;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/**
 * The threads of a client. The application's code never runs on the owner while the client is open.
 * Only the owner gives work to the pool, because the pool has a lock. Work for which no thread can
 * be started waits until one can.
 */
final class Threads extends Recoverable {
    static final System.Logger LOG = new Log();

    final Owner owner = new Owner(work -> make(work, "chubby-owner"), this::report);
    final Reports reports = new Reports(this);
    /** This is separate, so that a slow observer does not delay the warning about a lost lock. */
    final Reports observations = new Reports(this);
    final PendingGrants pendingGrants = new PendingGrants(this);

    private final Set<Thread> made = ConcurrentHashMap.newKeySet();
    private final ExecutorService pool =
            Executors.newCachedThreadPool(work -> make(work, "chubby-worker"));
    /** These queues are linked lists because an ArrayDeque that fails to grow loses its items. */
    private final Queue<Runnable> waitingWork = new LinkedList<>();
    private final Queue<Runnable> waitingSignals = new LinkedList<>();
    private volatile EventLoop loop;
    private boolean hasReserve;
    private volatile Thread reserve;
    /** The notification that the reserve thread runs next, or null. */
    private volatile Runnable reserved;
    private volatile boolean isClosed;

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
                owner.recoverLater(this, e);
            }
        }

        @Override
        void recover() {
            submit(this, waitingSignals);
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

    /** Starts the owner's thread, without which nothing would recover from a later failure. */
    void start() {
        try {
            owner.start();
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
        submit(work, waitingWork);
    }

    /** Runs an idempotent notification like {@link #run}, and repeats it if it throws. */
    void signal(Runnable notification) {
        submit(new Repeated(notification), waitingSignals);
    }

    /** Sets a thread aside that runs notifications while no other thread can be started. */
    void reserveForSignals() {
        if (!hasReserve) {
            run(this::standBy);
            hasReserve = true;
        }
    }

    private void submit(Runnable work, Queue<Runnable> waiting) {
        if (!owner.call(() -> dispatch(work, waiting))) {
            work.run();
        }
    }

    /** Returns false if the client is closed. */
    private boolean dispatch(Runnable work, Queue<Runnable> waiting) {
        if (isClosed) {
            return false;
        }
        if (waiting.isEmpty()) {
            try {
                pool.execute(work);
                return true;
            } catch (Throwable e) {
                start();
                owner.recoverLater(this, e);
            }
        }
        waiting.add(work);
        feedReserve();
        return true;
    }

    private void feedReserve() {
        if (reserve != null && reserved == null && !isClosed) {
            reserved = waitingSignals.poll();
            LockSupport.unpark(reserve);
        }
    }

    private void standBy() {
        reserve = Thread.currentThread();
        while (!isClosed || reserved != null) {
            if (reserved != null) {
                reserved.run();
                reserved = null;
                owner.advance(this);
            } else {
                // Only closing the client ends this thread.
                Thread.interrupted();
                LockSupport.park(this);
            }
        }
    }

    /** Starts all waiting work. Once the client is closed, it runs that work instead. */
    @Override
    void recover() {
        feedReserve();
        while (!waitingSignals.isEmpty() || !waitingWork.isEmpty()) {
            Queue<Runnable> waiting = waitingSignals.isEmpty() ? waitingWork : waitingSignals;
            if (isClosed) {
                waiting.remove().run();
            } else {
                pool.execute(waiting.peek());
                waiting.remove();
            }
        }
    }

    private void report(Throwable cause) {
        run(() -> LOG.log(System.Logger.Level.WARNING, "the client is resuming after an error; "
                + "check the process's memory and thread limits", cause));
    }

    /** Returns the network thread. The first call loads Netty, so the owner must not make it. */
    EventLoop loop() {
        EventLoop known = loop;
        if (known != null) {
            return known;
        }
        EventLoop spare = EventLoop.acquire();
        boolean isKept = false;
        try {
            isKept = owner.call(() -> keepLoop(spare));
        } finally {
            if (!isKept) {
                spare.release();
            }
        }
        return isKept ? spare : loop();
    }

    private boolean keepLoop(EventLoop spare) {
        if (isClosed) {
            throw Cell.closed();
        }
        if (loop != null) {
            return false;
        }
        loop = spare;
        return true;
    }

    /** Returns the network thread that the client has used, or null. */
    private EventLoop shutDown() {
        EventLoop used = loop;
        loop = null;
        isClosed = true;
        LockSupport.unpark(reserve);
        owner.close();
        pool.shutdown();
        return used;
    }

    void close(Deadline deadline) {
        pendingGrants.close();
        EventLoop used = owner.call(this::shutDown);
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
