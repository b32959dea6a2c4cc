package chubby;

import static chubby.Checks.HANG;
import static chubby.Checks.refused;
import static chubby.Checks.run;
import static chubby.Checks.waitFor;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import chubby.internal.Wire;
import chubby.testing.DevCell;
import java.time.Duration;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The parts of claims that are specific to Java. The conformance suite tests the rest. */
@Timeout(90)
class ClaimTest {
    private static final Duration HOUR = Duration.ofHours(1);
    @AutoClose
    private static final DevCell CELL = DevCell.start();

    @AutoClose
    private final ChubbyClient client = builder().build();

    private static ChubbyClient.Builder builder() {
        return CELL.client().lease(HANG).connectTimeout(HANG);
    }

    private static FutureTask<Claim> enqueue(ChubbyClient client, String path) throws Exception {
        FutureTask<Claim> wait = new FutureTask<>(
                () -> client.claim(path, HOUR, ClaimOptions.exclusive().withOwner("in-line")));
        new Thread(wait).start();
        waitFor("a waiter", () -> run(Checks.TOOL, "--servers", CELL.servers(), "who", path)
                .contains("in-line"));
        return wait;
    }

    @Test
    void closeLeavesTheQueueAndKeepsGrantedClaims() throws Exception {
        String path = "/ls/local/a/b/job";
        Claim claim;
        FutureTask<Claim> wait;
        try (ChubbyClient first = builder().build()) {
            claim = first.claim(path, HOUR);
            wait = enqueue(first, path);
        }
        Throwable failure = assertThrows(ExecutionException.class, wait::get).getCause();
        assertEquals(ErrorCode.CLOSED, ((ChubbyException) failure).code());
        assertFalse(claim.toString().contains(claim.id()));
        assertEquals(claim.token(), client.extend(path, claim.id(), HOUR).token());
        assertTrue(client.release(path, claim.id()));
        assertTrue(client.tryClaim(path, HOUR, Duration.ZERO).isPresent());
    }

    @Test
    void waitContinuesAfterItsNodeIsDeleted() throws Exception {
        FencedLock lock = client.lock("/ls/local/deleted");
        FutureTask<Claim> wait = enqueue(client, lock.path());
        client.delete(lock.path());
        assertTrue(wait.get().token() > lock.token());
        assertEquals(lock.fenceName(), wait.get().fenceName());
    }

    @Test
    void missingAndAmbiguousIdsAreRefused() {
        for (String id : new String[] {null, "", "a\0b", "\ud800"}) {
            refused(ErrorCode.INVALID_ARGUMENT, "128", () -> ClaimOptions.shared().withId(id));
            refused(ErrorCode.INVALID_ARGUMENT, "128", () -> client.release("/ls/local/a", id));
        }
    }

    @Test
    void oldCellIsExplained() throws Exception {
        try (Relay relay = new Relay(CELL.servers());
                ChubbyClient old = builder().servers(relay.address()).build()) {
            relay.passes = request -> {
                if (request.hasClaim()) {
                    relay.refuse(request, Wire.Code.UNIMPLEMENTED);
                }
                return !request.hasClaim();
            };
            refused(ErrorCode.UNIMPLEMENTED, "chubby upgrade finish",
                    () -> old.claim("/ls/local/old", HOUR));
        }
    }
}
