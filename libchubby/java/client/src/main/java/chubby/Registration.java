package chubby;

import static java.lang.System.Logger.Level.WARNING;

import chubby.internal.Wire;
import com.google.protobuf.ByteString;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;

/**
 * A published member of a service. A thread of the client publishes it again after a lost session
 * or a deletion, until it is closed or the client stops.
 */
public final class Registration implements AutoCloseable {
    static final long RETRY_MS = 1000;

    private static final int VALUE_MAX_BYTES = 16 * 1024;
    private static final Duration WITHDRAWAL_TIME = Duration.ofSeconds(3);
    /** Beyond this many registrations, they poll, which leaves the watches to the application. */
    private static final int WATCHED_MAX = 128;
    private static final int POLL_SECONDS = 30;

    private final Cell cell;
    private final Lifecycle lifecycle;
    private final String path;
    private final ByteString value;
    private final Runnable onStop = this::stop;
    private final Semaphore news = new Semaphore(0);
    private final CompletableFuture<Void> withdrawn = new CompletableFuture<>();
    private final OutageLog outage;
    private Handle entry;
    /** The entry was looked at after this revision. */
    private volatile long after;
    /** The last watch has failed, so the next round polls. This belongs to the owner. */
    private boolean isFeedRefused;
    /** These two are guarded by the monitor, so that no interrupt comes after the work. */
    private Thread keeper;
    private boolean isStopped;

    Registration(Cell cell, Lifecycle lifecycle, String directory, String name, String value) {
        if (Names.text("a member's value", value, VALUE_MAX_BYTES).isEmpty()) {
            throw new ChubbyException(ErrorCode.INVALID_ARGUMENT, "a member needs a value");
        }
        if (!Names.isComponent(name)) {
            throw new ChubbyException(ErrorCode.INVALID_PATH, "a member's name has 1 to 255 bytes, "
                    + "without \"/\" and control characters: use Keys.nodeName()");
        }
        this.cell = cell;
        this.lifecycle = lifecycle;
        this.value = ByteString.copyFromUtf8(value);
        path = directory + "/" + name;
        outage = new OutageLog(cell, toString());
    }

    Registration begin() throws InterruptedException {
        if (lifecycle.isClosing()) {
            throw new ChubbyException(ErrorCode.CLOSED, "the client is stopping");
        }
        publish();
        lifecycle.addListener(onStop);
        if (lifecycle.isClosing()) {
            stop();
        }
        cell.threads.run(this::keep);
        return this;
    }

    private void publish() throws InterruptedException {
        entry = cell.inSession(session -> {
            after = 0;
            for (boolean hasWarned = false;; hasWarned = true) {
                Deadline deadline = after == 0 ? cell.callDeadline() : Deadline.NEVER;
                after = Math.max(1,
                        session.ask(Request.watch(path, after), deadline).getWatch().getRevision());
                Handle opened = open(session);
                if (opened != null) {
                    return opened;
                }
                if (!hasWarned) {
                    Threads.LOG.log(WARNING, path + " is registered with another value; waiting "
                            + "until that entry is gone");
                }
            }
        });
    }

    /** Creates the file, or shares one with the same value. Returns null if the name is taken. */
    private Handle open(Session session) throws InterruptedException {
        Wire.OpenRequest.Builder request = Wire.OpenRequest.newBuilder().setPath(path).setRead(true)
                .setCreate(Wire.OpenRequest.Create.CREATE_MAY).setEphemeral(true)
                .setContents(value);
        while (true) {
            Handle opened = null;
            boolean isOurs = false;
            try {
                opened = Handle.open(session, request.clone(), cell.callDeadline());
                Wire.ReadReply file =
                        session.ask(Request.read(path), cell.callDeadline()).getRead();
                if (!file.getStat().getEphemeral()) {
                    throw new ChubbyException(ErrorCode.EXISTS,
                            path + " is a persistent file: delete it, or use another name");
                }
                isOurs = file.getStat().getInstance() == opened.instance
                        && file.getContents().equals(value);
                return isOurs ? opened : null;
            } catch (ChubbyException e) {
                e.unless(ErrorCode.NOT_FOUND);
                Nodes.ensureDirectory(cell, Names.parentOf(path), cell.callDeadline());
            } finally {
                if (opened != null && !isOurs) {
                    opened.close();
                }
            }
        }
    }

    private void keep() {
        try {
            for (boolean isFailing = false; adoptThread();) {
                try {
                    Thread.sleep(isFailing ? RETRY_MS : 0);
                    keepOnce();
                    outage.check(null);
                    isFailing = false;
                } catch (ChubbyException | OutOfMemoryError e) {
                    if (cell.isClosed) {
                        return;
                    }
                    outage.check(e);
                    isFailing = true;
                }
            }
        } catch (InterruptedException e) {
            // Only stop() interrupts this thread.
        } finally {
            finish();
        }
    }

    private void keepOnce() throws InterruptedException {
        if (entry == null) {
            publish();
        } else if (awaitLoss()) {
            Threads.LOG.log(WARNING, "the entry " + path + " is gone; publishing it again");
            entry.close();
            entry = null;
        }
    }

    /** Waits for a reason to look at the entry, and returns whether it is gone. */
    private boolean awaitLoss() throws InterruptedException {
        Session session = entry.session;
        news.drainPermits();
        Calls.Call feed = cell.call(this::follow);
        try {
            if (feed != null) {
                while (!news.tryAcquire(OutageLog.CHECK_TIME.toSeconds(), TimeUnit.SECONDS)) {
                    outage.check(null);
                }
            } else if (entry.loss == null) {
                news.tryAcquire(POLL_SECONDS, TimeUnit.SECONDS);
            }
            return session.ask(Request.read(path), Deadline.NEVER).getRead().getStat()
                    .getInstance() != entry.instance;
        } catch (ChubbyException e) {
            if (cell.isClosed || session.ended == null && e.code() != ErrorCode.NOT_FOUND
                    && e.code() != ErrorCode.IS_DIRECTORY) {
                throw e;
            }
            return true;
        } finally {
            if (feed != null) {
                session.calls.abandon(feed);
                cell.run(() -> cell.watchedRegistrations--);
            }
        }
    }

    /** Runs on the owner. Returns null if the registration must poll. */
    private Calls.Call follow() {
        entry.onLoss = news::release;
        if (cell.watchedRegistrations >= WATCHED_MAX || isFeedRefused) {
            isFeedRefused = false;
            return null;
        }
        cell.watchedRegistrations++;
        Session session = entry.session;
        return session.calls.start(Request.watch(path, after), (answer, failure) -> {
            isFeedRefused = answer == null && session.ended == null;
            after = answer == null ? after : Math.max(1, answer.getWatch().getRevision());
            news.release();
        });
    }

    private synchronized boolean adoptThread() {
        keeper = Thread.currentThread();
        return !isStopped;
    }

    private synchronized void stop() {
        if (!isStopped && keeper != null) {
            keeper.interrupt();
        }
        isStopped = true;
    }

    private void finish() {
        synchronized (this) {
            keeper = null;
            Thread.interrupted();
        }
        lifecycle.removeListener(onStop);
        if (entry == null) {
            withdrawn.complete(null);
        } else {
            entry.close().thenRun(() -> withdrawn.complete(null));
        }
    }

    /**
     * Withdraws the member. If the cell has not answered after three seconds, this returns, and the
     * client goes on trying. It may be called again.
     */
    @Override
    public void close() {
        stop();
        Lifecycle.await(withdrawn, Deadline.after(WITHDRAWAL_TIME));
    }

    @Override
    public String toString() {
        return "the registration of " + path;
    }
}
