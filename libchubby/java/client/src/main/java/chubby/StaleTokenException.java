package chubby;

import java.sql.SQLException;
import java.sql.SQLNonTransientException;

/**
 * The lock is no longer held: the database has seen a larger token, or the lock ended during
 * {@code JdbcFence.transact}. Stop the work. After {@code take} or {@code enter}, also roll back.
 */
public final class StaleTokenException extends SQLNonTransientException {
    static final String SQL_STATE = "CHF01";

    private static final long serialVersionUID = 1;

    StaleTokenException(String name, long token, SQLException cause) {
        super("the fencing token " + token + " of " + name + " is too old: somebody else has the "
                + "lock", SQL_STATE, cause.getErrorCode(), cause);
    }

    StaleTokenException(FencedLock lock, SQLException cause) {
        super("the transaction did not commit, because the lock " + lock + " is no longer held",
                SQL_STATE, cause);
    }
}
