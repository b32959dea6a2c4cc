package chubby;

import static java.lang.System.Logger.Level.WARNING;

import java.time.Duration;
import java.util.concurrent.ThreadLocalRandom;

/**
 * A group of workers that divide shards among themselves, in the nodes that {@code chubby shards}
 * and the other clients use. It is immutable.
 *
 * <pre>{@code
 * client.shards("/ls/local/orders", 64).run(shard -> {
 *     while (shard.isActive()) {
 *         process(shard.number(), shard.lock());
 *     }
 * });
 * }</pre>
 */
public final class Shards {
    static final int MAX_COUNT = 1024;
    static final int RETRY_MS = 1000;

    private static final int NAME_MAX_BYTES = 100;

    final Cell cell;
    final Lifecycle lifecycle;
    final String path;
    final int count;
    final LockOptions options;

    private final String name;
    private final String address;

    /** The work on one shard. */
    @FunctionalInterface
    public interface Work {
        /**
         * Works on a shard, in a thread of its own, until that is interrupted or
         * {@link Shard#isActive()} is false. If it ends earlier, the shard is released, and the
         * work begins again after a pause that grows from 1 to 32 seconds.
         *
         * @param shard the shard
         * @throws Exception if the work fails; that is logged. If it keeps failing on most shards,
         *     the worker leaves them to healthy workers for 30 seconds to 8 minutes
         */
        void run(Shard shard) throws Exception;
    }

    Shards(Cell cell, Lifecycle lifecycle, String path, int count, LockOptions options, String name,
            String address) {
        if (count < 1 || count > MAX_COUNT) {
            throw new ChubbyException(ErrorCode.INVALID_ARGUMENT, "want 1 to 1024 shards, not "
                    + count + ": let each shard have more keys, or make several groups");
        }
        this.cell = cell;
        this.lifecycle = lifecycle;
        this.path = path;
        this.count = count;
        this.options = options;
        this.name = name;
        this.address = address;
    }

    /**
     * Gives the worker a name. By default it is {@code HOST-PID-RANDOM}.
     *
     * @param workerName a name that a file can have; a worker waits while another one has it
     * @return the changed group
     */
    public Shards withName(String workerName) {
        if (!Names.isComponent(workerName) || Names.size(workerName) > NAME_MAX_BYTES) {
            throw new ChubbyException(ErrorCode.INVALID_ARGUMENT, "a worker's name must have 1 to "
                    + NAME_MAX_BYTES + " bytes, without \"/\" and control characters");
        }
        return new Shards(cell, lifecycle, path, count, options, workerName, address);
    }

    /**
     * Sets what {@code chubby shard-of} tells of the holder. By default it is the worker's name.
     *
     * @param workerAddress at most 256 bytes
     * @return the changed group
     */
    public Shards withAddress(String workerAddress) {
        return new Shards(cell, lifecycle, path, count, options, name,
                Names.text("an address", workerAddress, Names.OWNER_MAX_BYTES));
    }

    /**
     * Sets how long the shards of a dead worker rest.
     *
     * @param delay 0 to 60 seconds; the default is 15
     * @return the changed group
     */
    public Shards withLockDelay(Duration delay) {
        return new Shards(cell, lifecycle, path, count, options.withLockDelay(delay), name,
                address);
    }

    /**
     * Tells to which shard a key belongs. All clients agree on that.
     *
     * @param key any bytes; others use UTF-8 for text
     * @return the number of the shard, from 0
     */
    public int shardOf(byte[] key) {
        return (int) Long.remainderUnsigned(Assignment.hash(key), count);
    }

    /**
     * Works in the group until this thread is interrupted. After a lost session it joins again.
     * However it ends, all work has returned before. After a member has crashed, a new worker waits
     * for up to its lease plus its lock-delay before it joins.
     *
     * @param work is called for each shard that this worker gets
     * @throws InterruptedException when the worker has left the group
     * @throws ChubbyException if the group refuses this worker, or the client is closed
     */
    public void run(Work work) throws InterruptedException {
        // Containers share host names and numbers of processes, so a random part follows them.
        String own = name != null ? name : String.format("%s-%s-%08x",
                Host.NAME.replaceAll("[^!-.0-~]", "_"), Host.PID,
                ThreadLocalRandom.current().nextInt());
        boolean wasAnswered = false;
        ShardHealth health = new ShardHealth(this, own);
        while (true) {
            Membership membership =
                    new Membership(this, own, address != null ? address : own, health);
            try {
                membership.run(work);
                wasAnswered = true;
                continue;
            } catch (ChubbyException e) {
                if (lifecycle.isClosing()) {
                    throw Cell.closed();
                }
                // Until the cell has answered once, the settings may be wrong. Later, others may
                // still be stopping after the file with the number was removed.
                boolean waitsForOthers = wasAnswered && e.code() == ErrorCode.LOCK_HELD;
                wasAnswered |= membership.wasAnswered();
                if (!waitsForOthers && (!wasAnswered || membership.isRefused || !mayRetry(e))) {
                    throw e;
                }
                warn(e.getMessage() + "; joining again", null);
            }
            Thread.sleep(RETRY_MS);
        }
    }

    static boolean mayRetry(ChubbyException failure) {
        return switch (failure.code()) {
            case BUSY, CANCELLED, NODE_DELETED, LOCK_LOST, OUTCOME_UNKNOWN, RESOURCE_EXHAUSTED,
                    SESSION_EXPIRED, UNAVAILABLE -> true;
            default -> false;
        };
    }

    void warn(String message, Throwable cause) {
        Threads.LOG.log(WARNING, "shards " + path + ": " + message, cause);
    }
}
