package chubby;

import static chubby.Checks.HANG;
import static chubby.Checks.refused;
import static chubby.Checks.utf8;
import static chubby.Checks.waitFor;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import chubby.internal.Wire;
import chubby.testing.DevCell;
import com.google.protobuf.ByteString;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.logging.Level;
import java.util.logging.LogRecord;
import java.util.logging.Logger;
import java.util.logging.StreamHandler;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The client gives true answers when its JVM fails, its cell is silent or its callers give up. */
@Timeout(120)
class RecoveryTest {
    private static final Duration SHORT = Duration.ofMillis(1);

    @AutoClose
    private static final DevCell CELL = DevCell.start();

    @AutoClose
    private final Relay relay = new Relay(CELL.servers());
    private final ChubbyClient.Builder builder = CELL.client().lease(HANG).connectTimeout(HANG);

    RecoveryTest() throws IOException {
    }

    private static void exhaust() {
        throw new OutOfMemoryError("planted");
    }

    private static Link linkOf(Session session) {
        return session.cell.call(session::readyLink);
    }

    @Test
    void anErrorOnAnyThreadOrInTheLogCostsOnlyTheConnection() throws Exception {
        Logger logger = Logger.getLogger("chubby");
        AtomicInteger warnings = new AtomicInteger();
        StreamHandler broken = new StreamHandler() {
            @Override
            public void publish(LogRecord entry) {
                warnings.addAndGet(entry.getLevel() == Level.WARNING ? 1 : 0);
                throw new IllegalStateException("planted");
            }
        };
        logger.setLevel(Level.ALL);
        logger.addHandler(broken);
        try (ChubbyClient client = builder.build()) {
            FencedLock lock = client.lock("/ls/local/errors");
            Session session = lock.handle.session;
            for (Runnable fault : List.<Runnable>of(
                    () -> session.cell.later(0, RecoveryTest::exhaust),
                    () -> session.cell.threads.loop().execute(RecoveryTest::exhaust),
                    () -> linkOf(session).onEnvelope = envelope -> exhaust())) {
                Link before = linkOf(session);
                session.cell.run(fault);
                waitFor("a new link", () -> {
                    long generation = client.write("/ls/local/count", utf8(""));
                    client.write("/ls/local/count", utf8("once"), generation);
                    return linkOf(session) != before && linkOf(session) != null;
                });
                assertTrue(lock.isHeld() && client.checkSequencer(lock.sequencer()).isPresent());
            }
            waitFor("the warning", () -> warnings.get() > 0);
        } finally {
            logger.removeHandler(broken);
            logger.setLevel(null);
        }
    }

    @Test
    void withoutNewThreadsTheClientReconnectsAndReportsLosses() throws Exception {
        AtomicBoolean isExhausted = new AtomicBoolean();
        ThreadLocal<String> trap = new InheritableThreadLocal<>() {
            @Override
            protected String childValue(String value) {
                if (isExhausted.get() && Thread.currentThread().getName().startsWith("chubby")) {
                    exhaust();
                }
                return value;
            }
        };
        trap.set("");
        try (ChubbyClient client = builder.build()) {
            FencedLock lock = client.lock("/ls/local/no-threads");
            Session session = lock.handle.session;
            CompletableFuture<String> lost = lock.whenLost().toCompletableFuture();
            CompletableFuture<Void> worked = new CompletableFuture<>();
            isExhausted.set(true);
            session.cell.run(() -> session.dropLink(Wire.Error.getDefaultInstance()));
            client.ping(HANG);
            session.cell.later(0, () -> {
                session.cell.threads.run(() -> worked.complete(null));
                lock.handle.lose("planted");
            });
            assertEquals("planted", lost.get());
            assertFalse(worked.isDone());
            isExhausted.set(false);
            worked.get();
        } finally {
            isExhausted.set(false);
            trap.remove();
        }
    }

    @Test
    void allPreloadedClassesExist() {
        assertEquals(List.of(), new Preload().run());
    }

    @Test
    void aSilentCellIsNotABusyLock() throws Exception {
        ChubbyClient client = builder.lease(Duration.ofSeconds(2)).servers(relay.address()).build();
        try (client) {
            assertEquals(ConnectionState.IDLE, client.connectionState());
            waitFor("the connection", () -> {
                client.ping(HANG);
                return client.connectionState() == ConnectionState.CONNECTED;
            });
            relay.passes = request -> false;
            refused(ErrorCode.UNAVAILABLE, "", () -> client.tryLock("/ls/local/silent", SHORT));
            refused(ErrorCode.UNAVAILABLE, "", () -> client.ping(SHORT));
            waitFor("the state", () -> client.connectionState() != ConnectionState.CONNECTED);
            relay.passes = request -> true;
            relay.cut();
            client.ping(HANG);
        }
        assertEquals(ConnectionState.CLOSED, client.connectionState());
    }

    @Test
    void theShortestTryGetsAFreeLock() throws Exception {
        try (ChubbyClient client = builder.build()) {
            client.ping(HANG);
            for (LockOptions options : List.of(LockOptions.exclusive(),
                    LockOptions.exclusive().ephemeral())) {
                waitFor("a responsive cell", () -> triesBriefly(client, options));
            }
        }
    }

    /** Returns false if a busy machine caused the two seconds of silence that end a try. */
    private static boolean triesBriefly(ChubbyClient client, LockOptions options)
            throws InterruptedException {
        String path = "/ls/local/short/" + UUID.randomUUID();
        long beganMs = Deadline.nowMs();
        try {
            assertTrue(client.tryLock(path, Duration.ofNanos(1), options).isPresent());
            assertTrue(client.tryLock(path, SHORT, options).isEmpty());
            return true;
        } catch (ChubbyException e) {
            e.unless(ErrorCode.UNAVAILABLE);
            assertTrue(Deadline.nowMs() - beganMs >= 2000, e.getMessage());
            return false;
        }
    }

    @Test
    void anInterruptedThreadStartsNoWrite() throws Exception {
        try (ChubbyClient client = builder.build()) {
            long generation = client.write("/ls/local/kept", utf8("old"));
            Thread.currentThread().interrupt();
            assertThrows(InterruptedException.class,
                    () -> client.write("/ls/local/kept", utf8("abandoned")));
            assertTrue(client.write("/ls/local/kept", utf8("new"), generation) > generation);
        }
    }

    @Test
    void droppedWatchesMakeRoomAndLiveOnesMissNothing() throws Exception {
        try (ChubbyClient client = builder.build()) {
            Watch idle = client.watch("/ls/local/live");
            FutureTask<List<Change>> waiting =
                    new FutureTask<>(client.watch("/ls/local/live")::take);
            for (int i = 0; i < 1600; i++) {
                assertEquals(List.of(), client.watch("/ls/local/dropped").poll(Duration.ZERO));
                if (i == 300) {
                    idle.poll(Duration.ZERO);
                    new Thread(waiting).start();
                }
            }
            List<Change> created = List.of(new Change(Change.Kind.CREATED, "/ls/local/live",
                    client.write("/ls/local/live", utf8(""))));
            assertEquals(created, waiting.get());
            assertEquals(created, idle.take());
        }
    }

    @Test
    void aSessionNamesTheOneThatEnclosesItInTheSameCell() {
        Settings settings = new Settings(builder, Map.of("CHUBBY_WITHIN", "0a0b:7,0c0d:8,0e:x"));
        assertEquals(8, settings.enclosingSession(ByteString.fromHex("0c0d")));
        assertEquals(0, settings.enclosingSession(ByteString.fromHex("0d")));
        assertEquals(0, settings.enclosingSession(ByteString.fromHex("0e")));
    }
}
