import chubby.ChubbyClient;
import chubby.LockOptions;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;

/** The lock holder in Java. test/lib/holders.py describes its commands. */
class Holder {
    public static void main(String[] arguments) throws Exception {
        Duration lease = Duration.ofSeconds(Long.parseLong(arguments[0]));
        Duration lockDelay = Duration.ofSeconds(Long.parseLong(arguments[1]));
        Deque<ChubbyClient> clients = new ArrayDeque<>();
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; System.out.print("ok\n")) {
            String[] words = line.split(" ", 2);
            switch (words[0]) {
                case "lock" -> {
                    clients.push(ChubbyClient.builder().lease(lease)
                            .connectTimeout(Duration.ofSeconds(60)).build());
                    clients.peek().lock(words[1], LockOptions.exclusive().withLockDelay(lockDelay));
                }
                case "close" -> clients.pop().close();
                case "reopen" -> Files.readAllBytes(Path.of(words[1]));
                case "spawn" -> new ProcessBuilder("true").start().waitFor();
                case "collect" -> {
                    clients.clear();
                    System.gc();
                }
                case "ping" -> { }
                default -> throw new IllegalArgumentException(line);
            }
        }
    }
}
