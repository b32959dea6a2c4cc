package chubby;

import chubby.internal.Wire.ServerEnvelope;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * One grant of a lock. It belongs to no thread, and it is not reentrant: a second call for the
 * same path waits like a stranger's.
 *
 * <p>A lock can be lost, and then stays lost. Close it in any case: until then the cell may keep
 * it for this client. A process can be paused between {@link #isHeld()} and its next step, so the
 * storage must check {@link #token()}; see {@link JdbcFence}.
 */
public final class FencedLock implements AutoCloseable {
    private static final Duration RELEASE_TIME = Duration.ofSeconds(3);
    private static final Duration ACTIONS_TIME = Duration.ofSeconds(1);
    private static final int OPEN = 0;
    private static final int RELEASED = 1;
    private static final int LOST = 2;

    final Handle handle;
    /** The file that names a leader, or null. */
    volatile Handle announcement;
    /** What a semaphore keeps open beside its slot, or null. */
    volatile List<Handle> companions;

    private final String path;
    private final Cell cell;
    private CompletableFuture<String> lost;
    /** Decided once, so all threads agree whether the release or a loss came first. */
    private final AtomicInteger fate = new AtomicInteger(OPEN);
    private volatile boolean isClosed;
    private List<Runnable> listeners;
    /** Completes when the actions of {@link #whenLost} have run. Null if there are none. */
    private volatile CompletableFuture<Void> actionsDone;
    private volatile Thread actionsThread;
    private volatile LossInterrupt interrupt;

    FencedLock(Handle handle, String path) {
        this.handle = handle;
        this.path = path;
        cell = handle.session.cell;
    }

    /**
     * Returns the fencing token, which is larger for each new exclusive holder of this lock.
     *
     * @return the token; it never changes, not even after a loss
     */
    public long token() {
        return handle.grant.getFencingToken();
    }

    /**
     * Returns a text that others can give to {@link ChubbyClient#checkSequencer}.
     *
     * @return the sequencer of this grant
     */
    public String sequencer() {
        return handle.grant.getSequencer().toStringUtf8();
    }

    /**
     * Returns the path that was locked.
     *
     * @return the path as it was given
     */
    public String path() {
        return path;
    }

    /**
     * Returns the name of this lock for a fence.
     *
     * @return the path with the cell's real name in place of {@code local}
     */
    public String fenceName() {
        return Names.fence(path, sequencer());
    }

    /**
     * Tells whether the lock is held. This looks at the clock, so it is right after a pause too.
     *
     * @return false, and then for ever, if the lock may be lost or was closed
     */
    public boolean isHeld() {
        return fate.get() == OPEN && handle.isHeld();
    }

    /**
     * Returns a stage that completes when the lock may be lost. If the cell is out of reach, that
     * is before the cell can give the lock to another. Its actions do not delay the client.
     *
     * <p>After a loss, {@link #close()} waits up to a second for these actions, so that they do not
     * affect the code that follows. To interrupt a thread, prefer {@link #interruptOnLoss()}.
     *
     * <p>While the heap is full, the stage does not complete, because its actions would fail.
     *
     * @return a stage with the reason, which is cancelled if the lock is closed before a loss
     */
    public CompletionStage<String> whenLost() {
        return cell.call(() -> {
            if (lost == null) {
                CompletableFuture<String> stage = new CompletableFuture<>();
                if (handle.checkHeld() && !wasReleased()) {
                    actionsDone = new CompletableFuture<>();
                    addListener(() -> runActions(stage));
                } else {
                    settle(stage);
                }
                lost = stage;
            }
            return lost.minimalCompletionStage();
        });
    }

    /**
     * Interrupts the calling thread if the lock is lost. No interrupt is sent once the lock is
     * closed, and if this thread closes it, that also clears the interrupt. This makes it safe for
     * the threads of a pool. The interrupt stays pending if it also reports the loss of another
     * open lock, or stops the callback of a leader or shard.
     *
     * @return this lock
     * @throws IllegalStateException if another thread has already called this method
     */
    public FencedLock interruptOnLoss() {
        LossInterrupt own = new LossInterrupt();
        cell.run(() -> interruptOnLoss(own));
        return this;
    }

    private void interruptOnLoss(LossInterrupt own) {
        if (isClosed) {
            return;
        }
        if (interrupt == null) {
            interrupt = own;
            addListener(() -> {
                // A close() on another thread may have missed the new interrupt.
                if (!isClosed && !wasReleased()) {
                    own.send();
                }
            });
        } else if (interrupt.thread != own.thread) {
            throw new IllegalStateException(this + " already interrupts the thread "
                    + interrupt.thread.getName() + ": use whenLost() for other threads");
        }
    }

    /** Runs the listener on a worker once the lock is lost or released, and again if it throws. */
    void addListener(Runnable listener) {
        cell.run(() -> {
            if (listeners == null) {
                Runnable onLoss = this::startListeners;
                cell.threads.reserveForSignals();
                listeners = new ArrayList<>(2);
                handle.onLoss = onLoss;
            }
            listeners.add(listener);
            if (!handle.checkHeld()) {
                startListeners();
            }
        });
    }

    void removeListener(Runnable listener) {
        cell.run(() -> listeners.remove(listener));
    }

    /** A listener stays in the list until it is started, so this can be retried after an Error. */
    private void startListeners() {
        while (!listeners.isEmpty()) {
            Runnable first = listeners.get(0);
            cell.threads.signal(first);
            listeners.remove(first);
        }
    }

    private void runActions(CompletableFuture<String> stage) {
        if (!wasReleased()) {
            // A stage runs each action once and swallows its OutOfMemoryError, so the application
            // would never hear of the loss. If this throws instead, it is retried.
            Owner.requireHeadroom();
        }
        actionsThread = Thread.currentThread();
        try {
            settle(stage);
        } finally {
            actionsDone.complete(null);
        }
    }

    private void settle(CompletableFuture<String> stage) {
        if (wasReleased()) {
            stage.cancel(false);
        } else {
            stage.complete(handle.whyLost());
        }
    }

    /**
     * Creates or replaces a file, but only while this lock is held. The cell checks the lock
     * atomically with the write, so a former holder cannot overwrite its successor's data: the call
     * fails with {@link ErrorCode#LOCK_LOST}.
     *
     * @param file a path in the lock's cell
     * @param contents at most 256 KiB
     * @return the file's new generation
     * @throws InterruptedException if the thread is interrupted
     */
    public long write(String file, byte[] contents) throws InterruptedException {
        requireGuardFor(file);
        return Job.shielded(
                () -> Nodes.write(this::ask, file, Nodes.contents(contents), cell.callDeadline()));
    }

    /**
     * Replaces a file like {@link #write(String, byte[])}, but fails with
     * {@link ErrorCode#GENERATION_MISMATCH} if the file has changed.
     *
     * @param file a path in the lock's cell
     * @param contents at most 256 KiB
     * @param generation the generation from the last read or write
     * @return the file's new generation
     * @throws InterruptedException if the thread is interrupted
     */
    public long write(String file, byte[] contents, long generation) throws InterruptedException {
        requireGuardFor(file);
        return Job.shielded(() -> Nodes.compareAndWrite(this::ask, file, Nodes.contents(contents),
                generation, cell.callDeadline()));
    }

    /**
     * Deletes a node like {@link ChubbyClient#delete}, but fails with {@link ErrorCode#LOCK_LOST}
     * unless this lock is held. Deleting the lock's own node ends the hold; close it as usual.
     *
     * @param node a path in the lock's cell
     * @return false if the node does not exist
     * @throws InterruptedException if the thread is interrupted
     */
    public boolean delete(String node) throws InterruptedException {
        requireGuardFor(node);
        return Job.shielded(() -> handle.session.deletions.delete(node, this, cell.callDeadline()));
    }

    private void requireGuardFor(String node) {
        // The lock's cell refuses other cells' names, but would take "local" to mean itself.
        if (Names.cellOf(node).equals("local") && !cell.name.equals(cell.settings.cell)) {
            throw new ChubbyException(ErrorCode.WRONG_CELL, "the lock " + path + " can only guard "
                    + "paths below /ls/" + cell.name + ", not " + node);
        }
        if (!isHeld()) {
            throw notHeld(null);
        }
    }

    /** The guard is the sequencer, because a later grant may reuse the handle. */
    ServerEnvelope ask(Request request, Deadline deadline) throws InterruptedException {
        try {
            return handle.session.ask(request.guardedBy(handle.grant.getSequencer()), deadline);
        } catch (ChubbyException e) {
            if (e.code() != ErrorCode.LOCK_LOST && e.code() != ErrorCode.SESSION_EXPIRED) {
                throw e;
            }
            cell.run(() -> handle.lose("the cell refused a change that the lock guarded"));
            throw notHeld(e);
        }
    }

    /** Asks the cell whether the grant stands, since the news of a revocation may be delayed. */
    boolean isConfirmedByCell() throws InterruptedException {
        return handle.session.ask(Request.check(sequencer()), cell.callDeadline())
                .getCheckSequencer().getValid();
    }

    private ChubbyException notHeld(Throwable cause) {
        return new ChubbyException(ErrorCode.LOCK_LOST, "the change was refused, because the lock "
                + this + " is no longer held: acquire it again", cause);
    }

    /** Notes that the application gets this lock, so a loss must be reported to the cell. */
    FencedLock handOver() {
        handle.isInUse = fate.get() != RELEASED;
        return this;
    }

    /** Ends the hold without reporting a loss. Called on the owner. */
    void endOnPurpose() {
        markReleased();
        handle.lose(Handle.RELEASED);
    }

    private void markReleased() {
        fate.compareAndSet(OPEN, handle.isHeld() ? RELEASED : LOST);
        if (fate.get() == RELEASED) {
            // The lease may expire before the owner closes the handle.
            handle.isInUse = false;
        }
    }

    boolean wasReleased() {
        if (!handle.isHeld()) {
            fate.compareAndSet(OPEN, LOST);
        }
        return fate.get() == RELEASED;
    }

    CompletableFuture<Void> release() {
        isClosed = true;
        if (interrupt != null) {
            interrupt.cancel();
        }
        markReleased();
        if (announcement != null) {
            announcement.close();
        }
        CompletableFuture<Void> closed = handle.close();
        for (int i = 0; companions != null && i < companions.size(); i++) {
            companions.get(i).close();
        }
        return closed;
    }

    /**
     * Releases the lock, also in an interrupted thread. If the cell has not answered after three
     * seconds, this returns, and the client goes on trying. It may be called again.
     */
    @Override
    public void close() {
        Lifecycle.await(release(), Deadline.after(RELEASE_TIME));
        if (actionsDone != null && actionsThread != Thread.currentThread() && !wasReleased()) {
            Lifecycle.await(actionsDone, Deadline.after(ACTIONS_TIME));
        }
    }

    @Override
    public String toString() {
        return path + " with token " + token();
    }
}
