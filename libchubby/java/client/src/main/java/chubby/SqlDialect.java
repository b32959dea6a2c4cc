package chubby;

import static java.lang.System.Logger.Level.WARNING;

import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.SQLFeatureNotSupportedException;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/** The database-specific steps of one {@link FencedTransaction}. */
abstract class SqlDialect {
    final Connection db;
    final FencedLock lock;

    private SqlDialect(Connection db, FencedLock lock) {
        this.db = db;
        this.lock = lock;
    }

    static SqlDialect of(Connection db, FencedLock lock) throws SQLException {
        String product = db.getMetaData().getDatabaseProductName();
        return switch (product) {
            case "PostgreSQL" -> new Postgresql(db, lock);
            case "MariaDB", "MySQL" -> new Mariadb(db, lock);
            case "SQLite" -> new Sqlite(db, lock);
            default -> throw unsupported(product);
        };
    }

    static SQLException unsupported(String product) {
        return new SQLFeatureNotSupportedException(
                "there is a fence for PostgreSQL, MariaDB and SQLite, and none for " + product);
    }

    /** Refuses a connection with uncommitted changes, which have not passed the fence. */
    void requireNoTransaction() throws SQLException {
    }

    /** Sets the timeout, and passes the fence through the connection that a loss can cancel. */
    abstract void begin(Connection guarded, Duration idleTimeout) throws SQLException;

    /** Detects that the transaction has ended during the work, which commit() would not report. */
    abstract void requireSameTransaction() throws SQLException;

    /** Restores the session's settings after the transaction. */
    void restore() throws SQLException {
    }

    /** Tells whether a failure of commit() proves that nothing was committed. */
    boolean isRefusal(SQLException failure) {
        // These classes come from deferred constraints, triggers and serialization failures.
        return failure.getSQLState() != null
                && failure.getSQLState().matches("(?!40003)(22|23|25|40|42|P0|CH)...");
    }

    /** Runs a statement, and returns its first row, if any. */
    List<String> execute(String sql) throws SQLException {
        List<String> row = new ArrayList<>();
        try (Statement statement = db.createStatement();
                ResultSet rows = statement.execute(sql) ? statement.getResultSet() : null) {
            if (rows != null && rows.next()) {
                for (int i = 1; i <= rows.getMetaData().getColumnCount(); i++) {
                    row.add(rows.getString(i));
                }
            }
        }
        return row;
    }

    void enterWithSavepoint(Connection guarded) throws SQLException {
        JdbcFence.enter(guarded, lock);
        execute("SAVEPOINT chubby_fence");
    }

    void releaseSavepoint(int missingCode) throws SQLException {
        try {
            execute("RELEASE SAVEPOINT chubby_fence");
        } catch (SQLException e) {
            throw e.getErrorCode() == missingCode ? endedEarly(e) : e;
        }
    }

    private static SQLException endedEarly(SQLException cause) {
        return new CommitUnknownException("a statement of the work ended the transaction", cause);
    }

    private static SQLException alreadyOpen() {
        return new SQLException("the connection has an open transaction: commit it or roll it back"
                + " before JdbcFence.transact()", "25001");
    }

    /**
     * The idle timeout does not end a client that is paused during a statement, while it receives a
     * result, or between two messages of the extended query protocol. Each transaction therefore
     * publishes its token in pg_locks, so that a blocked successor can terminate it. It takes two
     * shared advisory locks, each keyed by half of the fence name's hash and half of the token.
     */
    private static final class Postgresql extends SqlDialect {
        private static final int FIRST_WAIT_MS = 1000;
        private static final String LOCK_NOT_AVAILABLE = "55P03";

        private final long hash;

        Postgresql(Connection db, FencedLock lock) {
            super(db, lock);
            hash = Assignment.hash(lock.fenceName().getBytes(StandardCharsets.UTF_8));
        }

        @Override
        void requireNoTransaction() throws SQLException {
            if (execute("SELECT txid_current_if_assigned()").get(0) != null) {
                throw alreadyOpen();
            }
            // A pool may have run SET statements in this transaction, which must stay in effect.
            db.commit();
        }

        @Override
        void begin(Connection guarded, Duration idleTimeout) throws SQLException {
            String setUp = "SELECT " + millisOf("lock_timeout") + ", "
                    + tighten("idle_in_transaction_session_timeout", idleTimeout.toMillis())
                    + ", " + publish(Integer.SIZE) + ", " + publish(0);
            String usual = execute(setUp + ", " + tighten("lock_timeout", FIRST_WAIT_MS)).get(0);
            try {
                JdbcFence.enter(guarded, lock);
                execute("SET LOCAL lock_timeout = " + usual);
            } catch (SQLException e) {
                if (!LOCK_NOT_AVAILABLE.equals(e.getSQLState())) {
                    throw e;
                }
                db.rollback();
                terminateOlderHolders();
                db.rollback();
                execute(setUp);
                JdbcFence.enter(guarded, lock);
            }
        }

