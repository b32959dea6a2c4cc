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
import chubby.testing.DevCell;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The client against a real cell. The conformance suite has the faults of locks and sessions. */
@Timeout(180)
class ClientTest {
    private static final LockOptions PLAIN = LockOptions.exclusive().withLockDelay(Duration.ZERO);

    @AutoClose
    private static final DevCell CELL = DevCell.start("--cell", "berlin");

    @AutoClose
    private final ChubbyClient client = connect();

    private static ChubbyClient connect() {
        return CELL.client().lease(HANG).connectTimeout(HANG).build();
    }

    private static String tool(String... words) throws IOException {
        return Checks.run(Stream.concat(Stream.of(Checks.TOOL, words[0], "--servers",
                CELL.servers()), Stream.of(words).skip(1)).toArray(String[]::new));
    }

    private static void waitForWaiter(String path, String owner) throws Exception {
        waitFor("the waiter " + owner, () -> tool("who", "--json", path).contains(owner));
    }

    @Test
    void aLockExcludesOthersAndHasAGrowingToken() throws Exception {
        String path = "/ls/local/missing/parents/job";
        FencedLock first = client.lock(path, PLAIN.withOwner("order 4711"));
        assertEquals("/ls/berlin/missing/parents/job", first.fenceName());
        assertTrue(tool("who", path).contains("order 4711"));
        assertEquals(OptionalLong.of(first.token()), client.checkSequencer(first.sequencer()));
        assertEquals(Optional.empty(), client.tryLock(path));
        assertEquals(Optional.empty(), client.tryLock(first.fenceName(), Duration.ofMillis(50)));
        CompletableFuture<String> lost = first.whenLost().toCompletableFuture();
        first.close();
        first.close();
        assertFalse(first.isHeld());
        assertThrows(CompletionException.class, lost::join);
        assertEquals(OptionalLong.empty(), client.checkSequencer(first.sequencer()));
        assertTrue(client.tryLock(path, HANG).orElseThrow().token() > first.token());
    }

    @Test
    void sharedLocksExcludeOnlyAWriter() throws Exception {
        String path = "/ls/local/shared";
        assertEquals(client.lock(path, LockOptions.shared()).token(),
                client.tryLock(path, Duration.ZERO, LockOptions.shared()).orElseThrow().token());
        assertEquals(Optional.empty(), client.tryLock(path));
    }

    @Test
    void anInterruptEndsAWaitButNotARelease() throws Exception {
        String path = "/ls/local/interrupted";
        FencedLock holder = client.lock(path);
        FutureTask<FencedLock> wait =
                new FutureTask<>(() -> client.lock(path, PLAIN.withOwner("impatient")));
        Thread thread = new Thread(wait);
        thread.start();
        waitForWaiter(path, "impatient");
        thread.interrupt();
        assertInstanceOf(InterruptedException.class,
                assertThrows(ExecutionException.class, wait::get).getCause());
        Thread.currentThread().interrupt();
        holder.close();
        assertTrue(Thread.interrupted());
        assertTrue(client.tryLock(path, HANG).isPresent());
    }

    @Test
    void aDeadlockIsRefused() throws Exception {
        try (ChubbyClient other = connect()) {
            client.lock("/ls/local/left");
            other.lock("/ls/local/right");
            other.lockAsync("/ls/local/left", PLAIN.withOwner("crossing"));
            waitForWaiter("/ls/local/left", "crossing");
            refused(ErrorCode.DEADLOCK, "",
                    () -> client.lock("/ls/local/right", PLAIN.refusingDeadlock()));
        }
    }

    @Test
    void filesAreWrittenWithGenerations() throws Exception {
        String path = "/ls/local/files/deep/größe";
        assertEquals(Optional.empty(), client.read(path));
        long first = client.write(path, utf8("one"));
        assertEquals(first, client.read(path).orElseThrow().generation());
        long second = client.write(path, utf8("zwölf"), first);
        refused(ErrorCode.GENERATION_MISMATCH, "", () -> client.write(path, utf8("late"), first));
        refused(ErrorCode.EXISTS, "", () -> client.create(path, utf8("again")));
        assertEquals("zwölf", client.read(path).orElseThrow().text());
        assertEquals(second, client.read(path).orElseThrow().generation());
        client.write(path, new byte[256 * 1024]);
        refused(ErrorCode.TOO_LARGE, "256 KiB", () -> client.write(path, new byte[256 * 1024 + 1]));
        assertEquals(List.of("größe"), client.list("/ls/local/files/deep"));
        refused(ErrorCode.NOT_DIRECTORY, "", () -> client.list(path));
        refused(ErrorCode.NOT_DIRECTORY, "", () -> client.lock(path + "/a/b"));
        refused(ErrorCode.NOT_DIRECTORY, "", () -> client.write(path + "/a/b", utf8("")));
        refused(ErrorCode.IS_DIRECTORY, "", () -> client.read("/ls/local/files"));
        refused(ErrorCode.NOT_EMPTY, "", () -> client.delete("/ls/local/files"));
        assertTrue(client.delete(path));
        assertFalse(client.delete(path));
    }

