package chubby.spring;

import chubby.ChubbyClient;
import chubby.ChubbyException;
import chubby.ErrorCode;
import chubby.FencedLock;
import chubby.Keys;
import chubby.LockOptions;
import chubby.ReentrantFencedLock;
import java.time.Duration;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.Lock;
import org.springframework.integration.support.locks.ExpirableLockRegistry;
import org.springframework.integration.support.locks.RenewableLockRegistry;
import org.springframework.integration.util.CheckedCallable;
import org.springframework.integration.util.CheckedRunnable;
import org.springframework.scheduling.TaskScheduler;
import org.springframework.util.Assert;

/**
 * A replacement for {@code RedisLockRegistry} that uses ephemeral locks. Any string is a valid key,
 * and a key that is not locked uses no memory in the application and no node in the cell.
 *
 * <p>The locks behave like {@link ReentrantFencedLock}, but throw Spring's usual exceptions:
 * {@code CannotAcquireLockException} if locking fails, {@link IllegalStateException} if the wrong
 * thread unlocks, and {@link java.util.ConcurrentModificationException} from the last
 * {@code unlock()} of a lost lock.
 */
// The class is not final, so that Spring can create proxies for it.
public class ChubbyLockRegistry implements ExpirableLockRegistry, RenewableLockRegistry {
    private final ChubbyClient client;
    private final String directory;
    private final LockOptions options;

    /**
     * Creates a registry of exclusive locks, without contacting the cell.
     *
     * @param client the client, which the registry does not close
     * @param directory the directory of the locks, such as {@code /ls/local/orders}
     */
    public ChubbyLockRegistry(ChubbyClient client, String directory) {
        this(client, directory, LockOptions.exclusive());
    }

    /**
     * Creates a registry with other lock options, such as a lock-delay.
     *
     * @param client the client, which the registry does not close
     * @param directory the directory of the locks, with at most 768 bytes after the cell's name
     * @param options the options; the locks are always ephemeral
     */
    public ChubbyLockRegistry(ChubbyClient client, String directory, LockOptions options) {
        this.client = client;
        this.directory = directory;
        this.options = options.ephemeral();
        try {
            client.asLock(directory);
            client.asLock(directory + "/" + "x".repeat(Keys.NAME_MAX_BYTES));
        } catch (ChubbyException e) {
            if (e.code() != ErrorCode.INVALID_PATH) {
                throw e;
            }
            throw new IllegalArgumentException("invalid lock directory \"" + directory
                    + "\": use a path such as /ls/local/orders, without a trailing slash and with"
                    + " at most 768 bytes after the cell's name");
        }
    }

    private ReentrantFencedLock view(Object key) {
        Assert.isInstanceOf(String.class, key, "a lock key must be a String");
        return client.asLock(directory + "/" + Keys.nodeName((String) key), options);
    }

    /** Returns the lock for a string key. All results for one key are interchangeable. */
    @Override
    public Lock obtain(Object key) {
        return RegistryLock.of(view(key));
    }

    /**
     * Returns the current thread's grant, for fencing or to detect a loss. Do not close it.
     *
     * @param key a key that the current thread has locked
     * @return the grant, even if it has been lost
     * @throws IllegalMonitorStateException if the current thread has not locked the key
     */
    public FencedLock fencedLock(Object key) {
        return view(key).fencedLock();
    }

    /** Has no effect, because the registry does not keep unused locks. */
    @Override
    public void expireUnusedOlderThan(long age) {
    }

    /** Has no effect, because the client renews the lease of all its locks. */
    @Override
    public void setRenewalTaskScheduler(TaskScheduler scheduler) {
    }

    /** Throws {@link IllegalStateException} unless some thread of the client holds the lock. */
    @Override
    public void renewLock(Object key) {
        ReentrantFencedLock lock = view(key);
        Assert.state(lock.isHeldByAnyThread(), () -> lock + " is not locked, or has been lost");
    }

    /**
     * The form of {@link #renewLock(Object)} that Spring Integration 7 adds.
     *
     * @param key the lock's key
     * @param timeToLive ignored, because the session's lease replaces it
     */
    public void renewLock(Object key, Duration timeToLive) {
        renewLock(key);
    }

    // In Spring Integration 7, the interfaces are generic and this class implements their raw
    // types. Without these overrides, callers would lose the result and exception types.

    @Override
    public <E extends Throwable> void executeLocked(Object key, CheckedRunnable<E> work)
            throws E, InterruptedException {
        ExpirableLockRegistry.super.executeLocked(key, work);
    }

    @Override
    public <T, E extends Throwable> T executeLocked(Object key, CheckedCallable<T, E> work)
            throws E, InterruptedException {
        return ExpirableLockRegistry.super.executeLocked(key, work);
    }

    @Override
    public <E extends Throwable> void executeLocked(Object key, Duration wait,
            CheckedRunnable<E> work) throws E, InterruptedException, TimeoutException {
        ExpirableLockRegistry.super.executeLocked(key, wait, work);
    }

    @Override
    public <T, E extends Throwable> T executeLocked(Object key, Duration wait,
            CheckedCallable<T, E> work) throws E, InterruptedException, TimeoutException {
        return ExpirableLockRegistry.super.executeLocked(key, wait, work);
    }
}
