package chubby.programs;

import chubby.ChubbyClient;
import chubby.ChubbyException;
import chubby.FencedLock;
import chubby.LockOptions;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;

/** The driver for the conformance suite; test/conformance/driver.md describes it. */
final class Driver {
    static final LockOptions OPTIONS = LockOptions.exclusive().withLockDelay(Duration.ZERO);
    /** Several JVMs that start at once on a busy machine may need more than the default. */
    static final Duration BUSY_START = Duration.ofSeconds(50);

    private final Map<String, CompletableFuture<FencedLock>> locks = new HashMap<>();
    /** Each of these completes once its lock has the action that reports a loss. */
    private final Map<String, CompletableFuture<FencedLock>> watched = new HashMap<>();
    private final Map<String, Thread> writers = new HashMap<>();
    private final ExecutorService threads = Executors.newCachedThreadPool();

    public static void main(String[] arguments) throws IOException, InterruptedException {
        Duration lease = Duration.ofMillis(Long.parseLong(System.getenv("LEASE_MS")));
        BufferedReader in =
                new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        Driver driver = new Driver();
        ChubbyClient.Builder builder =
                ChubbyClient.builder().lease(lease).connectTimeout(BUSY_START);
        if (System.getenv("CALL_MS") != null) {
            builder.callTimeout(Duration.ofMillis(Long.parseLong(System.getenv("CALL_MS"))));
        }
        try (ChubbyClient client = builder.build()) {
            System.out.println("- ready");
            if (arguments.length == 3) {
                new DriverService(client, in, arguments[2]).run(arguments[0], arguments[1]);
                return;
            }
            in.lines().forEach(line -> driver.obey(client, line.split(" ")));
        }
        driver.threads.shutdown();
    }

    private static void failed(String id, Throwable failure) {
        System.out.println(id + " failed " + failure.toString().replace('\n', ' '));
    }

    private static void tryOnce(ChubbyClient client, String id, String path, String ms,
            LockOptions options) {
        try {
            System.out.println(client.tryLock(path, Duration.ofMillis(Long.parseLong(ms)), options)
                    .map(lock -> id + " granted " + lock.token()).orElse(id + " busy"));
        } catch (ChubbyException | InterruptedException e) {
            failed(id, e);
        }
    }

    static void write(ChubbyClient client, String id, String path, String text) {
        try {
            client.write(path, text.getBytes(StandardCharsets.UTF_8));
            System.out.println(id + " written");
        } catch (ChubbyException | InterruptedException e) {
            failed(id, e);
        }
    }

    private void obey(ChubbyClient client, String[] words) {
        String id = words[1];
        boolean isEphemeral = words[words.length - 1].equals("ephemeral");
        LockOptions options = isEphemeral ? OPTIONS.ephemeral() : OPTIONS;
        switch (words[0]) {
            case "lock" -> {
                locks.put(id, client.lockAsync(words[2], options));
                watched.put(id, locks.get(id).whenComplete((lock, failure) -> {
                    if (failure != null) {
                        failed(id, failure);
                        return;
                    }
                    System.out.println(id + " granted " + lock.token());
                    lock.whenLost().thenRun(() -> System.out.println(id + " lost"));
                }));
            }
            case "try" -> threads.execute(() -> tryOnce(client, id, words[2], words[3], options));
            case "write" -> {
                writers.put(id, new Thread(() -> write(client, id, words[2], words[3])));
                writers.get(id).start();
            }
            case "claim", "extend", "release" -> {
                writers.put(id, new Thread(() -> DriverClaims.obey(client, words)));
                writers.get(id).start();
            }
            case "left" -> System.out.println(id + " left " + DriverClaims.leftMs());
            case "key", "register", "members", "slot" -> {
                writers.put(id, new Thread(() -> DriverRecipes.obey(client, words)));
                writers.get(id).setDaemon(true);
                writers.get(id).start();
            }
            case "cancel" -> {
                if (writers.containsKey(id)) {
                    writers.get(id).interrupt();
                } else {
                    locks.get(id).cancel(true);
                }
            }
            case "fill" -> DriverHeap.fill(id, watched.get(id).join());
            case "held" -> System.out.println(id + " held " + locks.get(id).join().isHeld());
            case "unlock" -> {
                if (writers.containsKey(id)) {
                    writers.get(id).interrupt();
                } else {
                    locks.remove(id).thenAcceptAsync(FencedLock::close, threads)
                            .thenRun(() -> System.out.println(id + " released"));
                }
            }
            default -> throw new IllegalArgumentException(words[0]);
        }
    }
}
