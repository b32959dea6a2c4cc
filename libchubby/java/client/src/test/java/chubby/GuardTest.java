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

import chubby.internal.Wire;
import chubby.internal.Wire.ClientEnvelope;
import chubby.testing.DevCell;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.function.ThrowingConsumer;

/** Guarded changes need the lock, and a deletion never leaves a lock that seems to be held. */
@Timeout(180)
class GuardTest {
    private static final LockOptions PLAIN = LockOptions.exclusive().withLockDelay(Duration.ZERO);

    @AutoClose
    private static final DevCell CELL = DevCell.start("--cell", "berlin");

    private final Relay relay;
    private final ChubbyClient client;
    @AutoClose
    private final ChubbyClient other = CELL.client().lease(HANG).connectTimeout(HANG).build();
    private final String path = "/ls/local/" + UUID.randomUUID();
    private final String file = path + "-state/position";

    GuardTest() throws IOException {
        relay = new Relay(CELL.servers());
        client = CELL.client().servers(relay.address()).lease(HANG).connectTimeout(HANG).build();
    }

    @AfterEach
    void close() {
        client.close();
        relay.close();
    }

    private void revoke() throws IOException {
        Checks.run(Checks.TOOL, "revoke", "--servers", CELL.servers(), "--timeout", "60s", "--yes",
                path);
    }

    @Test
    void theCellRefusesAHolderThatHasNotHeardOfItsLoss() throws Exception {
        FencedLock writer = client.lock(path);
        long first = writer.write(file, utf8("one"));
        long second = writer.write(file, utf8("two"), first);
        refused(ErrorCode.GENERATION_MISMATCH, "", () -> writer.write(file, utf8("old"), first));
        refused(ErrorCode.WRONG_CELL, "", () -> writer.write("/ls/tokyo/x", utf8("")));
        writer.write(path, utf8("kept"));
        writer.close();
        relay.losesPushes = true;
        List<ThrowingConsumer<FencedLock>> changes = List.of(
                lock -> lock.write(file, utf8("stale")),
                lock -> lock.write(file, utf8("stale"), second),
                lock -> lock.write(path + "-new/file", utf8("stale")),
                lock -> lock.write(path, utf8("stale")),
                lock -> lock.delete(file),
                lock -> lock.delete(path),
                lock -> lock.delete(lock.fenceName()));
        for (ThrowingConsumer<FencedLock> change : changes) {
            for (LockOptions mode : List.of(LockOptions.exclusive(), LockOptions.shared())) {
                try (FencedLock lock = client.lock(path, mode.withLockDelay(Duration.ZERO))) {
                    revoke();
                    refused(ErrorCode.LOCK_LOST, "no longer held", () -> change.accept(lock));
                    assertFalse(lock.isHeld());
                }
            }
            assertEquals("two", other.read(file).orElseThrow().text());
            assertEquals("kept", other.read(path).orElseThrow().text());
            assertTrue(other.read(path + "-new").isEmpty());
        }
    }

    @Test
    void aHolderDeletesFilesAndItsOwnNode() throws Exception {
        try (FencedLock lock = client.lock(path).interruptOnLoss()) {
            lock.write(file, utf8(""));
            assertTrue(lock.delete(file));
            assertFalse(lock.delete(file));
            assertTrue(lock.delete(path));
            assertFalse(lock.isHeld());
            refused(ErrorCode.LOCK_LOST, "", () -> lock.write(file, utf8("")));
        }
    }

    @Test
    void aHoldIsLostBeforeItsDeletionIsSent() throws Exception {
        FencedLock lock = client.lock(path);
        CompletableFuture<Boolean> wasHeld = new CompletableFuture<>();
        relay.passes = request -> {
            if (request.hasMulti()) {
                wasHeld.complete(lock.isHeld());
            }
            return true;
        };
        assertTrue(client.delete(lock.fenceName()));
        assertFalse(wasHeld.get());
        assertTrue(lock.whenLost().toCompletableFuture().get().contains("asked to delete"));
    }

    @Test
    void aGrantDuringADeletionIsNotDelivered() throws Exception {
        client.write(path, utf8(""));
        CompletableFuture<ClientEnvelope> dropped = relay.withholdFirst(ClientEnvelope::hasMulti);
        FencedLock holder = other.lock(path);
        CompletableFuture<FencedLock> next = client.lockAsync(path, PLAIN.withOwner("patient"));
        waitFor("the waiter", () -> Checks.run(Checks.TOOL, "who", "--servers", CELL.servers(),
                "--json", path).contains("patient"));
        FutureTask<Boolean> deletion = new FutureTask<>(() -> client.delete(path));
        new Thread(deletion).start();
        dropped.get();
        holder.close();
        waitFor("the release", () -> client.checkSequencer(holder.sequencer()).isEmpty());
        // The client resends the deletion, which removes the node of the grant.
        relay.refuse(dropped.get(), Wire.Code.UNAVAILABLE);
        assertTrue(deletion.get());
        assertTrue(other.checkSequencer(next.get().sequencer()).isPresent());
    }

