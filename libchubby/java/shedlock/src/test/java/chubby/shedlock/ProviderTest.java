package chubby.shedlock;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import chubby.ChubbyClient;
import chubby.testing.DevCell;
import java.time.Clock;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneOffset;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.Stream;
import net.javacrumbs.shedlock.core.ClockProvider;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.SimpleLock;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;

/** ShedLock's rules, by a clock that the test sets. */
class ProviderTest {
    private static final Duration MOST = Duration.ofSeconds(100);
    private static final Duration LEAST = Duration.ofSeconds(10);

    @AutoClose
    private static final DevCell CELL = DevCell.start();

    @AutoClose
    private final ChubbyClient client = CELL.client().connectTimeout(MOST).build();
    private final ChubbyLockProvider provider = new ChubbyLockProvider(client);

    private static void setClock(int second) {
        ClockProvider.setClock(Clock.fixed(Instant.ofEpochSecond(second), ZoneOffset.UTC));
    }

    private Optional<SimpleLock> lock(String name, int dueSecond, int nowSecond) {
        setClock(nowSecond);
        return provider.lock(
                new LockConfiguration(Instant.ofEpochSecond(dueSecond), name, MOST, LEAST));
    }

    @Test
    void aLockLastsAtLeastAndAtMost() {
        String name = "../a job/ä";
        lock(name, 0, 0).orElseThrow().unlock();
        assertFalse(lock(name, 9, 9).isPresent());
        SimpleLock hanging = lock(name, 10, 10).orElseThrow();
        assertFalse(lock(name, 109, 109).isPresent());
        assertTrue(lock(name, 110, 110).isPresent());
        hanging.unlock();
        assertFalse(lock(name, 150, 150).isPresent());
    }

    @Test
    void aDelayedAttemptDoesNotRunTheJobAgain() {
        lock("delayed", 0, 0).orElseThrow().unlock();
        assertFalse(lock("delayed", 1, 20).isPresent());
        assertFalse(lock("delayed", 30, 130).isPresent());
    }

    @Test
    void onlyALockThatLastsIsExtended() {
        SimpleLock first = lock("long", 0, 0).orElseThrow();
        setClock(90);
        SimpleLock longer = first.extend(MOST, LEAST).orElseThrow();
        assertFalse(lock("long", 189, 189).isPresent());
        setClock(190);
        assertFalse(longer.extend(MOST, LEAST).isPresent());
    }

    @Test
    void oneOfManyGetsTheLock() throws Exception {
        ExecutorService threads = Executors.newCachedThreadPool();
        for (int second : List.of(0, 200)) {
            Callable<Boolean> attempt = () -> lock("raced", second, second).isPresent();
            int winners = 0;
            for (Future<Boolean> won : threads.invokeAll(
                    Stream.generate(() -> attempt).limit(16).toList())) {
                winners += won.get() ? 1 : 0;
            }
            assertEquals(1, winners);
        }
        threads.shutdown();
    }
}
