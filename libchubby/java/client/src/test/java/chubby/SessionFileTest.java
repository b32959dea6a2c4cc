package chubby;

import static chubby.Checks.HANG;
import static chubby.Checks.waitFor;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import chubby.testing.DevCell;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

/** A session's file stays open until the session ends, and is emptied before it is closed. */
@EnabledOnOs(OS.LINUX)
@Timeout(value = 180, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class SessionFileTest {
    @AutoClose
    private static DevCell cell;

    @TempDir
    private Path directory;

    @BeforeAll
    static void startCell() {
        cell = DevCell.start();
    }

    private static ChubbyClient connect(Path sessions) {
        ChubbyClient.Builder builder = cell.client().lease(HANG).connectTimeout(HANG);
        builder.environment = Map.of("CHUBBY_SESSION_DIR", sessions.toString());
        return builder.build();
    }

    private static boolean isOpen(Path file) {
        for (File descriptor : new File("/proc/self/fd").listFiles()) {
            try {
                if (Files.isSameFile(descriptor.toPath(), file)) {
                    return true;
                }
            } catch (IOException e) {
                // This descriptor was closed after the listing.
            }
        }
        return false;
    }

    private Path awaitFile() throws Exception {
        waitFor("the file", () -> directory.toFile().listFiles(f -> f.length() > 0).length == 1);
        return directory.toFile().listFiles()[0].toPath();
    }

    @Test
    void eachSessionHasItsFile() throws Exception {
        try (ChubbyClient client = connect(directory)) {
            client.lock("/ls/local/first");
            Path file = awaitFile();
            assertEquals(Files.readAllLines(Path.of("/proc/sys/kernel/random/boot_id")).get(0) + " "
                    + Files.getAttribute(file, "unix:dev") + " "
                    + Files.getAttribute(file, "unix:ino") + "\n", Files.readString(file));
            assertEquals("rw-------",
                    PosixFilePermissions.toString(Files.getPosixFilePermissions(file)));
            Checks.run(Checks.TOOL, "session", "end", "--servers", cell.servers(), "--timeout",
                    "60s", file.getFileName().toString().split("-")[2]);
            waitFor("the removal", () -> !Files.exists(file));
            client.lock("/ls/local/second");
            assertNotEquals(file, awaitFile());
        }
        waitFor("the removal", () -> directory.toFile().list().length == 0);
    }

    @Test
    void survivesInterruptsAndGarbageCollection() throws Exception {
        Path path = directory.resolve("file");
        SessionFile file = new SessionFile(path.toString());
        CountDownLatch created = new CountDownLatch(1);
        Thread keeper = new Thread(() -> file.keep(created::countDown));
        keeper.start();
        created.await();
        Path link = Files.createLink(directory.resolve("link"), path);
        keeper.interrupt();
        waitFor("the interrupt to arrive", () -> !keeper.isInterrupted());
        System.gc();
        assertTrue(isOpen(link) && Files.size(link) > 0);
        file.end();
        keeper.join();
        assertTrue(!isOpen(link) && Files.size(link) == 0 && !Files.exists(path));
    }

    /** Exits while it has a session file, and checks that file in a shutdown hook. */
    static final class Exiting {
        public static void main(String[] arguments) throws InterruptedException {
            CountDownLatch created = new CountDownLatch(1);
            Thread keeper =
                    new Thread(() -> new SessionFile(arguments[0]).keep(created::countDown));
            keeper.setDaemon(true);
            keeper.start();
            created.await();
            Runtime.getRuntime().addShutdownHook(new Thread(() -> {
                System.gc();
                System.out.println("open: " + isOpen(Path.of(arguments[0])));
            }));
        }
    }

    @Test
    void staysOpenDuringShutdown() throws Exception {
        Path path = directory.resolve("file");
        String output = Checks.run(System.getProperty("java.home") + "/bin/java", "-cp",
                System.getProperty("java.class.path"), Exiting.class.getName(), path.toString());
        assertTrue(output.contains("open: true") && Files.size(path) > 0, output);
    }

    @Test
    void leavesAnExistingFileAlone() throws Exception {
        Path path = Files.writeString(directory.resolve("file"), "precious");
        new SessionFile(path.toString()).keep(() -> { });
        assertEquals("precious", Files.readString(path));
    }

    @Test
    void locksWorkWithoutTheDirectory() throws Exception {
        try (ChubbyClient client = connect(directory.resolve("missing"))) {
            assertTrue(client.lock("/ls/local/third").isHeld());
        }
    }
}
