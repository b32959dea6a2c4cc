package chubby;

import static java.lang.System.Logger.Level.WARNING;

import chubby.internal.Wire;
import java.nio.file.Path;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.SortedMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;

/**
 * A client of one or several cells. Make one for a process; its threads may share it.
 *
 * <pre>{@code
 * try (ChubbyClient client = ChubbyClient.create();
 *      FencedLock lock = client.lock("/ls/local/job")) {
 *     lock.interruptOnLoss();
 *     while (lock.isHeld()) {
 *         write(lock.token());
 *     }
 * }
 * }</pre>
 *
 * <p>The client connects at its first call, follows the master, and replaces an expired session.
 * Failures are {@link ChubbyException}s. A change whose thread is interrupted may still take
 * effect, at most once. Calls that make a node also make its missing parents.
 */
public final class ChubbyClient implements AutoCloseable {
    private static final Duration CLOSE_TIME = Duration.ofSeconds(5);

    private final Settings settings;
    private final Lifecycle lifecycle;
    private final CompletableFuture<Void> sessionsEnded = new CompletableFuture<>();
    private final Threads threads = new Threads();
    /** By the name in a path. Several names may share a cell. */
    private final Map<String, Cell> cells = new ConcurrentHashMap<>();
    private boolean isClosed;

    /**
     * The settings of a client. Those that are left open come from {@code $CHUBBY_SERVERS},
     * {@code $CHUBBY_CELL}, {@code $CHUBBY_TLS}, {@code chubby.conf} and the table of cells.
     */
    public static final class Builder {
        final Map<String, String> texts = new HashMap<>();
        Duration lease = Duration.ofSeconds(12);
        Duration connectTimeout;
        Duration callTimeout;
        Duration stopTimeout = Duration.ofSeconds(20);
        String command = Host.command();
        LockObserver observer;
        Map<String, String> environment = System.getenv();

        private Builder() {
        }

        /**
         * Names the servers. Then all paths go there, and the table of cells is not read.
         *
         * @param addresses {@code host:port} or {@code unix:/path}, with commas between them
         * @return this builder
         */
        public Builder servers(String addresses) {
            Route.parseServers(addresses);
            texts.put("servers", addresses);
            return this;
        }

        /**
         * Names the cell that {@code /ls/local} means. Servers of another cell are refused.
         *
         * @param name the cell's name
         * @return this builder
         */
        public Builder cell(String name) {
            texts.put("cell", name);
            return this;
        }

        /**
         * Uses mutual TLS. The files are read for each connection, so they may be replaced.
         *
         * @param directory has {@code tls.crt}, {@code tls.key} and {@code ca.crt} in PEM
         * @return this builder
         */
        public Builder tls(Path directory) {
            texts.put("tls", directory.toAbsolutePath().toString());
            return this;
        }

        /**
         * Uses no TLS, whatever the other sources of settings say.
         *
         * @return this builder
         */
        public Builder plainText() {
            texts.put("tls", Settings.NO_TLS);
            return this;
        }

        /**
         * Sets how long locks are kept while client and cell hear nothing of each other.
         *
         * @param time 1 to 60 seconds; the default is 12
         * @return this builder
         */
        public Builder lease(Duration time) {
            if (time.compareTo(Duration.ofSeconds(1)) < 0
                    || time.compareTo(Duration.ofMinutes(1)) > 0) {
                throw new ChubbyException(ErrorCode.INVALID_ARGUMENT,
                        "a lease must be 1 to 60 seconds");
            }
            lease = time;
            return this;
        }

        /**
         * Limits the wait for a cell that has never answered. This ends a wait for a lock too.
         *
         * @param time the default is 10 seconds
         * @return this builder
         */
        public Builder connectTimeout(Duration time) {
            connectTimeout = positive(time);
            return this;
        }

        /**
         * Limits the calls that wait neither for a lock nor for a change.
         *
         * @param time the default is 45 seconds
         * @return this builder
         */
        public Builder callTimeout(Duration time) {
            callTimeout = positive(time);
            return this;
        }

