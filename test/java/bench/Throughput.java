import chubby.ChubbyClient;
import java.util.ArrayList;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;

/**
 * For each input line "OPERATION THREADS MILLISECONDS", repeats the operation on threads that share
 * one client, and prints the operations per second. Reads use the files of earlier writes.
 *
 * <p>usage: Throughput DIRECTORY
 */
class Throughput {
    private static final byte[] VALUE = new byte[100];

    public static void main(String[] words) throws Exception {
        ExecutorService pool = Executors.newCachedThreadPool();
        try (ChubbyClient client = ChubbyClient.create()) {
            for (Scanner input = new Scanner(System.in); input.hasNext(); ) {
                String operation = input.next();
                int threads = input.nextInt();
                long beganNs = System.nanoTime();
                long endNs = beganNs + input.nextLong() * 1_000_000;
                List<Future<Long>> counts = new ArrayList<>();
                for (int i = 0; i < threads; i++) {
                    String path = words[0] + "/" + i;
                    counts.add(pool.submit(() -> repeat(client, operation, path, endNs)));
                }
                long total = 0;
                for (Future<Long> count : counts) {
                    total += count.get();
                }
                System.out.println(total * 1e9 / (System.nanoTime() - beganNs));
            }
        } finally {
            pool.shutdownNow();
        }
    }

    private static long repeat(ChubbyClient client, String operation, String path, long endNs)
            throws InterruptedException {
        long count = 0;
        do {
            switch (operation) {
                case "lock" -> client.lock(path).close();
                case "write" -> client.write(path, VALUE);
                case "read" -> client.read(path).orElseThrow();
                default -> throw new IllegalArgumentException("unknown operation " + operation);
            }
            count++;
        } while (System.nanoTime() - endNs < 0);
        return count;
    }
}
