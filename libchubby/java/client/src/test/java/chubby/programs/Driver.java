package chubby.programs;

import chubby.ChubbyClient;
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
    private static final LockOptions OPTIONS = LockOptions.exclusive().withLockDelay(Duration.ZERO);
    /** Several JVMs that start at once on a busy machine may need more than the default. */
    static final Duration BUSY_START = Duration.ofSeconds(50);

    private final Map<String, CompletableFuture<FencedLock>> locks = new HashMap<>();
    private final ExecutorService threads = Executors.newCachedThreadPool();

    public static void main(String[] arguments) throws IOException {
        Duration lease = Duration.ofMillis(Long.parseLong(System.getenv("LEASE_MS")));
        BufferedReader in =
                new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        Driver driver = new Driver();
        try (ChubbyClient client = ChubbyClient.builder().lease(lease).connectTimeout(BUSY_START)
                .build()) {
            System.out.println("- ready");
            in.lines().forEach(line -> driver.obey(client, line.split(" ")));
        }
        driver.threads.shutdown();
    }

    private void obey(ChubbyClient client, String[] words) {
        String id = words[1];
        switch (words[0]) {
            case "lock" -> {
                boolean isEphemeral = words.length > 3 && words[3].equals("ephemeral");
                LockOptions options = isEphemeral ? OPTIONS.ephemeral() : OPTIONS;
                locks.put(id, client.lockAsync(words[2], options));
                locks.get(id).whenComplete((lock, failure) -> {
                    if (failure != null) {
                        System.out.println(id + " failed " + failure.toString().replace('\n', ' '));
                        return;
                    }
                    System.out.println(id + " granted " + lock.token());
                    lock.whenLost().thenRun(() -> System.out.println(id + " lost"));
                });
            }
            case "cancel" -> locks.get(id).cancel(true);
            case "held" -> System.out.println(id + " held " + locks.get(id).join().isHeld());
            case "unlock" -> locks.remove(id).thenAcceptAsync(FencedLock::close, threads)
                    .thenRun(() -> System.out.println(id + " released"));
            default -> throw new IllegalArgumentException(words[0]);
        }
    }
}
