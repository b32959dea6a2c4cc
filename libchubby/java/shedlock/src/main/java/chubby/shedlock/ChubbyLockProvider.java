package chubby.shedlock;

import chubby.ChubbyClient;
import chubby.ChubbyException;
import chubby.Contents;
import chubby.ErrorCode;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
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
 *
 * <p>Both durations count from the call of {@link #lock}, so a configuration can be reused.
 */
public final class ChubbyLockProvider implements ExtensibleLockProvider {
    /** An attempt that takes longer was delayed, for example by a failover. */
    private static final Duration PROMPT_ATTEMPT = Duration.ofSeconds(1);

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
        // lock. So the lock must have been free when the call began, and not only when it is read.
        Instant began = ClockProvider.now();
        LockConfiguration attempt = new LockConfiguration(began, wanted.getName(),
                wanted.getLockAtMostFor(), wanted.getLockAtLeastFor());
        try {
            Optional<Contents> file = client.read(path);
            if (file.isPresent() && takenUntil(path, file.get()).isAfter(began)) {
                return Optional.empty();
            }
            long written = write(path, generationOf(file), attempt.getLockAtMostUntil());
            return written != 0 && (isUnexpired(attempt) || isJustTaken(path, written, began))
                    ? Optional.of(new Taken(path, written, attempt)) : Optional.empty();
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

    private static long generationOf(Optional<Contents> file) {
        return file.map(Contents::generation).orElse(0L);
    }

    private static boolean isUnexpired(LockConfiguration configuration) {
        return configuration.getLockAtMostUntil().isAfter(ClockProvider.now());
    }

    /**
     * A lock that is shorter than a round trip always expires before it is returned. ShedLock
     * expects it to be granted anyway, so it is, provided that nobody else has taken it since.
     */
    private boolean isJustTaken(String path, long generation, Instant began)
            throws InterruptedException {
        return generationOf(client.read(path)) == generation
                && began.plus(PROMPT_ATTEMPT).isAfter(ClockProvider.now());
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
            long written = isUnexpired(lockConfiguration)
                    ? write(path, generation, longer.getLockAtMostUntil()) : 0;
            return written != 0 && isUnexpired(longer)
                    ? Optional.of(new Taken(path, written, longer)) : Optional.empty();
        }
    }
}
