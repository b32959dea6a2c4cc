package chubby;

import static chubby.Checks.HANG;
import static chubby.Checks.refused;
import static chubby.Checks.run;
import static chubby.Checks.utf8;
import static chubby.Checks.waitFor;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import chubby.internal.Wire;
import chubby.testing.DevCell;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Predicate;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.function.Executable;

/** Faults that concern single messages, which the conformance suite cannot choose. */
@Timeout(90)
class FaultTest {
    @AutoClose
    private static final DevCell CELL = DevCell.start();

    @AutoClose
    private final Relay relay = new Relay(CELL.servers());
    private final ChubbyClient.Builder builder = CELL.client().lease(HANG).connectTimeout(HANG);

    FaultTest() throws IOException {
    }

    private ChubbyClient connect() {
        return builder.servers(relay.address()).build();
    }

    /** Takes a lock until its handle is one that has served a grant before. */
    private static FencedLock lockWithSpare(ChubbyClient client, String path) throws Exception {
        FencedLock[] last = {client.lock(path)};
        waitFor("a handle that serves again", () -> {
            FencedLock former = last[0];
            long token = former.token();
            former.close();
            last[0] = client.lock(path);
            former.close();
            assertFalse(former.isHeld());
            assertEquals(token, former.token());
            assertTrue(last[0].token() > token);
            return last[0].handle.number == former.handle.number;
        });
        return last[0];
    }

    @Test
    void aSpareHandleServesAgainAndIsClosedInTheEnd() throws Exception {
        String path = "/ls/local/again";
        AtomicInteger open = new AtomicInteger();
        relay.passes = request -> {
            open.addAndGet(request.hasOpen() ? 1 : request.hasClose() ? -1 : 0);
            return true;
        };
        try (ChubbyClient client = connect()) {
            FencedLock lock = lockWithSpare(client, path);
            assertTrue(client.checkSequencer(lock.sequencer()).isPresent());
            assertTrue(client.tryLock(path).isEmpty());
            lock.close();
            lockWithSpare(client, path).close();
            assertTrue(client.delete(path));
            lock = client.lock(path);
            assertTrue(client.read(path).isPresent());
            lock.close();
            lockWithSpare(client, path).close();
            waitFor("a Close for each Open", () -> open.get() <= 0);
        }
    }

    @Test
    void aRefusedReleaseIsReplacedByAClose() throws Exception {
        String path = "/ls/local/refused-release";
        AtomicInteger refusals = new AtomicInteger();
        relay.passes = request -> {
            if (request.hasRelease()) {
                refusals.incrementAndGet();
                relay.refuse(request, Wire.Code.RESOURCE_EXHAUSTED);
            }
            return !request.hasRelease();
        };
        try (ChubbyClient client = connect()) {
            waitFor("a Release", () -> {
                FencedLock lock = client.lock(path);
                lock.release().get();
                assertTrue(client.checkSequencer(lock.sequencer()).isEmpty());
                return refusals.get() > 0;
            });
        }
    }

    private void failsAtOnceIfFull(Predicate<Wire.ClientEnvelope> grows, Executable call) {
        AtomicInteger refusals = new AtomicInteger();
        relay.passes = request -> {
            if (grows.test(request)) {
                refusals.incrementAndGet();
                relay.refuse(request, Wire.Code.STORAGE_FULL);
            }
            return !grows.test(request);
        };
        refused(ErrorCode.STORAGE_FULL, "the relay refuses", call);
        assertEquals(1, refusals.get());
    }

    @Test
    void aWatchIsToldThatItHasMissedChanges() throws Exception {
        String path = "/ls/local/missed";
        relay.losesEvents = true;
        try (DevCell remade = DevCell.start(); ChubbyClient client = connect()) {
            Watch watch = client.watch(path);
            try (Members members = client.watchMembers(path)) {
                client.register(path, "here");
                assertEquals(List.of(Change.Kind.UNKNOWN),
                        watch.poll(HANG).stream().map(Change::kind).toList());
                waitFor("the member", () -> members.current().containsKey("here"));
            }
            watch = client.watch("/ls/local/quiet");
            relay.redirect(remade.servers());
            assertEquals(List.of(Change.Kind.UNKNOWN),
                    watch.poll(HANG).stream().map(Change::kind).toList());
        }
    }

    @Test
    void aReductionAfterTheOfferLeavesNoRoom() throws Exception {
        String path = "/ls/local/reduced";
        try (ChubbyClient holder = builder.build(); ChubbyClient late = connect()) {
            FencedSemaphore semaphore = holder.semaphore(path, 2);
            FencedLock first = semaphore.acquire();
            assertEquals(path + "/slot-2", semaphore.acquire().path());
            first.close();
            relay.passes = request -> {
                if (request.getOpen().getPath().equals(first.path())) {
                    assertDoesNotThrow(() ->
                            run(Checks.TOOL, "semaphore", "--servers", CELL.servers(), path, "1"));
                }
                return true;
            };
            assertTrue(late.semaphore(path, 2).tryAcquire(Duration.ZERO).isEmpty());
            assertEquals("0 then 1\n", holder.read(path + "/slots").orElseThrow().text());
        }
    }

