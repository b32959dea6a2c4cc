package chubby;

import static java.lang.System.Logger.Level.WARNING;

import chubby.internal.Wire;
import chubby.internal.Wire.MultiOp;
import com.google.protobuf.ByteString;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CountDownLatch;

/**
 * An election, in the nodes that {@code chubby elect} and the other clients use. The leader holds
 * the lock of a directory, and names its address in an ephemeral file there. Threads may share it.
 */
public final class Election {
    private static final int ADDRESS_MAX_BYTES = 1024;

    private final Cell cell;
    private final Lifecycle lifecycle;
    private final String path;
    private final String file;

    /**
     * The work of a leader.
     *
     * @param <E> the checked exception that the work may throw
     */
    @FunctionalInterface
    public interface Work<E extends Exception> {
        /**
         * Works on a thread of the client until {@link Term#isActive()} is false or the thread is
         * interrupted.
         *
         * @param term the current period of leadership
         * @throws E if the work fails
         * @throws InterruptedException if the work was stopped by an interrupt
         */
        void run(Term term) throws E, InterruptedException;
    }

    Election(Cell cell, Lifecycle lifecycle, String path) {
        this.cell = cell;
        this.lifecycle = lifecycle;
        this.path = path;
        file = path + "/leader";
    }

    /**
     * Calls {@link #lead(String, LockOptions, Work)} with the default options.
     *
     * @param <E> the checked exception that the work may throw
     * @param address what followers are told, at most 1,024 bytes
     * @param work is called once for each term
     * @throws E if the work fails while this process is the leader
     * @throws InterruptedException if this thread was interrupted
     */
    public <E extends Exception> void lead(String address, Work<E> work)
            throws E, InterruptedException {
        lead(address, LockOptions.exclusive(), work);
    }

    /**
     * Campaigns, and runs the work whenever this process is the leader. If leadership is lost, it
     * waits for the work to return and campaigns again.
     *
     * <p>It returns when the work ends by itself or the client is closed. Interrupting this thread
     * also stops the work gracefully. In every case, this method first waits for the work to
     * return, and then resigns as {@link FencedLock#close()} does.
     *
     * @param <E> the checked exception that the work may throw
     * @param address what followers are told, at most 1,024 bytes
     * @param options as in {@link #campaign(String, LockOptions)}
     * @param work is called once for each term
     * @throws E if the work fails while this process is the leader; later failures are logged
     * @throws InterruptedException if this thread was interrupted
     */
    public <E extends Exception> void lead(String address, LockOptions options, Work<E> work)
            throws E, InterruptedException {
        while (!lifecycle.isClosing()) {
            FencedLock lock;
            try {
                lock = campaign(address, options, true);
            } catch (ChubbyException e) {
                if (lifecycle.isClosing()) {
                    return;
                }
                throw e;
            }
            Job.Result result = serve(lock, work);
            Throwable failure = result.failure() instanceof InterruptedException
                    && (result.wasStopped() || result.wasLost()) ? null : result.failure();
            if (result.wasLost() && !(failure instanceof Error)) {
                Threads.LOG.log(WARNING, "lost the leadership of " + lock, failure);
            } else if (failure != null) {
                Election.<E>rethrow(failure);
            }
            if (Thread.interrupted()) {
                throw new InterruptedException("resigned from " + path);
            }
            if (!result.wasLost()) {
                return;
            }
        }
    }

    /** Runs one term to its end, and resigns. An interrupt stops the work, and stays pending. */
    private Job.Result serve(FencedLock lock, Work<?> work) {
        try (lock) {
            Job job = new Job(lifecycle, lock);
            CountDownLatch finished = new CountDownLatch(1);
            job.finished.thenRun(finished::countDown);
            job.start(() -> work.run(new Term(job)));
            try {
                finished.await();
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                job.stop();
            } finally {
                job.finished.join();
            }
            return job.finished.join();
        }
    }

    /** The failure comes from {@link Work#run}, so the caller declares its type. */
    @SuppressWarnings("unchecked")
    private static <E extends Throwable> void rethrow(Throwable failure) throws E {
        throw (E) failure;
    }

    /**
     * Waits until this process leads.
     *
     * @param address what followers are told, at most 1,024 bytes
     * @return the term; close it to resign
     * @throws InterruptedException if the thread is interrupted, which ends the candidacy
     */
    public FencedLock campaign(String address) throws InterruptedException {
        return campaign(address, LockOptions.exclusive());
    }

