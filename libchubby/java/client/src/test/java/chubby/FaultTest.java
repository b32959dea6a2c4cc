package chubby;

import static chubby.Checks.HANG;
import static chubby.Checks.refused;
import static chubby.Checks.run;
import static chubby.Checks.utf8;
import static chubby.Checks.waitFor;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import chubby.internal.Wire;
import chubby.testing.DevCell;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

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
