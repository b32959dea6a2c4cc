package chubby;

import static chubby.Checks.HANG;
import static chubby.Checks.waitFor;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import chubby.internal.Wire;
import chubby.testing.DevCell;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** In a crowd, a holder with the default lease finds the master without needless connections. */
@Timeout(90)
class StandbyTest {
    @AutoClose
    private static final DevCell CELL = DevCell.start();

    @AutoClose
    private final Relay master = new Relay(CELL.servers());
    @AutoClose
    private final Relay successor = new Relay(CELL.servers());
    @AutoClose
    private final ChubbyClient client =
            CELL.client().servers(master.address()).connectTimeout(HANG).build();

    StandbyTest() throws IOException {
        master.others = List.of(successor.address());
        master.returnWithinMs = 1;
        successor.returnWithinMs = 1;
    }

    private void awaitStandby() throws Exception {
        waitFor("the standby connection", () -> successor.answers.get() > 0);
    }

    @Test
    void aFailoverUsesTheStandbyConnection() throws Exception {
        Set<String> requests = ConcurrentHashMap.newKeySet();
        successor.passes = request -> {
            requests.add(request.getRequestCase().name());
            return true;
        };
        FencedLock lock = client.lock("/ls/local/standby");
        awaitStandby();
        assertEquals(Set.of("FIND_MASTER"), requests);
        master.close();
        assertTrue(client.checkSequencer(lock.sequencer()).isPresent() && lock.isHeld());
        assertEquals(1, successor.connections.get());
    }

    @Test
    void aWaiterRestoresItsStandbyConnection() throws Exception {
        try (ChubbyClient holder = CELL.client().build()) {
            holder.lock("/ls/local/awaited");
            client.lockAsync("/ls/local/awaited", LockOptions.exclusive());
            awaitStandby();
            successor.cut();
            waitFor("another connection", () -> successor.connections.get() == 2);
        }
    }

    @Test
    void aSilentStandbyConnectionIsReplacedWithinTheLease() throws Exception {
        FencedLock lock = client.lock("/ls/local/forgotten");
        awaitStandby();
        successor.mute();
        master.passes = request -> false;
        assertTrue(client.checkSequencer(lock.sequencer()).isPresent() && lock.isHeld());
        assertEquals(2, successor.connections.get());
    }

    @Test
    void aSilentStandbyConnectionCanStillWinItsRace() throws Exception {
        FencedLock lock = client.lock("/ls/local/late");
        awaitStandby();
        CompletableFuture<Void> raced = new CompletableFuture<>();
        AtomicInteger questions = new AtomicInteger();
        successor.answersOldStreams = true;
        successor.passes = request -> {
            if (request.hasFindMaster() && questions.incrementAndGet() > 1) {
                raced.complete(null);
                return false;
            }
            raced.join();
            return true;
        };
        master.close();
        assertTrue(client.checkSequencer(lock.sequencer()).isPresent() && lock.isHeld());
    }

    /** The master is silent because it is busy, and more work would keep it so. */
    @Test
    void aLateHolderCausesNoFurtherWork() throws Exception {
        successor.follows = master.address();
        successor.others = List.of(master.address());
        try (ChubbyClient late = CELL.client().servers(master.address()).connectTimeout(HANG)
                .lease(Duration.ofSeconds(4)).build()) {
            FencedLock lock = late.lock("/ls/local/busy");
            master.passes = request -> false;
            lock.whenLost().toCompletableFuture().get();
            int answers = successor.answers.get();
            int connections = master.connections.get();
            master.passes = request -> true;
            master.cut();
            assertTrue(answers <= 6, "the follower was asked " + answers + " times");
            assertTrue(connections <= 2, "the master got " + connections + " connections");
        }
    }

    @Test
    void aMasterThatIsElectedAgainNeedsNoNewConnection() throws Exception {
        AtomicBoolean wasRefused = new AtomicBoolean();
        master.others = List.of();
        FencedLock lock = client.lock("/ls/local/again");
        master.passes = request -> {
            if (request.hasCheckSequencer() && !wasRefused.getAndSet(true)) {
                master.refuse(request, Wire.Code.EPOCH_CHANGED);
                return false;
            }
            return true;
        };
        assertTrue(client.checkSequencer(lock.sequencer()).isPresent() && lock.isHeld());
        assertEquals(1, master.connections.get());
    }

    @Test
    void aSlowHandshakeIsNeitherAbandonedNorRepeated() throws Exception {
        try (ServerSocket slow = new ServerSocket(0, 8, InetAddress.getByName("127.0.0.1"))) {
            master.others = List.of("127.0.0.1:" + slow.getLocalPort());
            client.lock("/ls/local/patient");
            try (Socket first = slow.accept()) {
                master.close();
                // Without a crowd, the client would connect again within five seconds.
                slow.setSoTimeout(Standbys.GREETING_MS / 2);
                assertThrows(SocketTimeoutException.class, slow::accept);
                first.setSoTimeout(1);
                assertThrows(SocketTimeoutException.class,
                        first.getInputStream()::readAllBytes);
            }
        }
    }
}
