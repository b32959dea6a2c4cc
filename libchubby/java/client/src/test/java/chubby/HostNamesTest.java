package chubby;

import static chubby.Checks.HANG;
import static chubby.Checks.waitFor;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotSame;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertTrue;

import chubby.internal.Wire;
import chubby.testing.DevCell;
import io.grpc.Metadata;
import io.grpc.Server;
import io.grpc.ServerCall;
import io.grpc.ServerServiceDefinition;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The table of host names, and names with several addresses. */
@Timeout(180)
class HostNamesTest {
    @AutoClose
    private static final DevCell CELL = DevCell.start();
    private static final int PORT = Integer.parseInt(CELL.servers().split(":")[1]);

    /** The lookup of any other name hangs until the end of the test. */
    private final Map<String, List<InetAddress>> records = new ConcurrentHashMap<>();
    private final CompletableFuture<List<InetAddress>> end = new CompletableFuture<>();
    private final BlockingQueue<Thread> hanging = new LinkedBlockingQueue<>();
    private final HostTable usual = HostTable.shared;
    private final HostTable table = new HostTable(host -> () -> {
        if (records.containsKey(host)) {
            return records.get(host);
        }
        hanging.add(Thread.currentThread());
        return end.join();
    });

    @BeforeEach
    void replaceTable() {
        HostTable.shared = table;
    }

    @AfterEach
    void restoreTable() {
        end.complete(List.of());
        HostTable.shared = usual;
    }

    private static List<InetAddress> loopback(int... octets) {
        return IntStream.of(octets).mapToObj(n -> HostLookup.cached("127.0.0." + n).get(0))
                .toList();
    }

    private List<InetAddress> resolve(String host, List<InetAddress> answer) {
        records.put(host, answer);
        CompletableFuture<Void> ended = new CompletableFuture<>();
        table.entry(host).lookUp(0, () -> ended.complete(null));
        ended.join();
        return table.entry(host).addresses();
    }

    private ChubbyClient clientAt(int... octets) {
        records.put("cell.test", loopback(octets));
        return CELL.client().servers("cell.test:" + PORT).connectTimeout(HANG).build();
    }

    private static ServerSocket listenAt(int octet) throws IOException {
        return new ServerSocket(PORT, 9, loopback(octet).get(0));
    }

    @Test
    void theTableIsBounded() {
        assertEquals(HostTable.ADDRESSES_MAX,
                resolve("used", loopback(IntStream.range(1, 200).toArray())).size());
        HostTable.Entry used = table.entry("used");
        HostTable.Entry unused = table.entry("unused");
        for (int i = 0; i < HostTable.NAMES_MAX - 1; i++) {
            table.entry("n" + i);
            assertSame(used, table.entry("used"));
        }
        assertNotSame(unused, table.entry("unused"));
    }

    @Test
    void aNameHasOneLookupWhichDelaysNoOther() throws Exception {
        HostTable.Entry slow = table.entry("slow");
        slow.refresh(0);
        Thread lookup = hanging.take();
        slow.refresh(0);
        slow.lookUp(0, () -> { });
        assertEquals(loopback(2), resolve("quick", loopback(2)));
        end.complete(loopback(3));
        lookup.join();
        assertEquals(loopback(3), slow.addresses());
        assertTrue(slow.refresh(0) > HostTable.RESOLVE_AFTER_MS);
        assertTrue(hanging.isEmpty());
    }

    @Test
    void largeCellsRefreshRarely() {
        long returnWithinMs = 4900; // This is the value for 5,000 sessions.
        long[] minutes = new long[20];
        for (int i = 0; i < minutes.length; i++) {
            resolve("known" + i, loopback(1));
            minutes[i] = table.entry("known" + i).refresh(returnWithinMs) / 60_000;
            assertTrue(minutes[i] >= 12 && minutes[i] < 25, minutes[i] + " minutes");
            assertTrue(table.entry("known" + i).refresh(0) <= HostTable.RESOLVE_INTERVAL_MS);
        }
        assertTrue(Arrays.stream(minutes).distinct().count() >= 3, "the lookups stay in step");
    }

    @Test
    void retriesBackOffToTheInterval() {
        assertEquals(30, Math.round(lastBackoffMs("small", 0) / 1000.0));
        long minutes = lastBackoffMs("large", 4900) / 60_000;
        assertTrue(minutes >= 36 && minutes < 75, minutes + " minutes");
    }