    /** A deletion that the relay withholds, and a grant for its node that has arrived since. */
    private final class Overlap {
        private final Thread thread;
        private final FutureTask<?> deletion;
        private final ClientEnvelope request;
        private final CompletableFuture<FencedLock> grant;

        Overlap(ChubbyClient deleter, Callable<?> call) throws Exception {
            other.write(path, utf8(""));
            deleter.ping(HANG);
            relay.losesPushes = true;
            CompletableFuture<ClientEnvelope> first = relay.withholdFirst(ClientEnvelope::hasMulti);
            deletion = new FutureTask<>(call);
            thread = new Thread(deletion);
            thread.start();
            request = first.get();
            grant = deleter.lockAsync(path, PLAIN);
            waitFor("the grant", () -> !other.contenders(path).isEmpty());
            deleter.ping(HANG); // Its answer follows the grant.
        }

        Throwable failure() {
            return assertThrows(ExecutionException.class, deletion::get).getCause();
        }

        void interrupt() {
            thread.interrupt();
            assertInstanceOf(InterruptedException.class, failure());
        }

        void deliverAfterGrant() throws Exception {
            grant.get();
            relay.deliver(request);
        }

        void assertGrantIsValid() throws Exception {
            assertTrue(other.checkSequencer(grant.get().sequencer()).isPresent(),
                    "the application has a lock that the cell does not know");
        }
    }

    @Test
    void anInterruptedDeletionMayHaveBeenApplied() throws Exception {
        Overlap overlap = new Overlap(client, () -> client.delete(path));
        assertFalse(relay.deliver(overlap.request).hasError());
        overlap.interrupt();
        overlap.assertGrantIsValid();
    }

    @Test
    void anInterruptedDeletionMayArriveLate() throws Exception {
        Overlap overlap = new Overlap(client,
                () -> client.multi(Op.ifExists(path), Op.delete(path)));
        overlap.interrupt();
        overlap.deliverAfterGrant();
        overlap.assertGrantIsValid();
    }

    @Test
    void aDeletionThatHasTimedOutMayArriveLate() throws Exception {
        try (ChubbyClient hasty = CELL.client().servers(relay.address()).lease(HANG)
                .connectTimeout(HANG).callTimeout(Duration.ofSeconds(2)).build()) {
            Overlap overlap = new Overlap(hasty, () -> hasty.delete(path));
            assertEquals(ErrorCode.OUTCOME_UNKNOWN, ((ChubbyException) overlap.failure()).code());
            overlap.deliverAfterGrant();
            overlap.assertGrantIsValid();
        }
    }

    @Test
    void aWithheldGrantMayBeRevokedUnheard() throws Exception {
        Overlap overlap = new Overlap(client,
                () -> client.multi(Op.ifAbsent(path), Op.delete(path)));
        revoke();
        client.ping(HANG); // The relay has dropped the news.
        relay.losesPushes = false;
        relay.cut();
        assertEquals(ErrorCode.GUARD_FAILED, ((ChubbyException) overlap.failure()).code());
        overlap.assertGrantIsValid();
    }

    @Test
    void aDeletionThatCannotSucceedKeepsTheLock() throws Exception {
        FencedLock term = client.election(path).campaign("me");
        refused(ErrorCode.NOT_EMPTY, "", () -> client.delete(path));
        refused(ErrorCode.WRONG_CELL, "", () -> client.delete(path.replace("local", "tokyo")));
        assertTrue(term.isHeld());
    }

    @Test
    void theSafeDeleteRefusesANodeInUse() throws Exception {
        assertFalse(client.deleteIfUnused(path));
        // The second acquisition leaves a spare handle, which must not count as a use.
        client.lock(path).close();
        FencedLock lock = client.lock(path);
        assertFalse(client.deleteIfUnused(path));
        assertTrue(lock.isHeld() && other.checkSequencer(lock.sequencer()).isPresent());
        lock.release().get();
        assertTrue(client.deleteIfUnused(path));
        assertTrue(other.read(path).isEmpty());
    }

    @Test
    void theSafeDeleteFailsOnAnOlderCell() throws Exception {
        client.write(path, utf8(""));
        relay.passes = request -> {
            boolean lacksHandle = request.hasDelete() && request.getDelete().getHandle().isEmpty();
            if (lacksHandle) {
                relay.refuse(request, Wire.Code.HANDLE_INVALID);
            }
            return !lacksHandle;
        };
        refused(ErrorCode.UNIMPLEMENTED, "upgrade", () -> client.deleteIfUnused(path));
        assertTrue(other.read(path).isPresent());
    }
}
