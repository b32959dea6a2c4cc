package chubby;

import static chubby.Checks.HANG;
import static chubby.Checks.refused;
import static chubby.Checks.utf8;
import static chubby.Checks.waitFor;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import chubby.internal.Wire;
import chubby.internal.Wire.ClientEnvelope;
import chubby.testing.DevCell;
import java.io.IOException;
import java.time.Duration;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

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

    @Test
    void theCellRefusesAHolderThatHasNotHeardOfItsLoss() throws Exception {
        FencedLock writer = client.lock(path, LockOptions.shared());
        FencedLock deleter = client.lock(path, LockOptions.shared());
        long first = writer.write(file, utf8("one"));
        writer.write(file, utf8("two"), first);
        refused(ErrorCode.GENERATION_MISMATCH, "", () -> writer.write(file, utf8("old"), first));
        refused(ErrorCode.WRONG_CELL, "", () -> writer.write("/ls/tokyo/x", utf8("")));
        relay.losesPushes = true;
        Checks.run(Checks.TOOL, "revoke", "--servers", CELL.servers(), "--timeout", "60s", "--yes",
                path);
        refused(ErrorCode.LOCK_LOST, "no longer held", () -> writer.write(file, utf8("stale")));
        refused(ErrorCode.LOCK_LOST, "no longer held", () -> deleter.delete(file));
        assertFalse(writer.isHeld());
        assertEquals("two", other.read(file).orElseThrow().text());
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
        CompletableFuture<ClientEnvelope> dropped = new CompletableFuture<>();
        relay.passes = request -> !request.hasMulti() || !dropped.complete(request);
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
