package chubby;

import static chubby.Checks.HANG;
import static chubby.Checks.waitFor;
import static java.util.concurrent.TimeUnit.NANOSECONDS;
import static org.junit.jupiter.api.Assertions.assertEquals;

import chubby.testing.DevCell;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Function;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/**
 * A caller that gives up at a random moment leaves neither a holder nor a waiter, and a caller that
 * receives the lock holds it. $GIVE_UP_SEED selects other moments.
 */
@Timeout(180)
class GiveUpTest {
    private static final long SEED =
            Long.parseLong(System.getenv().getOrDefault("GIVE_UP_SEED", "1"));
    private static final int ROUNDS = 5;
    private static final Duration HOUR = Duration.ofHours(1);
    @AutoClose
    private static final DevCell CELL = DevCell.start();

    @AutoClose
    private final ChubbyClient client = CELL.client().lease(HANG).connectTimeout(HANG).build();
    @AutoClose
    private final ChubbyClient rival = CELL.client().lease(HANG).connectTimeout(HANG).build();
    @AutoClose("shutdownNow")
    private final ExecutorService pool = Executors.newFixedThreadPool(4);
    private final Queue<String> wronglyReleased = new ConcurrentLinkedQueue<>();
    private final Map<String, Way> ways = new TreeMap<>();

    /** Asks for a lock that is taken. The result gives up, unless it gets the lock first. */
    private interface Way {
        Callable<?> begin(String path, LockOptions options, long afterNs);
    }

    /** Returns what the call has obtained, or null. */
    private interface Call {
        AutoCloseable run(String path, LockOptions options, Duration timeout) throws Exception;
    }

    private interface Ending {
        void apply(CompletableFuture<?> stage, long afterNs);
    }

    private static Executor after(long delayNs) {
        return CompletableFuture.delayedExecutor(delayNs, NANOSECONDS, Runnable::run);
    }

    /** The pause lets the caller give up while the callback has the lock. */
    private FencedLock use(FencedLock lock) {
        if (lock != null) {
            try (lock) {
                LockSupport.parkNanos(2_000_000);
                if (!lock.isHeld()) {
                    wronglyReleased.add(lock.path());
                }
            }
        }
        return lock;
    }

    private void addChain(String name,
            Function<CompletableFuture<FencedLock>, CompletableFuture<?>> chain) {
        Map<String, Ending> endings = Map.of(
                "orTimeout", (stage, ns) -> stage.orTimeout(ns, NANOSECONDS),
                "cancel", (stage, ns) -> after(ns).execute(() -> stage.cancel(true)),
                "fail", (stage, ns) -> after(ns).execute(
                        () -> stage.completeExceptionally(new IllegalStateException())));
        endings.forEach((how, ending) -> ways.put(name + "-" + how, (path, options, ns) -> {
            CompletableFuture<?> stage = chain.apply(client.lockAsync(path, options));
            return () -> {
                ending.apply(stage, ns);
                return stage.handle((value, failure) -> null).get();
            };
        }));
    }

    private void addStages() {
        Executor slow = CompletableFuture.delayedExecutor(2_000_000, NANOSECONDS);
        addChain("future", future -> {
            future.thenAcceptAsync(this::use, slow);
            return future;
        });
        addChain("accept", future -> future.thenAccept(this::use));
        addChain("apply", future -> future.thenApplyAsync(this::use));
        addChain("queued", future -> future.thenAcceptAsync(this::use, slow));
        addChain("rejected", future -> future.thenAcceptAsync(this::use, task -> {
            throw new RejectedExecutionException();
        }));
        addChain("compose", future -> future.thenCompose(
                lock -> CompletableFuture.supplyAsync(() -> use(lock), slow)));
        addChain("handle", future -> future.handleAsync((lock, failure) -> use(lock), slow));
        addChain("whenComplete", future -> future.whenComplete((lock, failure) -> use(lock)));
        addChain("combine", future -> future.thenCombine(new CompletableFuture<>(),
                (lock, other) -> use(lock)));
        addChain("either", future -> future.acceptEither(new CompletableFuture<>(), this::use));
        addChain("twoTimeouts", future -> future.orTimeout(HOUR.toNanos(), NANOSECONDS)
                .thenAccept(this::use));
        ways.put("future-completeOnTimeout", (path, options, ns) -> client.lockAsync(path, options)
                .completeOnTimeout(null, ns, NANOSECONDS).thenAccept(this::use)::get);
        addCall("get", (path, options, timeout) -> {
            CompletableFuture<FencedLock> future = client.lockAsync(path, options);
            try {
                return future.get(timeout.toNanos(), NANOSECONDS);
            } catch (InterruptedException | TimeoutException e) {
                return future.cancel(true) ? null : future.join();
            }
        });
    }

