package chubby.programs;

import static chubby.JdbcFence.transact;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import chubby.ChubbyClient;
import chubby.CommitUnknownException;
import chubby.FencedLock;
import chubby.JdbcFence;
import chubby.StaleTokenException;
import chubby.TransactionOptions;
import java.io.IOException;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;
import javax.sql.DataSource;

/**
 * Checks that fenced transactions report their true outcome, and end with their lock.
 *
 * <p>usage: TransactCheck POSTGRESQL-URL MARIADB-URL SQLITE-URL
 */
record TransactCheck(ChubbyClient client, String url) {
    private static final String PATH = "/ls/local/transact";
    private static final String ADD = "UPDATE total SET n = n + 1";
    private static final TransactionOptions DEFAULTS = TransactionOptions.defaults();

    public static void main(String[] urls) throws Exception {
        try (ChubbyClient client = ChubbyClient.builder().lease(Duration.ofSeconds(60)).build()) {
            TransactCheck postgresql = new TransactCheck(client, urls[0]);
            postgresql.common("SELECT pg_sleep(3600)");
            postgresql.timeouts("SELECT setting::int / 1000 FROM pg_settings WHERE name = "
                    + "'idle_in_transaction_session_timeout'",
                    "SET idle_in_transaction_session_timeout = '50s'");
            postgresql.terminatesAFormerHolder();
            postgresql.overtakesAPausedQueue("SELECT count(*) FROM pg_locks WHERE NOT granted");
            postgresql.onlyPostgresql();
            TransactCheck mariadb = new TransactCheck(client, urls[1]);
            mariadb.common("SELECT sleep(3600)");
            mariadb.timeouts("SELECT @@idle_write_transaction_timeout",
                    "SET idle_transaction_timeout = 50");
            mariadb.terminatesAFormerHolder();
            mariadb.overtakesAPausedQueue("SELECT count(*) FROM information_schema.processlist "
                    + "WHERE id <> connection_id() AND command = 'Query' AND time_ms > 200");
            mariadb.onlyMariadb();
            new TransactCheck(client, urls[2]).common("WITH RECURSIVE r(i) AS "
                    + "(SELECT 1 UNION ALL SELECT i FROM r) SELECT count(*) FROM r");
        }
    }

    private Connection connect() throws SQLException {
        return DriverManager.getConnection(url + (url.contains("?") ? "" : "?busy_timeout=60000"));
    }

    /** Runs the statements, and returns the first value of the last query. */
    static String run(Connection db, String... statements) throws SQLException {
        String value = null;
        for (String sql : statements) {
            try (Statement statement = db.createStatement()) {
                ResultSet rows = statement.execute(sql) ? statement.getResultSet() : null;
                value = rows != null && rows.next() ? rows.getString(1) : value;
            }
        }
        return value;
    }

    private void assertTotal(int expected, FencedLock lock) throws SQLException {
        DataSource pool = (DataSource) Proxy.newProxyInstance(getClass().getClassLoader(),
                new Class<?>[] {DataSource.class}, (proxy, method, arguments) -> connect());
        assertEquals("" + expected, transact(pool, lock, tx -> run(tx, "SELECT n FROM total")));
    }

    /** Returns a connection on which a method takes effect, and then seems to fail. */
    private static Connection failingAfter(String name, Connection db) {
        return (Connection) Proxy.newProxyInstance(TransactCheck.class.getClassLoader(),
                new Class<?>[] {Connection.class}, (proxy, method, arguments) -> {
                    Object result = method.invoke(db, arguments);
                    if (method.getName().equals(name)
                            && (arguments == null || arguments[0].equals(true))) {
                        throw new SQLException("the connection broke", "08006");
                    }
                    return result;
                });
    }

