package chubby;

import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.sql.SQLFeatureNotSupportedException;
import java.util.Objects;

/**
 * The fence that {@code chubby fence install} puts into PostgreSQL, MariaDB or SQLite. Begin each
 * transaction with it, before the first read.
 */
public final class JdbcFence {
    private static final int SQLITE_CONSTRAINT = 19;

    private JdbcFence() {
    }

    /**
     * Shows a lock's token to the database. A newer holder then waits until this transaction ends.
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
     * Shows a token that came from elsewhere, such as {@code $CHUBBY_FENCING_TOKEN}.
     *
     * @param db a connection without auto-commit
     * @param fenceName the lock's fence name
     * @param token the lock's token
     * @throws StaleTokenException if a newer holder has passed the fence
     * @throws SQLException if the connection commits by itself, or the database has no fence
     */
    public static void enter(Connection db, String fenceName, long token) throws SQLException {
        Objects.requireNonNull(fenceName);
        if (db.getAutoCommit()) {
            throw new SQLException("the fence guards nothing outside a transaction: call "
                    + "setAutoCommit(false) first", "CHF02");
        }
        String product = db.getMetaData().getDatabaseProductName();
        String statement = switch (product) {
            case "PostgreSQL" -> "CALL chubby.enter_fence(?, ?)";
            case "MariaDB", "MySQL" -> "CALL chubby.fence(?, ?)";
            case "SQLite" -> "INSERT INTO chubby_fence VALUES (?, ?)";
            default -> throw new SQLFeatureNotSupportedException(
                    "there is a fence for PostgreSQL, MariaDB and SQLite, and none for " + product);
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
}