        /**
         * Limits how long {@link ChubbyClient#close()} waits for the work of leaders and shards.
         *
         * @param time the default is 20 seconds
         * @return this builder
         */
        public Builder stopTimeout(Duration time) {
            stopTimeout = positive(time);
            return this;
        }

        /**
         * Sets what {@code chubby locks} shows of this program.
         *
         * @param text at most 256 bytes; the default is the main class or jar
         * @return this builder
         */
        public Builder command(String text) {
            command = Names.text("a command", text, Names.OWNER_MAX_BYTES);
            return this;
        }

        /**
         * Sets the hook for metrics and tracing.
         *
         * @param hook is told when a wait or a hold ends; null for none
         * @return this builder
         */
        public Builder observer(LockObserver hook) {
            observer = hook;
            return this;
        }

        private static Duration positive(Duration time) {
            if (time.isNegative() || time.isZero()) {
                throw new ChubbyException(ErrorCode.INVALID_ARGUMENT, "a timeout must be above 0");
            }
            return time;
        }

        /**
         * Makes the client. It does not connect yet.
         *
         * @return the client
         */
        public ChubbyClient build() {
            return new ChubbyClient(new Settings(this, environment), new Lifecycle(stopTimeout));
        }
    }

    private ChubbyClient(Settings settings, Lifecycle lifecycle) {
        this.lifecycle = lifecycle;
        this.settings = settings;
        Cell usual = new Cell(settings, threads, settings.cell);
        cells.put("local", usual);
        cells.put(settings.cell, usual);
    }

    /**
     * Makes a client with the settings that the tool {@code chubby} would use.
     *
     * @return the client
     */
    public static ChubbyClient create() {
        return builder().build();
    }

    /**
     * Begins a client with other settings.
     *
     * @return a builder with the defaults
     */
    public static Builder builder() {
        return new Builder();
    }

    /**
     * Returns the state of the connection without contacting the cell. A master that stops
     * responding is noticed within half of the lease.
     *
     * @return the state; with several cells, the worst state of those that are in use
     */
    public ConnectionState connectionState() {
        return cells.values().stream().map(Cell::state).max(Enum::compareTo).orElseThrow();
    }

    /**
     * Checks that the master of each cell in use responds, or that of the default cell if none is
     * in use yet. It connects if necessary, and needs no permission on any node.
     *
     * @param timeout the longest wait, after which it fails with {@link ErrorCode#UNAVAILABLE}
     * @throws InterruptedException if the thread is interrupted
     */
    public void ping(Duration timeout) throws InterruptedException {
        Deadline deadline = Deadline.after(Builder.positive(timeout));
        List<Cell> used = cells.values().stream().distinct().filter(Cell::isInUse).toList();
        for (Cell cell : used.isEmpty() ? List.of(cells.get("local")) : used) {
            cell.ping(deadline);
        }
    }

    private Cell cellOf(String path) {
        return cellNamed(Names.cellOf(path));
    }

    private Cell cellNamed(String name) {
        Cell known = cells.get(name);
        if (known != null) {
            return known;
        }
        // The default servers refuse a path unless it has their name.
        boolean isUsual = !Route.find(settings, name).isListed()
                && !Route.find(settings, settings.cell).isListed();
        synchronized (cells) {
            if (isClosed) {
                throw Cell.closed();
            }
            Cell cell = isUsual ? cells.get("local") : new Cell(settings, threads, name);
            return cells.computeIfAbsent(name, key -> cell);
        }
    }

    /**
     * Waits for an exclusive lock.
     *
     * @param path such as {@code /ls/local/job}
     * @return the lock
     * @throws InterruptedException if the thread is interrupted, which ends the wait
     */
    public FencedLock lock(String path) throws InterruptedException {
        return lock(path, LockOptions.exclusive());
    }

    /**
     * Waits for a lock in its queue, also through failovers, outages and new sessions.
     *
     * @param path such as {@code /ls/local/job}
     * @param options how to take it
     * @return the lock
     * @throws InterruptedException if the thread is interrupted, which ends the wait
     */
    public FencedLock lock(String path, LockOptions options) throws InterruptedException {
        return Acquisition.ofLock(cellOf(path), path, options).start().await(Deadline.NEVER)
                .handOver();
    }

