package chubby;

import static chubby.SqlDialect.execute;

import java.nio.ByteBuffer;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;

/**
 * Passes the fence in PostgreSQL, and evicts the former holders that block it.
 *
 * <p>Two shared advisory locks carry the halves of the token. An exclusive one shows without
 * waiting whether the fence is occupied. The Go client and {@code chubby.take_fence} use the same
 * keys. The locks and the idle timeout end with the transaction.
 *
 * @param holder describes the lock in log messages
 */
record PostgresqlFence(Connection db, String fenceName, long token, String holder) {
    private static final String SET_UP = """
            SELECT pg_try_advisory_xact_lock_shared(%s, %s),
                pg_try_advisory_xact_lock_shared(%s, %s), pg_try_advisory_xact_lock(%s)::int,
                set_config('idle_in_transaction_session_timeout', least(%s, nullif(1000 *
                    extract(epoch FROM current_setting('idle_in_transaction_session_timeout')
                        ::interval), 0))::int::text, true)""";
    private static final String TERMINATE = """
            WITH tags AS (
                SELECT pid, classid::bigint AS name, objid::bigint AS token
                FROM pg_locks JOIN pg_database d ON d.oid = database
                WHERE locktype = 'advisory' AND objsubid = 2 AND datname = current_database())
            SELECT count(pg_terminate_backend(pid)) FROM tags high JOIN tags low USING (pid)
            WHERE high.name = %s AND low.name = %s AND (high.token << 31) + low.token < %s""";

    /**
     * Waits for the fence through {@code guarded}. A transaction that belongs to the application
     * may have settings or changes already, so it must not be restarted.
     */
    void pass(Connection guarded, Duration idleTimeout, boolean mayRestart) throws SQLException {
        ByteBuffer hash = SqlDialect.hash(fenceName);
        long fenceKey = hash.getLong(0) >>> 1;
        int highKey = (hash.getInt(8) >>> 1) | 1;
        int lowKey = (hash.getInt(12) >>> 1) & ~1;
        String setUp = SET_UP.formatted(highKey, (int) (token >> 31), lowKey,
                token & Integer.MAX_VALUE, fenceKey, idleTimeout.toMillis());
        boolean isOccupied = execute(db, setUp).get(2).equals("0");
        if (isOccupied) {
            String terminate = TERMINATE.formatted(highKey, lowKey, token);
            if (!mayRestart) {
                execute(db, "SAVEPOINT chubby_evict");
                if (!evict(terminate)) {
                    execute(db, "ROLLBACK TO SAVEPOINT chubby_evict");
                }
                execute(db, "RELEASE SAVEPOINT chubby_evict");
            } else if (!evict(terminate)) {
                db.rollback();
                execute(db, setUp);
            }
            execute(guarded, "SELECT pg_advisory_xact_lock(" + fenceKey + ")");
        }
        JdbcFence.enter(guarded, fenceName, token);
    }

    /** Returns false if the statement has failed, which aborts the transaction. */
    private boolean evict(String terminate) {
        try {
            if (!execute(db, terminate).get(0).equals("0")) {
                SqlDialect.logTermination(holder);
            }
            return true;
        } catch (SQLException e) {
            SqlDialect.logFailedTermination(holder, e);
            return false;
        }
    }
}
