package chubby.shedlock;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import chubby.ChubbyClient;
import chubby.testing.DevCell;
import java.time.Clock;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.time.ZoneOffset;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicBoolean;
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

    /** The clock advances to {@code endMs} during the call, and {@code meanwhile} runs then. */
    private boolean locksSlowly(String name, Duration most, long beginMs, long endMs,
            Runnable meanwhile) {
        Instant begin = Instant.ofEpochMilli(beginMs);
        AtomicBoolean hasBegun = new AtomicBoolean();
        InstantSource source = () -> {
            if (!hasBegun.getAndSet(true)) {
                return begin;
            }
            ClockProvider.setClock(Clock.fixed(Instant.ofEpochMilli(endMs), ZoneOffset.UTC));
            meanwhile.run();
            return ClockProvider.now();
        };
        ClockProvider.setClock(source.withZone(ZoneOffset.UTC));
        return provider.lock(new LockConfiguration(begin, name, most, Duration.ZERO)).isPresent();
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
        assertFalse(locksSlowly("delayed", MOST, 1_000, 20_000, () -> { }));
        assertFalse(locksSlowly("delayed", MOST, 30_000, 130_000, () -> { }));
    }

    @Test
    void aLockShorterThanTheCallIsGrantedUnlessAnotherHasTakenIt() {
        Duration most = Duration.ofMillis(1);
        assertTrue(locksSlowly("brief", most, 0, 10, () -> { }));
        assertFalse(locksSlowly("brief", most, 990, 1_000,
                () -> lock("brief", 1, 1).orElseThrow()));
    }

    @Test
    void anOldConfigurationGetsAFreeLockForItsFullDurations() {
        lock("reused", 0, 0).orElseThrow().unlock();
        assertFalse(lock("reused", 0, 9).isPresent());
        lock("reused", 0, 20).orElseThrow().unlock();
        assertFalse(lock("reused", 29, 29).isPresent());
        assertTrue(lock("reused", 0, 500).isPresent());
        assertFalse(lock("reused", 599, 599).isPresent());
        assertTrue(lock("reused", 0, 600).isPresent());
    }

    @Test
    void aConfigurationDatedInTheFutureDoesNotGetAHeldLock() {
        assertTrue(lock("future", 0, 0).isPresent());
        assertFalse(lock("future", 500, 1).isPresent());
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