    /**
     * Waits until this process leads, with options for the lock.
     *
     * @param address what followers are told, at most 1,024 bytes
     * @param options the lock is exclusive and its owner is the address, whatever these say. They
     *     must not be ephemeral
     * @return the term; close it to resign
     * @throws InterruptedException if the thread is interrupted, which ends the candidacy
     */
    public FencedLock campaign(String address, LockOptions options) throws InterruptedException {
        return campaign(address, options, false);
    }

    private FencedLock campaign(String address, LockOptions options, boolean isForWork)
            throws InterruptedException {
        Names.text("an address", address, ADDRESS_MAX_BYTES);
        if (options.isEphemeral) {
            throw new ChubbyException(ErrorCode.INVALID_ARGUMENT, "an election needs a persistent "
                    + "directory: remove ephemeral() from its options");
        }
        while (true) {
            Acquisition acquisition = new Acquisition(cell, path,
                    options.withOwner(Names.cut(address, Names.OWNER_MAX_BYTES)));
            acquisition.open.setKind(Wire.NodeKind.NODE_DIRECTORY);
            acquisition.acquire.setMode(Wire.LockMode.LOCK_EXCLUSIVE);
            acquisition.observation = Observation.begin(cell, path);
            FencedLock term = awaitUnlessStopped(acquisition, isForWork);
            boolean leads = false;
            try {
                announce(term, address);
                leads = term.isHeld();
            } catch (ChubbyException e) {
                if (term.isHeld() && e.code() != ErrorCode.LOCK_LOST
                        && e.code() != ErrorCode.GUARD_FAILED && e.code() != ErrorCode.CANCELLED) {
                    throw e;
                }
            } finally {
                if (!leads) {
                    term.release();
                }
            }
            if (leads) {
                return term.handOver();
            }
        }
    }

    /** A candidate leaves the queue as soon as the client begins to stop. */
    private FencedLock awaitUnlessStopped(Acquisition acquisition, boolean isForWork)
            throws InterruptedException {
        Runnable withdraw = acquisition::cancel;
        acquisition.start();
        lifecycle.addListener(withdraw);
        try {
            if (isForWork && lifecycle.isClosing()) {
                withdraw.run();
            }
            return acquisition.await(Deadline.NEVER);
        } catch (CancellationException e) {
            throw Cell.closed();
        } finally {
            lifecycle.removeListener(withdraw);
        }
    }

    /** Only the holder can remove the file, so a deposed leader cannot replace its successor's. */
    private void announce(FencedLock term, String address) throws InterruptedException {
        Session session = term.handle.session;
        while (term.isHeld()) {
            try {
                term.announcement = Handle.open(session, Wire.OpenRequest.newBuilder().setPath(file)
                        .setRead(true).setCreate(Wire.OpenRequest.Create.CREATE_MUST)
                        .setEphemeral(true)
                        .setContents(ByteString.copyFromUtf8(term.sequencer() + "\n" + address)),
                        Deadline.NEVER);
                return;
            } catch (ChubbyException e) {
                e.unless(ErrorCode.EXISTS);
            }
            try {
                session.ask(Request.multi(
                        Request.op(MultiOp.Kind.GUARD_HOLDER, "").setHandle(term.handle.id),
                        Request.op(MultiOp.Kind.DELETE, file)), Deadline.NEVER);
            } catch (ChubbyException e) {
                e.unless(ErrorCode.NOT_FOUND);
            }
        }
    }

    /**
     * Asks who leads now.
     *
     * @return the leader, or nothing if nobody leads
     * @throws InterruptedException if the thread is interrupted
     */
    public Optional<Leader> leader() throws InterruptedException {
        Deadline deadline = cell.callDeadline();
        String[] lines =
                Nodes.read(cell, file, deadline).map(Contents::text).orElse("").split("\n", 2);
        if (lines.length < 2 || Names.cellOfSequencer(lines[0]) == null) {
            return Optional.empty();
        }
        // The file may outlive the lock.
        Wire.CheckSequencerReply check =
                cell.ask(Request.check(lines[0]), deadline).getCheckSequencer();
        return check.getValid() ? Optional.of(new Leader(lines[1], check.getFencingToken()))
                : Optional.empty();
    }

    /**
     * Waits until another term has begun, or the known one has ended. If an operator revokes the
     * lock and nobody follows, that is noticed after a minute at the latest.
     *
     * @param knownToken the token of the known leader, or 0 if none is known
     * @return the leader, or nothing if nobody leads
     * @throws InterruptedException if the thread is interrupted
     */
    public Optional<Leader> nextLeader(long knownToken) throws InterruptedException {
        Watch watch = new Watch(cell, file);
        while (true) {
            Optional<Leader> leader = leader();
            if (leader.map(Leader::token).orElse(0L) != knownToken) {
                return leader;
            }
            watch.poll(Duration.ofMinutes(1));
        }
    }
}
