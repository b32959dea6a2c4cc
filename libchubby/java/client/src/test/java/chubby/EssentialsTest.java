package chubby;

import static chubby.Checks.HANG;
import static chubby.Checks.refused;
import static chubby.Checks.utf8;
import static chubby.Checks.waitFor;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import chubby.testing.DevCell;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.logging.LogRecord;
import java.util.logging.Logger;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Covers what the conformance suite does not: multi, contenders, observers and test locks. */
@Timeout(180)
class EssentialsTest {
    @AutoClose
    private static final DevCell CELL = DevCell.start();

    private final BlockingQueue<LockEvent> events = new LinkedBlockingQueue<>();
    @AutoClose
    private final ChubbyClient client =
            CELL.client().lease(HANG).connectTimeout(HANG).observer(events::add).build();
    @AutoClose
    private final ChubbyClient other = CELL.client().lease(HANG).connectTimeout(HANG).build();
    private final String path = "/ls/local/" + UUID.randomUUID();

    private static <T> Future<T> spawn(Callable<T> work) {
        FutureTask<T> task = new FutureTask<>(work);
        new Thread(task).start();
        return task;
    }

    private void expect(LockEvent.Kind... kinds) throws InterruptedException {
        for (LockEvent.Kind kind : kinds) {
            LockEvent event = events.take();
            assertEquals(List.of(kind, path), List.of(event.kind(), event.path()));
        }
    }

    @Test
    void multiAppliesAllOrNothing() throws Exception {
        String a = path + "/a";
        String b = path + "/b";
        long first = client.multi(Op.ifAbsent(path), Op.mkdir(path), Op.create(a, utf8("1")));
        ChubbyException e = assertThrows(ChubbyException.class, () -> client.multi(
                Op.ifExists(a), Op.ifGeneration(a, first + 1), Op.create(b, utf8(""))));
        assertEquals(ErrorCode.GUARD_FAILED, e.code());
        assertEquals(1, e.failedOp().getAsInt());
        assertEquals(List.of("a"), client.list(path));
        FencedLock lock = client.lock(a);
        refused(ErrorCode.GUARD_FAILED, "",
                () -> client.multi(Op.ifToken(a, lock.token() - 1), Op.create(b, utf8(""))));
        client.multi(Op.ifToken(a, lock.token()), Op.create(b, utf8("2")), Op.write(b, utf8("3")),
                Op.delete(a));
        assertFalse(lock.isHeld());
        assertEquals("3", other.read(b).orElseThrow().text());
        refused(ErrorCode.INVALID_ARGUMENT, "at least one", client::multi);
    }

    @Test
    void contendersAreTheHoldersAndThenTheQueue() throws Exception {
        assertEquals(List.of(), other.contenders(path));
        FencedLock lock = client.lock(path, LockOptions.exclusive().withOwner("first"));
        other.lockAsync(path, LockOptions.shared().withOwner("second"));
        waitFor("the waiter", () -> other.contenders(path).size() == 2);
        assertEquals(List.of("first " + lock.token() + " false", "second 0 true"),
                other.contenders(path).stream()
                        .map(c -> c.owner() + " " + c.token() + " " + c.isShared()).toList());
    }

    @Test
    void theObserverAndTheLogHearOfALoss() throws Exception {
        BlockingQueue<String> log = new LinkedBlockingQueue<>();
        Logger logger = Logger.getLogger("chubby");
        logger.setFilter((LogRecord entry) -> log.add(entry.getMessage()));
        try {
            client.lock(path).close();
            expect(LockEvent.Kind.ACQUIRED, LockEvent.Kind.RELEASED);
            client.lock(path);
            assertEquals(Optional.empty(), client.tryLock(path));
            assertEquals(Optional.empty(), client.tryLock(path, Duration.ofMillis(20)));
            Checks.run(Checks.TOOL, "revoke", "--servers", CELL.servers(), "--timeout", "60s",
                    "--yes", path);
            expect(LockEvent.Kind.ACQUIRED, LockEvent.Kind.NOT_ACQUIRED,
                    LockEvent.Kind.NOT_ACQUIRED, LockEvent.Kind.LOST);
            waitFor("one warning", () -> log.stream()
                    .filter(line -> line.contains("lost the lock " + path)).count() == 1);
        } finally {
            logger.setFilter(null);
        }
    }