        private static String millisOf(String setting) {
            return "(extract(epoch FROM current_setting('" + setting + "')::interval) * 1000)::int";
        }

        private static String tighten(String setting, long ms) {
            return "set_config('" + setting + "', least(nullif(" + millisOf(setting) + ", 0), " + ms
                    + ")::text, true)";
        }

        private String publish(int shift) {
            return "pg_try_advisory_xact_lock_shared(" + (int) (hash >>> shift) + ", "
                    + (int) (lock.token() >>> shift) + ")";
        }

        private void terminateOlderHolders() {
            try {
                String count = execute("""
                        WITH tags AS (
                            SELECT pid, classid::bigint AS name, objid::bigint AS token
                            FROM pg_locks JOIN pg_database d ON d.oid = database
                            WHERE locktype = 'advisory' AND objsubid = 2
                                AND datname = current_database())
                        SELECT count(pg_terminate_backend(pid))
                        FROM tags high JOIN tags low USING (pid)
                        WHERE high.name = %s AND low.name = %s
                            AND ((high.token << 32) | low.token) < %s
                        """.formatted(hash >>> Integer.SIZE, Integer.toUnsignedLong((int) hash),
                                lock.token())).get(0);
                if (!count.equals("0")) {
                    Threads.LOG.log(WARNING, "terminated " + count + " database session(s) of "
                            + "former holders, which blocked the fence of " + lock);
                }
            } catch (SQLException e) {
                Threads.LOG.log(WARNING, "waiting at the fence of " + lock + ": to let holders end "
                        + "stale transactions, give them one database role", e);
            }
        }

        /** After a failed statement, this query fails too, and COMMIT would silently roll back. */
        @Override
        void requireSameTransaction() throws SQLException {
            String fences = execute("SELECT current_setting('chubby.fences', true)").get(0);
            if (fences == null || fences.isEmpty()) {
                throw endedEarly(null);
            }
        }
    }

    private static final class Mariadb extends SqlDialect {
        private static final int ER_SP_DOES_NOT_EXIST = 1305;

        private List<String> usual;

        Mariadb(Connection db, FencedLock lock) {
            super(db, lock);
        }

        @Override
        void requireNoTransaction() throws SQLException {
            if (!execute("SELECT @@in_transaction").get(0).equals("0")) {
                throw alreadyOpen();
            }
        }

        /** The network timeouts cover a client that is paused while it sends or receives. */
        @Override
        void begin(Connection guarded, Duration idleTimeout) throws SQLException {
            usual = execute("SELECT @@idle_write_transaction_timeout, @@net_read_timeout, "
                    + "@@net_write_timeout, @@idle_transaction_timeout, @@wait_timeout");
            long seconds = idleTimeout.toSeconds();
            // The fence writes, so the first of the three idle timeouts overrides the other two.
            set(List.of(strictest(seconds, 0, 3, 4), strictest(seconds, 1), strictest(seconds, 2)));
            enterWithSavepoint(guarded);
        }

        private long strictest(long seconds, int... columns) {
            long least = seconds;
            for (int column : columns) {
                long value = Long.parseLong(usual.get(column));
                least = value == 0 ? least : Math.min(least, value);
            }
            return least;
        }

        private void set(List<?> values) throws SQLException {
            execute("SET idle_write_transaction_timeout = " + values.get(0)
                    + ", net_read_timeout = " + values.get(1)
                    + ", net_write_timeout = " + values.get(2));
        }

        @Override
        void requireSameTransaction() throws SQLException {
            releaseSavepoint(ER_SP_DOES_NOT_EXIST);
        }

        @Override
        void restore() throws SQLException {
            if (usual != null) {
                set(usual);
            }
        }
    }

    private static final class Sqlite extends SqlDialect {
        private static final int SQLITE_ERROR = 1;

        Sqlite(Connection db, FencedLock lock) {
            super(db, lock);
        }

        @Override
        void begin(Connection guarded, Duration idleTimeout) throws SQLException {
            enterWithSavepoint(guarded);
        }

        @Override
        void requireSameTransaction() throws SQLException {
            releaseSavepoint(SQLITE_ERROR);
        }

        /** SQLITE_BUSY proves nothing: the driver's commit() also begins the next transaction. */
        @Override
        boolean isRefusal(SQLException failure) {
            return failure.getErrorCode() == JdbcFence.SQLITE_CONSTRAINT;
        }
    }
}