    private void common(String endlessQuery) throws Exception {
        try (Connection db = connect(); FencedLock lock = client.lock(PATH)) {
            run(db, "CREATE TABLE total (n int)", "INSERT INTO total VALUES (0)");
            transact(db, lock, tx -> run(tx, ADD));
            assertThrows(IOException.class, () -> transact(db, lock, tx -> {
                run(tx, ADD);
                assertThrows(SQLException.class, tx::commit);
                throw new IOException();
            }));
            Connection escaped = transact(db, lock, tx -> tx);
            assertThrows(SQLException.class, () -> run(escaped, ADD));
            assertTrue(db.getAutoCommit());
            assertTotal(1, lock);
            assertThrows(CommitUnknownException.class,
                    () -> transact(failingAfter("commit", db), lock, tx -> run(tx, ADD)));
            transact(failingAfter("setAutoCommit", connect()), lock, tx -> run(tx, ADD));
            assertThrows(CommitUnknownException.class,
                    () -> transact(db, lock, tx -> run(tx, ADD, "COMMIT")));
            assertThrows(CommitUnknownException.class, () -> transact(connect(), lock, tx -> {
                run(tx, "COMMIT");
                throw new IOException();
            }));
            assertTotal(4, lock);
        }
        CompletableFuture<Void> wakeUp = new CompletableFuture<>();
        loseDuring(tx -> run(tx, endlessQuery), () -> { });
        loseDuring(tx -> wakeUp.join(), () -> wakeUp.complete(null));
    }

    /** The successor passes the fence although the step would never end by itself. */
    private void loseDuring(JdbcFence.Work<?, SQLException> step, Runnable afterwards)
            throws Exception {
        try (Connection db = connect()) {
            FencedLock old = client.lock(PATH);
            CompletableFuture<Void> inside = new CompletableFuture<>();
            FutureTask<Object> stale = new FutureTask<>(() -> transact(db, old,
                    DEFAULTS.withIdleTimeout(Duration.ofDays(1)), tx -> {
                        run(tx, ADD);
                        inside.complete(null);
                        return step.run(tx);
                    }));
            Thread thread = new Thread(stale);
            thread.setDaemon(true);
            thread.start();
            inside.get(1, TimeUnit.MINUTES);
            client.delete(PATH);
            // This waits for the old transaction, and unlike transact() cannot terminate it.
            try (FencedLock next = client.lock(PATH); Connection second = connect()) {
                second.setAutoCommit(false);
                JdbcFence.enter(second, next);
                second.commit();
                afterwards.run();
                assertInstanceOf(StaleTokenException.class,
                        assertThrows(ExecutionException.class, stale::get).getCause());
                assertTotal(4, next);
            }
        }
    }

    /** Like a paused process, the former holder cannot close its own connection. */
    private void terminatesAFormerHolder() throws Exception {
        try (Connection db = connect(); FencedLock old = client.lock(PATH)) {
            Connection paused = (Connection) Proxy.newProxyInstance(getClass().getClassLoader(),
                    new Class<?>[] {Connection.class}, (proxy, method, arguments) ->
                            method.getName().matches("abort|close") ? null
                                    : method.invoke(db, arguments));
            assertThrows(StaleTokenException.class, () ->
                    transact(paused, old, DEFAULTS.withIdleTimeout(Duration.ofDays(1)), tx -> {
                        run(tx, ADD);
                        client.delete(PATH);
                        try (FencedLock next = client.lock(PATH)) {
                            assertTotal(4, next);
                        }
                        return null;
                    }));
            assertFalse(db.isValid(0));
        }
    }

    /** Every call of the returned object, and of its statements, waits until the gate is open. */
    private static <T> T behind(Lock gate, Class<T> type, Object target) {
        return type.cast(Proxy.newProxyInstance(TransactCheck.class.getClassLoader(),
                new Class<?>[] {type}, (proxy, method, arguments) -> {
                    gate.lock();
                    gate.unlock();
                    try {
                        Object result = method.invoke(target, arguments);
                        return result instanceof Statement
                                ? behind(gate, method.getReturnType(), result) : result;
                    } catch (InvocationTargetException e) {
                        throw e.getCause();
                    }
                }));
    }

