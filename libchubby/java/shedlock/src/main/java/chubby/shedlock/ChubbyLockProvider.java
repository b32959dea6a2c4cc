package chubby.shedlock;

import chubby.ChubbyClient;
import chubby.ChubbyException;
import chubby.Contents;
import chubby.ErrorCode;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.time.format.DateTimeParseException;
import java.util.Objects;
import java.util.Optional;
import net.javacrumbs.shedlock.core.AbstractSimpleLock;
import net.javacrumbs.shedlock.core.ClockProvider;
import net.javacrumbs.shedlock.core.ExtensibleLockProvider;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.support.LockException;
import net.javacrumbs.shedlock.support.Utils;

/**
 * Keeps the locks of ShedLock in a cell. Each is a file with the time until which it is taken, and
 * is changed only by a write with a generation.
 *
 * <p>So ShedLock's own rules hold: a lock lasts at least {@code lockAtLeastFor} and at most
 * {@code lockAtMostFor} by the clocks of the programs, whatever becomes of their sessions. Such a
 * lock has no fence. A job that needs one takes a {@link chubby.FencedLock} as well.
 */
public final class ChubbyLockProvider implements ExtensibleLockProvider {
    private final ChubbyClient client;
    private final String directory;

    /**
     * Keeps the locks in {@code /ls/local/shedlock}.
     *
     * @param client stays the caller's, who closes it
     */
    public ChubbyLockProvider(ChubbyClient client) {
        this(client, "/ls/local/shedlock");
    }

    /**
     * Keeps the locks in another directory.
     *
     * @param client stays the caller's, who closes it
     * @param directory is made if it is missing
     */
    public ChubbyLockProvider(ChubbyClient client, String directory) {
        this.client = Objects.requireNonNull(client);
        this.directory = Objects.requireNonNull(directory);
    }

    @Override
    public Optional<SimpleLock> lock(LockConfiguration wanted) {
        String name = URLEncoder.encode(wanted.getName(), StandardCharsets.UTF_8);
        String path = directory + "/" + name.replaceFirst("^\\.", "%2E");
        // A failover may delay this call until another program has run the job and released the
        // lock. So the lock must have been free when the job was due, and not only now.
        Instant due = wanted.getLockAtMostUntil().minus(wanted.getLockAtMostFor());
        try {
            Optional<Contents> file = client.read(path);
            if (file.isPresent() && takenUntil(path, file.get()).isAfter(due)) {
                return Optional.empty();
            }
            return take(path, file.map(Contents::generation).orElse(0L), wanted);
        } catch (ChubbyException e) {
            throw new LockException("cannot read the lock " + path + ": " + e.getMessage(), e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return Optional.empty();
        }
    }

    private static Instant takenUntil(String path, Contents file) {
        try {
            return Instant.parse(file.text().split("\n", 2)[0]);
        } catch (DateTimeParseException e) {
            throw new LockException(path + " is no lock of ShedLock: remove it, or give the "
                    + "provider another directory", e);
        }
    }

    private Optional<SimpleLock> take(String path, long generation, LockConfiguration wanted) {
        long written = write(path, generation, wanted.getLockAtMostUntil());
        return written != 0 && wanted.getLockAtMostUntil().isAfter(ClockProvider.now())
                ? Optional.of(new Taken(path, written, wanted)) : Optional.empty();
    }

    /** Returns the new generation, or 0 if somebody else has changed the file. */
    private long write(String path, long generation, Instant until) {
        byte[] text = (until + "\n" + Utils.getHostname() + "\n").getBytes(StandardCharsets.UTF_8);
        // A job that was interrupted must release its lock too.
        boolean wasInterrupted = Thread.interrupted();
        try {
            return generation == 0 ? client.create(path, text)
                    : client.write(path, text, generation);
        } catch (ChubbyException e) {
            if (e.code() == ErrorCode.EXISTS || e.code() == ErrorCode.GENERATION_MISMATCH
                    || e.code() == ErrorCode.NOT_FOUND) {
                return 0;
            }
            throw new LockException("cannot write the lock " + path + ": " + e.getMessage(), e);
        } catch (InterruptedException e) {
            wasInterrupted = true;
            throw new LockException("interrupted while writing the lock " + path, e);
        } finally {
            if (wasInterrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }

    private final class Taken extends AbstractSimpleLock {
        private final String path;
        private final long generation;

        Taken(String path, long generation, LockConfiguration configuration) {
            super(configuration);
            this.path = path;
            this.generation = generation;
        }

        @Override
        protected void doUnlock() {
            write(path, generation, lockConfiguration.getUnlockTime());
        }

        @Override
        protected Optional<SimpleLock> doExtend(LockConfiguration longer) {
            return lockConfiguration.getLockAtMostUntil().isAfter(ClockProvider.now())
                    ? take(path, generation, longer) : Optional.empty();
        }
    }
}