    @Test
    void anObserverThatBlocksAndThrowsMissesNothing() throws Exception {
        CompletableFuture<Void> resumed = new CompletableFuture<>();
        try (ChubbyClient own = CELL.client().lease(HANG).connectTimeout(HANG).observer(event -> {
            resumed.join();
            events.add(event);
            throw new AssertionError("the observer is broken");
        }).build()) {
            own.lock(path).close();
            other.lock(path).close();
            resumed.complete(null);
            expect(LockEvent.Kind.ACQUIRED, LockEvent.Kind.RELEASED);
        }
    }

    @Test
    void membersStayCurrentUntilTheyAreClosed() throws Exception {
        Members members = other.watchMembers(path);
        client.register(path, "here");
        waitFor("the member", () -> members.current().containsKey("here"));
        assertEquals(Map.of("here", "here"), members.take());
        members.close();
        refused(ErrorCode.CLOSED, "closed", members::take);
    }

    @Test
    void manyThreadsShareASemaphore() throws Exception {
        FencedSemaphore semaphore = client.semaphore(path, 2);
        List<FencedLock> taken = List.of(semaphore.acquire(), semaphore.acquire());
        assertEquals(Optional.empty(), semaphore.tryAcquire(Duration.ofMillis(50)));
        taken.forEach(FencedLock::close);
        expect(LockEvent.Kind.ACQUIRED, LockEvent.Kind.ACQUIRED, LockEvent.Kind.NOT_ACQUIRED,
                LockEvent.Kind.RELEASED, LockEvent.Kind.RELEASED);
        AtomicInteger inside = new AtomicInteger();
        List<Future<Integer>> threads = new ArrayList<>();
        for (int i = 0; i < 50; i++) {
            threads.add(spawn(() -> {
                try (FencedLock slot = semaphore.acquire()) {
                    int count = inside.incrementAndGet();
                    client.checkSequencer(slot.sequencer()).orElseThrow();
                    inside.decrementAndGet();
                    return count;
                }
            }));
        }
        for (Future<Integer> thread : threads) {
            assertTrue(thread.get() <= 2);
        }
        waitFor("the release of the count", () -> other.contenders(path + "/slots").isEmpty());
    }

    @Test
    void stopWorkEndsLeadersCandidatesAndRegistrationsOnly() throws Exception {
        FencedLock lock = client.lock(path + "/lock");
        other.election(path + "/taken").campaign("other");
        client.register(path + "/service", "here");
        Members members = other.watchMembers(path + "/service");
        assertEquals(Map.of("here", "here"), members.current());
        assertEquals(Optional.empty(), members.poll(Duration.ZERO));
        CountDownLatch leads = new CountDownLatch(1);
        List<Future<?>> loops = new ArrayList<>();
        for (String election : List.of("/free", "/taken")) {
            loops.add(spawn(() -> {
                client.election(path + election).lead("me", term -> {
                    leads.countDown();
                    term.pause(HANG.multipliedBy(10));
                });
                return null;
            }));
        }
        Future<?> candidate = spawn(() -> client.election(path + "/taken").campaign("me"));
        leads.await();
        waitFor("both candidates", () -> other.contenders(path + "/taken").size() == 3);
        client.stopWork();
        for (Future<?> loop : loops) {
            loop.get();
        }
        assertInstanceOf(ChubbyException.class,
                assertThrows(ExecutionException.class, candidate::get).getCause());
        assertEquals(Map.of(), members.take());
        assertEquals(Optional.empty(), other.election(path + "/free").leader());
        assertTrue(lock.isHeld() && client.asLock(path + "/late").tryLock());
        client.asLock(path + "/late").unlock();
    }

    @Test
    void aTestLockIsLostLikeARealOne() throws Exception {
        TestLock test = new TestLock("/ls/local/job", 7);
        try (FencedLock lock = test.lock().interruptOnLoss()) {
            Future<String> lost = lock.whenLost().toCompletableFuture();
            assertTrue(lock.isHeld() && lock.token() == 7);
            assertEquals("/ls/local/job", lock.fenceName());
            refused(ErrorCode.CLOSED, "no cell", () -> lock.write("/ls/local/x", utf8("")));
            test.lose();
            assertFalse(lock.isHeld());
            assertThrows(InterruptedException.class, () -> Thread.sleep(HANG.toMillis()));
            assertTrue(lost.get().contains("the test"));
        }
        FencedLock released = new TestLock("/ls/local/job", 8).lock();
        released.close();
        assertFalse(released.isHeld());
    }
}
