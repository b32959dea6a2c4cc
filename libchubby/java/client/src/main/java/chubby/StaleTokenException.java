package chubby;

import java.sql.SQLException;
import java.sql.SQLNonTransientException;

/** The database has seen a larger token, so somebody else has got the lock. Roll back, and stop. */
public final class StaleTokenException extends SQLNonTransientException {
    static final String SQL_STATE = "CHF01";

    private static final long serialVersionUID = 1;

    StaleTokenException(String name, long token, SQLException cause) {
        super("the fencing token " + token + " of " + name + " is too old: somebody else has the "
                + "lock", SQL_STATE, cause.getErrorCode(), cause);
    }
}
