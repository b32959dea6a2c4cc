import chubby.ChubbyClient;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.List;
import java.util.StringJoiner;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.RetryOneTime;

/**
 * Threads that share one client take and release a lock each.
 *
 * <p>usage: Pairs chubby|curator SERVERS THREADS
 *
 * <p>For each number on its input it prints a line. With one thread, that has the nanoseconds of so
 * many pairs. With more, it has the pairs in a second, counted over so many seconds.
 */
class Pairs {
    interface Pair {
        void run() throws Exception;
    }

    public static void main(String[] words) throws Exception {
        List<Pair> pairs = pairs(words[0], words[1], Integer.parseInt(words[2]));
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            int amount = Integer.parseInt(line);
            System.out.println(pairs.size() == 1 ? times(pairs.get(0), amount) : rate(pairs, amount));
        }
        System.exit(0);
    }

    static List<Pair> pairs(String system, String servers, int count) {
        List<Pair> pairs = new ArrayList<>();
        if (system.equals("chubby")) {
            ChubbyClient client = ChubbyClient.builder().servers(servers).build();
            for (int i = 0; i < count; i++) {
                String path = "/ls/local/java-" + i;
                pairs.add(() -> client.lock(path).close());
            }
            return pairs;
        }
        CuratorFramework curator = CuratorFrameworkFactory.newClient(servers, new RetryOneTime(10));
        curator.start();
        for (int i = 0; i < count; i++) {
            InterProcessMutex mutex = new InterProcessMutex(curator, "/java-" + i);
            pairs.add(() -> {
                mutex.acquire();
                mutex.release();
            });
        }
        return pairs;
    }

    static String times(Pair pair, int count) throws Exception {
        StringJoiner line = new StringJoiner(" ");
        for (int i = 0; i < count; i++) {
            long beganNs = System.nanoTime();
            pair.run();
            line.add(Long.toString(System.nanoTime() - beganNs));
        }
        return line.toString();
    }

    static String rate(List<Pair> pairs, int seconds) throws Exception {
        ExecutorService threads = Executors.newCachedThreadPool();
        long beganNs = System.nanoTime();
        long total = 0;
        for (Future<Long> count : threads.invokeAll(pairs.stream().<Callable<Long>>map(pair -> () -> {
            long done = 0;
            for (; System.nanoTime() - beganNs < seconds * 1_000_000_000L; done++) {
                pair.run();
            }
            return done;
        }).toList())) {
            total += count.get();
        }
        threads.shutdown();
        return Double.toString(total * 1e9 / (System.nanoTime() - beganNs));
    }
}
