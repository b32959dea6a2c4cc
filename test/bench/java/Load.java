import chubby.ChubbyClient;
import chubby.LockOptions;
import java.util.ArrayList;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.locks.InterProcessSemaphoreV2;
import org.apache.curator.framework.recipes.locks.Lease;
import org.apache.curator.retry.RetryOneTime;
import org.apache.zookeeper.KeeperException;

/**
 * Generates the load of test/bench/compare with chubby's Java client or with Curator.
 *
 * <p>usage: Load chubby|curator SERVERS
 *
 * <p>It reads commands from standard input; generators.py describes them.
 */
class Load {
    static final int WRITE_INTERVAL_MS = 10;
    static final int SLOTS = 4;
    static final int CHECK_HOLD_MS = 100;
    static final AtomicInteger INSIDE = new AtomicInteger();
    static final byte[] VALUE = "x".repeat(100).getBytes();
    static final AtomicLong NAMES = new AtomicLong();
    static final ExecutorService THREADS = Executors.newCachedThreadPool();
    static final Scanner INPUT = new Scanner(System.in);

    /** A client has one session. */
    interface Client extends AutoCloseable {
        void lockAndUnlock(String name) throws Exception;

        default void lockAndUnlockNew(String name) throws Exception {
            lockAndUnlock(name);
        }

        void write(String name) throws Exception;

        void read(String name, boolean mayBeStale) throws Exception;
    }

    interface Operation {
        void run() throws Exception;
    }

    record Chubby(ChubbyClient client) implements Client {
        public void lockAndUnlock(String name) throws Exception {
            client.lock("/ls/local/" + name).close();
        }

        public void lockAndUnlockNew(String name) throws Exception {
            client.lock("/ls/local/" + name, LockOptions.exclusive().ephemeral()).close();
        }

        public void write(String name) throws Exception {
            client.write("/ls/local/" + name, VALUE);
        }

        public void read(String name, boolean mayBeStale) throws Exception {
            client.read("/ls/local/" + name).orElseThrow();
        }

        public void close() {
            client.close();
        }
    }

    record Curator(CuratorFramework client) implements Client {
        public void lockAndUnlock(String name) throws Exception {
            InterProcessMutex mutex = new InterProcessMutex(client, "/" + name);
            mutex.acquire();
            mutex.release();
        }

        public void write(String name) throws Exception {
            try {
                client.setData().forPath("/" + name, VALUE);
            } catch (KeeperException.NoNodeException e) {
                client.create().forPath("/" + name, VALUE);
            }
        }

        public void read(String name, boolean mayBeStale) throws Exception {
            if (!mayBeStale) {
                // This does not wait for the reply, so both requests share one round trip.
                client.sync().forPath("/" + name);
            }
            client.getData().forPath("/" + name);
        }

        public void close() {
            client.close();
        }
    }

    static Client connect(String library, String servers) {
        if (library.equals("chubby")) {
            return new Chubby(ChubbyClient.builder().servers(servers).cell("local").plainText().build());
        }
        // The ensemble tracker could replace the servers that the benchmark has chosen.
        CuratorFramework curator = CuratorFrameworkFactory.builder().connectString(servers)
                .ensembleTracker(false).retryPolicy(new RetryOneTime(WRITE_INTERVAL_MS)).build();
        curator.start();
        return new Curator(curator);
    }

    /** Only Curator has this workload here; driver_semaphore.c is its counterpart for chubby. */
    static Operation semaphoreCycle(Curator curator, int holdMs) {
        InterProcessSemaphoreV2 semaphore = new InterProcessSemaphoreV2(curator.client(), "/semaphore", SLOTS);
        return () -> {
            Lease lease = semaphore.acquire();
            try {
                if (INSIDE.incrementAndGet() > SLOTS) {
                    throw new IllegalStateException("more workers are inside than there are slots");
                }
                if (holdMs > 0) {
                    Thread.sleep(holdMs);
                }
            } finally {
                INSIDE.decrementAndGet();
                lease.close();
            }
        };
    }

