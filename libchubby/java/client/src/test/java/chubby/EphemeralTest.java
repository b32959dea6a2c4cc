package chubby;

import static chubby.Checks.HANG;
import static chubby.Checks.refused;
import static chubby.Checks.run;
import static chubby.Checks.utf8;
import static chubby.Checks.waitFor;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import chubby.testing.DevCell;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** However an ephemeral lock ends, it leaves nothing in the cell or in the client. */
@Timeout(90)
class EphemeralTest {
    private static final LockOptions EPHEMERAL = LockOptions.exclusive().ephemeral();
    @AutoClose
    private static final DevCell CELL = DevCell.start();

    @AutoClose
    private final Relay relay = new Relay(CELL.servers());
    private final List<String> sent = new CopyOnWriteArrayList<>();

    EphemeralTest() throws IOException {
        relay.passes = request -> request.hasKeepAlive() || request.hasFindMaster()
                || request.hasCreateSession() || sent.add(request.getRequestCase().name());
    }

    private ChubbyClient connect() {
        return CELL.client().lease(HANG).connectTimeout(HANG).servers(relay.address()).build();
    }

    private static void awaitWaiter(String path, String owner) throws Exception {
        waitFor("a waiter", () -> run(Checks.TOOL, "--servers", CELL.servers(), "who", path)
                .contains(owner));
    }

    private static void awaitGone(ChubbyClient client, FencedLock lock) throws Exception {
        waitFor("the deletion", () -> client.read(lock.path()).isEmpty());
        Session session = lock.handle.session;
        waitFor("all handles to close", () -> session.cell.call(session.handles::isEmpty));
    }

    private void takeTurns(String path, String requests) throws Exception {
        try (ChubbyClient client = connect()) {
            FencedLock first = client.lock(path, EPHEMERAL);
            CompletableFuture<FencedLock> second = client.lockAsync(path,
                    EPHEMERAL.withOwner("next-in-line").withLockDelay(Duration.ZERO));
            awaitWaiter(path, "next-in-line");
            assertTrue(client.tryLock(path, Duration.ZERO, EPHEMERAL).isEmpty());
            first.release().get();
            assertTrue(second.get().token() > first.token());
            second.get().release().get();
            assertEquals(requests, String.join(" ", sent));
            awaitGone(client, first);
        }
    }

    @Test
    void eachStepIsOneRequest() throws Exception {
        takeTurns("/ls/local/counted", "OPEN OPEN OPEN CLOSE CLOSE");
    }

    @Test
    void anOlderCellGetsAnAcquire() throws Exception {
        relay.isOlder = true;
        takeTurns("/ls/local/older", "OPEN ACQUIRE OPEN ACQUIRE OPEN ACQUIRE CLOSE CLOSE CLOSE");
    }

    @Test
    void timeoutsCancellationsAndRevocationsLeaveNoNode() throws Exception {
        String path = "/ls/local/missing/parents/key";
        try (ChubbyClient client = connect()) {
            FencedLock lock = client.lock(path, EPHEMERAL);
            assertTrue(client.tryLock(path, Duration.ofMillis(50), EPHEMERAL).isEmpty());
            CompletableFuture<FencedLock> waiter =
                    client.lockAsync(path, EPHEMERAL.withOwner("impatient"));
            awaitWaiter(path, "impatient");
            waiter.cancel(true);
            lock.close();
            for (int i = 0; i < 20; i++) {
                CompletableFuture<FencedLock> inFlight = client.lockAsync(path, EPHEMERAL);
                inFlight.cancel(true);
                inFlight.thenAccept(FencedLock::close);
            }
            awaitGone(client, lock);

            lock = client.lock(path, EPHEMERAL.withLockDelay(Duration.ZERO));
            run(Checks.TOOL, "--servers", CELL.servers(), "revoke", "--yes", path);
            lock.whenLost().toCompletableFuture().get();
            assertFalse(lock.isHeld());
            awaitGone(client, lock);
        }
    }

    @Test
    void contendersExcludeEachOther() throws Exception {
        String path = "/ls/local/contended";
        AtomicLong newest = new AtomicLong();
        try (ChubbyClient client = connect()) {
            List<FutureTask<FencedLock>> workers = new ArrayList<>();
            for (int i = 0; i < 3; i++) {
                workers.add(new FutureTask<>(() -> {
                    FencedLock lock = null;
                    for (int round = 0; round < 20; round++) {
                        lock = client.lock(path, EPHEMERAL);
                        assertTrue(newest.getAndSet(lock.token()) < lock.token());
                        assertTrue(client.checkSequencer(lock.sequencer()).isPresent());
                        lock.close();
                    }
                    return lock;
                }));
                new Thread(workers.get(i)).start();
            }
            for (FutureTask<FencedLock> worker : workers) {
                awaitGone(client, worker.get());
            }
            sent.removeAll(List.of("CHECK_SEQUENCER", "READ"));
            assertEquals(3 * 20 * 2, sent.size(), sent.toString());
        }
    }

    @Test
    void sharedLocksPersistentNodesAndElections() throws Exception {
        String path = "/ls/local/persistent";
        LockOptions shared = LockOptions.shared().ephemeral();
        try (ChubbyClient client = connect()) {
            client.write(path, utf8("kept"));
            try (FencedLock a = client.lock(path, shared);
                    FencedLock b = client.lock(path, shared)) {
                assertEquals(a.token(), b.token());
            }
            assertEquals("kept", client.read(path).orElseThrow().text());
            refused(ErrorCode.NOT_DIRECTORY, "", () -> client.lock(path + "/a/b", EPHEMERAL));
            refused(ErrorCode.INVALID_ARGUMENT, "remove ephemeral()", () -> client
                    .election("/ls/local/election").campaign("me", EPHEMERAL.refusingDeadlock()));
        }
    }
}
