package chubby.spring;

import static chubby.spring.Support.HANG;
import static chubby.spring.Support.spawn;
import static chubby.spring.Support.waitFor;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import chubby.ChubbyClient;
import chubby.Keys;
import chubby.LockOptions;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.ConcurrentModificationException;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.Lock;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.springframework.dao.CannotAcquireLockException;
import org.springframework.integration.leader.DefaultCandidate;
import org.springframework.integration.support.leader.LockRegistryLeaderInitiator;
import org.springframework.integration.support.locks.DistributedLock;

/** The registry keeps the contract that users of RedisLockRegistry rely on. */
@Timeout(120)
class RegistryTest {
    private static final LockOptions NO_DELAY =
            LockOptions.exclusive().withLockDelay(Duration.ZERO);
    @AutoClose
    private static final ChubbyClient CLIENT = Support.connect();
    @AutoClose
    private static final ChubbyClient OTHER = Support.connect();

    private final String directory = "/ls/local/" + UUID.randomUUID();
    private final ChubbyLockRegistry locks = new ChubbyLockRegistry(CLIENT, directory, NO_DELAY);
    private final ChubbyLockRegistry rival = new ChubbyLockRegistry(OTHER, directory, NO_DELAY);

    @Test
    void locksOfOneKeyAreInterchangeable() throws Exception {
        locks.obtain("a").lock();
        locks.expireUnusedOlderThan(0);
        assertTrue(locks.obtain("a").tryLock());
        assertEquals(locks.obtain("a"), locks.obtain("a"));
        assertEquals(locks.obtain("a").hashCode(), locks.obtain("a").hashCode());
        assertNotEquals(locks.obtain("a"), locks.obtain("b"));
        locks.obtain("a").unlock();
        assertFalse(rival.obtain("a").tryLock());
        spawn(() -> {
            locks.renewLock("a");
            assertFalse(locks.obtain("a").tryLock());
            return assertThrows(IllegalStateException.class, locks.obtain("a")::unlock);
        }).get();
        locks.obtain("a").unlock();
        assertThrows(IllegalStateException.class, locks.obtain("a")::unlock);
        assertThrows(IllegalStateException.class, () -> locks.renewLock("a"));
        waitFor(() -> CLIENT.list(directory).isEmpty());
    }

    @Test
    void aTimeToLiveIsIgnored() throws Exception {
        DistributedLock lock = locks.obtain("a");
        lock.lock(Duration.ZERO);
        locks.renewLock("a", Duration.ZERO);
        assertFalse(rival.obtain("a").tryLock(Duration.ofMillis(100), HANG));
        assertTrue(lock.tryLock(Duration.ZERO, Duration.ZERO));
        lock.unlock();
        lock.unlock();
        assertThrows(IllegalStateException.class, () -> locks.renewLock("a", HANG));
    }

    @Test
    void everyStringIsADistinctKey() throws Exception {
        String huge = "k".repeat(1_000_000);
        List<String> keys = new ArrayList<>(List.of("", ".", "..", "...", "%", "%.", "/", "%2F",
                "a", "A", "a/", "a/b", "../a", " ", "\0", "\n", "\u007f", "\u0085", "\u00e9",
                "e\u0301", "\u2028\u202e\ufeff\uffff", "?", "\ufffd", "\ud800", "\udc00", "%uD800",
                huge + "?", huge + "\ud800", huge, Keys.nodeName(huge)));
        for (String unit : List.of("x", "/", "\u9375", "\ud83d\udd12")) {
            for (int count : List.of(63, 64, 85, 86, 255, 256)) {
                keys.add(unit.repeat(count));
            }
        }
        keys.forEach(key -> assertTrue(locks.obtain(key).tryLock()));
        assertEquals(keys.size(), CLIENT.list(directory).size());
        keys.forEach(key -> assertFalse(rival.obtain(key).tryLock()));
        keys.forEach(key -> locks.obtain(key).unlock());
        waitFor(() -> CLIENT.list(directory).isEmpty());
    }

    @Test
    void nodeNamesAreStable() {
        assertEquals("a:\u00e9%2F%25%20%85%uD800", Keys.nodeName("a:\u00e9/% \u0085\ud800"));
        assertEquals("%", Keys.nodeName(""));
        assertEquals("x".repeat(255), Keys.nodeName("x".repeat(255)));
        assertEquals("x".repeat(40)
                + "%%85E62ACD750C4EB56B7B6A1D66DCA5BFAAC5F062608A1A893410D0288936C09A",
                Keys.nodeName("x".repeat(256)));
    }

    @Test
    void invalidArgumentsAreRejected() {
        assertThrows(IllegalArgumentException.class, () -> locks.obtain(42));
        assertThrows(IllegalArgumentException.class, () -> locks.obtain(null));
        String longest = "/ls/local" + "/d".repeat(384);
        new ChubbyLockRegistry(CLIENT, longest).obtain("x".repeat(255));
        for (String bad : List.of("", "orders", "/ls", "/ls/local/a/", longest + "d")) {
            assertThrows(IllegalArgumentException.class, () -> new ChubbyLockRegistry(CLIENT, bad));
        }
    }

    @Test
    void executeLockedPassesOnResultsAndFailures() throws Exception {
        assertThrows(IOException.class, () -> locks.executeLocked("a", () -> {
            assertThrows(TimeoutException.class,
                    () -> rival.executeLocked("a", Duration.ZERO, () -> 0));
            throw new IOException();
        }));
        assertEquals("done", rival.executeLocked("a", HANG, () -> "done"));
        Thread.currentThread().interrupt();
        assertThrows(InterruptedException.class, () -> locks.executeLocked("a", () -> 0));
    }

    @Test
    void aLossIsReported() throws Exception {
        Lock lock = locks.obtain("a");
        lock.lock();
        Support.tool("revoke", "--yes", directory + "/a");
        waitFor(() -> !locks.fencedLock("a").isHeld());
        assertThrows(CannotAcquireLockException.class, lock::tryLock);
        assertThrows(IllegalStateException.class, () -> locks.renewLock("a"));
        assertThrows(ConcurrentModificationException.class, lock::unlock);
        assertTrue(locks.executeLocked("a", () -> locks.fencedLock("a").isHeld()));
    }

    @Test
    void aLeaderStepsDownAfterALossAndIsElectedAgain() throws Exception {
        var leader = new LockRegistryLeaderInitiator(locks, new DefaultCandidate("one", "role"));
        leader.setHeartBeatMillis(100);
        leader.start();
        try {
            waitFor(() -> leader.getContext().isLeader());
            assertFalse(rival.obtain("role").tryLock());
            var successor = OTHER.lockAsync(directory + "/role", NO_DELAY.withOwner("successor"));
            waitFor(() -> Support.tool("who", directory + "/role").contains("successor"));
            Support.tool("revoke", "--yes", directory + "/role");
            waitFor(() -> !leader.getContext().isLeader());
            successor.get().close();
            waitFor(() -> leader.getContext().isLeader());
        } finally {
            leader.destroy();
        }
        assertEquals("free", rival.executeLocked("role", () -> "free"));
    }
}
