package chubby.shedlock;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import chubby.ChubbyClient;
import chubby.testing.DevCell;
import java.time.Clock;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneOffset;
import java.util.Optional;
import java.util.UUID;
import net.javacrumbs.shedlock.core.ClockProvider;
import net.javacrumbs.shedlock.core.ExtensibleLockProvider;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.test.support.AbstractExtensibleLockProviderIntegrationTest;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;

/**
 * Runs ShedLock's own tests for lock providers.
 *
 * <p>They use locks that would expire too early on a busy machine. ShedLock's clock therefore
 * stands still, except where a test waits for an expiry: in {@code sleepFor}, before it asserts
 * that a lock is free, and after a refused attempt.
 */
class ContractTest extends AbstractExtensibleLockProviderIntegrationTest {
    @AutoClose
    private static final DevCell CELL = DevCell.start();

    @AutoClose
    private final ChubbyClient client = CELL.client().connectTimeout(Duration.ofMinutes(2)).build();
    private final String directory = "/ls/local/" + UUID.randomUUID();
    private final ChubbyLockProvider provider = new ChubbyLockProvider(client, directory);

    private static void stopClockAt(Instant time) {
        ClockProvider.setClock(Clock.fixed(time, ZoneOffset.UTC));
    }

    @BeforeEach
    void connect() throws InterruptedException {
        client.list("/ls/local");
        stopClockAt(Instant.now());
    }

    @Override
    protected ExtensibleLockProvider getLockProvider() {
        return configuration -> {
            Optional<SimpleLock> lock = provider.lock(configuration);
            if (lock.isEmpty()) {
                ClockProvider.setClock(Clock.systemUTC());
            }
            return lock;
        };
    }

    @Override
    protected void sleepFor(Duration duration) {
        Instant end = ClockProvider.now().plus(duration);
        super.sleepFor(duration);
        stopClockAt(end);
    }

    @Override
    protected void assertLocked(String name) {
        assertTrue(isLocked(name));
    }

    @Override
    protected void assertUnlocked(String name) {
        stopClockAt(Instant.now());
        assertFalse(isLocked(name));
    }

    private boolean isLocked(String name) {
        String expiry = assertDoesNotThrow(() -> client.read(directory + "/" + name)).orElseThrow()
                .text().split("\n")[0];
        return Instant.parse(expiry).isAfter(ClockProvider.now());
    }
}