    /**
     * Takes an exclusive lock if it is free.
     *
     * @param path such as {@code /ls/local/job}
     * @return the lock, or nothing if it is taken
     * @throws InterruptedException if the thread is interrupted
     */
    public Optional<FencedLock> tryLock(String path) throws InterruptedException {
        return tryLock(path, Duration.ZERO);
    }

    /**
     * Waits for an exclusive lock for a limited time.
     *
     * @param path such as {@code /ls/local/job}
     * @param timeout as in {@link #tryLock(String, Duration, LockOptions)}
     * @return the lock, or nothing after the timeout
     * @throws InterruptedException if the thread is interrupted, which ends the wait
     */
    public Optional<FencedLock> tryLock(String path, Duration timeout) throws InterruptedException {
        return tryLock(path, timeout, LockOptions.exclusive());
    }

    /**
     * Waits for a lock for a limited time. An empty result always means that the cell reported the
     * lock as taken. If the cell does not respond, it fails with {@link ErrorCode#UNAVAILABLE}.
     *
     * <p>Even the shortest timeout gets a free lock, because the call waits for the cell's first
     * answer. It ends that extra wait after two seconds of silence, or at the call timeout.
     *
     * @param path such as {@code /ls/local/job}
     * @param timeout the longest wait, which includes connecting. With zero it does not join the
     *     queue, and waits for the cell's answer as other calls do
     * @param options how to take it
     * @return the lock, or nothing after the timeout
     * @throws InterruptedException if the thread is interrupted, which ends the wait
     */
    public Optional<FencedLock> tryLock(String path, Duration timeout, LockOptions options)
            throws InterruptedException {
        Cell cell = cellOf(path);
        boolean isTry = timeout.isZero() || timeout.isNegative();
        Deadline deadline = isTry ? cell.callDeadline() : Deadline.after(timeout);
        Acquisition acquisition = Acquisition.ofLock(cell, path, options);
        acquisition.acquire.setTryOnly(isTry);
        try {
            return Optional.ofNullable(acquisition.start().await(deadline))
                    .map(FencedLock::handOver);
        } catch (OutOfMemoryError e) {
            acquisition.cancel();
            throw e;
        }
    }

    /**
     * Waits for a lock without a thread.
     *
     * <p>The future is cancelled when every stage that takes the lock as its argument has failed,
     * as after {@code thenAccept(...).orTimeout(...)}, and no other stage or thread waits for it.
     * Once the future has completed with the lock, the application must close the lock.
     *
     * @param path such as {@code /ls/local/job}
     * @param options how to take it
     * @return the lock to come. Cancelling this future, or its {@code orTimeout}, ends the wait
     */
    public CompletableFuture<FencedLock> lockAsync(String path, LockOptions options) {
        Acquisition acquisition;
        try {
            acquisition = Acquisition.ofLock(cellOf(path), path, options);
        } catch (ChubbyException e) {
            return CompletableFuture.failedFuture(e);
        }
        return acquisition.startAsync();
    }

    /**
     * Returns an exclusive lock as a {@link java.util.concurrent.locks.Lock}, without acquiring it.
     *
     * @param path such as {@code /ls/local/job}
     * @return a reentrant, thread-owned view of the lock
     */
    public ReentrantFencedLock asLock(String path) {
        return asLock(path, LockOptions.exclusive());
    }

    /**
     * Returns a lock as a {@link java.util.concurrent.locks.Lock}, without acquiring it.
     * {@link #close()} waits for the threads that hold such locks, but does not interrupt them.
     *
     * @param path such as {@code /ls/local/job}
     * @param options the options for a thread's outermost acquisition
     * @return a reentrant, thread-owned view of the lock
     */
    public ReentrantFencedLock asLock(String path, LockOptions options) {
        return new ReentrantFencedLock(this, lifecycle.holds, cellOf(path), path, options);
    }