    @Test
    void aZnodeIsReadAndListedButNotChanged() throws Exception {
        String root = "/ls/local/zookeeper";
        Handle.open(client.lock("/ls/local/gateway").handle.session, Wire.OpenRequest.newBuilder()
                .setPath(root).setRead(true).setWrite(true).setKind(Wire.NodeKind.NODE_ZNODE)
                .setCreate(Wire.OpenRequest.Create.CREATE_MUST), Deadline.after(HANG));
        assertEquals("", client.read(root).orElseThrow().text());
        assertTrue(client.list("/ls/local").contains("zookeeper"));
        assertEquals(List.of(), client.list(root));
        for (String path : List.of(root, root + "/a/b")) {
            refused(ErrorCode.WRONG_KIND, "", () -> client.write(path, utf8("")));
            refused(ErrorCode.WRONG_KIND, "", () -> client.lock(path));
        }
    }

    @Test
    void badInputIsRefusedAndHarmsNoLock() throws Exception {
        FencedLock lock = client.lock("/ls/local/bystander");
        for (String path : List.of("", "job", "/ls/", "/ls/Local/x", "/ls/local//x", "/ls/local/x/",
                "/ls/local/..", "/ls/local/a\0b", "/ls/local/\ud800",
                "/ls/local/" + "x".repeat(256), "/ls/local" + "/abc".repeat(257))) {
            refused(ErrorCode.INVALID_PATH, "/ls/CELL/NAME", () -> client.lock(path));
        }
        refused(ErrorCode.INVALID_PATH, "", () -> client.lock("/ls/local" + "/a".repeat(200)));
        refused(ErrorCode.WRONG_CELL, "", () -> client.lock("/ls/tokyo/job"));
        refused(ErrorCode.INVALID_ARGUMENT, "", () -> client.checkSequencer("nonsense"));
        refused(ErrorCode.INVALID_ARGUMENT, "", () -> client.checkSequencer("x/ls/berlin/y"));
        refused(ErrorCode.TOO_LARGE, "256", () -> PLAIN.withOwner("ä".repeat(129)));
        refused(ErrorCode.INVALID_ARGUMENT, "1024", () -> client.shards("/ls/local/s", 1025));
        assertTrue(client.checkSequencer(lock.sequencer()).isPresent());
    }

    @Test
    void aWatchMissesNothingAcrossSessions() throws Exception {
        Watch watch = client.watch("/ls/local/watched");
        assertEquals(List.of(), watch.poll(Duration.ofMillis(10)));
        long made = client.write("/ls/local/watched", utf8("1"));
        assertEquals(List.of(new Change(Change.Kind.CREATED, "/ls/local/watched", made)),
                watch.take());
        FencedLock lock = client.lock("/ls/local/watcher", PLAIN);
        assertEquals(List.of(), watch.poll(Duration.ofMillis(10)));
        long session = lock.handle.session.cell.call(lock.handle.session::header).getSessionId();
        Checks.run(Checks.TOOL, "session", "end", "--servers", CELL.servers(), "" + session);
        waitFor("the loss", lock.whenLost().toCompletableFuture()::isDone);
        tool("put", "/ls/local/watched", "2");
        assertEquals(List.of(Change.Kind.MODIFIED),
                watch.poll(HANG).stream().map(Change::kind).toList());
        assertFalse(lock.isHeld());
    }

    /** The cell may report the end of a session without first reporting each of its locks. */
    @Test
    void aSessionThatEndsLosesItsLocks() throws Exception {
        FencedLock lock = client.lock("/ls/local/of-ended-session", PLAIN);
        var lost = lock.whenLost().toCompletableFuture();
        Session session = lock.handle.session;
        session.cell.call(() -> {
            session.end(new ChubbyException(ErrorCode.SESSION_EXPIRED, "the session has ended"));
            return null;
        });
        waitFor("the loss", lost::isDone);
        assertFalse(lock.isHeld());
    }

