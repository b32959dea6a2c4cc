import static java.lang.System.getenv;

import chubby.ChubbyClient;
import chubby.FencedLock;
import chubby.JdbcFence;
import chubby.LockOptions;
import chubby.TransactionOptions;
import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.Scanner;
import org.postgresql.PGConnection;

/** The Java worker of fence_pauses_test.py, which describes the protocol. */
final class Worker {
    /**
     * PgBouncer before 1.21 does not support named prepared statements. It can also lose an
     * application name that is not in the startup message, where assumeMinServerVersion puts it.
     */
    private static final String URL = ("jdbc:postgresql://%s:%s/%s?user=%s&ApplicationName=%s"
            + "&prepareThreshold=0&assumeMinServerVersion=11").formatted(
                    getenv("PGHOST"), getenv("PGPORT"), getenv("PGDATABASE"), getenv("PGUSER"),
                    getenv("PGAPPNAME"));

    public static void main(String[] args) throws InterruptedException {
        try (ChubbyClient client = ChubbyClient.builder().lease(duration("LEASE_MS")).build()) {
            FencedLock lock = client.lock(getenv("LOCK"),
                    LockOptions.exclusive().withLockDelay(Duration.ZERO));
            System.out.println("held");
            for (Scanner lines = new Scanner(System.in); lines.hasNextInt();) {
                boolean isDone = batch(lock, lines.nextInt(), args.length > 0);
                System.out.println(isDone ? "done" : "failed");
            }
        }
    }

    private static Duration duration(String name) {
        return Duration.ofMillis(Long.parseLong(getenv(name)));
    }

    private static boolean batch(FencedLock lock, int count, boolean takes) {
        var options = TransactionOptions.defaults().withIdleTimeout(duration("IDLE_MS"));
        try (Connection db = DriverManager.getConnection(URL)) {
            for (int i = 0; i < count; i++) {
                long value = takes ? take(db, lock)
                        : JdbcFence.transact(db, lock, options, Worker::increment);
                System.out.println("committed " + value);
            }
            return true;
        } catch (SQLException | IOException e) {
            e.printStackTrace();
            return false;
        }
    }

    private static long take(Connection db, FencedLock lock) throws SQLException, IOException {
        db.setAutoCommit(false);
        JdbcFence.take(db, lock.fenceName(), lock.token(), duration("IDLE_MS"));
        long value = increment(db);
        db.commit();
        return value;
    }

    private static long increment(Connection tx) throws SQLException, IOException {
        try (Statement sql = tx.createStatement();
                ResultSet rows = sql.executeQuery(getenv("QUERY"))) {
            rows.next();
            long value = rows.getLong(1) + 1;
            if (!getenv("COPY_FILE").isEmpty()) {
                try (InputStream file = new FileInputStream(getenv("COPY_FILE"))) {
                    tx.unwrap(PGConnection.class).getCopyAPI().copyIn("COPY bulk FROM STDIN", file);
                }
            }
            sql.execute("CALL store(%s, %s, '%s')".formatted(getenv("COUNTER"), value,
                    getenv("PGAPPNAME")));
            return value;
        }
    }
}
