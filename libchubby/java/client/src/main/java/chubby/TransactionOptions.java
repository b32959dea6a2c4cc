package chubby;

import java.sql.Connection;
import java.time.Duration;
import java.util.Set;

/** The immutable options of a fenced transaction. See {@link JdbcFence}. */
public final class TransactionOptions {
    private static final TransactionOptions DEFAULTS = new TransactionOptions(null, null);

    /** Null keeps the connection's isolation level. */
    final Integer isolation;
    /** Null stands for the client's lease. */
    final Duration idleTimeout;

    private TransactionOptions(Integer isolation, Duration idleTimeout) {
        this.isolation = isolation;
        this.idleTimeout = idleTimeout;
    }

    /**
     * Uses the connection's isolation level, and the client's lease as the idle timeout.
     *
     * @return the options
     */
    public static TransactionOptions defaults() {
        return DEFAULTS;
    }

    /**
     * Sets the isolation level.
     *
     * @param level a constant such as {@link Connection#TRANSACTION_SERIALIZABLE}
     * @return the changed options
     */
    public TransactionOptions withIsolation(int level) {
        if (!Set.of(Connection.TRANSACTION_READ_UNCOMMITTED, Connection.TRANSACTION_READ_COMMITTED,
                Connection.TRANSACTION_REPEATABLE_READ, Connection.TRANSACTION_SERIALIZABLE)
                .contains(level)) {
            throw new ChubbyException(ErrorCode.INVALID_ARGUMENT, level + " is not an isolation "
                    + "level: use a constant such as Connection.TRANSACTION_SERIALIZABLE");
        }
        return new TransactionOptions(level, idleTimeout);
    }

    /**
     * Sets how long the database waits for the next statement before it closes the connection. A
     * stricter setting of the connection stays in effect. SQLite has no such timeout.
     *
     * @param time 1 second to 1 day; MariaDB rounds it down to whole seconds
     * @return the changed options
     */
    public TransactionOptions withIdleTimeout(Duration time) {
        checkIdleTimeout(time);
        return new TransactionOptions(isolation, time);
    }

    static void checkIdleTimeout(Duration time) {
        if (time.toSeconds() < 1 || time.compareTo(Duration.ofDays(1)) > 0) {
            throw new ChubbyException(ErrorCode.INVALID_ARGUMENT,
                    "an idle timeout must be 1 second to 1 day");
        }
    }
}