    @Test
    void tooManyWatchesAreRefusedAndHarmNoLock() throws Exception {
        FencedLock lock = client.lock("/ls/local/beside-watches");
        List<Watch> watches = new ArrayList<>();
        while (watches.size() < 1100) { // They are more than a stream may have calls.
            watches.add(client.watch("/ls/local/quiet"));
        }
        List<FutureTask<List<Change>>> waits = new ArrayList<>();
        for (Watch watch : watches.subList(1, 514)) {
            waits.add(new FutureTask<>(watch::take));
            new Thread(waits.get(waits.size() - 1)).start();
        }
        waitFor("a refusal", () -> waits.stream().anyMatch(FutureTask::isDone));
        int refusals = 0;
        for (Watch watch : watches.subList(514, 1100)) {
            try {
                watch.poll(Duration.ZERO);
            } catch (ChubbyException e) {
                e.unless(ErrorCode.RESOURCE_EXHAUSTED);
                refusals++;
            }
        }
        // A master that refuses this call refuses a KeepAlive too.
        assertTrue(client.checkSequencer(lock.sequencer()).isPresent());
        assertEquals(1100 - 514, refusals);
        client.write("/ls/local/quiet", utf8(""));
        waitFor("the end of the waits", () -> waits.stream().allMatch(FutureTask::isDone));
        assertEquals(Change.Kind.CREATED, watches.get(0).take().get(0).kind());
        assertEquals(Change.Kind.CREATED, watches.get(1099).take().get(0).kind());
    }

    @Test
    void theToolAndJavaSeeTheSameLeader() throws Exception {
        String path = "/ls/local/election";
        Election election = client.election(path);
        assertEquals(Optional.empty(), election.leader());
        FencedLock first = election.campaign("db1:5432", PLAIN);
        assertEquals("db1:5432", tool("leader", path));
        FutureTask<FencedLock> rival = new FutureTask<>(() -> election.campaign("db2:5432"));
        new Thread(rival).start();
        waitForWaiter(path, "db2:5432");
        // The deposed leader keeps its file open, so its successor has to remove that.
        tool("revoke", "--yes", path);
        first.whenLost().toCompletableFuture().get();
        FencedLock second = rival.get();
        first.close();
        assertEquals(Optional.of(new Leader("db2:5432", second.token())), election.nextLeader(0));
        Process third = new ProcessBuilder(Checks.TOOL, "elect", "--servers", CELL.servers(),
                "--address", "db3:5432", path, "--", "cat").start();
        try {
            second.close();
            assertEquals("db3:5432", election.nextLeader(0).orElseThrow().address());
        } finally {
            third.getOutputStream().close();
            third.waitFor();
        }
        // The file of a deposed leader outlives its lock.
        election.campaign("db4:5432", PLAIN);
        tool("revoke", "--yes", path);
        assertTrue(client.read(path + "/leader").isPresent());
        assertEquals(Optional.empty(), election.leader());
    }

    private static long heapBytes() {
        System.gc();
        return Runtime.getRuntime().totalMemory() - Runtime.getRuntime().freeMemory();
    }

    @Test
    void tenThousandLocksTakeLittleMemoryAndTheNextIsRefused() throws Exception {
        client.write("/ls/local/many/0", utf8(""));
        long before = heapBytes();
        List<FencedLock> locks = new ArrayList<>();
        for (int first = 0; first < 10_000; first += 500) {
            IntStream.range(first, first + 500)
                    .mapToObj(i -> client.lockAsync("/ls/local/many/" + i, PLAIN)).toList()
                    .forEach(lock -> locks.add(lock.join()));
        }
        locks.forEach(FencedLock::whenLost);
        long each = (heapBytes() - before) / locks.size();
        System.out.println("bytes for each held lock: " + each);
        assertTrue(each <= 4000, each + " bytes");
        refused(ErrorCode.RESOURCE_EXHAUSTED, "handles", () -> client.lock("/ls/local/many/more"));
        locks.get(0).close();
        assertTrue(client.list("/ls/local/many").size() >= 10_000);
    }

    @Test
    void closeEndsLocksWaitsAndThreads() throws Exception {
        FencedLock lock = client.lock("/ls/local/closed");
        CompletableFuture<String> lost = lock.whenLost().toCompletableFuture();
        CompletableFuture<FencedLock> waiter =
                client.lockAsync("/ls/local/closed", PLAIN.withOwner("late"));
        waitForWaiter("/ls/local/closed", "late");
        client.close();
        assertEquals("the client is closed", lost.get());
        refused(ErrorCode.CLOSED, "", () -> Deadline.NEVER.await(waiter));
        refused(ErrorCode.CLOSED, "", () -> client.lock("/ls/local/closed"));
        refused(ErrorCode.CLOSED, "", () -> client.read("/ls/local/closed"));
        waitFor("the end of all threads", () -> Thread.getAllStackTraces().keySet().stream()
                .noneMatch(thread -> thread.getName().matches("(chubby|grpc)-.*")));
        try (ChubbyClient next = connect()) {
            assertTrue(next.tryLock("/ls/local/closed").isPresent());
        }
    }
}
