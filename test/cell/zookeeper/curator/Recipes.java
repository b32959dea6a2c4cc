import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Callable;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.api.transaction.CuratorOp;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.locks.InterProcessLock;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.locks.InterProcessReadWriteLock;
import org.apache.curator.framework.recipes.locks.InterProcessSemaphoreV2;
import org.apache.curator.framework.recipes.locks.Lease;
import org.apache.curator.retry.RetryForever;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.data.Stat;

/**
 * Three clients of Curator repeat its recipes, and check them against counters in this process.
 * Their sessions are so long that no fault of the test ends them. A wrong result ends the program.
 *
 * <p>usage: Recipes SERVERS
 *
 * <p>It answers each line of its input with one line:
 *
 * <pre>
 * rounds    waits until each client has done each recipe twice more
 * hold      takes the locks below /shown, and keeps them; prints the czxids of their nodes
 * finish    ends the recipes, checks what they have left, and closes the sessions
 * </pre>
 */
class Recipes {
    interface Step {
        void run() throws Exception;
    }

    static final int CLIENTS = 3;
    static final int LEASES = 2;
    static final int MONEY = 1000;
    static final long HANG_MS = 90_000;

    static final Map<String, AtomicInteger> rounds = new ConcurrentHashMap<>();
    static final List<Thread> threads = new ArrayList<>();
    static final AtomicInteger inMutex = new AtomicInteger();
    static final AtomicInteger readers = new AtomicInteger();
    static final AtomicInteger writers = new AtomicInteger();
    static final AtomicInteger leaders = new AtomicInteger();
    static final AtomicInteger leases = new AtomicInteger();
    static final AtomicInteger additions = new AtomicInteger();
    static final AtomicInteger transfers = new AtomicInteger();
    static final AtomicInteger suspensions = new AtomicInteger();
    static final AtomicLong lastToken = new AtomicLong();
    static volatile boolean isFinished;

    final String name;
    final CuratorFramework client;
    final CuratorCache cache;
    /** Is odd while the client is connected, and grows with each change. */
    volatile int connection;
    int tickets;

    Recipes(String name, String servers) throws Exception {
        this.name = name;
        client = CuratorFrameworkFactory.newClient(servers, 40_000, 30_000, new RetryForever(100));
        client.getConnectionStateListenable().addListener((c, state) -> {
            suspensions.addAndGet(state.isConnected() ? 0 : 1);
            connection += state.isConnected() == (connection % 2 == 1) ? 2 : 1;
        });
        client.start();
        client.blockUntilConnected();
        cache = CuratorCache.build(client, "/bank");
        cache.start();
    }

