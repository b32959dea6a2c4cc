import java.util.Scanner;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.RetryNTimes;

/**
 * Holds ZooKeeper locks for test/bench/takeover.
 *
 * <p>usage: CuratorHolder SERVERS SESSION_SECONDS
 *
 * <p>The program supports the commands lock and close of test/lib/holders.py.
 */
class CuratorHolder {
    public static void main(String[] arguments) throws Exception {
        CuratorFramework client = CuratorFrameworkFactory.builder().connectString(arguments[0])
                .sessionTimeoutMs(Integer.parseInt(arguments[1]) * 1000)
                .retryPolicy(new RetryNTimes(10, 100)).build();
        client.start();
        InterProcessMutex mutex = null;
        for (Scanner input = new Scanner(System.in); input.hasNext(); System.out.print("ok\n")) {
            if (input.next().equals("lock")) {
                mutex = new InterProcessMutex(client, input.next());
                mutex.acquire();
            } else {
                mutex.release();
            }
        }
    }
}
