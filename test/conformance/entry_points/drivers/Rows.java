import chubby.ChubbyClient;
import chubby.Claim;
import chubby.ClaimOptions;
import chubby.Election;
import chubby.FencedLock;
import chubby.FencedSemaphore;
import chubby.LockOptions;
import chubby.Op;
import chubby.ReentrantFencedLock;
import chubby.Shards;
import chubby.shedlock.ChubbyLockProvider;
import chubby.spring.ChubbyLockRegistry;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NoSuchElementException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Lock;
import net.javacrumbs.shedlock.core.LockConfiguration;
import org.springframework.integration.util.CheckedCallable;
import org.springframework.integration.util.CheckedRunnable;

/** The rows for Java, by their verbs. An empty Optional or a false result means "busy". */
final class Rows {
    interface Row {
        void run(Scene s, Scene.Command c) throws Exception;
    }

    interface Call<On, Result> {
        Result make(On on, Scene.Command c) throws Exception;
    }

    static final Map<String, Row> ALL = new HashMap<>();

    static {
        ALL.put("connect", Rows::connect);
        ALL.put("ping", (s, c) -> s.client.ping(Duration.ofSeconds(30)));
        addLocks();
        addViews();
        addRegistry();
        addClaims();
        addRecipes();
        addChanges();
        addShedLock();
    }

    private Rows() {
    }

    private static void connect(Scene s, Scene.Command c) {
        ChubbyClient.Builder builder =
                ChubbyClient.builder().servers(c.text("servers")).lease(Duration.ofMinutes(1));
        s.client = (c.has("timeout") ? builder.callTimeout(c.time("timeout")) : builder).build();
    }

    private static void require(boolean isSo) {
        if (!isSo) {
            throw new NoSuchElementException();
        }
    }

    private static LockOptions options(Scene.Command c) {
        LockOptions o = c.has("shared") ? LockOptions.shared() : LockOptions.exclusive();
        for (String name : c.arguments().keySet()) {
            o = switch (name) {
                case "owner" -> o.withOwner(c.text(name));
                case "delay" -> o.withLockDelay(c.time(name));
                case "ephemeral" -> o.ephemeral();
                case "deadlock" -> o.refusingDeadlock();
                default -> o;
            };
        }
        return o;
    }

    private static ClaimOptions claimOptions(Scene.Command c) {
        ClaimOptions o = c.has("shared") ? ClaimOptions.shared() : ClaimOptions.exclusive();
        for (String name : c.arguments().keySet()) {
            o = switch (name) {
                case "owner" -> o.withOwner(c.text(name));
                case "id" -> o.withId(c.text(name));
                case "ephemeral" -> o.ephemeral();
                default -> o;
            };
        }
        return o;
    }

    private static void locking(String verb, Call<ChubbyClient, FencedLock> take) {
        ALL.put("ChubbyClient." + verb, (s, c) -> {
            try (FencedLock lock = take.make(s.client, c)) {
                s.serve(c, lock, () -> false);
            }
        });
    }

    private static void addLocks() {
        locking("lock(String)", (k, c) -> k.lock(c.path()));
        locking("lock(String,LockOptions)", (k, c) -> k.lock(c.path(), options(c)));
        locking("tryLock(String)", (k, c) -> k.tryLock(c.path()).orElseThrow());
        locking("tryLock(String,Duration)",
                (k, c) -> k.tryLock(c.path(), c.time("wait")).orElseThrow());
        locking("tryLock(String,Duration,LockOptions)",
                (k, c) -> k.tryLock(c.path(), c.time("wait"), options(c)).orElseThrow());
    }

    /** Returns the ways to take a java.util.concurrent.locks.Lock. */
    private static Map<String, Call<Lock, Boolean>> lockMethods() {
        return Map.of(
                "lock()", (lock, c) -> {
                    lock.lock();
                    return true;
                },
                "lockInterruptibly()", (lock, c) -> {
                    lock.lockInterruptibly();
                    return true;
                },
                "tryLock()", (lock, c) -> lock.tryLock(),
                "tryLock(long,TimeUnit)",
                (lock, c) -> lock.tryLock(c.number("wait") * 1000, TimeUnit.MICROSECONDS));
    }

    private static void addViews() {
        Map<String, Call<ChubbyClient, ReentrantFencedLock>> views = Map.of(
                "asLock(String)", (k, c) -> k.asLock(c.path()),
                "asLock(String,LockOptions)", (k, c) -> k.asLock(c.path(), options(c)));
        views.forEach((view, make) -> lockMethods().forEach((method, take) -> ALL.put(
                "ChubbyClient." + view + "+ReentrantFencedLock." + method, (s, c) -> {
                    ReentrantFencedLock lock = make.make(s.client, c);
                    require(take.make(lock, c));
                    s.serve(c, lock.fencedLock(), () -> lock.isHeld() || lock.isHeldByAnyThread());
                    lock.unlock();
                })));
    }