    public static void main(String[] words) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, e) -> {
            e.printStackTrace();
            System.out.println("failed: " + thread.getName() + ": " + e);
            Runtime.getRuntime().halt(1);
        });
        List<Recipes> all = new ArrayList<>();
        for (int i = 0; i < CLIENTS; i++) {
            all.add(new Recipes("client" + i, words[0]));
        }
        for (String path : List.of("/counter", "/bank/a", "/bank/b")) {
            all.get(0).client.create().idempotent().creatingParentsIfNeeded()
                .forPath(path, bytes(path.equals("/bank/a") ? MONEY : 0));
        }
        all.forEach(Recipes::begin);
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            System.out.println(switch (line) {
                case "rounds" -> moreRounds();
                case "hold" -> hold(all);
                case "finish" -> finish(all);
                default -> throw new IllegalArgumentException(line);
            });
        }
        System.exit(0);
    }

    void begin() {
        InterProcessReadWriteLock both = new InterProcessReadWriteLock(client, "/both");
        repeat("mutex", this::mutex);
        repeat("reader", () -> holding(both.readLock(), () -> inside(readers, CLIENTS, writers)));
        repeat("writer", () -> holding(both.writeLock(), () -> inside(writers, 1, readers)));
        repeat("latch", this::latch);
        repeat("semaphore", this::semaphore);
        repeat("transaction", this::transfer);
    }

    // ---- the recipes ----

    void mutex() throws Exception {
        class Mutex extends InterProcessMutex {
            Mutex() {
                super(client, "/mutex");
            }

            long token() throws Exception {
                return client.checkExists().forPath(getLockPath()).getCzxid();
            }
        }
        Mutex mutex = new Mutex();
        holding(mutex, () -> {
            safe(inMutex.incrementAndGet() == 1, "two clients hold the mutex");
            long token = mutex.token();
            safe(lastToken.getAndSet(token) < token, "a holder has a lower token than the last");
            int count = number(client.getData().forPath("/counter"));
            safe(count == additions.getAndIncrement(), "the counter lacks an addition");
            client.setData().forPath("/counter", bytes(count + 1));
            inMutex.decrementAndGet();
        });
    }

    void latch() throws Exception {
        int before = connection;
        try (LeaderLatch latch = new LeaderLatch(client, "/latch", name)) {
            latch.start();
            latch.await();
            // A latch that reconnects before it knows its node makes a second one, and deletes the
            // first even if it leads by it. So only the other latches promise anything.
            if (before % 2 == 1 && connection == before) {
                inside(leaders, 1, new AtomicInteger());
                counter("leader").incrementAndGet();
            }
        }
    }

    void semaphore() throws Exception {
        try (Lease lease = new InterProcessSemaphoreV2(client, "/semaphore", LEASES).acquire()) {
            inside(leases, LEASES, new AtomicInteger());
        }
    }

    /** Moves money, and replaces this client's ticket in one transaction. The cache follows. */
    void transfer() throws Exception {
        Stat a = new Stat();
        Stat b = new Stat();
        int inA = number(client.getData().storingStatIn(a).forPath("/bank/a"));
        int inB = number(client.getData().storingStatIn(b).forPath("/bank/b"));
        String oldTicket = "/bank/" + name + "-" + tickets;
        String ticket = "/bank/" + name + "-" + (tickets + 1);
        List<CuratorOp> ops = new ArrayList<>(List.of(
            client.transactionOp().create().forPath(ticket),
            client.transactionOp().setData().withVersion(a.getVersion())
                .forPath("/bank/a", bytes(inA - 1)),
            client.transactionOp().setData().withVersion(b.getVersion())
                .forPath("/bank/b", bytes(inB + 1))));
        if (tickets > 0) {
            ops.add(client.transactionOp().delete().forPath(oldTicket));
        }
        try {
            client.transaction().forOperations(ops);
        } catch (KeeperException.BadVersionException e) {
            safe(client.checkExists().forPath(ticket) == null, "it was refused, and applied");
            return;
        } catch (KeeperException.NodeExistsException e) {
            // Curator has sent it again, because the answer was lost.
        }
        safe(inA + inB == MONEY && a.getVersion() == b.getVersion(), "half a transaction shows");
        tickets++;
        transfers.incrementAndGet();
        await(name + "'s cache shows " + ticket, () -> cache.get(ticket).isPresent()
            && cache.get(oldTicket).isEmpty()
            && cache.get("/bank/b").filter(node -> number(node.getData()) > inB).isPresent());
        counter("cache").incrementAndGet();
    }

    // ---- the commands ----

    static String moreRounds() throws Exception {
        Map<String, Integer> wanted = new TreeMap<>();
        rounds.forEach((what, count) -> wanted.put(what, count.get() + 2));
        for (String what : wanted.keySet()) {
            await(what + " goes on", () -> rounds.get(what).get() >= wanted.get(what));
        }
        return "done";
    }

    static String hold(List<Recipes> all) throws Exception {
        CuratorFramework first = all.get(0).client;
        CuratorFramework second = all.get(1).client;
        new InterProcessMutex(first, "/shown/mutex").acquire();
        start("waiter", () -> {
            try {
                new InterProcessMutex(second, "/shown/mutex").acquire();
            } catch (Exception e) {
                check(isFinished, "the waiter has failed: " + e);
            }
            safe(isFinished, "the waiter has got a mutex that is held");
        });
        await("the waiter's node", () -> first.getChildren().forPath("/shown/mutex").size() == 2);
        new InterProcessReadWriteLock(first, "/shown/read").readLock().acquire();
        new InterProcessReadWriteLock(second, "/shown/read").readLock().acquire();
        new InterProcessReadWriteLock(first, "/shown/write").writeLock().acquire();
        LeaderLatch latch = new LeaderLatch(second, "/shown/latch", "the leader");
        latch.start();
        latch.await();
        List<String> fields = new ArrayList<>();
        for (String lock : first.getChildren().forPath("/shown")) {
            List<Long> czxids = new ArrayList<>();
            for (String node : first.getChildren().forPath("/shown/" + lock)) {
                czxids.add(first.checkExists().forPath("/shown/" + lock + "/" + node).getCzxid());
            }
            czxids.sort(Comparator.naturalOrder());
            fields.add("\"" + lock + "\": " + czxids);
        }
        return "{" + String.join(", ", fields) + "}";
    }

    static String finish(List<Recipes> all) throws Exception {
        isFinished = true;
        for (Thread thread : threads) {
            await(thread.getName() + " ends", () -> !thread.isAlive());
        }
        CuratorFramework first = all.get(0).client;
        safe(number(first.getData().forPath("/counter")) == additions.get(), "additions are lost");
        safe(number(first.getData().forPath("/bank/b")) == transfers.get(), "transfers are lost");
        safe(number(first.getData().forPath("/bank/a")) + transfers.get() == MONEY,
            "money is lost");
        Map<String, Long> tree = new TreeMap<>();
        for (String node : first.getChildren().forPath("/bank")) {
            tree.put("/bank/" + node, first.checkExists().forPath("/bank/" + node).getMzxid());
        }
        check(tree.size() == 2 + CLIENTS, "each client must have one ticket: " + tree);
        for (Recipes one : all) {
            await(one.name + "'s cache equals " + tree, () -> {
                Map<String, Long> cached = new TreeMap<>();
                one.cache.stream().forEach(n -> cached.put(n.getPath(), n.getStat().getMzxid()));
                cached.remove("/bank");
                return cached.equals(tree);
            });
        }
        all.forEach(one -> one.client.close());
        return String.format("{\"additions\": %s, \"transfers\": %s, \"suspensions\": %s}",
            additions, transfers, suspensions);
    }

    // ---- helpers ----

    AtomicInteger counter(String what) {
        return rounds.get(name + " " + what);
    }

    void repeat(String what, Step step) {
        for (String counted : List.of(what, "leader", "cache")) {
            rounds.putIfAbsent(name + " " + counted, new AtomicInteger());
        }
        threads.add(start(name + " " + what, () -> {
            while (!isFinished) {
                step.run();
                counter(what).incrementAndGet();
                Thread.sleep(ThreadLocalRandom.current().nextInt(100));
            }
        }));
    }

    static Thread start(String name, Step step) {
        Thread thread = new Thread(() -> {
            try {
                step.run();
            } catch (Exception e) {
                throw new IllegalStateException(e);
            }
        }, name);
        thread.start();
        return thread;
    }

    static void holding(InterProcessLock lock, Step step) throws Exception {
        lock.acquire();
        step.run();
        lock.release();
    }

    /** Stays a moment among at most so many others, while nobody of the excluded kind is there. */
    static void inside(AtomicInteger own, int most, AtomicInteger excluded) throws Exception {
        safe(own.incrementAndGet() <= most, "more than " + most + " are inside");
        safe(excluded.get() == 0, "a reader and a writer are inside");
        Thread.sleep(40);
        own.decrementAndGet();
    }

    static void await(String what, Callable<Boolean> condition) throws Exception {
        for (long waited = 0; !condition.call(); waited += 20) {
            check(waited < HANG_MS, "not within " + HANG_MS + " ms: " + what);
            Thread.sleep(20);
        }
    }

    static void check(boolean holds, String message) {
        if (!holds) {
            throw new AssertionError(message);
        }
    }

    /** Checks a safety property, like violated() in lib/cases.py. */
    static void safe(boolean holds, String message) {
        check(holds, "VIOLATED " + message);
    }

    static byte[] bytes(int number) {
        return Integer.toString(number).getBytes();
    }

    static int number(byte[] bytes) {
        return Integer.parseInt(new String(bytes));
    }
}
