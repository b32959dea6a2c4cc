package chubby;

import static chubby.Checks.HANG;
import static chubby.Checks.utf8;
import static chubby.Checks.waitFor;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import chubby.testing.DevCell;
import java.lang.management.ManagementFactory;
import java.lang.management.ThreadInfo;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Lease renewal never waits for the application, and quick checks never wait for the client. */
@Timeout(120)
class OwnerTest {
    private static final String CALLER = "caller";
    private static final int CALLERS = 8;
    private static final int ROUNDS = 50;

    @AutoClose
    private static final DevCell CELL = DevCell.start();

    private final ChubbyClient.Builder builder = CELL.client().lease(HANG).connectTimeout(HANG);

    private static Void useEverything(ChubbyClient client, String path) throws Exception {
        Watch watch = client.watch(path);
        for (int round = 0; round < ROUNDS; round++) {
            try (FencedLock lock = client.lock(path).interruptOnLoss()) {
                lock.whenLost();
                lock.write(path, utf8(""));
                for (int i = 0; i < 1000; i++) {
                    assertTrue(lock.isHeld());
                }
            }
            client.lockAsync(path, LockOptions.exclusive()).get().close();
            client.connectionState();
            watch.poll(Duration.ZERO);
        }
        return null;
    }

    /** A lock of an application thread can be a virtual thread's, which may have no carrier. */
    @Test
    void noThreadOfTheClientWaitsForALockOfACaller() throws Exception {
        ExecutorService callers = Executors.newCachedThreadPool(work -> new Thread(work, CALLER));
        try (ChubbyClient client = builder.build()) {
            // Class loaders have locks too.
            useEverything(client, "/ls/local/warm");
            List<Future<?>> running = new ArrayList<>();
            for (int i = 0; i < CALLERS; i++) {
                String path = "/ls/local/busy-" + i;
                running.add(callers.submit(() -> useEverything(client, path)));
            }
            while (!running.stream().allMatch(Future::isDone)) {
                for (ThreadInfo thread : ManagementFactory.getThreadMXBean()
                        .dumpAllThreads(false, false, 8)) {
                    assertFalse(thread.getThreadName().startsWith("chubby-")
                            && CALLER.equals(thread.getLockOwnerName())
                            && !Arrays.toString(thread.getStackTrace()).contains("loadClass"),
                            thread::toString);
                }
                LockSupport.parkNanos(1_000_000);
            }
            for (Future<?> caller : running) {
                caller.get();
            }
        } finally {
            callers.shutdownNow();
        }
    }

    @Test
    void aLockExpiresWhileTheOwnerStandsStill() throws Exception {
        CompletableFuture<Void> resumed = new CompletableFuture<>();
        try (ChubbyClient client = builder.lease(Duration.ofSeconds(2)).build()) {
            FencedLock lock = client.lock("/ls/local/stalled");
            Future<String> lost = lock.whenLost().toCompletableFuture();
            lock.handle.session.cell.later(0, resumed::join);
            try {
                waitFor("the expiry", () -> !lock.isHeld());
                assertEquals(ConnectionState.CONNECTING, client.connectionState());
            } finally {
                resumed.complete(null);
            }
            assertTrue(lost.get().contains("lease expired"), lost.get());
            client.ping(HANG);
            assertFalse(lock.isHeld());
        }
    }

    @Test
    void aRenewalDoesNotReviveAnExpiredLease() {
        Moment later = Moment.now().plus(HANG.toMillis());
        assertTrue(new Lease(later).extend(later.plus(1)));
        for (Lease expired : List.of(new Lease(new Moment(0, later.unixMs(), later.uptimeMs())),
                new Lease(new Moment(later.monotonicMs(), 0, later.uptimeMs())))) {
            assertFalse(expired.extend(later));
            assertEquals(0, expired.leftMs());
        }
    }

    @Test
    void callsOfAClosedClientStillReturn() throws Exception {
        ChubbyClient client = builder.build();
        FencedLock lock = client.lock("/ls/local/after-close");
        client.close();
        assertEquals("the client is closed", lock.whenLost().toCompletableFuture().get());
        lock.release().get();
        assertTrue(client.lockAsync(lock.path(), LockOptions.exclusive())
                .isCompletedExceptionally());
    }
}