    private static String directoryOf(String path) {
        return path.substring(0, path.lastIndexOf('/'));
    }

    private static String nameOf(String path) {
        return path.substring(path.lastIndexOf('/') + 1);
    }

    /** The constructor without options is used if the command has none. */
    private static ChubbyLockRegistry registry(Scene s, Scene.Command c) {
        return options(c) == LockOptions.exclusive()
                ? new ChubbyLockRegistry(s.client, directoryOf(c.path()))
                : new ChubbyLockRegistry(s.client, directoryOf(c.path()), options(c));
    }

    private static void addRegistry() {
        lockMethods().forEach((method, take) -> ALL.put(
                "ChubbyLockRegistry.obtain(Object)/" + method, (s, c) -> {
                    ChubbyLockRegistry registry = registry(s, c);
                    Lock lock = registry.obtain(nameOf(c.path()));
                    require(take.make(lock, c));
                    s.serve(c, registry.fencedLock(nameOf(c.path())), () -> false);
                    lock.unlock();
                }));
        Row execute = (s, c) -> {
            ChubbyLockRegistry registry = registry(s, c);
            String key = nameOf(c.path());
            CheckedRunnable<RuntimeException> work =
                    () -> s.serve(c, registry.fencedLock(key), () -> false);
            CheckedCallable<String, RuntimeException> call = () -> {
                work.run();
                return key;
            };
            if (c.verb().contains("Runnable") && c.has("wait")) {
                registry.executeLocked(key, c.time("wait"), work);
            } else if (c.verb().contains("Runnable")) {
                registry.executeLocked(key, work);
            } else if (c.has("wait")) {
                registry.executeLocked(key, c.time("wait"), call);
            } else {
                registry.executeLocked(key, call);
            }
        };
        for (String parameters : List.of("CheckedRunnable", "CheckedCallable",
                "Duration,CheckedRunnable", "Duration,CheckedCallable")) {
            ALL.put("ChubbyLockRegistry.obtain(Object)/executeLocked(Object," + parameters + ")",
                    execute);
        }
    }

    private static String detailsOf(Claim claim) {
        return "id=" + claim.id() + " left=" + claim.remaining().toMillis();
    }

    private static void claiming(String verb, Call<ChubbyClient, Claim> take) {
        ALL.put("ChubbyClient." + verb, (s, c) -> {
            Claim claim = take.make(s.client, c);
            s.serve(claim.token(), claim.sequencer(), claim.fenceName(), detailsOf(claim), null);
            s.client.release(c.path(), claim.id());
        });
    }

    private static void addClaims() {
        claiming("claim(String,Duration)", (k, c) -> k.claim(c.path(), c.time("ttl")));
        claiming("claim(String,Duration,ClaimOptions)",
                (k, c) -> k.claim(c.path(), c.time("ttl"), claimOptions(c)));
        claiming("tryClaim(String,Duration,Duration)",
                (k, c) -> k.tryClaim(c.path(), c.time("ttl"), c.time("wait")).orElseThrow());
        claiming("tryClaim(String,Duration,Duration,ClaimOptions)", (k, c) -> k
                .tryClaim(c.path(), c.time("ttl"), c.time("wait"), claimOptions(c)).orElseThrow());
        ALL.put("ChubbyClient.extend(String,String,Duration)", (s, c) -> s.details =
                detailsOf(s.client.extend(c.path(), c.text("id"), c.time("ttl"))));
        ALL.put("ChubbyClient.extend(String,String,Duration,long)", (s, c) -> s.details = detailsOf(
                s.client.extend(c.path(), c.text("id"), c.time("ttl"), c.number("token"))));
        ALL.put("ChubbyClient.release(String,String)",
                (s, c) -> require(s.client.release(c.path(), c.text("id"))));
    }

    /** Runs the work once, and then interrupts the call, which is its documented end. */
    private static void working(String verb, Row run) {
        ALL.put("ChubbyClient." + verb, (s, c) -> {
            try {
                run.run(s, c);
            } catch (InterruptedException e) {
                if (s.locks.isEmpty()) {
                    throw e;
                }
            }
        });
    }

