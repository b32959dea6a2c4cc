import chubby.ChubbyClient;
import chubby.ChubbyException;
import chubby.ConnectionState;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;

/**
 * Holds COUNT locks until it is killed, each through a client of its own with default settings.
 * For each client, it prints "held" or "failed MESSAGE", then "lapsed" if the holder is told to
 * stop, and "expired" if its session ends. The clients start one after the other or, once the first
 * has loaded the classes, APART_MS after each other. LEASE_MS and CALL_MS have the same meaning as
 * for test/fleet/holder.c.
 *
 * <p>usage: FleetHolder PATH_PREFIX COUNT [APART_MS]
 */
class FleetHolder {
    private static final int POLL_MS = 200;
    private static final FileOutputStream OUT = new FileOutputStream(FileDescriptor.out);
    private static final Queue<ChubbyClient> LAPSED = new ConcurrentLinkedQueue<>();

    public static void main(String[] words) throws InterruptedException {
        if (words.length < 2 || words.length > 3) {
            System.err.println("usage: FleetHolder PATH_PREFIX COUNT [APART_MS]");
            System.exit(64);
        }
        for (int number = 1; number <= Integer.parseInt(words[1]); number++) {
            String path = words[0] + "-" + number;
            int apartMs = words.length > 2 ? Integer.parseInt(words[2]) : 0;
            if (number == 1 || apartMs == 0) {
                hold(path);
            } else {
                new Thread(() -> hold(path)).start();
                Thread.sleep(apartMs);
            }
        }
        while (true) {
            for (ChubbyClient client : LAPSED) {
                if (client.connectionState() == ConnectionState.IDLE) {
                    LAPSED.remove(client);
                    say("expired");
                }
            }
            Thread.sleep(POLL_MS);
        }
    }

    private static void hold(String path) {
        try {
            ChubbyClient.Builder builder = ChubbyClient.builder();
            if (setting("LEASE_MS") > 0) {
                builder.lease(Duration.ofMillis(setting("LEASE_MS")));
            }
            ChubbyClient client = builder.connectTimeout(Duration.ofMinutes(1)).build();
            client.lock(path).whenLost().thenRun(() -> {
                say("lapsed");
                LAPSED.add(client);
            });
            say("held");
            if (setting("CALL_MS") > 0) {
                new Thread(() -> call(client, path)).start();
            }
        } catch (ChubbyException | InterruptedException e) {
            say("failed " + e.toString().replace('\n', ' '));
        }
    }

    private static void call(ChubbyClient client, String path) {
        while (true) {
            try {
                Thread.sleep(setting("CALL_MS"));
                client.read(path);
            } catch (ChubbyException e) {
                say("unanswered");
            } catch (InterruptedException e) {
                return;
            }
        }
    }

    private static int setting(String name) {
        return Integer.parseInt(System.getenv().getOrDefault(name, "0"));
    }

    /** Several processes append to one file, so a line must be a single write. */
    private static void say(String line) {
        try {
            OUT.write((line + "\n").getBytes(StandardCharsets.UTF_8));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
