import java.io.FileOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.StringJoiner;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ThreadLocalRandom;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.locks.StandardLockInternalsDriver;
import org.apache.curator.retry.RetryForever;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.Watcher;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.data.Stat;

/**
 * A worker of faults_test.py on Curator. It does what kazoo_worker.py does, and has its arguments.
 * faults_judge.py explains the record.
 */
class Worker {
    interface Step {
        void run() throws Exception;
    }

    static final int PIPELINED = 8;
    static final long STALL_NS = 400_000_000;

    final String name;
    final FileOutputStream record;
    final CuratorFramework client;
    /** These two are guarded by this object, so that a belief never begins after its end. */
    boolean isConnected;
    int changes;
    long written;
    long announced;
    Watcher watcher;
    long tick = System.nanoTime();

    Worker(String name, String path, String servers, int timeoutMs) throws IOException {
        this.name = name;
        record = new FileOutputStream(path, true);
        client = CuratorFrameworkFactory.newClient(servers, timeoutMs, timeoutMs,
            new RetryForever(100));
        client.getConnectionStateListenable().addListener((c, state) -> {
            synchronized (this) {
                isConnected = state.isConnected();
                changes++;
                note(isConnected ? "connected" : "suspended");
            }
        });
    }

    public static void main(String[] words) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, e) -> {
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        Worker w = new Worker(words[0], words[1], words[2], Integer.parseInt(words[3]));
        repeat(0, w::noticeStalls);
        w.client.start();
        repeat(100, w::watch);
        repeat(400, w::write);
        repeat(100, () -> w.hold(words[4], true));
        for (int i = 5; i < words.length; i++) {
            String lock = words[i];
            repeat(100, () -> w.hold(lock, false));
        }
    }

    static void repeat(int mostPauseMs, Step step) {
        new Thread(() -> {
            while (true) {
                try {
                    Thread.sleep(ThreadLocalRandom.current().nextInt(mostPauseMs + 1));
                    step.run();
                } catch (KeeperException.ConnectionLossException
                        | KeeperException.SessionExpiredException e) {
                    continue;
                } catch (Exception e) {
                    throw new IllegalStateException(e);
                }
            }
        }).start();
    }

    void note(Object... words) {
        StringJoiner line = new StringJoiner(" ", System.nanoTime() + " " + name + " ", "\n");
        for (Object word : words) {
            line.add(word.toString());
        }
        try {
            record.write(line.toString().getBytes());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    void noticeStalls() throws Exception {
        Thread.sleep(50);
        long now = System.nanoTime();
        if (now - tick > STALL_NS) {
            note("stalled", tick);
        }
        tick = now;
    }

    /** Returns ZooKeeper's own client, which has one session and never repeats a request. */
    ZooKeeper session() throws Exception {
        client.blockUntilConnected();
        ZooKeeper session = client.getZookeeperClient().getZooKeeper();
        if (session.getSessionId() == 0) {
            throw new KeeperException.ConnectionLossException();
        }
        return session;
    }

    boolean succeeded(int code) {
        KeeperException.Code known = KeeperException.Code.get(code);
        if (code != 0 && known != KeeperException.Code.CONNECTIONLOSS
                && known != KeeperException.Code.SESSIONEXPIRED) {
            note("failed", known);
        }
        return code == 0;
    }

    void write() throws Exception {
        ZooKeeper session = session();
        CountDownLatch answers = new CountDownLatch(PIPELINED);
        for (int i = 0; i < PIPELINED; i++) {
            String prefix = "/log/" + name + "/" + session.getSessionId() + "_" + written++ + "_";
            session.create(prefix, new byte[0], ZooDefs.Ids.OPEN_ACL_UNSAFE,
                CreateMode.PERSISTENT_SEQUENTIAL, (code, asked, context, path) -> {
                    if (succeeded(code)) {
                        note("wrote", path.substring(path.lastIndexOf('/') + 1));
                    }
                    answers.countDown();
                }, null);
        }
        answers.await();
    }

    /** Callbacks and watchers run on one thread, in the order in which their messages came. */
    void watch() throws Exception {
        ZooKeeper session = session();
        long id = session.getSessionId();
        if (announced != id) {
            try {
                session.create("/alive/" + name + "_" + id, new byte[0],
                    ZooDefs.Ids.OPEN_ACL_UNSAFE, CreateMode.EPHEMERAL);
            } catch (KeeperException.NodeExistsException e) {
                // The answer to an earlier attempt was lost.
            }
            announced = id;
            watcher = event -> {
                if (event.getType() != Watcher.Event.EventType.None) {
                    note("event", id);
                }
            };
        }
        CountDownLatch answers = new CountDownLatch(2);
        long sent = System.nanoTime();
        session.getData("/flag", watcher,
            (code, path, context, data, stat) -> answered(code, "watched", id, stat, sent, answers),
            null);
        if (ThreadLocalRandom.current().nextInt(9) == 0) {
            session.setData("/flag", new byte[0], -1,
                (code, path, context, stat) -> answered(code, "saw", id, stat, sent, answers),
                null);
        } else {
            session.exists("/flag", false,
                (code, path, context, stat) -> answered(code, "saw", id, stat, sent, answers),
                null);
        }
        answers.await();
    }

    void answered(int code, String kind, long id, Stat stat, long sent, CountDownLatch answers) {
        if (succeeded(code)) {
            note(kind, id, stat.getVersion(), sent);
        }
        answers.countDown();
    }

    /** Is Curator's mutex, but it also sorts the nodes of kazoo's lock by their numbers. */
    class Mutex extends InterProcessMutex {
        Mutex(String path) {
            super(client, path, new StandardLockInternalsDriver() {
                @Override
                public String fixForSorting(String node, String lockName) {
                    return node.substring(node.length() - 10);
                }
            });
        }

        Stat stat() throws Exception {
            return client.checkExists().forPath(getLockPath());
        }
    }

    synchronized int connection() {
        return isConnected ? changes : -1;
    }

    void hold(String lock, boolean keeps) throws Exception {
        Mutex mutex = new Mutex("/locks/" + lock);
        mutex.acquire();
        try {
            int connection = connection();
            Stat stat = mutex.stat();
            synchronized (this) {
                if (stat == null || connection < 0 || connection != connection()) {
                    return;
                }
                note("acquired", lock, stat.getCzxid());
            }
            do {
                Thread.sleep(200);
                note("used", lock, stat.getCzxid());
            } while (keeps && connection == connection());
            note("released", lock);
        } finally {
            mutex.release();
        }
    }
}
