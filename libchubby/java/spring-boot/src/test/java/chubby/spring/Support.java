package chubby.spring;

import static org.junit.jupiter.api.Assertions.assertEquals;

import chubby.ChubbyClient;
import chubby.testing.DevCell;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;

/** Helpers of the tests. Their waits are bounded by the timeout of each test class. */
final class Support {
    /** The cell stops when the JVM exits. */
    static final DevCell CELL = DevCell.start();
    static final Duration HANG = Duration.ofSeconds(60);

    private Support() {
    }

    static ChubbyClient connect() {
        return CELL.client().lease(HANG).connectTimeout(HANG).build();
    }

    static <T> Future<T> spawn(Callable<T> work) {
        FutureTask<T> task = new FutureTask<>(work);
        new Thread(task).start();
        return task;
    }

    static void waitFor(Callable<Boolean> condition) throws Exception {
        while (!condition.call()) {
            Thread.sleep(10);
        }
    }

    static String tool(String... words) throws Exception {
        var builder = new ProcessBuilder(System.getenv().getOrDefault("CHUBBY", "chubby"),
                "--servers", CELL.servers());
        builder.command().addAll(List.of(words));
        Process process = builder.redirectErrorStream(true).start();
        String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        assertEquals(0, process.waitFor(), output);
        return output;
    }
}