    /**
     * Waits for an exclusive {@link Claim} with a random id.
     *
     * @param path such as {@code /ls/local/job}
     * @param ttl the time to live, 1 second to 7 days
     * @return the claim
     * @throws InterruptedException if the thread is interrupted
     */
    public Claim claim(String path, Duration ttl) throws InterruptedException {
        return claim(path, ttl, ClaimOptions.exclusive());
    }

    /**
     * Waits in a lock's queue, and then holds the lock for a time to live.
     *
     * <p>If a call with your own id fails or is interrupted, the lock may still have been granted,
     * so repeat the call or use {@link #release}. A random id is released automatically.
     *
     * @param path such as {@code /ls/local/job}
     * @param ttl the time to live, 1 second to 7 days
     * @param options the id, mode and owner
     * @return the claim
     * @throws InterruptedException if the thread is interrupted
     */
    public Claim claim(String path, Duration ttl, ClaimOptions options)
            throws InterruptedException {
        return tryClaim(path, ttl, ChronoUnit.FOREVER.getDuration(), options).orElseThrow();
    }

    /**
     * Waits for an exclusive {@link Claim} with a random id, for a limited time.
     *
     * @param path such as {@code /ls/local/job}
     * @param ttl the time to live, 1 second to 7 days
     * @param timeout the longest wait; with zero the claim does not join the queue
     * @return the claim, or nothing if the lock is taken
     * @throws InterruptedException if the thread is interrupted
     */
    public Optional<Claim> tryClaim(String path, Duration ttl, Duration timeout)
            throws InterruptedException {
        return tryClaim(path, ttl, timeout, ClaimOptions.exclusive());
    }

    /**
     * Like {@link #claim(String, Duration, ClaimOptions)}, but waits for a limited time. Even the
     * shortest timeout gets a free lock. An empty result always means that the cell reported the
     * lock as taken. If the cell is silent, the call fails at most one connect timeout after the
     * end of the wait, or at the call timeout if the wait is zero.
     *
     * @param path such as {@code /ls/local/job}
     * @param ttl the time to live, 1 second to 7 days
     * @param timeout the longest wait; with zero the claim does not join the queue
     * @param options the id, mode and owner
     * @return the claim, or nothing if the lock is taken
     * @throws InterruptedException if the thread is interrupted
     */
    public Optional<Claim> tryClaim(String path, Duration ttl, Duration timeout,
            ClaimOptions options) throws InterruptedException {
        return Optional.ofNullable(ClaimCall.claim(cellOf(path), path, ttl, timeout, options));
    }

    /**
     * Like {@link #extend(String, String, Duration, long)}, but does not check the token.
     *
     * @param path such as {@code /ls/local/job}
     * @param id the claim's id
     * @param ttl the time to live, 1 second to 7 days
     * @return the claim with its new remaining time
     * @throws InterruptedException if the thread is interrupted
     */
    public Claim extend(String path, String id, Duration ttl) throws InterruptedException {
        return extend(path, id, ttl, 0);
    }

    /**
     * Makes a claim last at least the given time from now. It never shortens a claim or acquires a
     * lock. It fails with {@link ErrorCode#LOCK_LOST} unless the claim holds the lock.
     *
     * @param path such as {@code /ls/local/job}
     * @param id the claim's id
     * @param ttl the time to live, 1 second to 7 days
     * @param token the claim's fencing token, or 0 to accept any
     * @return the claim with its new remaining time
     * @throws InterruptedException if the thread is interrupted
     */
    public Claim extend(String path, String id, Duration ttl, long token)
            throws InterruptedException {
        return new ClaimCall(cellOf(path), path, id).extend(ttl, token);
    }

    /**
     * Ends a claim's hold or wait. It succeeds even if there is no such claim.
     *
     * @param path such as {@code /ls/local/job}
     * @param id the claim's id
     * @return whether the claim existed; it can be false if the client had to repeat the request
     * @throws InterruptedException if the thread is interrupted
     */
    public boolean release(String path, String id) throws InterruptedException {
        return new ClaimCall(cellOf(path), path, id).release();
    }

