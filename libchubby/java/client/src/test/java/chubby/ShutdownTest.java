package chubby;

import static chubby.Checks.HANG;
import static chubby.Checks.utf8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import chubby.testing.DevCell;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.Pipe;
import java.time.Duration;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.function.Executable;

/** Leaders and shards stop in one order: signal the work, wait for it, release, return. */
@Timeout(value = 180, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class ShutdownTest {
    @AutoClose
    private static final DevCell CELL = DevCell.start();

    @AutoClose
    private final ChubbyClient client = connect(HANG.multipliedBy(2));
    @AutoClose
    private final ChubbyClient other = connect(HANG);
    private final String path = "/ls/local/" + UUID.randomUUID();
    private final CompletableFuture<FencedLock> started = new CompletableFuture<>();

    /** A thread, and what it has thrown, or null. */
    private record Task(Thread thread, CompletableFuture<Throwable> failure) {
    }

    private static ChubbyClient connect(Duration stopTimeout) {
        return CELL.client().lease(HANG).connectTimeout(HANG).stopTimeout(stopTimeout).build();
    }

    private static Task spawn(Executable body) {
        CompletableFuture<Throwable> failure = new CompletableFuture<>();
        Thread thread = new Thread(() -> {
            try {
                body.execute();
                failure.complete(null);
            } catch (Throwable e) {
                failure.complete(e);
            }
        });
        thread.start();
        return new Task(thread, failure);
    }

    /** Stands for a step that leaves an interrupt pending, such as a read from a socket. */
    private static void awaitInterrupt() {
        while (!Thread.currentThread().isInterrupted()) {
            LockSupport.park();
        }
    }

    private boolean isGranted(FencedLock lock) throws InterruptedException {
        return other.checkSequencer(lock.sequencer()).isPresent();
    }

    private void checkpoint(FencedLock lock) throws InterruptedException {
        client.write(path + "-state/position", utf8(isGranted(lock) ? "held" : "released"));
    }

    private void assertCheckpointThenRelease() throws Exception {
        assertEquals("held", other.read(path + "-state/position").orElseThrow().text());
        // This wait is too short for the lease and the lock-delay to expire.
        assertTrue(other.tryLock(started.get().path(), Duration.ofSeconds(45)).isPresent());
    }

    private void revoke() throws IOException {
        Checks.run(Checks.TOOL, "revoke", "--servers", CELL.servers(), "--timeout", "60s", "--yes",
                path);
    }

    @Test
    void closeWaitsForTheCheckpointOfAShard() throws Exception {
        Task worker = spawn(() -> client.shards(path, 1).run(shard -> {
            while (shard.isActive()) {
                started.complete(shard.lock());
                awaitInterrupt();
            }
            checkpoint(shard.lock());
        }));
        started.get();
        client.close();
        assertCheckpointThenRelease();
        assertEquals(ErrorCode.CLOSED, ((ChubbyException) worker.failure.get()).code());
    }

    @Test
    void aHandOverKeepsTheCheckpoint() throws Exception {
        CountDownLatch working = new CountDownLatch(2);
        CompletableFuture<Boolean> found = new CompletableFuture<>();
        spawn(() -> client.shards(path, 2).run(shard -> {
            working.countDown();
            while (shard.isActive()) {
                awaitInterrupt();
            }
            client.write(path + "-" + shard.number(), utf8("saved"));
        }));
        working.await();
        spawn(() -> other.shards(path, 2).run(shard -> {
            found.complete(other.read(path + "-" + shard.number()).isPresent());
            awaitInterrupt();
        }));
        assertTrue(found.get());
    }

    private Task leadWithCheckpoint() {
        return spawn(() -> client.election(path).lead("me", term -> {
            started.complete(term.lock());
            assertFalse(term.pause(Duration.ofDays(1)));
            checkpoint(term.lock());
        }));
    }

    @Test
    void everyCloseWaitsForTheLeaderEvenWhenInterrupted() throws Exception {
        Task leader = leadWithCheckpoint();
        started.get();
        Task candidate = spawn(() -> client.election(path).lead("next", term -> {
            throw new AssertionError("a closing client must not start work");
        }));
        spawn(client::close);
        Thread.currentThread().interrupt();
        client.close();
        assertTrue(Thread.interrupted());
        assertCheckpointThenRelease();
        assertEquals(null, leader.failure.get());
        assertEquals(null, candidate.failure.get());
    }

    @Test
    void anInterruptOfLeadStopsGracefully() throws Exception {
        Task leader = leadWithCheckpoint();
        started.get();
        leader.thread.interrupt();
        assertInstanceOf(InterruptedException.class, leader.failure.get());
        assertCheckpointThenRelease();
    }

    @Test
    void theWorkMayCloseTheClient() throws Exception {
        client.election(path).lead("me", term -> {
            started.complete(term.lock());
            client.close();
            assertFalse(term.isActive());
            checkpoint(term.lock());
        });
        assertCheckpointThenRelease();
    }

    @Test
    void workThatIgnoresIsActiveIsStillInterrupted() throws Exception {
        try (ChubbyClient hasty = connect(Duration.ofMillis(200))) {
            Task leader = spawn(() -> hasty.election(path).lead("me", term -> {
                started.complete(term.lock());
                term.pause(Duration.ofDays(1));
                awaitInterrupt();
            }));
            started.get();
            leader.thread.interrupt();
            assertInstanceOf(InterruptedException.class, leader.failure.get());
        }
    }

    @Test
    void theLockOfStuckWorkIsLostButNotReleased() throws Exception {
        ChubbyClient hasty = connect(Duration.ofMillis(50));
        CompletableFuture<Void> unstuck = new CompletableFuture<>();
        Task leader = spawn(() -> hasty.election(path).lead("me", term -> {
            started.complete(term.lock());
            unstuck.join();
        }));
        FencedLock lock = started.get();
        Task closer = spawn(hasty::close);
        lock.whenLost().toCompletableFuture().get();
        hasty.close();
        assertTrue(isGranted(lock));
        unstuck.complete(null);
        assertEquals(null, closer.failure.get());
        assertEquals(null, leader.failure.get());
    }

    @Test
    void leadCampaignsAgainAfterALossAndThrowsOtherFailures() throws Exception {
        AtomicInteger terms = new AtomicInteger();
        LockOptions noDelay = LockOptions.exclusive().withLockDelay(Duration.ZERO);
        assertEquals("term 2", assertThrows(IOException.class, () ->
                client.election(path).lead("me", noDelay, term -> {
                    assertFalse(Thread.currentThread().isInterrupted());
                    if (terms.incrementAndGet() == 1) {
                        revoke();
                        awaitInterrupt();
                    }
                    throw new IOException("term " + terms);
                })).getMessage());
        assertTrue(other.tryLock(path, HANG).isPresent());
    }

    @Test
    void theInterruptOfALossEndsWithTheLock() throws Exception {
        try (FencedLock lock = client.lock(path).interruptOnLoss()) {
            revoke();
            awaitInterrupt();
            assertFalse(lock.isHeld());
        }
        assertFalse(Thread.interrupted());
        for (int i = 0; i < 50; i++) {
            // A late interrupt would make the next lock() throw.
            try (FencedLock lock = client.lock(path + "-race").interruptOnLoss()) {
                lose(lock);
            }
        }
    }

    @Test
    void aPendingInterruptSparesAGuardedCheckpoint() throws Exception {
        CompletableFuture<Boolean> isStillInterrupted = new CompletableFuture<>();
        spawn(() -> client.shards(path, 1).run(shard -> {
            Pipe pipe = Pipe.open();
            try {
                while (shard.isActive()) {
                    started.complete(shard.lock());
                    // An interrupted channel throws, and leaves the interrupt pending.
                    pipe.source().read(ByteBuffer.allocate(1));
                }
            } finally {
                pipe.sink().close();
                shard.lock().write(path + "-state/position", utf8("held"));
                isStillInterrupted.complete(Thread.interrupted());
            }
        }));
        started.get();
        client.close();
        assertCheckpointThenRelease();
        assertTrue(isStillInterrupted.get());
    }

    /** Loses an inner lock and then the outer one, and closes the inner lock. */
    private void loseBoth(FencedLock outer) throws InterruptedException {
        try (FencedLock inner = client.lock(path + "-inner").interruptOnLoss()) {
            lose(inner);
            awaitInterrupt();
            Thread.interrupted();
            lose(outer);
            awaitInterrupt();
        }
    }

    @Test
    void anInnerLockKeepsTheInterruptOfAnOuterLock() throws Exception {
        try (FencedLock outer = client.lock(path).interruptOnLoss()) {
            loseBoth(outer);
            assertTrue(Thread.currentThread().isInterrupted());
        }
        assertFalse(Thread.interrupted());
    }

    @Test
    void anInnerLockKeepsTheInterruptOfADeposedLeader() throws Exception {
        client.election(path).lead("me", term -> {
            if (started.complete(term.lock())) {
                loseBoth(term.lock());
                assertTrue(Thread.interrupted());
            }
        });
    }

    @Test
    void closeWaitsForTheActionsOfALoss() throws Exception {
        FencedLock lock = client.lock(path);
        CompletableFuture<Void> blocker = new CompletableFuture<Void>();
        lock.whenLost().thenRun(blocker::join);
        lose(lock);
        Deadline bound = Deadline.after(Duration.ofSeconds(1));
        lock.close();
        blocker.complete(null);
        assertTrue(bound.hasPassed());
    }

    private static void lose(FencedLock lock) {
        lock.handle.session.cell.run(() -> lock.handle.lose("lost by the test"));
    }
}
