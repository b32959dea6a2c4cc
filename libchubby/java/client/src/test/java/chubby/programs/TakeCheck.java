package chubby.programs;

import static chubby.programs.TransactCheck.run;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import chubby.ChubbyClient;
import chubby.ChubbyException;
import chubby.Claim;
import chubby.FencedLock;
import chubby.JdbcFence;
import chubby.StaleTokenException;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.sql.SQLFeatureNotSupportedException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.FutureTask;

/**
 * Checks JdbcFence.take() in transactions that are begun and ended outside, as by a framework. A
 * former holder's transaction stays open, as if its process were paused.
 *
 * <p>usage: TakeCheck POSTGRESQL-URL OTHER-URL...
 */
final class TakeCheck {
    private static final String PATH = "/ls/local/it's \"größer\" 鍵 %s?";
    private static final String ADD = "UPDATE number SET value = value + 1";
    private static final String IDLE = "SHOW idle_in_transaction_session_timeout";
    private static final Duration DAY = Duration.ofDays(1);

    private final ChubbyClient client;
    private final String url;
    private AutoCloseable current = () -> { };

    private TakeCheck(ChubbyClient client, String url) {
        this.client = client;
        this.url = url;
    }

    private interface Holder {
        void pass(Connection db) throws SQLException;
    }

    public static void main(String[] urls) throws Exception {
        try (ChubbyClient client = ChubbyClient.builder().lease(Duration.ofSeconds(60)).build()) {
            TakeCheck check = new TakeCheck(client, urls[0]);
            check.evicts(check.lock(), check.lock());
            check.evicts(check.claim(), check.claim());
            check.sparesOthers();
            check.timeouts();
            check.waitsWithoutThePrivilege();
            check.refuses(List.of(urls).subList(1, urls.length));
            try (Connection db = check.begin()) {
                if (run(db, "SELECT to_regprocedure('chubby.take_fence(text,bigint)')") != null) {
                    check.evicts(check.lock(), check.direct());
                    check.evicts(check.direct(), check.claim());
                }
            }
            check.isEvictedByTransact();
        }
    }

    private Connection begin() throws SQLException {
        Connection db = DriverManager.getConnection(url);
        db.setAutoCommit(false);
        // Without an eviction, this ends the wait before the former holder's idle timeout does.
        run(db, "SET LOCAL lock_timeout = '30s'");
        return db;
    }

    private FencedLock seize() throws Exception {
        current.close();
        FencedLock lock = client.lock(PATH);
        current = lock;
        return lock;
    }

    private Holder lock() throws Exception {
        FencedLock lock = seize();
        return db -> JdbcFence.take(db, lock);
    }

    private Holder claim() throws Exception {
        current.close();
        Claim claim = client.claim(PATH, DAY);
        current = () -> client.release(PATH, claim.id());
        return db -> JdbcFence.take(db, claim.fenceName(), claim.token(), DAY);
    }

    private Holder direct() throws Exception {
        FencedLock lock = seize();
        return db -> {
            try (PreparedStatement call = db.prepareStatement("CALL chubby.take_fence(?, ?, 0)")) {
                call.setString(1, lock.fenceName());
                call.setLong(2, lock.token());
                call.execute();
            }
        };
    }

    private long value() throws SQLException {
        try (Connection db = begin()) {
            return Long.parseLong(run(db, "SELECT value FROM number"));
        }
    }

    private static String failure(Holder holder, Connection db) {
        return assertThrows(SQLException.class, () -> holder.pass(db)).getSQLState();
    }

    /** The old holder has lost its lock already, but the database has not seen the next one. */
    private void evicts(Holder old, Holder next) throws SQLException {
        long before = value();
        try (Connection paused = begin(); Connection db = begin(); Connection late = begin()) {
            old.pass(paused);
            run(paused, ADD);
            next.pass(db);
            run(db, ADD);
            db.commit();
            assertThrows(SQLException.class, paused::commit);
            assertEquals("CHF01", failure(old, late));
            assertEquals("25P02", failure(tx -> run(tx, ADD), late));
        }
        assertEquals(before + 1, value());
    }

    private void isEvictedByTransact() throws Exception {
        FencedLock old = seize();
        try (Connection paused = begin(); Connection db = DriverManager.getConnection(url)) {
            JdbcFence.take(paused, old.fenceName(), old.token(), DAY);
            run(db, "SET lock_timeout = '30s'");
            JdbcFence.transact(db, seize(), tx -> run(tx, ADD));
            assertFalse(paused.isValid(0));
            db.setAutoCommit(false);
            assertThrows(StaleTokenException.class, () -> JdbcFence.take(db, old));
        }
    }

    /** Neither a former holder nor the same one evicts a transaction. */
    private void sparesOthers() throws Exception {
        List<Holder> holders = List.of(lock(), lock());
        try (Connection inside = begin(); Connection db = begin()) {
            holders.get(1).pass(inside);
            for (Holder holder : holders) {
                run(db, "SET LOCAL lock_timeout = 10");
                assertEquals("55P03", failure(holder, db));
                db.rollback();
            }
            inside.commit();
        }
    }

    private void timeouts() throws Exception {
        try (Connection db = begin()) {
            lock().pass(db);
            assertEquals("1min", run(db, IDLE));
            db.commit();
            assertEquals("0", run(db, IDLE));
            claim().pass(db);
            assertEquals("1d", run(db, IDLE));
            db.commit();
            run(db, "SET idle_in_transaction_session_timeout = '50s'");
            lock().pass(db);
            assertEquals("50s", run(db, IDLE));
        }
    }

    /** A failed eviction must not discard what the framework has done in the transaction. */
    private void waitsWithoutThePrivilege() throws Exception {
        try (Connection paused = begin(); Connection db = begin(); Connection admin = begin()) {
            run(admin, "CREATE ROLE tenant", "GRANT USAGE ON SCHEMA chubby TO tenant");
            admin.commit();
            lock().pass(paused);
            Holder next = lock();
            run(db, "SET LOCAL ROLE tenant");
            FutureTask<String> successor = new FutureTask<>(() -> {
                next.pass(db);
                return run(db, "SELECT current_user");
            });
            new Thread(successor).start();
            while (run(admin, "SELECT count(*) FROM pg_locks WHERE NOT granted").equals("0")
                    && !successor.isDone()) {
                Thread.sleep(20);
            }
            paused.commit();
            assertEquals("tenant", successor.get());
        }
    }

    private void refuses(List<String> otherUrls) throws Exception {
        Holder holder = lock();
        try (Connection db = begin()) {
            assertThrows(ChubbyException.class, () -> JdbcFence.take(db, PATH, 1, Duration.ZERO));
            db.setAutoCommit(true);
            assertEquals("CHF02", failure(holder, db));
        }
        for (String other : otherUrls) {
            try (Connection db = DriverManager.getConnection(other)) {
                db.setAutoCommit(false);
                assertThrows(SQLFeatureNotSupportedException.class, () -> holder.pass(db));
            }
        }
    }
}
