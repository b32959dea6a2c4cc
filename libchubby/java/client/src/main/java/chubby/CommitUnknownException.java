package chubby;

import java.sql.SQLNonTransientException;

/**
 * A fenced transaction may or may not have committed, usually because the connection failed during
 * the commit. Retry only if the work is idempotent, or after checking the data in a new fenced
 * transaction. The SQLSTATE is 08007, "transaction resolution unknown".
 */
public final class CommitUnknownException extends SQLNonTransientException {
    private static final long serialVersionUID = 1;

    CommitUnknownException(String reason, Throwable cause) {
        super(reason + ", so the changes may or may not be committed: check the data before you "
                + "retry", "08007", cause);
    }
}