    /** A holder is paused with one transaction behind the fence, and another waiting for it. */
    private void overtakesAPausedQueue(String countWaiters) throws Exception {
        Lock gate = new ReentrantLock();
        CompletableFuture<Void> inside = new CompletableFuture<>();
        CompletableFuture<Void> wakeUp = new CompletableFuture<>();
        List<FutureTask<?>> stale = new ArrayList<>();
        try (Connection db = connect(); FencedLock old = client.lock(PATH)) {
            for (int i = 0; i < 2; i++) {
                stale.add(new FutureTask<>(() -> transact(behind(gate, Connection.class, connect()),
                        old, DEFAULTS.withIdleTimeout(Duration.ofDays(1)), tx -> {
                            inside.complete(null);
                            return wakeUp.join();
                        })));
                Thread thread = new Thread(stale.get(i));
                thread.setDaemon(true);
                thread.start();
                inside.get(1, TimeUnit.MINUTES);
            }
            while (run(db, countWaiters).equals("0") && !stale.get(1).isDone()) {
                Thread.sleep(20);
            }
            gate.lock();
            client.delete(PATH);
            try (FencedLock next = client.lock(PATH)) {
                assertTotal(4, next);
            }
            gate.unlock();
            wakeUp.complete(null);
            for (FutureTask<?> task : stale) {
                assertInstanceOf(StaleTokenException.class,
                        assertThrows(ExecutionException.class, task::get).getCause());
            }
        }
    }

    private void timeouts(String show, String setStricter) throws Exception {
        try (Connection db = connect(); FencedLock lock = client.lock(PATH)) {
            assertEquals("60", transact(db, lock, tx -> run(tx, show)));
            assertEquals("0", run(db, show));
            run(db, setStricter);
            assertEquals("50", transact(db, lock, tx -> run(tx, show)));

            int usual = db.getTransactionIsolation();
            db.setAutoCommit(false);
            int inside = transact(db, lock, DEFAULTS.withIsolation(
                    Connection.TRANSACTION_SERIALIZABLE), Connection::getTransactionIsolation);
            assertEquals(Connection.TRANSACTION_SERIALIZABLE, inside);
            assertEquals(usual, db.getTransactionIsolation());
            run(db, ADD);
            assertEquals("25001", failure(db, lock, tx -> null));
            db.rollback();

            // The inner transaction waits at the fence until the database ends the idle one.
            assertFalse(assertThrows(SQLException.class, () ->
                    transact(db, lock, DEFAULTS.withIdleTimeout(Duration.ofSeconds(1)), tx -> {
                        run(tx, ADD);
                        assertTotal(4, lock);
                        return null;
                    })) instanceof CommitUnknownException);
            assertTrue(db.isClosed());
        }
    }

    private static String failure(Connection db, FencedLock lock,
            JdbcFence.Work<?, SQLException> work) {
        return assertThrows(SQLException.class, () -> transact(db, lock, work)).getSQLState();
    }

    private void onlyMariadb() throws Exception {
        try (Connection db = connect(); FencedLock lock = client.lock(PATH)) {
            assertEquals("42S02", failure(db, lock, tx -> run(tx, ADD, "DELETE FROM missing")));
            // These statements have the effect of a deadlock, which the caller can safely retry.
            assertEquals("40001", failure(db, lock, tx -> run(tx, ADD, "ROLLBACK",
                    "SIGNAL SQLSTATE '40001' SET MYSQL_ERRNO = 1213")));
            assertTotal(4, lock);
            String state = failure(db, lock, tx -> run(tx, ADD, "TRUNCATE missing"));
            assertTotal(5, lock);
            assertEquals("08007", state);
            for (boolean autoCommit : new boolean[] {true, false}) {
                // A failed call leaves its timeout and a read-only transaction on the connection.
                db.setAutoCommit(autoCommit);
                assertThrows(SQLException.class,
                        () -> run(db, "CALL chubby.take_fence('', 0, 30000)"));
                assertEquals("60", transact(db, lock,
                        tx -> run(tx, "SELECT @@idle_write_transaction_timeout")));
            }
        }
    }

    private void onlyPostgresql() throws Exception {
        try (Connection db = connect(); FencedLock lock = client.lock(PATH)) {
            assertEquals("25P02", failure(db, lock,
                    tx -> assertThrows(SQLException.class, () -> run(tx, ADD, "SELECT 1 / 0"))));
            run(db, "CREATE TABLE once (n int UNIQUE INITIALLY DEFERRED)");
            assertEquals("23505",
                    failure(db, lock, tx -> run(tx, ADD, "INSERT INTO once VALUES (1), (1)")));
            assertTotal(4, lock);
            // A blocked transaction must not terminate another one of the same holder.
            try (Connection sibling = connect()) {
                run(sibling, "SET lock_timeout = 10");
                assertEquals("55P03", transact(db, lock, tx -> failure(sibling, lock, t -> null)));
            }
        }
    }
}