    static Operation operation(Client client, String work, int worker) {
        String lock = "lock-" + worker;
        String key = "key-" + worker;
        return switch (work) {
            case "lock" -> () -> client.lockAndUnlock(lock);
            case "new-name" -> () -> client.lockAndUnlockNew("order-" + NAMES.incrementAndGet());
            case "contend" -> () -> client.lockAndUnlock("contended");
            case "semaphore" -> semaphoreCycle((Curator) client, 0);
            case "semaphore-check" -> semaphoreCycle((Curator) client, CHECK_HOLD_MS);
            case "write" -> () -> client.write(key);
            case "read" -> () -> client.read(key, false);
            case "stale-read" -> () -> client.read(key, true);
            default -> throw new IllegalArgumentException("unknown command: " + work);
        };
    }

    static List<Long> repeat(Operation step, long untilNs) throws Exception {
        List<Long> times = new ArrayList<>();
        do {
            long beganNs = System.nanoTime();
            step.run();
            times.add(System.nanoTime() - beganNs);
        } while (System.nanoTime() < untilNs);
        return times;
    }

    static void measure(String work, int workers, List<Client> clients, long windowNs) throws Exception {
        long fromNs = System.nanoTime();
        List<Future<List<Long>>> running = new ArrayList<>();
        for (int i = 0; i < workers; i++) {
            Operation step = operation(clients.get(i % clients.size()), work, i);
            running.add(THREADS.submit(() -> repeat(step, fromNs + windowNs)));
        }
        List<Long> times = new ArrayList<>();
        for (Future<List<Long>> worker : running) {
            times.addAll(worker.get());
        }
        long elapsedNs = System.nanoTime() - fromNs;
        times.sort(null);
        int n = times.size();
        System.out.println(n + " " + elapsedNs + " " + times.get(n / 2) + " " + times.get((int) (n * 99L / 100)));
    }

    static void outage(Client client) throws Exception {
        try (client) {
            client.write("key-0");
            AtomicLong lastNs = new AtomicLong(System.nanoTime());
            AtomicLong longestNs = new AtomicLong();
            AtomicBoolean recovered = new AtomicBoolean();
            System.out.println(0);
            Future<String> signalled = THREADS.submit(() -> INPUT.next());
            for (; !recovered.get(); Thread.sleep(WRITE_INTERVAL_MS)) {
                boolean isLate = signalled.isDone();
                // A write that fails ends its task, and is not counted.
                THREADS.submit(() -> {
                    client.write("key-0");
                    synchronized (lastNs) {
                        long nowNs = System.nanoTime();
                        longestNs.accumulateAndGet(nowNs - lastNs.getAndSet(nowNs), Math::max);
                    }
                    return recovered.compareAndSet(false, isLate);
                });
            }
            System.out.println(longestNs.get());
        }
    }

    static void reconnect(List<Client> clients, String library, String server, int count) throws Exception {
        // In parallel, because closing a ZooKeeper client is slow.
        for (Future<Client> closing : clients.stream().map(client -> THREADS.submit(() -> {
            client.close();
            return client;
        })).toList()) {
            closing.get();
        }
        clients.clear();
        for (int i = 0; i < count; i++) {
            clients.add(connect(library, server));
            clients.get(i).write("key-" + i);
        }
        System.out.println(count);
    }

    public static void main(String[] words) {
        List<Client> clients = new ArrayList<>();
        try {
            while (INPUT.hasNext()) {
                String command = INPUT.next();
                switch (command) {
                    case "connect" -> reconnect(clients, words[0], INPUT.next(), INPUT.nextInt());
                    case "outage" -> outage(connect(words[0], words[1]));
                    default -> measure(command, INPUT.nextInt(), clients.subList(0, INPUT.nextInt()),
                            INPUT.nextLong());
                }
            }
        } catch (Exception e) {
            e.printStackTrace();
            System.exit(1);
        }
        System.exit(0);
    }
}