    /**
     * Asks whether the grant of a sequencer stands at this moment.
     *
     * @param sequencer what {@link FencedLock#sequencer()} returned, in any process
     * @return the grant's fencing token, or nothing if the grant is over
     * @throws InterruptedException if the thread is interrupted
     */
    public OptionalLong checkSequencer(String sequencer) throws InterruptedException {
        String name = Names.cellOfSequencer(sequencer);
        if (name == null) {
            throw new ChubbyException(ErrorCode.INVALID_ARGUMENT,
                    "\"" + Names.cut(sequencer, 100) + "\" is no sequencer");
        }
        Cell cell = cellNamed(name);
        Wire.CheckSequencerReply check =
                cell.ask(Request.check(sequencer), cell.callDeadline()).getCheckSequencer();
        return check.getValid() ? OptionalLong.of(check.getFencingToken()) : OptionalLong.empty();
    }

    /**
     * Names an election. This asks nothing of the cell.
     *
     * @param path its directory
     * @return the election
     */
    public Election election(String path) {
        return new Election(cellOf(path), lifecycle, Names.recipe(path));
    }

    /**
     * Names a group of shards. This asks nothing of the cell.
     *
     * @param path its directory
     * @param count the number of shards, 1 to 1,024, on which all workers must agree
     * @return the group
     */
    public Shards shards(String path, int count) {
        return new Shards(cellOf(path), lifecycle, Names.recipe(path), count,
                LockOptions.exclusive(), null, null);
    }

    /**
     * Names a semaphore. This asks nothing of the cell.
     *
     * @param path its directory
     * @param slots 1 to 256, on which all users must agree unless an operator has resized it
     * @return the semaphore
     */
    public FencedSemaphore semaphore(String path, int slots) {
        return semaphore(path, slots, LockOptions.exclusive());
    }

    /**
     * Names a semaphore whose slots are taken with options.
     *
     * @param path its directory
     * @param slots as in {@link #semaphore(String, int)}
     * @param options the owner and the lock-delay
     * @return the semaphore
     */
    public FencedSemaphore semaphore(String path, int slots, LockOptions options) {
        return new FencedSemaphore(cellOf(path), Names.recipe(path), slots, options);
    }

    /**
     * Lists the holders of a lock, followed by its waiters in their order. A long list is read in
     * pages, between which a waiter can be missed if it gets the lock.
     *
     * @param path the lock; for the directory of a semaphore, the result has its waiters
     * @return the contenders; a missing node has none
     * @throws InterruptedException if the thread is interrupted
     */
    public List<Contender> contenders(String path) throws InterruptedException {
        return Contender.list(cellOf(path), path);
    }

    /**
     * Publishes a member of a service, under the name {@link Keys#nodeName} of its value.
     *
     * @param path the service's directory
     * @param value usually an address; 1 byte to 16 KiB
     * @return the registration; close it to withdraw the member
     * @throws InterruptedException if the thread is interrupted
     */
    public Registration register(String path, String value) throws InterruptedException {
        return register(path, value, Keys.nodeName(value));
    }

    /**
     * Publishes a member of a service, and returns when it is visible. Registrations with the same
     * name and value share one entry. If the name has another value, this waits until it is gone.
     *
     * @param path the service's directory
     * @param value usually an address; 1 byte to 16 KiB
     * @param name the member's name
     * @return the registration; close it to withdraw the member
     * @throws InterruptedException if the thread is interrupted, which ends the wait
     */
    public Registration register(String path, String value, String name)
            throws InterruptedException {
        Registration registration =
                new Registration(cellOf(path), lifecycle, Names.recipe(path), name, value);
        try {
            return registration.begin();
        } catch (ChubbyException e) {
            throw e.about(path);
        }
    }

    /**
     * Lists the members of a service.
     *
     * @param path the service's directory; a missing one has no members
     * @return the value of each member by its name
     * @throws InterruptedException if the thread is interrupted
     */
    public SortedMap<String, String> members(String path) throws InterruptedException {
        Cell cell = cellOf(Names.recipe(path));
        try {
            return new Roster(cell, path).current();
        } catch (ChubbyException e) {
            throw e.about(path);
        }
    }

