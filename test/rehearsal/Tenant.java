import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.locks.StandardLockInternalsDriver;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.RetryForever;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.data.Stat;

/**
 * Implements the commands lock, held and unlock of test/conformance/driver.md with Curator, one at
 * a time. It also prints "- suspended" and "- lost" when the state of its connection changes.
 */
class Tenant {
    static final int SESSION_TIMEOUT_MS = 18_000; // Kafka's default

    /**
     * Curator 5.9.0 returns null from a create whose retry also loses its connection, with
     * ZooKeeper too. The znode may exist, so this looks for it before it retries. It requires that
     * a session has only one contender for each lock.
     */
    static class RetryingDriver extends StandardLockInternalsDriver {
        @Override
        public String createsTheLock(CuratorFramework client, String path, byte[] data)
                throws Exception {
            String created = super.createsTheLock(client, path, data);
            if (created != null) {
                return created;
            }
            String parent = path.substring(0, path.lastIndexOf('/'));
            long session = client.getZookeeperClient().getZooKeeper().getSessionId();
            for (String child : children(client, parent)) {
                Stat stat = client.checkExists().forPath(parent + "/" + child);
                if (stat != null && stat.getEphemeralOwner() == session) {
                    return parent + "/" + child;
                }
            }
            return createsTheLock(client, path, data);
        }

        static List<String> children(CuratorFramework client, String parent) throws Exception {
            try {
                return client.getChildren().forPath(parent);
            } catch (KeeperException.NoNodeException e) {
                return List.of(); // The server removes empty containers.
            }
        }
    }

    static class Mutex extends InterProcessMutex {
        final CuratorFramework client;

        Mutex(CuratorFramework client, String path) {
            super(client, path, new RetryingDriver());
            this.client = client;
        }

        Stat stat() throws Exception {
            return client.checkExists().forPath(getLockPath());
        }
    }

    public static void main(String[] arguments) throws Exception {
        CuratorFramework client = CuratorFrameworkFactory.newClient(arguments[0],
            SESSION_TIMEOUT_MS, SESSION_TIMEOUT_MS, new RetryForever(100));
        client.getConnectionStateListenable().addListener((c, state) -> {
            if (!state.isConnected()) {
                System.out.println(state == ConnectionState.LOST ? "- lost" : "- suspended");
            }
        });
        client.start();
        System.out.println("- ready");
        Map<String, Mutex> held = new HashMap<>();
        for (Scanner input = new Scanner(System.in); input.hasNextLine(); ) {
            String[] words = input.nextLine().split(" ");
            String answer;
            try {
                if (words[0].equals("lock")) {
                    Mutex mutex = new Mutex(client, words[2]);
                    mutex.acquire();
                    held.put(words[1], mutex);
                    answer = "granted " + mutex.stat().getCzxid();
                } else if (words[0].equals("held")) {
                    answer = "held " + (held.get(words[1]).stat() != null);
                } else {
                    held.remove(words[1]).release();
                    answer = "released";
                }
            } catch (Exception e) {
                answer = "failed " + e;
            }
            System.out.println(words[1] + " " + answer);
        }
        client.close();
    }
}