    private static Election.Work<RuntimeException> term(Scene s, Scene.Command c) {
        return term -> {
            if (s.locks.isEmpty()) {
                s.serve(c, term.lock(), term::isActive);
            }
        };
    }

    private static void runShards(Scene s, Scene.Command c) throws InterruptedException {
        Shards shards = s.client.shards(c.path(), (int) c.number("shards"));
        for (String name : c.arguments().keySet()) {
            shards = switch (name) {
                case "owner" -> shards.withAddress(c.text(name));
                case "delay" -> shards.withLockDelay(c.time(name));
                case "name" -> shards.withName(c.text(name));
                default -> shards;
            };
        }
        shards.run(shard -> {
            if (s.locks.isEmpty()) {
                s.serve(c, shard.lock(), shard::isActive);
                s.stopWork();
            }
        });
    }

    private static void addRecipes() {
        String election = "election(String)+Election.";
        locking(election + "campaign(String)",
                (k, c) -> k.election(c.path()).campaign(c.text("address")));
        locking(election + "campaign(String,LockOptions)",
                (k, c) -> k.election(c.path()).campaign(c.text("address"), options(c)));
        working(election + "lead(String,Work)",
                (s, c) -> s.client.election(c.path()).lead(c.text("address"), term(s, c)));
        working(election + "lead(String,LockOptions,Work)", (s, c) -> s.client.election(c.path())
                .lead(c.text("address"), options(c), term(s, c)));
        working("shards(String,int)+Shards.run(Work)", Rows::runShards);
        Map<String, Call<ChubbyClient, FencedSemaphore>> semaphores = Map.of(
                "semaphore(String,int)", (k, c) -> k.semaphore(c.path(), (int) c.number("slots")),
                "semaphore(String,int,LockOptions)",
                (k, c) -> k.semaphore(c.path(), (int) c.number("slots"), options(c)));
        semaphores.forEach((name, make) -> {
            locking(name + "+FencedSemaphore.acquire()", (k, c) -> make.make(k, c).acquire());
            locking(name + "+FencedSemaphore.tryAcquire(Duration)",
                    (k, c) -> make.make(k, c).tryAcquire(c.time("wait")).orElseThrow());
        });
    }

    private static Op[] ops(Scene.Command c) {
        List<Op> ops = new ArrayList<>();
        for (String name : c.arguments().keySet()) {
            switch (name) {
                case "token" -> ops.add(Op.ifToken(c.text("lock"), c.number(name)));
                case "exists" -> ops.add(Op.ifExists(c.text(name)));
                case "absent" -> ops.add(Op.ifAbsent(c.text(name)));
                case "unchanged" -> ops.add(Op.ifGeneration(c.target(), c.number(name)));
                default -> { }
            }
        }
        ops.addAll(List.of(Op.write(c.target(), c.data()), Op.delete(c.text("old")),
                Op.create(c.text("new"), c.data()), Op.mkdir(c.text("folder"))));
        return ops.toArray(Op[]::new);
    }

    private static void addChanges() {
        ALL.put("FencedLock.write(String,byte[])", (s, c) -> s.lock(c).write(c.target(), c.data()));
        ALL.put("FencedLock.write(String,byte[],long)",
                (s, c) -> s.lock(c).write(c.target(), c.data(), c.number("generation")));
        ALL.put("FencedLock.delete(String)", (s, c) -> require(s.lock(c).delete(c.target())));
        ALL.put("ChubbyClient.create(String,byte[])",
                (s, c) -> s.client.create(c.target(), c.data()));
        ALL.put("ChubbyClient.write(String,byte[],long)",
                (s, c) -> s.client.write(c.target(), c.data(), c.number("generation")));
        ALL.put("ChubbyClient.delete(String)", (s, c) -> require(s.client.delete(c.target())));
        ALL.put("ChubbyClient.deleteIfUnused(String)",
                (s, c) -> require(s.client.deleteIfUnused(c.target())));
        ALL.put("ChubbyClient.multi(Op...)", (s, c) -> s.client.multi(ops(c)));
    }

    private static void addShedLock() {
        String lock = "ChubbyLockProvider.lock(LockConfiguration)";
        ALL.put(lock, (s, c) -> s.shedLock = new ChubbyLockProvider(s.client,
                directoryOf(c.target())).lock(new LockConfiguration(Instant.now(),
                        nameOf(c.target()), c.time("ttl"), c.time("least"))).orElseThrow());
        ALL.put(lock + "/extend",
                (s, c) -> s.shedLock.extend(c.time("ttl"), c.time("least")).orElseThrow());
        ALL.put(lock + "/unlock", (s, c) -> s.shedLock.unlock());
    }
}
