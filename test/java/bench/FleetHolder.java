import chubby.ChubbyClient;
import chubby.ChubbyException;
import chubby.ConnectionState;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;

/**
 * Holds COUNT locks until it is killed, each through a client of its own with default settings.
 * The clients start APART_MS after each other (default 0). For each client, it prints "held" or
 * "failed MESSAGE", then "lapsed" if the holder is told to stop, and "expired" if its session ends.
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
            hold(words[0] + "-" + number);
            Thread.sleep(words.length > 2 ? Integer.parseInt(words[2]) : 0);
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

    private static void hold(String path) throws InterruptedException {
        try {
            ChubbyClient client = ChubbyClient.create();
            client.lock(path).whenLost().thenRun(() -> {
                say("lapsed");
                LAPSED.add(client);
            });
            say("held");
        } catch (ChubbyException e) {
            say("failed " + e.getMessage().replace('\n', ' '));
        }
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