    @Test
    void fullStorageIsNeverRetried() throws Exception {
        String path = "/ls/local/full";
        try (ChubbyClient client = connect()) {
            failsAtOnceIfFull(Wire.ClientEnvelope::hasCreateSession, () -> client.lock(path));
            failsAtOnceIfFull(Wire.ClientEnvelope::hasMulti, () -> client.write(path, utf8("x")));
            failsAtOnceIfFull(Wire.ClientEnvelope::hasOpen,
                    () -> client.lock(path, LockOptions.exclusive().ephemeral()));
            failsAtOnceIfFull(request -> request.getOpen().getPath().endsWith("/leader"),
                    () -> client.election(path).campaign("me"));
            failsAtOnceIfFull(request -> request.getOpen().getPath().endsWith("/shard-0"),
                    () -> client.shards(path, 1).run(shard -> { }));
            assertTrue(client.lock(path).isHeld());
        }
    }

    @Test
    void requestsShareMessages() throws Exception {
        try (ChubbyClient client = connect()) {
            Session session = client.lock("/ls/local/batch").handle.session;
            CompletableFuture<Wire.ServerEnvelope> last = new CompletableFuture<>();
            session.cell.run(() -> {
                for (int i = 0; i < 100; i++) {
                    session.calls.start(Request.read("/ls/local/batch"), (answer, failure) -> { });
                }
                session.calls.start(Request.read("/ls/local/batch"), Cell.completing(last));
            });
            last.get();
            assertTrue(relay.largestBatch >= 100, relay.largestBatch + " requests");
        }
    }

    @Test
    void aCrowdGivesASlowMasterHalfOfTheRemainingLease() throws Exception {
        builder.lease(Duration.ofSeconds(4));
        relay.returnWithinMs = 1;
        try (ChubbyClient client = connect()) {
            Session session = client.lock("/ls/local/crowd").handle.session;
            AtomicInteger lost = new AtomicInteger();
            CompletableFuture<Long> leftMs = new CompletableFuture<>();
            relay.passes = request -> {
                if (request.hasFindMaster() && lost.get() > 0) {
                    leftMs.complete(session.leaseLeftMs());
                }
                return !request.hasKeepAlive() || lost.getAndIncrement() > 0;
            };
            // The silence is noticed after half of the lease. A busy machine only asks later.
            assertTrue(leftMs.get() <= 1100, leftMs.get() + " ms of the lease were left");
            assertTrue(client.read("/ls/local/crowd").isPresent());
        }
    }

    @Test
    void aLimitEndsAChangeThatWasSentBefore() {
        AtomicInteger sendings = new AtomicInteger();
        relay.passes = request -> {
            if (request.hasAcquire()) {
                relay.refuse(request, sendings.incrementAndGet() == 1 ? Wire.Code.UNAVAILABLE
                        : Wire.Code.RESOURCE_EXHAUSTED);
            }
            return !request.hasAcquire();
        };
        try (ChubbyClient client = connect()) {
            refused(ErrorCode.RESOURCE_EXHAUSTED, "relay", () -> client.lock("/ls/local/limit"));
            assertTrue(sendings.get() >= 3);
        }
    }

    @Test
    void aWriteThatWasGivenUpIsNotSentAgain() throws Exception {
        try (ChubbyClient client = connect()) {
            client.write("/ls/local/late", utf8("old"));
            Thread caller = Thread.currentThread();
            relay.passes = request -> {
                if (request.hasMulti()) {
                    caller.interrupt();
                }
                return !request.hasMulti();
            };
            assertThrows(InterruptedException.class,
                    () -> client.write("/ls/local/late", utf8("given up")));
            relay.passes = request -> true;
            client.write("/ls/local/late", utf8("new"));
            relay.cut();
            client.write("/ls/local/after-late", utf8(""));
            assertEquals("new", client.read("/ls/local/late").orElseThrow().text());
        }
    }

    @Test
    void closeEndsASessionThatIsBeingCreated() throws Exception {
        CompletableFuture<Void> asked = new CompletableFuture<>();
        CompletableFuture<Void> failed = new CompletableFuture<>();
        List<String> requests = new CopyOnWriteArrayList<>();
        relay.passes = request -> {
            requests.add(request.getRequestCase().name());
            if (request.hasCreateSession()) {
                asked.complete(null);
                failed.join();
            }
            return true;
        };
        try (ChubbyClient client = connect()) {
            client.lockAsync("/ls/local/never", LockOptions.exclusive())
                    .whenComplete((lock, failure) -> failed.complete(null));
            asked.get();
        }
        assertEquals(List.of("CREATE_SESSION", "END_SESSION"),
                requests.stream().filter(name -> !name.equals("FIND_MASTER")).distinct().toList());
    }

    @Test
    void aWaitThatAnOperatorHasEndedFails() throws Exception {
        String path = "/ls/local/ended";
        try (ChubbyClient holder = builder.build(); ChubbyClient client = connect()) {
            FencedLock lock = holder.lock(path);
            relay.losesPushes = true;
            CompletableFuture<FencedLock> wait =
                    client.lockAsync(path, LockOptions.exclusive().withOwner("unlucky"));
            waitFor("the waiter", () -> run(Checks.TOOL, "who", "--json", "--servers",
                    CELL.servers(), path).contains("unlucky"));
            lock.close();
            run(Checks.TOOL, "revoke", "--yes", "--servers", CELL.servers(), path);
            // The answer comes after the pushes, so these are lost by then.
            client.read(path);
            relay.cut();
            refused(ErrorCode.CANCELLED, "", () -> Deadline.after(HANG).await(wait));
        }
    }
}
