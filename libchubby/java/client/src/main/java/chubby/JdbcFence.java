package chubby;

import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.sql.SQLFeatureNotSupportedException;
import java.time.Duration;
import java.util.Objects;
import javax.sql.DataSource;

/**
 * The fence that {@code chubby fence install} puts into PostgreSQL, MariaDB or SQLite. Use
 * {@code transact} to run a fenced transaction. If a framework manages your transactions, call
 * {@code take} at the start of each, before the first read. Call {@code enter} instead if the
 * database is not PostgreSQL, or if the lock is released before the commit.
 */
public final class JdbcFence {
    static final int SQLITE_CONSTRAINT = 19;

    /**
     * The statements of a fenced transaction.
     *
     * @param <T> the type of the result
     * @param <E> another checked exception that the work may throw
     */
    @FunctionalInterface
    public interface Work<T, E extends Exception> {
        /**
         * Runs the statements. Return to commit, or throw to roll back. Do not run statements that
         * end the transaction, such as COMMIT or, in MariaDB, DDL.
         *
         * @param tx the connection, which is valid until this method returns
         * @return any result, or null
         * @throws SQLException if a statement fails
         * @throws E if the work fails for another reason
         */
        T run(Connection tx) throws SQLException, E;
    }

    private JdbcFence() {
    }

    /**
     * Runs a fenced transaction with the default options.
     *
     * @param <T> the type of the result
     * @param <E> another checked exception that the work may throw
     * @param db a connection without an open transaction
     * @param lock the lock that protects the data
     * @param work runs once, after the fence
     * @return the result of the work, which is committed
     * @throws CommitUnknownException if the transaction may or may not have committed
     * @throws StaleTokenException if it did not commit because the lock is no longer held
     * @throws SQLException if it did not commit for another reason
     * @throws E if it did not commit because the work failed
     */
    public static <T, E extends Exception> T transact(Connection db, FencedLock lock,
            Work<T, E> work) throws SQLException, E {
        return transact(db, lock, TransactionOptions.defaults(), work);
    }

    /**
     * Begins a transaction, sets its idle timeout, passes the fence, runs the work and commits. It
     * then restores the connection's settings, or closes the connection if that fails.
     *
     * <p>If the lock is lost or closed, the running statement is cancelled and later statements
     * fail. If the transaction is still open a second later, the connection is closed.
     *
     * @param <T> the type of the result
     * @param <E> another checked exception that the work may throw
     * @param db a connection without an open transaction
     * @param lock the lock that protects the data
     * @param options the isolation level and the idle timeout
     * @param work runs once, after the fence
     * @return the result of the work, which is committed
     * @throws CommitUnknownException if the transaction may or may not have committed
     * @throws StaleTokenException if it did not commit because the lock is no longer held
     * @throws SQLException if it did not commit for another reason
     * @throws E if it did not commit because the work failed
     */
    public static <T, E extends Exception> T transact(Connection db, FencedLock lock,
            TransactionOptions options, Work<T, E> work) throws SQLException, E {
        return new FencedTransaction(db, lock, options).run(work);
    }

    /**
     * Runs a fenced transaction on a borrowed connection, with the default options.
     *
     * @param <T> the type of the result
     * @param <E> another checked exception that the work may throw
     * @param pool provides the connection
     * @param lock the lock that protects the data
     * @param work runs once, after the fence
     * @return the result of the work, which is committed
     * @throws CommitUnknownException if the transaction may or may not have committed
     * @throws StaleTokenException if it did not commit because the lock is no longer held
     * @throws SQLException if it did not commit for another reason
     * @throws E if it did not commit because the work failed
     */
    public static <T, E extends Exception> T transact(DataSource pool, FencedLock lock,
            Work<T, E> work) throws SQLException, E {
        return transact(pool, lock, TransactionOptions.defaults(), work);
    }

    /**
     * Calls {@link #transact(Connection, FencedLock, TransactionOptions, Work)} on a borrowed
     * connection.
     *
     * @param <T> the type of the result
     * @param <E> another checked exception that the work may throw
     * @param pool provides the connection
     * @param lock the lock that protects the data
     * @param options the isolation level and the idle timeout
     * @param work runs once, after the fence
     * @return the result of the work, which is committed
     * @throws CommitUnknownException if the transaction may or may not have committed
     * @throws StaleTokenException if it did not commit because the lock is no longer held
     * @throws SQLException if it did not commit for another reason
     * @throws E if it did not commit because the work failed
     */
    public static <T, E extends Exception> T transact(DataSource pool, FencedLock lock,
            TransactionOptions options, Work<T, E> work) throws SQLException, E {
        Connection db = pool.getConnection();
        try {
            return transact(db, lock, options, work);
        } finally {
            // An exception here would report a committed transaction as failed.
            FencedTransaction.quietly(db::close);
        }
    }

