package chubby.programs;

import chubby.ChubbyClient;
import chubby.ChubbyException;
import chubby.Shard;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ThreadLocalRandom;

/**
 * A worker of shards, as test/cell/shards/group.py describes it.
 *
 * <p>usage: ShardWorker TOOL PATH N NAME LEASE LOCK-DELAY
 */
record ShardWorker(String tool, String name, OutputStream log) {
    public static void main(String[] words) throws IOException {
        ShardWorker worker = new ShardWorker(words[0], words[3], new FileOutputStream("log", true));
        CompletableFuture<Integer> status = new CompletableFuture<>();
        Thread main = Thread.currentThread();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            main.interrupt();
            Runtime.getRuntime().halt(status.join());
        }));
        try (ChubbyClient client = ChubbyClient.builder().lease(seconds(words[4]))
                .connectTimeout(Driver.BUSY_START).build()) {
            client.shards(words[1], Integer.parseInt(words[2])).withName(words[3])
                    .withLockDelay(seconds(words[5])).run(worker::work);
        } catch (InterruptedException e) {
            status.complete(0);
        } catch (ChubbyException e) {
            System.err.println(e.getMessage());
        } finally {
            status.complete(1);
        }
    }

    private static Duration seconds(String text) {
        return Duration.ofMillis(Math.round(Double.parseDouble(text) * 1000));
    }

    private static boolean has(String what, Shard shard) {
        return Files.exists(Path.of(what + "-" + shard.number()));
    }

    private static void pause(long ms) {
        try {
            Thread.sleep(ms);
        } catch (InterruptedException e) {
            // The caller asks the shard whether to go on.
        }
    }

    private void report(String what, Shard shard, Object more) throws IOException {
        log.write((what + " " + shard.number() + " " + shard.lock().token() + " " + name + " "
                + more + "\n").getBytes(StandardCharsets.UTF_8));
    }

    private void work(Shard shard) throws IOException {
        if (Files.exists(Path.of("fail-" + name))) {
            throw new IOException("the test makes this worker fail");
        }
        report("begin", shard, shard.lock().sequencer());
        if (!has("quit", shard)) {
            while (shard.isActive()) {
                if (has("count", shard)) {
                    count(shard);
                } else {
                    pause(Long.MAX_VALUE);
                }
            }
            report("told", shard, shard.lock().isHeld() ? "hand-over" : "lost");
        }
        while (has("linger", shard)) {
            pause(20);
        }
        report("end", shard, "-");
    }

    private void count(Shard shard) throws IOException {
        String old = fence("read", shard, "");
        pause(ThreadLocalRandom.current().nextLong(100, 500));
        if (old != null) {
            long value = Long.parseLong(old.strip()) + 1;
            if (fence("write", shard, value + "\n") != null) {
                report("wrote", shard, value);
            }
        }
    }

    /** Java has no flock(), so the tool passes the fence. Returns null if that refuses. */
    private String fence(String verb, Shard shard, String text) throws IOException {
        // The text is an argument, so that the death of this process cannot cut it short.
        Process process = new ProcessBuilder("sh", "-c", "printf %s \"$0\" | \"$@\"", text, tool,
                "fence", verb, "--token", Long.toString(shard.lock().token()), "--lock",
                shard.lock().fenceName(), "count-" + shard.number())
                .redirectError(ProcessBuilder.Redirect.INHERIT).start();
        String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        return process.onExit().join().exitValue() == 0 ? output : null;
    }
}