    /** Checks that the pauses of a name without an address double, and returns their limit. */
    private long lastBackoffMs(String host, long returnWithinMs) {
        HostTable.Entry entry = table.entry(host);
        long[] leastMs = new long[70]; // A backoff that went on doubling would overflow.
        long[] mostMs = new long[leastMs.length];
        for (int i = 0; i < leastMs.length; i++) {
            resolve(host, List.of()); // Dials do not count as retries.
            long beforeMs = Deadline.nowMs();
            resolve(host, List.of());
            long dueMs = entry.refresh(returnWithinMs, 0);
            leastMs[i] = dueMs - Deadline.nowMs();
            mostMs[i] = dueMs - beforeMs;
            entry.refresh(returnWithinMs, dueMs);
        }
        long limitMs = Arrays.stream(leastMs).max().orElseThrow();
        for (int i = 0; i < leastMs.length; i++) {
            long wantedMs = Math.min(1000L << Math.min(i, 20), limitMs);
            assertTrue(leastMs[i] <= wantedMs && wantedMs <= mostMs[i],
                    "a pause of " + leastMs[i] + " ms instead of " + wantedMs);
        }
        return limitMs;
    }

    @Test
    void onlyAddressesReplaceAnEntry() {
        assertEquals(List.of(), resolve("a", List.of()));
        assertTrue(table.entry("a").refresh(0) <= HostTable.RESOLVE_AFTER_MS);
        assertEquals(loopback(1, 2), resolve("b", loopback(1, 2)));
        assertEquals(loopback(1, 2), resolve("b", List.of()));
        assertFalse(table.entry("b").confirms(loopback(1).get(0), 0));
        assertEquals(loopback(3), resolve("b", loopback(3)));
    }

    @Test
    void neitherCloseNorTheExitWaitsForALookup() throws Exception {
        Thread lookup;
        try (ChubbyClient client = CELL.client().servers(CELL.servers() + ",silent.test:1")
                .connectTimeout(HANG).build()) {
            client.lock("/ls/local/close");
            lookup = hanging.take();
        }
        assertTrue(lookup.isDaemon());
        // close() waits for the client's own threads, so the lookup must not be one of them.
        assertEquals("chubby-lookup", lookup.getName());
        end.complete(List.of());
        waitFor("the end of all lookups", () -> Thread.getAllStackTraces().keySet().stream()
                .noneMatch(thread -> thread.getName().equals("chubby-lookup")));
    }

    @Test
    void anAttemptContinuesWhileLaterAddressesFail() throws Exception {
        try (ServerSocket slow = listenAt(2); ServerSocket broken = listenAt(3);
                ChubbyClient client = clientAt(2, 3)) {
            Future<?> lock = client.lockAsync("/ls/local/slow", LockOptions.exclusive());
            try (Socket near = slow.accept(); Socket far = new Socket("127.0.0.1", PORT)) {
                broken.accept().close();
                new Thread(new FutureTask<>(() ->
                        near.getInputStream().transferTo(far.getOutputStream()))).start();
                new Thread(new FutureTask<>(() ->
                        far.getInputStream().transferTo(near.getOutputStream()))).start();
                lock.get();
            }
        }
    }

    @Test
    void aReplicaWithoutAMasterIsPassedOver() throws Exception {
        Server partitioned = NettyServerBuilder
                .forAddress(new InetSocketAddress("127.0.0.2", PORT))
                .addService(ServerServiceDefinition.builder("chubby.v1.Chubby")
                        .addMethod(Link.SESSIONS, HostNamesTest::knowNoMaster).build())
                .build().start();
        try (ChubbyClient client = clientAt(2, 9, 1)) {
            assertTrue(client.lock("/ls/local/partitioned").isHeld());
        } finally {
            partitioned.shutdownNow().awaitTermination();
        }
    }

    private static ServerCall.Listener<byte[]> knowNoMaster(ServerCall<byte[], byte[]> call,
            Metadata headers) {
        call.sendHeaders(new Metadata());
        call.request(Integer.MAX_VALUE);
        return new ServerCall.Listener<>() {
            @Override
            public void onMessage(byte[] message) {
                try {
                    Wire.Lane lane = Wire.Lanes.parseFrom(message).getLanes(0);
                    Wire.ServerEnvelope answer = Wire.ServerEnvelope.newBuilder()
                            .setCallId(Wire.ClientEnvelope.parseFrom(lane.getEnvelope())
                                    .getCallId())
                            .setError(Link.error(Wire.Code.UNAVAILABLE, "no master")).build();
                    call.sendMessage(Wire.Lanes.newBuilder()
                            .addLanes(lane.toBuilder().setEnvelope(answer.toByteString()))
                            .build().toByteArray());
                } catch (IOException e) {
                    throw new UncheckedIOException(e);
                }
            }
        };
    }
}