    /**
     * Reads the members of a service, and follows them from now on.
     *
     * @param path the service's directory, which need not exist yet
     * @return the members; close them to stop following
     * @throws InterruptedException if the thread is interrupted
     */
    public Members watchMembers(String path) throws InterruptedException {
        Cell cell = cellOf(Names.recipe(path));
        try {
            return new Members(cell, path);
        } catch (ChubbyException e) {
            throw e.about(path);
        }
    }

    /**
     * Applies all changes atomically if all guards hold, and otherwise none. If a guard does not
     * hold, it fails with {@link ErrorCode#GUARD_FAILED}; see {@link ChubbyException#failedOp}.
     *
     * @param ops the guards and then the changes, in one cell; at most 64, with 768 KiB in total
     * @return the cell's new revision. That is the generation of the written files if at most one
     *     node was created. Each further new node advances the revision, so get the generations
     *     from {@link #read} after a transaction that creates several.
     * @throws InterruptedException if the thread is interrupted
     */
    public long multi(Op... ops) throws InterruptedException {
        List<Wire.MultiOp.Builder> requests = Op.requestsOf(List.of(ops));
        Cell cell = cellOf(ops[0].path());
        // The cell would take "local" to mean itself, so it cannot check this.
        if (List.of(ops).stream().anyMatch(op -> cellOf(op.path()) != cell)) {
            throw new ChubbyException(ErrorCode.WRONG_CELL,
                    "all paths of a transaction must be in one cell");
        }
        Deadline deadline = cell.callDeadline();
        try {
            return cell.inSession(session -> session.deletions.multi(requests, null, deadline));
        } catch (ChubbyException e) {
            throw e.about(ops[e.failedOp().orElse(0)].path());
        }
    }

    /**
     * Reads a file.
     *
     * @param path the file
     * @return its newest contents, or nothing if there is no such file
     * @throws InterruptedException if the thread is interrupted
     */
    public Optional<Contents> read(String path) throws InterruptedException {
        Cell cell = cellOf(path);
        return Nodes.read(cell, path, cell.callDeadline());
    }

    /**
     * Makes a file, or fails with {@link ErrorCode#EXISTS}.
     *
     * @param path the file
     * @param contents at most 256 KiB
     * @return its generation
     * @throws InterruptedException if the thread is interrupted
     */
    public long create(String path, byte[] contents) throws InterruptedException {
        Cell cell = cellOf(path);
        return Nodes.create(cell::ask, path, Nodes.contents(contents), cell.callDeadline());
    }

    /**
     * Replaces the contents of a file, or makes it.
     *
     * @param path the file
     * @param contents at most 256 KiB
     * @return its new generation
     * @throws InterruptedException if the thread is interrupted
     */
    public long write(String path, byte[] contents) throws InterruptedException {
        Cell cell = cellOf(path);
        return Nodes.write(cell::ask, path, Nodes.contents(contents), cell.callDeadline());
    }

    /**
     * Replaces the contents of a file, or fails with {@link ErrorCode#GENERATION_MISMATCH} if
     * somebody has written it meanwhile.
     *
     * @param path the file
     * @param contents at most 256 KiB
     * @param generation that of the last read or write
     * @return its new generation
     * @throws InterruptedException if the thread is interrupted
     */
    public long write(String path, byte[] contents, long generation) throws InterruptedException {
        Cell cell = cellOf(path);
        return Nodes.compareAndWrite(cell::ask, path, Nodes.contents(contents), generation,
                cell.callDeadline());
    }

    /**
     * Lists a directory. A listing of more than 512 nodes is no snapshot.
     *
     * @param path the directory
     * @return the names of its children, in the order of their bytes
     * @throws InterruptedException if the thread is interrupted
     */
    public List<String> list(String path) throws InterruptedException {
        Cell cell = cellOf(path);
        Deadline deadline = cell.callDeadline();
        return cell.inSession(session -> Nodes.list(session, path, deadline)).stream()
                .map(Wire.DirEntry::getName).toList();
    }

