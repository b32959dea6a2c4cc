package chubby.testing;

import chubby.ChubbyClient;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * A cell for a test: {@code chubbyd dev} on free ports, in a temporary directory. The program is
 * {@code $CHUBBYD}, or else {@code chubbyd} on the path. With JUnit 5.11 or later:
 *
 * <pre>
 * &#64;AutoClose static DevCell cell = DevCell.start();
 * &#64;AutoClose ChubbyClient client = cell.client().build();
 * </pre>
 */
public final class DevCell implements AutoCloseable {
    private static final Duration START_TIME = Duration.ofSeconds(60);
    private static final Duration STOP_TIME = Duration.ofSeconds(20);

    private final Path directory;
    private final Thread atExit = new Thread(this::stop, "chubby-dev-cell");
    private Process process;
    private String environment = "";

    private DevCell() throws IOException {
        directory = Files.createTempDirectory("chubby-dev-");
    }

    /**
     * Starts a cell, and waits until it answers. It ends with the JVM at the latest.
     *
     * @param options further options of {@code chubbyd dev}, such as {@code "--replicas", "3"} or
     *     {@code "--tls"}; by default there is one replica
     * @return the cell
     * @throws UncheckedIOException if it does not start; the message has its log
     */
    public static DevCell start(String... options) {
        try {
            DevCell cell = new DevCell();
            Runtime.getRuntime().addShutdownHook(cell.atExit);
            try {
                cell.launch(List.of(options));
                return cell;
            } catch (IOException | InterruptedException | RuntimeException e) {
                cell.close();
                throw e;
            }
        } catch (IOException e) {
            throw new UncheckedIOException("chubbyd dev did not start; install chubbyd, or name it"
                    + " in $CHUBBYD: " + e.getMessage(), e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("interrupted while the cell was starting", e);
        }
    }

    private void launch(List<String> options) throws IOException, InterruptedException {
        Path log = directory.resolve("log");
        List<String> command = new ArrayList<>(List.of(
                System.getenv().getOrDefault("CHUBBYD", "chubbyd"), "dev", "--data",
                data().toString(), "--port", "auto"));
        if (!options.contains("--replicas")) {
            command.addAll(List.of("--replicas", "1"));
        }
        command.addAll(options);
        process = new ProcessBuilder(command).redirectErrorStream(true)
                .redirectOutput(log.toFile()).start();
        long endNs = System.nanoTime() + START_TIME.toNanos();
        while (!Files.exists(data().resolve("env"))) {
            if (process.waitFor(10, TimeUnit.MILLISECONDS) || System.nanoTime() - endNs > 0) {
                throw new IOException(Files.readString(log));
            }
        }
        environment = Files.readString(data().resolve("env"));
        try (ChubbyClient client = client().connectTimeout(START_TIME).callTimeout(START_TIME)
                .build()) {
            client.list("/ls/local");
        }
    }

    private String variable(String name) {
        Matcher found = Pattern.compile("export " + name + "='(.*)'").matcher(environment);
        return found.find() ? found.group(1) : "";
    }

    /**
     * Returns the data directory. Its file {@code env} sets a shell up for this cell.
     *
     * @return the directory, which {@link #close()} deletes
     */
    public Path data() {
        return directory.resolve("cell");
    }

    /**
     * Returns the addresses of the replicas.
     *
     * @return a value for {@code $CHUBBY_SERVERS}
     */
    public String servers() {
        return variable("CHUBBY_SERVERS");
    }

    /**
     * Begins a client of this cell.
     *
     * @return a builder that has the cell's servers, name and certificates
     */
    public ChubbyClient.Builder client() {
        ChubbyClient.Builder builder =
                ChubbyClient.builder().servers(servers()).cell(variable("CHUBBY_CELL"));
        String tls = variable("CHUBBY_TLS");
        return tls.isEmpty() ? builder.plainText() : builder.tls(Path.of(tls));
    }

    /** Stops the replicas, and deletes their data. */
    @Override
    public void close() {
        try {
            Runtime.getRuntime().removeShutdownHook(atExit);
        } catch (IllegalStateException e) {
            return; // The JVM is exiting, and the hook stops the cell.
        }
        stop();
    }

    private void stop() {
        if (process != null && process.isAlive()) {
            List<ProcessHandle> replicas = process.descendants().toList();
            process.destroy();
            process.onExit().completeOnTimeout(process, STOP_TIME.toSeconds(), TimeUnit.SECONDS)
                    .join();
            process.destroyForcibly();
            replicas.forEach(ProcessHandle::destroyForcibly);
        }
        if (!Files.exists(directory)) {
            return;
        }
        try (Stream<Path> files = Files.walk(directory)) {
            for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
                Files.delete(file);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
