package chubby;

import static java.lang.System.Logger.Level.WARNING;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.SQLFeatureNotSupportedException;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;

/**
 * The database-specific steps of one {@link FencedTransaction}.
 *
 * <p>An idle timeout does not end the transaction of a client that is paused during a statement,
 * while it receives a result, or between two protocol messages. Each transaction therefore
 * publishes its fence and token in database locks, so that a successor can terminate it. The Go
 * client uses the same locks; their keys must stay compatible.
 */
abstract class SqlDialect {
    final Connection db;
    final FencedLock lock;

    private SqlDialect(Connection db, FencedLock lock) {
        this.db = db;
        this.lock = lock;
    }

    static ByteBuffer hash(String fenceName) {
        return Assignment.sha256(fenceName.getBytes(StandardCharsets.UTF_8));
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

    /** Tells whether the database may roll back the whole transaction at this failure. */
    boolean mayRollBack(SQLException failure) {
        return true;
    }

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
        return execute(db, sql);
    }

    static List<String> execute(Connection db, String sql) throws SQLException {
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

    static void logTermination(String holder) {
        Threads.LOG.log(WARNING, "terminated the database session of a former holder, which "
                + "blocked the fence of " + holder);
    }

    static void logFailedTermination(String holder, Exception cause) {
        Threads.LOG.log(WARNING, "cannot terminate a stale transaction at the fence of " + holder
                + ": check that all holders connect as the same database user", cause);
    }

    static SQLException endedEarly(Exception cause) {
        return new CommitUnknownException("a statement of the work ended the transaction", cause);
    }

    private static SQLException alreadyOpen() {
        return new SQLException("the connection has an open transaction: commit it or roll it back"
                + " before JdbcFence.transact()", "25001");
    }

    private static final class Postgresql extends SqlDialect {
        Postgresql(Connection db, FencedLock lock) {
            super(db, lock);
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
            new PostgresqlFence(db, lock.fenceName(), lock.token(), lock.toString())
                    .pass(guarded, idleTimeout, true);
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

    /** A transaction behind the fence holds named locks for the fence and for its token. */
    private static final class Mariadb extends SqlDialect {
        private static final int ER_SP_DOES_NOT_EXIST = 1305;
        private static final int ER_NO_SUCH_THREAD = 1094;
        private static final int ER_LOCK_WAIT_TIMEOUT = 1205;
        private static final int ER_NOT_SUPPORTED_YET = 1235;
        /** The codes of a snapshot conflict, a lock timeout, a full lock table and a deadlock. */
        private static final List<Integer> ROLLBACK_CODES = List.of(1020, 1205, 1206, 1213);

        private final String name =
                "chubby " + HexFormat.of().formatHex(hash(lock.fenceName()).array(), 0, 16);
        private final String fenceTag = "'" + name + "'";
        private final String tokenTag = "'" + name + " " + lock.token() + "'";
        /** An expression for the connection that is behind the fence with another token, or 0. */
        private final String rival = "IF(IS_USED_LOCK(" + tokenTag + ") IS NULL, "
                + "IFNULL(IS_USED_LOCK(" + fenceTag + "), 0), 0)";
        private List<String> usual;
        private boolean mayHoldTags;

        Mariadb(Connection db, FencedLock lock) {
            super(db, lock);
        }

        @Override
        void requireNoTransaction() throws SQLException {
            if (execute("SELECT @@in_transaction").get(0).equals("0")) {
                return;
            }
            try {
                // This marks the read-only transaction that the fence has left after an error.
                execute("RELEASE SAVEPOINT chubby_rejected");
            } catch (SQLException e) {
                throw e.getErrorCode() == ER_SP_DOES_NOT_EXIST ? alreadyOpen() : e;
            }
            db.rollback();
        }

        /** The network timeouts cover a client that is paused while it sends or receives. */
        @Override
        void begin(Connection guarded, Duration idleTimeout) throws SQLException {
            usual = execute("SELECT @@idle_write_transaction_timeout, @@net_read_timeout, "
                    + "@@net_write_timeout, @@wait_timeout, @@idle_transaction_timeout, " + rival
                    + ", " + own("idle_write_transaction_timeout", "idle") + ", "
                    + own("net_read_timeout", "read") + ", " + own("net_write_timeout", "write"));
            long seconds = idleTimeout.toSeconds();
            // The fence writes, so the first of the three idle timeouts overrides the other two.
            // Before the fence, wait_timeout frees the named lock of a paused client.
            set(List.of(strictest(seconds, 6, 3, 4), strictest(seconds, 7), strictest(seconds, 8),
                    strictest(seconds, 3)));
            if (!usual.get(5).equals("0")) {
                terminate(usual.get(5));
            }
            boolean hasTokenTag = awaitTokenTag(guarded);
            enterWithSavepoint(guarded);
            if (hasTokenTag) {
                // The previous transaction releases its named locks just after its commit.
                execute("DO GET_LOCK(" + fenceTag + ", 0.1)");
            }
        }

        /**
         * The transactions of one holder queue here. If they queued at the fence and the holder
         * were paused, each would pass it in turn and block the successor for an idle timeout.
         */
        private boolean awaitTokenTag(Connection guarded) throws SQLException {
            mayHoldTags = true;
            String result;
            try {
                result = execute(guarded,
                        "SELECT GET_LOCK(" + tokenTag + ", @@innodb_lock_wait_timeout)").get(0);
            } catch (SQLException e) {
                if (e.getErrorCode() != ER_NOT_SUPPORTED_YET) {
                    throw e;
                }
                mayHoldTags = false;
                return false;
            }
            if (!"1".equals(result)) {
                throw new SQLException("timed out waiting for another transaction under " + lock
                        + ": try again", "HY000", ER_LOCK_WAIT_TIMEOUT);
            }
            return true;
        }

        /** The rival's token is older if this grant is still valid after the rival was seen. */
        private void terminate(String id) {
            try {
                if (lock.isConfirmedByCell()) {
                    execute("KILL IF(" + rival + " = " + id + ", " + id + ", 0)");
                    logTermination(lock.toString());
                }
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            } catch (SQLException | ChubbyException e) {
                if (!(e instanceof SQLException sql && sql.getErrorCode() == ER_NO_SUCH_THREAD)) {
                    logFailedTermination(lock.toString(), e);
                }
            }
        }

        /** An expression for a timeout that ignores what chubby.take_fence() has left behind. */
        private static String own(String setting, String suffix) {
            return "IF(@@%1$s = @chubby_set_%2$s, @chubby_own_%2$s, @@%1$s)"
                    .formatted(setting, suffix);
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
                    + ", net_write_timeout = " + values.get(2)
                    + ", wait_timeout = " + values.get(3));
        }

        @Override
        void requireSameTransaction() throws SQLException {
            releaseSavepoint(ER_SP_DOES_NOT_EXIST);
        }

        /** DDL commits the transaction even if the statement then fails. */
        @Override
        boolean mayRollBack(SQLException failure) {
            return ROLLBACK_CODES.contains(failure.getErrorCode());
        }

        @Override
        void restore() throws SQLException {
            if (mayHoldTags) {
                execute("DO RELEASE_LOCK(" + fenceTag + "), RELEASE_LOCK(" + tokenTag + ")");
            }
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