    private void addCall(String name, Call call) {
        ways.put(name + "-timeout", (path, options, ns) ->
                () -> finish(() -> call.run(path, options, Duration.ofNanos(ns))));
        addInterrupted(name, call);
    }

    private void addInterrupted(String name, Call call) {
        ways.put(name + "-interrupt", (path, options, ns) -> () -> {
            FutureTask<AutoCloseable> task = new FutureTask<>(() -> call.run(path, options, HOUR));
            Thread thread = new Thread(task);
            thread.start();
            LockSupport.parkNanos(ns);
            thread.interrupt();
            return finish(task::get);
        });
    }

    private Void finish(Callable<AutoCloseable> call) throws Exception {
        try (AutoCloseable obtained = call.call()) {
            if (obtained instanceof FencedLock lock) {
                use(lock);
            }
        } catch (ExecutionException e) {
            if (!(e.getCause() instanceof InterruptedException)) {
                throw e;
            }
        }
        return null;
    }

    private void addCalls() {
        addInterrupted("lock", (path, options, timeout) -> client.lock(path, options));
        addCall("tryLock", (path, options, timeout) ->
                client.tryLock(path, timeout, options).orElse(null));
        addCall("view", (path, options, timeout) -> {
            ReentrantFencedLock view = client.asLock(path, options);
            if (view.tryLock(timeout.toNanos(), NANOSECONDS)) {
                view.unlock();
            }
            return null;
        });
        addCall("slot", (path, options, timeout) ->
                client.semaphore(path, 1).tryAcquire(timeout).orElse(null));
        addCall("claim", (path, options, timeout) -> client.tryClaim(path, HOUR, timeout)
                .<AutoCloseable>map(claim -> () -> client.release(path, claim.id())).orElse(null));
        addInterrupted("election", (path, options, timeout) -> client.election(path).campaign("a"));
        addInterrupted("election-lead", (path, options, timeout) -> {
            client.election(path).lead("a", term -> term.pause(HOUR));
            return null;
        });
    }

    private FencedLock block(String name, String path) throws InterruptedException {
        return name.startsWith("slot") ? rival.semaphore(path, 1).acquire()
                : name.startsWith("election") ? rival.election(path).campaign("rival")
                : rival.lock(path);
    }

    private int countContenders(String name, String path) throws InterruptedException {
        int count = rival.contenders(path).size();
        return !name.startsWith("slot") ? count : count + rival.contenders(path + "/slot-1").size()
                + rival.contenders(path + "/slots").size();
    }

    /** In the first round the lock stays taken. In the others, its release races the caller. */
    private Void play(String name, Random random) throws Exception {
        for (int round = 0; round < ROUNDS; round++) {
            String path = "/ls/local/" + name + "-" + round;
            String where = path + " with seed " + SEED;
            LockOptions mode =
                    random.nextBoolean() ? LockOptions.exclusive() : LockOptions.shared();
            LockOptions options = random.nextBoolean() ? mode : mode.ephemeral();
            int spanNs = 1_000_000 << random.nextInt(6);
            FencedLock blocker = block(name, path);
            int before = countContenders(name, path);
            Callable<?> attempt = ways.get(name).begin(path, options, random.nextInt(2 * spanNs));
            if (round > 0) {
                after(random.nextInt(spanNs)).execute(blocker::release);
            }
            attempt.call();
            // The client's earlier requests have reached the cell once this change is answered.
            client.write(path + "-barrier", new byte[0]);
            if (round == 0) {
                waitFor("no waiter on " + where, () -> countContenders(name, path) == before);
            }
            blocker.close();
            waitFor("no holder of " + where, () -> countContenders(name, path) == 0);
        }
        return null;
    }

    @Test
    void nobodyHoldsOrAwaitsALockAfterGivingUp() throws Exception {
        addStages();
        addCalls();
        client.ping(HANG);
        Random seeds = new Random(SEED);
        List<Future<?>> plays = new ArrayList<>();
        for (String name : ways.keySet()) {
            Random random = new Random(seeds.nextLong());
            plays.add(pool.submit(() -> play(name, random)));
        }
        for (Future<?> play : plays) {
            play.get();
        }
        assertEquals(List.of(), List.copyOf(wronglyReleased), "seed " + SEED);
        // A request that was still on its way at the end of its round would show up here.
        waitFor("a cell without locks, with seed " + SEED, () -> !Checks.run(Checks.TOOL,
                "--servers", CELL.servers(), "locks", "--json").contains("/ls/"));
    }
}
