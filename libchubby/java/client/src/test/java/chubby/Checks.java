package chubby;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.concurrent.Callable;
import org.junit.jupiter.api.function.Executable;

/** What the tests share. They need chubbyd in $CHUBBYD and chubby in $CHUBBY, or on the path. */
final class Checks {
    static final Duration HANG = Duration.ofSeconds(60);
    static final String TOOL = System.getenv().getOrDefault("CHUBBY", "chubby");

    private Checks() {
    }

    static void refused(ErrorCode code, String words, Executable call) {
        ChubbyException e = assertThrows(ChubbyException.class, call);
        assertEquals(code, e.code(), e.getMessage());
        assertTrue(e.getMessage().contains(words), e.getMessage());
    }

    static void waitFor(String what, Callable<Boolean> condition) throws Exception {
        Deadline deadline = Deadline.after(HANG);
        while (!condition.call()) {
            assertTrue(!deadline.hasPassed(), "waited in vain for " + what);
            Thread.sleep(20);
        }
    }

    /** Runs a program, and returns its output, whatever its exit status. */
    static String run(String... words) throws IOException {
        Process process = new ProcessBuilder(words).redirectErrorStream(true).start();
        return new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8).strip();
    }

    static byte[] utf8(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }
}