    /**
     * Passes the fence in a PostgreSQL transaction that you or a framework have begun, and protects
     * against paused holders as {@code transact} does. It sets the transaction's idle timeout to
     * the client's lease, and disconnects the transactions of older holders that block the fence.
     *
     * <p>Newer holders disconnect this transaction in turn, so commit before you close the lock. A
     * lock that is acquired and closed inside a {@code @Transactional} method needs {@code enter}.
     *
     * <p>Only the database judges the token: a lost lock passes until a newer holder has, and a
     * loss does not cancel the transaction. Roll back after any exception.
     *
     * @param db a connection without auto-commit
     * @param lock the lock that protects the data
     * @throws StaleTokenException if a newer holder has passed the fence
     * @throws SQLFeatureNotSupportedException if the database is not PostgreSQL
     * @throws SQLException if the connection commits by itself, or the database has no fence
     */
    public static void take(Connection db, FencedLock lock) throws SQLException {
        take(db, lock.fenceName(), lock.token(), lock.handle.session.cell.settings.lease);
    }

    /**
     * Is {@link #take(Connection, FencedLock)} for a {@link Claim}, for a token that came from
     * elsewhere, or for another idle timeout.
     *
     * @param db a connection without auto-commit
     * @param fenceName the lock's fence name
     * @param token the lock's token
     * @param idleTimeout see {@link TransactionOptions#withIdleTimeout}
     * @throws StaleTokenException if a newer holder has passed the fence
     * @throws SQLFeatureNotSupportedException if the database is not PostgreSQL
     * @throws SQLException if the connection commits by itself, or the database has no fence
     */
    public static void take(Connection db, String fenceName, long token, Duration idleTimeout)
            throws SQLException {
        Objects.requireNonNull(fenceName);
        TransactionOptions.checkIdleTimeout(idleTimeout);
        requireTransaction(db);
        String product = db.getMetaData().getDatabaseProductName();
        if (!product.equals("PostgreSQL")) {
            throw new SQLFeatureNotSupportedException("JdbcFence.take() supports only PostgreSQL, "
                    + "not " + product + ": use transact() or enter()", "0A000");
        }
        new PostgresqlFence(db, fenceName, token, fenceName + " with token " + token)
                .pass(db, idleTimeout, false);
    }

    /**
     * Shows a lock's token to the database. A newer holder then waits until this transaction ends.
     * Roll back after any exception.
     *
     * <p>This call sets no timeout, does not evict a former holder, and cannot be evicted. So a
     * holder that is paused in its transaction blocks its successors. Prefer {@code transact} or
     * {@code take}, unless the lock is released before the commit.
     *
     * @param db a connection without auto-commit
     * @param lock the lock that protects the data
     * @throws StaleTokenException if a newer holder has passed the fence
     * @throws SQLException if the connection commits by itself, or the database has no fence
     */
    public static void enter(Connection db, FencedLock lock) throws SQLException {
        enter(db, lock.fenceName(), lock.token());
    }

    /**
     * Shows a token that came from elsewhere, such as {@code $CHUBBY_FENCING_TOKEN}. Like
     * {@link #enter(Connection, FencedLock)}, it has no timeout and no eviction.
     *
     * @param db a connection without auto-commit
     * @param fenceName the lock's fence name
     * @param token the lock's token
     * @throws StaleTokenException if a newer holder has passed the fence
     * @throws SQLException if the connection commits by itself, or the database has no fence
     */
    public static void enter(Connection db, String fenceName, long token) throws SQLException {
        Objects.requireNonNull(fenceName);
        requireTransaction(db);
        String product = db.getMetaData().getDatabaseProductName();
        String statement = switch (product) {
            case "PostgreSQL" -> "CALL chubby.enter_fence(?, ?)";
            case "MariaDB", "MySQL" -> "CALL chubby.fence(?, ?)";
            case "SQLite" -> "INSERT INTO chubby_fence VALUES (?, ?)";
            default -> throw SqlDialect.unsupported(product);
        };
        try (PreparedStatement fence = db.prepareStatement(statement)) {
            fence.setString(1, fenceName);
            fence.setLong(2, token);
            fence.execute();
        } catch (SQLException e) {
            if (StaleTokenException.SQL_STATE.equals(e.getSQLState())
                    || product.equals("SQLite") && e.getErrorCode() == SQLITE_CONSTRAINT) {
                throw new StaleTokenException(fenceName, token, e);
            }
            throw e;
        }
    }

    private static void requireTransaction(Connection db) throws SQLException {
        if (db.getAutoCommit()) {
            throw new SQLException("the fence guards nothing outside a transaction: call "
                    + "setAutoCommit(false) first, or pass the connection of your framework's "
                    + "transaction", "CHF02");
        }
    }
}
