package chubby;

import static chubby.Checks.HANG;
import static chubby.Checks.refused;
import static chubby.Checks.run;
import static chubby.Checks.waitFor;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import chubby.internal.Wire;
import chubby.testing.DevCell;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The parts of claims that are specific to Java. The conformance suite tests the rest. */
@Timeout(90)
class ClaimTest {
    private static final Duration HOUR = Duration.ofHours(1);
    private static final ClaimOptions RUN = ClaimOptions.exclusive().withId("run");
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

    /** Interrupts a call that the cell has granted, and returns the answer that it has missed. */
    private static Wire.ServerEnvelope missGrant(Relay relay, ChubbyClient caller, String path,
            Duration wait) throws Exception {
        caller.release(path, "unknown"); // The client gets a current stamp.
        CompletableFuture<Wire.ClientEnvelope> request =
                relay.withholdFirst(Wire.ClientEnvelope::hasClaim);
        FutureTask<?> call = new FutureTask<>(() -> caller.tryClaim(path, HOUR, wait, RUN));
        Thread thread = new Thread(call);
        thread.start();
        Wire.ServerEnvelope answer = relay.deliver(request.get());
        assertTrue(answer.getClaim().hasGrant(), answer::toString);
        thread.interrupt();
        assertInstanceOf(InterruptedException.class,
                assertThrows(ExecutionException.class, call::get).getCause());
        return answer;
    }

    @Test
    void lateGrantIsUndoneOnlyIfUnused() throws Exception {
        try (Relay relay = new Relay(CELL.servers());
                ChubbyClient caller = builder().servers(relay.address()).build()) {
            for (Duration wait : List.of(Duration.ZERO, HOUR)) {
                for (String use : List.of("before", "meanwhile", "never")) {
                    String path = "/ls/local/used-" + use + "-" + wait.toHours();
                    if (use.equals("before")) {
                        client.claim(path, HOUR, RUN);
                    }
                    Wire.ServerEnvelope late = missGrant(relay, caller, path, wait);
                    if (use.equals("meanwhile")) {
                        client.claim(path, HOUR, RUN);
                    }
                    relay.reply(late);
                    caller.ping(HANG); // The client has reacted, and the change follows that.
                    caller.write(path + "-barrier", new byte[0]);
                    assertEquals(!use.equals("never"), client.release(path, "run"), path);
                }
            }
        }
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