    /**
     * Deletes a file or an empty directory. It fails with {@link ErrorCode#LOCK_HELD} if another
     * client holds the node's lock.
     *
     * <p>If any thread of this client holds the lock, the lock is marked as lost before the request
     * is sent, and a warning is logged. To clean up lock nodes, use {@link LockOptions#ephemeral()}
     * or {@link #deleteIfUnused}.
     *
     * @param path the node
     * @return false if there was none
     * @throws InterruptedException if the thread is interrupted
     */
    public boolean delete(String path) throws InterruptedException {
        Cell cell = cellOf(path);
        Deadline deadline = cell.callDeadline();
        return cell.inSession(session -> session.deletions.delete(path, null, deadline));
    }

    /**
     * Deletes a lock's node only if it is unused, so no holder loses its lock. An unused node is an
     * empty persistent file that has its directory's ACL, belongs to no recipe, and has no holder,
     * waiter, lock-delay or open handle. After a failover, older nodes count as used until all
     * older sessions have ended.
     *
     * <p>A cell below data format 8 deletes nothing, and the call fails with
     * {@link ErrorCode#UNIMPLEMENTED}.
     *
     * @param path the node
     * @return true if the node was deleted; false if it is in use or does not exist
     * @throws InterruptedException if the thread is interrupted
     */
    public boolean deleteIfUnused(String path) throws InterruptedException {
        Cell cell = cellOf(path);
        Deadline deadline = cell.callDeadline();
        return cell.inSession(session -> session.deletions.deleteIfUnused(path, deadline));
    }

    /**
     * Watches a node and its children from now on. Read it afterwards, so that nothing is missed.
     *
     * @param path the node, which need not exist yet
     * @return the watch
     * @throws InterruptedException if the thread is interrupted
     */
    public Watch watch(String path) throws InterruptedException {
        return new Watch(cellOf(path), path);
    }

    /**
     * Does the first step of {@link #close()} without waiting: it asks the work of leaders and
     * shards to stop, ends all candidacies, and withdraws all registrations. No such work starts
     * afterwards. All other calls stay usable, and other locks stay held.
     */
    public void stopWork() {
        lifecycle.stopJobs();
    }

    /**
     * Shuts the client down gracefully. It asks the work of {@link Election#lead} and
     * {@link Shards#run} to stop, and waits for it; the client stays usable meanwhile. It then
     * releases all other locks, which count as lost, and ends all calls with
     * {@link ErrorCode#CLOSED}. It waits five seconds at most for the cell, and as long for the
     * client's threads.
     *
     * <p>If work is still running after the {@linkplain Builder#stopTimeout stop timeout}, the
     * remaining locks are marked as lost but not released. They expire with the session's lease.
     *
     * <p>When the work itself calls this method, it returns immediately, and the shutdown completes
     * in the background.
     */
    @Override
    public void close() {
        boolean isFirst = lifecycle.beginClose();
        if (lifecycle.isCalledFromJob()) {
            if (isFirst) {
                threads.run(this::finishClose);
            }
        } else if (isFirst) {
            finishClose();
        } else {
            // A shutdown hook must not let the JVM exit while another thread is still closing.
            Lifecycle.await(sessionsEnded, Deadline.NEVER);
        }
    }

    private void finishClose() {
        try {
            List<FencedLock> inUse = lifecycle.awaitJobs();
            synchronized (cells) {
                isClosed = true;
            }
            Deadline deadline = Deadline.after(CLOSE_TIME);
            List<Cell> all = cells.values().stream().distinct().toList();
            threads.owner.call(() -> all.stream()
                    .map(inUse.isEmpty() ? Cell::beginClose : Cell::beginAbandon).toList())
                    .forEach(step -> Lifecycle.await(step, deadline));
            all.forEach(cell -> cell.run(cell::finishClose));
            inUse.forEach(lock -> Threads.LOG.log(WARNING, "the work on " + lock + " did not stop "
                    + "in time, so the client's locks are left to expire: check isActive() more "
                    + "often, or raise stopTimeout"));
        } finally {
            sessionsEnded.complete(null);
        }
        threads.close(Deadline.after(CLOSE_TIME));
    }
}
